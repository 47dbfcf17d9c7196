//! The nodes' log lines and the markers of one finding, merged by capture time.
//!
//! A marker is a row for an operation, fault, leader change or crash. A line's capture time is when growler read it from the
//! node. The window is the period around the finding from which lines are shown.

use std::io;

use growler_checker::collections::index_sort::IndexSort;
use serde::Serialize;

use super::excerpt::{self, Budget, Entry, Excerpt};
use super::links::size;
use super::markers::markers;
use crate::analysis::finding_context::{Occurrence, Situation};
use crate::files::contents::Contents;
use crate::files::node_log::Log;
use crate::text::words::{count, counted, join_and, seconds};

/// How far the window reaches before and after the finding. Lines are captured a little after they are written.
const MARGINS_NS: (u64, u64) = (2_000_000_000, 250_000_000);
/// The window is extended back to the start of a fault that began at most this long before the finding, because that is
/// when elections happen.
const FAULT_REACH_NS: u64 = 10_000_000_000;
/// The most bytes that are read, and lines that are shown, for one finding. The logs of all nodes share them.
const BUDGET: Budget = Budget { bytes: 2 << 20, lines: 90 };
/// For a crash, the most lines shown from the other nodes' logs together.
const BESIDE_CRASH_LINES: usize = 20;

#[derive(Debug, Default, Serialize)]
pub(super) struct Table {
    caption: String,
    /// Empty if no line is shown.
    rows: Vec<Row>,
    /// The line that gives a crash's reason.
    fatal: Option<Row>,
    /// Sentences on what the table lacks, such as unreadable logs or omitted markers.
    notes: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize)]
struct Row {
    ns: Option<u64>,
    /// `line`, `fatal`, `gap`, or a marker's kind.
    kind: &'static str,
    time: String,
    node: String,
    text: String,
    repeats: String,
    op: Option<u64>,
}

/// Builds the table of the log lines and markers around a finding. For a crash, it also shows the end of that node's log, and
/// nothing else if that log has no capture times. The table has no rows if there is no log line to show.
pub(super) fn table(contents: &Contents<'_>, situation: &Situation<'_>) -> Table {
    let logs = &contents.logs.nodes;
    let (mut table, mut budget) = (Table::default(), BUDGET);
    let mut from = beginning(situation);
    let to = situation.span.1.saturating_add(MARGINS_NS.1);
    // For a crash, start with the end of the crashed node's log.
    let crashed = match situation.occurrence {
        Occurrence::Crash(crash) => contents.logs.of_node(&crash.node),
        _ => None,
    };
    if let Some(log) = crashed {
        let times = log.times().ok().filter(|times| times.time_of(0).is_some());
        table.add(log, excerpt::tail(log, times.map_or(log.size, |times| times.length_at(to))));
        table.fatal = table.rows.iter().find(|row| row.kind == "fatal").cloned();
        if times.is_none() && !table.rows.is_empty() {
            table.caption = format!("The end of {}’s log, which may be later than the crash.", log.name);
            table.notes.extend(notes(logs));
            return table;
        }
        // A crash may be noticed long after the node's last line.
        from = table.rows.first().and_then(|row| row.ns).map_or(from, |first| first.min(from));
        budget.lines = BESIDE_CRASH_LINES;
    }
    // Excerpt the other logs around the markers. Each log gets an equal part of the budget.
    let (markers, omitted) = markers(contents, situation, (from, to));
    let own = [situation.span.0].into_iter().chain(table.fatal.as_ref().and_then(|row| row.ns));
    let mut points: Vec<u64> = markers.iter().map(|marker| marker.ns).chain(own).collect();
    points.sort_unstable();
    let others = logs.iter().filter(|log| crashed.is_none_or(|crashed| crashed.path != log.path));
    let timed: Vec<_> = others.filter_map(|log| Some((log, log.times().ok()?))).collect();
    let shares = timed.len().max(1);
    let budget = Budget { bytes: budget.bytes / shares as u64, lines: budget.lines.div_ceil(shares) };
    let mut silent = Vec::new();
    for (log, times) in timed {
        let excerpt = excerpt::around(log, times, (from, to), &points, budget);
        if excerpt.as_ref().is_ok_and(Vec::is_empty) && times.time_of(0).is_some() {
            silent.push(log.name.as_str());
        }
        table.add(log, excerpt);
    }
    let window = format!("from {} to {}", seconds(from), seconds(to));
    if !silent.is_empty() {
        table.notes.push(format!("Nothing was captured from {} {window}.", join_and(&silent, "or")));
    }
    table.notes.extend(notes(logs));
    if table.rows.is_empty() {
        return table;
    }
    table.caption = format!("Node logs {window}, by the time of capture on growler’s clock.");
    table
        .notes
        .extend((omitted > 0).then(|| format!("{omitted} more operations and events are not marked.")));
    // Merge the markers with the lines by time, and join adjacent gaps.
    table.rows.extend(markers.into_iter().map(|marker| Row {
        ns: Some(marker.ns),
        kind: marker.kind,
        time: seconds(marker.ns),
        text: marker.text,
        op: marker.op,
        ..Row::default()
    }));
    table.rows.index_sort_by_key(|row| row.ns);
    table.rows.dedup_by(|next, row| {
        let are_gaps = next.kind == "gap" && row.kind == "gap";
        if are_gaps {
            row.text = format!("{}, {}", row.text, next.text);
        }
        are_gaps
    });
    table
}

