//! A chart of a counter or balance over time: the band of values that its changes allow, the values that responses
//! returned, and the wrong response outside the band.
//!
//! The *gap* is the distance from the wrong value to the nearest allowed one. The *base* is the earlier operation whose
//! value the band starts from.
//!
//! The horizontal axis is the order of events, so that operations a millisecond apart and a final read seconds later
//! are all legible, and a history without times is drawn too. Coordinates are percentages.

use std::collections::BTreeMap;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::evaluation::details::{Observation, Series, precedes};
use growler_checker::finding::details::{Bounds, Range};
use growler_checker::history::Operation;
use serde::Serialize;

use crate::files::contents::Contents;
use crate::text::words::seconds;
use crate::views::report::axis::rounded;
use crate::views::report::diagram::quote::{Quote, call};

/// The minimum and maximum number of changes in view before the wrong response.
const CHANGES: (usize, usize) = (6, 200);
const RESPONSES_MAX: usize = 100;
/// The vertical axis extends at most this many gaps from the wrong value, so that a small gap stays visible.
const GAPS_MAX: i128 = 8;

#[derive(Debug, Serialize)]
pub(super) struct Chart {
    /// The points of a polygon.
    band: String,
    responses: Vec<Mark>,
    wrong: Mark,
    /// The top and bottom of the range that the wrong response had to be in.
    top: f64,
    bottom: f64,
    /// The end of that range that is nearer to the wrong value.
    edge: f64,
    label: String,
    range: String,
    levels: Vec<(f64, String)>,
    /// The times of the first and last event in view.
    times: [String; 2],
}

/// The position of a response in the chart: a line from its invocation to its completion, at the height of its value.
#[derive(Debug, Serialize)]
struct Mark {
    from: f64,
    to: f64,
    y: f64,
}

/// One line of the sum that gives a range.
#[derive(Debug, Serialize)]
pub(super) struct Term {
    what: String,
    op: Option<Quote>,
    amount: String,
    class: &'static str,
}

/// Formats a gap, which is negative if the value is below the range: `1 too low`, `2 too high`.
pub(super) fn gap_words(gap: i128) -> String {
    format!("{} too {}", gap.abs(), if gap < 0 { "low" } else { "high" })
}

