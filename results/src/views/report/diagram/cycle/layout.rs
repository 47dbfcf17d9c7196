//! Lays out the boxes and arrows of a graph of transactions, in pixels.
//!
//! A cycle runs clockwise through two columns, so arrows never cross and labels never overlap.

use growler_checker::anomaly::DependencyKind;
use serde::Serialize;

/// The width of a character in a step or a label.
const LETTER: f64 = 7.3;
/// The width of a character in the smaller line of a box's heading.
const SMALL_LETTER: f64 = 6.7;
const PADDING: f64 = 10.0;
/// The height of a box's heading.
const HEAD: f64 = 42.0;
/// The height of each line below the heading.
const LINE: f64 = 19.0;
const ROW_GAP: f64 = 48.0;
/// Room for the outline of the boxes.
const MARGIN: f64 = 2.0;

/// The text of a transaction's box: its heading, its outcome, and a line for each step or note.
#[derive(Debug, Serialize)]
pub(super) struct Card {
    pub(super) name: String,
    pub(super) call: String,
    /// Client, node and time.
    pub(super) origin: String,
    /// The index of the operation that it links to.
    pub(super) index: Option<u64>,
    pub(super) outcome: &'static str,
    pub(super) lines: Vec<Line>,
}

#[derive(Debug, Serialize)]
pub(super) struct Line {
    pub(super) spans: Vec<Span>,
    /// What is wrong with the step.
    pub(super) remark: Option<String>,
    /// Whether it is a note instead of a step.
    pub(super) note: bool,
}

#[derive(Debug, Serialize)]
pub(super) struct Span {
    pub(super) text: String,
    pub(super) strong: bool,
}

/// The text and style of an arrow.
#[derive(Debug, Serialize)]
pub(super) struct Label {
    pub(super) kind: DependencyKind,
    pub(super) name: &'static str,
    pub(super) detail: String,
    pub(super) marked: bool,
}

#[derive(Debug, Serialize)]
pub(super) struct Graph {
    width: f64,
    height: f64,
    boxes: Vec<Frame>,
    arrows: Vec<Arrow>,
}

#[derive(Debug, Serialize)]
struct Frame {
    x: f64,
    y: f64,
    width: f64,
    height: f64,
    card: Card,
}

#[derive(Debug, Serialize)]
struct Arrow {
    path: String,
    /// The transform that puts the arrowhead at the end of the path.
    head: String,
    /// The position of the first of the label's two lines.
    x: f64,
    y: f64,
    anchor: &'static str,
    label: Label,
}

fn width(text: &str) -> f64 {
    // East Asian characters and emoji take two columns.
    text.chars().map(|c| if c >= '\u{2e80}' { 2.0 } else { 1.0 }).sum()
}

impl Span {
    pub(super) fn plain(text: &str) -> Self {
        Self { text: text.to_owned(), strong: false }
    }
}

impl Line {
    pub(super) fn note(text: String) -> Self {
        Self { spans: vec![Span { text, strong: false }], remark: None, note: true }
    }
}

impl Card {
    /// A single box that represents the transactions numbered `first` to `last`.
    pub(super) fn folded(first: usize, last: usize) -> Self {
        Self {
            name: format!("T{first} to T{last}"),
            call: String::new(),
            origin: format!("{} more transactions", last - first + 1),
            index: None,
            outcome: "folded",
            lines: vec![Line::note("their edges are in the list".to_owned())],
        }
    }

    fn width(&self) -> f64 {
        let lines = self.lines.iter().map(|line| {
            let remark = line.remark.as_deref().map_or(0.0, |remark| width(remark) + 4.0);
            (line.spans.iter().map(|span| width(&span.text)).sum::<f64>() + remark) * LETTER
        });
        let title = (width(&self.name) + width(&self.call) + 3.0) * LETTER;
        (lines.fold(title.max(width(&self.origin) * SMALL_LETTER), f64::max) + 2.0 * PADDING).ceil()
    }

    fn height(&self) -> f64 {
        HEAD + LINE * self.lines.len() as f64 + 8.0
    }
}

impl Label {
    fn width(&self) -> f64 {
        (width(self.name).max(width(&self.detail)) * LETTER).ceil()
    }
}

fn largest(numbers: impl Iterator<Item = f64>) -> f64 {
    numbers.fold(0.0, f64::max)
}

