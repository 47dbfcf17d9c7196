//! Names the causes of reads that miss a write of a set, a string or a register of a transaction.
//!
//! The evidence comes from a *scan*, one pass over an object's operations that precedes the *search* for a linearization. A read
//! *misses* a write if it must show the write and does not. A *proof* is the operations that show a violation.
//!
//! The reads that miss one write fall into two groups. Those that began before the write was last seen were wrong only
//! temporarily. The others are the write's *last misses*, and share one cause.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Cause, Causes, Exclusion, call, cite, end};
use crate::collections::index_sort::IndexSort;
use crate::finding::absence::{Absence, Course};
use crate::finding::cause::{self, Evidence, MissedWrite, Persistence, Repetition};
use crate::finding::facts::object::{Miss, ObjectFacts};
use crate::history::Operation;

/// The most pairs of a write and a read that misses it that a scan keeps in memory. The search handles the rest.
pub(super) const MOST_MISSES: usize = 2_000_000;

/// A read that misses a write, with the evidence about that miss. Each `usize` is an index into the object's operations.
#[derive(Debug, Clone)]
pub(super) struct Read {
    /// The read itself.
    pub(super) position: usize,
    /// An earlier read that showed the write, if the write's acknowledgement does not prove that it came first.
    pub(super) witness: Option<usize>,
    /// The older write whose effect this read shows instead.
    pub(super) older: Option<usize>,
    /// Whether that write was observed before the missed one.
    pub(super) older_was_seen: bool,
    /// Further operations that the proof may need.
    pub(super) proof: Vec<usize>,
    /// Whether the read may show a state that once existed. False if it also shows a write that began after the missed
    /// one had taken effect.
    pub(super) once_existed: bool,
    /// For writes that replace each other: the earliest write that this read misses, provided that a later read shows
    /// that write or a successor. The lag is measured from it.
    pub(super) lags_since: Option<usize>,
}

/// A write, the reads that miss it, and what became of it later. Each `usize` is an index into the object's operations.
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
    /// Whether the history ends with reads that miss it, some of which are listed under a later write.
    pub(super) is_gone: bool,
    /// Set if this write is gone and is reported in place of earlier ones: the earliest write that is gone, and whether
    /// a read had shown any of the writes that are gone.
    pub(super) gone_before: Option<(usize, bool)>,
    /// A failed write that would have undone it.
    pub(super) failed: Option<usize>,
    /// The operations to weaken if the write was lost, which makes the reads correct. If `None`, the reads are excluded
    /// instead.
    pub(super) loss: Option<Vec<usize>>,
}

