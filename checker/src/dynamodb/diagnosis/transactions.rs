//! Diagnoses findings about transactions: finds the cause that DynamoDB's API calls reveal, so that the finding can be named
//! after it.
//!
//! The parameter `case` is the finding with its operations. A finding's *proof* is the operations that show the violation. A
//! *step* is one read or write of a transaction. A read *misses* a write if it returns an older state. A *ring* is
//! a list of which reads record only the length and the last elements.
//!
//! Each function that `diagnose` lists tests for one cause, which its comment states, and returns `None` unless the finding has
//! that cause. The first that fits wins.

use serde_json::Value;

use super::{Diagnosis, FindingToDiagnose, is_bulk, omission};
use crate::anomaly::{DOUBLE_APPLY, DUPLICATE_ELEMENT, DependencyKind, LOST_WRITE};
use crate::dynamodb::call::Calls;
use crate::dynamodb::pagination::is_paged;
use crate::finding::facts::diagnosis::DiagnosisFacts;
use crate::history::{Operation, Outcome, TRANSACTION, elements};

const WRITE: Option<&str> = Some("TransactWriteItems");

/// The number of transactions after a write that are searched for reads that miss it. Each may cost a pass over the history.
const LATER: usize = 2000;

pub(super) fn diagnose(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let causes = [single_item, applied_twice, used_token, unapplied_write, ignored_check];
    causes
        .into_iter()
        .filter(|_| case.proof.iter().all(|op| op.f() == TRANSACTION))
        .find_map(|cause| cause(case))
}

fn steps<'h>(transaction: &Operation<'h>) -> &'h [Value] {
    elements(transaction.result().unwrap_or(transaction.argument()))
}

/// The value that a committed transaction first read of a key.
fn read_of<'h>(transaction: &Operation<'h>, key: &Value) -> Option<&'h Value> {
    let read = steps(transaction).iter().find(|step| step[0] == "r" && step[1] == *key)?;
    (transaction.outcome() == Outcome::Ok).then(|| &read[2])
}

/// The value that a transaction last writes or appends to a key.
fn write_of<'h>(transaction: &Operation<'h>, key: &Value) -> Option<&'h Value> {
    steps(transaction).iter().rfind(|step| step[0] != "r" && step[1] == *key).map(|step| &step[2])
}

/// A wrong response about one item, recorded as a transaction of its own: a PutItem that returned its new value as the old one,
/// a Query, Scan or BatchGetItem that left the item out, or a Query or Scan that repeated it.
fn single_item(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    case.proof.iter().copied().filter(|op| op.outcome() == Outcome::Ok).find_map(|op| match steps(op) {
        [read, write] if op.api() == Some("PutItem") && read[2] == write[2] => {
            Some(DiagnosisFacts::NewItemReturned {
                write: op.into(),
                key: write[1].clone(),
                value: write[2].clone(),
            })
        }
        [read] if is_bulk(op) && read[2].is_null() => {
            // If the next response to another kind of read agrees, the item is really gone.
            let mut later = case.related.iter().filter(|other| other.call > op.call && !is_bulk(other));
            let next = later.find_map(|other| read_of(other, &read[1]));
            (!next.is_some_and(Value::is_null)).then(|| omission(op, read[1].clone()))
        }
        [read] if is_paged(op) => {
            let observed = read[2].as_array()?.clone();
            Some(DiagnosisFacts::RepeatedItem { read: op.into(), key: read[1].clone(), observed })
        }
        _ => None,
    })
}

/// A TransactWriteItems that took effect twice: reads show an element that it appended at two positions of a list.
fn applied_twice(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    // Each element that the proof read, with its list and position. A read of a ring shows only the end of its list.
    let mut found = Vec::new();
    for read in case.proof.iter().filter(|_| case.is(DUPLICATE_ELEMENT) || case.is(DOUBLE_APPLY)) {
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
        let steps = op.lazy_argument().to_value();
        elements(&steps).iter().any(|step| step[0] == "append" && step[1] == *list && step[2] == *element)
    };
    let earlier = &case.related[..case.related.partition_point(|op| Some(op.call) < read.ret)];
    let write = earlier.iter().rfind(appends).filter(|write| write.api() == WRITE)?;
    let requests = Calls::of(write).and_then(Result::ok).map(|calls| calls.list).unwrap_or_default();
    let first = requests.first().map_or(&Value::Null, |first| &first.request);
    Some(DiagnosisFacts::TokenAppliedTwice {
        write: case.cite(write),
        token: first["ClientRequestToken"].as_str().map(str::to_owned),
        requests: requests.iter().filter(|one| one.request == *first).count().max(1),
        key: list.clone(),
        element: element.clone(),
        read: (*read).into(),
        positions: positions.into(),
    })
}

