//! The history of one key as a picture: a lane for each replica with the writes that it coordinated, the faults across
//! all lanes, and each replica's final value on the right.
//!
//! Time is to scale, unlike in a counterexample's picture: writes lost in a partition precede the reads that reveal the
//! loss by seconds, and their exact order rarely matters. A write is therefore a mark, not a bar. Only the writes that
//! the table of missing writes lists get a label, if there is room. The write that the finding is about has the first claim.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::evaluation::details::is_write;
use growler_checker::history::{Operation, Outcome, REPLICA_READ};
use growler_plan::FaultEntry;
use serde::Serialize;

use super::cells::ReplicaValue;
use super::missing::Missing;
use crate::analysis::finding_context::title;
use crate::text::narrative::fault_sentence;
use crate::text::narrative::label::label;
use crate::text::words::seconds;
use crate::views::report::axis::{TimeTick, round_times, rounded};

/// The dimensions of one variant of the picture, for a wide or a narrow window. Lengths are in pixels.
#[derive(Debug, Clone, Copy)]
pub(super) struct Frame {
    width: f64,
    /// Where the lanes begin and end.
    left: f64,
    right: f64,
    /// The x coordinate of each replica's final value.
    held_x: f64,
    /// The height of a line above each lane for its name and final value. If it is 0, they are beside the lane.
    heading: f64,
    ticks: u64,
}

pub(super) const WIDE: Frame =
    Frame { width: 1040.0, left: 92.0, right: 840.0, held_x: 856.0, heading: 0.0, ticks: 8 };
pub(super) const NARROW: Frame =
    Frame { width: 336.0, left: 4.0, right: 328.0, held_x: 92.0, heading: 18.0, ticks: 4 };

/// Room for a lane's name.
const NAME: f64 = 84.0;
/// Room for the label of a tick, which has the time of day.
const TICK_LABEL: f64 = 80.0;
const LANE: f64 = 46.0;
const BAND_ROW: f64 = 20.0;
const FOOT: f64 = 38.0;
/// The height of an ordinary write's mark.
const MARK: f64 = 10.0;
/// The height of the mark of a write that some replica lacks.
const TALL: f64 = 18.0;
/// The width of a letter.
const LETTER: f64 = 7.3;
/// The most writes that are drawn.
const MARKS_MAX: usize = 2_000;
/// The margin before the period that is shown, as a fraction of its length.
const BEFORE: f64 = 0.05;

/// The laid-out picture of one key's history, for the template to draw. Lengths are in pixels.
#[derive(Debug, Serialize)]
pub(super) struct KeyPicture {
    width: f64,
    height: f64,
    left: f64,
    right: f64,
    held_x: f64,
    top: f64,
    bottom: f64,
    lanes: Vec<Lane>,
    bands: Vec<Band>,
    marks: Vec<Mark>,
    /// How many writes of the period have no mark, because there are too many.
    undrawn: usize,
    reads: Vec<Read>,
    ticks: Vec<TimeTick>,
}

#[derive(Debug, Serialize)]
struct Lane {
    /// The y coordinate of the lane's middle.
    y: f64,
    /// The baseline of its texts.
    text_y: f64,
    node: String,
    /// The replica's final value. Empty for a node that is not a replica.
    held: String,
    /// Whether it differs from the other replicas.
    differs: bool,
}

#[derive(Debug, Serialize)]
struct Band {
    x: f64,
    y: f64,
    width: f64,
    /// Empty if there is no room for it.
    label: String,
    about: String,
}

#[derive(Debug, Serialize)]
struct Mark {
    x: f64,
    y: f64,
    width: f64,
    height: f64,
    outcome: &'static str,
    /// `missing` if some replica lacks it, `held` for any other write that the finding is about, or empty.
    role: &'static str,
    label: String,
    about: String,
}

#[derive(Debug, Serialize)]
struct Read {
    x: f64,
    y: f64,
    is_wrong: bool,
    /// Whether it has the label of its lane's wrong reads.
    has_label: bool,
    about: String,
}

