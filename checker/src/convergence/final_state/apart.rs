//! Tells whether a history shows any replication at all. If it does not, replicas diverge because their nodes never met.

use rustc_hash::{FxHashMap, FxHashSet};

use super::contents::shows;
use super::replaced;
use crate::history::version_index::{OpId, VersionIndex};
use crate::history::{Operation, elements};

/// Fewer responses with a written value may all have come from the writer's node by chance.
const LEAST_SIGHTINGS: usize = 20;

/// Whether responses show written values, but only ever through the node that took the write, and several nodes took some.
pub(in crate::convergence) fn are_nodes_apart(index: &VersionIndex<'_>) -> bool {
    let (mut sightings, mut writers) = (0, FxHashSet::default());
    for key_ops in replaced::by_key(index).iter() {
        let operations = |is_wanted: &dyn Fn(OpId) -> bool| -> Vec<&Operation<'_>> {
            key_ops.iter().filter(|&&op_id| is_wanted(op_id)).map(|&op_id| index.operation(op_id)).collect()
        };
        let writes = operations(&|op_id| index.entry_at(op_id).may_write());
        let nodes: FxHashMap<_, _> = writes
            .iter()
            .filter(|write| write.f() != "remove")
            .map(|write| (write.written().unwrap_or(write.argument()), write.node()))
            .collect();

        for read in operations(&|op_id| shows(index, op_id) && !index.entry_at(op_id).act.writes()) {
            let values = read.result().into_iter().flat_map(|value| elements(value).iter().chain([value]));
            for node in values.filter(|value| !value.is_null()).filter_map(|value| nodes.get(value)) {
                if node.is_none() || *node != read.node() {
                    return false;
                }
                sightings += 1;
                writers.insert(*node);
            }
        }
    }
    sightings >= LEAST_SIGHTINGS && writers.len() > 1
}
