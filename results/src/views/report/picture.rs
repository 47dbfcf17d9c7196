//! The counterexample as a picture: a lane for each client, and a bar from each invocation to its completion.
//!
//! Operations may lie seconds apart and take a millisecond each, so time is not to scale. The order, which is what a proof
//! depends on, is exact: each start and end has its own position, and a longer pause gets a wider gap, up to a limit. Bars
//! are wide enough for their labels. The impossible operation is marked, and context is dropped if space is short.
//!
//! A `Story` holds the operations to draw (its *steps*) and the faults around them. Steps that are not part of the proof are
//! *context*. A *callout* is the label that says why the marked operation is impossible. Lengths are in pixels.

mod call;
mod contradiction;
mod upright;

use std::collections::BTreeMap;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::Facts;
use growler_checker::finding::details::Details;
use growler_checker::verdict::Anomaly;
use serde::Serialize;

use super::axis::{TimeTick, rounded};
use crate::analysis::finding_context::title;
use crate::text::narrative::label::{Label, is_of_bank};
use crate::text::narrative::{Step, Story};
use contradiction::Contradiction;
use upright::Upright;

const GUTTER: f64 = 92.0;
const LANE: f64 = 46.0;
const BAR: f64 = 36.0;
/// The height that a callout adds to its lane.
const CALLOUT: f64 = 30.0;
/// The minimum length of an arrow.
const ARROW: f64 = 36.0;
const BAND_ROW: f64 = 20.0;
const FOOT: f64 = 38.0;
/// The width that a picture fills if it can.
const WIDTH: f64 = 1040.0;
/// The width beyond which context is left out. The page scales a picture down a little before it scrolls.
const WIDTH_MAX: f64 = 1200.0;
/// The width of a letter in a bar.
const LETTER: f64 = 7.3;
/// Room in a bar beside its label: padding and the sign of its outcome.
const PADDING: f64 = 34.0;
/// The minimum distance between two tick labels.
const TICK: f64 = 108.0;

/// The laid-out picture of one counterexample, for the template to draw.
#[derive(Debug, Serialize)]
pub(super) struct Picture {
    width: f64,
    height: f64,
    /// Where lanes begin, below the rows of faults.
    top: f64,
    /// Where lanes end.
    bottom: f64,
    lanes: Vec<Lane>,
    bars: Vec<Bar>,
    bands: Vec<Band>,
    ticks: Vec<Tick>,
    headline: Option<String>,
    callout: Option<Callout>,
    /// The index of the operation that the callout belongs to.
    culprit: Option<u64>,
    arrows: Vec<Arrow>,
    /// The number of context operations that were left out for lack of room.
    omitted: usize,
    upright: Upright,
}

/// The label under the marked bar that says why its operation is impossible.
#[derive(Debug, Serialize)]
struct Callout {
    x: f64,
    y: f64,
    width: f64,
    /// The x coordinate at which the callout points at the bar.
    pointer: f64,
    text: String,
}

/// An arrow from the end of one bar to the start of another.
#[derive(Debug, Serialize)]
struct Arrow {
    path: String,
    /// The position of the arrow's tip.
    x: f64,
    y: f64,
    /// Whether it touches the marked bar.
    marked: bool,
}

#[derive(Debug, Serialize)]
struct Lane {
    y: f64,
    label: String,
}

#[derive(Debug, Serialize)]
struct Bar {
    x: f64,
    y: f64,
    width: f64,
    height: f64,
    label: String,
    detail: String,
    /// The client's name. Empty in a shared lane, where `detail` names the client.
    client: String,
    outcome: &'static str,
    /// Whether it never completed.
    open: bool,
    proof: bool,
    marked: bool,
    index: u64,
}

#[derive(Debug, Serialize)]
struct Band {
    x: f64,
    width: f64,
    y: f64,
    label: String,
}

#[derive(Debug, Serialize)]
struct Tick {
    time: TimeTick,
    /// Whether the tick is so near the right edge that its label goes on its left.
    last: bool,
}

