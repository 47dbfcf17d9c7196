//! Names reads that miss a write: stale, lost or resurrected.
//!
//! A stale read fits only if the value that was read once existed, and the missed write was seen later, was overwritten, or
//! was missed by a single read. A write that is seen again is not lost, so reads of a value that never existed keep the
//! general name until then.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Cause, Causes, Exclusion, call, cite, end};
use crate::anomaly::{ABORTED_READ, DOUBLE_APPLY, LOST_WRITE, NONLINEARIZABLE, RESURRECTED, STALE_READ};
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::object::{Miss, ObjectFacts};
use crate::history::Operation;

/// The most pairs of a write and a read that misses it that a scan keeps in memory. The search handles the rest.
pub(super) const MOST_MISSES: usize = 2_000_000;

/// A read that misses a write.
#[derive(Debug, Clone)]
pub(super) struct Read {
    pub(super) place: usize,
    /// The earlier read that showed the write, if its acknowledgement is no proof.
    pub(super) witness: Option<usize>,
    /// The write whose effect it shows instead.
    pub(super) older: Option<usize>,
    /// Further operations that the proof may need.
    pub(super) proof: Vec<usize>,
    /// False if it shows a write that began after the missed one had taken effect.
    pub(super) once_existed: bool,
}

/// A write, and the reads that miss it.
#[derive(Debug)]
pub(super) struct Missed<'h> {
    pub(super) write: usize,
    pub(super) value: &'h Value,
    /// The element or register, if responses show several.
    pub(super) part: Option<&'h Value>,
    /// In order of invocation.
    pub(super) reads: Vec<Read>,
    /// The read that shows the write and ends last.
    pub(super) last_seen: Option<usize>,
    /// A write that may have replaced it after these reads.
    pub(super) overwritten_by: Option<usize>,
    /// A failed write that would have undone it.
    pub(super) failed: Option<usize>,
    /// If the write is lost and these operations are weakened, the reads are right.
    pub(super) loss: Option<Vec<usize>>,
}