impl<'h> Missed<'h> {
    /// Splits the reads into those that began before the write was last seen, and the last misses.
    fn split(&self, operations: &[Operation<'_>]) -> (&[Read], &[Read]) {
        let Some(seen) = self.last_seen.map(|read| &operations[read]) else { return (&[], &self.reads) };
        let mut at = self.reads.partition_point(|read| call(&operations[read.position]) < end(seen));

        // A failed write that permanently undid it also explains the reads that overlap the last one to show it.
        if let Some(failed) = self.failed
            && self.is_undone(operations, &self.reads[at..])
        {
            let since = call(&operations[failed]).max(call(seen));
            at -= self.reads[..at]
                .iter()
                .rev()
                .take_while(|read| end(&operations[read.position]) > since)
                .count();
        }
        self.reads.split_at(at)
    }

    /// The kinds of defect (lag, a lost write, a repeated or failed write) that can explain why all of `reads` miss this write.
    /// `reads` must not be empty. `persistence` says whether the write was seen again.
    fn causes(
        &self,
        operations: &[Operation<'_>],
        reads: &[Read],
        persistence: Persistence,
    ) -> cause::Causes {
        let is_removal = operations[self.write].f() == "remove";
        cause::causes(Evidence {
            is_old_state: reads.iter().all(|read| read.is_old_state(operations)),
            persistence,
            missed: Some(if is_removal { MissedWrite::Delete } else { MissedWrite::Update }),
            failed_write_fits: self.failed.is_some(),
            repetition: reads[0].repetition(operations),
        })
    }

    /// Whether `last`, the write's last misses, show that it was undone and not merely read late. False if there are none.
    fn is_undone(&self, operations: &[Operation<'_>], last: &[Read]) -> bool {
        let persistence = if self.is_gone {
            Persistence::Permanent
        } else {
            Persistence::without_recovery(last.len(), self.overwritten_by.is_some())
        };
        !last.is_empty() && self.causes(operations, last, persistence).main != cause::Cause::Lag
    }

    fn exclusion(&self, read: &Read) -> Exclusion<'h> {
        self.part.map_or(Exclusion::Whole(read.position), |part| Exclusion::Part(read.position, part))
    }

    /// The cause of `read` missing this write, without exclusions. `reads` is the number of reads that share the cause, and
    /// `persistence` says whether the write was seen again.
    fn cause(
        &self,
        operations: &[Operation<'_>],
        read: &Read,
        reads: usize,
        persistence: Persistence,
    ) -> Cause<'h> {
        let causes = self.causes(operations, std::slice::from_ref(read), persistence);
        let miss = Miss {
            write: cite(operations, self.write),
            value: self.value.clone(),
            register: self.part.filter(|_| operations[self.write].f() == "txn").cloned(),
            earlier_read: read.witness.map(|witness| cite(operations, witness)),
            read: cite(operations, read.position),
        };

        let culprit = match causes.main {
            cause::Cause::FailedWrite => self.failed,
            cause::Cause::RepeatedWrite => read.older,
            _ => None,
        };
        let culprit = culprit.unwrap_or(self.write);

        let facts = match causes.main {
            cause::Cause::Lag if persistence == Persistence::Temporary => {
                let later_read = self.last_seen.map(|read| cite(operations, read));
                ObjectFacts::StaleRead { miss, later_read, overwritten_by: None }
            }
            cause::Cause::Lag => {
                let overwritten_by = self.overwritten_by.map(|write| cite(operations, write));
                ObjectFacts::StaleRead { miss, later_read: None, overwritten_by }
            }
            cause::Cause::FailedWrite => {
                ObjectFacts::UndoneByFailedWrite { miss, failed: cite(operations, culprit) }
            }
            cause::Cause::UndoneDelete => ObjectFacts::Resurrected { miss, reads },
            cause::Cause::RepeatedWrite => {
                ObjectFacts::RepeatedWrite { miss, older: cite(operations, culprit), reads }
            }
            cause::Cause::LostWrite => ObjectFacts::LostWrite { miss, reads },
            cause::Cause::Unexplained => ObjectFacts::MissedWrite { miss },
        };

        let mut proof = vec![read.witness.unwrap_or(self.write)];
        proof.extend(read.older);
        proof.extend(&read.proof);
        let recovered = read.lags_since.or((persistence == Persistence::Temporary).then_some(self.write));
        let lagged_behind = recovered.filter(|_| causes.main == cause::Cause::Lag);
        Cause {
            proof,
            absence: lagged_behind
                .map(|write| Absence::temporary(&operations[write], &operations[read.position])),
            also_fits: causes.other_names(),
            ..Cause::new(causes.main.name(), facts, culprit, read.position)
        }
    }

    /// The one cause of `last`, the last misses of a write that was undone. `first` is the read to use in the proof. Later
    /// checks must then treat the write as optional, where that is possible, or else ignore what those reads say about it.
    fn undone(&self, operations: &[Operation<'_>], last: &[Read], first: &Read) -> Cause<'h> {
        let mut cause = self.cause(operations, first, last.len(), Persistence::Permanent);
        cause.responses.extend(last.iter().map(|read| read.position));
        cause.absence = self.lasting_absence(operations, last);

        let is_repeated = first.older == Some(cause.culprit);
        cause.exclusions = match self.loss.as_ref().filter(|_| !is_repeated) {
            Some(weakened) => weakened.iter().copied().map(Exclusion::Whole).collect(),
            None => last.iter().map(|read| self.exclusion(read)).collect(),
        };
        cause
    }

    fn lasting_absence(&self, operations: &[Operation<'_>], last: &[Read]) -> Option<Absence> {
        let (missed, was_earlier_seen) = self.gone_before.unwrap_or((self.write, false));
        let is_old_state = last.iter().all(|read| read.is_old_state(operations));
        let course = Course::lasting(is_old_state, was_earlier_seen || self.last_seen.is_some());
        Absence::lasting(course, &operations[missed], last.iter().map(|read| &operations[read.position]))
    }
}

impl Read {
    fn is_old_state(&self, operations: &[Operation<'_>]) -> bool {
        let mut steps = operations[self.position].argument().as_array().into_iter().flatten();
        self.once_existed && !steps.any(|step| step[0] == "w")
    }

    fn repetition(&self, operations: &[Operation<'_>]) -> Option<Repetition> {
        let is_likely = operations[self.older?].may_have_been_resent() && self.older_was_seen;
        Some(if is_likely { Repetition::Likely } else { Repetition::Possible })
    }
}

/// One read's miss of a write that may still exist.
struct PassingMiss<'m, 'h> {
    missed: &'m Missed<'h>,
    read: &'m Read,
    persistence: Persistence,
}

/// The cause of one read that temporarily misses several writes. It is reported as a miss of the first write, unless
/// another of the `misses` shows that the read's state never existed.
fn passing_cause<'h>(operations: &[Operation<'_>], misses: &[PassingMiss<'_, 'h>]) -> Cause<'h> {
    let telling = misses.iter().find(|miss| !miss.read.once_existed).unwrap_or(&misses[0]);
    let cause = telling.missed.cause(operations, telling.read, 1, telling.persistence);
    let exclusions = misses.iter().map(|miss| miss.missed.exclusion(miss.read)).collect();
    Cause { exclusions, ..cause }
}

/// The causes of all misses in one object, given each missed write with its reads. Those of temporary misses come first, then
/// one for each undone write; each group is sorted by anomaly name. Causes with the same name and blamed operation are merged.
pub(super) fn causes<'h>(operations: &[Operation<'h>], mut all: Vec<Missed<'h>>) -> Vec<Cause<'h>> {
    all.index_sort_by_key(|missed| missed.write);

    // Writes that vanish at the same read as an undone one are undone with it.
    let mut rollbacks = BTreeSet::new();
    for missed in &all {
        let (_, last) = missed.split(operations);
        if missed.is_undone(operations, last) {
            rollbacks.insert(last[0].position);
        }
    }

    let mut passing: BTreeMap<usize, Vec<PassingMiss<'_, 'h>>> = BTreeMap::new();
    let mut undone = Vec::new();
    for missed in &all {
        let (early, mut last) = missed.split(operations);
        if last.first().is_some_and(|read| rollbacks.contains(&read.position)) {
            undone.push((missed, std::mem::take(&mut last)));
        }
        for (reads, persistence) in [(early, Persistence::Temporary), (last, Persistence::Unknown)] {
            for read in reads {
                passing.entry(read.position).or_default().push(PassingMiss { missed, read, persistence });
            }
        }
    }

    // Report the temporary misses first, and then the undone writes.
    let mut first_stage = Causes::default();
    for misses in passing.values() {
        first_stage.add(passing_cause(operations, misses));
    }

    // The proofs of the second stage need a read that the first has not excluded.
    let mut second_stage = Causes::default();
    for (missed, last) in undone {
        let believed = last.iter().find(|read| {
            let mut excluded = passing.get(&read.position).into_iter().flatten();
            excluded.all(|miss| miss.missed.part != missed.part)
        });
        second_stage.add(missed.undone(operations, last, believed.unwrap_or(&last[0])));
    }

    let mut stages = [first_stage.into_vec(), second_stage.into_vec()];
    for causes in &mut stages {
        causes.index_sort_by_key(|cause| cause.name);
    }
    stages.into_iter().flatten().collect()
}
