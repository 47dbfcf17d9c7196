//! The responses of several replicas side by side, with their differences marked.
//!
//! A cell is marked if it differs from the most common content. If there is a tie, the whole column is marked. An entry of a
//! vector clock is marked if another replica is ahead, and shows that replica's counter. Lists are compared as sets, as in
//! the check, and each shows the elements that it lacks. Values and versions are not shortened, because they are the proof.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::history::{Event, Extra, Operation, Outcome, Timestamp, Version};
use serde::Serialize;
use serde_json::{Value, json};

use crate::text::words::{clipped, count, counted_up};

/// The most entries of a vector clock in a cell, and the most elements of a list that the picture shows.
const NAMED_MAX: usize = 8;

#[derive(Debug, Serialize)]
pub(super) struct Cells {
    pub(super) value: Cell,
    pub(super) version: Option<Cell>,
    pub(super) context: Option<Cell>,
    pub(super) timestamp: Option<Cell>,
    pub(super) siblings: Option<Cell>,
}

/// The lines of one cell, and whether it is marked.
#[derive(Debug, Default, Clone, PartialEq, Serialize)]
pub(super) struct Cell {
    pub(super) lines: Vec<Line>,
    pub(super) differs: bool,
    /// The number of elements, for a list.
    #[serde(skip)]
    elements: usize,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Line {
    pub(super) text: String,
    pub(super) differs: bool,
}

impl Cells {
    /// A short form of the replica's value. For a list that lacks elements, it names the missing ones.
    pub(super) fn held(&self) -> ReplicaValue {
        let text = match self.value.lines.as_slice() {
            [_] if self.value.elements > NAMED_MAX => format!("{} elements", self.value.elements),
            lines => lines.last().map(|line| line.text.clone()).unwrap_or_default(),
        };
        let differs = self.value.differs || self.version.as_ref().is_some_and(|version| version.differs);
        ReplicaValue { text, differs }
    }
}

impl Cell {
    fn of(text: String) -> Self {
        Self { lines: vec![Line { text, differs: false }], ..Self::default() }
    }
}

/// A row of cells (value, version, vector clock, timestamp, sibling count) for each read in `answers`, in the same order.
/// What differs between the reads is marked.
pub(super) fn side_by_side(answers: &[Operation<'_>]) -> Vec<Cells> {
    let extras: Vec<Option<&Extra>> = answers.iter().map(|op| answered(op).map(Event::extra)).collect();
    let column = |of: fn(&Extra) -> Option<Cell>| {
        let cells = extras.iter().map(|extra| extra.and_then(of)).collect();
        marked(cells)
    };
    let columns = values(answers)
        .into_iter()
        .zip(column(|extra| extra.version.as_ref().map(version)))
        .zip(contexts(&extras))
        .zip(column(|extra| extra.timestamp.as_ref().map(timestamp)))
        .zip(column(|extra| extra.siblings.map(|n| Cell::of(count(n)))));
    let cells = columns.map(|((((value, version), context), timestamp), siblings)| Cells {
        value,
        version,
        context,
        timestamp,
        siblings,
    });
    cells.collect()
}

/// A short form of one replica's value.
pub(super) struct ReplicaValue {
    pub(super) text: String,
    /// Whether it differs from the most common value.
    pub(super) differs: bool,
}

/// The node that an operation went through, or else its client.
pub(super) fn source(op: &Operation<'_>) -> String {
    op.node().map_or_else(|| format!("client {}", op.session().unwrap_or_default()), str::to_owned)
}

fn answered<'a>(op: &Operation<'a>) -> Option<&'a Event> {
    op.completion.filter(|_| op.outcome() == Outcome::Ok)
}

/// Sets `differs` on the cells that differ from the most common content, or on all if there is a tie. `None` entries are
/// ignored.
fn marked(mut cells: Vec<Option<Cell>>) -> Vec<Option<Cell>> {
    let texts = |cell: &Cell| cell.lines.iter().map(|line| line.text.clone()).collect::<Vec<_>>();
    let mut votes: BTreeMap<Vec<String>, usize> = BTreeMap::new();
    for cell in cells.iter().flatten() {
        *votes.entry(texts(cell)).or_default() += 1;
    }
    let most = votes.values().copied().max().unwrap_or(0);
    let is_only = votes.values().filter(|&&votes| votes == most).count() == 1;
    let common = votes.iter().find(|(_, votes)| is_only && **votes == most).map(|(texts, _)| texts.clone());
    for cell in cells.iter_mut().flatten() {
        cell.differs = votes.len() > 1 && common.as_ref() != Some(&texts(cell));
    }
    cells
}

