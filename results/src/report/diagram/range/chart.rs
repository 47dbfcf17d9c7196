//! A value over time: the band that the changes allow, the responses, and the one outside it.
//!
//! The horizontal axis is the order of events, so that operations a millisecond apart and a final read seconds later are all
//! legible, and a history without times is drawn too. Coordinates are percentages.

use std::collections::BTreeMap;

use serde::Serialize;

use super::bounds::{Bounds, Change, Observation, Range, gap_words};
use crate::report::axis::rounded;
use crate::report::diagram::quote::{Quote, call, precedes};
use crate::text::words::seconds;

/// How many changes before the response are in view, at least and at most.
const CHANGES: (usize, usize) = (6, 200);
const RESPONSES_MAX: usize = 100;
/// The vertical axis extends at most this many gaps from the wrong value, so that a small gap stays visible.
const GAPS_MAX: i128 = 8;
/// Up to this many acknowledged changes are listed. More are summed.
const LISTED_MAX: usize = 2;

#[derive(Debug, Serialize)]
pub(super) struct Chart {
    /// The points of a polygon.
    band: String,
    responses: Vec<Mark>,
    wrong: Mark,
    /// The top and bottom of the wrong response's range, and the end that is nearer to it.
    top: f64,
    bottom: f64,
    edge: f64,
    label: String,
    range: String,
    levels: Vec<(f64, String)>,
    /// The times of the first and last event in view.
    times: [String; 2],
}

/// A response, from its invocation to its completion.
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

/// The sum from the base to the range, and the response against it. `noun` is what a change is called.
pub(super) fn terms(bounds: &Bounds<'_>, seen: &Observation<'_>, noun: &str) -> Vec<Term> {
    let term = |what: &str, op, amount, class| Term { what: what.to_owned(), op, amount, class };
    let start = if bounds.base.op().is_some() { "Earlier value" } else { "Initial value" };
    let mut terms = vec![term(start, bounds.base.op().map(Quote::of), bounds.base.value().to_string(), "")];
    if bounds.certain.len() > LISTED_MAX {
        let sum: i128 = bounds.certain.iter().map(|change| change.delta).sum();
        let what = format!("{} acknowledged {noun}s", bounds.certain.len());
        terms.push(term(&what, None, format!("{sum:+}"), ""));
    } else {
        let what = format!("Acknowledged {noun}");
        let one =
            |change: &Change<'_>| term(&what, Some(Quote::of(&change.op)), format!("{:+}", change.delta), "");
        terms.extend(bounds.certain.iter().map(one));
    }
    if let [change] = bounds.possible[..] {
        let amount = format!("0 or {:+}", change.delta);
        terms.push(term("May be included", Some(Quote::of(&change.op)), amount, ""));
    } else if !bounds.possible.is_empty() {
        let Range { low, high } =
            bounds.possible.iter().fold(Range::exactly(0), |sum, one| sum.widened(one.delta));
        let what = format!("{} {noun}s that may be included", bounds.possible.len());
        terms.push(term(&what, None, format!("{low} to {high:+}"), ""));
    }
    terms.push(term("Possible", None, bounds.range.to_string(), "range-sum"));
    let shown = if seen.op.f() == "add" { "Found" } else { "Returned" };
    terms.push(term(shown, Some(Quote::of(&seen.op)), format!("✗ {}", seen.value), "range-wrong"));
    terms
}

