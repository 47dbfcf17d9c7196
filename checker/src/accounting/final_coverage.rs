//! Which objects have a successful final read, in any data model.
//!
//! An *object* is a key, or a register or list that a transaction names. A *round* is the reads of an object between two of its
//! writes. A read is *marked* if the test labelled it as final. A *replica read* returns one node's local state.
//!
//! Without a final read, the loss of an object's last writes would go undetected. If final reads were due, and more than one
//! object in twenty has none, the history does not pass. Otherwise a note says what could not be seen.
//!
//! Where reads may lag, one node does not show that the replicas converged. So the result is unknown if, for more than one
//! object in twenty, other nodes were asked for a final read and none of them answered.
//!
//! In a history from another tool, final reads are due once those of some key have failed. A `drain` counts as a final
//! read. An unmarked read that fails, or that must follow real time, counts only if it began 5 s after the last write of
//! any key.

use std::collections::BTreeSet;
use std::fmt;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::accesses::{Object, each_access};
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::{QuietPeriods, Round, SETTLE, is_not_a_replica};
use crate::dynamodb::global_table::FINAL_READ;
use crate::history::{Event, History, Key, OPEN_ACCOUNT, Operation, Outcome, POLL, elements, key_name, pair};
use crate::model::descriptor::FinalState;
use crate::model::{MODELS, api};

/// One in this many objects may lack a successful final read.
const ONE_IN: u64 = 20;

/// The coverage of the final reads, over the objects that were written. It displays as a sentence about the unread ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FinalCoverage {
    /// Objects with a successful or indeterminate write.
    pub keys: u64,
    /// Those whose final reads all failed, stopped before the end, or left out a node.
    pub failed: u64,
    /// Whether any of those left out a node.
    pub has_skipped_node: bool,
    /// Those for which none was attempted.
    pub not_attempted: u64,
    /// The first object in either group.
    pub example: Option<String>,
    /// Whether final reads were due: the test meant to read every object.
    pub is_required: bool,
}

/// The reads that may show the final state of one object.
#[derive(Default)]
struct LastReads<'h> {
    is_written: bool,
    /// Whether responses have removed all that was written, so that nothing is left to read.
    is_emptied: bool,
    reads: Vec<Operation<'h>>,
    /// The reads marked as final in the latest earlier round that had any.
    earlier: Vec<Operation<'h>>,
}

impl LastReads<'_> {
    /// Records a write of the object, which begins a new round of reads: earlier reads may not show its final state.
    fn start_round(&mut self) {
        self.is_written = true;
        self.reads.retain(Operation::is_marked_final);
        if !self.reads.is_empty() {
            self.earlier = std::mem::take(&mut self.reads);
        }
    }

    /// The outcome of the last round. `first_final` is the index in `reads` of its first final read, if it has one.
    fn outcome(&self, state: FinalState<'_>, first_final: Option<usize>) -> ReadOutcome {
        if self.is_emptied && self.reads.last().is_some_and(|read| read.outcome() == Outcome::Ok) {
            return ReadOutcome::Succeeded;
        }

        // If no read is explicitly final, ordinary reads after the last write can show the final state.
        let is_explicit = self.reads.iter().any(is_explicitly_final);
        if !is_explicit && outcome(state, &self.reads) == ReadOutcome::Succeeded {
            return ReadOutcome::Succeeded;
        }

        // The last round has no final read. If those of an earlier round failed, the object still counts as failed.
        let Some(first) = first_final else {
            let has_failed = outcome(state, &self.earlier) == ReadOutcome::Failed;
            return if has_failed { ReadOutcome::Failed } else { ReadOutcome::NotAttempted };
        };

        // An append moves only the end of a log, so the records that were polled before it still count.
        let spans = self.earlier.iter().filter(|read| {
            read.f() == POLL && read.result().is_some_and(|records| !elements(records).is_empty())
        });
        let reads: Vec<Operation<'_>> = spans.chain(&self.reads[first..]).copied().collect();
        outcome(state, &reads)
    }

    /// Whether only one node responded to the final reads that begin at `first_final`, although others were asked. An
    /// earlier read of this round counts as a response if it is a replica read or has the same result.
    fn has_lone_node(&self, first_final: usize) -> bool {
        let finals = self.reads[first_final..].iter().filter(|read| !is_not_a_replica(read));
        let result = finals.clone().filter(|read| read.outcome() == Outcome::Ok).find_map(Operation::result);
        let earlier = self.reads[..first_final].iter();
        let agreeing = earlier.filter(|read| read.is_replica_read() || read.result() == result);

        let answers = finals.clone().chain(agreeing).filter(|read| read.outcome() == Outcome::Ok);
        let answering: BTreeSet<Option<&str>> = answers.map(Operation::node).collect_tree();
        let mut asked = finals.map(Operation::node).filter(Option::is_some);
        answering.len() == 1 && !answering.contains(&None) && asked.any(|node| !answering.contains(&node))
    }

    /// Whether the last round left out a node that the one before had read.
    fn skips_a_node(&self) -> bool {
        let nodes: BTreeSet<&str> = self.reads.iter().filter_map(Operation::node).collect_tree();
        !nodes.is_empty() && self.earlier.iter().filter_map(Operation::node).any(|node| !nodes.contains(node))
    }
}

