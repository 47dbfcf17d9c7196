//! The checks of a counter: linearizability, and two weaker models that need no search.

use std::collections::{BTreeMap, BTreeSet};

use super::super::super::general::Job;
use super::super::explain::told;
use super::super::{Modelled, Object};
use super::bounds::{Floor, observations};
use super::gaps::can_sum_to;
use super::whole;
use crate::anomaly::dynamodb::LOST_INCREMENT;
use crate::anomaly::{NONLINEARIZABLE, PHANTOM_VALUE, STALE_READ};
use crate::findings::Findings;
use crate::history::{History, Key, Operation, Outcome};
use crate::model::counter::{Counter, CounterOp};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, CheckResult, Validity};
use crate::wording::capitalised;

/// The search gives up after so many steps for each operation: by then it rarely ends at all.
const STEPS_EACH: u64 = 150;

/// A short history may take so many steps.
const LEAST_STEPS: u64 = 5_000_000;

/// How long replicas have to converge, in nanoseconds.
const SETTLING_NS: u64 = 5_000_000_000;

/// The `via` of a read that a test marked as final.
const FINAL: &str = "final";

/// Linearizability. Where it is undecided, the result says what is known.
pub(crate) struct LinearizableCounter;

impl Check for LinearizableCounter {
    fn name(&self) -> &'static str {
        Modelled::new(Counter).name()
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        let steps = budget.steps.min(LEAST_STEPS.max(STEPS_EACH * history.operations().len() as u64));
        let mut result = Check::judge(&Modelled::new(Counter), history, &Budget { steps, ..*budget });
        if result.valid == Validity::Unknown && Bounded.judge(history, budget).valid == Validity::Valid {
            for reason in &mut result.unknown {
                reason.push_str(
                    "; the bounds hold for every read, which is all that Jepsen's counter check requires: \
                     check only that with --promise bounded",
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
pub(crate) struct Bounded;

impl Check for Bounded {
    fn name(&self) -> &'static str {
        "bounds"
    }

    fn judge(&self, history: &History<'_>, _budget: &Budget) -> CheckResult {
        let objects = match Modelled::new(Counter).objects(history) {
            Ok(objects) => objects,
            Err(error) => return CheckResult::undecided(error.to_string()),
        };
        let mut findings = Findings::new();
        let reads: usize = objects.iter().map(|object| check_bounds(object, &mut findings)).sum();
        if reads == 0 {
            findings.undecided("no strongly consistent read returned the counter".to_owned());
        }
        findings.stat("reads", reads);
        findings.answer()
    }
}

/// Checks one counter, and returns the number of responses that showed it.
fn check_bounds(object: &Object<'_, CounterOp>, findings: &mut Findings) -> usize {
    let jobs = object.jobs();
    let grows = !jobs.iter().any(|Job { op, .. }| matches!(op, CounterOp::Add { delta: ..0, .. }));
    let (floor, ceiling) = (Floor::new(&jobs, 1), Floor::new(&jobs, -1));
    let observations = observations(&jobs);
    for seen in &observations {
        let (low, high) = (floor.of(seen), ceiling.of(seen));
        let kind = match seen.value {
            value if (low..=high).contains(&value) => continue,
            _ if !grows => NONLINEARIZABLE,
            value if (0..low).contains(&value) => STALE_READ,
            _ => PHANTOM_VALUE,
        };
        let read = object.operation(seen.job);
        findings.anomaly(kind, object.key, vec![read.index], Vec::new(), || {
            format!("{}, but the increments allow only {low} to {high}.", described(read))
        });
    }
    observations.len()
}

fn described(read: &Operation<'_>) -> String {
    capitalised(&told(read, read.f() == "read", read.end_ns() > Some(0)))
}

/// An eventually consistent counter: each final read is the sum of all acknowledged increments and some indeterminate ones.
pub(crate) struct EventualCounter;

impl Check for EventualCounter {
    fn name(&self) -> &'static str {
        "final-sum"
    }

    fn judge(&self, history: &History<'_>, _budget: &Budget) -> CheckResult {
        if let Err(error) = Modelled::new(Counter).validate(history) {
            return CheckResult::undecided(error.to_string());
        }
        let mut findings = Findings::new();
        let objects = history.by_key();
        let reads: usize = objects.iter().map(|(&key, all)| check_final(key, all, &mut findings)).sum();
        if objects.is_empty() {
            findings.undecided("the history has no operations".to_owned());
        }
        findings.stat("final_reads", reads);
        findings.answer()
    }
}

/// The reads that must show the final sum, and whether they had time to. Those that the test marked have; otherwise
/// they are the last reads of the clients, after the last increment.
fn final_reads<'o, 'h>(operations: &'o [Operation<'h>]) -> (Vec<&'o Operation<'h>>, bool) {
    let is_answered = |read: &&Operation<'_>| read.f() != "add" && read.outcome() == Outcome::Ok;
    let mut marked = operations.iter().filter(|read| read.via() == Some(FINAL)).peekable();
    if marked.peek().is_some() {
        return (marked.filter(is_answered).collect(), true);
    }
    let adds = operations.iter().filter(|add| add.f() == "add" && add.outcome() != Outcome::Fail);
    let quiet = adds.map(|add| (add.ret.unwrap_or(add.call), add.end_ns().unwrap_or(add.start_ns()))).max();
    let last: BTreeMap<_, _> = operations.iter().map(|last| ((last.session(), last.node()), last)).collect();
    let is_after = |read: &&Operation<'_>| quiet.is_none_or(|(position, _)| read.call > position);
    let (settled, early): (Vec<_>, Vec<_>) =
        last.into_values().filter(is_answered).filter(is_after).partition(|read| {
            quiet.is_none_or(|(_, time)| read.start_ns().saturating_sub(time) >= SETTLING_NS)
        });
    if settled.is_empty() { (early, false) } else { (settled, true) }
}

/// Checks one counter, and returns the number of its final reads.
fn check_final(key: Option<&Key>, operations: &[Operation<'_>], findings: &mut Findings) -> usize {
    let name = key.map_or_else(|| "the counter".to_owned(), |key| format!("key {key}"));
    let (reads, is_settled) = final_reads(operations);
    let Some(first) = reads.iter().map(|read| read.call).min() else {
        findings.undecided(format!("no final read of {name} succeeded after its last increment"));
        return 0;
    };
    let (mut certain, mut optional, mut all) = (0, BTreeMap::new(), BTreeMap::new());
    for add in operations.iter().filter(|add| add.f() == "add" && add.outcome() != Outcome::Fail) {
        let Some(delta) = whole(add.argument()).filter(|&delta| delta != 0) else { continue };
        *all.entry(delta).or_default() += 1;
        if add.outcome() == Outcome::Ok && add.ret < Some(first) {
            certain += delta;
        } else {
            *optional.entry(delta).or_default() += 1;
        }
    }
    let value = |read: &Operation<'_>| read.result().and_then(whole).unwrap_or_default();
    let values: BTreeSet<i128> = reads.iter().map(|read| value(read)).collect();
    for &sum in &values {
        match (can_sum_to(sum - certain, &optional), is_settled) {
            (Some(true), _) => {}
            (None, _) => findings.undecided(format!(
                "{name} ended at {sum}, which is within the bounds, but its indeterminate increments have too many \
                 sums to try"
            )),
            (Some(false), false) => findings.undecided(format!(
                "{name} was last read as {sum}, which is not its final sum, but no read was invoked 5 s or more after \
                 its last increment"
            )),
            (Some(false), true) => {
                let kind = if can_sum_to(sum, &all) == Some(false) { PHANTOM_VALUE } else { LOST_INCREMENT };
                let rest = match optional.values().sum::<usize>() {
                    0 => String::new(),
                    count => format!(", and no selection of the {count} indeterminate ones makes up the difference"),
                };
                for read in reads.iter().filter(|read| value(read) == sum) {
                    findings.anomaly(kind, key, vec![read.index], Vec::new(), || {
                        let read = described(read);
                        format!("{read} as a final read, but the acknowledged increments sum to {certain}{rest}.")
                    });
                }
            }
        }
    }
    if values.len() > 1 && !optional.is_empty() {
        findings.warning(format!(
            "the final reads of {name} differ; an indeterminate increment may still be spreading"
        ));
    }
    reads.len()
}
