//! Merges the stats (named figures) of one check's reports on two disjoint sets of keys, when a long history is checked in
//! batches.
//!
//! Numbers are taken to be counts and are summed. A stat that merges in another way needs a case in `add_value`.

use serde_json::Value;

use crate::collections::index_sort::IndexSort;
use crate::dynamodb::global_table::{LOSSES_LISTED, pair_of_regions};
use crate::evaluation::Finished;
use crate::verdict::Report;
use crate::verdict::stats::{Stat, Stats};

pub(super) fn add(Finished { report, summands, .. }: &mut Finished, more: &mut Finished) {
    let other = &mut more.report;
    // The coverage of replicas says nothing without a key that was checked.
    let is_idle = |report: &Report| report.stats.number(Stat::KEYS_JUDGED) == Some(0);
    if is_idle(other) {
        other.stats.remove(Stat::REPLICA_COVERAGE.name());
    } else if is_idle(report) {
        report.stats.remove(Stat::REPLICA_COVERAGE.name());
    }
    for (name, value) in std::mem::take(&mut other.stats) {
        add_value(&name, report.stats.entry(name.clone()).or_default(), value);
    }

    for (path, (points, more)) in std::mem::take(&mut more.summands.distributions) {
        let first = report.stats.entry(path[0].clone()).or_default();
        let stat = path[1..].iter().fold(first, |value, name| part_of(value, name));
        let (_, histogram) = summands.distributions.entry(path).or_insert((points, Default::default()));
        histogram.merge(&more);
        *stat = points.of(&histogram.ranks());
    }
}

/// The member `name` of an object, which is created if missing. If `value` is the list of a global table's `lag` rows, the row
/// whose pair of regions is `name`.
fn part_of<'v>(value: &'v mut Value, name: &str) -> &'v mut Value {
    match value.as_array().and_then(|rows| rows.iter().position(|row| pair_of_regions(row) == name)) {
        Some(index) => &mut value[index],
        None => &mut value[name],
    }
}

fn add_value(name: &str, sum: &mut Value, more: Value) {
    match (name, sum, more) {
        (_, _, Value::Null) => {}
        (_, sum @ Value::Null, more) => *sum = more,
        ("replica_coverage", sum, more) if more == "unknown" => *sum = more,
        ("seconds" | "sides", Value::Array(rows), Value::Array(more)) => add_rows(rows, more),
        ("lag", Value::Array(rows), Value::Array(more)) => add_lags(rows, more),
        ("listed", Value::Array(losses), Value::Array(more)) => {
            losses.extend(more);
            losses.index_sort_by(|a, b| a["key"].as_str().cmp(&b["key"].as_str()));
            losses.truncate(LOSSES_LISTED);
        }
        (_, Value::Array(list), Value::Array(more)) => {
            list.resize(list.len().max(more.len()), Value::Null);
            list.iter_mut().zip(more).for_each(|(sum, more)| add_value(name, sum, more));
        }
        (_, sum @ Value::Object(_), Value::Object(more)) => {
            more.into_iter().for_each(|(name, more)| add_value(&name, &mut sum[&name], more));
            if let [Some(_), Some(stale), Some(reads)] =
                ["share", "stale", "reads"].map(|name| sum[name].as_f64())
            {
                sum["share"] = (stale / reads.max(1.0)).into();
            }
        }
        // Every batch has the same sessions, since they use all keys.
        ("max_ns" | "below_us" | "most_siblings" | "sessions" | "judged_sides" | "regions", sum, more) => {
            *sum = sum.as_u64().max(more.as_u64()).into();
        }
        ("quiet_at_ns" | "agreed_at_ns", sum, more) => *sum = sum.as_u64().max(more.as_u64()).into(),
        (_, sum, more) => {
            if let Some((count, more)) = sum.as_u64().zip(more.as_u64()) {
                *sum = count.saturating_add(more).into();
            }
        }
    }
}

/// Merges `more` into `rows` of a global table's stat `lag`, one per pair of regions, keeping the longest lag of each period.
/// The percentiles are recomputed from the merged distributions afterwards.
fn add_lags(rows: &mut Vec<Value>, more: Vec<Value>) {
    for other in more {
        let Some(row) = rows.iter_mut().find(|row| pair_of_regions(row) == pair_of_regions(&other)) else {
            rows.push(other);
            continue;
        };
        for bound in ["at_least_ns", "at_most_ns"] {
            let periods = row["over_time"][bound].as_array_mut().into_iter().flatten();
            for (period, longest) in periods.enumerate() {
                *longest = longest.as_u64().max(other["over_time"][bound][period].as_u64()).into();
            }
        }
    }
    rows.index_sort_by_key(pair_of_regions);
}

/// Merges rows of the `availability` stats, summing the counts of rows with the same label. A row is either
/// `[second, node, side, operations, served]` or an object with the totals of one side.
fn add_rows(rows: &mut Vec<Value>, more: Vec<Value>) {
    const LABELS: usize = 3;
    fn label(row: &Value) -> (Option<u64>, [Option<&str>; 3]) {
        (row[0].as_u64(), [&row[1], &row[2], &row["side"]].map(Value::as_str))
    }

    rows.extend(more);
    rows.index_sort_by(|a, b| label(a).cmp(&label(b)));
    rows.dedup_by(|later, earlier| {
        let is_same = label(later) == label(earlier);
        if is_same {
            later.as_array_mut().into_iter().for_each(|cells| cells[..LABELS].fill(Value::Null));
            add_value("", earlier, later.take());
        }
        is_same
    });
}
