//! The checks of a counter: linearizability, and two weaker consistency models that need no search.
//!
//! A read is *settled* if the replicas had time to converge before it. The *final reads* are the last settled ones of each node
//! or client.

use std::collections::{BTreeMap, BTreeSet};

use super::gaps::can_sum_to;
use super::whole;
use crate::anomaly::{DIVERGED, STALE_READ};
use crate::collections::collect_tree::CollectTree;
use crate::convergence::final_reads::{FinalReads, QuietPeriods, SETTLE, Timing};
use crate::finding::facts::object::{CounterCause, ObjectFacts, number};
use crate::finding::{Finding, Op};
use crate::history::{History, Key, Operation, Outcome};
use crate::linearizability::modelled::sensitivity::measure;
use crate::linearizability::modelled::{Modelled, Object};
use crate::provenance::causes::Causes;
use crate::provenance::causes::counter::bounds::{Floor, observations};
use crate::provenance::causes::counter::lag::with_absences;
use crate::provenance::causes::counter::naming::{Namer, Rule, WrongSum};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::specification::counter::{Counter, CounterOp};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report, Validity};

/// The search's budget in steps per operation. A search that needs more rarely finishes.
const STEPS_EACH: u64 = 150;

/// The minimum budget in steps, for short histories.
const LEAST_STEPS: u64 = 5_000_000;

/// The check `linearizable` for counters. If the result is unknown but the weaker check `bounds` passes, the reason says so.
pub(super) struct LinearizableCounter;

impl Check for LinearizableCounter {
    fn name(&self) -> &'static str {
        Modelled::new(Counter).name()
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let steps = budget.steps.min(LEAST_STEPS.max(STEPS_EACH * history.operations().len() as u64));
        let mut result = Modelled::new(Counter).check(history, &Budget { steps, ..*budget }, interim);
        if result.valid == Validity::Unknown
            && Bounded.check(history, budget, &Interim::default()).valid == Validity::Valid
        {
            for reason in &mut result.unknown {
                reason.push_str(
                    "; the bounds hold for every read, which is all that Jepsen's counter check requires: \
                     check only that with `growler check --promise bounded`",
                );
            }
        }
        result
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        Modelled::new(Counter).sensitivity(history, plan)
    }
}

/// Jepsen's counter check: each read includes the increments acknowledged before it, and none invoked after it.
pub(super) struct Bounded;

impl Check for Bounded {
    fn name(&self) -> &'static str {
        "bounds"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        let objects = match Modelled::new(Counter).objects(history) {
            Ok(objects) => objects,
            Err(error) => return Report::undecided(error.to_string()),
        };
        let mut findings = Findings::new();
        let reads: usize = objects.iter().map(|object| check_bounds(object, &mut findings)).sum();
        findings.undecided_unless(reads > 0, "no strongly consistent read returned the counter");
        findings.stat(Stat::READS.name(), reads);
        findings.report_to(interim)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &Counter, &[], history, plan)
    }
}

/// Adds findings for the responses of one counter whose value is outside the bounds that its increments allow at that time.
/// Returns the number of responses that reported the counter's value.
fn check_bounds(object: &Object<'_, CounterOp>, findings: &mut Findings) -> usize {
    let jobs = object.jobs();
    let (floor, ceiling) = (Floor::new(&jobs, 1), Floor::new(&jobs, -1));
    let observations = observations(&jobs);
    let wrong = observations.iter().filter_map(|seen| {
        let (position, sum, expected) =
            (object.entries[seen.job].op, seen.value, (floor.of(seen), ceiling.of(seen)));
        (sum < expected.0 || sum > expected.1).then_some(WrongSum {
            position,
            sum,
            expected,
            rule: Rule::Bounds,
        })
    });
    report(
        &object.ops,
        wrong.collect(),
        findings,
        |read, WrongSum { sum, expected: (low, high), .. }, cause| {
            let (observed, bound) = (number(sum), number(sum.clamp(low, high)));
            ObjectFacts::CounterOutOfBounds {
                read,
                observed,
                bound,
                is_minimum: sum < low,
                earlier_read: None,
                cause,
            }
        },
    );
    observations.len()
}

