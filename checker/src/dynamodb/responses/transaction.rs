//! Rules for transactions: one response or cancellation reason per item, in order, and idempotent tokens.

use serde_json::Value;

use super::attributes;
use crate::anomaly::dynamodb::{TOKEN_MISMATCH_ACCEPTED, WRONG_ERROR, WRONG_TRANSACTION_RESULT};
use crate::dynamodb::call::{Call, elements};
use crate::dynamodb::rule::Inspection;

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
            let predicate = format!(
                "succeeded for two different transactions with ClientRequestToken {token}. The second must fail with {MISMATCH}"
            );
            inspection.violation(TOKEN_MISMATCH_ACCEPTED, None, predicate);
        }
        Some(MISMATCH) if others.next().is_none() => {
            let predicate = format!("failed with {MISMATCH}, but no other transaction used token {token}");
            inspection.violation(WRONG_ERROR, None, predicate);
        }
        Some("TransactionCanceledException") => cancellation(inspection, call),
        _ => {}
    }
}

/// Pairs each action of the request with its entry in a member of the response.
fn positions<'c>(
    inspection: &mut Inspection<'_>,
    call: &'c Call,
    member: &str,
) -> Vec<(&'c Value, &'c Value)> {
    let (items, entries) = (elements(&call.request["TransactItems"]), elements(&call.response[member]));
    if items.len() != entries.len() {
        let predicate = format!("returned {} {member} for {} items", entries.len(), items.len());
        inspection.violation(WRONG_TRANSACTION_RESULT, None, predicate);
        return Vec::new();
    }
    items.iter().filter_map(|item| item.as_object()?.values().next()).zip(entries).collect()
}

fn cancellation(inspection: &mut Inspection<'_>, call: &Call) {
    if call.response.get("CancellationReasons").is_none() {
        return inspection.oddity("a cancellation without `CancellationReasons`");
    }
    let reasons = positions(inspection, call, "CancellationReasons");
    if reasons.iter().all(|(_, reason)| reason["Code"] == "None") {
        let predicate = "was cancelled, but every cancellation reason is None";
        inspection.violation(WRONG_TRANSACTION_RESULT, None, predicate.into());
    }
    for (action, reason) in reasons {
        let target = attributes::target(action);
        if !CODES.iter().any(|code| reason["Code"] == *code) {
            inspection.oddity("a cancellation reason without a documented `Code`");
        }
        if reason["Code"] == "ConditionalCheckFailed" && action.get("ConditionExpression").is_none() {
            let key = inspection.key(target);
            let predicate =
                format!("was cancelled with ConditionalCheckFailed for key {key}, which has no condition");
            inspection.violation(WRONG_TRANSACTION_RESULT, Some(target), predicate);
        }
        attributes::inspect_failed_condition(inspection, action, reason);
    }
}
