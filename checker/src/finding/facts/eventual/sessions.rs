//! Sentences about what clients experience: session guarantees, causality, staleness and availability.

use super::phrases::Phrases;
use super::{CausalLink, CausalStep, State};
use crate::finding::op::Op;
use crate::finding::wording::{seconds, shown};

/// How a response falls short of an earlier write or read.
fn lacks(text: &Phrases<'_, '_, '_>, earlier: &State, missing: Option<&str>, observed: &State) -> String {
    let what = if text.is_read(earlier.op) { "what the first read returned" } else { "the first write" };
    match missing {
        Some(version) => format!("which does not include version {version}"),
        None if text.is_read(observed.op) => format!("which is older than {what}"),
        None => format!("which the store ordered before {what}"),
    }
}

pub(super) fn own_operation_missed(
    text: &Phrases<'_, '_, '_>,
    earlier: &State,
    missing: Option<&str>,
    observed: &State,
) -> String {
    let rule = match (text.is_read(earlier.op), text.is_read(observed.op)) {
        (false, true) => "A client must see its own writes",
        (true, true) => "A client's reads must not go back in time",
        (false, false) => "A client's writes must apply in the order in which it made them",
        (true, false) => "A client's writes must follow what it has read",
    };
    let lacks = lacks(text, earlier, missing, observed);
    format!("{}, and then {}, {lacks}. {rule}.", text.state(earlier), text.state(observed))
}

pub(super) fn predecessor_missed(
    text: &Phrases<'_, '_, '_>,
    [earlier, write, sighting, observed]: [&State; 4],
    missing: Option<&str>,
) -> String {
    let seen = if sighting.op == observed.op {
        format!("{}, which includes the latter but", text.state(observed))
    } else {
        format!("{}, which includes the latter, and then {},", text.state(sighting), text.state(observed))
    };
    let lacks = lacks(text, earlier, missing, observed);
    let lacks = if sighting.op == observed.op { lacks.trim_start_matches("which ") } else { &lacks };
    let verb = if text.is_read(earlier.op) { "read" } else { "written" };
    format!(
        "{}, and then {}. Then {seen} {lacks}. A client that sees a write must also see what the writer had {verb} before.",
        text.state(earlier),
        text.state(write)
    )
}

/// A chain of causes, from its first operation on.
fn chain(text: &Phrases<'_, '_, '_>, steps: &[CausalStep]) -> String {
    let step = |step: &CausalStep| {
        let link = match step.link {
            None => "",
            Some(CausalLink::Session) => "; then ",
            Some(CausalLink::Read) => "; seeing that, ",
            Some(CausalLink::Version) => "; replacing that, ",
        };
        format!("{link}{}", text.state(&step.state))
    };
    steps.iter().map(step).collect()
}

pub(super) fn cause_missed(text: &Phrases<'_, '_, '_>, steps: &[CausalStep]) -> String {
    let is_read = steps.first().is_some_and(|first| text.is_read(first.state.op));
    format!(
        "{}. Each of these operations causally precedes the next, but the last does not reflect what the first {}.",
        chain(text, steps),
        if is_read { "read" } else { "wrote" }
    )
}

pub(super) fn causal_cycle(text: &Phrases<'_, '_, '_>, steps: &[CausalStep]) -> String {
    format!(
        "{}. Each of these operations precedes the next, but the store orders the last version before the first, which \
         makes a cycle.",
        chain(text, steps)
    )
}

pub(super) fn unwritten_value(text: &Phrases<'_, '_, '_>, write: Option<Op>, observed: &State) -> String {
    let value = shown(observed.value.as_ref());
    format!("{}, but {}.", text.state(observed), text.unwritten(&value, "wrote", write))
}

/// A duration: `3.000 ms`, or `12.500 s`.
fn duration(ns: u64) -> String {
    let milliseconds = ns / 1_000_000;
    if milliseconds < 10_000 { format!("{milliseconds}.{:03} ms", ns / 1_000 % 1_000) } else { seconds(ns) }
}

pub(super) fn too_stale(
    text: &Phrases<'_, '_, '_>,
    write: &State,
    observed: &State,
    versions_behind: u64,
    [behind_ns, bound_ns]: [u64; 2],
) -> String {
    format!(
        "{}, but {}, which is {versions_behind} {} behind. That read began {} after the write was acknowledged, and the \
         bound is {}.",
        text.state(write),
        text.state(observed),
        if versions_behind == 1 { "version" } else { "versions" },
        duration(behind_ns),
        duration(bound_ns)
    )
}

pub(super) fn unavailable(
    side: &str,
    partition_ns: u64,
    [served, requests]: [u64; 2],
    required: f64,
    writes_only: bool,
) -> String {
    format!(
        "during the partition that began at {}, the side {side} served {served} of {requests} {} ({:.1} %), below the \
         required {:.1} %.",
        seconds(partition_ns),
        if writes_only { "writes" } else { "operations" },
        100.0 * served as f64 / requests as f64,
        100.0 * required
    )
}