/// The verb for the value that an operation observed: `found` for an increment, which reports the value from before its
/// change, and otherwise `returned`.
pub(super) fn verb(op: &Operation<'_>) -> &'static str {
    if op.f() == "add" { "found" } else { "returned" }
}

/// The rows of the sum that gives the allowed range: the starting value, the certain and the possible changes, the
/// range, and the wrong value. `noun` names a change, such as `transfer`.
pub(super) fn terms(contents: &Contents<'_>, bounds: &Bounds, noun: &str) -> Vec<Term> {
    let Bounds { certain, possible, .. } = bounds;
    let term = |what: &str, op: Option<u64>, amount, class| Term {
        what: what.to_owned(),
        op: op.and_then(|index| Quote::at(contents, index)),
        amount,
        class,
    };
    let start = if bounds.base.is_some() { "Earlier value" } else { "Initial value" };
    let mut terms = vec![term(start, bounds.base, bounds.start.to_string(), "")];

    for &(op, amount) in &certain.listed {
        terms.push(term(&format!("Acknowledged {noun}"), Some(op), format!("{:+}", amount.0), ""));
    }
    if certain.count > certain.listed.len() {
        terms.push(term(
            &format!("{} acknowledged {noun}s", certain.count),
            None,
            format!("{:+}", certain.sum.low),
            "",
        ));
    }

    for &(op, amount) in &possible.listed {
        terms.push(term("May be included", Some(op), format!("0 or {:+}", amount.0), ""));
    }
    if possible.count > possible.listed.len() {
        let Range { low, high } = possible.sum;
        terms.push(term(
            &format!("{} {noun}s that may be included", possible.count),
            None,
            format!("{low} to {high:+}"),
            "",
        ));
    }

    let sum = if bounds.is_narrowed { "Possible, given the other responses" } else { "Possible" };
    terms.push(term(sum, None, bounds.range.to_string(), "range-sum"));
    let is_add = contents.operation(bounds.read).is_some_and(|op| op.f() == "add");
    terms.push(term(
        if is_add { "Found" } else { "Returned" },
        Some(bounds.read),
        format!("✗ {}", bounds.observed),
        "range-wrong",
    ));
    terms
}

/// The history position at which the view begins, between `since` and `until`. It is far enough back that the changes
/// in view add up to more than three times the gap, within the limits of `CHANGES`.
fn beginning(series: &Series<'_>, since: usize, until: usize, gap: i128) -> usize {
    let between = series.amounts().rev().filter(|&(call, _)| since < call && call < until);
    let mut moved = 0;
    for (count, (call, amount)) in between.enumerate() {
        moved += amount.abs();
        if count >= CHANGES.1 || (count >= CHANGES.0 && moved > 3 * gap.abs()) {
            return call;
        }
    }
    since
}

/// Splits `band`, a list of history positions with the range allowed from each on, at position `from`. Returns the range
/// just before `from` (the single value `start` if no step precedes it) and the remaining steps. If there are very many,
/// neighbouring steps are merged.
fn steps(band: &[(usize, Range)], start: i128, from: usize) -> (Range, Vec<(usize, Range)>) {
    let (before, steps) = band.split_at(band.partition_point(|step| step.0 < from));
    let first = before.last().map_or(Range { low: start, high: start }, |step| step.1);

    // Only a very slow response spans more steps than this. Then each group of steps is merged into one that covers
    // their ranges.
    let group = steps.len().div_ceil(4 * CHANGES.1).max(1);
    let envelope = |group: &[(usize, Range)]| {
        let both = |(at, a): (usize, Range), &(_, b): &(usize, Range)| {
            (at, Range { low: a.low.min(b.low), high: a.high.max(b.high) })
        };
        group.iter().fold(group[0], both)
    };
    (first, steps.chunks(group).map(envelope).collect())
}

/// Lays out the chart for the wrong response that `bounds` describes. `series` holds the changes and other responses of
/// the same counter or account. `None` if the response is not in the history.
pub(super) fn chart(contents: &Contents<'_>, bounds: &Bounds, series: &Series<'_>) -> Option<Chart> {
    let seen = &Observation { op: *contents.operation(bounds.read)?, value: bounds.observed.0, delta: 0 };
    let base = bounds.base.and_then(|index| contents.operation(index));
    let gap = bounds.gap();
    let from = beginning(series, base.map_or(0, |base| base.call), seen.op.call, gap);
    let to = seen.op.ret.unwrap_or(seen.op.call);
    let (first, steps) = steps(&series.band(bounds, &seen.op), bounds.start.0, from);

    // Omit the responses that the band does not constrain: those that overlap its base, or that may include the wrong
    // operation's own change.
    let in_view = |other: &&Observation<'_>| {
        let follows = base.is_none_or(|base| base.call == other.op.call || precedes(base, &other.op));
        let limit = if seen.op.f() == "read" { to } else { seen.op.call };
        follows && other.op.call >= from && other.op.ret < Some(limit)
    };
    let others: Vec<_> = series.observations.iter().filter(in_view).collect();
    let others: Vec<_> =
        others.iter().step_by(others.len().div_ceil(RESPONSES_MAX).max(1)).copied().collect();

    // Horizontal scale: the events in view are evenly spaced, in history order.
    let ends = others.iter().chain([&seen]).flat_map(|one| [one.op.call, one.op.ret.unwrap_or(one.op.call)]);
    let mut ranks: BTreeMap<usize, usize> =
        steps.iter().map(|step| step.0).chain(ends).map(|at| (at, 0)).collect_tree();
    ranks.values_mut().enumerate().for_each(|(rank, slot)| *slot = rank + 1);
    let x = |position: usize| rounded(ranks[&position] as f64 / (ranks.len() as f64 + 0.5) * 97.0);

    // Vertical scale: fit the band and the wrong value, but stay within `GAPS_MAX` gaps of that value.
    let ranges = steps.iter().map(|step| step.1).chain([first, bounds.range]);
    let values = ranges.flat_map(|range| [range.low, range.high]).chain([seen.value]);
    let reach = gap.abs() * GAPS_MAX;
    let low = values.clone().min().unwrap_or(0).max(seen.value - reach);
    let high = values.max().unwrap_or(0).min(seen.value + reach);
    let y = |value: i128| {
        rounded((86.0 - (value - low) as f64 / (high - low).max(1) as f64 * 72.0).clamp(-5.0, 105.0))
    };

    // The polygon runs along the band's upper edge, and back along its lower edge.
    let outline = |end: fn(Range) -> i128| {
        let (mut points, mut level) = (vec![(0.0, y(end(first)))], y(end(first)));
        for &(position, range) in &steps {
            points.extend([(x(position), level), (x(position), y(end(range)))]);
            level = y(end(range));
        }
        points.push((100.0, level));
        points
    };
    let points = outline(|range| range.high).into_iter().chain(outline(|range| range.low).into_iter().rev());
    let mark = |one: &Observation<'_>| {
        let is_base = base.is_some_and(|base| base.call == one.op.call);
        let value = if is_base { bounds.start.0 } else { one.value };
        Mark { from: x(one.op.call), to: x(one.op.ret.unwrap_or(one.op.call)), y: y(value) }
    };
    // Label the wrong value, the nearest allowed value and the ends of the scale, unless the labels would overlap.
    let mut levels: Vec<(f64, String)> = Vec::new();
    for value in [seen.value, seen.value - gap, low, high] {
        if levels.iter().all(|level| (level.0 - y(value)).abs() > 7.0) {
            levels.push((y(value), value.to_string()));
        }
    }
    let start = ranks.keys().next().copied().unwrap_or(from);
    let time_of = |position: usize| contents.events.get(position).map_or(0, |event| event.time);
    Some(Chart {
        band: points.map(|(x, y)| format!("{x},{y}")).collect::<Vec<_>>().join(" "),
        responses: others.iter().map(|one| mark(one)).filter(|mark| (0.0..100.0).contains(&mark.y)).collect(),
        wrong: mark(seen),
        top: y(bounds.range.high).max(0.0),
        bottom: y(bounds.range.low).min(100.0),
        edge: y(seen.value - gap),
        label: format!("{} {} {}: {}", call(&seen.op), verb(&seen.op), seen.value, gap_words(gap)),
        range: bounds.range.to_string(),
        levels,
        times: [start, to].map(|at| if time_of(to) > 0 { seconds(time_of(at)) } else { String::new() }),
    })
}