/// A cell for the value that each read in `answers` returned, marked if it differs from the most common one. A list also
/// shows which elements of the other lists it lacks. A read that did not succeed shows `no response`.
fn values(answers: &[Operation<'_>]) -> Vec<Cell> {
    let lists: Vec<Option<BTreeSet<String>>> =
        answers.iter().map(|op| elements(&answered(op)?.value)).collect();
    let are_lists = lists.iter().flatten().any(|list| !list.is_empty());
    let all: BTreeSet<&String> = lists.iter().flatten().flatten().collect_tree();
    let cell = |(op, list): (&Operation<'_>, &Option<BTreeSet<String>>)| {
        let event = answered(op)?;
        let Some(list) = list.as_ref().filter(|_| are_lists) else {
            let text = if event.value.is_null() { nothing(event.extra()) } else { event.value.to_string() };
            return Some(Cell::of(text));
        };
        let has = if list.is_empty() { "nothing".to_owned() } else { listed(list) };
        let mut lines = vec![Line { text: has, differs: false }];
        let lacks: Vec<&String> = all.iter().copied().filter(|element| !list.contains(*element)).collect();
        if !lacks.is_empty() {
            lines.push(Line { text: format!("lacks {}", listed(lacks)), differs: true });
        }
        Some(Cell { lines, differs: false, elements: list.len() })
    };
    let cells = marked(answers.iter().zip(&lists).map(cell).collect());
    let unanswered = |op: &Operation<'_>| {
        let why = op.completion.and_then(Event::error_name).map(|why| format!(": {}", clipped(why)));
        Cell::of(format!("no response{}", why.unwrap_or_default()))
    };
    answers.iter().zip(cells).map(|(op, cell)| cell.unwrap_or_else(|| unanswered(op))).collect()
}

/// Describes an absent value: `nothing (a tombstone)` if its metadata `extra` has a version that is a non-empty string,
/// and otherwise `nothing`.
fn nothing(extra: &Extra) -> String {
    let tombstone =
        extra.version.as_ref().is_some_and(|version| version.as_str().is_some_and(|v| !v.is_empty()));
    if tombstone { "nothing (a tombstone)" } else { "nothing" }.to_owned()
}

/// The elements of a list as JSON text. Null counts as an empty list, and any other value gives `None`.
fn elements(value: &Value) -> Option<BTreeSet<String>> {
    match value {
        Value::Null => Some(BTreeSet::new()),
        Value::Array(items) => Some(items.iter().map(Value::to_string).collect_tree()),
        _ => None,
    }
}

/// Joins elements, with numbers in numeric order.
fn listed<'t>(elements: impl IntoIterator<Item = &'t String>) -> String {
    let mut elements: Vec<&str> = elements.into_iter().map(String::as_str).collect();
    elements.index_sort_by_key(|element| counted_up(element));
    elements.join(", ")
}

/// The cell for a version, with a line for each of its `|`-separated siblings. An empty version is shown as `none`.
fn version(version: &Version) -> Cell {
    let Some(text) = version.as_str() else { return Cell::of(version.to_string()) };
    let text = if text.is_empty() { "none" } else { text };
    let lines = text.split('|').map(|dot| Line { text: dot.to_owned(), differs: false });
    Cell { lines: lines.collect(), ..Cell::default() }
}

/// Formats a timestamp of nanoseconds and node. Any other form is shown as JSON.
fn timestamp(timestamp: &Timestamp) -> Cell {
    Cell::of(match timestamp.parts() {
        Some((ns, node)) => format!("{ns}, {}", clipped(node)),
        None => json!(timestamp).to_string(),
    })
}

