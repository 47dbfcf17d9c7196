//! Turns the stats of each check of eventual consistency into a block of figures, tables and notes.

use serde_json::Value;

use super::{Block, Figure, Stats, Table, TableRow, milliseconds};
use crate::analysis::time_to_converge::time_to_converge_ns;
use crate::text::words::{count, duration, join_and, share};

/// The fields of a distribution in the stats: its number of samples, then its percentiles in whole milliseconds.
const POINTS: [&str; 5] = ["count", "p50", "p95", "p99", "p100"];
const POINT_NAMES: [&str; 5] = ["number", "p50", "p95", "p99", "longest"];

/// The four session guarantees: the check's names, and their labels.
const GUARANTEES: [(&str, &str); 4] = [
    ("read-your-writes", "read your writes"),
    ("monotonic-reads", "monotonic reads"),
    ("monotonic-writes", "monotonic writes"),
    ("writes-follow-reads", "writes follow reads"),
];

/// The block "Replicas": whether and when the replicas converged, and whether writes were lost.
pub(super) fn convergence(stats: &Stats<'_>) -> Block {
    let (diverged, lost) = (stats.found("diverged"), stats.found("lost-write"));
    let undecided = stats.number("keys_undecided").unwrap_or(0);
    let mut figures = Vec::new();
    if let Some(judged) = stats.number("keys_judged") {
        let agreed = judged.saturating_sub(diverged + undecided);
        let rest = [(diverged, "diverged"), (undecided, "unknown")];
        let unread = stats.number("keys_unread").unwrap_or(0);
        let rest = rest.into_iter().chain([(unread, "no final read")]);
        let rest: Vec<String> =
            rest.filter(|(n, _)| *n > 0).map(|(n, what)| format!("{} {what}", count(n))).collect();
        let note = if rest.is_empty() { "on every key that was written".to_owned() } else { rest.join(", ") };
        let value = format!("{} of {}", count(agreed), count(judged));
        figures.push(Figure { name: "keys converged", value, note, bad: diverged > 0 });
    }
    let of_earlier_release = || stats.object("converged_ms").and_then(|times| time_of_keys(&times));
    figures.extend(time_to_converge(stats).or_else(of_earlier_release));
    figures.extend(stats.get("replica_coverage").and_then(Value::as_str).map(coverage));
    if lost > 0 {
        let note = "acknowledged, missing and not superseded".to_owned();
        figures.push(Figure { name: "writes lost", value: count(lost), note, bad: true });
    }
    Block { title: "Replicas", figures, ..Block::default() }
}

fn time_to_converge(stats: &Stats<'_>) -> Option<Figure> {
    Some(Figure {
        name: "to converge, at most",
        value: duration(time_to_converge_ns(|stat| stats.get(stat.name()))?),
        note: "the keys that converged, measured from the last write and the last heal".to_owned(),
        bad: false,
    })
}

/// The figure of the longest time to converge, from `times`, the percentiles in ms that the results hold instead. That
/// release measured each key from its own last write. `None` without `p100`.
fn time_of_keys(times: &Stats<'_>) -> Option<Figure> {
    let longest = times.number("p100")?;
    let half = times.number("p50").map(|ms| format!(", half of them within {}", milliseconds(ms)));
    Some(Figure {
        name: "to converge, at most",
        value: milliseconds(longest),
        note: format!(
            "the keys that converged{}, measured from the last write and the last heal",
            half.unwrap_or_default()
        ),
        bad: false,
    })
}

fn coverage(coverage: &str) -> Figure {
    let (value, note) = match coverage {
        "all" => ("all read", "each replica was read directly, for every key checked"),
        _ => (
            "not known",
            "only ordinary reads were available: a replica that none of them reached may differ",
        ),
    };
    Figure { name: "replicas", value: value.to_owned(), note: note.to_owned(), bad: false }
}

