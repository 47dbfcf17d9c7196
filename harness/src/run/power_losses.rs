//! The notes on what power losses discarded.
//!
//! A *power loss* is a fault that kills a node and discards its unsynced writes. The *node log* is the run's record of what
//! happened to its nodes.

use growler_checker::finding::{Note, NoteKind};
use growler_nemesis::fault::disk::power_loss::discarded_anything;
use growler_plan::{FaultEntry, Plan};
use growler_results::analysis::finding_context::undone_before_outage;
use growler_results::verdict::node_events::{NodeEvent, Time};
use growler_results::verdict::nodes::NodeVerdict;

/// A note on the power losses that discarded no data, if there are any. Either the system syncs every write, or the fault missed
/// its writes.
pub(super) fn note(plan: &Plan) -> Option<Note> {
    let losses: Vec<bool> = plan.faults.iter().filter_map(discarded_anything).collect();
    let subject = match (losses.iter().filter(|discarded| !**discarded).count(), losses.len()) {
        (0, _) => return None,
        (_, 1) => "the power loss".to_owned(),
        (empty, all) => format!("{empty} of {all} power losses"),
    };
    Some(Note::new(
        NoteKind::NotReached,
        format!(
            "{subject} discarded nothing, and so tested no more than a kill; that is expected if the nodes sync every write, or write no files"
        ),
    ))
}

/// Notes on the data that disk faults discarded before a node first failed to return. That loss may explain why the run
/// has no verdict. Empty if `nodes`, the result of checking the node log, already has anomalies.
pub(super) fn before_outage(plan: &Plan, log: &[NodeEvent], nodes: &NodeVerdict) -> Vec<Note> {
    if nodes.has_findings() {
        return Vec::new();
    }
    let outages = log.iter().filter_map(|event| match event {
        NodeEvent::Probes(round) if round.has_missed() => Some(round.began),
        NodeEvent::SlowStart { node, .. } => last_heal(plan, node),
        _ => None,
    });
    let Some(began) = outages.min() else { return Vec::new() };

    let plan = serde_json::from_value(serde_json::json!(plan)).unwrap_or_default();
    let sentences = undone_before_outage(&plan, began.ns()).into_iter();
    sentences.map(|sentence| Note::remark(format!("before a node failed to return, {sentence}"))).collect()
}

/// When the last fault that killed this node, or discarded changes on its disk, was healed.
fn last_heal(plan: &Plan, node: &str) -> Option<Time> {
    let kills = plan.faults.iter().filter(|fault| fault.facts().has_crashed(node));
    kills.filter_map(FaultEntry::completed).map(|[_, healed]| Time::from_ns(healed)).max()
}
