//! Causes of findings about single items.

use serde_json::Value;

use super::{Case, Diagnosis};
use crate::anomaly::dynamodb as names;
use crate::anomaly::{ABORTED_READ, LOST_WRITE, NIL_BALANCE, NONLINEARIZABLE, PHANTOM_VALUE, STALE_IMAGE};
use crate::dynamodb::pagination::is_paged;
use crate::dynamodb::ttl::Expiry;
use crate::history::{Event, Operation, Outcome};
use crate::wording::{call, named, shown};

pub(super) fn diagnose(case: &Case<'_, '_>) -> Diagnosis {
    let causes = [
        new_image,
        malformed_read,
        failed_write,
        lost_batch_write,
        omitted,
        early_expiry,
        lost_increment,
        two_holders,
        unapplied_write,
        omitted_account,
    ];
    let key = named(case.anomaly.key.as_ref());
    causes.into_iter().find_map(|cause| cause(case, &key))
}

/// The value that a write sets.
fn written<'h>(operation: &Operation<'h>) -> Option<&'h Value> {
    match operation.f() {
        "write" => Some(operation.argument()),
        "cas" => operation.argument().get(1),
        _ => None,
    }
}

/// The value that a read or an old image shows.
fn seen<'h>(operation: &Operation<'h>) -> Option<&'h Value> {
    let is_read = operation.f() == "read" && operation.outcome() == Outcome::Ok;
    if is_read { operation.result() } else { operation.observed() }
}

fn saw_absence(operation: &Operation<'_>) -> bool {
    seen(operation).is_some_and(Value::is_null)
}

fn new_image(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let returns_itself =
        |op: &&&Operation<'_>| written(op).is_some_and(|new| !new.is_null() && op.observed() == Some(new));
    let write = case.proof.iter().filter(|op| op.outcome() == Outcome::Ok).find(returns_itself)?;
    let (call, value) = (call(write), shown(written(write)));
    let text = format!(
        "{call} wrote {value} to {key} with ReturnValues ALL_OLD, and returned the new item instead of the old one."
    );
    Some((names::WRONG_RETURN_VALUES, text))
}

fn malformed_read(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let is_register = case.anomaly.kind == PHANTOM_VALUE && case.related.iter().any(|op| op.f() == "write");
    case.proof.iter().filter(|_| is_register).find_map(|read| match seen(read)? {
        torn @ Value::Object(_) => {
            let text = format!(
                "{} returned {key} with attributes that do not come from one write: {torn}.",
                call(read)
            );
            Some((names::TORN_ITEM, text))
        }
        values @ Value::Array(copies) if is_paged(read) => {
            let text = format!(
                "{} returned {key} {} times, with the values {}.",
                call(read),
                copies.len(),
                shown(Some(values))
            );
            Some((names::REPEATED_ITEM, text))
        }
        _ => None,
    })
}

/// The anomaly of a write that was applied although it failed with this error, and how it failed.
fn rejection(write: &Operation<'_>) -> Option<(&'static str, &'static str)> {
    match write.completion.and_then(Event::error_name).filter(|_| write.outcome() == Outcome::Fail)? {
        "unprocessed" => Some((names::UNPROCESSED_WRITE_APPLIED, "listed that write in UnprocessedItems")),
        "ProvisionedThroughputExceededException" | "ThrottlingException" | "RequestLimitExceeded" => {
            Some((names::THROTTLED_WRITE_APPLIED, "was throttled"))
        }
        error
            if error == "TransactionCanceledException"
                || (write.condition_failed() && write.api()? == "TransactWriteItems") =>
        {
            Some((names::CANCELLED_WRITE_APPLIED, "was cancelled"))
        }
        _ => None,
    }
}

fn failed_write(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    if case.anomaly.kind != ABORTED_READ {
        return None;
    }
    let Some((read, value)) = case.proof.iter().find_map(|read| Some((read, seen(read)?))) else {
        // The proof about a transaction includes the one that failed.
        let (write, (name, how)) = case.proof.iter().find_map(|write| Some((write, rejection(write)?)))?;
        return Some((name, format!("{} {how}, but was applied. {}", call(write), case.anomaly.explanation)));
    };
    let write = case.related.iter().find(|write| written(write) == Some(value))?;
    let (name, how) = rejection(write)?;
    case.cite(write);
    Some((
        name,
        format!(
            "{} returned {value} for {key}. Only {} wrote that value, and it {how}.",
            call(read),
            call(write)
        ),
    ))
}

