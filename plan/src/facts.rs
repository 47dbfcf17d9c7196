//! What a plan's entry says about its fault, as types.
//!
//! `detail` and `evidence` are JSON, and each kind of fault parses its own parameters from them. Code that must understand a
//! fault of any kind reads these facts, and does not index the JSON.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::nodes::{CLIENTS, Grudge, NodeName};
use crate::site::{CrashPoint, Site};

/// The field of a detail that names the crash point. After an injection at another point, it names that one.
pub const CRASH_POINT: &str = "crash_point";

/// The field that limits the wait for the point.
pub const WAIT_MS: &str = "wait_ms";

/// The field that records which node reached the point, if one did.
pub const REACHED_BY: &str = "reached_by";

/// The field that names the scenario which injected the fault.
pub const SCENARIO: &str = "scenario";

/// The fields that may name a fault's variant, the most specific first.
pub(crate) const VARIANT_FIELDS: [&str; 4] = ["name", "flaw", "damage", "change"];

/// The kinds whose effect outlasts their heal, for an entry whose evidence has no `outlasts_heal`.
const LASTING_KINDS: [&str; 12] = [
    "kill",
    "shutdown",
    "restart",
    "upgrade",
    "zone",
    "cell",
    "region",
    "power-loss",
    "corrupt",
    "split",
    "membership",
    "replace",
];

/// The facts of one fault. A field that is missing or malformed counts as absent.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct FaultFacts {
    /// The scenario that injected it.
    pub scenario: Option<String>,
    /// Its variant within its kind, such as the shape of a partition or the name of a custom fault.
    pub variant: Option<String>,
    /// The links that it cuts or degrades.
    pub links: Option<Grudge>,
    /// The disk call at which it aims.
    pub crash: Option<CrashAim>,
    /// Its change of the membership.
    pub change: Option<Change>,
    /// The nodes whose processes it ended.
    pub killed: BTreeSet<NodeName>,
    /// Those of them that had no new process after the heal.
    pub left_down: BTreeSet<NodeName>,
    /// The nodes whose disks lost changes through it.
    pub undone: BTreeSet<NodeName>,
    /// Whether the run lasted until it was due, if the plan says.
    pub was_reached: Option<bool>,
    /// Whether it restarts nodes, or changes their data or the cluster's shape.
    pub outlasts_heal: bool,
}

/// The crash point of a fault.
#[derive(Debug, Clone, PartialEq)]
pub struct CrashAim {
    /// After a strike, the point at which it struck.
    pub point: CrashPoint,
    /// The node that reached the point. Without one, an injected crash came by the clock.
    pub reached_by: Option<NodeName>,
    /// The longest wait for the point.
    pub wait: Option<Duration>,
}

/// A change of the membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// A spare node joins.
    Join,
    /// A member leaves.
    Leave,
    /// A node that has left joins again, without its data.
    Rejoin,
    /// A member loses its data, and joins again. This is a kind of fault of its own.
    #[serde(skip_deserializing)]
    Replace,
}

/// The evidence on one process of a kill.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Process {
    alive_before: bool,
    pid_before: Option<u64>,
    pid_after: Option<u64>,
}

impl FaultFacts {
    pub(crate) fn of(kind: &str, detail: &Value, evidence: &Value) -> Self {
        let by_node = |name: &str| evidence[name].as_object().into_iter().flatten();
        let mut facts = Self {
            undone: by_node("undone")
                .filter(|(_, lost)| lost.is_object())
                .map(|(node, _)| node.clone())
                .collect(),
            was_reached: field(evidence, "reached"),
            outlasts_heal: field(evidence, "outlasts_heal").unwrap_or_else(|| LASTING_KINDS.contains(&kind)),
            ..Self::of_detail(detail)
        };

        for (node, process) in by_node("processes") {
            let process = Process::deserialize(process).unwrap_or_default();
            if process.alive_before {
                facts.killed.insert(node.clone());
                if process.pid_before.is_some() && process.pid_after.is_none() {
                    facts.left_down.insert(node.clone());
                }
            }
        }
        facts
    }

    /// The facts that need no evidence.
    #[must_use]
    pub fn of_detail(detail: &Value) -> Self {
        let crash = field(detail, CRASH_POINT).map(|point| CrashAim {
            point,
            reached_by: field(detail, REACHED_BY),
            wait: field(detail, WAIT_MS).map(Duration::from_millis),
        });
        Self {
            scenario: field(detail, SCENARIO),
            variant: VARIANT_FIELDS.into_iter().chain(["shape"]).find_map(|name| field(detail, name)),
            links: field(detail, "grudge").or_else(|| field(detail, "links")),
            crash,
            change: field(detail, "change"),
            ..Self::default()
        }
    }

    /// Its crash point, if a node reached that.
    #[must_use]
    pub fn strike(&self) -> Option<&CrashAim> {
        self.crash.as_ref().filter(|crash| crash.reached_by.is_some())
    }

    /// The site at which it struck, if it did.
    #[must_use]
    pub fn struck_site(&self) -> Option<Site> {
        self.strike().map(|crash| crash.point.site())
    }

    /// Whether it ended a process of this node, or made its disk lose changes.
    #[must_use]
    pub fn has_crashed(&self, node: &str) -> bool {
        self.killed.contains(node) || self.undone.contains(node)
    }

    pub(crate) fn is_of_clients_only(&self) -> bool {
        let has_client_end = |(node, others): (&NodeName, &BTreeSet<NodeName>)| {
            node == CLIENTS || (!others.is_empty() && others.iter().all(|other| other == CLIENTS))
        };
        self.links.as_ref().is_some_and(|links| !links.is_empty() && links.iter().all(has_client_end))
    }
}

/// `before sync wal/*.log on n1`.
impl fmt::Display for CrashAim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CrashPoint { moment, call, path } = &self.point;
        write!(f, "{moment} {call} {path}")?;
        self.reached_by.iter().try_for_each(|node| write!(f, " on {node}"))
    }
}

fn field<T: DeserializeOwned>(object: &Value, name: &str) -> Option<T> {
    T::deserialize(object.get(name)?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::entry::FaultEntry;

    #[test]
    fn a_crash_has_its_site_and_its_victims() {
        let point = json!({"moment": "after", "call": "sync", "path": "wal/1.log"});
        let processes = json!({
            "n1": {"alive_before": true, "pid_before": 7, "pid_after": 8},
            "n2": {"alive_before": true, "pid_before": 9, "pid_after": null},
            "n3": {"alive_before": false},
        });
        let facts = FaultEntry {
            detail: json!({"crash_point": point, "reached_by": "n1", "links": 3}),
            evidence: json!({"processes": processes, "undone": {"n1": {}}}),
            ..FaultEntry::default()
        }
        .facts();

        assert_eq!(facts.struck_site().unwrap().to_string(), "sync wal/*.log");
        assert_eq!(facts.strike().unwrap().to_string(), "after sync wal/1.log on n1");
        assert_eq!(Vec::from_iter(&facts.killed), ["n1", "n2"]);
        assert_eq!(Vec::from_iter(&facts.left_down), ["n2"]);
        assert_eq!(Vec::from_iter(&facts.undone), ["n1"]);
        assert_eq!(facts.links, None);
    }
}
