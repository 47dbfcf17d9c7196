//! The section on eventual consistency: the statistics of its checks, as text, tables and one chart.
//!
//! This module gives the numbers in each check's `stats` their labels and units. A missing number is left out, never
//! guessed, and a run without these checks has no such section. The checks define what the numbers mean.

mod blocks;
mod staleness;

use std::collections::BTreeMap;

use growler_checker::verdict::{Report, Validity};
use serde::Serialize;
use serde_json::Value;

use super::axis::Tick;
use crate::files::contents::Contents;
use crate::text::words::{count, duration};

#[derive(Debug, Serialize)]
pub(super) struct Section {
    title: &'static str,
    blocks: Vec<Block>,
}

/// The part of the section that shows one check's result and statistics.
#[derive(Debug, Default, Serialize)]
struct Block {
    title: &'static str,
    /// The check's result: `held`, `broken`, `unknown`, `not checked`, or `measured` if it had no bound.
    answer: &'static str,
    /// Whether the check had no bound to enforce.
    only_measured: bool,
    figures: Vec<Figure>,
    tables: Vec<Table>,
    chart: Option<Chart>,
    notes: Vec<String>,
    /// The check's reasons for what it could not decide.
    undecided: Vec<String>,
}

/// A number that is shown in large type.
#[derive(Debug, Default, Serialize)]
struct Figure {
    name: &'static str,
    value: String,
    note: String,
    /// Whether it indicates a problem.
    bad: bool,
}

/// A table whose first column names its rows.
#[derive(Debug, Default, Serialize)]
struct Table {
    caption: &'static str,
    head: Vec<&'static str>,
    rows: Vec<TableRow>,
    /// Whether it starts collapsed.
    folded: bool,
}

#[derive(Debug, Default, Serialize)]
struct TableRow {
    name: String,
    cells: Vec<String>,
    bad: bool,
}

/// A chart of the probability of a stale read by the time since a write. It is 1000 units wide and 100 high, like the
/// other charts.
#[derive(Debug, Serialize)]
struct Chart {
    about: String,
    curves: Vec<Curve>,
    /// The ticks of the time axis.
    moments: Vec<Tick>,
    /// The ticks of the probability axis.
    levels: Vec<Tick>,
}

#[derive(Debug, Serialize)]
struct Curve {
    name: String,
    path: String,
}

/// Builds a block from a check's stats.
type BlockBuilder = fn(&Stats<'_>) -> Block;

/// The checks that have a block, in display order.
const CHECKS: [(&str, BlockBuilder); 9] = [
    ("convergence", blocks::convergence),
    ("set-full", blocks::sets),
    ("resurrection", blocks::deletes),
    ("siblings", blocks::siblings),
    ("lww", blocks::last_writer_wins),
    ("sessions", blocks::sessions),
    ("causal", blocks::causal),
    ("staleness", staleness::block),
    ("availability", blocks::availability),
];

/// Whether this section shows a check's stats.
pub(super) fn shows_stats(check: &str) -> bool {
    CHECKS.iter().any(|(name, _)| *name == check)
}

/// Builds the section. `None` if none of the checks in `CHECKS` ran, or none has anything to show.
pub(super) fn section(contents: &Contents<'_>) -> Option<Section> {
    let checks = &contents.results.as_ref()?.checks;
    let block = |&(name, build): &(&str, BlockBuilder)| {
        let result = checks.get(name)?;
        let mut block = build(&Stats::of(&result.stats));
        let is_measured = block.only_measured && result.valid == Validity::Valid;
        block.answer = if is_measured { "measured" } else { result_name(result) };
        block.undecided = result.why_undecided().map(str::to_owned).collect();
        (!block.is_empty()).then_some(block)
    };
    let blocks: Vec<Block> = CHECKS.iter().filter_map(block).collect();
    let title = if checks.contains_key("convergence") { "Convergence" } else { "Consistency" };
    (!blocks.is_empty()).then_some(Section { title, blocks })
}

pub(super) fn result_name(result: &Report) -> &'static str {
    match result.valid {
        Validity::Valid if result.unchecked.is_some() => "not checked",
        Validity::Valid => "held",
        Validity::Invalid => "broken",
        Validity::Unknown => "unknown",
    }
}

impl Block {
    fn is_empty(&self) -> bool {
        self.figures.is_empty() && self.tables.is_empty() && self.chart.is_none()
    }
}

/// The stats of one check, or a JSON object nested in them.
#[derive(Debug, Clone, Copy)]
enum Stats<'a> {
    Of(&'a BTreeMap<String, Value>),
    In(&'a Value),
}

impl<'a> Stats<'a> {
    fn of(stats: &'a BTreeMap<String, Value>) -> Self {
        Self::Of(stats)
    }

    fn get(&self, name: &str) -> Option<&'a Value> {
        match self {
            Self::Of(stats) => stats.get(name),
            Self::In(value) => value.get(name),
        }
    }

    /// The stat `name`, if it is a JSON object.
    fn object(&self, name: &str) -> Option<Self> {
        self.get(name).filter(|value| value.is_object()).map(Self::In)
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.get(name)?.as_u64()
    }

    /// How often the check found an anomaly. A check omits counts of zero.
    fn found(&self, anomaly: &str) -> u64 {
        self.number(anomaly).unwrap_or(0)
    }

    /// The names and values of the members of the object `name`. Empty if there is no such object.
    fn members(&self, name: &str) -> impl Iterator<Item = (&'a str, Self)> + use<'a> {
        let members = self.get(name).and_then(Value::as_object);
        members.into_iter().flatten().map(|(name, value)| (name.as_str(), Self::In(value)))
    }

    fn numbers(&self, name: &str) -> Vec<u64> {
        let list = self.get(name).and_then(Value::as_array);
        list.into_iter().flatten().map_while(Value::as_u64).collect()
    }

    /// The count in the stat `name` as a figure labelled `title`, with `note` as its explanation. `None` if it is missing.
    fn figure(&self, name: &str, title: &'static str, note: &str) -> Option<Figure> {
        let value = count(self.number(name)?);
        Some(Figure { name: title, value, note: note.to_owned(), bad: false })
    }

    /// A row called `name` with the stats in `fields`, formatted by `write`. A missing stat is a dash. `None` if all
    /// are missing.
    fn row(&self, name: &str, fields: &[&str], write: fn(u64) -> String) -> Option<TableRow> {
        let numbers: Vec<Option<u64>> = fields.iter().map(|field| self.number(field)).collect();
        let cells = numbers.iter().map(|number| number.map_or("–".to_owned(), write)).collect();
        let row = TableRow { name: name.to_owned(), cells, bad: false };
        numbers.iter().any(Option::is_some).then_some(row)
    }
}

/// Formats milliseconds. Checks round down, so 0 means less than 1 ms.
fn milliseconds(ms: u64) -> String {
    if ms == 0 { "< 1 ms".to_owned() } else { duration(ms.saturating_mul(1_000_000)) }
}
