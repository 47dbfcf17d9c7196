//! The check `global-table`: an eventually consistent global table (`docs/reference/checks.md#global-tables`).
//!
//! The last writer wins, by timestamps that clients cannot see and whose error AWS does not bound. So real time orders
//! operations only within a region: [`order`] looks for an order of a key's writes in which no region goes back.
//! [`reversals`] reports each read that prevents one, [`agreement`] compares the final reads, and [`figures`]
//! measures lag and conflicts.
//!
//! A write counts as lost, or a delete as undone, only if the region went back for good. If the region later moved on, or
//! only one read before the deadline missed the write, the anomaly is a `stale-read`. A value is a `phantom-value` if
//! nobody wrote it, an `aborted-read` if its write failed, and a `future-read` if its write began after the read.
//!
//! The result is `unknown` if a written key lacks a successful final read in some region. It is also `unknown` if regions
//! differ but the run set no bound on lag, or an indeterminate write first appeared at the deadline. Many concurrent
//! deletes of one key can exhaust the search, with the same result.
//!
//! A write that loses to an earlier one of another region is no violation, unless its region had read that one. The report
//! counts such conflicts.

mod access;
mod agreement;
mod conflicts;
mod figures;
mod order;
mod outline;
mod proof;
mod reversals;

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use crate::anomaly::{ABORTED_READ, FUTURE_READ, PHANTOM_VALUE};
use crate::collections::collect_tree::CollectTree;
use crate::finding::Finding;
use crate::finding::facts::copies::CopyFacts;
use crate::history::{History, Key, Operation, Outcome};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};
use access::Access;
pub use access::{FINAL_READ, region};
use figures::Figures;
pub(crate) use figures::{LOSSES_LISTED, pair_of_regions};
pub(crate) use outline::Outline;

/// The name of the model and of its check.
pub const NAME: &str = "global-table";

/// The searches of one key may use the budget of steps divided by `BUDGET_SHARES`, and `STEPS_PER_ACCESS` for each of its writes
/// and reads, so that a hard key leaves enough for the others.
const BUDGET_SHARES: u64 = 50;
const STEPS_PER_ACCESS: u64 = 1_000;

#[derive(Default)]
pub(crate) struct GlobalTable {
    /// The regions and time span of the whole history, if the check sees only a batch of its keys at a time.
    pub(crate) whole: Option<Outline>,
}

impl Check for GlobalTable {
    fn name(&self) -> &'static str {
        NAME
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let mut findings = Findings::new();
        let mut outline = self.whole.clone().unwrap_or_default();
        outline.add(history);
        let regions: BTreeSet<&str> = outline.regions.iter().map(String::as_str).collect_tree();
        if regions.len() < 2 {
            findings
                .undecided("the history names fewer than two regions, so nothing was replicated".to_owned());
        }
        let mut figures = Figures::new(history, outline.span_ns());
        let (mut left, mut written, mut converged) = (*budget, 0_u64, 0_u64);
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
            let steps = budget.steps / BUDGET_SHARES + STEPS_PER_ACCESS * accesses.len() as u64;
            let failed: Vec<_> =
                all.iter().filter(|access| access.operation.outcome() == Outcome::Fail).copied().collect();
            left.lend(steps, |share| {
                reversals::check(key, &accesses, &failed, share, interim, &mut findings);
            });
            if accesses.iter().any(|access| access.is_write) {
                written += 1;
                converged += u64::from(agreement::check(key, &accesses, &regions, &mut findings));
            }
            if findings.count() == before {
                figures.add(key, &accesses);
            }
        }
        findings.undecided_unless(written > 0, "no key was written");
        findings.stat("regions", regions.len());
        findings.stat("keys_written", written);
        findings.stat("keys_converged", converged);
        figures.record(&mut findings);
        findings.report_to(interim)
    }
}

/// Reports each read among `all`, one key's writes and successful reads, that is a `phantom-value`, `aborted-read` or
/// `future-read`. Returns the other reads and the writes that did not fail.
fn with_known_origin<'h>(key: &Key, all: &[Access<'h>], findings: &mut Findings) -> Vec<Access<'h>> {
    // For each value, its write, or else its first read.
    let mut causes = FxHashMap::default();
    for access in all {
        let cause = causes.entry(access.symbol).or_insert(access);
        if access.is_write {
            *cause = access;
        }
    }

    let mut kept = Vec::new();
    for access in all.iter().filter(|access| access.operation.outcome() != Outcome::Fail) {
        if access.is_write || access.value.is_null() {
            kept.push(*access);
            continue;
        }
        let cause = causes[&access.symbol];
        let source = Some(cause).filter(|cause| cause.is_write);
        let (name, facts) = match source {
            None => (PHANTOM_VALUE, CopyFacts::UnwrittenValue { read: access.facts() }),
            Some(write) if write.operation.outcome() == Outcome::Fail => {
                (ABORTED_READ, CopyFacts::FailedWriteRead { write: write.facts(), read: access.facts() })
            }
            Some(write) if write.call > access.ret => {
                (FUTURE_READ, CopyFacts::FutureWriteRead { read: access.facts(), write: write.facts() })
            }
            Some(_) => {
                kept.push(*access);
                continue;
            }
        };
        let ops = source.into_iter().chain([access]).map(Access::index).collect();
        findings.add(Finding::new(name, Some(key), ops, facts).caused_by(cause.index()));
    }
    kept
}

/// Whether an operation has a key and a region, as this model requires.
pub(crate) fn is_well_formed(operation: &Operation<'_>) -> bool {
    operation.key().is_some() && region(operation).is_some()
}
