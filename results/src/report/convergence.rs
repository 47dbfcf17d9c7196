//! The section on eventual consistency: the statistics of its checks, as text, tables and one chart.
//!
//! This module gives the numbers in each check's `stats` their labels and units. A missing number is left out, never
//! guessed, and a run without these checks has no such section. The checks define what the numbers mean.

mod blocks;
mod staleness;
mod stats;

use growler_checker::verdict::{CheckResult, Validity};
use serde::Serialize;

use super::charts::YTick;
use crate::files::contents::Contents;
use stats::Stats;

#[derive(Debug, Serialize)]
pub(super) struct Section {
    title: &'static str,
    blocks: Vec<Block>,
}

/// What one check found.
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

/// Probabilities over the time since a write. It is 1000 units wide and 100 high, like the other charts.
#[derive(Debug, Serialize)]
struct Chart {
    about: String,
    curves: Vec<Curve>,
    /// Per cent from the left, and from the bottom.
    moments: Vec<YTick>,
    levels: Vec<YTick>,
}

#[derive(Debug, Serialize)]
struct Curve {
    name: String,
    path: String,
}

/// Builds a block from a check's stats.
type Tell = fn(&Stats<'_>) -> Block;

/// The checks that have a block, in display order.
const CHECKS: [(&str, Tell); 9] = [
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
pub(super) fn tells(check: &str) -> bool {
    CHECKS.iter().any(|(name, _)| *name == check)
}

/// `None` if none of these checks ran, or none counted anything.
pub(super) fn section(contents: &Contents<'_>) -> Option<Section> {
    let checks = &contents.results.as_ref()?.checks;
    let block = |&(name, tell): &(&str, Tell)| {
        let result = checks.get(name)?;
        let mut block = tell(&Stats::of(&result.stats));
        block.answer = match answer(result) {
            "held" if block.only_measured => "measured",
            "held" if result.unchecked().is_some() => "not checked",
            answer => answer,
        };
        block.undecided.clone_from(&result.unknown);
        (!block.is_empty()).then_some(block)
    };
    let blocks: Vec<Block> = CHECKS.iter().filter_map(block).collect();
    let title = if checks.contains_key("convergence") { "Convergence" } else { "Consistency" };
    (!blocks.is_empty()).then_some(Section { title, blocks })
}

fn answer(result: &CheckResult) -> &'static str {
    match result.valid {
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
