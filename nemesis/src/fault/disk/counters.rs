//! Reads a disk's counters and losses, which are the evidence of disk faults.

use std::collections::BTreeMap;

use growler_plan::NodeName;
use growler_plan::undone::Undone;
use serde_json::{Value, json};

use crate::stage::Stage;

/// Counters by name.
pub(crate) type Counts = BTreeMap<&'static str, u64>;

/// These counters of the node's disk, since its start.
pub(crate) fn read(stage: &Stage, node: &str, names: &[&'static str]) -> Counts {
    let all = stage.cluster().disks().map(|disks| disks.counters(node)).unwrap_or_default();
    names.iter().map(|name| (*name, all.get(*name).copied().unwrap_or(0))).collect()
}

/// How much the counters have grown since they were `before`.
pub(crate) fn since(stage: &Stage, node: &str, before: &Counts) -> Counts {
    let names: Vec<_> = before.keys().copied().collect();
    let now = read(stage, node, &names);
    now.into_iter().map(|(name, count)| (name, count.saturating_sub(before[name]))).collect()
}

/// What the disks of these nodes have just lost.
pub(crate) fn take_undone<'n>(
    stage: &Stage,
    nodes: impl IntoIterator<Item = &'n NodeName>,
) -> BTreeMap<NodeName, Undone> {
    nodes.into_iter().filter_map(|node| Some((node.clone(), stage.take_undone(node)?))).collect()
}

/// Adds the losses to a fault's evidence, if there are any.
pub(crate) fn with_undone(mut evidence: Value, undone: &BTreeMap<NodeName, Undone>) -> Value {
    if !undone.is_empty() {
        evidence["undone"] = json!(undone);
    }
    evidence
}