/// The start of the window: the margin before the finding, or the start of a recent fault if that is earlier.
fn beginning(situation: &Situation<'_>) -> u64 {
    let from = situation.span.0;
    let faults = situation.active.iter().chain(situation.healed.iter().map(|(fault, _)| fault));
    let starts = faults.filter_map(|fault| Some(fault.actual?.0));
    starts
        .filter(|ns| from.saturating_sub(*ns) <= FAULT_REACH_NS)
        .fold(from.saturating_sub(MARGINS_NS.0), u64::min)
}

impl Table {
    fn add(&mut self, log: &Log, excerpt: io::Result<Excerpt>) {
        let time_of = |offset| log.times().ok().and_then(|times| times.time_of(offset));
        let excerpt = excerpt.unwrap_or_else(|e| {
            self.notes.push(format!("Cannot read the log of {}: {e}.", log.name));
            Excerpt::new()
        });
        for (offset, entry) in excerpt {
            let ns = time_of(offset);
            self.rows.push(match entry {
                Entry::Line { text, is_fatal, repeats } => Row {
                    ns,
                    kind: if is_fatal { "fatal" } else { "line" },
                    time: ns.map(seconds).unwrap_or_default(),
                    node: log.name.clone(),
                    text,
                    repeats: repeats.map_or_else(String::new, |(repeats, last)| {
                        let until = time_of(last).map(|ns| format!(", until {}", seconds(ns)));
                        format!("{} times{}", count(repeats as u64 + 1), until.unwrap_or_default())
                    }),
                    op: None,
                },
                Entry::Gap { lines, bytes } => {
                    let amount = lines.map_or_else(|| size(bytes), |lines| counted(lines, "line"));
                    Row { ns, kind: "gap", text: format!("{amount} of {}", log.name), ..Row::default() }
                }
            });
        }
    }
}

/// Sentences about the logs that are empty, or whose capture times are missing, unreadable, damaged or incomplete.
fn notes(logs: &[Log]) -> Vec<String> {
    let (mut notes, mut empty, mut untimed) = (Vec::new(), Vec::new(), Vec::new());
    for log in logs {
        let name = log.name.as_str();
        match log.times() {
            _ if log.size == 0 => empty.push(name),
            Err(e) if e.kind() == io::ErrorKind::NotFound => untimed.push(name),
            Err(e) => notes.push(format!("Cannot read the capture times of {name}: {e}.")),
            Ok(times) => {
                if times.skipped > 0 {
                    notes.push(format!(
                        "The capture times of {name} are damaged, so its lines may be misplaced."
                    ));
                }
                let rest = log.size - times.length_at(u64::MAX);
                if rest > 0 {
                    notes.push(format!("The last {} of {name}’s log have no capture times.", size(rest)));
                }
            }
        }
    }
    if !untimed.is_empty() {
        let names = join_and(&untimed, "and");
        notes.push(format!("There are no capture times for {names}, so log lines cannot be placed in time."));
    }
    notes.extend(
        (!empty.is_empty()).then(|| format!("{} logged nothing in this run.", join_and(&empty, "and"))),
    );
    notes
}
