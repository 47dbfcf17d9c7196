//! The report's sections on copies of a table: replication between regions, and restores.

use growler_checker::dynamodb::{global_table, restore};
use serde::Serialize;
use serde_json::Value;

use super::axis::Axis;
use super::charts::{Chart, Curve, LogScale};
use crate::files::contents::Contents;
use crate::text::visible::visible;
use crate::text::words::{clipped, count, duration, seconds, unquoted};

/// One section of the report: a heading, a description, any charts, and a table.
#[derive(Debug, Serialize)]
pub(super) struct Section {
    id: &'static str,
    title: &'static str,
    about: String,
    charts: Vec<Chart>,
    columns: &'static [&'static str],
    rows: Vec<Vec<Cell>>,
}

#[derive(Debug, Serialize)]
struct Cell {
    text: String,
    /// The index of the operation that it links to.
    op: Option<u64>,
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self { text, op: None }
    }
}

/// For each statistic of write conflicts: its name in the check's stats, and the HTML id and title of its section.
const CONFLICTS: [(&str, &str, &str); 2] = [
    ("conflicts_without_skew", "conflicts", "Writes that lost a conflict, without a clock fault"),
    ("conflicts_with_skew", "conflicts-skewed", "Writes that lost a conflict during a clock fault"),
];

/// Whether `check` is the check of global tables or of restores, whose nested statistics these sections show.
pub(super) fn shows_stats(check: &str) -> bool {
    [global_table::NAME, restore::NAME].contains(&check)
}

pub(super) fn sections(contents: &Contents<'_>, axis: Axis) -> Vec<Section> {
    let stat = |check: &str, name: &str| contents.results.as_ref()?.checks.get(check)?.stats.get(name);
    let conflicts = CONFLICTS
        .iter()
        .filter_map(|&(name, id, title)| Some(conflicts(stat(global_table::NAME, name)?, id, title)));
    let start_ns = || contents.events.iter().map(|event| event.time).min().unwrap_or(0);
    let lag = stat(global_table::NAME, "lag").map(|pairs| lag(pairs, start_ns(), axis));
    lag.into_iter().chain(conflicts).chain(stat(restore::NAME, "restores").map(restores)).collect()
}

fn rows(list: &Value, row: impl Fn(&Value) -> Vec<Cell>) -> Vec<Vec<Cell>> {
    list.as_array().into_iter().flatten().map(row).collect()
}

fn text(value: &Value) -> String {
    visible(&clipped(&unquoted(value))).into_owned()
}

fn number(value: &Value, write: fn(u64) -> String) -> String {
    value.as_u64().map_or_else(|| "–".to_owned(), write)
}

fn lag(pairs: &Value, start_ns: u64, axis: Axis) -> Section {
    let row = |pair: &Value| {
        let (least, most) = (&pair["at_least_ns"], &pair["at_most_ns"]);
        let points = [least, most]
            .into_iter()
            .flat_map(|bound| ["p50", "p99", "p100"].map(|point| number(&bound[point], duration)));
        [text(&pair["from"]), text(&pair["to"]), number(&least["count"], count)]
            .into_iter()
            .chain(points)
            .map(Cell::from)
            .collect()
    };
    Section {
        id: "lag",
        title: "Replication lag",
        about: "From a put's acknowledgement until another region has it. Reads only sample a region, so the lag lies between \
                the last read there that missed the put and the first that showed it. Puts that no read there showed are left out."
            .to_owned(),
        charts: lag_charts(pairs, start_ns, axis),
        columns: &["from", "to", "puts", "missed until: median", "p99", "max", "shown by: median", "p99", "max"],
        rows: rows(pairs, row),
    }
}

