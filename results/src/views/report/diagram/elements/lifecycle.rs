//! The history of a set's element that a read wrongly lacks or has: its writes, the last correct read, the first wrong one, and
//! the faults in between.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::evaluation::details::may_affect;
use growler_checker::finding::details::{Element, Mismatch};
use growler_checker::history::{Operation, Outcome};
use serde::Serialize;

use crate::analysis::element_reads::ElementReads;
use crate::files::contents::Contents;
use crate::text::narrative::fault_sentence;
use crate::text::words::displayed;
use crate::views::report::diagram::quote::Quote;

const WRITES_MAX: usize = 2;
const FAULTS_MAX: usize = 2;
const FAULT_CHARS_MAX: usize = 120;

#[derive(Debug, Serialize)]
pub(super) struct LifecycleEvent {
    what: String,
    op: Option<Quote>,
    /// `right`, `wrong` or `fault`.
    class: &'static str,
}

/// The writes, reads and faults that show how `element` went wrong, in time order. Empty unless `read` lacks an element that
/// was added, or has one that was removed.
pub(super) fn steps<'h>(
    contents: &Contents<'h>,
    element: &Element,
    read: &'h Operation<'h>,
) -> Vec<LifecycleEvent> {
    let Some(reads) = ElementReads::of(contents, element, read) else { return Vec::new() };
    let ElementReads { cause, last_right, first_wrong, right_again } = reads;
    let words = match element.mismatch {
        Some(Mismatch::Missing) => ["Last seen", "First missed", "Still missing", "Seen later"],
        _ => ["Last seen absent", "First returned", "Still returned", "Absent later"],
    };

    let of_key = contents.operations.iter().filter(|op| op.key() == read.key());
    let writes = of_key.filter(|op| matches!(op.f(), "add" | "remove") && *op.argument() == element.value);
    let writes = writes.rev().filter(|op| may_affect(op, read)).take(WRITES_MAX);
    let mut ops: Vec<_> = writes.map(|op| (op, write_words(op), "right")).collect();
    ops.extend(last_right.map(|op| (op, words[0], "right")));
    ops.push((first_wrong, words[1], "wrong"));
    ops.extend((first_wrong.call != read.call).then_some((read, words[2], "wrong")));
    ops.extend(right_again.map(|op| (op, words[3], "right")));
    ops.index_sort_by_key(|(op, ..)| op.call);
    let step = |(op, what, class): (&Operation<'_>, &str, _)| {
        (op.start_ns(), LifecycleEvent { what: what.to_owned(), op: Some(Quote::of(op)), class })
    };
    let mut steps: Vec<_> = ops.into_iter().map(step).collect();
    for (start, what) in faults(contents, cause.start_ns(), first_wrong.end_ns().unwrap_or(0)) {
        let at = steps.iter().position(|step| step.0 > start).unwrap_or(steps.len());
        steps.insert(at, (start, LifecycleEvent { what, op: None, class: "fault" }));
    }
    steps.into_iter().map(|(_, step)| step).collect()
}

fn write_words(write: &Operation<'_>) -> &'static str {
    match (write.f(), write.outcome()) {
        ("add", Outcome::Ok) => "Added, acknowledged",
        ("add", _) => "Add indeterminate",
        (_, Outcome::Ok) => "Removed, acknowledged",
        _ => "Remove indeterminate",
    }
}

/// The start time in ns and description of each fault that was active in an interval, sorted by start. If there are more than
/// `FAULTS_MAX + 1`, all but the last `FAULTS_MAX` are replaced by one entry that counts them.
fn faults(contents: &Contents<'_>, from_ns: u64, to_ns: u64) -> Vec<(u64, String)> {
    let run_ns = contents.end_ns();
    let active = contents.faults().filter(|fault| fault.overlaps(from_ns, to_ns, run_ns));
    let mut faults: Vec<_> = active
        .filter_map(|fault| {
            let words = displayed(&fault_sentence(fault, run_ns), FAULT_CHARS_MAX);
            Some((fault.window(run_ns)?.0, words))
        })
        .collect();
    faults.sort();
    if faults.len() > FAULTS_MAX + 1 {
        let earlier = faults.len() - FAULTS_MAX;
        faults.drain(1..earlier);
        faults[0].1 = format!("{earlier} earlier faults");
    }
    faults
}
