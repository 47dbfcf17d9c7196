//! Diagnoses findings about single items: finds the cause that DynamoDB's API calls reveal, so that the finding can be named
//! after it. The parameter `case` is the finding with its operations. Its *proof* is the operations that show the violation.
//!
//! Each function that `diagnose` lists tests for one cause, which its comment states, and returns `None` unless the finding has
//! that cause. The first that fits wins. An "old image" is the previous state of the item, as a write returns it.

use serde_json::Value;

use super::{Diagnosis, FindingToDiagnose, is_bulk, omission};
use crate::anomaly::{
    ABORTED_READ, LOST_UPDATE, LOST_WRITE, NIL_BALANCE, NONLINEARIZABLE, PHANTOM_VALUE, STALE_IMAGE,
};
use crate::dynamodb::error_class::ErrorClass;
use crate::dynamodb::pagination::is_paged;
use crate::dynamodb::ttl::Expiry;
use crate::finding::facts::diagnosis::{DiagnosisFacts, Rejection, Shortfall};
use crate::history::{Event, Operation, Outcome, TRANSACTION};

pub(super) fn diagnose(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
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
    causes.into_iter().find_map(|cause| cause(case))
}

/// The result of a successful read, or the old image that any other operation returned. Null means that the item was absent.
fn seen<'h>(operation: &Operation<'h>) -> Option<&'h Value> {
    let is_read = operation.f() == "read" && operation.outcome() == Outcome::Ok;
    if is_read { operation.result() } else { operation.observed() }
}

fn saw_absence(operation: &Operation<'_>) -> bool {
    seen(operation).is_some_and(Value::is_null)
}

/// A write that returned its own new value as the old image.
fn new_image(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let returns_itself =
        |op: &&&Operation<'_>| op.written().is_some_and(|new| !new.is_null() && op.observed() == Some(new));
    let write = case.proof.iter().filter(|op| op.outcome() == Outcome::Ok).find(returns_itself)?;
    Some(DiagnosisFacts::NewItemReturned {
        write: (*write).into(),
        key: case.key(),
        value: write.written()?.clone(),
    })
}

/// Explains a register's `phantom-value` as a read of a torn item, whose attributes disagree, or as a Query or Scan that
/// returned an item more than once.
fn malformed_read(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let is_register = case.is(PHANTOM_VALUE) && case.related.iter().any(|op| op.f() == "write");
    // A finding covers every response with its value, and only pages can repeat an item.
    let only_pages_show = |read| case.related.iter().all(|op| is_paged(op) || seen(op) != seen(read));
    case.proof.iter().copied().filter(|_| is_register).find_map(|read| match seen(read)? {
        torn @ Value::Object(_) => {
            Some(DiagnosisFacts::TornItem { read: read.into(), observed: torn.clone() })
        }
        Value::Array(copies) if only_pages_show(read) => Some(DiagnosisFacts::RepeatedItem {
            read: read.into(),
            key: case.key(),
            observed: copies.clone(),
        }),
        _ => None,
    })
}

fn rejection(write: &Operation<'_>) -> Option<Rejection> {
    match write.completion.and_then(Event::error_name).filter(|_| write.outcome() == Outcome::Fail)? {
        "unprocessed" => Some(Rejection::Unprocessed),
        error if ErrorClass::of(error).is_throttling() => Some(Rejection::Throttled),
        "TransactionCanceledException" => Some(Rejection::Cancelled),
        _ => {
            (write.condition_failed() && write.api()? == "TransactWriteItems").then_some(Rejection::Cancelled)
        }
    }
}

/// Explains an `aborted-read` as a write that took effect although it was throttled, cancelled or reported as unprocessed.
fn failed_write(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    if !case.is(ABORTED_READ) {
        return None;
    }
    let has_failed = |op: &&Operation<'_>| op.outcome() == Outcome::Fail && !op.was_never_sent();
    // Amounts are not unique, so sums do not prove which failed transfer or increment was applied.
    let culprit = case.culprit.filter(has_failed).filter(|op| !matches!(op.f(), "transfer" | "add"));
    // Register values are unique, so the value identifies its write.
    let by_value = case.proof.iter().copied().find_map(|read| {
        let value = seen(read)?;
        let writes = case.related.iter().filter(has_failed).filter(|write| write.written() == Some(value));
        Some((read, value, alike(writes.filter(|write| Some(write.call) < read.ret))?))
    });
    if let Some((read, value, write)) = by_value {
        let (rejection, read, observed) = (rejection(write)?, read.into(), value.clone());
        return Some(DiagnosisFacts::RejectedWriteObserved {
            write: case.cite(write),
            rejection,
            read,
            observed,
        });
    }
    // The proof about a transaction includes the one that failed.
    let transactions = case.proof.iter().copied().filter(has_failed).filter(|op| op.f() == TRANSACTION);
    let write = culprit.or_else(|| alike(transactions))?;
    Some(DiagnosisFacts::RejectedWriteApplied { rejection: rejection(write)?, write: case.cite(write) })
}

