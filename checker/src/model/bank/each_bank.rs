//! A history of several banks: each key is one, and has accounts of its own.
//!
//! The checks of a single bank run on each bank in turn, and their reports are added up. So an indeterminate transfer
//! can hide a lost one only in its own bank.
//!
//! Session order does not [compose](crate::transactions::composition) over banks, but real time does, and includes it. So
//! under a session level, several banks pass only if each also has an order in real time.
//!
//! A *level* or *promise* is a consistency model. An *opening* creates an account with its initial balance, and an *early read*
//! saw the bank before all accounts were opened. *Sensitivity* is the fraction of injected faults that a check detects.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;

use super::early_reads::{Subject, doubt_about_loss};
use super::opening::{Accounts, uses_bank};
use super::reports;
use crate::history::{History, Key, OPEN_ACCOUNT, Operation};
use crate::invariants::bank::{Balances, Bank};
use crate::invariants::transfers::serial::{check_of_transfers, order_of, orders_only_sessions};
use crate::provenance::{ObjectKind, Provenance};
use crate::sensitivity::ending::adjust_end_tallies;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::{Stat, Stats};
use crate::verdict::{Budget, Check, Report, Validity};

/// The weakest level of a bank that includes every session level, and composes.
const REAL_TIME: &str = "strict-serializable";

/// The most banks in which sensitivity is measured.
const SAMPLED_BANKS: usize = 10;

/// The checks of the model `bank` under the consistency model `promise`: a constant total, the order of transfers if `promise`
/// requires one, and the provenance of balances. Each checks every bank separately. `initial` gives the initial balances of a
/// bank that has no key and no openings.
#[must_use]
pub fn bank_checks(promise: &str, initial: Option<&Balances>) -> Vec<Box<dyn Check>> {
    let mut checks: Vec<Box<dyn Check>> = Vec::new();
    for rule in [Rule::Conservation, Rule::Transfers, Rule::Provenance] {
        let Some(single) = rule.check(promise, None) else { continue };
        let name = single.name();
        checks.push(Box::new(EachBank {
            name,
            rule,
            promise: promise.to_owned(),
            initial: initial.cloned(),
        }));
    }
    checks
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    Conservation,
    Transfers,
    Provenance,
}

impl Rule {
    /// The rule's check for a single bank, or `None` if the consistency model lacks this rule.
    fn check(self, promise: &str, initial: Option<Balances>) -> Option<Box<dyn Check>> {
        Some(match (self, initial) {
            (Self::Conservation, Some(initial)) => Box::new(Bank::new(initial)),
            (Self::Conservation, None) => Box::new(Bank::from_history()),
            (Self::Transfers, initial) => check_of_transfers(promise, initial.unwrap_or_default())?,
            (Self::Provenance, Some(initial)) => Box::new(Provenance::of_bank(initial)),
            (Self::Provenance, None) => Box::new(Provenance::new(ObjectKind::Bank)),
        })
    }
}

#[derive(Clone)]
struct EachBank {
    name: &'static str,
    rule: Rule,
    promise: String,
    initial: Option<Balances>,
}

