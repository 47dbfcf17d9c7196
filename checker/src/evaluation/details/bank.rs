//! Derives the data for the diagram of a wrong read of a bank: its total, or its balances against an earlier read and the
//! transfers since.
//!
//! A *snapshot* is a read of all accounts at once. The *sum* that leads to a range is an earlier balance plus the transfers
//! since.

use serde_json::Value;

use super::accounts::Comparison;
use super::finding_in_history::{FindingInHistory, Setting, precedes};
use super::series::{Base, Observation, Series, Sum};
use crate::finding::Facts;
use crate::finding::details::{Accounts, Bounds, Details, Expected, Range, Totals};
use crate::finding::facts::bank::{Amount, BankFacts, Reading};
use crate::history::Operation;
use crate::invariants::bank::{Transfer, is_snapshot, reads};
use crate::invariants::transfers::is_strong;
use crate::invariants::transfers::serial::follows_real_time;

#[derive(Clone, Copy)]
struct Bank<'a, 'h> {
    case: FindingInHistory<'a, 'h>,
    details: &'a Details,
}

pub(super) fn expected<'h>(
    case: FindingInHistory<'_, 'h>,
    read: &Operation<'h>,
    details: &Details,
) -> Option<Expected> {
    let operations: Vec<_> =
        case.setting.operations.iter().filter(|op| op.key() == read.key()).copied().collect();
    let case = FindingInHistory { setting: Setting { operations: &operations, ..case.setting }, ..case };
    let bank = Bank { case, details };
    let facts = match case.facts {
        Facts::Bank(facts) => facts,
        // A stored finding without facts is about one account of a wrong read, which is its key.
        Facts::Unstated if case.check == "transfers" => {
            let bounds = bank.bounds(read, &case.anomaly.key.as_ref()?.to_string(), None)?;
            return Some(Expected::Balances { bounds: Some(bounds), accounts: None });
        }
        _ => return None,
    };

    match facts {
        BankFacts::LostTransfer { reading, .. }
        | BankFacts::RepeatedTransfer { reading, .. }
        | BankFacts::FailedTransferApplied { reading, .. }
        | BankFacts::StaleBalances { reading, .. }
        | BankFacts::UnexplainedBalances { reading, .. } => bank.balances(read, reading),
        BankFacts::NegativeBalance { account, .. } => bank.overdraft(read, account),
        BankFacts::WrongTotal { expected, .. } => bank.total(read, *expected, None, None),
        BankFacts::TornTransfer { transfer, expected, .. } => {
            bank.total(read, *expected, case.cited(*transfer), None)
        }
        BankFacts::FinalTotal { last, expected, .. } => {
            // A stored proof may lack the first wrong snapshot.
            let operations = case.setting.operations;
            let since = operations.iter().rposition(|op| total(op) == Some(*expected)).map_or(0, |at| at + 1);
            let first = operations[since..].iter().find(|op| total(op).is_some()).unwrap_or(read);
            let stated = case.proof().into_iter().next().filter(|op| op.call < read.call);
            bank.total(stated.as_ref().unwrap_or(first), *expected, None, case.cited(*last))
        }
        BankFacts::MissingBalance { .. }
        | BankFacts::UnopenedAccount { .. }
        | BankFacts::UnknownAccount { .. }
        | BankFacts::BalanceOverTotal { .. }
        | BankFacts::UnreachableBalance { .. } => None,
    }
}

/// The sum of all balances in a snapshot read. `None` for any other operation.
fn total(op: &Operation<'_>) -> Option<Amount> {
    let snapshot = reads(std::slice::from_ref(op)).find(|read| is_snapshot(read))?;
    let balances = snapshot.result()?.as_object()?.values().map(Value::as_i64);
    balances.map(|balance| balance.map(i128::from)).sum::<Option<i128>>().map(Amount)
}