/// The last of these failed writes, if all were rejected in the same way. Any of them may be the one that was applied.
fn alike<'a, 'h>(writes: impl Iterator<Item = &'a Operation<'h>>) -> Option<&'a Operation<'h>> {
    let writes: Vec<_> = writes.collect();
    writes.last().copied().filter(|last| writes.iter().all(|write| rejection(write) == rejection(last)))
}

/// An acknowledged write of a BatchWriteItem that a later read misses, and that no response shows.
fn lost_batch_write(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let is_batched = |op: &&&Operation<'_>| op.api() == Some("BatchWriteItem") && op.outcome() == Outcome::Ok;
    let write = case.proof.iter().rfind(is_batched)?;
    let value = write.written()?;
    let read = case
        .proof
        .iter()
        .find(|read| write.ret < Some(read.call) && seen(read).is_some_and(|seen| seen != value))?;
    // Absence is not unique, so a delete counts as observed only by operations that began before the read that misses it.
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
        .filter_map(Operation::written)
        .next_back();
    if saw_absence(read) && before.is_some_and(|value| !value.is_null()) {
        return None;
    }
    Some(DiagnosisFacts::UnseenBatchWrite {
        write: (*write).into(),
        value: value.clone(),
        read: (*read).into(),
        observed: seen(read)?.clone(),
    })
}

/// Explains a `stale-image` as a write whose value no response shows, and whose old image a later write returned again. The
/// first write may be lost, and the later old image correct.
fn unapplied_write(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let writes = case.proof.iter().copied().filter(|op| case.is(STALE_IMAGE) && op.outcome() == Outcome::Ok);
    writes.clone().find_map(|write| {
        let value = write.written().filter(|value| !value.is_null() && write.observed().is_some())?;
        let misses = |op: &&Operation<'_>| write.ret < Some(op.call) && op.observed() == write.observed();
        let later = writes.clone().find(misses)?.into();
        let shows = |op: &Operation<'_>| {
            seen(op) == Some(value) || (op.outcome() == Outcome::Ok && op.argument()[0] == *value)
        };
        (!case.related.iter().any(shows)).then(|| DiagnosisFacts::UnseenWrite {
            write: write.into(),
            value: value.clone(),
            later,
        })
    })
}

/// Explains a `nil-balance` as a bank account that a Query or Scan left out, although the next read of another kind has it.
fn omitted_account(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let read = case.proof.first().filter(|read| case.is(NIL_BALANCE) && is_paged(read))?;
    let all =
        case.related.iter().filter(|op| op.call > read.call && !is_paged(op)).find_map(seen)?.as_object()?;
    let account =
        all.keys().find(|account| seen(read).is_some_and(|balances| balances.get(account).is_none()))?;
    Some(DiagnosisFacts::SkippedAccount { read: (*read).into(), account: account.clone() })
}

/// A Query, Scan or BatchGetItem that left out an item which exists. `None` if a single-item response confirms the absence.
fn omitted(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let read = case.proof.iter().rfind(|op| is_bulk(op) && saw_absence(op))?;
    // The write that created the item was right to find it absent.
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
    Some(omission(read, case.key()))
}

/// An item that TTL deleted too early: it had an expiry time, a response of the proof found it absent, and it was not seen again.
fn early_expiry(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let read = case.proof.iter().rfind(|op| saw_absence(op))?;
    case.proof.iter().find_map(|op| Expiry::of(op)).or_else(|| Expiry::of(case.related.first()?))?;
    let before =
        case.related.iter().rev().filter(|op| op.outcome() == Outcome::Ok && op.ret < Some(read.call));
    let mut times = before.filter_map(|write| match Expiry::of(write)? {
        Expiry::Set(time) => Some((write, time)),
        Expiry::Unchanged => None,
    });
    let (write, time) = times.next()?;
    let shows = |op: &Operation<'_>| seen(op) == write.written();
    // An item that is seen again did not expire.
    if case.related.iter().any(|op| read.ret < Some(op.call) && shows(op)) {
        return None;
    }
    let (expiry, was_observed) = (time?, case.related.iter().any(shows));
    Some(DiagnosisFacts::EarlyExpiry { write: case.cite(write), expiry, read: (*read).into(), was_observed })
}

