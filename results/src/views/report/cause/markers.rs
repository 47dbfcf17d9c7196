//! The events around a finding, shown between the log lines. Lines are chosen by their distance from these markers.

use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;

use crate::analysis::finding_context::{Occurrence, Situation, of_partition, title};
use crate::files::contents::Contents;
use crate::text::narrative::Step;
use crate::text::words::displayed;

const OPERATIONS_MAX: usize = 8;
/// The most markers of faults, leaders and crashes.
const EVENTS_MAX: usize = 24;
/// An operation that took longer than this gets a second marker at its completion.
const SLOW_NS: u64 = 100_000_000;
const SENTENCE_CHARS_MAX: usize = 200;

#[derive(Debug)]
pub(super) struct Marker {
    pub(super) ns: u64,
    /// `operation`, `fault`, `leader`, `crash` or `recovery`.
    pub(super) kind: &'static str,
    pub(super) text: String,
    /// The index of the operation's invocation.
    pub(super) op: Option<u64>,
}

fn marker(ns: u64, kind: &'static str, text: &str) -> Marker {
    Marker { ns, kind, text: displayed(text, SENTENCE_CHARS_MAX), op: None }
}

/// The markers of a finding in time order, and how many were left out for the limits on their number. They are the finding's
/// own operations or recovery times up to `to`, and the nearest faults, leader changes and crashes in `from..=to`, ns.
pub(super) fn markers(
    contents: &Contents<'_>,
    situation: &Situation<'_>,
    (from, to): (u64, u64),
) -> (Vec<Marker>, usize) {
    let (mut markers, mut omitted) = match &situation.occurrence {
        Occurrence::Operations(steps) => (operations(steps), steps.len().saturating_sub(OPERATIONS_MAX)),
        Occurrence::Recovery(miss) => {
            let heal = marker(miss.healed_ns, "recovery", "all faults are healed");
            let deadline = marker(miss.healed_ns + miss.allowed_ns, "recovery", "the deadline passes");
            let late =
                miss.recovered_ns.map(|ns| marker(ns, "recovery", &format!("{} serves again", miss.node)));
            ([heal, deadline].into_iter().chain(late).collect(), 0)
        }
        Occurrence::FinalReads => (vec![marker(situation.span.0, "recovery", "the final reads begin")], 0),
        Occurrence::Crash(_) => (Vec::new(), 0),
    };
    markers.retain(|marker| marker.ns <= to);
    let mut events = events(contents, situation);
    events.retain(|event| (from..=to).contains(&event.ns));
    let own: Vec<u64> = markers.iter().map(|marker| marker.ns).chain([situation.span.0]).collect();
    events.sort_by_cached_key(|event| own.iter().map(|ns| ns.abs_diff(event.ns)).min());
    omitted += events.len().saturating_sub(EVENTS_MAX);
    markers.extend(events.into_iter().take(EVENTS_MAX));
    markers.index_sort_by_key(|marker| marker.ns);
    (markers, omitted)
}

/// Markers for at most `OPERATIONS_MAX` operations. Those that prove the anomaly take priority over context, then those
/// nearest to either end of `steps`. A slow operation gets a second marker at its completion.
fn operations(steps: &[Step<'_>]) -> Vec<Marker> {
    // A carried write happened in an earlier window, so it has no place on this axis.
    let mut ranked: Vec<_> =
        steps.iter().enumerate().filter(|(_, step)| step.op.carried().is_none()).collect();
    ranked.index_sort_by_key(|(at, step)| (!step.proof, (*at).min(steps.len() - 1 - at)));
    ranked.truncate(OPERATIONS_MAX);
    ranked.index_sort_by_key(|(at, _)| *at);
    let mut markers = Vec::new();
    for (_, step) in ranked {
        let (op, start) = (Some(step.op.invocation.index), step.op.start_ns());
        markers.push(Marker { op, ..marker(start, "operation", &step.sentence()) });
        if let Some(end) = step.op.end_ns().filter(|end| end.saturating_sub(start) > SLOW_NS) {
            let text = format!("completes: {}", step.op.outcome().name());
            markers.push(Marker { op, ..marker(end, "operation", &text) });
        }
    }
    markers
}

fn events(contents: &Contents<'_>, situation: &Situation<'_>) -> Vec<Marker> {
    let mut events = Vec::new();
    for fault in contents.faults() {
        // A fault that was never healed ends outside every window.
        let Some((from, to)) = fault.window(u64::MAX) else { continue };
        if from == to {
            events.push(marker(from, "fault", &title(fault)));
        } else {
            events.push(marker(from, "fault", &format!("{} begins", title(fault))));
            events.push(marker(to, "fault", &format!("{} ends", title(fault))));
        }
    }
    let partitions: BTreeSet<_> = situation.leadership.iter().map(|l| l.partition).collect_tree();
    for tenure in contents.leaders.iter().filter(|tenure| partitions.contains(tenure.partition.as_str())) {
        let (node, object) = (&tenure.node, of_partition(" ", &tenure.partition));
        events.push(marker(tenure.from_ns, "leader", &format!("{node} claims to lead{object}")));
        if tenure.to_ns < situation.end_ns {
            events.push(marker(
                tenure.to_ns,
                "leader",
                &format!("{node} is no longer known to lead{object}"),
            ));
        }
    }
    for crash in contents.crashes() {
        events.push(marker(crash.at_ns, "crash", &format!("{} has crashed", crash.node)));
    }
    events
}
