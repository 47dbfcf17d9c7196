//! Minimises and names a set of steps that has no order, for the sequential consistency check. A *step* is a register
//! operation, as a precondition on the value and an optional write. `members` are the steps of the counterexample.
//!
//! A finding is `nonsequential`, unless it concerns one key and has one of these shapes:
//!
//! - `read-your-writes-violated`: one process wrote, and then read an older value.
//! - `monotonic-reads-violated`: one process's reads went back in the order of the writes.
//! - `lost-update`: two writes replaced the same value.
//! - `phantom-value`, `aborted-read`: a value was never written, or only by a write that failed.
//! - `condition-failed-though-it-held`, `condition-held-though-it-failed`: a condition's outcome is wrong in every order.

use super::solver::{Answer, solve};
use super::steps::{Step, Steps, Writers};
use crate::anomaly::{
    ABORTED_READ, CONDITION_ACCEPTED, CONDITION_REFUSED, LOST_UPDATE, MONOTONIC_READS_VIOLATED,
    NONSEQUENTIAL, PHANTOM_VALUE, READ_YOUR_WRITES_VIOLATED,
};
use crate::collections::runs::{Runs, remove_runs};
use crate::finding::facts::order::OrderFacts;
use crate::finding::{Finding, Op};
use crate::linearizability::register::object::{Action, Object};
use crate::specification::register::Need;
use crate::verdict::Budget;

/// The most writes that a finding lists as context, in addition to the operations of its counterexample.
const CONTEXT: usize = 8;

/// A `nonsequential` finding for the steps at `indexes`, neither minimised nor given a specific name.
pub(super) fn plain(objects: &[Object<'_>], steps: &Steps, indexes: &[u32]) -> Finding {
    let members: Vec<&Step> = indexes.iter().map(|&at| &steps.all[at as usize]).collect();
    let ops: Vec<u64> = members.iter().map(|step| objects[step.key].operation(step.entry).index).collect();
    let facts = OrderFacts::NoSequentialOrder { operations: ops.iter().copied().map(Op::Index).collect() };

    let key = common_key(steps, indexes).and_then(|key| objects[key].key);
    let mut finding = Finding::new(NONSEQUENTIAL, key, ops, facts);
    finding.anomaly.irreducible = false;
    finding
}

fn common_key(steps: &Steps, indexes: &[u32]) -> Option<usize> {
    let mut keys = indexes.iter().map(|&at| steps.all[at as usize].key);
    let first = keys.next()?;
    keys.all(|key| key == first).then_some(first)
}

/// Minimises `core`, the indexes of steps that have no order, and returns its finding, with a specific name if one fits.
/// Deducts the work from `budget`. Of the minimised steps with a precondition, the last to complete loses that precondition in
/// `steps`, so that the next search can find a different violation.
pub(super) fn exclude(
    objects: &[Object<'_>],
    steps: &mut Steps,
    core: Vec<u32>,
    budget: &mut Budget,
) -> Finding {
    let writers = Writers::new(&steps.all);
    let (indexes, is_minimal) = minimised(steps, &writers, core, budget);
    let relaxed = writers.relaxed(&steps.all, &indexes);
    let (members, sources) = relaxed.split_at(indexes.len());
    let index = |step: &Step| objects[step.key].operation(step.entry).index;
    let mut finding = plain(objects, steps, &indexes).with_context(sources.iter().take(CONTEXT).map(index));
    finding.anomaly.irreducible = is_minimal;
    finding.undiagnosed = !is_minimal;
    let mut is_ordered_without_sequence_of = |reads: &[usize]| {
        let mut freed = relaxed.clone();
        reads.iter().for_each(|&at| freed[at].process = None);
        matches!(solve(&freed, &steps.initial, budget), Answer::Ordered)
    };
    let object = common_key(steps, &indexes).filter(|_| is_minimal).map(|key| &objects[key]);
    if let Some(name) = object.and_then(|object| name(object, members, &mut is_ordered_without_sequence_of)) {
        finding.specialise(name);
    }
    let observers = indexes.into_iter().filter(|&at| steps.all[at as usize].need != Need::Any);
    if let Some(last) = observers.max_by_key(|&at| steps.all[at as usize].ret) {
        steps.all[last as usize].need = Need::Any;
    }
    finding
}

/// Minimises a counterexample, by removing ever smaller runs of consecutive `members` while the rest has no order. Returns the
/// remaining members, and whether each was shown to be necessary before `budget` ran out.
fn minimised(
    steps: &Steps,
    writers: &Writers,
    mut members: Vec<u32>,
    budget: &mut Budget,
) -> (Vec<u32>, bool) {
    let is_minimal = remove_runs(
        &mut members,
        |members| members,
        Runs::FromStart,
        |rest| match solve(&writers.relaxed(&steps.all, rest), &steps.initial, budget) {
            Answer::Contradiction(_) => Some(true),
            Answer::Ordered => Some(false),
            Answer::Unknown => None,
        },
    );
    (members, is_minimal)
}

/// The specific name of a minimal counterexample on one key, if its shape has one.
///
/// `is_freed_by` takes indexes into `members`, and says whether an order exists once those reads may ignore process
/// order. A session guarantee is blamed only if that is so.
fn name(
    object: &Object<'_>,
    members: &[Step],
    is_freed_by: &mut dyn FnMut(&[usize]) -> bool,
) -> Option<&'static str> {
    let is_read = |step: &Step| matches!(object.entries[step.entry].action, Action::Read(_));
    let is_write = |step: &Step| step.set.is_some() && step.ret.is_some();
    match members {
        [only] => name_of_one(object, only),
        [one, other] if is_write(one) && is_write(other) && one.need == other.need => Some(LOST_UPDATE),
        [earlier @ .., write, read]
            if is_write(write)
                && is_read(read)
                && earlier.iter().chain([write]).all(|step| step.process == read.process) =>
        {
            is_freed_by(&[members.len() - 1]).then_some(READ_YOUR_WRITES_VIOLATED)
        }
        _ => {
            // One process only reads, and the others only write.
            let reader = members.iter().find(|step| is_read(step))?.process;
            let fits = |step: &Step| if step.process == reader { is_read(step) } else { step.set.is_some() };
            let reads: Vec<usize> = (0..members.len()).filter(|&at| is_read(&members[at])).collect();
            (reads.len() > 1 && members.iter().all(fits) && is_freed_by(&reads))
                .then_some(MONOTONIC_READS_VIOLATED)
        }
    }
}

/// The anomaly name for a counterexample of a single step, which no write can explain: a wrong outcome of a condition, an
/// aborted read or a phantom value. `None` if the step needs null, or the value that it writes itself.
fn name_of_one(object: &Object<'_>, step: &Step) -> Option<&'static str> {
    let Need::Is(value) = step.need else {
        let is_accepted = object.entries[step.entry].action.wrote().is_some();
        return Some(if is_accepted { CONDITION_ACCEPTED } else { CONDITION_REFUSED });
    };
    if step.set == Some(value) || object.values[value as usize].is_null() {
        return None;
    }
    let ret = object.entries[step.entry].ret;
    let has_failed =
        object.failed.iter().any(|write| write.action.wrote() == Some(value) && Some(write.call) < ret);
    Some(if has_failed { ABORTED_READ } else { PHANTOM_VALUE })
}