fn graph(boxes: Vec<Frame>, arrows: Vec<Arrow>) -> Graph {
    let labels =
        arrows.iter().filter(|arrow| arrow.anchor == "start").map(|arrow| arrow.x + arrow.label.width());
    let width = largest(boxes.iter().map(|frame| frame.x + frame.width).chain(labels)) + MARGIN;
    Graph { width, height: largest(boxes.iter().map(|frame| frame.y + frame.height)) + MARGIN, boxes, arrows }
}

/// Lays out boxes side by side, without arrows.
pub(super) fn row(cards: Vec<Card>) -> Graph {
    let height = largest(cards.iter().map(Card::height));
    let mut next = MARGIN;
    let boxes = cards.into_iter().map(|card| {
        let (x, width) = (next, card.width());
        next += width + 24.0;
        Frame { x, y: MARGIN, width, height, card }
    });
    graph(boxes.collect(), Vec::new())
}

/// Lays out a cycle of two or more boxes. `labels[i]` belongs to the arrow from box `i` to the next.
pub(super) fn ring(cards: Vec<Card>, labels: Vec<Label>) -> Graph {
    let count = cards.len();
    let rows = count.div_ceil(2);
    // Column and row: the first box is at the top left, and the others go down the right and up the left.
    let cell = |at: usize| if (1..=rows).contains(&at) { (1, at - 1) } else { (0, (count - at) % count) };
    let cells = || cards.iter().enumerate().map(|(at, card)| (cell(at), card));
    let widths =
        [0, 1].map(|column| largest(cells().filter(|(at, _)| at.0 == column).map(|(_, c)| c.width())));
    // Two boxes need the height of two labelled arrows.
    let least = if count == 2 { 104.0 } else { 0.0 };
    let heights: Vec<f64> = (0..rows)
        .map(|row| largest(cells().filter(|(at, _)| at.1 == row).map(|(_, card)| card.height())).max(least))
        .collect();
    let gap = labels[0].width().max(labels[rows].width()).max(64.0) + 40.0;
    let frame = |(at, card)| {
        let (column, row) = cell(at);
        let x = MARGIN + if column == 0 { 0.0 } else { widths[0] + gap };
        let y = MARGIN + heights[..row].iter().sum::<f64>() + ROW_GAP * row as f64;
        Frame { x, y, width: widths[column], height: heights[row], card }
    };
    let boxes: Vec<Frame> = cards.into_iter().enumerate().map(frame).collect();
    let arrows = labels.into_iter().enumerate();
    let arrows =
        arrows.map(|(at, label)| arrow(&boxes[at], &boxes[(at + 1) % count], gap, count == 2, label));
    let arrows = arrows.collect();
    graph(boxes, arrows)
}

/// Routes an arrow between two boxes. `gap` is the distance between the columns. If `is_pair`, an opposite arrow joins
/// the same boxes, so this one is moved off their centre line.
fn arrow(from: &Frame, to: &Frame, gap: f64, is_pair: bool, label: Label) -> Arrow {
    let middle = |frame: &Frame| (frame.x + frame.width / 2.0).round();
    let level = (from.y + from.height / 2.0).round();
    let apart = if is_pair { 25.0 } else { 0.0 };
    // The line stops short of the tip, which the arrowhead covers.
    let (path, (tip_x, tip_y, angle), (x, y, anchor)) = if from.x < to.x {
        let (start, y) = (from.x + from.width, level - apart);
        (format!("M{start} {y}H{}", to.x - 8.0), (to.x, y, 0), (start + gap / 2.0, y - 7.0, "middle"))
    } else if from.x > to.x {
        let (y, end) = (level + apart, to.x + to.width);
        let label = (from.x - gap / 2.0, y - 7.0, "middle");
        if from.y > to.y {
            let (x, end) = (middle(to), to.y + to.height);
            (format!("M{} {y}H{}q-12 0 -12 -12V{}", from.x, x + 12.0, end + 8.0), (x, end, 270), label)
        } else {
            (format!("M{} {y}H{}", from.x, end + 8.0), (end, y, 180), label)
        }
    } else if from.y < to.y {
        let (x, start) = (middle(from), from.y + from.height);
        (format!("M{x} {start}V{}", to.y - 8.0), (x, to.y, 90), (x + 12.0, start + 18.0, "start"))
    } else {
        let (x, end) = (middle(from), to.y + to.height);
        (format!("M{x} {}V{}", from.y, end + 8.0), (x, end, 270), (x + 12.0, end + 21.0, "start"))
    };
    Arrow { path, head: format!("translate({tip_x} {tip_y}) rotate({angle})"), x, y, anchor, label }
}
