//! Rules of the check `responses` for transactions: one response or cancellation reason per item, in order, and idempotent
//! tokens.
//!
//! An `Inspection` holds the API calls of one operation, and collects their violations.

use serde_json::Value;

use super::attributes;
use crate::anomaly::dynamodb::{TOKEN_MISMATCH_ACCEPTED, WRONG_ERROR, WRONG_TRANSACTION_RESULT};
use crate::dynamodb::call::Call;
use crate::dynamodb::item::Item;
use crate::dynamodb::rule::Inspection;
use crate::finding::facts::dynamodb::response::ResponseRule as Rule;
use crate::history::elements;

const MISMATCH: &str = "IdempotentParameterMismatchException";

/// The documented codes of cancellation reasons.
const CODES: [&str; 7] = [
    "None",
    "ConditionalCheckFailed",
    "ItemCollectionSizeLimitExceeded",
    "TransactionConflict",
    "ProvisionedThroughputExceeded",
    "ThrottlingError",
    "ValidationError",
];

pub(super) fn inspect(inspection: &mut Inspection<'_>, call: &Call) {
    let token = &call.request["ClientRequestToken"];
    let differs =
        |other: &&Call| other.request["ClientRequestToken"] == *token && other.request != call.request;
    let mut others = inspection.earlier().iter().filter(differs);
    match call.error.as_deref() {
        None if call.api == "TransactGetItems" => {
            for (get, response) in positions(inspection, call, "Responses") {
                attributes::inspect_requested(inspection, get, &response["Item"]);
            }
        }
        None if others.any(|other| other.error.is_none()) => {
            let rule = Rule::TokenMismatchAccepted { token: token.clone() };
            inspection.violation(TOKEN_MISMATCH_ACCEPTED, None, rule);
        }
        Some(MISMATCH) if others.next().is_none() => {
            inspection.violation(WRONG_ERROR, None, Rule::FalseTokenMismatch { token: token.clone() });
        }
        Some("TransactionCanceledException") => cancellation(inspection, call),
        _ => {}
    }
}

/// Pairs each action of the request with its entry in the response's list `member`. If their numbers differ, reports a violation,
/// and pairs each entry that has an item with the action on its key, or else with the first action.
fn positions<'c>(
    inspection: &mut Inspection<'_>,
    call: &'c Call,
    member: &str,
) -> Vec<(&'c Value, &'c Value)> {
    let (items, entries) = (elements(&call.request["TransactItems"]), elements(&call.response[member]));
    let actions = items.iter().filter_map(|item| item.as_object()?.values().next());
    if items.len() == entries.len() {
        return actions.zip(entries).collect();
    }
    let rule =
        Rule::WrongEntryCount { member: member.into(), expected: items.len(), observed: entries.len() };
    inspection.violation(WRONG_TRANSACTION_RESULT, None, rule);
    // Entries cannot be paired by position, but each item must still have a key of the request.
    let pair = |entry: &'c Value| {
        let key = Item(entry.get("Item")?).key();
        let own = actions.clone().find(|action| attributes::target(action).key() == key);
        Some((own.or_else(|| actions.clone().next())?, entry))
    };
    entries.iter().filter_map(pair).collect()
}

fn cancellation(inspection: &mut Inspection<'_>, call: &Call) {
    if call.response.get("CancellationReasons").is_none() {
        return inspection.oddity("a cancellation without `CancellationReasons`");
    }
    let reasons = positions(inspection, call, "CancellationReasons");
    if reasons.iter().all(|(_, reason)| reason["Code"] == "None") {
        inspection.violation(WRONG_TRANSACTION_RESULT, None, Rule::NoCancellationReason {});
    }
    for (action, reason) in reasons {
        let target = attributes::target(action);
        if !CODES.iter().any(|code| reason["Code"] == *code) {
            inspection.oddity("a cancellation reason without a documented `Code`");
        }
        if reason["Code"] == "ConditionalCheckFailed" && action.get("ConditionExpression").is_none() {
            inspection.violation(WRONG_TRANSACTION_RESULT, Some(target), Rule::CancelledWithoutCondition {});
        }
        attributes::inspect_failed_condition(inspection, action, reason);
    }
}