/// A chart for each pair of regions in `pairs`, the statistic `lag`, with a lower and an upper bound on the longest replication
/// lag in each period. The first period begins at `start_ns`, the time of the history's first event. The charts share one
/// logarithmic scale.
fn lag_charts(pairs: &Value, start_ns: u64, axis: Axis) -> Vec<Chart> {
    const BOUNDS: [(&str, &str); 2] = [("shown by", "at_most_ns"), ("missed until", "at_least_ns")];
    // A lower bound is 0 if no read missed the put, and the scale need not reach down to that.
    const FLOOR_NS: u64 = 1_000_000;
    fn lags<'v>(pair: &'v Value, bound: &str) -> impl Iterator<Item = Option<u64>> + Clone + use<'v> {
        pair["over_time"][bound].as_array().into_iter().flatten().map(Value::as_u64)
    }

    let pairs = pairs.as_array().into_iter().flatten();
    let all = pairs.clone().flat_map(|pair| BOUNDS.map(|(_, bound)| lags(pair, bound))).flatten().flatten();
    let scale = LogScale::of(all.map(|ns| ns.max(FLOOR_NS)));
    let chart = |pair: &Value| {
        let period_ns = pair["over_time"]["period_ns"].as_u64()?;
        let curve = |(name, bound)| {
            let heights = lags(pair, bound).map(|lag| Some(scale.height(lag?)));
            Curve::line(
                name,
                axis,
                |slot| period_ns.saturating_mul(slot as u64).saturating_add(start_ns),
                heights,
            )
        };
        let title = format!("{}\n→ {}", text(&pair["from"]), text(&pair["to"]));
        let mut ticks = scale.ticks();
        if let Some(floor) = ticks.first_mut().filter(|tick| tick.at == 0.0) {
            floor.label.insert(0, '≤');
        }
        Some(Chart {
            about: format!("the longest lag of the puts in each period, {title}"),
            title,
            unit: format!("longest in {}", duration(period_ns)),
            curves: BOUNDS.map(curve).into(),
            ticks,
        })
    };
    pairs.filter_map(chart).collect()
}

fn conflicts(losses: &Value, id: &'static str, title: &'static str) -> Section {
    let write = |side: &Value| {
        let what = if side["value"].is_null() {
            "delete".to_owned()
        } else {
            format!("put {}", text(&side["value"]))
        };
        let text = format!("{what} in {} at {}", text(&side["region"]), number(&side["time_ns"], seconds));
        Cell { text, op: side["op"].as_u64() }
    };
    let rows = rows(&losses["listed"], |loss| {
        let order = if loss["earlier"] == true { "earlier" } else { "concurrent" };
        vec![text(&loss["key"]).into(), write(&loss["lost"]), write(&loss["won"]), order.to_owned().into()]
    });
    let [concurrent, earlier] =
        ["to_concurrent", "to_earlier"].map(|name| losses[name].as_u64().unwrap_or(0));
    let is_cut = (rows.len() as u64) < concurrent.saturating_add(earlier);
    let about = format!(
        "Acknowledged writes that reads show to be overwritten from another region: {} by a concurrent write, and {} by one \
         that had completed before they began. Last-writer-wins allows both.{}",
        count(concurrent),
        count(earlier),
        if is_cut { format!(" The table lists {}.", rows.len()) } else { String::new() },
    );
    Section { id, title, about, charts: Vec::new(), columns: &["key", "lost", "won", "the winner was"], rows }
}

fn restores(list: &Value) -> Section {
    let row = |restore: &Value| {
        let source = match restore["source"].get("backup") {
            Some(id) => format!("backup {}", text(id)),
            None => format!("time {}", number(&restore["source"]["time_ns"], seconds)),
        };
        let end = restore["to_ns"].as_u64().map_or_else(|| "the restore".to_owned(), seconds);
        let result = match restore["violations"].as_u64() {
            Some(0) if restore["usable"] == true => "correct".to_owned(),
            Some(0) => "inconclusive".to_owned(),
            _ => format!("violations: {}", number(&restore["violations"], count)),
        };
        let rest = [
            format!("{} to {end}", number(&restore["from_ns"], seconds)),
            number(&restore["items"], count),
            number(&restore["index_entries"], count),
            if restore["transactions"] == true { "checked" } else { "not declared" }.to_owned(),
            result,
        ];
        [Cell { text: source, op: restore["op"].as_u64() }].into_iter().chain(rest.map(Cell::from)).collect()
    };
    Section {
        id: "restores",
        title: "Restores",
        about: "Each restored item must have been current at some instant of the window. A restore is inconclusive unless a \
                write was acknowledged before its window, and another began after it."
            .to_owned(),
        charts: Vec::new(),
        columns: &["source", "window", "items", "index entries", "whole transactions", "result"],
        rows: rows(list, row),
    }
}
