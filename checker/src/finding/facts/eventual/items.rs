//! Sentences about whole items: their final state, deletes, timestamps and siblings.

use super::phrases::Phrases;
use super::{Basis, State, Timestamp};
use crate::finding::op::Op;

pub(super) const MUST_CONVERGE: &str =
    "Once writes have stopped and faults are healed, all replicas must agree.";

pub(super) fn diverged(text: &Phrases<'_, '_, '_>, first: &State, second: &State) -> String {
    format!("two final reads disagree: {}, but {}. {MUST_CONVERGE}", text.state(first), text.state(second))
}

pub(super) fn lost_write(text: &Phrases<'_, '_, '_>, write: &State, observed: &State) -> String {
    format!(
        "{}, but the last final reads do not reflect that: {}. No other write can have replaced it, so it is lost.",
        text.state(write),
        text.state(observed)
    )
}

pub(super) fn resurrected(
    text: &Phrases<'_, '_, '_>,
    write: Option<Op>,
    delete: Op,
    observed: &State,
    basis: Basis,
) -> String {
    let (delete, read) = (text.clause(delete), text.state(observed));
    let deleted = match write {
        Some(op) => {
            let write = text.state(&State { op, value: observed.value.clone(), versions: Vec::new() });
            format!("{write}, and {delete}, which removed that value")
        }
        None => delete,
    };
    let back = if write.is_some() { "the value" } else { "a version that the delete had removed" };
    match basis {
        Basis::Context => format!(
            "{deleted}. Yet {back} is back: {read}, in a response whose causal context includes the delete."
        ),
        Basis::FinalReads => format!("{deleted}. Yet {back} is back in every final read: {read}."),
    }
}

pub(super) fn lower_timestamp_won(
    text: &Phrases<'_, '_, '_>,
    (write, expected): (&State, &Timestamp),
    (read, observed): (&State, Option<&Timestamp>),
    basis: Basis,
) -> String {
    let timestamp = |stamp: &Timestamp| format!("timestamp {} of {}", stamp.ns, stamp.node);
    let lower = observed.map_or_else(String::new, |stamp| format!(" with the lower {}", timestamp(stamp)));
    let why = match basis {
        Basis::Context => "in a response whose causal context includes that write",
        Basis::FinalReads => "and no final read has a higher timestamp",
    };
    format!(
        "{} with {}, but {}{lower}, {why}. Last-writer-wins must keep the highest timestamp.",
        text.clause(write.op),
        timestamp(expected),
        text.clause(read.op)
    )
}

pub(super) fn version_reused(text: &Phrases<'_, '_, '_>, first: Op, second: Op, version: &str) -> String {
    format!(
        "{} and {}, and both were given version {version}. Replicas cannot tell them apart, so they cannot keep both.",
        text.clause(first),
        text.clause(second)
    )
}

pub(super) fn sibling_lost(text: &Phrases<'_, '_, '_>, write: &State, observed: &State) -> String {
    format!(
        "{}, but {}, in a response whose causal context includes that write. Nothing in the response can have replaced \
         the write, so it should have been a sibling.",
        text.state(write),
        text.state(observed)
    )
}

pub(super) fn false_conflict(
    text: &Phrases<'_, '_, '_>,
    write: &State,
    replaced: &str,
    observed: &State,
) -> String {
    format!(
        "{}, which replaced version {replaced}, but {}. Only concurrent writes may be siblings.",
        text.state(write),
        text.state(observed)
    )
}

pub(super) fn unresolved_siblings(
    text: &Phrases<'_, '_, '_>,
    conflict: &State,
    write: &State,
    replaced: &str,
    observed: &State,
) -> String {
    format!(
        "{}, and then {}, which reconciled version {replaced} with a sibling. Yet a final read still has that version: {}.",
        text.state(conflict),
        text.state(write),
        text.state(observed)
    )
}
