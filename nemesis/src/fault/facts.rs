//! What a plan's entry says about its fault, as types.
//!
//! `detail` and `evidence` are JSON in the released [`PlannedFault`], and each kind of fault parses its own parameters from
//! them. Code that must understand a fault of any kind reads these facts, and does not index the JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::membership::Change;
use super::process::crash_point::{CRASH_POINT, REACHED_BY, WAIT_MS};
use crate::cluster::site::{CrashPoint, Site};
use crate::cluster::{Grudge, NodeName};
use crate::plan::PlannedFault;

/// The fields that may name a fault's variant, the most specific first.
const VARIANT_FIELDS: [&str; 5] = ["name", "flaw", "damage", "change", "shape"];

/// The facts of one fault. A field that is missing or malformed counts as absent.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct FaultFacts {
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
}

/// The crash point of a fault.
#[derive(Debug, Clone, PartialEq)]
pub struct CrashAim {
    /// After a strike, the site at which it struck.
    pub site: Site,
    /// Whether a node reached the point. Otherwise an injected crash came by the clock.
    pub has_struck: bool,
    pub(crate) wait: Option<Duration>,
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
    /// The facts of this entry.
    #[must_use]
    pub fn of(fault: &PlannedFault) -> Self {
        let mut facts = Self::of_detail(&fault.detail);
        let processes: BTreeMap<NodeName, Process> = field(&fault.evidence, "processes").unwrap_or_default();
        for (node, process) in processes.into_iter().filter(|(_, process)| process.alive_before) {
            if process.pid_before.is_some() && process.pid_after.is_none() {
                facts.left_down.insert(node.clone());
            }
            facts.killed.insert(node);
        }

        let undone = fault.evidence["undone"].as_object().into_iter().flatten();
        facts.undone.extend(undone.map(|(node, _)| node.clone()));
        facts
    }

    /// The facts that need no evidence.
    #[must_use]
    pub fn of_detail(detail: &Value) -> Self {
        let crash = field(detail, CRASH_POINT).map(|point: CrashPoint| CrashAim {
            site: point.site(),
            has_struck: !detail[REACHED_BY].is_null(),
            wait: field(detail, WAIT_MS).map(Duration::from_millis),
        });
        Self {
            variant: VARIANT_FIELDS.into_iter().find_map(|name| field(detail, name)),
            links: field(detail, "grudge").or_else(|| field(detail, "links")),
            crash,
            change: field(detail, "change"),
            ..Self::default()
        }
    }

    /// The site at which it struck, if it did.
    #[must_use]
    pub fn struck_site(&self) -> Option<&Site> {
        self.crash.as_ref().filter(|crash| crash.has_struck).map(|crash| &crash.site)
    }
}

fn field<T: DeserializeOwned>(object: &Value, name: &str) -> Option<T> {
    T::deserialize(object.get(name)?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_crash_has_its_site_and_its_victims() {
        let point = json!({"moment": "after", "call": "sync", "path": "wal/1.log"});
        let processes = json!({
            "n1": {"alive_before": true, "pid_before": 7, "pid_after": 8},
            "n2": {"alive_before": true, "pid_before": 9, "pid_after": null},
            "n3": {"alive_before": false},
        });
        let facts = FaultFacts::of(&PlannedFault {
            detail: json!({"crash_point": point, "reached_by": "n1", "links": 3}),
            evidence: json!({"processes": processes, "undone": {"n1": {}}}),
            ..PlannedFault::default()
        });

        assert_eq!(facts.struck_site().unwrap().to_string(), "sync wal/*.log");
        assert_eq!(Vec::from_iter(&facts.killed), ["n1", "n2"]);
        assert_eq!(Vec::from_iter(&facts.left_down), ["n2"]);
        assert_eq!(Vec::from_iter(&facts.undone), ["n1"]);
        assert_eq!(facts.links, None);
    }
}
