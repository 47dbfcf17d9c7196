//! Reads a disk's counters, which are the evidence of disk faults.

use std::collections::BTreeMap;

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