/// The block "Sets": how many of the elements added to sets were stable, lost, never read or stale, with their latencies.
pub(super) fn sets(stats: &Stats<'_>) -> Block {
    let lost: u64 = ["lost", "lost_in_replicas"].into_iter().filter_map(|name| stats.number(name)).sum();
    let figures = [
        stats.figure("stable", "stable", "in every final read"),
        stats
            .figure("lost", "lost", "known to be present, but missing from the final reads")
            .map(|figure| Figure { value: count(lost), bad: lost > 0, ..figure }),
        stats.figure("never_read", "never read", "not read, or not late enough to decide"),
        stats.figure("stale", "stale", "eventually stable, but missing from a read after they were known"),
    ];
    let mut notes: Vec<String> = Vec::new();
    if let Some(attempts) = stats.number("attempts") {
        notes.push(format!("{} elements were added.", count(attempts)));
    }
    if let Some(held) = stats.number("held_by_a_replica").filter(|&held| held > 0) {
        notes.push(format!(
            "{} were missing from the last read, but a replica holds them: not lost, but not fully \
             replicated.",
            count(held)
        ));
    }
    if let Some(removed) = stats.number("removed").filter(|&removed| removed > 0) {
        notes.push(format!("{} were removed, and may be present or absent.", count(removed)));
    }
    let latencies = [("stable_latency_ms", "until stable"), ("lost_latency_ms", "until lost")];
    let rows = latencies.iter().filter_map(|(field, name)| latency(name, &stats.object(field)?));
    let table = Table {
        caption: "From when an element was known until the last read without it (stable), or with it (lost)",
        head: std::iter::once("element").chain(POINT_NAMES).collect(),
        rows: rows.collect(),
        folded: false,
    };
    Block {
        title: "Sets",
        figures: figures.into_iter().flatten().collect(),
        tables: some(table),
        notes,
        ..Block::default()
    }
}

fn latency(name: &str, points: &Stats<'_>) -> Option<TableRow> {
    let mut row = points.row(name, &POINTS, milliseconds)?;
    if let (Some(cell), Some(number)) = (row.cells.first_mut(), points.number("count")) {
        *cell = count(number);
    }
    Some(row)
}

/// A list that holds the table, or an empty list if the table has no rows.
pub(super) fn some(table: Table) -> Vec<Table> {
    if table.rows.is_empty() { Vec::new() } else { vec![table] }
}

/// A table of counts. Each field is a stat's name, its label, and whether it indicates a problem. Missing stats, and
/// problems that did not occur, are omitted. The result holds that one table, or nothing if it has no rows.
fn counted(stats: &Stats<'_>, fields: &[(&str, &str, bool)]) -> Vec<Table> {
    let row = |(field, name, bad): &(&str, &str, bool)| {
        let number = stats.number(field)?;
        (!bad || number > 0).then(|| TableRow {
            name: (*name).to_owned(),
            cells: vec![count(number)],
            bad: *bad,
        })
    };
    some(Table { rows: fields.iter().filter_map(row).collect(), ..Table::default() })
}

/// The block "Deletes": counts of deletes, of resurrected items, and of other reads that found an item after its delete. Empty
/// if nothing was deleted.
pub(super) fn deletes(stats: &Stats<'_>) -> Block {
    if stats.number("deletes").unwrap_or(0) == 0 {
        return Block { title: "Deletes", ..Block::default() };
    }
    let fields = [
        ("deletes", "deletes acknowledged", false),
        ("keys_ordered", "keys on which an undone delete could be proved", false),
        ("resurrected", "items that reappeared after a delete had superseded them", true),
        ("stale_reads", "stale reads that had not seen the delete yet", false),
        ("reinserted", "reads of an item rewritten after the delete", false),
        ("concurrent", "reads of a write that was concurrent with the delete", false),
        ("lww_losses", "of these, of a write that won by its timestamp", false),
        ("indeterminate", "reads of an indeterminate write", false),
    ];
    // Reads are classified only by their versions, so zeros would be untrue for a store that has none.
    let is_classified = fields[3..].iter().any(|(field, ..)| stats.number(field).unwrap_or(0) > 0);
    let fields = if is_classified { &fields[..] } else { &fields[..3] };
    Block { title: "Deletes", tables: counted(stats, fields), ..Block::default() }
}

pub(super) fn siblings(stats: &Stats<'_>) -> Block {
    if stats.number("with_siblings").unwrap_or(0) == 0 && stats.found("sibling-lost") == 0 {
        return Block { title: "Siblings", ..Block::default() };
    }
    let fields = [
        ("answers", "responses with versions", false),
        ("with_siblings", "with siblings", false),
        ("most_siblings", "most versions in one response", false),
        ("ended_with_siblings", "keys with siblings at the end", false),
        ("returned", "removed elements that a sibling brought back", false),
        ("sibling-lost", "versions dropped without being superseded", true),
        ("false-conflict", "superseded versions returned as siblings", true),
        ("unresolved-siblings", "reconciled siblings remaining at the end", true),
    ];
    Block { title: "Siblings", tables: counted(stats, &fields), ..Block::default() }
}

