//! What a plan's entry says about its fault, as types.
//!
//! `detail` and `evidence` are JSON in the released `FaultEntry`. Code that must understand a fault of any kind reads these facts,
//! and does not index the JSON.

use std::fmt;

use serde::Deserialize;
use serde_json::{Map, Value};

/// The name that stands for all clients in a grudge, where the other names are nodes.
const CLIENTS: &str = "clients";

/// The fields that may name a fault's variant, or hold the text of an annotation.
const VARIANT_FIELDS: [&str; 5] = ["text", "name", "flaw", "damage", "change"];

/// The fault kinds whose effect outlasts their heal, for plans of 0.1.2 and earlier. Later ones record that with each fault.
const LASTING_IN_OLD_PLANS: [&str; 12] = [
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
#[derive(Debug)]
pub(crate) struct FaultFacts<'a> {
    pub(crate) scenario: Option<&'a str>,
    pub(super) variant: Option<&'a str>,
    pub(super) is_of_clients_only: bool,
    pub(super) strike: Option<Strike<'a>>,
    /// The nodes whose processes it ended.
    pub(super) killed: Vec<&'a str>,
    /// The nodes whose disks lost changes through it.
    pub(super) undone: Vec<&'a str>,
    /// Whether the run lasted until it was due, if the plan says.
    pub(super) was_reached: Option<bool>,
    /// Whether it restarts nodes, or changes their data or the cluster's shape.
    pub(super) outlasts_heal: bool,
}

/// The disk call at which a fault crashed a node, and that node.
#[derive(Debug)]
pub(super) struct Strike<'a> {
    point: CrashPoint<'a>,
    node: &'a str,
}

#[derive(Debug, Deserialize)]
struct CrashPoint<'a> {
    moment: &'a str,
    call: &'a str,
    path: &'a str,
}

impl<'a> FaultFacts<'a> {
    pub(super) fn of(kind: &str, detail: &'a Value, evidence: &'a Value) -> Self {
        let links = detail["grudge"].as_object().or_else(|| detail["links"].as_object());
        let point = detail.get("crash_point").and_then(|point| CrashPoint::deserialize(point).ok());
        let strike = point.zip(detail["reached_by"].as_str()).map(|(point, node)| Strike { point, node });

        Self {
            scenario: detail["scenario"].as_str(),
            variant: VARIANT_FIELDS.into_iter().find_map(|field| detail[field].as_str()),
            is_of_clients_only: links.is_some_and(are_client_links),
            strike,
            killed: nodes_where(&evidence["processes"], |process| process["alive_before"] == true),
            undone: nodes_where(&evidence["undone"], Value::is_object),
            was_reached: evidence["reached"].as_bool(),
            outlasts_heal: evidence["outlasts_heal"]
                .as_bool()
                .unwrap_or_else(|| LASTING_IN_OLD_PLANS.contains(&kind)),
        }
    }
}

/// `before sync wal/*.log on n1`.
impl fmt::Display for Strike<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let CrashPoint { moment, call, path } = self.point;
        write!(f, "{moment} {call} {path} on {}", self.node)
    }
}

fn are_client_links(links: &Map<String, Value>) -> bool {
    let has_client_end = |(node, others): (&String, &Value)| {
        let others = others.as_array().map_or(&[][..], Vec::as_slice);
        node == CLIENTS || (!others.is_empty() && others.iter().all(|other| other == CLIENTS))
    };
    !links.is_empty() && links.iter().all(has_client_end)
}

/// The names of the nodes whose values `is_wanted` accepts, in a JSON object that is keyed by node.
fn nodes_where(by_node: &Value, is_wanted: impl Fn(&Value) -> bool) -> Vec<&str> {
    let entries = by_node.as_object().into_iter().flatten();
    entries.filter(|(_, value)| is_wanted(value)).map(|(node, _)| node.as_str()).collect()
}
