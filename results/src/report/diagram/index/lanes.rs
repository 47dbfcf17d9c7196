//! Lays out operations in two lanes of a grid whose columns follow the order of their invocations and completions.

use growler_checker::history::{Operation, Outcome};
use serde::Serialize;

use crate::report::diagram::table::{Link, api, counted};
use crate::text::words::seconds;

/// The class of a bar for a period without operations. It begins where another bar ends.
const QUIET: &str = "quiet";

/// One operation, or a run of them.
#[derive(Debug, Serialize)]
pub(super) struct Bar {
    class: &'static str,
    state: String,
    link: Option<Link>,
    time: String,
    /// Positions in the history. The layout replaces them with grid lines.
    span: [usize; 2],
    row: usize,
}

impl Bar {
    pub(super) fn new(run: &[&Operation<'_>], class: &'static str, state: String) -> Self {
        let start = run.iter().min_by_key(|op| op.call);
        let end = run.iter().max_by_key(|op| op.ret.unwrap_or(op.call));
        let from = seconds(start.map_or(0, |op| op.start_ns()));
        let time = match (run, end.and_then(|op| op.end_ns())) {
            ([op], _) if op.outcome() == Outcome::Info => format!("{from}, indeterminate"),
            (_, Some(to)) => format!("{}–{}", from.trim_end_matches(" s"), seconds(to)),
            (_, None) => format!("from {from}"),
        };
        let link = match run {
            _ if class == "folded" => None,
            [op] => Some(Link::new(op, api(op))),
            _ => start.map(|op| Link::new(op, counted(run.len(), "read"))),
        };
        let span = [start.map_or(0, |op| op.call), end.map_or(0, |op| op.ret.unwrap_or(op.call))];
        Self { class, state, link, time, span, row: 0 }
    }

    /// A period in which no write of the item began.
    pub(super) fn quiet(from: usize, to: usize) -> Self {
        Self {
            class: QUIET,
            state: "no later write".to_owned(),
            link: None,
            time: String::new(),
            span: [from, to],
            row: 0,
        }
    }

    /// The position of its last completion in the history.
    pub(super) fn end(&self) -> usize {
        self.span[1]
    }

    /// The position of its first invocation in the history.
    pub(super) fn start(&self) -> usize {
        self.span[0]
    }
}

#[derive(Debug, Serialize)]
struct Lane {
    bars: Vec<Bar>,
    rows: [usize; 2],
}

#[derive(Debug, Serialize)]
pub(super) struct Grid {
    columns: usize,
    table: Lane,
    /// The delay in the row between the lanes: its two grid lines, and its duration.
    delay: Option<(usize, usize, String)>,
    index: Lane,
}

impl Grid {
    /// `delay` lies between two positions at which bars end and begin.
    pub(super) fn new(table: Vec<Bar>, index: Vec<Bar>, delay: Option<(usize, usize, String)>) -> Self {
        // An operation that never completed begins and ends at one position, and still needs a column.
        let own_edges = |bar: &Bar| [(bar.span[0], bar.class == QUIET), (bar.span[1], true)];
        let mut edges: Vec<_> = table.iter().chain(&index).flat_map(own_edges).collect();
        edges.sort_unstable();
        edges.dedup();
        // Lines count from 1, and the first column holds the lanes' names.
        let line = |position, is_end| edges.partition_point(|edge| *edge < (position, is_end)) + 2;
        let lane = |mut bars: Vec<Bar>, top: usize| {
            bars.sort_by_key(Bar::start);
            let mut ends = vec![0];
            for bar in &mut bars {
                bar.span = own_edges(bar).map(|(position, is_end)| line(position, is_end));
                let row = ends.iter().position(|end| *end <= bar.span[0]).unwrap_or(ends.len());
                ends.resize(ends.len().max(row + 1), 0);
                ends[row] = bar.span[1];
                bar.row = top + row;
            }
            Lane { bars, rows: [top, top + ends.len()] }
        };
        let table = lane(table, 1);
        let index = lane(index, table.rows[1] + 1);
        let delay = delay.map(|(from, to, length)| (line(from, true), line(to, false), length));
        Self { columns: edges.len().saturating_sub(1), table, delay, index }
    }
}
