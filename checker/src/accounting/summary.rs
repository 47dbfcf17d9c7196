//! The coverage of a valid result: whether the check could have failed at all, and its blind spots.

use serde_json::Value;

use crate::history::{History, Operation, Outcome, TRANSACTION, Version, objects_of};
use crate::model::descriptor::{Descriptor, Replicated};
use crate::verdict::Report;

fn count(result: &Report, name: &str) -> Option<u64> {
    result.stats.get(name).and_then(Value::as_u64)
}

fn version<'h>(operation: &Operation<'h>) -> Option<&'h Version> {
    operation.completion?.extra().version.as_ref()
}

/// Why a check had nothing to examine although the history has responses.
pub(super) fn why_unchecked(
    check: &str,
    model: Option<&Descriptor>,
    history: &History<'_>,
    result: &Report,
) -> Option<&'static str> {
    let none = |wanted: fn(&Operation<'_>) -> bool| {
        !history.operations().iter().any(|operation| operation.outcome() == Outcome::Ok && wanted(operation))
    };
    let is_zero = |name| count(result, name) == Some(0);
    let reads = |op: &Operation<'_>| {
        !op.is_eventual() && op.result().is_some_and(|steps| objects_of(steps).any(|(_, writes)| !writes))
    };
    let is_transactional = || history.operations().first().is_some_and(|first| first.f() == TRANSACTION);
    Some(match check {
        "availability" if !result.stats.contains_key("floor") => {
            "only measured; --min-availability sets a floor"
        }
        "staleness" if count(result, "max_ns").is_none() => "only measured; --max-staleness sets a bound",
        "convergence" if is_zero("keys_judged") => "no key was written",
        "resurrection" if is_zero("deletes") && count(result, "removes").unwrap_or(0) == 0 => {
            "no item was deleted, and no element was removed from a set"
        }
        "siblings" if count(result, "unversioned_elements").is_some() => return None,
        "siblings" if none(|op| version(op).is_some_and(|version| version.as_i64().is_none())) => {
            "the responses carry no version vectors"
        }
        "lww" if none(|op| op.completion.is_some_and(|end| end.extra().timestamp.is_some())) => {
            "the responses carry no timestamps"
        }
        "provenance" if is_zero("values") => "no response showed a value",
        "transfers" if is_zero("balances_compared") => {
            "no account was read twice, and its initial balance is unknown"
        }
        // The steps of a custom model's `txn` may mean anything.
        "linearizable" if model.is_none() => return None,
        "isolation" | "linearizable" if is_transactional() && none(reads) => {
            "no committed transaction read anything"
        }
        "linearizable" => (model?.why_vacuous)(history)?,
        _ => return None,
    })
}

/// What a check could not see, as sentences.
pub(super) fn blind_spots(
    check: &str,
    model: Option<&Descriptor>,
    history: &History<'_>,
    result: &Report,
) -> Vec<String> {
    let counted =
        |name, what| count(result, name).filter(|&count| count > 0).map(|count| format!("{what}: {count}"));
    let spots =
        match check {
            "convergence" => vec![
            counted("keys_unread", "keys without a final read are not checked for convergence"),
            counted("keys_unversioned", "keys without versions are not checked for lost writes")
                .filter(|_| model.is_some_and(|model| model.replicated == Some(Replicated::Register))),
            (result.stats.get("replica_coverage").and_then(Value::as_str) == Some("unknown")).then(|| {
                "the final state comes from ordinary reads; a replica that they did not reach may differ"
                    .to_owned()
            }),
        ],
            "linearizable" if model.is_some_and(|model| model.function("drain").is_some()) => {
                let drain =
                    history.operations().iter().find(|op| op.f() == "drain" && op.outcome() == Outcome::Info);
                vec![drain.map(|_| {
                    "an indeterminate drain may have taken any element, which hides losses".to_owned()
                })]
            }
            "set-full" => vec![counted("removed", "elements that a `remove` names are not checked for loss")],
            "bank" if count(result, "snapshots") == Some(0) => {
                vec![Some("no read was a snapshot, so no total was checked".to_owned())]
            }
            _ => Vec::new(),
        };
    spots.into_iter().flatten().collect()
}