/// The cells of the vector clocks, with a line for each entry: `n1/3: 5 of 7` if this replica is at 5 and another at 7.
/// Entries that differ come first, and those beyond `NAMED_MAX` are only counted.
fn contexts(extras: &[Option<&Extra>]) -> Vec<Option<Cell>> {
    let clock = |extra: &&Option<&Extra>| -> Option<BTreeMap<String, u64>> {
        let entries = extra.as_ref()?.context.as_ref()?.clock()?.iter();
        Some(entries.map(|(actor, n)| (actor.to_string(), *n)).collect_tree())
    };
    let clocks: Vec<Option<BTreeMap<String, u64>>> = extras.iter().map(|extra| clock(&extra)).collect();
    let mut furthest: BTreeMap<&String, u64> = BTreeMap::new();
    for (actor, &n) in clocks.iter().flatten().flatten() {
        let most = furthest.entry(actor).or_default();
        *most = n.max(*most);
    }
    let own = |clock: &BTreeMap<String, u64>, actor: &String| clock.get(actor).copied().unwrap_or(0);
    let (same, other): (Vec<_>, Vec<_>) = furthest
        .iter()
        .partition(|(actor, most)| clocks.iter().flatten().all(|clock| own(clock, actor) == **most));
    let cell = |clock: &BTreeMap<String, u64>| {
        let line = |(actor, most): &(&&String, &u64)| {
            let (actor, most, n) = (clipped(actor), **most, own(clock, actor));
            let text = if n == most { format!("{actor}: {n}") } else { format!("{actor}: {n} of {most}") };
            Line { text, differs: n < most }
        };
        let mut lines: Vec<Line> = other.iter().chain(&same).take(NAMED_MAX).map(line).collect();
        let rest = furthest.len() - lines.len();
        if lines.is_empty() {
            lines.push(Line { text: "empty".to_owned(), differs: false });
        } else if rest > 0 {
            lines.push(Line { text: format!("and {} more", count(rest as u64)), differs: false });
        }
        Cell { lines, ..Cell::default() }
    };
    clocks.iter().map(|clock| clock.as_ref().map(cell)).collect()
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{EventType, Process, REPLICA_READ};
    use serde_json::json;

    use super::*;

    fn cells(answers: &[(Value, &str, Value)]) -> Vec<Cells> {
        let event = |kind, value: &Value| Event::new(Process::Client(0), kind, REPLICA_READ, value.clone());
        let events: Vec<(Event, Event)> = answers
            .iter()
            .map(|(value, version, context)| {
                let mut end = event(EventType::Ok, value);
                end.extra_mut().version = Some((*version).into());
                end.extra_mut().context = Some(context.clone().into());
                (event(EventType::Invoke, &Value::Null), end)
            })
            .collect();
        let operations: Vec<_> = events
            .iter()
            .map(|(invocation, end)| Operation {
                index: invocation.index,
                call: 0,
                ret: Some(1),
                invocation,
                completion: Some(end),
            })
            .collect();
        side_by_side(&operations)
    }

    fn texts(cell: &Cell) -> Vec<&str> {
        cell.lines.iter().map(|line| line.text.as_str()).collect()
    }

    #[test]
    fn what_most_do_not_show_is_marked() {
        let old = || (json!(4), "n1/1:1", json!({"n1/1": 1}));
        let new = || (json!(7), "n2/1:3", json!({"n1/1": 1, "n2/1": 3}));
        let cells_of = cells(&[new(), old(), new()]);
        assert_eq!(cells_of.iter().map(|c| c.value.differs).collect::<Vec<_>>(), [false, true, false]);
        let versions = cells_of.iter().map(|c| c.version.as_ref().unwrap().differs);
        assert_eq!(versions.collect::<Vec<_>>(), [false, true, false]);
        let behind = cells_of[1].context.as_ref().unwrap();
        assert_eq!(texts(behind), ["n2/1: 0 of 3", "n1/1: 1"]);
        assert!(behind.lines[0].differs && !behind.lines[1].differs);
        assert!(cells(&[new(), old()]).iter().all(|c| c.value.differs), "neither is the common one");
        assert!(cells(&[new(), new()]).iter().all(|c| !c.value.differs));
    }

    #[test]
    fn lists_are_compared_by_their_elements() {
        let of = |list: Value| (list, "", json!({}));
        let cells = cells(&[of(json!([1, 2, 3])), of(json!([3, 2, 1])), of(json!([2])), of(Value::Null)]);
        assert_eq!(texts(&cells[0].value), ["1, 2, 3"]);
        assert_eq!(cells.iter().map(|c| c.value.differs).collect::<Vec<_>>(), [false, false, true, true]);
        assert_eq!(texts(&cells[2].value), ["2", "lacks 1, 3"]);
        assert_eq!(texts(&cells[3].value), ["nothing", "lacks 1, 2, 3"]);
        assert_eq!(texts(cells[0].context.as_ref().unwrap()), ["empty"]);
        assert_eq!([&cells[0], &cells[2]].map(|cells| cells.held().text), ["1, 2, 3", "lacks 1, 3"]);
    }

    #[test]
    fn a_long_list_is_whole_in_its_cell_and_counted_in_the_picture() {
        let long: Vec<u64> = (1..=30).collect();
        let cells = cells(&[(json!(long), "", json!({})), (json!([]), "", json!({}))]);
        let all = long.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
        assert_eq!(texts(&cells[0].value), [&all]);
        assert_eq!(texts(&cells[1].value), ["nothing".to_owned(), format!("lacks {all}")]);
        assert_eq!(cells[0].held().text, "30 elements");
    }

    #[test]
    fn a_tombstone_is_told_from_nothing() {
        let cells = cells(&[
            (Value::Null, "n1/1:2", json!({"n1/1": 2})),
            (Value::Null, "", json!({})),
            (json!(1), "n1/1:1|n2/1:1", json!({"n1/1": 1, "n2/1": 1})),
        ]);
        assert_eq!(texts(&cells[0].value), ["nothing (a tombstone)"]);
        assert_eq!(texts(&cells[1].value), ["nothing"]);
        assert_eq!(texts(cells[2].version.as_ref().unwrap()), ["n1/1:1", "n2/1:1"]);
    }
}