/// How well the final reads of one object went, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ReadOutcome {
    NotAttempted,
    Failed,
    SkippedNode,
    LoneNode,
    Succeeded,
}

/// Counts of the final reads' outcomes over some written objects. The counts for disjoint sets of objects can be added up.
#[derive(Debug, Clone, Default)]
pub(crate) struct Count {
    coverage: FinalCoverage,
    /// The least `(part, key)` among the objects without a successful final read, which serves as the example. A part
    /// is a register or list that the steps of transactions name.
    first: Option<(Option<String>, Option<Key>)>,
    /// The objects whose final reads only one node answered, although others were asked.
    with_lone_node: u64,
}

impl Count {
    /// Counts the outcomes of the last [`Round`] of reads of each written object, from the history alone. `state` says which
    /// functions read an object, and `load_end_ns` is when the last write of any object ended. If reads `may_lag`, one node's
    /// response says nothing about the other nodes.
    pub(crate) fn of_history(
        state: FinalState<'_>,
        may_lag: bool,
        history: &History<'_>,
        load_end_ns: u64,
    ) -> Self {
        let operations = history.operations();
        let quiet = QuietPeriods::new(history.events(), SETTLE);

        let mut objects: FxHashMap<Object<'_>, LastReads<'_>> = FxHashMap::default();
        for operation in operations {
            each_access(state, operation, |object, is_write| {
                let last = objects.entry(object).or_default();
                if !is_write {
                    last.reads.push(*operation);
                } else if needs_final_read(operation) {
                    last.start_round();
                }
            });
        }

        if let FinalState::Sweep { is_emptied, .. } = state {
            for (key, operations) in history.by_key() {
                objects.entry((key, None)).or_default().is_emptied = is_emptied(&operations);
            }
        }

        let outcome = |last: &LastReads<'_>| {
            let first_final = last.reads.iter().position(|read| is_final(state, read, &quiet, load_end_ns));
            if may_lag && first_final.is_some() && last.skips_a_node() {
                return ReadOutcome::SkippedNode;
            }
            match last.outcome(state, first_final) {
                ReadOutcome::Succeeded
                    if may_lag && first_final.is_some_and(|first| last.has_lone_node(first)) =>
                {
                    ReadOutcome::LoneNode
                }
                outcome => outcome,
            }
        };
        let written = objects.iter().filter(|(_, last)| last.is_written);
        let written = written.map(|((key, part), last)| (*key, part.as_ref(), outcome(last)));
        Self::of(state, objects.get(&(None, None)).map(outcome), written)
    }

    /// Adds up the outcomes of the `written` objects. `keyless` is the outcome of the reads without a key.
    fn of<'o>(
        state: FinalState<'_>,
        keyless: Option<ReadOutcome>,
        written: impl Iterator<Item = (Option<&'o Key>, Option<&'o Value>, ReadOutcome)>,
    ) -> Self {
        // The polls of a stream have no key, and show the changes of every one.
        let of_stream = keyless.filter(|_| matches!(state, FinalState::Stream));
        let mut count = Self::default();
        for (key, part, outcome) in written {
            let outcome = of_stream.unwrap_or(outcome);
            let coverage = FinalCoverage {
                keys: 1,
                failed: matches!(outcome, ReadOutcome::Failed | ReadOutcome::SkippedNode).into(),
                has_skipped_node: outcome == ReadOutcome::SkippedNode,
                not_attempted: (outcome == ReadOutcome::NotAttempted).into(),
                ..FinalCoverage::default()
            };
            let first = (outcome < ReadOutcome::LoneNode).then(|| (part.map(key_name), key.cloned()));
            count.add(Self { coverage, first, with_lone_node: (outcome == ReadOutcome::LoneNode).into() });
        }
        count
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.coverage.keys += other.coverage.keys;
        self.coverage.failed += other.coverage.failed;
        self.coverage.has_skipped_node |= other.coverage.has_skipped_node;
        self.coverage.not_attempted += other.coverage.not_attempted;
        self.with_lone_node += other.with_lone_node;
        self.first = self.first.take().into_iter().chain(other.first).min();
    }

    /// A message that convergence is not shown, if for more than one object in `ONE_IN` only one of the nodes that were asked
    /// responded to the final reads.
    pub(crate) fn why_convergence_is_not_shown(&self) -> Option<String> {
        (self.with_lone_node * ONE_IN > self.coverage.keys).then(|| {
            format!(
                "only one node answered the final reads of {} of {} keys that were written, and the others failed: \
                 convergence is not shown",
                self.with_lone_node, self.coverage.keys
            )
        })
    }

    /// The coverage of a history with just these objects. Final reads count as due if those of any object failed. The result is
    /// empty if the model's final reads must be marked and none was attempted.
    pub(crate) fn total(&self, state: FinalState<'_>) -> FinalCoverage {
        if matches!(state, FinalState::MarkedRequests) && self.coverage.not_attempted == self.coverage.keys {
            return FinalCoverage::default();
        }
        self.with_example(self.coverage.failed > 0)
    }

    fn with_example(&self, is_required: bool) -> FinalCoverage {
        let name = |(part, key): (Option<String>, Option<Key>)| {
            part.or_else(|| key.as_ref().map(Key::to_string)).unwrap_or_else(|| "the object".to_owned())
        };
        FinalCoverage { example: self.first.clone().map(name), is_required, ..self.coverage }
    }
}