/// Groups a counter's wrong sums by their likely cause, and adds one finding for each cause. `facts` builds a finding's details
/// from the operation that returned the sum, the wrong sum and its cause.
fn report(
    operations: &[Operation<'_>],
    wrong: Vec<WrongSum>,
    findings: &mut Findings,
    facts: impl Fn(Op, WrongSum, CounterCause) -> ObjectFacts,
) {
    if wrong.is_empty() {
        return;
    }
    let (mut namer, mut causes) = (Namer::new(operations), Causes::default());
    for wrong in wrong {
        causes.add(namer.cause(wrong, |cause| facts(Op::from(&operations[wrong.position]), wrong, cause)));
    }
    for cause in with_absences(operations, causes.into_vec()) {
        findings
            .add_with(cause.name, || cause.finding(operations, vec![operations[cause.responses[0]].index]));
    }
}

/// An eventually consistent counter: the final reads agree on a sum of all acknowledged increments and some indeterminate
/// ones.
pub(super) struct EventualCounter;

impl Check for EventualCounter {
    fn name(&self) -> &'static str {
        "final-sum"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        if let Err(error) = Modelled::new(Counter).validate(history) {
            return Report::undecided(error.to_string());
        }
        let mut findings = Findings::new();
        let (objects, quiet) = (history.by_key(), QuietPeriods::new(history.events(), SETTLE));
        let reads: usize =
            objects.iter().map(|(&key, all)| check_final(key, all, &quiet, &mut findings)).sum();
        if objects.is_empty() {
            findings.undecided("the history has no operations".to_owned());
        }
        findings.stat("final_reads", reads);
        findings.report()
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &Counter, &[STALE_READ], history, plan)
    }
}