/// A point on the time axis: the start or end of an operation or a fault, with its index in the story's `steps` or
/// `faults`.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Mark {
    Start(usize),
    End(usize),
    FaultStart(usize),
    FaultEnd(usize),
}

/// Lays out the picture of `story`, and marks the `wrong` responses that `anomaly` shows to be impossible. While the picture is
/// wider than `WIDTH_MAX`, it drops the context operation that is farthest from the end of the proof.
pub(super) fn draw(
    story: &Story<'_>,
    anomaly: &Anomaly,
    facts: &Facts,
    details: &Details,
    wrong: &[u64],
    run_end_ns: u64,
) -> Picture {
    let contradiction = contradiction::describe(anomaly, facts, details, story);
    let label = Label { with_key: false, is_of_bank: is_of_bank(anomaly, facts) };
    let is_needed = |step: &Step<'_>| {
        let index = step.op.index;
        step.proof || wrong.contains(&index) || contradiction.iter().any(|found| found.cited.contains(&index))
    };
    let steps = story.steps.iter().map(|step| Step { op: step.op, proof: is_needed(step) }).collect();
    let mut shown = Story { steps, omitted: 0, faults: story.faults.clone(), span: story.span };
    let centre = shown.steps.iter().rfind(|step| step.proof).map_or(0, |step| step.op.index);
    // While the picture is too wide, drop the context operation that is farthest from the end of the proof.
    loop {
        let picture = lay_out(&shown, contradiction.as_ref(), wrong, label, run_end_ns);
        let context = shown.steps.iter().enumerate().filter(|(_, step)| !step.proof);
        match context.max_by_key(|(_, step)| step.op.index.abs_diff(centre)) {
            Some((farthest, _)) if picture.width > WIDTH_MAX && shown.steps.len() > 1 => {
                shown.steps.remove(farthest);
            }
            _ => return Picture { omitted: story.steps.len() - shown.steps.len(), ..picture },
        }
    }
}

fn lay_out(
    story: &Story<'_>,
    contradiction: Option<&Contradiction>,
    wrong: &[u64],
    label: Label,
    run_end_ns: u64,
) -> Picture {
    let (names, mut bars) = lanes(story, label);
    let step_of = |index: u64| story.steps.iter().position(|step| step.op.index == index);
    let culprit = contradiction.and_then(|found| step_of(found.culprit));
    let arrows = contradiction.iter().flat_map(|found| &found.arrows);
    let arrows: Vec<_> = arrows.filter_map(|&(from, to)| step_of(from).zip(step_of(to))).collect();
    let (positions, end) = x_positions(story, &bars, &arrows, run_end_ns);
    let stretch = ((WIDTH - GUTTER) / end).clamp(1.0, 2.5);
    let end = rounded(end * stretch);
    let x_of = |mark: Mark| {
        positions.iter().find(|(m, _, _)| *m == mark).map(|(_, _, x)| rounded(GUTTER + x * stretch))
    };
    let top = BAND_ROW * story.faults.len() as f64 + 4.0;
    let callout_lane = culprit.map(|step| bars[step].0);
    let y_of = |lane: usize| {
        top + LANE * lane as f64 + if callout_lane.is_some_and(|above| above < lane) { CALLOUT } else { 0.0 }
    };
    for (i, (lane, bar)) in bars.iter_mut().enumerate() {
        bar.x = x_of(Mark::Start(i)).unwrap_or(GUTTER);
        bar.y = y_of(*lane) + (LANE - BAR) / 2.0;
        bar.width = rounded((x_of(Mark::End(i)).unwrap_or(GUTTER + end) - bar.x).max(1.0));
        bar.marked = wrong.contains(&bar.index);
    }
    let bars: Vec<Bar> = bars.into_iter().map(|(_, bar)| bar).collect();
    let bands = story.faults.iter().enumerate().map(|(i, fault)| {
        let x = x_of(Mark::FaultStart(i)).unwrap_or(GUTTER);
        let right = x_of(Mark::FaultEnd(i)).unwrap_or(GUTTER + end);
        let label = title(fault);
        Band { x, width: rounded((right - x).max(2.0)), y: BAND_ROW * i as f64, label }
    });
    let callout =
        contradiction.zip(culprit).map(|(found, step)| callout(&found.callout, &bars[step], GUTTER + end));
    let right = callout.iter().map(|callout| callout.x + callout.width).fold(GUTTER + end, f64::max);
    let bottom = y_of(names.len());
    Picture {
        width: rounded(right + 12.0),
        height: bottom + FOOT,
        top,
        bottom,
        arrows: arrows.iter().map(|&(from, to)| arrow(&bars[from], &bars[to])).collect(),
        bars,
        bands: bands.collect(),
        ticks: ticks(story, &positions, stretch, end),
        lanes: names.into_iter().enumerate().map(|(lane, label)| Lane { y: y_of(lane), label }).collect(),
        headline: contradiction.map(|found| found.headline.clone()),
        callout,
        culprit: contradiction.map(|found| found.culprit),
        omitted: 0,
        upright: upright::lay_out(story, &marks(story, run_end_ns)),
    }
}