/// Maps times to pixels.
#[derive(Clone, Copy)]
struct Scale {
    from_ns: u64,
    to_ns: u64,
    frame: Frame,
}

impl Frame {
    /// The y coordinate of a lane's top, relative to that of the first lane.
    fn lane_top(self, lane: usize) -> f64 {
        (self.heading + LANE) * lane as f64
    }

    fn lane_middle(self, lane: usize) -> f64 {
        self.lane_top(lane) + self.heading + LANE / 2.0
    }

    fn text_baseline(self, lane: usize) -> f64 {
        if self.heading > 0.0 { self.lane_top(lane) + 14.0 } else { self.lane_middle(lane) + 4.0 }
    }
}

impl Scale {
    fn x(self, ns: u64) -> f64 {
        let span = (self.to_ns - self.from_ns).max(1) as f64;
        let part = ns.clamp(self.from_ns, self.to_ns) - self.from_ns;
        rounded(self.frame.left + part as f64 / span * (self.frame.right - self.frame.left))
    }
}

/// Lays out the key's operations, `of_key`, and `faults` from `from_ns` to `to_ns` of a run that lasted `run_ns`.
/// `answers` are the key's final reads, and `held` their values as text. `wrong` has the indexes of the reads to mark
/// as wrong. The writes in `missing` are highlighted. Failed writes are omitted.
pub(super) fn draw(
    of_key: &[Operation<'_>],
    (answers, held): (&[Operation<'_>], &[ReplicaValue]),
    wrong: &[u64],
    missing: &Missing,
    faults: &[&FaultEntry],
    (from_ns, to_ns, run_ns): (u64, u64, u64),
    frame: Frame,
) -> KeyPicture {
    let before = ((to_ns - from_ns) as f64 * BEFORE) as u64;
    let scale = Scale { from_ns: from_ns.saturating_sub(before), to_ns, frame };
    let in_view =
        |op: &&Operation<'_>| op.start_ns() <= to_ns && op.end_ns().unwrap_or(run_ns) >= scale.from_ns;
    let mut written: Vec<&Operation<'_>> =
        of_key.iter().filter(|op| is_write(op) && op.outcome() != Outcome::Fail).filter(in_view).collect();
    let undrawn = written.len().saturating_sub(MARKS_MAX);
    // The least important come first: they are dropped first, and the others are drawn over them.
    written.index_sort_by_key(|op| (missing.is_proof(op.index), missing.is_lacked(op.index)));
    written.drain(..undrawn);
    let mut nodes: Vec<&str> = answers.iter().map(node).collect();
    nodes.extend(written.iter().map(|op| node(op)));
    let marked: Vec<_> = of_key.iter().filter(|op| wrong.contains(&op.index)).collect();
    nodes.extend(marked.iter().map(|op| node(op)));
    nodes.sort_unstable();
    nodes.dedup();
    let (bands, rows) = bands(faults, scale, run_ns);
    let top = BAND_ROW * rows as f64 + 4.0;
    let y_of = |op: &Operation<'_>| {
        let lane = nodes.binary_search(&node(op)).unwrap_or(0);
        top + frame.lane_middle(lane)
    };
    let bottom = top + frame.lane_top(nodes.len());
    let asked = of_key.iter().filter(|op| op.invocation.f == REPLICA_READ && op.outcome() == Outcome::Ok);
    let reads: Vec<&Operation<'_>> = asked.filter(in_view).collect();
    let mut reads = if reads.is_empty() { answers.iter().collect() } else { reads };
    // Draw the wrong reads last, so that no other covers them.
    reads.retain(|op| !wrong.contains(&op.index));
    reads.extend(&marked);
    let read = |op: &Operation<'_>| Read {
        x: scale.x(op.start_ns()),
        y: y_of(op),
        is_wrong: wrong.contains(&op.index),
        has_label: marked
            .iter()
            .rfind(|other| node(other) == node(op))
            .is_some_and(|last| last.index == op.index),
        about: format!("{}: {} (index {})", seconds(op.start_ns()), label(op), op.invocation.index),
    };
    let mut ticks = round_times(scale.from_ns, scale.to_ns, frame.ticks, |ns| scale.x(ns));
    ticks.retain(|tick| tick.at + TICK_LABEL <= frame.width);
    KeyPicture {
        width: frame.width,
        height: bottom + FOOT,
        left: frame.left,
        right: frame.right,
        held_x: frame.held_x,
        top,
        bottom,
        lanes: lanes(&nodes, answers, held, top, frame),
        marks: marks(&written, missing, scale, y_of),
        undrawn,
        reads: reads.into_iter().map(read).collect(),
        ticks,
        bands,
    }
}

fn node<'a>(op: &Operation<'a>) -> &'a str {
    op.node().unwrap_or("?")
}

