//! Adds up the stats of two reports on disjoint sets of keys. A number is a count unless it is named here.

use serde_json::Value;

use crate::collections::index_sort::IndexSort;
use crate::evaluation::Finished;
use crate::verdict::Report;

pub(super) fn add(Finished { report, summands, .. }: &mut Finished, more: &mut Finished) {
    let other = &mut more.report;
    // The coverage of replicas says nothing without a key that was checked.
    let is_idle = |report: &Report| report.stats.get("keys_judged").is_some_and(|keys| *keys == 0);
    if is_idle(other) {
        other.stats.remove("replica_coverage");
    } else if is_idle(report) {
        report.stats.remove("replica_coverage");
    }
    for (name, value) in std::mem::take(&mut other.stats) {
        add_value(&name, report.stats.entry(name.clone()).or_default(), value);
    }

    for (path, (points, more)) in std::mem::take(&mut more.summands.distributions) {
        let first = report.stats.entry(path[0].clone()).or_default();
        let stat = path[1..].iter().fold(first, |value, name| &mut value[name]);
        let (_, histogram) = summands.distributions.entry(path).or_insert((points, Default::default()));
        histogram.merge(&more);
        *stat = points.of(&histogram.ranks());
    }
}

fn add_value(name: &str, sum: &mut Value, more: Value) {
    match (name, sum, more) {
        (_, _, Value::Null) => {}
        (_, sum @ Value::Null, more) => *sum = more,
        ("replica_coverage", sum, more) if more == "unknown" => *sum = more,
        ("seconds" | "sides", Value::Array(rows), Value::Array(more)) => add_rows(rows, more),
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
        ("max_ns" | "below_us" | "most_siblings" | "sessions" | "judged_sides", sum, more) => {
            *sum = sum.as_u64().max(more.as_u64()).into();
        }
        (_, sum, more) => {
            if let Some((count, more)) = sum.as_u64().zip(more.as_u64()) {
                *sum = count.saturating_add(more).into();
            }
        }
    }
}

/// The rows of `availability`: a second, a node and a side with their counts, or an object for a side.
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