/// Assigns the steps to lanes. Returns the lanes' names, and each step's lane and bar. A bar has its minimum width and
/// no position yet.
///
/// Each client with an operation in the proof gets its own lane, in the order of their first operations. The other
/// clients share the last lanes.
fn lanes(story: &Story<'_>, label: Label) -> (Vec<String>, Vec<(usize, Bar)>) {
    let steps = &story.steps;
    let has_proof = |session| steps.iter().any(|step| step.proof && step.op.session() == session);
    let with_keys = steps.iter().any(|step| step.op.key() != steps[0].op.key());
    // The name of each lane, and where its last operation ends in the history.
    let mut lanes: Vec<(String, usize)> = Vec::new();
    let mut bars = BTreeMap::new();
    for own_lane in [true, false] {
        for (i, step) in steps.iter().enumerate().filter(|(_, step)| has_proof(step.op.session()) == own_lane)
        {
            let op = &step.op;
            let client = op.session().map_or_else(|| "nemesis".to_owned(), |s| format!("client {s}"));
            let client = op.carried().map_or(client, |write| format!("window {}", write.window));
            let detail = call::detail(op, with_keys);
            let own_client = if own_lane { client.clone() } else { String::new() };
            let (name, detail) = match detail {
                _ if own_lane => (client, detail),
                _ if detail.is_empty() => ("others".to_owned(), client),
                _ => ("others".to_owned(), format!("{detail} · {client}")),
            };
            let free = lanes.iter().position(|(known, end)| *known == name && *end < op.call);
            let lane = free.unwrap_or_else(|| {
                lanes.push((name, 0));
                lanes.len() - 1
            });
            lanes[lane].1 = op.ret.unwrap_or(usize::MAX);
            bars.insert(i, (lane, bar(step, call::title(op, label), detail, own_client)));
        }
    }
    (lanes.into_iter().map(|(name, _)| name).collect(), bars.into_values().collect())
}

fn bar(step: &Step<'_>, label: String, detail: String, client: String) -> Bar {
    let width = (text_width(&label) + PADDING).max(text_width(&detail) * 0.88 + 20.0);
    Bar {
        x: 0.0,
        y: 0.0,
        width,
        height: BAR,
        label,
        detail,
        client,
        outcome: step.op.outcome().name(),
        open: step.op.completion.is_none(),
        proof: step.proof,
        marked: false,
        index: step.op.invocation.index,
    }
}

fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * LETTER
}

/// Places a callout under its bar, moved left so that it ends before `right` if possible.
fn callout(text: &str, bar: &Bar, right: f64) -> Callout {
    let width = rounded(text_width(text) + 20.0);
    let x = rounded(bar.x.min(right - width).max(GUTTER));
    Callout { x, y: bar.y + BAR + 8.0, width, pointer: rounded(bar.x + 20.0), text: text.to_owned() }
}

