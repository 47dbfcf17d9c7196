//! The picture of a counterexample for a narrow window, in which time runs downward.
//!
//! Each start and end has a row of a grid. An operation's text is in the row of its start, and a line beside it reaches
//! down to its end. The order thus stays exact, and the text has the whole width however many clients there are.

use serde::Serialize;

use super::Mark;
use crate::analysis::finding_context::title;
use crate::text::narrative::Story;

#[derive(Debug, Serialize)]
pub(super) struct Upright {
    /// How many lines run side by side.
    columns: usize,
    /// The operations and faults, in the order of their starts.
    entries: Vec<Entry>,
}

/// An operation or a fault. Rows and columns count from 1, as in CSS.
#[derive(Debug, Serialize)]
struct Entry {
    subject: Subject,
    column: usize,
    first_row: usize,
    last_row: usize,
    /// None for a fault that began before the picture, and for a carried write.
    start_ns: Option<u64>,
    /// None if it lasts beyond the picture.
    end_ns: Option<u64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
enum Subject {
    /// An operation, by its index in the picture's bars.
    Bar(usize),
    Fault(String),
}

/// Lays out the story's operations and faults. `marks` are their starts and ends in order, with their times.
pub(super) fn lay_out(story: &Story<'_>, marks: &[(Mark, u64)]) -> Upright {
    let position = |wanted: Mark| marks.iter().position(|(mark, _)| *mark == wanted);
    let earlier_faults = (0..story.faults.len()).filter(|&i| position(Mark::FaultStart(i)).is_none());
    let mut rows: Vec<_> = earlier_faults.map(|i| (Mark::FaultStart(i), None)).collect();
    rows.extend(marks.iter().map(|&(mark, ns)| (mark, (!mark.is_carried(story)).then_some(ns))));

    let mut busy_until = Vec::new();
    let mut entries = Vec::new();
    for (&(mark, start_ns), first_row) in rows.iter().zip(1..) {
        let (subject, end) = match mark {
            Mark::Start(i) => (Subject::Bar(i), Mark::End(i)),
            Mark::FaultStart(i) => (Subject::Fault(title(story.faults[i])), Mark::FaultEnd(i)),
            Mark::End(_) | Mark::FaultEnd(_) => continue,
        };
        let end = rows.iter().position(|(mark, _)| *mark == end);
        let last_row = end.map_or(rows.len() + 1, |at| at + 1);
        let end_ns = end.and_then(|at| rows[at].1);
        let column = claim_column(&mut busy_until, first_row, last_row);
        entries.push(Entry { subject, column, first_row, last_row, start_ns, end_ns });
    }
    Upright { columns: busy_until.len().max(1), entries }
}

/// Reserves the first column that is free from `first_row` on, and returns its number, from 1. `busy_until` holds the
/// last occupied row of each column.
fn claim_column(busy_until: &mut Vec<usize>, first_row: usize, last_row: usize) -> usize {
    let free = busy_until.iter().position(|&until| until < first_row).unwrap_or(busy_until.len());
    busy_until.resize(busy_until.len().max(free + 1), 0);
    busy_until[free] = last_row;
    free + 1
}