fn lost_batch_write(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let is_batched = |op: &&&Operation<'_>| op.api() == Some("BatchWriteItem") && op.outcome() == Outcome::Ok;
    let write = case.proof.iter().rfind(is_batched)?;
    let value = written(write)?;
    let read = case
        .proof
        .iter()
        .find(|read| write.ret < Some(read.call) && seen(read).is_some_and(|seen| seen != value))?;
    // Only values are unique: a delete counts as seen if the item is absent before the read that misses it.
    let could_see =
        |op: &&Operation<'_>| op.ret > Some(write.call) && (!value.is_null() || op.call < read.call);
    if case.related.iter().filter(could_see).any(|op| seen(op) == Some(value)) {
        return None;
    }
    // If the item existed before the batch as well, losing the write does not explain its absence.
    let before = case
        .related
        .iter()
        .filter(|op| op.ret < Some(write.call) && op.outcome() == Outcome::Ok)
        .filter_map(written)
        .next_back();
    if saw_absence(read) && before.is_some_and(|value| !value.is_null()) {
        return None;
    }
    let what = if value.is_null() { "the delete of".to_owned() } else { format!("the write of {value} to") };
    let text = format!(
        "{} acknowledged {what} {key}, and did not list it in UnprocessedItems. No response shows its effect: {} returned {}.",
        call(write),
        call(read),
        shown(seen(read))
    );
    Some((names::LOST_BATCH_WRITE, text))
}

/// An old image that misses an earlier write is not stale if that write never shows anywhere.
fn unapplied_write(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let writes =
        case.proof.iter().filter(|op| case.anomaly.kind == STALE_IMAGE && op.outcome() == Outcome::Ok);
    writes.clone().find_map(|write| {
        let value = written(write).filter(|value| !value.is_null())?;
        let misses = |op: &&&Operation<'_>| write.ret < Some(op.call) && op.observed() == write.observed();
        let later = writes.clone().find(misses)?;
        let shows = |op: &Operation<'_>| seen(op) == Some(value) || (op.outcome() == Outcome::Ok && op.argument()[0] == *value);
        let (write, old) = (call(write), shown(Some(later.observed()?)));
        let text = format!(
            "{write} acknowledged the write of {value} to {key}, but no response shows it: {} still returned {old} as the old value.",
            call(later)
        );
        (!case.related.iter().any(shows)).then_some((LOST_WRITE, text))
    })
}

/// An account that the pages of a Query lack, while the next transactional read has it.
fn omitted_account(case: &Case<'_, '_>, _key: &str) -> Diagnosis {
    let read = case.proof.first().filter(|read| case.anomaly.kind == NIL_BALANCE && is_paged(read))?;
    let all =
        case.related.iter().filter(|op| op.call > read.call && !is_paged(op)).find_map(seen)?.as_object()?;
    let account =
        all.keys().find(|account| seen(read).is_some_and(|balances| balances.get(account).is_none()))?;
    let text =
        format!("A strongly consistent {} did not return account {account} on any of its pages.", call(read));
    Some((names::SKIPPED_ITEM, text))
}

fn omitted(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let is_bulk = |op: &Operation<'_>| is_paged(op) || op.api() == Some("BatchGetItem");
    let read = case.proof.iter().rfind(|op| is_bulk(op) && saw_absence(op))?;
    // The write that created the item saw it absent with good reason.
    if case
        .proof
        .iter()
        .any(|op| saw_absence(op) && !is_bulk(op) && (op.f() == "read" || Some(op.call) > read.ret))
    {
        return None;
    }
    // If the next response about this item alone agrees, the item is really gone.
    let later = &case.related[case.related.partition_point(|op| op.call <= read.call)..];
    let next = later.iter().find(|op| op.outcome() == Outcome::Ok && !is_bulk(op));
    if next.is_some_and(saw_absence) {
        return None;
    }
    let (name, how) = if is_paged(read) {
        (names::SKIPPED_ITEM, "on any of its pages")
    } else {
        (names::MISSING_BATCH_ITEM, "in Responses or UnprocessedKeys")
    };
    let evidence = case.proof.iter().filter_map(|op| {
        let value = |value: Option<&Value>, verb| {
            value.filter(|v| !v.is_null()).map(|v| format!("{} {verb} {v}", call(op)))
        };
        value(written(op), "wrote").or_else(|| value(seen(op), "returned"))
    });
    let evidence = crate::wording::listed(&evidence.collect::<Vec<_>>());
    let text = format!(
        "A strongly consistent {} did not return {key} {how}, and no delete explains that: {evidence}.",
        call(read)
    );
    Some((name, text))
}

