//! The details of a stored finding. The checker supplies those that a run did not store.
//!
//! *Details* are what a report needs to explain a finding, such as which response was wrong and what was expected instead.

use growler_checker::evaluation::details::{Setting, details_of};
use growler_checker::finding::details::Details;
use growler_checker::finding::facts::bank::BankFacts;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::Outcome;
use serde_json::Value;

use super::contents::Contents;

impl Contents<'_> {
    /// The details of a finding, for a report. Unless `is_in_full` is set and all operations on its key are loaded, they may
    /// describe only the wrong response.
    pub(crate) fn details(&self, finding: &Finding, is_in_full: bool) -> Details {
        let given = self.results.as_ref().and_then(|results| results.initial.clone());
        let initial = given.or_else(|| initial_balance(self, &finding.facts));
        let setting = Setting {
            operations: self.operations,
            model: model(self).unwrap_or_default(),
            promise: promise(self),
            initial: initial.as_ref(),
        };
        details_of(finding, setting, is_in_full && self.has_all_of(&finding.anomaly))
    }
}

/// Infers the initial balance of an account from a finding's expected total, since the bank workload gives every account the
/// same. `None` for a finding without such a total, for a history without `test.json`, and if the total does not divide evenly.
fn initial_balance(contents: &Contents<'_>, facts: &Facts) -> Option<Value> {
    use BankFacts::{FinalTotal, TornTransfer, WrongTotal};
    let Facts::Bank(
        WrongTotal { read, expected, .. }
        | TornTransfer { read, expected, .. }
        | FinalTotal { last: read, expected, .. },
    ) = facts
    else {
        return None;
    };

    let total = i64::try_from(expected.0).ok()?;
    let accounts = i64::try_from(contents.operation(read.index()?)?.result()?.as_object()?.len()).ok()?;
    (contents.test.is_some() && total.checked_rem(accounts)? == 0).then(|| (total / accounts).into())
}

/// The name of the consistency model that was checked. Old results do not record it, and give `dynamodb-region` if they have the
/// check `transfers`, which only that model had. Otherwise they give an empty string.
fn promise<'c>(contents: &'c Contents<'_>) -> &'c str {
    let has_transfers = contents.results.iter().any(|results| results.checks.contains_key("transfers"));
    if has_transfers && contents.promise().is_empty() { "dynamodb-region" } else { contents.promise() }
}

/// The data model that was checked. If it is not recorded, it is inferred from the first operation that is typical of one.
fn model<'c>(contents: &'c Contents<'_>) -> Option<&'c str> {
    if let Some(model) = contents.model() {
        return Some(model);
    }
    if !contents.operations.iter().any(|op| op.f() == "add") {
        return contents.operations.iter().any(|op| op.f() == "transfer").then_some("bank");
    }
    contents.operations.iter().filter(|op| op.outcome() == Outcome::Ok).find_map(|op| {
        match if op.f() == "add" { op.observed()? } else { op.result()? } {
            _ if op.f() == "remove" => Some("set"),
            Value::Number(_) => Some("counter"),
            Value::Array(_) => Some("set"),
            _ => None,
        }
    })
}