/// An arrow from the end of one bar to the start of another. Its vertical part is just after the first bar, where no
/// other bar can begin or end.
fn arrow(from: &Bar, to: &Bar) -> Arrow {
    let (start, y) = (rounded(from.x + from.width), to.y + BAR / 2.0);
    let path = format!("M{start} {}h4V{y}H{}", from.y + BAR / 2.0, rounded(to.x - 8.0));
    Arrow { path, x: to.x, y, marked: from.marked || to.marked }
}

/// Assigns x positions from left to right, leaving room for the bars' labels and for arrows. `bars` holds each step's
/// lane and bar, and `arrows` holds pairs of step indexes. Returns each start and end with its time in nanoseconds and
/// its position, and the position of the right edge.
fn x_positions(
    story: &Story<'_>,
    bars: &[(usize, Bar)],
    arrows: &[(usize, usize)],
    run_end_ns: u64,
) -> (Vec<(Mark, u64, f64)>, f64) {
    let mut positions = Vec::new();
    let mut x: f64 = 10.0;
    let mut before = story.span.0;
    let (mut starts, mut ends) = (BTreeMap::new(), BTreeMap::new());
    let mut lane_ends: BTreeMap<usize, f64> = BTreeMap::new();
    for (mark, ns) in marks(story, run_end_ns) {
        x += gap(ns.saturating_sub(before));
        before = ns;
        match mark {
            Mark::Start(i) => {
                x = x.max(lane_ends.get(&bars[i].0).map_or(0.0, |end| end + 8.0));
                let sources = arrows.iter().filter(|(_, to)| *to == i).filter_map(|(from, _)| ends.get(from));
                x = sources.fold(x, |x, end: &f64| x.max(end + ARROW));
                starts.insert(i, x);
            }
            Mark::End(i) => {
                x = x.max(starts.get(&i).copied().unwrap_or(0.0) + bars[i].1.width);
                lane_ends.insert(bars[i].0, x);
                ends.insert(i, x);
            }
            Mark::FaultStart(_) | Mark::FaultEnd(_) => {}
        }
        positions.push((mark, ns, x));
    }
    let open = story.steps.iter().enumerate().filter(|(_, step)| step.op.completion.is_none());
    let open = open.map(|(i, _)| starts.get(&i).copied().unwrap_or(0.0) + bars[i].1.width);
    let end = open.fold(x + 10.0, f64::max);
    (positions, end)
}

impl Mark {
    /// Whether it belongs to a write of an earlier window, which has no time in this run.
    fn is_carried(self, story: &Story<'_>) -> bool {
        matches!(self, Self::Start(i) | Self::End(i) if story.steps[i].op.carried().is_some())
    }
}

/// The starts and ends of the story's operations in history order, each with its time in nanoseconds. The start and end
/// of a fault are inserted by time, if they are within the story's span.
fn marks(story: &Story<'_>, run_end_ns: u64) -> Vec<(Mark, u64)> {
    let mut ordered: Vec<(u64, Mark, u64)> = Vec::new();
    for (i, step) in story.steps.iter().enumerate() {
        ordered.push((step.op.invocation.index, Mark::Start(i), step.op.start_ns()));
        if let (Some(end), Some(ns)) = (step.op.completion, step.op.end_ns()) {
            ordered.push((end.index, Mark::End(i), ns));
        }
    }
    ordered.index_sort_by_key(|(index, _, _)| *index);
    let mut marks: Vec<_> = ordered.into_iter().map(|(_, mark, ns)| (mark, ns)).collect();
    for (i, fault) in story.faults.iter().enumerate() {
        let Some((from, to)) = fault.window(run_end_ns) else { continue };
        for (mark, ns) in [(Mark::FaultStart(i), from), (Mark::FaultEnd(i), to)] {
            if story.span.0 <= ns && ns <= story.span.1 {
                let at = marks.partition_point(|(_, other)| *other <= ns);
                marks.insert(at, (mark, ns));
            }
        }
    }
    marks
}

