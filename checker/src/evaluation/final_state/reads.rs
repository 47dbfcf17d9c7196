//! The settled final reads of each object, and whether they agree. A finding about such a read is renamed to a loss or a
//! divergence.
//!
//! An *object* is a key, or a register or list that a transaction names. A read is *settled* if the test marked it as final, or
//! it began long enough after the writes and faults for replicas to converge. A read is *blamed* once a finding has shown it to
//! be wrong.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::accounting::accesses::{Object, accessed, each_access, load_end_ns, writes};
use crate::collections::collect_tree::CollectTree;
use crate::convergence::final_reads::{QuietPeriods, Reader, Round, SETTLE, Timing};
use crate::finding::cause::Persistence;
use crate::history::{History, Operation, Outcome, elements};
use crate::model::descriptor::{Descriptor, FinalState};
use crate::provenance::ObjectKind;

pub(super) struct FinalReads<'h> {
    state: FinalState<'static>,
    is_set: bool,
    /// In order of invocation.
    by_object: FxHashMap<Object<'h>, Vec<Operation<'h>>>,
    indexes: FxHashSet<u64>,
    /// The index of each blamed read, with the object that it is wrong about.
    blamed: FxHashSet<(u64, Object<'h>)>,
}

#[derive(Default)]
struct Accesses<'o, 'h> {
    reads: Vec<&'o Operation<'h>>,
    writes: Vec<&'o Operation<'h>>,
}

impl<'h> FinalReads<'h> {
    pub(super) fn of(history: &History<'h>, model: &Descriptor, known_end_ns: Option<u64>) -> Self {
        let state = model.final_state;
        let quiet = QuietPeriods::new(history.events(), SETTLE);
        let load_end_ns = known_end_ns.unwrap_or_else(|| load_end_ns(state, history.operations()));

        let mut objects: FxHashMap<Object<'h>, Accesses<'_, 'h>> = FxHashMap::default();
        for operation in history.operations().iter().filter(|operation| operation.outcome() != Outcome::Fail)
        {
            let is_read = is_strong_read(state, operation);
            each_access(state, operation, |object, is_write| {
                let accesses = objects.entry(object).or_default();
                accesses.writes.extend(is_write.then_some(operation));
                accesses.reads.extend(is_read.then_some(operation));
            });
        }

        let mut by_object = FxHashMap::default();
        for (object, accesses) in objects {
            let late = accesses
                .reads
                .iter()
                .copied()
                .filter(|read| read.is_marked_final() || quiet.is_settled(read, load_end_ns));
            let last = quiet.final_reads_among(late.collect(), &accesses.writes);
            if last.timing == Timing::Settled {
                by_object.insert(object, accesses.latest(&last.reads));
            }
        }
        let indexes = by_object.values().flatten().map(|read| read.index).collect();
        Self {
            state,
            is_set: model.provenance == Some(ObjectKind::Elements),
            by_object,
            indexes,
            blamed: FxHashSet::default(),
        }
    }

    /// Whether an operation is a successful, strongly consistent read that is not a final read.
    pub(super) fn is_ordinary_read(&self, operation: &Operation<'_>) -> bool {
        is_strong_read(self.state, operation) && !self.indexes.contains(&operation.index)
    }

    /// Whether each object's final reads agree, and are numerous enough for the checks to treat that state as
    /// permanent.
    pub(super) fn are_unanimous(&self) -> bool {
        self.by_object.values().all(|reads| reads.len() >= Persistence::RESPONSES) && self.agree()
    }

    /// Whether each object's final reads agree, however few they are.
    pub(super) fn agree(&self) -> bool {
        let mut firsts = self.by_object.iter().filter_map(|(object, reads)| Some((object, reads.first()?)));
        firsts.all(|(object, first)| self.disagreeing(object, first).is_none())
    }

    /// The objects that `read` shares with the operation that it `missed`, or all of its objects if that is not given.
    /// `None` if there are none, or if `read` is not a final read of each.
    pub(super) fn objects_of(
        &self,
        read: &Operation<'h>,
        missed: Option<&Operation<'h>>,
    ) -> Option<Vec<Object<'h>>> {
        let mut objects = accessed(self.state, read);
        if let Some(missed) = missed {
            let shared = FxHashSet::from_iter(accessed(self.state, missed));
            objects.retain(|object| shared.contains(object));
        }
        let is_final = !objects.is_empty()
            && objects.iter().all(|object| self.reads(object).iter().any(|last| last.index == read.index));
        is_final.then_some(objects)
    }

    /// Blames a final read for the objects that it shares with the operation that it `missed` (all of its objects if `None`), so
    /// that it is not used as evidence that a write survived. Does nothing for sets, because a read that lacks one element is
    /// still evidence for the others.
    pub(super) fn blame(&mut self, read: &Operation<'h>, missed: Option<&Operation<'h>>) {
        let objects = self.objects_of(read, missed).filter(|_| !self.is_set);
        self.blamed.extend(objects.into_iter().flatten().map(|object| (read.index, object)));
    }

    /// The first final read of an object that shows another value than `read` does, and is not blamed.
    pub(super) fn disagreeing(&self, object: &Object<'h>, read: &Operation<'h>) -> Option<&Operation<'h>> {
        let own = shown(read, object)?;
        let mut trusted =
            self.reads(object).iter().filter(|other| !self.blamed.contains(&(other.index, object.clone())));
        trusted.find(|other| shown(other, object).is_some_and(|other| !self.are_equal(own, other)))
    }

    fn reads(&self, object: &Object<'h>) -> &[Operation<'h>] {
        self.by_object.get(object).map_or(&[], Vec::as_slice)
    }

    fn are_equal(&self, one: &Value, other: &Value) -> bool {
        one == other
            || (self.is_set && FxHashSet::from_iter(elements(one)) == FxHashSet::from_iter(elements(other)))
    }
}

impl<'h> Accesses<'_, 'h> {
    /// Replaces each final read with the last read of the same node or client before the next write. That later read
    /// has had at least as long to settle.
    fn latest(&self, finals: &[&Operation<'h>]) -> Vec<Operation<'h>> {
        let Some(last_final) = finals.last() else { return Vec::new() };
        let round = Round::at(last_final.call, self.writes.iter().copied());
        let in_round = self.reads.iter().filter(|read| read.call < round.end);
        let last: BTreeMap<_, _> = in_round.map(|&read| (Reader::of(read), read)).collect_tree();

        let mut latest = BTreeMap::new();
        for &read in finals {
            let later = last
                .get(&Reader::of(read))
                .copied()
                .filter(|later| Some(later.call) > read.ret)
                .unwrap_or(read);
            latest.insert(later.call, *later);
        }
        latest.into_values().collect()
    }
}

fn is_strong_read(state: FinalState<'_>, operation: &Operation<'_>) -> bool {
    has_strong_response(operation) && !writes(state, operation)
}

/// Whether an operation succeeded with a strongly consistent response. Replica reads, and the read that only states the
/// initial values, do not count.
pub(super) fn has_strong_response(operation: &Operation<'_>) -> bool {
    let is_ignored = operation.is_eventual() || operation.is_replica_read() || operation.is_initial();
    operation.outcome() == Outcome::Ok && !is_ignored
}

/// What a read returned for its key, or for one register or list of a transaction.
fn shown<'h>(read: &Operation<'h>, (_, part): &Object<'_>) -> Option<&'h Value> {
    let result = read.result()?;
    let Some(part) = part else { return Some(result) };
    elements(result).iter().find(|step| step[1] == *part)?.get(2)
}
