//! Causes of findings about transactions.

use serde_json::Value;

use super::{Case, Diagnosis};
use crate::anomaly::dynamodb as names;
use crate::anomaly::{DUPLICATE_ELEMENT, DependencyKind, LOST_WRITE};
use crate::dynamodb::call::{Calls, elements};
use crate::dynamodb::pagination::is_paged;
use crate::history::{Operation, Outcome, TRANSACTION};
use crate::wording::call;

const WRITE: Option<&str> = Some("TransactWriteItems");

pub(super) fn diagnose(case: &Case<'_, '_>) -> Diagnosis {
    let causes = [single_item, applied_twice, used_token, unapplied_write, ignored_check];
    causes
        .into_iter()
        .filter(|_| case.proof.iter().all(|op| op.f() == TRANSACTION))
        .find_map(|cause| cause(case))
}

fn steps<'h>(transaction: &Operation<'h>) -> &'h [Value] {
    elements(transaction.result().unwrap_or(transaction.argument()))
}

/// A wrong response about one item, which this model records as a transaction of its own.
fn single_item(case: &Case<'_, '_>) -> Diagnosis {
    case.proof.iter().filter(|op| op.outcome() == Outcome::Ok).find_map(|op| {
        let (name, what) = match steps(op) {
            [read, write] if op.api() == Some("PutItem") && read[2] == write[2] => {
                (names::WRONG_RETURN_VALUES, "returned the new item for ReturnValues ALL_OLD")
            }
            [read] if is_paged(op) && read[2].is_null() => {
                (names::SKIPPED_ITEM, "left out an item that existed")
            }
            [read] if is_paged(op) && read[2].is_array() => {
                (names::REPEATED_ITEM, "returned an item more than once")
            }
            [read] if op.api() == Some("BatchGetItem") && read[2].is_null() => {
                (names::MISSING_BATCH_ITEM, "left out an item that existed")
            }
            _ => return None,
        };
        Some((name, format!("{} {what}, at key {}. {}", call(op), steps(op)[0][1], case.anomaly.explanation)))
    })
}

fn applied_twice(case: &Case<'_, '_>) -> Diagnosis {
    // Each element that the proof read, with its list and position. A read of a ring shows only the end of its list.
    let mut found = Vec::new();
    for read in case.proof.iter().filter(|_| case.anomaly.kind == DUPLICATE_ELEMENT) {
        for step in steps(read).iter().filter(|step| step[0] == "r") {
            let list = elements(step[2].get("last").unwrap_or(&step[2]));
            let skipped = step[2]["length"].as_u64().unwrap_or(0).saturating_sub(list.len() as u64);
            found.extend(
                list.iter().zip(skipped + 1..).map(|(element, position)| (&step[1], element, position, read)),
            );
        }
    }
    let mut first_seen = rustc_hash::FxHashMap::default();
    let (list, element, positions, read) =
        found.into_iter().find_map(|(list, element, position, read)| {
            let first = *first_seen.entry((list, element)).or_insert(position);
            (first != position).then(|| (list, element, [first.min(position), first.max(position)], read))
        })?;
    let appends = |op: &&Operation<'_>| {
        let steps = op.argument_told().to_value();
        elements(&steps).iter().any(|step| step[0] == "append" && step[1] == *list && step[2] == *element)
    };
    let earlier = &case.related[..case.related.partition_point(|op| Some(op.call) < read.ret)];
    let write = earlier.iter().rfind(appends).filter(|write| write.api() == WRITE)?;
    let requests = Calls::of(write).and_then(Result::ok).map(|calls| calls.list).unwrap_or_default();
    let sent = match requests.iter().filter(|one| one.request == requests[0].request).count() {
        0 | 1 => "had a ClientRequestToken".to_owned(),
        times => format!(
            "was sent {times} times with ClientRequestToken {}",
            requests[0].request["ClientRequestToken"]
        ),
    };
    let text = format!(
        "{} {sent}, and was applied twice. It appends {element} to list {list} once, but {} found that element at positions {} and {}.",
        call(write),
        call(read),
        positions[0],
        positions[1]
    );
    case.cite(write);
    Some((names::TOKEN_APPLIED_TWICE, text))
}

fn used_token(case: &Case<'_, '_>) -> Diagnosis {
    let write = case.proof.iter().find(|op| op.via() == Some("used-token") && op.outcome() == Outcome::Ok)?;
    let text = format!(
        "{} reused the ClientRequestToken of a different transaction, and was acknowledged. {}",
        call(write),
        case.anomaly.explanation
    );
    Some((names::TOKEN_MISMATCH_ACCEPTED, text))
}

/// An acknowledged write that a later transaction of the proof missed, and that no other transaction ever read.
fn unapplied_write(case: &Case<'_, '_>) -> Diagnosis {
    let committed = || case.proof.iter().filter(|op| op.outcome() == Outcome::Ok);
    committed().find_map(|write| {
        let is_seen = |step: &&Value| {
            let shows = |read: &Value| {
                let list = elements(read[2].get("last").unwrap_or(&read[2]));
                read[0] == "r" && read[1] == step[1] && (read[2] == step[2] || list.contains(&step[2]))
            };
            let others = case.related.iter().filter(|op| op.ret > Some(write.call) && op.index != write.index);
            others.filter(|op| op.outcome() == Outcome::Ok).flat_map(steps).any(shows)
        };
        let (seen, unseen): (Vec<_>, Vec<_>) = steps(write).iter().filter(|step| step[0] != "r").partition(is_seen);
        let (lost, reader) = unseen.into_iter().find_map(|step| {
            let reads_key = |op: &Operation<'_>| steps(op).iter().any(|read| read[0] == "r" && read[1] == step[1]);
            Some((step, committed().find(|op| write.ret < Some(op.call) && reads_key(op))?))
        })?;
        let (name, rest) = match seen.first() {
            Some(applied) => (names::PARTIAL_TRANSACTION, format!(" Its write to key {} was applied.", applied[1])),
            None => (LOST_WRITE, String::new()),
        };
        let text = format!(
            "{} acknowledged the write of {} to key {}, but {} missed it, and no other response shows it.{rest} {}",
            call(write), lost[2], lost[1], call(reader), case.anomaly.explanation
        );
        Some((name, text))
    })
}

/// A cycle in which every missed write was missed by a ConditionCheck: a writing transaction's read of a key that it does not write.
fn ignored_check(case: &Case<'_, '_>) -> Diagnosis {
    let missed = case.anomaly.dependencies.iter().filter(|edge| edge.kind == DependencyKind::Anti);
    let checks = missed.map(|edge| {
        let (transaction, key) = (case.proof.iter().find(|op| op.index == edge.before)?, edge.key.as_ref()?);
        let only_reads = steps(transaction).iter().all(|step| step[1] != *key || step[0] == "r");
        (transaction.api() == WRITE && only_reads).then_some((transaction, key))
    });
    let (transaction, key) = *checks.collect::<Option<Vec<_>>>()?.first()?;
    let text = format!(
        "{} committed, but in no serial order do all ConditionChecks hold, such as its own on key {key}. {}",
        call(transaction),
        case.anomaly.explanation
    );
    Some((names::CONDITION_CHECK_IGNORED, text))
}
