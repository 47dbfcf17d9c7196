//! The check `global-table`: an eventually consistent global table (`docs/global-table-checks.md`).
//!
//! The last writer wins, by timestamps that clients cannot see and whose error AWS does not bound. So real time orders
//! operations only within a region: [`order`] looks for an order of a key's writes in which no region goes back.
//! [`agreement`] compares the final reads, and [`figures`] measures lag and conflicts.

mod access;
mod agreement;
mod figures;
mod order;

use std::collections::BTreeSet;

use crate::anomaly::dynamodb::{REPLICATED_DELETE_UNDONE, REPLICATED_WRITE_LOST};
use crate::anomaly::{ABORTED_READ, FUTURE_READ, PHANTOM_VALUE, STALE_READ};
use crate::findings::Findings;
use crate::history::{History, Key, Operation, Outcome};
use crate::verdict::{Budget, Check, CheckResult};
use crate::wording::{capitalised, listed};
use access::Access;
pub use access::{FINAL_READ, region};
use figures::Figures;

/// The name of the model and of its check.
pub const NAME: &str = "global-table";

/// One key may use up this fraction of the budget, so that a hard one leaves enough for the others.
const BUDGET_SHARES: u64 = 50;

pub(crate) struct GlobalTable;

impl Check for GlobalTable {
    fn name(&self) -> &'static str {
        NAME
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        let mut findings = Findings::new();
        let regions: BTreeSet<&str> = history.operations().iter().filter_map(region).collect();
        if regions.len() < 2 {
            findings
                .undecided("the history names fewer than two regions, so nothing was replicated".to_owned());
        }
        let mut figures = Figures::new(history);
        let (mut steps, mut written, mut converged) = (budget.steps, 0_u64, 0_u64);
        for (key, operations) in history.by_key() {
            let (Some(key), Some(all)) = (key, Access::all(&operations)) else {
                let index = operations[0].index;
                findings.undecided(format!(
                    "event {index}: a global table needs writes and reads with a key and a region, and unique values"
                ));
                continue;
            };
            let before = findings.count();
            let accesses = with_known_origin(key, &all, &mut findings);
            let granted = steps.min(budget.steps / BUDGET_SHARES);
            let mut left = granted;
            match order::contradiction(&accesses, &mut left) {
                Ok(None) => {}
                Ok(Some((read, proof))) => report(key, &read, &proof, &accesses, &mut findings),
                Err(order::OutOfSteps) => {
                    findings.undecided(format!(
                        "key {key}: the search for an order of its writes ran out of steps"
                    ));
                }
            }
            steps -= granted - left;
            if accesses.iter().any(|access| access.is_write) {
                written += 1;
                converged += u64::from(agreement::check(key, &accesses, &regions, &mut findings));
            }
            if findings.count() == before {
                figures.add(key, &accesses);
            }
        }
        if written == 0 {
            findings.undecided("no key was written".to_owned());
        }
        findings.stat("regions", regions.len());
        findings.stat("keys_written", written);
        findings.stat("keys_converged", converged);
        figures.record(&mut findings);
        findings.answer()
    }
}

/// Reports the reads of values that no write explains, and returns the other reads and the writes that did not fail.
fn with_known_origin<'h>(key: &Key, all: &[Access<'h>], findings: &mut Findings) -> Vec<Access<'h>> {
    let mut kept = Vec::new();
    for access in all.iter().filter(|access| access.operation.outcome() != Outcome::Fail) {
        if access.is_write || access.value.is_null() {
            kept.push(*access);
            continue;
        }
        let source = all.iter().find(|write| write.is_write && write.value == access.value);
        let (kind, why) = match source {
            None => (PHANTOM_VALUE, "No write of this key had that value".to_owned()),
            Some(write) if write.operation.outcome() == Outcome::Fail => {
                (ABORTED_READ, format!("That write definitely failed: {write}"))
            }
            Some(write) if write.call > access.ret => {
                (FUTURE_READ, format!("That write began later: {write}"))
            }
            Some(_) => {
                kept.push(*access);
                continue;
            }
        };
        let ops = source.into_iter().chain([access]).map(Access::index).collect();
        findings.anomaly(kind, Some(key), ops, Vec::new(), || format!("On key {key}, {access}. {why}."));
    }
    kept
}

/// Names and explains a read that no order of the writes allows after the operations of `proof`.
fn report(key: &Key, read: &Access<'_>, proof: &[Access<'_>], all: &[Access<'_>], findings: &mut Findings) {
    let newer = || proof.iter().filter(|other| other.value != read.value);
    let returns = |later: &Access<'_>| {
        let is_later_read = !later.is_write && later.region == read.region && later.call > read.ret;
        is_later_read && newer().any(|other| other.value == later.value)
    };
    let (kind, what) = if newer().any(|other| other.value.is_null()) {
        (REPLICATED_DELETE_UNDONE, "a deleted value came back")
    } else if all.iter().any(returns) {
        (STALE_READ, "a strongly consistent read missed a write that its region had, and showed again later")
    } else {
        (REPLICATED_WRITE_LOST, "a write gave way to a state that it had superseded")
    };
    let ops = proof.iter().chain([read]).map(Access::index).collect();
    let deletes = all.iter().filter(|other| other.is_write && other.value.is_null() && other.call < read.ret);
    findings.anomaly(kind, Some(key), ops, deletes.map(Access::index).collect(), || {
        let proof: Vec<_> = proof.iter().map(ToString::to_string).collect();
        format!(
            "On key {key}, {what}: {read}. {}. A write supersedes what its region had before, and a region never goes \
             back, so no choice of timestamps explains this read.",
            capitalised(&listed(&proof))
        )
    });
}

/// Whether an operation names what this model needs besides its function.
pub(crate) fn is_well_formed(operation: &Operation<'_>) -> bool {
    operation.key().is_some() && region(operation).is_some()
}
