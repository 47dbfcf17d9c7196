//! The kills, power losses and failed syncs that came before a finding, and the disk calls at which they struck.
//!
//! Here a *crash* is such a fault, if it killed a node or lost its data. A `Crash` is a node's unexpected exit.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::details::Details;
use growler_checker::history::POLL;
use growler_plan::FaultEntry;

use super::RECENT_NS;
use super::moment::element_reads;
use crate::files::contents::Contents;
use crate::text::narrative::Step;
use crate::text::words::{displayed, join_and, seconds};
use crate::verdict::Crash;

const NAMED_MAX: usize = 3;
const CHARS_MAX: usize = 200;

/// The crashes between the last observation of the right state and the wrong response of a finding whose operations are `steps`.
/// If there are none, the last one or two that ended at most `RECENT_NS` before the first step.
pub(super) fn before_response<'a>(
    contents: &'a Contents<'a>,
    details: &Details,
    steps: &[Step<'_>],
) -> Vec<&'a FaultEntry> {
    let Some((right_ns, wrong_ns)) = turning_point(contents, details, steps) else { return Vec::new() };
    let first_ns = steps.iter().map(|step| step.op.start_ns()).min().unwrap_or(0);

    let crashes = crashes_until(contents.faults(), wrong_ns, has_hit_any);
    between_or_last(crashes, right_ns, first_ns.saturating_sub(RECENT_NS))
}

/// The last fault that killed the exited node or lost its data, preceded by the one before it if the two overlap. There is no
/// time limit, because a node that stays down may be noticed much later.
pub(super) fn before_exit<'a>(contents: &'a Contents<'a>, crash: &Crash) -> Vec<&'a FaultEntry> {
    last_series(crashes_until(contents.faults(), crash.at_ns, |fault| fault.facts().has_crashed(&crash.node)))
}

/// The last crash before an outage that began at `began_ns`, preceded by the one before it if the two overlap. Crashes that ended
/// more than `RECENT_NS` before the outage are omitted.
pub(super) fn before_outage<'a>(
    faults: impl Iterator<Item = &'a FaultEntry>,
    began_ns: u64,
) -> Vec<&'a FaultEntry> {
    let mut crashes = last_series(crashes_until(faults, began_ns, has_hit_any));
    crashes.retain(|crash| began_ns.saturating_sub(end(crash)) <= RECENT_NS);
    crashes
}

/// A clause that says when each crash struck and at which disk call. Of more than `NAMED_MAX`, it describes the first and the
/// last. `None` unless at least one struck at a disk call.
pub(super) fn clause(crashes: &[&FaultEntry]) -> Option<String> {
    crashes.iter().find(|crash| crash.facts().strike().is_some())?;
    if let [first, .., last] = crashes
        && crashes.len() > NAMED_MAX
    {
        let count = crashes.len();
        return Some(format!("of {count} crashes, {} and {}", describe(first), describe(last)));
    }
    Some(join_and(&Vec::from_iter(crashes.iter().map(|crash| describe(crash))), "and"))
}

fn describe(crash: &FaultEntry) -> String {
    let trigger = crash.facts().strike().map_or_else(|| "by the clock".to_owned(), ToString::to_string);
    displayed(&format!("the {} at {} struck {trigger}", crash.fault, seconds(start(crash))), CHARS_MAX)
}

/// The period in which the state went wrong, in ns: from the start of the last operation that saw the right state to the end of
/// the first wrong response, or `u64::MAX` if that has none. `None` if no wrong response is known.
fn turning_point(contents: &Contents<'_>, details: &Details, steps: &[Step<'_>]) -> Option<(u64, u64)> {
    if let Some(reads) = element_reads(contents, details) {
        return Some((reads.last_right.unwrap_or(reads.cause).start_ns(), reads.first_wrong.end_ns()?));
    }

    let stored = steps.iter().find(|step| Some(step.op.invocation.index) == details.wrong);
    let wrong = stored.or_else(|| steps.iter().rfind(|step| step.proof))?.op;
    let mut earlier = steps.iter().filter(|step| step.proof && step.op.start_ns() < wrong.start_ns());
    // A later write may have followed the loss, and shows nothing about the state.
    let last_read = earlier.clone().rfind(|step| matches!(step.op.f(), "read" | POLL));
    let right = last_read.or_else(|| earlier.next()).map_or(wrong, |step| step.op);
    Some((right.start_ns(), wrong.end_ns().unwrap_or(u64::MAX)))
}

