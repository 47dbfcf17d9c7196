//! A history of several banks: each key is one, and has accounts of its own.
//!
//! The checks of a single bank see them in turn, and their reports are added up. So an indeterminate transfer can hide a
//! lost one only in its own bank.

use std::collections::BTreeMap;

use super::opening::{OpenedBank, StaleRead};
use super::reports;
use crate::anomaly::STALE_READ;
use crate::finding::facts::bank::BankFacts;
use crate::finding::{Finding, Op};
use crate::history::{History, Key, Operation};
use crate::invariants::bank::{Balances, Bank};
use crate::invariants::transfers::serial::{check_of_transfers, follows_real_time};
use crate::provenance::{ObjectKind, Provenance};
use crate::sensitivity::ending::place_in_run;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, judge_by_examining};

/// The most banks in which sensitivity is measured.
const SAMPLED_BANKS: usize = 10;

/// The checks of the model `bank` under a consistency model. `initial` has the balances of a bank without recorded openings.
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
    /// Its check for a single bank, unless the consistency model lacks this rule.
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

struct EachBank {
    name: &'static str,
    rule: Rule,
    promise: String,
    initial: Option<Balances>,
}

impl EachBank {
    fn open<'h>(&self, operations: &[Operation<'h>]) -> Result<OpenedBank<'h>, String> {
        OpenedBank::new(operations, follows_real_time(&self.promise))
    }

    fn check_for(&self, bank: &OpenedBank<'_>) -> Box<dyn Check> {
        let initial = bank.initial.clone().or_else(|| self.initial.clone());
        self.rule.check(&self.promise, initial).expect("`bank_checks` lists only the rules that have a check")
    }

    fn examine_bank(
        &self,
        history: &History<'_>,
        operations: &[Operation<'_>],
        budget: &Budget,
        interim: &Interim<'_>,
    ) -> Report {
        let bank = match self.open(operations) {
            Ok(bank) => bank,
            Err(why) => return Report::undecided(why),
        };

        let part = History::of_operations(history.events(), bank.operations(), history.initial_process);
        let mut report = self.check_for(&bank).examine_with(&part, budget, interim);
        if self.rule == Rule::Transfers && !bank.stale_reads.is_empty() {
            reports::add(&mut report, report_stale_reads(&bank.stale_reads));
        }

        let key = operations.first().and_then(Operation::key);
        for finding in report.findings.iter_mut().chain(&mut report.unlisted) {
            finding.anomaly.key = key.cloned();
        }
        report
    }
}

impl Check for EachBank {
    fn name(&self) -> &'static str {
        self.name
    }

    judge_by_examining!(with_interim);

    fn examine_with(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let total = history.operations().len().max(1) as u64;
        let mut left = budget.steps;
        let mut sum: Option<Report> = None;
        for operations in history.by_key().values() {
            // A hard bank may use what is left, and the later ones still get their share.
            let share = budget.steps / total * operations.len() as u64;
            let granted = Budget { steps: left.max(share), ..*budget };
            let report = self.examine_bank(history, operations, &granted, interim);

            let used = report.stats.get("steps").and_then(serde_json::Value::as_u64);
            left = left.saturating_sub(used.unwrap_or(0));
            match &mut sum {
                Some(sum) => reports::add(sum, report),
                None => sum = Some(report),
            }
        }
        sum.unwrap_or_else(|| self.examine_bank(history, &[], budget, interim))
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
            let bank = self.open(operations).ok()?;
            let part = History::of_operations(history.events(), bank.operations(), history.initial_process);
            measured.extend(self.check_for(&bank).sensitivity(&part, &share));
        }

        if let [earlier @ .., last] = measured.as_mut_slice()
            && !earlier.is_empty()
        {
            earlier.iter_mut().for_each(|part| place_in_run(part, false));
            place_in_run(last, true);
        }

        let sampled_operations: usize = sampled.iter().map(|operations| operations.len()).sum();
        let scale = history.operations().len() as f64 / sampled_operations.max(1) as f64;
        reports::add_sensitivities(measured, scale)
    }
}

/// The banks of evenly spaced transfers, from the first to the last.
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

fn report_stale_reads(stale_reads: &[StaleRead]) -> Report {
    let mut findings = Findings::new();
    for StaleRead { open, read, account } in stale_reads {
        let facts = BankFacts::UnopenedAccount {
            open: Op::Index(*open),
            read: Op::Index(*read),
            account: account.clone(),
        };
        findings.add(Finding::new(STALE_READ, None, vec![*open, *read], facts).caused_by(*open));
    }
    findings.report()
}