/// The block "Last writer wins": counts of the writes that were lost by design, to a greater timestamp, or incorrectly.
pub(super) fn last_writer_wins(stats: &Stats<'_>) -> Block {
    let against = stats.found("lost-against-lww");
    let part = |of: u64| {
        let writes = stats
            .number("writes")
            .map(|writes| format!("{} of {} acknowledged writes", share(of, writes), count(writes)));
        writes.unwrap_or_default()
    };
    let figures = [
        stats.number("lww_losses").map(|lost| Figure {
            name: "lost by design",
            value: count(lost),
            note: format!("{}: a concurrent write had the greater timestamp", part(lost)),
            bad: false,
        }),
        Some(Figure {
            name: "lost incorrectly",
            value: count(against),
            note: "a lower timestamp was kept".to_owned(),
            bad: against > 0,
        }),
        stats.figure(
            "lww_losses_by_skew",
            "lost by design, due to clock skew",
            "invoked after the winning write had completed",
        ),
        stats.figure(
            "lww_losses_conditional",
            "lost by design, conditional",
            "their condition was true on the coordinator",
        ),
    ];
    Block { title: "Last writer wins", figures: figures.into_iter().flatten().collect(), ..Block::default() }
}

pub(super) fn sessions(stats: &Stats<'_>) -> Block {
    let rows = GUARANTEES.iter().filter_map(|(field, name)| rate_row(name, &stats.object(field)?));
    let table = Table {
        caption: "Operations that had to reflect earlier ones of their session, and whether they did",
        head: vec![
            "guarantee",
            "checked",
            "held",
            "violated",
            "violation rate",
            "violated, by kind of operation",
        ],
        rows: rows.collect(),
        folded: false,
    };
    Block { title: "Sessions", tables: some(table), ..Block::default() }
}

fn rate_row(name: &str, rate: &Stats<'_>) -> Option<TableRow> {
    let (judged, violated) = (rate.number("judged")?, rate.number("violated")?);
    let kind = |(kind, rate): (&str, Stats<'_>)| {
        Some(format!("{kind} {} of {}", count(rate.number("violated")?), count(rate.number("judged")?)))
    };
    let cells = vec![
        count(judged),
        count(judged.saturating_sub(violated)),
        count(violated),
        share(violated, judged),
        rate.members("by").filter_map(kind).collect::<Vec<_>>().join(", "),
    ];
    Some(TableRow { name: name.to_owned(), cells, bad: violated > 0 })
}

pub(super) fn causal(stats: &Stats<'_>) -> Block {
    let row = |(kind, rate): (&str, Stats<'_>)| {
        let mut row = rate_row(kind, &rate)?;
        row.cells.truncate(4);
        Some(row)
    };
    let table = Table {
        caption: "Operations that had to reflect causally preceding writes, and whether they did",
        head: vec!["operation", "checked", "held", "violated", "violation rate"],
        rows: stats.members("by").filter_map(row).collect(),
        folded: false,
    };
    let fields = [("circles", "causal cycles", true), ("baseless_reads", "reads of unwritten values", true)];
    let tables = some(table).into_iter().chain(counted(stats, &fields)).collect();
    Block { title: "Causality", tables, ..Block::default() }
}

/// The block "Availability by side": how many operations were served on each side of a network partition.
pub(super) fn availability(stats: &Stats<'_>) -> Block {
    let sides = stats.get("sides").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    let row = |side: &Value| {
        let (operations, served) = (side.get("operations")?.as_u64()?, side.get("served")?.as_u64()?);
        let name = match side.get("side").and_then(Value::as_str) {
            Some(nodes) => join_and(&nodes.split('+').collect::<Vec<_>>(), "and"),
            None => "no partition".to_owned(),
        };
        let cells =
            vec![count(operations), count(operations.saturating_sub(served)), share(served, operations)];
        Some(TableRow { name, cells, bad: false })
    };
    let table = Table {
        caption: "Operations by the side of the partition that received them; a failed condition counts as served",
        head: vec!["side", "operations", "not served", "served"],
        rows: sides.iter().filter_map(row).collect(),
        folded: false,
    };
    // Without `--min-availability` the check counts its sides all the same, against a minimum of 0.
    let below = stats.found("unavailable");
    let has_minimum = stats.get("floor").is_some() || below > 0;
    let judged = stats.number("judged_sides").filter(|&judged| judged > 0 && has_minimum);
    let note = judged.map(|judged| {
        let sides = if judged == 1 { "side was" } else { "sides were" };
        format!("{} {sides} checked against a minimum; {} fell below it.", count(judged), count(below))
    });
    Block {
        title: "Availability by side",
        only_measured: judged.is_none(),
        tables: some(table),
        notes: note.into_iter().collect(),
        ..Block::default()
    }
}