fn early_expiry(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let read = case.proof.iter().rfind(|op| saw_absence(op))?;
    case.proof.iter().find_map(|op| Expiry::of(op)).or_else(|| Expiry::of(case.related.first()?))?;
    let before =
        case.related.iter().rev().filter(|op| op.outcome() == Outcome::Ok && op.ret < Some(read.call));
    let mut times = before.filter_map(|write| match Expiry::of(write)? {
        Expiry::Set(time) => Some((write, time)),
        Expiry::Unchanged => None,
    });
    let (write, time) = times.next()?;
    let was_seen = case.related.iter().any(|op| seen(op) == written(write));
    let doubt =
        if was_seen { "" } else { " No response shows that write, so it may have been lost instead." };
    let verb = if write.api() == Some("UpdateItem") { "extended" } else { "set" };
    let text = format!(
        "{} found {key} gone before its expiry time. {} had {verb} that time to {} (Unix seconds), and no client deletes items.{doubt}",
        call(read),
        call(write),
        time?
    );
    case.cite(write);
    Some((names::EARLY_EXPIRY, text))
}

fn lost_increment(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let amount = |op: &Operation<'_>| {
        op.argument().as_i64().filter(|_| op.f() == "add" && op.api() == Some("UpdateItem"))
    };
    case.related.iter().find_map(amount).filter(|_| case.anomaly.kind == NONLINEARIZABLE)?;
    if case.related.iter().filter_map(amount).any(|amount| amount <= 0) {
        return None;
    }
    // The last response must lack it too, or this one was only stale.
    let shortfall = |read: &Operation<'_>| {
        let before =
            case.related.iter().filter(|add| add.outcome() == Outcome::Ok && add.ret < Some(read.call));
        let sum = before.filter_map(amount).fold(0_i64, i64::saturating_add);
        Some((seen(read)?.as_i64()?, sum)).filter(|(found, sum)| found < sum)
    };
    let last = case.related.iter().rfind(|op| seen(op).is_some() && !op.is_eventual())?;
    let (found, sum) = shortfall(last)?;
    let text = format!(
        "UpdateItem lost increments of {key}: the acknowledged ones add up to {sum}, but {} returned {found}. {}",
        call(last),
        case.anomaly.explanation
    );
    Some((names::LOST_INCREMENT, text))
}

fn two_holders(case: &Case<'_, '_>, key: &str) -> Diagnosis {
    let is_holder = |op: &&Operation<'_>| op.f() == "acquire" && op.outcome() == Outcome::Ok;
    case.proof.iter().copied().filter(is_holder).find_map(|second| {
        let releases = case.related.iter().filter(|op| op.f() == "release" && op.outcome() != Outcome::Fail);
        let mut releases = releases.take_while(|release| Some(release.call) < second.ret);
        // Tokens order acquires that overlap.
        let token = |acquire: &Operation<'_>| acquire.result()?.as_u64();
        let is_earlier = |first: &&Operation<'_>| match token(first).zip(token(second)) {
            Some((one, other)) if Some(first.call) < second.ret && one < other => true,
            _ => first.ret < Some(second.call),
        };
        let first = case.related.iter().filter(is_holder).filter(is_earlier).max_by_key(|first| token(first))?;
        let frees = |release: &Operation<'_>| {
            Some(release.argument()) == first.result() || (release.argument().is_null() && release.call > first.call)
        };
        (!releases.any(frees)).then(|| {
            let text = format!(
                "{} acquired the lock at {key} on the condition that it is free, with token {}. {} had acquired it with token \
                 {}, and had not released it.",
                call(second), shown(second.result()), call(first), shown(first.result())
            );
            case.cite(first);
            (names::LOCK_HELD_TWICE, text)
        })
    })
}