/// Whether a write makes a final read of its object necessary. Opening an account does not, since many banks are opened
/// and never used.
fn needs_final_read(write: &Operation<'_>) -> bool {
    let opens_account = write.f() == OPEN_ACCOUNT && write.argument().get("account").is_some();
    Round::is_started_by(write) && !opens_account
}

/// Computes the coverage of a run's final reads incrementally. Every read from a given time on counts as final.
pub struct RunCoverage<'f> {
    state: FinalState<'f>,
    from_ns: u64,
    has_reads: bool,
    objects: FxHashMap<(Option<Key>, Option<Value>), RunObject>,
}

#[derive(Default)]
struct RunObject {
    is_written: bool,
    /// The best outcome of a single read.
    best: Option<ReadOutcome>,
    /// The events of the object's reads, if the final state takes several reads together (`FinalState::Sweep`).
    sweep: Vec<Event>,
}

impl<'f> RunCoverage<'f> {
    /// Creates an empty count for a run whose final reads began at `from_ns`. `reads` are the read-only functions of a custom
    /// model. Without them, the model is inferred from `sample`, whose operations are not counted.
    #[must_use]
    pub fn new(sample: &[Operation<'_>], from_ns: u64, reads: Option<&'f [&'f str]>) -> Self {
        let state = reads.map_or_else(|| final_state_of_workload(sample), FinalState::Reads);
        Self { state, from_ns, has_reads: false, objects: FxHashMap::default() }
    }

    /// Records which objects these operations write, and the outcomes of their reads that are marked as final, or began at or after
    /// `from_ns`.
    pub fn add(&mut self, operations: &[Operation<'_>]) {
        for operation in operations {
            each_access(self.state, operation, |(key, part), is_write| {
                let object = self.objects.entry((key.cloned(), part)).or_default();
                self.has_reads |= !is_write;
                object.is_written |= is_write && needs_final_read(operation);
                if is_write || (operation.start_ns() < self.from_ns && !operation.is_marked_final()) {
                    return;
                }
                if matches!(self.state, FinalState::Sweep { .. }) {
                    object
                        .sweep
                        .extend(std::iter::once(operation.invocation).chain(operation.completion).cloned());
                } else {
                    object.best = object.best.max(Some(outcome(self.state, &[*operation])));
                }
            });
        }
    }

    /// The coverage of all operations that were added, with final reads counted as due. It has no objects if nothing was read.
    #[must_use]
    pub fn finish(mut self) -> FinalCoverage {
        self.objects.values_mut().for_each(|object| object.sweep.index_sort_by_key(|event| event.index));
        let outcome = |object: &RunObject| {
            object.best.unwrap_or_else(|| outcome(self.state, &pair(&object.sweep).unwrap_or_default()))
        };
        // Some workloads, such as DynamoDB's locks, have no reads.
        let written = self.objects.iter().filter(|(_, object)| object.is_written && self.has_reads);
        let written = written.map(|((key, part), object)| (key.as_ref(), part.as_ref(), outcome(object)));
        Count::of(self.state, self.objects.get(&(None, None)).map(outcome), written).with_example(true)
    }
}

impl FinalCoverage {
    /// The coverage of a run's `operations`, in which every read that began at or after `from_ns` is final. `reads` are the
    /// read-only functions of a custom model.
    #[must_use]
    pub fn of_run(operations: &[Operation<'_>], from_ns: u64, reads: Option<&[&str]>) -> Self {
        let mut coverage = RunCoverage::new(operations, from_ns, reads);
        coverage.add(operations);
        coverage.finish()
    }

    /// Whether final reads were due, and more than one in `ONE_IN` written objects lacks a successful one.
    #[must_use]
    pub fn prevents_a_pass(&self) -> bool {
        self.is_required && (self.failed + self.not_attempted) * ONE_IN > self.keys
    }

    /// Whether the final reads failed for more than one in `ONE_IN` written objects.
    #[must_use]
    pub fn has_many_failures(&self) -> bool {
        self.failed * ONE_IN > self.keys
    }
}

impl fmt::Display for FinalCoverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let of = format!("of {} keys that were written", self.keys);
        match (self.failed, self.not_attempted) {
            (failed, others) if self.has_skipped_node => {
                write!(f, "the final reads of {} {of} do not cover every node", failed + others)?;
            }
            (failed, 0) => write!(f, "no final read of {failed} {of} succeeded")?,
            (0, others) => write!(f, "no final read of {others} {of} was attempted")?,
            (failed, others) => {
                write!(f, "for {failed} {of} no final read succeeded, and for {others} none was attempted")?;
            }
        }
        if let Some(example) = &self.example {
            write!(f, " (including {example})")?;
        }
        f.write_str(": the final state of these keys is unchecked")
    }
}

/// How a built-in workload with these operations reads its final state.
fn final_state_of_workload(operations: &[Operation<'_>]) -> FinalState<'static> {
    const READS: &[&str] = &["read", FINAL_READ, api::FINAL_READS[0], api::FINAL_READS[1]];

    let mut used = BTreeSet::new();
    used.extend(operations.iter().map(Operation::f));
    let model = MODELS.iter().find(|model| used.iter().all(|f| model.function(f).is_some()));
    match model.map(|model| model.final_state) {
        Some(state @ (FinalState::Sweep { .. } | FinalState::Stream)) => state,
        Some(FinalState::MarkedRequests) if operations.iter().any(Operation::is_marked_final) => {
            FinalState::MarkedRequests
        }
        _ => FinalState::Reads(READS),
    }
}

fn is_explicitly_final(read: &Operation<'_>) -> bool {
    read.is_marked_final() || matches!(read.f(), FINAL_READ | "drain")
}

/// Whether a read after an object's last write was meant to show its final state: it is explicitly final, or it is an ordinary
/// read that began once the system had settled after `load_end_ns`, and overlapped no fault.
fn is_final(state: FinalState<'_>, read: &Operation<'_>, quiet: &QuietPeriods<'_>, load_end_ns: u64) -> bool {
    if is_explicitly_final(read) {
        return true;
    }

    // An ordinary poll or dequeue is not meant to reach the end, however late it is.
    !matches!(state, FinalState::Sweep { .. })
        && !read.is_replica_read()
        && !read.is_provisional()
        && quiet.is_settled(read, load_end_ns)
        && quiet.fault_during(read).is_none()
}

fn outcome(state: FinalState<'_>, reads: &[Operation<'_>]) -> ReadOutcome {
    if reads.is_empty() {
        return ReadOutcome::NotAttempted;
    }

    let has_succeeded = match state {
        FinalState::Sweep { reaches_end, .. } => reaches_end(reads),
        _ => reads.iter().any(|read| read.outcome() == Outcome::Ok || read.condition_failed()),
    };
    if has_succeeded { ReadOutcome::Succeeded } else { ReadOutcome::Failed }
}