impl EachBank {
    /// Calls `visit` with the check of a single bank and a history of `operations`, that bank's part of `history`. In it the
    /// openings are removed, and the accounts that early reads lack are filled in with their initial balances. Adds the
    /// findings about early reads to `findings`. An error says why the bank cannot be checked.
    fn with_bank<T>(
        &self,
        history: &History<'_>,
        operations: &[Operation<'_>],
        findings: &mut Findings,
        visit: impl FnOnce(&dyn Check, &History<'_>) -> T,
    ) -> Result<T, String> {
        let accounts = Accounts::new(operations)?;
        let has_key = operations.first().and_then(Operation::key).is_some();
        let initial = accounts.initial().or_else(|| self.initial.clone().filter(|_| !has_key));
        let check = self.rule.check(&self.promise, initial).expect("only rules with a check are listed");

        let respects = order_of(&self.promise);
        let subject = Subject { accounts: &accounts, operations, events: history.events(), respects };
        let early_reads = subject.early_reads();
        match self.rule {
            Rule::Conservation => {
                doubt_about_loss(&early_reads).into_iter().for_each(|why| findings.undecided(why));
            }
            Rule::Transfers => subject.judge(&early_reads, findings),
            Rule::Provenance => {}
        }

        let mut part = Vec::with_capacity(operations.len());
        for operation in operations.iter().filter(|operation| operation.f() != OPEN_ACCOUNT) {
            let found = early_reads.binary_search_by_key(&operation.call, |early| early.read.call);
            match found.map(|index| &early_reads[index]) {
                // `judge` has already reported this read as stale, so it is dropped.
                Ok(early) if self.rule == Rule::Transfers && subject.required_opening(early).is_some() => {}
                Ok(early) => part.push(Operation { completion: Some(&early.completion), ..*operation }),
                Err(_) => part.push(*operation),
            }
        }
        Ok(visit(&*check, &History::of_operations(history.events(), part, history.initial_process)))
    }

    fn examine_bank(
        &self,
        history: &History<'_>,
        operations: &[Operation<'_>],
        budget: &Budget,
        interim: &Interim<'_>,
    ) -> Report {
        let mut of_openings = Findings::new();
        let examine = |check: &dyn Check, part: &History<'_>| check.check(part, budget, interim);
        let mut report =
            self.with_bank(history, operations, &mut of_openings, examine).unwrap_or_else(Report::undecided);
        reports::add(&mut report, of_openings.report());

        let key = operations.first().and_then(Operation::key);
        for finding in report.findings.iter_mut().chain(&mut report.unlisted) {
            finding.anomaly.key = key.cloned();
        }
        report
    }

    fn examine_each(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let total = history.operations().len().max(1) as u64;
        let mut left = budget.steps;
        let mut sum: Option<Report> = None;
        for operations in history.by_key().values() {
            // A bank that is hard to check may use all remaining steps. Each later bank still gets at least a share in
            // proportion to its operations.
            let share = budget.steps / total * operations.len() as u64;
            let granted = Budget { steps: left.max(share), ..*budget };
            let report = self.examine_bank(history, operations, &granted, interim);

            let used = report.stats.number(Stat::STEPS);
            left = left.saturating_sub(used.unwrap_or(0));
            match &mut sum {
                Some(sum) => reports::add(sum, report),
                None => sum = Some(report),
            }
        }
        sum.unwrap_or_else(|| self.examine_bank(history, &[], budget, interim))
    }

    /// Whether banks that pass one by one may still break the order of a session: the consistency model orders only sessions,
    /// there are several banks, and checking them again under `REAL_TIME` does not pass. False for any rule but `Transfers`.
    fn has_doubtful_sessions(&self, history: &History<'_>, budget: &Budget) -> bool {
        if self.rule != Rule::Transfers || !orders_only_sessions(&self.promise) {
            return false;
        }

        let mut keys =
            history.operations().iter().filter(|operation| uses_bank(operation)).map(Operation::key);
        let has_several = keys.next().is_some_and(|first| keys.any(|other| other != first));
        let in_real_time = Self { promise: REAL_TIME.to_owned(), ..self.clone() };
        has_several && in_real_time.check(history, budget, &Interim::default()).valid != Validity::Valid
    }
}

impl Check for EachBank {
    fn name(&self) -> &'static str {
        self.name
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        if let Some(stray) = first_stray(history) {
            return Report::undecided(format!("event {}: a bank needs {SAME_KEY}", stray.index));
        }

        let mut report = self.examine_each(history, budget, interim);
        if report.unknown.is_empty() && self.has_doubtful_sessions(history, budget) {
            report.valid = report.valid.max(Validity::Unknown);
            report.unknown.push(format!(
                "each bank was checked by itself, but {} also orders a client's transactions across banks, and some \
                 snapshots are stale; use a single bank",
                self.promise
            ));
        }
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        let banks = history.by_key();
        let sampled = sample(history, &banks);
        let parts = sampled.len().max(1) as u64;
        let share = SensitivityPlan {
            injections: plan.injections.div_ceil(parts),
            operations: plan.operations / parts,
            ..*plan
        };

        let mut measured = Vec::new();
        for operations in &sampled {
            let measure = |check: &dyn Check, part: &History<'_>| check.sensitivity(part, &share);
            measured.extend(self.with_bank(history, operations, &mut Findings::new(), measure).ok()?);
        }

        if let [earlier @ .., last] = measured.as_mut_slice()
            && !earlier.is_empty()
        {
            earlier.iter_mut().for_each(|part| adjust_end_tallies(part, false));
            adjust_end_tallies(last, true);
        }

        let sampled_operations: usize = sampled.iter().map(|operations| operations.len()).sum();
        reports::add_sensitivities(
            measured,
            sampled_operations.max(1) as u64,
            history.operations().len() as u64,
        )
    }
}

/// Picks at most `SAMPLED_BANKS` banks in which to measure sensitivity, and returns the operations of each. They are the banks
/// of transfers that are evenly spaced over the history, including the first and the last transfer. Without transfers, they are
/// the first banks by key.
fn sample<'b, 'h>(
    history: &History<'h>,
    banks: &'b BTreeMap<Option<&'h Key>, Vec<Operation<'h>>>,
) -> Vec<&'b [Operation<'h>]> {
    let transfers: Vec<_> = history.operations().iter().filter(|op| op.f() == "transfer").collect();
    let Some(last) = transfers.len().checked_sub(1) else {
        return banks.values().take(SAMPLED_BANKS).map(Vec::as_slice).collect();
    };

    let mut keys = Vec::new();
    for step in 0..SAMPLED_BANKS {
        let key = transfers[last * step / (SAMPLED_BANKS - 1)].key();
        keys.retain(|earlier| *earlier != key);
        keys.push(key);
    }
    keys.iter().map(|key| banks[key].as_slice()).collect()
}

pub(super) const SAME_KEY: &str = "the same `key` on its transfers and its reads, since each key is a bank";

/// The first operation whose key does not seem to name a bank: one without a key, or a transfer on a key that is neither opened
/// nor read. Considers only successful reads and transfers that did not fail. `None` if all operations have the same key.
pub(super) fn first_stray<'h>(history: &History<'h>) -> Option<Operation<'h>> {
    let operations = history.operations();
    let first_key = operations.first()?.key();
    if operations.iter().all(|operation| operation.key() == first_key) {
        return None;
    }

    let others = operations.iter().filter(|operation| operation.f() != "transfer");
    let banks: FxHashSet<&Key> = others.filter_map(Operation::key).collect();
    let is_stray = |operation: &&Operation<'_>| operation.key().is_none_or(|key| !banks.contains(key));
    operations.iter().filter(|operation| uses_bank(operation)).find(is_stray).copied()
}