impl<'h> Missed<'h> {
    /// The reads before the write was last seen, and those after.
    fn split(&self, operations: &[Operation<'_>]) -> (&[Read], &[Read]) {
        let seen = self.last_seen.map(|read| end(&operations[read]));
        let mut at = self.reads.partition_point(|read| Some(call(&operations[read.place])) < seen);
        // A failed write that permanently undid it also explains the reads that overlap the last one to show it.
        if let (Some(failed), Some(seen)) = (self.failed, self.last_seen)
            && at < self.reads.len()
            && !self.may_be_stale(&self.reads[at..])
        {
            let since = call(&operations[failed]).max(call(&operations[seen]));
            at -=
                self.reads[..at].iter().rev().take_while(|read| end(&operations[read.place]) > since).count();
        }
        self.reads.split_at(at)
    }

    fn may_be_stale(&self, last: &[Read]) -> bool {
        last.iter().all(|read| read.once_existed) && (last.len() == 1 || self.overwritten_by.is_some())
    }

    /// The permanent causes that explain the last reads, from this one on. The name comes first.
    fn permanent(&self, operations: &[Operation<'_>], first: &Read) -> Vec<&'static str> {
        let is_removal = operations[self.write].f() == "remove";
        let names = [
            (self.failed.is_some(), ABORTED_READ),
            (is_removal, RESURRECTED),
            (true, LOST_WRITE),
            (first.older.is_some(), DOUBLE_APPLY),
        ];
        names.into_iter().filter_map(|(fits, name)| fits.then_some(name)).collect()
    }

    fn facts(&self, operations: &[Operation<'_>], read: &Read) -> Miss {
        Miss {
            write: cite(operations, self.write),
            value: self.value.clone(),
            register: self.part.filter(|_| operations[self.write].f() == "txn").cloned(),
            earlier_read: read.witness.map(|witness| cite(operations, witness)),
            read: cite(operations, read.place),
        }
    }

    fn exclusion(&self, read: &Read) -> Exclusion<'h> {
        self.part.map_or(Exclusion::Whole(read.place), |part| Exclusion::Part(read.place, part))
    }

    fn cause(&self, name: &'static str, facts: ObjectFacts, culprit: usize, read: &Read) -> Cause<'h> {
        let proof = [read.witness.unwrap_or(self.write)].into_iter().chain(read.older);
        Cause {
            proof: proof.chain(read.proof.iter().copied()).collect(),
            ..Cause::new(name, facts, culprit, read.place)
        }
    }

    /// The cause of a read after which the write may still exist.
    fn transient(&self, operations: &[Operation<'_>], read: &Read, is_last: bool) -> Cause<'h> {
        let miss = self.facts(operations, read);
        let later_read = self.last_seen.filter(|_| !is_last).map(|read| cite(operations, read));
        if !read.once_existed || operations[read.place].f() == "txn" && writes(&operations[read.place]) {
            return self.cause(NONLINEARIZABLE, ObjectFacts::MissedWrite { miss }, self.write, read);
        }
        let overwritten_by = self.overwritten_by.filter(|_| is_last).map(|write| cite(operations, write));
        let facts = ObjectFacts::StaleRead { miss, later_read, overwritten_by };
        let also_fits = if is_last { self.permanent(operations, read) } else { Vec::new() };
        Cause { also_fits, ..self.cause(STALE_READ, facts, self.write, read) }
    }

    /// The cause of the last reads, of which `first` proves it.
    fn lost(&self, operations: &[Operation<'_>], last: &[Read], first: &Read) -> Cause<'h> {
        let (mut also_fits, miss) = (self.permanent(operations, first), self.facts(operations, first));
        let (name, reads) = (also_fits.remove(0), last.len());
        let facts = match self.failed.map(|failed| cite(operations, failed)) {
            Some(failed) => ObjectFacts::UndoneByFailedWrite { miss, failed },
            None if name == RESURRECTED => ObjectFacts::Resurrected { miss, reads },
            None => ObjectFacts::LostWrite { miss, reads },
        };
        let mut cause = self.cause(name, facts, self.failed.unwrap_or(self.write), first);
        cause.responses.extend(last.iter().map(|read| read.place));
        cause.exclusions = match &self.loss {
            Some(weakened) => weakened.iter().copied().map(Exclusion::Whole).collect(),
            None => last.iter().map(|read| self.exclusion(read)).collect(),
        };
        Cause { also_fits, ..cause }
    }
}

fn writes(transaction: &Operation<'_>) -> bool {
    transaction.argument().as_array().into_iter().flatten().any(|step| step[0] == "w")
}

/// The causes of all misses in one object. A read that misses several writes for a while is counted under the first.
pub(super) fn causes<'h>(operations: &[Operation<'h>], mut all: Vec<Missed<'h>>) -> Vec<Cause<'h>> {
    all.index_sort_by_key(|missed| missed.write);
    // Writes that vanish at the same read as a lost one are lost with it.
    let first_loss = |missed: &Missed<'_>| {
        let (_, last) = missed.split(operations);
        last.first().filter(|_| !missed.may_be_stale(last)).map(|read| read.place)
    };
    let losses: BTreeSet<usize> = all.iter().filter_map(first_loss).collect();
    let (mut transient, mut lost) = (BTreeMap::<usize, Cause<'h>>::new(), Vec::new());
    for missed in &all {
        let (early, mut last) = missed.split(operations);
        if last.first().is_some_and(|read| losses.contains(&read.place)) {
            lost.push((missed, std::mem::take(&mut last)));
        }
        for (read, is_last) in
            early.iter().map(|read| (read, false)).chain(last.iter().map(|read| (read, true)))
        {
            let cause =
                transient.entry(read.place).or_insert_with(|| missed.transient(operations, read, is_last));
            // Any write that it misses can show that its value never existed.
            if cause.name == STALE_READ && !read.once_existed {
                let exclusions = std::mem::take(&mut cause.exclusions);
                *cause = Cause { exclusions, ..missed.transient(operations, read, is_last) };
            }
            if missed.part.is_some() || cause.exclusions.is_empty() {
                cause.exclusions.push(missed.exclusion(read));
            }
        }
    }
    let mut permanent = Causes::default();
    for (missed, last) in lost {
        let is_believed = |read: &&Read| missed.part.is_some() || !transient.contains_key(&read.place);
        permanent.add(missed.lost(operations, last, last.iter().find(is_believed).unwrap_or(&last[0])));
    }
    let mut grouped = Causes::default();
    transient.into_values().for_each(|cause| grouped.add(cause));
    let mut stages = [grouped.into_vec(), permanent.into_vec()];
    stages.iter_mut().for_each(|causes| causes.index_sort_by_key(|cause| cause.name));
    stages.into_iter().flatten().collect()
}