/// A lane for each of `nodes`, starting at the y coordinate `top`, with the value of the node's last read in `answers`.
/// `held` has those reads' values, in the same order.
fn lanes(
    nodes: &[&str],
    answers: &[Operation<'_>],
    held: &[ReplicaValue],
    top: f64,
    frame: Frame,
) -> Vec<Lane> {
    let lane = |(at, name): (usize, &&str)| {
        let held = answers.iter().zip(held).rev().find(|(op, _)| node(op) == *name).map(|(_, held)| held);
        Lane {
            y: top + frame.lane_middle(at),
            text_y: top + frame.text_baseline(at),
            node: fitted(name, NAME),
            held: held.map(|held| fitted(&held.text, frame.width - frame.held_x - 24.0)).unwrap_or_default(),
            differs: held.is_some_and(|held| held.differs),
        }
    };
    nodes.iter().enumerate().map(lane).collect()
}

/// A band for each fault, with one row for each kind of fault, and the number of rows.
fn bands(faults: &[&FaultEntry], scale: Scale, run_ns: u64) -> (Vec<Band>, usize) {
    let mut kinds: Vec<&str> = Vec::new();
    let mut bands = Vec::new();
    for fault in faults {
        let Some((from, to)) = fault.window(run_ns) else { continue };
        let row = kinds.iter().position(|kind| *kind == fault.fault).unwrap_or(kinds.len());
        if row == kinds.len() {
            kinds.push(&fault.fault);
        }
        let (x, right) = (scale.x(from), scale.x(to));
        let name = title(fault);
        let fits = |name: &&str| name.chars().count() as f64 * LETTER * 0.92 + 10.0 <= right - x;
        bands.push(Band {
            x,
            y: BAND_ROW * row as f64,
            width: rounded((right - x).max(2.0)),
            label: [name.as_str(), &fault.fault].into_iter().find(fits).unwrap_or_default().to_owned(),
            about: fault_sentence(fault, run_ns),
        });
    }
    (bands, kinds.len())
}

fn marks(
    written: &[&Operation<'_>],
    missing: &Missing,
    scale: Scale,
    y_of: impl Fn(&Operation<'_>) -> f64,
) -> Vec<Mark> {
    // The lane and the extent of each label so far.
    let mut labels: Vec<(&str, f64, f64)> = Vec::new();
    let mut marks = Vec::new();
    for op in written.iter().rev() {
        let is_lacked = missing.is_lacked(op.index);
        let role = match (is_lacked, missing.is_proof(op.index)) {
            (true, _) => "missing",
            (false, true) => "held",
            (false, false) => "",
        };
        let (x, end) = (scale.x(op.start_ns()), scale.x(op.end_ns().unwrap_or(scale.to_ns)));
        let middle = y_of(op);
        let height = if is_lacked { TALL } else { MARK };
        let name = label(op);
        let right = x + name.chars().count() as f64 * LETTER + 8.0;
        let taken = labels.iter().any(|&(lane, from, until)| lane == node(op) && from < right && x < until);
        let is_listed = missing.rows().any(|write| write.index == op.index);
        let has_label = is_listed && !taken && right < scale.frame.right;
        if has_label {
            labels.push((node(op), x, right));
        }
        // An indeterminate write may take effect at any time, but a bar to the end would hide the others.
        let width = if op.outcome() == Outcome::Ok { (end - x).max(2.5) } else { 6.0 };
        marks.push(Mark {
            x,
            y: rounded(middle - height / 2.0),
            width: rounded(width),
            height,
            outcome: op.outcome().name(),
            role,
            label: if has_label { name.clone() } else { String::new() },
            about: format!(
                "{}: {name}: {} (index {})",
                seconds(op.start_ns()),
                op.outcome().name(),
                op.invocation.index
            ),
        });
    }
    marks.reverse();
    marks
}

/// Cuts `text` to the characters that fit in `width` pixels, and appends `…` if it was longer.
fn fitted(text: &str, width: f64) -> String {
    match text.char_indices().nth((width / LETTER) as usize) {
        Some((end, _)) => format!("{}…", text[..end].trim_end()),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, HistoryBuilder, pair};
    use growler_plan::Plan;
    use serde_json::json;

    use super::*;
    use crate::views::report::replicas::missing::tests::found;

    fn at(history: HistoryBuilder, node: &str, times_ms: [u64; 2], version: &str, clock: u64) -> Vec<Event> {
        let mut events = history.events();
        for (event, ms) in events.iter_mut().zip(times_ms) {
            event.node = Some(node.into());
            event.time = ms * 1_000_000;
            event.extra_mut().version = Some(version.into());
            event.extra_mut().context = Some(json!({"n1/1": clock}).into());
        }
        events
    }

    #[test]
    fn writes_lie_in_their_lanes_at_their_times_and_replicas_say_what_they_hold() {
        let key = || HistoryBuilder::new().on("k");
        let mut events = at(key().write(0, 1), "n1", [1_000, 1_001], "n1/1:1", 1);
        events.extend(at(key().write(0, 2), "n1", [2_000, 2_001], "n1/1:2", 2));
        let read = |value: u64| key().invoke(0, REPLICA_READ, ()).ok(0, value);
        events.extend(at(read(2), "n1", [9_000, 9_001], "n1/1:2", 2));
        events.extend(at(read(1), "n2", [9_500, 10_000], "n1/1:1", 1));
        (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
        let operations = pair(&events).unwrap();
        let plan: Plan = serde_json::from_value(
            json!({"faults": [{"fault": "partition", "targets": ["n2"], "actual": [1_500_000_000, 6_000_000_000_u64]}]}),
        )
        .unwrap();
        let answers = &operations[2..];
        let missing = found(&events, &[4, 6]);
        let faults: Vec<_> = plan.faults.iter().collect();
        let span = (2_000_000_000, 10_000_000_000, 10_000_000_000);
        let held = [2, 1].map(|n| ReplicaValue { text: n.to_string(), differs: n == 1 });
        let picture = draw(&operations, (answers, &held), &[], &missing, &faults, span, WIDE);

        let held: Vec<_> =
            picture.lanes.iter().map(|lane| (&*lane.node, &*lane.held, lane.differs)).collect();
        assert_eq!(held, [("n1", "2", false), ("n2", "1", true)]);
        let marks: Vec<_> = picture.marks.iter().map(|mark| (&*mark.label, mark.role)).collect();
        assert_eq!(marks, [("write 2", "missing")], "the write before is out of view");
        let (mark, band) = (&picture.marks[0], &picture.bands[0]);
        assert!(picture.left < mark.x && mark.x + mark.width < picture.reads[0].x);
        assert!(
            band.x == picture.left
                && band.x + band.width < picture.reads[0].x
                && band.label == "partition n2"
        );
        assert!(picture.reads[0].x < picture.reads[1].x && picture.reads[1].x < picture.right);
        assert!((picture.lanes[0].y - mark.y - mark.height / 2.0).abs() < 0.01);
    }
}