/// The position at which the view begins: far enough back to show changes of a few times the gap.
fn beginning(bounds: &Bounds<'_>, seen: &Observation<'_>, changes: &[Change<'_>]) -> usize {
    let since = bounds.base.op().map_or(0, |base| base.call);
    let gap = bounds.range.gap(seen.value).abs();
    let before = changes.iter().rev().filter(|change| change.op.call < seen.op.call);
    let mut moved = 0;
    for (count, change) in before.take_while(|change| change.op.call > since).enumerate() {
        moved += change.delta.abs();
        if count >= CHANGES.1 || (count >= CHANGES.0 && moved > 3 * gap) {
            return change.op.call;
        }
    }
    since
}

/// The range at the beginning, and after each position up to the end at which it changes.
fn steps(bounds: &Bounds<'_>, seen: &Observation<'_>, from: usize) -> (Range, Vec<(usize, Range)>) {
    let mut events = Vec::new();
    for change in bounds.certain.iter().chain(&bounds.possible) {
        events.push((change.op.call, false, change.delta));
        let end = change.op.ret.filter(|&ret| Some(ret) < seen.op.ret && bounds.base.requires(change));
        events.extend(end.map(|ret| (ret, true, change.delta)));
    }
    events.sort_unstable();
    let mut range = Range::exactly(bounds.base.value());
    let (mut first, mut steps) = (range, Vec::new());
    for (position, is_acknowledged, delta) in events {
        range = if is_acknowledged { range.applied(delta) } else { range.widened(delta) };
        if position < from {
            first = range;
        } else {
            steps.push((position, range));
        }
    }
    // Only a very slow response has more steps than this. Each group of them becomes its envelope.
    let group = steps.len().div_ceil(4 * CHANGES.1).max(1);
    let envelope = |group: &[(usize, Range)]| {
        let both = |(at, a): (usize, Range), &(_, b): &(usize, Range)| {
            (at, Range { low: a.low.min(b.low), high: a.high.max(b.high) })
        };
        group.iter().fold(group[0], both)
    };
    (first, steps.chunks(group).map(envelope).collect())
}

/// Draws a response that is outside its bounds, among the other `observations`.
pub(super) fn chart(
    bounds: &Bounds<'_>,
    seen: &Observation<'_>,
    changes: &[Change<'_>],
    observations: &[Observation<'_>],
    time_of: impl Fn(usize) -> u64,
) -> Chart {
    let (from, to) = (beginning(bounds, seen, changes), seen.op.ret.unwrap_or(seen.op.call));
    let (first, steps) = steps(bounds, seen, from);
    // The band says nothing about responses that overlap its base, or that include the wrong operation's own change.
    let in_view = |other: &&Observation<'_>| {
        let follows =
            bounds.base.op().is_none_or(|base| base.call == other.op.call || precedes(base, &other.op));
        let limit = if seen.delta == 0 { to } else { seen.op.call };
        follows && other.op.call >= from && other.op.ret < Some(limit)
    };
    let others: Vec<_> = observations.iter().filter(in_view).collect();
    let others: Vec<_> =
        others.iter().step_by(others.len().div_ceil(RESPONSES_MAX).max(1)).copied().collect();

    let ends = others.iter().chain([&seen]).flat_map(|one| [one.op.call, one.op.ret.unwrap_or(one.op.call)]);
    let mut ranks: BTreeMap<usize, usize> =
        steps.iter().map(|step| step.0).chain(ends).map(|at| (at, 0)).collect();
    ranks.values_mut().enumerate().for_each(|(rank, slot)| *slot = rank + 1);
    let x = |position: usize| rounded(ranks[&position] as f64 / (ranks.len() as f64 + 0.5) * 97.0);

    let gap = bounds.range.gap(seen.value);
    let ranges = steps.iter().map(|step| step.1).chain([first, bounds.range]);
    let values = ranges.flat_map(|range| [range.low, range.high]).chain([seen.value]);
    let reach = gap.abs() * GAPS_MAX;
    let low = values.clone().min().unwrap_or(0).max(seen.value - reach);
    let high = values.max().unwrap_or(0).min(seen.value + reach);
    let y = |value: i128| {
        rounded((86.0 - (value - low) as f64 / (high - low).max(1) as f64 * 72.0).clamp(-5.0, 105.0))
    };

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
        let is_base = bounds.base.op().is_some_and(|base| base.call == one.op.call);
        let value = if is_base { bounds.base.value() } else { one.value };
        Mark { from: x(one.op.call), to: x(one.op.ret.unwrap_or(one.op.call)), y: y(value) }
    };
    let mut levels: Vec<(f64, String)> = Vec::new();
    for value in [seen.value, seen.value - gap, low, high] {
        if levels.iter().all(|level| (level.0 - y(value)).abs() > 7.0) {
            levels.push((y(value), value.to_string()));
        }
    }
    let start = ranks.keys().next().copied().unwrap_or(from);
    Chart {
        band: points.map(|(x, y)| format!("{x},{y}")).collect::<Vec<_>>().join(" "),
        responses: others.iter().map(|one| mark(one)).filter(|mark| (0.0..100.0).contains(&mark.y)).collect(),
        wrong: mark(seen),
        top: y(bounds.range.high).max(0.0),
        bottom: y(bounds.range.low).min(100.0),
        edge: y(seen.value - gap),
        label: format!("{} {} {}: {}", call(&seen.op), seen.verb(), seen.value, gap_words(gap)),
        range: bounds.range.to_string(),
        levels,
        times: [start, to].map(|at| if time_of(to) > 0 { seconds(time_of(at)) } else { String::new() }),
    }
}