fn lost_increment(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    case.related.iter().find_map(increment)?;

    let shortfall = final_shortfall(case);
    if case.is(LOST_WRITE) {
        return Some(DiagnosisFacts::LostIncrement { shortfall });
    }

    // The last response must also lack increments. Otherwise the wrong response was only stale.
    let may_be_loss = case.is(NONLINEARIZABLE) || case.is(LOST_UPDATE) || case.is_stale();
    let is_loss =
        may_be_loss && shortfall.is_some() && !case.proof.iter().any(|read| is_too_high(case, read));
    is_loss.then_some(DiagnosisFacts::LostIncrement { shortfall })
}

/// The amount of an `add` operation that was sent as an UpdateItem. `None` for any other operation.
fn increment(operation: &Operation<'_>) -> Option<i64> {
    operation.argument().as_i64().filter(|_| operation.f() == "add" && operation.api() == Some("UpdateItem"))
}

fn sum_of_increments(case: &FindingToDiagnose<'_, '_>, counts: impl Fn(&Operation<'_>) -> bool) -> i64 {
    case.related.iter().filter(|add| counts(add)).filter_map(increment).fold(0, i64::saturating_add)
}

/// The counter's last strongly consistent read, with its value and the sum of the increments acknowledged before it. `None`
/// unless the value is below that sum. `None` also if an increment is not positive, because the sum is then no lower bound.
fn final_shortfall(case: &FindingToDiagnose<'_, '_>) -> Option<Shortfall> {
    if case.related.iter().filter_map(increment).any(|amount| amount <= 0) {
        return None;
    }

    let read = case.related.iter().rfind(|op| seen(op).is_some() && !op.is_eventual())?;
    let expected = sum_of_increments(case, |add| add.outcome() == Outcome::Ok && add.ret < Some(read.call));
    let observed = seen(read)?.as_i64()?;
    (observed < expected).then(|| Shortfall { read: read.into(), expected, observed })
}

/// Whether the counter value in `read` exceeds the sum of all increments that did not fail and began before it completed.
fn is_too_high(case: &FindingToDiagnose<'_, '_>, read: &Operation<'_>) -> bool {
    let Some(observed) = seen(read).and_then(Value::as_i64) else { return false };
    observed > sum_of_increments(case, |add| add.outcome() != Outcome::Fail && Some(add.call) < read.ret)
}

/// A lock that was granted again, although no release can have freed the previous grant.
fn two_holders(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    for second in case.proof.iter().copied().filter(|op| is_grant(op)) {
        let earlier = case.related.iter().filter(|op| is_grant(op) && is_granted_before(op, second));
        let Some(first) = earlier.max_by_key(|first| token(first)) else { continue };

        let releases = case.related.iter().filter(|op| op.f() == "release" && op.outcome() != Outcome::Fail);
        let mut in_time = releases.take_while(|release| Some(release.call) < second.ret);
        if in_time.any(|release| may_free(release, first)) {
            continue;
        }

        return Some(DiagnosisFacts::LockHeldTwice {
            first: case.cite(first),
            first_token: first.result().cloned().unwrap_or_default(),
            second: second.into(),
            second_token: second.result().cloned().unwrap_or_default(),
        });
    }
    None
}

fn is_grant(operation: &Operation<'_>) -> bool {
    operation.f() == "acquire" && operation.outcome() == Outcome::Ok
}

fn token(grant: &Operation<'_>) -> Option<u64> {
    grant.result()?.as_u64()
}

/// Whether the lock was granted to `first` before `second`: in real time or, if the two overlap, by their fencing tokens.
fn is_granted_before(first: &Operation<'_>, second: &Operation<'_>) -> bool {
    let has_lower_token = token(first).zip(token(second)).is_some_and(|(one, other)| one < other);
    first.ret < Some(second.call) || (has_lower_token && Some(first.call) < second.ret)
}

/// Whether `release` may have freed `grant`: it names the grant's token, or has no token and was invoked after the grant was.
fn may_free(release: &Operation<'_>, grant: &Operation<'_>) -> bool {
    Some(release.argument()) == grant.result() || (release.argument().is_null() && release.call > grant.call)
}