/// Returns `(certain, [optional, all])`. `certain` is the sum of the increments acknowledged before the position
/// `before`. `optional` counts the other increments that did not fail, by delta. `all` counts both groups, by delta.
fn increments(operations: &[Operation<'_>], before: usize) -> (i128, [BTreeMap<i128, usize>; 2]) {
    let (mut certain, mut optional, mut all) = (0, BTreeMap::new(), BTreeMap::new());
    for add in operations.iter().filter(|add| add.f() == "add" && add.outcome() != Outcome::Fail) {
        let Some(delta) = whole(add.argument()).filter(|&delta| delta != 0) else { continue };
        *all.entry(delta).or_default() += 1;
        if add.outcome() == Outcome::Ok && add.ret < Some(before) {
            certain += delta;
        } else {
            *optional.entry(delta).or_default() += 1;
        }
    }
    (certain, [optional, all])
}

/// Checks that one counter's final reads agree, on a sum of all acknowledged increments and some indeterminate ones. Adds
/// violations to `findings`, or makes the result unknown if the reads are missing or not settled. `quiet` knows when no fault
/// was active. Returns the number of final reads.
fn check_final(
    key: Option<&Key>,
    operations: &[Operation<'_>],
    quiet: &QuietPeriods<'_>,
    findings: &mut Findings,
) -> usize {
    let name = key.map_or_else(|| "the counter".to_owned(), |key| format!("key {key}"));
    let FinalReads { reads, timing } = quiet.final_reads(operations);
    let Some(first) = reads.iter().map(|read| read.call).min() else {
        findings.undecided(format!("no final read of {name} succeeded after its last increment"));
        return 0;
    };

    let (certain, [optional, all]) = increments(operations, first);
    let expected = possible_range(certain, &optional);
    let values: BTreeSet<i128> = reads.iter().copied().map(sum_of).collect();
    // For each sum that was read, whether it is a possible final sum; `None` if there are too many sums to try.
    let verdicts: BTreeMap<i128, Option<bool>> =
        values.iter().map(|&sum| (sum, can_sum_to(sum - certain, &optional))).collect_tree();
    let right = reads.iter().find(|read| verdicts[&sum_of(read)] == Some(true));

    let mut wrong = Vec::new();
    for (&sum, &is_right) in &verdicts {
        if is_right == Some(true) {
            continue;
        }
        if let Some(reason) = why_undecided(&name, sum, is_right, timing) {
            findings.undecided(reason);
            continue;
        }

        // An increment that the last read of another node may include is not known to be lost.
        let rival = right.or_else(|| reads.iter().find(|read| optional.is_empty() && sum_of(read) != sum));
        let rule = Rule::Final {
            is_selection: can_sum_to(sum, &all) != Some(false),
            rival: rival.map(|read| position_of(read, operations)),
        };
        for read in reads.iter().filter(|read| sum_of(read) == sum) {
            wrong.push(WrongSum { position: position_of(read, operations), sum, expected, rule });
        }
    }

    if right.is_none() && wrong.iter().any(|wrong| matches!(wrong.rule, Rule::Final { rival: Some(_), .. })) {
        findings.undecided(format!(
            "the final reads of {name} disagree and none is right, so an increment may be lost"
        ));
    }
    report(operations, wrong, findings, |read, WrongSum { sum, .. }, cause| {
        let observed = number(sum);
        let expected = number(certain);
        ObjectFacts::WrongFinalSum { read, observed, expected, undecided: optional.values().sum(), cause }
    });

    // Sums that are each possible must still agree with one another.
    let possible = reads.iter().copied().filter(|read| verdicts[&sum_of(read)] != Some(false));
    if let Some(pair) = disagreeing(possible.clone()) {
        let reversal = reversal(&possible.collect::<Vec<_>>(), optional.keys());
        let mut adds = operations.iter().filter(|operation| operation.f() == "add");
        if timing == Timing::Settled && !adds.any(|add| quiet.is_open(add, reads[0], reversal.is_some())) {
            let pair = reversal.unwrap_or(pair);
            findings.add_with(DIVERGED, || divergence(key, pair));
        } else {
            findings.undecided(format!(
                "the final reads of {name} disagree, but had not settled: an increment may still be spreading"
            ));
        }
    }
    reads.len()
}

/// A read with the greatest sum and one with the least, if these differ.
fn disagreeing<'o, 'h>(
    reads: impl Iterator<Item = &'o Operation<'h>> + Clone,
) -> Option<[&'o Operation<'h>; 2]> {
    let greatest = reads.clone().max_by_key(|read| sum_of(read))?;
    let least = reads.min_by_key(|read| sum_of(read))?;
    (sum_of(greatest) != sum_of(least)).then_some([greatest, least])
}

/// Finds `[earlier, later]`: two reads, ordered in real time, between which the sum moved in a direction that none of `amounts`
/// has. These are the deltas of increments that may still arrive, so no late increment explains the change.
fn reversal<'o, 'h, 'a>(
    reads: &[&'o Operation<'h>],
    amounts: impl Iterator<Item = &'a i128>,
) -> Option<[&'o Operation<'h>; 2]> {
    let directions: BTreeSet<i128> = amounts.map(|amount| amount.signum()).collect_tree();
    for &later in reads {
        for &earlier in reads.iter().filter(|earlier| earlier.ret < Some(later.call)) {
            let direction = (sum_of(later) - sum_of(earlier)).signum();
            if direction != 0 && !directions.contains(&direction) {
                return Some([earlier, later]);
            }
        }
    }
    None
}

/// The finding about two settled reads that differ, although each has a possible sum.
fn divergence(key: Option<&Key>, [other, read]: [&Operation<'_>; 2]) -> Finding {
    let facts = ObjectFacts::WrongFinalRead { read: read.into(), other: Some(other.into()) };
    Finding::new(DIVERGED, key, vec![other.index, read.index], facts).caused_by(read.index)
}

fn sum_of(read: &Operation<'_>) -> i128 {
    read.result().and_then(whole).unwrap_or_default()
}

fn position_of(read: &Operation<'_>, operations: &[Operation<'_>]) -> usize {
    operations.partition_point(|other| other.index < read.index)
}

/// The lowest and the highest sum of `certain` and some of the optional increments.
fn possible_range(certain: i128, optional: &BTreeMap<i128, usize>) -> (i128, i128) {
    let totals = optional.iter().map(|(&delta, &count)| delta * count as i128);
    let decrease: i128 = totals.clone().filter(|&total| total < 0).sum();
    let increase: i128 = totals.filter(|&total| total > 0).sum();
    (certain + decrease, certain + increase)
}

/// For a final `sum` of the counter `name` that is not known to be right: why it still proves no violation, or `None` if it
/// proves one. `is_right` is `None` if there were too many sums to try. `timing` says whether the final reads were settled.
fn why_undecided(name: &str, sum: i128, is_right: Option<bool>, timing: Timing) -> Option<String> {
    match (is_right, timing) {
        (None, _) => Some(format!(
            "{name} ended at {sum}, which is within the bounds, but its indeterminate increments have too many \
             sums to try"
        )),
        (_, Timing::Early | Timing::Provisional) => Some(format!(
            "{name} was last read as {sum}, which is not its final sum, but no read was invoked 5 s or more after \
             its last increment and the last heal"
        )),
        (_, Timing::DuringFault(fault)) => Some(format!(
            "{name} was last read as {sum}, which is not its final sum, but the fault at event {fault} was still active"
        )),
        (_, Timing::Settled) => None,
    }
}
