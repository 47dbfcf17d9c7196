//! Describes a counterexample in words: each operation with its client, time and node, and the faults that were active.
//!
//! A counterexample cites two kinds of operation. Those of the *proof* contradict each other, and those of the
//! *context* only help the reader. Each sentence describes one operation and carries its index, so that a reader can
//! look it up. Values in the proof are never truncated, because a reader needs all of them to check a sum or to see
//! that an element is missing. Values in the context and in the labels of diagrams are. The summary and the report
//! share this text.

pub(crate) mod api;
pub(crate) mod label;
mod purpose;
mod sentence;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::restore::{Request, Source};
use growler_checker::history::{Operation, Outcome};
use growler_checker::verdict::Anomaly;
use growler_plan::{FaultEntry, Plan};
use serde_json::Value;

use self::sentence::Sentences;
use crate::text::proof::shown_proof;
use crate::text::words::{join_and, seconds};

/// The most characters of a value or a name in a sentence about a context operation.
const CONTEXT_CHARS_MAX: usize = 1_000;

/// The most operations shown for one anomaly, unless its proof has more. Checks do not limit the context.
pub(crate) const STEPS_MAX: usize = 60;

/// The operations of an anomaly, and the faults around them.
#[derive(Debug)]
pub(crate) struct Story<'a> {
    /// The operations, in the order of their invocations.
    pub(crate) steps: Vec<Step<'a>>,
    /// The number of cited operations, of the proof or the context, that are left out of `steps`.
    pub(crate) omitted: usize,
    /// The faults active between the first invocation and the last completion.
    pub(crate) faults: Vec<&'a FaultEntry>,
    /// That interval, in nanoseconds since the run began.
    pub(crate) span: (u64, u64),
}

/// One operation of a story.
#[derive(Debug)]
pub(crate) struct Step<'a> {
    pub(crate) op: Operation<'a>,
    /// Whether it is part of the proof, rather than context.
    pub(crate) proof: bool,
}

/// Collects the operations that an anomaly cites, and the faults of `plan` that were active during them. `operations` must be
/// sorted by invocation. Context beyond `STEPS_MAX` operations is left out, and a fault that was never healed lasts until
/// `run_end_ns`. Returns `None` if the anomaly cites none of `operations`.
pub(crate) fn tell<'a>(
    anomaly: &Anomaly,
    operations: &[Operation<'a>],
    plan: Option<&'a Plan>,
    run_end_ns: u64,
) -> Option<Story<'a>> {
    let find = |index: &u64| {
        operations.binary_search_by_key(index, |op| op.invocation.index).ok().map(|at| operations[at])
    };
    let context = anomaly.context.iter().filter(|index| !anomaly.ops.contains(index));
    let proof = shown_proof(anomaly);
    let all = proof.iter().map(|i| (i, true)).chain(context.map(|i| (i, false)));
    let mut steps: Vec<_> = all.filter_map(|(i, proof)| Some(Step { op: find(i)?, proof })).collect();
    let shown = steps.iter().filter(|step| step.proof).count().max(STEPS_MAX);
    let omitted = steps.len().saturating_sub(shown) + anomaly.ops.len() - proof.len();
    steps.truncate(shown);
    steps.index_sort_by_key(|step| step.op.invocation.index);
    let from = steps.iter().map(|s| s.op.start_ns()).min()?;
    let to = steps.iter().map(|s| s.op.last_event_ns()).max()?;
    let faults = plan.into_iter().flat_map(|plan| &plan.faults);
    let faults = faults.filter(|fault| fault.overlaps(from, to, run_end_ns)).collect();
    Some(Story { steps, omitted, faults, span: (from, to) })
}

impl Story<'_> {
    /// Why a context step is shown: `wrote what 46397 read`. None for a step of the proof.
    pub(crate) fn purpose(&self, step: &Step<'_>) -> Option<String> {
        let (proof, context): (Vec<_>, Vec<_>) = self.steps.iter().partition(|other| other.proof);
        let others = proof.into_iter().chain(context).map(|other| &other.op);
        let others = others.filter(|other| other.invocation.index != step.op.invocation.index);
        (!step.proof).then(|| purpose::of(&step.op, others))
    }
}

impl Step<'_> {
    /// The time of the operation's invocation, as text in seconds: `4.100 s`. A carried write has none in this run.
    pub(crate) fn time(&self) -> String {
        if self.op.carried().is_some() { "earlier".to_owned() } else { seconds(self.op.start_ns()) }
    }

    /// Describes the operation and its outcome: `client 4 wrote 17 to k7 through n1: ok after 3.1 ms`.
    pub(crate) fn sentence(&self) -> String {
        Sentences { chars_max: if self.proof { usize::MAX } else { CONTEXT_CHARS_MAX } }.of(&self.op)
    }
}

/// Describes what a restore with this argument restores from: `backup 3`, `the table as of 4.100 s`. `None` if it is malformed.
fn restored(argument: &Value) -> Option<String> {
    Some(match Request::from_value(argument)?.source {
        Source::Backup(id) => format!("backup {id}"),
        Source::Time(time) => format!("the table as of {}", seconds(time)),
    })
}

/// The sum of a map from accounts to balances. `None` unless `value` is a non-empty object of integers.
fn total(value: &Value) -> Option<i128> {
    let balances = value.as_object().filter(|balances| !balances.is_empty())?;
    balances.values().map(|balance| balance.as_i64().map(i128::from)).sum()
}

/// The result of an operation that succeeded.
pub(crate) fn returned<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    op.result().filter(|_| op.outcome() == Outcome::Ok)
}

/// Describes a fault and its period: `partition of n1 (client links only), from 11.400 s to 14.000 s`. One that was
/// never healed ends at `run_end_ns`.
pub(crate) fn fault_sentence(fault: &FaultEntry, run_end_ns: u64) -> String {
    let of = if fault.targets.is_empty() {
        String::new()
    } else {
        format!(" of {}", join_and(&fault.targets, "and"))
    };
    let window = fault.window(run_end_ns);
    let when = window.map(|(from, to)| format!(", from {} to {}", seconds(from), seconds(to)));
    format!("{}{of}{}{}", fault.name(), fault.reach(), when.unwrap_or_default())
}

#[cfg(test)]
mod tests;