impl<'h> Bank<'_, 'h> {
    fn initial(self, account: &str) -> Option<Base<'h>> {
        let known =
            self.details.initial_balances.as_ref().and_then(|balances| balances.get(account).copied());
        known.or(self.case.initial(account).as_i64()).map(|balance| Base::Initial(balance.into()))
    }

    /// Explains which balances `read` could have returned for `account`. Returns the account's name, and the sum that leads to
    /// the range that the check `stated`, or without one, any sum whose range excludes the balance. `None` if no sum fits.
    fn bounds(
        self,
        read: &Operation<'h>,
        account: &str,
        stated: Option<Range>,
    ) -> Option<(String, Box<Bounds>)> {
        let seen = Observation::of_account(read, account)?;
        let series = Series::of_account(self.case.setting.operations, account, read);
        let bases = series.bases_before(read).chain(self.initial(account));

        let bounds = match stated {
            Some(range) => {
                let fitting =
                    bases.filter_map(|base| Sum::of(read, base, &series.changes).leading_to(range, &seen));
                fitting.min_by_key(|bounds| bounds.is_narrowed)
            }
            None => series.violated(&seen, bases),
        };
        Some((account.to_owned(), bounds?))
    }

    fn balances(self, read: &Operation<'h>, reading: &Reading) -> Option<Expected> {
        // An account of the suspected transfer shows best what went wrong.
        let suspect = self.details.suspects.first().and_then(|suspect| self.case.cited(suspect.op));
        let touched: Vec<String> = suspect
            .iter()
            .filter_map(Transfer::attempted)
            .flat_map(|transfer| [transfer.from, transfer.to])
            .collect();
        let preferred = reading.balances.iter().filter(|balance| touched.contains(&balance.account));
        let bounds = preferred
            .chain(&reading.balances)
            .find_map(|balance| self.bounds(read, &balance.account, Some(balance.expected.clone()?.into())));

        // The context has the last read that the check found right.
        let earlier = self.case.story().into_iter().rfind(|op| op.f() == "read" && precedes(op, read));
        let named = reading.balances.iter().map(|balance| balance.account.clone()).collect();
        let is_clear = bounds.is_some() && !self.details.suspects.is_empty();
        let accounts = if is_clear { None } else { self.accounts(read, earlier.as_ref(), named, None) };
        (bounds.is_some() || accounts.is_some()).then_some(Expected::Balances { bounds, accounts })
    }

    fn overdraft(self, read: &Operation<'h>, account: &str) -> Option<Expected> {
        let series = Series::of_account(self.case.setting.operations, account, read);
        let solvent = series.observations.iter().rfind(|seen| precedes(&seen.op, read) && seen.value >= 0);
        let accounts = self.accounts(read, solvent.map(|seen| &seen.op), Vec::new(), None)?;
        Some(Expected::Balances { bounds: None, accounts: Some(accounts) })
    }

    /// The details of a snapshot, `read`, whose total is not `expected`: the correct snapshots before and after it, and the
    /// accounts concerned. `torn` is a transfer of which it shows only half, and `last` is the last snapshot that is still
    /// wrong. `None` unless `read` has a wrong total.
    fn total(
        self,
        read: &Operation<'h>,
        expected: Amount,
        torn: Option<Operation<'h>>,
        last: Option<Operation<'h>>,
    ) -> Option<Expected> {
        let operations = self.case.setting.operations;
        let is_right = |op: &&Operation<'_>| total(op) == Some(expected);

        // A read that overlaps the torn transfer may include it, so one from before says more.
        let mut before =
            operations.iter().filter(|op| precedes(op, read) && torn.is_none_or(|torn| precedes(op, &torn)));
        let earlier = before.rfind(is_right);
        let right_again = operations.iter().filter(|op| precedes(&last.unwrap_or(*read), op)).find(is_right);
        let totals = Totals {
            expected,
            earlier: earlier.map(|op| op.index),
            first_wrong: (read.index, total(read).filter(|total| *total != expected)?),
            last: last.and_then(|last| Some((last.index, total(&last)?))),
            right_again: right_again.map(|op| op.index),
        };

        let named =
            torn.iter().filter_map(Transfer::attempted).flat_map(|torn| [torn.from, torn.to]).collect();
        let accounts = self.accounts(read, earlier, named, torn.map(|torn| torn.index));
        Some(Expected::Total { totals: Box::new(totals), accounts })
    }

    fn accounts(
        self,
        read: &Operation<'h>,
        earlier: Option<&Operation<'h>>,
        named: Vec<String>,
        torn: Option<u64>,
    ) -> Option<Accounts> {
        let has_ranges = follows_real_time(self.case.setting.promise) && is_strong(read);
        let has_wrong_total = matches!(
            self.case.facts,
            Facts::Bank(BankFacts::WrongTotal { .. } | BankFacts::FinalTotal { .. })
        );
        let comparison = Comparison { has_ranges, has_wrong_total, named, torn };

        comparison.accounts(self.case.setting.operations, read, &|account| match earlier {
            Some(earlier) => Observation::of_account(earlier, account).map(Base::Observed),
            None => self.initial(account),
        })
    }
}