fn has_hit_any(fault: &FaultEntry) -> bool {
    let facts = fault.facts();
    fault.targets.iter().any(|node| facts.has_crashed(node))
}

/// The faults that `is_crash` selects and that began by `until_ns`, in order of time.
fn crashes_until<'a>(
    faults: impl Iterator<Item = &'a FaultEntry>,
    until_ns: u64,
    is_crash: impl Fn(&FaultEntry) -> bool,
) -> Vec<&'a FaultEntry> {
    let mut crashes = Vec::from_iter(faults.filter(|fault| is_crash(fault) && start(fault) <= until_ns));
    crashes.index_sort_by_key(|crash| start(crash));
    crashes
}

/// The crashes that lost data at or after `since_ns`. If there are none, the last of those that ended no sooner than
/// `earliest_ns`, preceded by the one before it if the two overlap. `crashes` must be in order of time.
fn between_or_last(crashes: Vec<&FaultEntry>, since_ns: u64, earliest_ns: u64) -> Vec<&FaultEntry> {
    let (mut crashes, later): (Vec<_>, Vec<_>) =
        crashes.into_iter().partition(|crash| time_of_loss(crash) < since_ns);
    if !later.is_empty() {
        return later;
    }
    crashes.retain(|crash| end(crash) >= earliest_ns);
    last_series(crashes)
}

/// The last crash, preceded by the one before it if that was not yet healed when the last was due.
fn last_series(mut crashes: Vec<&FaultEntry>) -> Vec<&FaultEntry> {
    let count = match crashes[..] {
        [.., before, last] if last.planned.is_some_and(|[due, _]| due <= end(before)) => 2,
        _ => 1,
    };
    crashes.split_off(crashes.len().saturating_sub(count))
}

/// When a fault lost data. For a disk error that is its end, because the writes of failed syncs are lost in the restart that
/// heals it.
fn time_of_loss(fault: &FaultEntry) -> u64 {
    if fault.fault == "disk-error" { end(fault) } else { start(fault) }
}

fn start(fault: &FaultEntry) -> u64 {
    fault.actual.map_or(u64::MAX, |(start, _)| start)
}

fn end(fault: &FaultEntry) -> u64 {
    fault.actual.and_then(|(_, end)| end).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A kill at a sync of `path`, or a timed kill if `path` is empty. Times are in seconds.
    fn crash(path: &str, due: u64, actual: [u64; 2]) -> FaultEntry {
        let point = json!({"moment": "before", "call": "sync", "path": path});
        let detail = json!({"crash_point": point, "reached_by": (!path.is_empty()).then_some("n1")});
        let [start, end] = actual.map(|at| at * 1_000_000_000);
        let planned = [due * 1_000_000_000, end];
        serde_json::from_value(
            json!({"fault": "kill", "detail": detail, "planned": planned, "actual": [start, end]}),
        )
        .unwrap()
    }

    #[test]
    fn the_crashes_after_the_last_right_response_are_named_or_else_a_recent_series() {
        let all = [crash("a", 1, [2, 3]), crash("b", 10, [11, 13]), crash("c", 12, [13, 14])];
        for (count, since, earliest, expected) in [
            (3, 0, 0, "abc"),
            (3, 4, 0, "bc"),
            (3, 12, 0, "c"),
            (3, 20, 0, "bc"),
            (2, 20, 0, "b"),
            (3, 20, 15, ""),
        ] {
            let crashes = Vec::from_iter(&all[..count]);
            let named = between_or_last(crashes, since * 1_000_000_000, earliest * 1_000_000_000);
            let paths = named.iter().filter_map(|crash| crash.detail["crash_point"]["path"].as_str());
            assert_eq!(String::from_iter(paths), expected, "{count}, {since}, {earliest}");
        }
    }

    #[test]
    fn a_crash_by_the_clock_is_named_only_beside_a_site() {
        let [timed, aimed] = [crash("", 1, [2, 3]), crash("wal", 4, [5, 6])];
        assert_eq!(clause(&[&timed]), None);
        assert_eq!(
            clause(&[&timed, &aimed]).unwrap(),
            "the kill at 2.000 s struck by the clock and the kill at 5.000 s struck before sync wal on n1"
        );
        assert!(
            clause(&[&timed, &aimed, &aimed, &aimed])
                .unwrap()
                .starts_with("of 4 crashes, the kill at 2.000 s")
        );
    }
}