/// The width for a pause of `ns` nanoseconds. It grows logarithmically from 8 to at most 48 pixels.
fn gap(ns: u64) -> f64 {
    (8.0 + 4.0 * (1.0 + ns as f64 / 1e6).log2()).min(48.0)
}

/// The ticks of the time axis, at as many of the marks in `positions` as have room for a label. `stretch` scales the marks'
/// positions. A label that would pass the right edge, `end`, is put left of its tick.
fn ticks(story: &Story<'_>, positions: &[(Mark, u64, f64)], stretch: f64, end: f64) -> Vec<Tick> {
    if story.span.1 == 0 {
        // The history has no times.
        return Vec::new();
    }
    let digits = if story.span.1 - story.span.0 < 20_000_000 { 5 } else { 3 };
    let mut ticks = Vec::new();
    let mut free_from = 0.0;
    for (_, ns, x) in positions.iter().filter(|(mark, ..)| !mark.is_carried(story)) {
        let x = x * stretch;
        let last = x + TICK > end;
        let from = if last { x - TICK } else { x };
        if from >= free_from {
            ticks.push(Tick { time: TimeTick::new(rounded(GUTTER + x), *ns, digits), last });
            free_from = from + TICK;
        }
    }
    ticks
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Process};
    use growler_plan::Plan;
    use serde_json::json;

    use super::*;

    fn event(index: u64, process: u64, kind: EventType, time: u64) -> Event {
        Event { index, time, ..Event::new(Process::Client(process), kind, "write", json!(process)) }
    }

    #[test]
    fn the_order_of_the_history_is_the_order_of_the_picture() {
        let events = [
            event(0, 1, EventType::Invoke, 5),
            event(1, 2, EventType::Invoke, 5),
            event(2, 1, EventType::Ok, 5),
            event(3, 1, EventType::Invoke, 9_000_000_000),
            event(4, 1, EventType::Ok, 9_000_000_001),
        ];
        let plan: Plan = serde_json::from_value(
            json!({"faults": [{"fault": "kill", "targets": ["n1"], "actual": [7, null], "outcome": "installed"}]}),
        )
        .unwrap();
        let operations = growler_checker::history::pair(&events).unwrap();
        let steps = operations.iter().map(|op| Step { op: *op, proof: true }).collect();
        let story =
            Story { steps, omitted: 0, faults: plan.faults.iter().collect(), span: (5, 9_000_000_001) };
        let picture = draw(
            &story,
            &Anomaly::claim("nonlinearizable", &[0, 1, 3]),
            &Facts::Unstated,
            &Details::default(),
            &[],
            10_000_000_000,
        );
        let bar = |i: usize| (picture.bars[i].x, picture.bars[i].x + picture.bars[i].width);
        assert!(bar(0).0 < bar(1).0 && bar(1).0 < bar(0).1, "they overlap");
        assert!(bar(0).1 < bar(2).0, "one after the other");
        assert!(picture.bars[1].open && bar(1).1 > bar(2).1, "what never ended goes to the edge");
        assert_eq!(picture.lanes.len(), 2);
        let band = &picture.bands[0];
        assert!(bar(0).1 < band.x && band.x < bar(2).0 && band.label == "kill n1");
        assert!(bar(1).1 <= picture.width);
        for pair in picture.ticks.windows(2) {
            let room = if pair[1].last { 2.0 * TICK } else { TICK };
            assert!(
                pair[0].last || pair[1].time.at - pair[0].time.at >= room,
                "{} is legible",
                pair[1].time.label
            );
        }
        for bar in &picture.bars {
            assert!(bar.width >= bar.label.chars().count() as f64 * LETTER, "{} fits", bar.label);
        }
    }
}