fn used_token(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let write = case.proof.iter().find(|op| op.via() == Some("used-token") && op.outcome() == Outcome::Ok)?;
    Some(DiagnosisFacts::TokenReused { write: (*write).into() })
}

/// An acknowledged write that a later transaction of the proof missed, and that no other transaction ever read. `None` for a
/// `lost-write` of the whole transaction, which needs no further explanation.
fn unapplied_write(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    let committed = || case.proof.iter().copied().filter(|op| op.outcome() == Outcome::Ok);
    committed().find_map(|write| {
        let is_seen = |step: &&Value| {
            let shows = |read: &Value| {
                let list = elements(read[2].get("last").unwrap_or(&read[2]));
                read[0] == "r" && read[1] == step[1] && (read[2] == step[2] || list.contains(&step[2]))
            };
            let others =
                case.related.iter().filter(|op| op.ret > Some(write.call) && op.index != write.index);
            others.filter(|op| op.outcome() == Outcome::Ok).flat_map(steps).any(shows)
        };
        let (seen, unseen): (Vec<_>, Vec<_>) =
            steps(write).iter().filter(|step| step[0] != "r").partition(is_seen);
        let (lost, read) = unseen
            .into_iter()
            .find_map(|step| Some((step, committed().find(|read| misses(case, read, write, step))?)))?;
        // The general name and sentence already say that all of it was lost.
        (!seen.is_empty() || !case.is(LOST_WRITE)).then(|| DiagnosisFacts::UnseenTransactionWrite {
            write: write.into(),
            key: lost[1].clone(),
            value: lost[2].clone(),
            read: read.into(),
            applied_key: seen.first().map(|step| step[1].clone()),
            is_permanent: case.is(LOST_WRITE) || (!case.is_stale() && is_permanent(case, write, lost)),
        })
    })
}

/// Whether `read` began after `write` completed, and still returned the state from before `step`. The caller must pass
/// a step of `write` whose value no response shows.
fn misses(
    case: &FindingToDiagnose<'_, '_>,
    read: &Operation<'_>,
    write: &Operation<'_>,
    step: &Value,
) -> bool {
    let key = &step[1];
    let Some(value) = read_of(read, key).filter(|_| write.ret < Some(read.call)) else { return false };
    let is_in_proof = case.anomaly.dependencies.iter().any(|edge| {
        let is_on_key = edge.key.as_ref().is_some_and(|of| *key == *of);
        edge.kind == DependencyKind::Anti
            && (edge.before, edge.after) == (read.index, write.index)
            && is_on_key
    });
    if step[0] == "append" {
        // A read of a ring shows only the end of its list.
        return is_in_proof
            || value["length"].as_u64().is_none_or(|all| all <= elements(&value["last"]).len() as u64);
    }
    let is_older = |other: &Operation<'_>| {
        other.outcome() == Outcome::Ok && other.ret < Some(write.call) && write_of(other, key) == Some(value)
    };
    is_in_proof || value.is_null() || read_of(write, key) == Some(value) || case.related.iter().any(is_older)
}

/// Whether a stale read cannot explain why a step is never observed: a later write built on the older value, or two reads
/// missed the step and nothing overwrote it.
fn is_permanent(case: &FindingToDiagnose<'_, '_>, write: &Operation<'_>, step: &Value) -> bool {
    let later = &case.related[case.related.partition_point(|op| op.call <= write.call)..];
    let missed: Vec<_> =
        later.iter().take(LATER).filter(|read| misses(case, read, write, step)).take(2).collect();
    let overwrites = |op: &Operation<'_>| {
        step[0] != "append" && op.outcome() != Outcome::Fail && write_of(op, &step[1]).is_some()
    };
    missed.iter().any(|read| overwrites(read)) || (missed.len() > 1 && !later.iter().any(overwrites))
}

/// A cycle in which every missed write was missed by a ConditionCheck: a writing transaction's read of a key that it does not write.
fn ignored_check(case: &FindingToDiagnose<'_, '_>) -> Diagnosis {
    // A ConditionCheck is right to miss a write that was lost.
    if case.is(LOST_WRITE) {
        return None;
    }
    let missed = case.anomaly.dependencies.iter().filter(|edge| edge.kind == DependencyKind::Anti);
    let checks = missed.map(|edge| {
        let (transaction, key) = (case.proof.iter().find(|op| op.index == edge.before)?, edge.key.as_ref()?);
        let only_reads = steps(transaction).iter().all(|step| step[1] != *key || step[0] == "r");
        (transaction.api() == WRITE && only_reads).then_some((transaction, key))
    });
    let (transaction, key) = *checks.collect::<Option<Vec<_>>>()?.first()?;
    Some(DiagnosisFacts::ConditionCheckIgnored {
        transaction: (*transaction).into(),
        key: serde_json::json!(key),
    })
}
