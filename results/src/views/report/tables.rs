//! The report's tables: the data behind the charts, and the checks, faults and settings.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::model::descriptor::ModelKind;
use growler_checker::verdict::Report;
use growler_plan::FaultEntry;
use minijinja::value::Serde;
use minijinja::{Value, context};
use serde_json::Value as Json;

use super::axis::Axis;
use super::tracks::outcome_name;
use super::{convergence, copies};
use crate::analysis::availability::{Availability, Part};
use crate::files::contents::Contents;
use crate::files::test_file::{PartRecovery, Recovery, TestFile};
use crate::series::FunctionCounts;
use crate::text::words::{count, counted_up, duration, join_and, seconds, share, unquoted};
use crate::verdict::counts_by_name;

/// The data of the report's tables, for the templates.
pub(super) fn tables(
    contents: &Contents<'_>,
    functions: BTreeMap<String, FunctionCounts>,
    availability: &Availability,
    axis: Axis,
) -> Value {
    let checks = contents.results.iter().flat_map(|results| &results.checks);
    context! {
        checks => checks.map(check).collect::<Value>(),
        functions => functions.into_iter().map(function).collect::<Value>(),
        rejections_are_ok => contents.model().is_some_and(|model| ModelKind::of(model).is_api()),
        faults => contents.faults().map(|one| fault(one, axis)).collect::<Value>(),
        recoveries => contents.recoveries().iter().map(recovery).collect::<Value>(),
        recovery_matrix => matrix(contents.recoveries()),
        availability => availability.in_order().map(error_free_seconds).collect::<Value>(),
        settings => contents.test.as_ref().map(settings),
    }
}

fn check((name, check): (&String, &Report)) -> Value {
    let has_section = convergence::shows_stats(name) || copies::shows_stats(name);
    let is_in_section = |value: &Json| has_section && (value.is_object() || value.is_array());
    let stats = check.stats.iter().filter(|(_, value)| !is_in_section(value));
    let stats = stats.map(|(name, value)| format!("{} {}", name.replace('_', " "), number_or_json(value)));
    context! {
        name,
        answer => convergence::result_name(check),
        anomalies => Serde(Vec::from_iter(counts_by_name(check))),
        unknown => check.why_undecided().chain(check.unchecked.as_deref()).collect::<Value>(),
        stats => stats.collect::<Vec<_>>().join(", "),
    }
}

fn number_or_json(value: &Json) -> String {
    value.as_u64().map_or_else(|| unquoted(value), count)
}

fn function((name, counts): (String, FunctionCounts)) -> Value {
    let errors = counts.errors.iter().map(|(name, n)| format!("{name} {}", count(*n)));
    context! {
        name,
        ops => count(counts.ops),
        ok => count(counts.ok),
        condition_failed => count(counts.condition_failed),
        fail => count(counts.fail),
        info => count(counts.info),
        errors => errors.collect::<Vec<_>>().join(", "),
    }
}

fn fault(fault: &FaultEntry, axis: Axis) -> Value {
    let window = |from: u64, to: Option<u64>| {
        format!("{} – {}", seconds(from), to.map_or_else(|| "end".to_owned(), seconds))
    };
    context! {
        kind => &fault.fault,
        targets => format!("{}{}", join_and(&fault.targets, "and"), fault.reach()),
        detail => in_words(&fault.detail),
        planned => fault.planned.map_or_else(|| "–".to_owned(), |[from, to]| window(from, Some(to))),
        actual => fault.actual.map_or_else(|| "–".to_owned(), |(from, to)| window(from, to)),
        start_ns => fault.actual.map(|(from, _)| from),
        interval => Serde(fault.window(axis.run_ns).map(|(from, to)| axis.interval(from, to))),
        outcome => outcome_name(fault),
        reason => fault.reason.as_deref(),
        evidence => in_words(&fault.evidence),
    }
}

/// Formats JSON as a phrase: `isolate, bytes dropped: 81 200`. Plain fields precede nested objects. Null and false fields
/// and `pick` are omitted, true ones are only named, and `shape` has no label. Fields that end in `_ns` become durations,
/// and a `grudge` becomes a list of the cut links.
fn in_words(value: &Json) -> String {
    match value {
        Json::Null | Json::Bool(false) => String::new(),
        Json::Array(items) => items.iter().map(in_words).collect::<Vec<_>>().join(" "),
        Json::Object(fields) => {
            let (nested, plain): (Vec<_>, Vec<_>) = fields.iter().partition(|(_, value)| value.is_object());
            let phrases = plain.into_iter().chain(nested).map(|(name, value)| field_in_words(name, value));
            phrases.filter(|phrase| !phrase.is_empty()).collect::<Vec<_>>().join(", ")
        }
        Json::Bool(true) | Json::Number(_) | Json::String(_) => plain(value),
    }
}

fn field_in_words(name: &str, value: &Json) -> String {
    let spaced = name.replace('_', " ");
    match (name, value) {
        // Omit unset fields, and `pick`, which is only the random number from which the targets were chosen.
        (_, Json::Null | Json::Bool(false)) | ("pick", _) => String::new(),
        ("grudge", Json::Object(links)) => cut_links(links),
        (_, Json::Bool(true)) => spaced,
        (_, Json::Object(_)) => format!("{spaced} ({})", in_words(value)),
        ("shape", _) => in_words(value),
        (_, Json::Number(n)) => match (spaced.strip_suffix(" ns"), n.as_i64()) {
            (Some(what), Some(ns)) if ns < 0 => format!("{what}: −{}", duration(ns.unsigned_abs())),
            (Some(what), Some(ns)) => format!("{what}: {}", duration(ns.unsigned_abs())),
            _ if name.contains("bytes") => format!("{spaced}: {}", number_or_json(value)),
            _ => format!("{spaced}: {n}"),
        },
        _ => format!("{spaced}: {}", in_words(value)),
    }
}

/// Describes a grudge, which maps each node to those whose messages it drops:
/// `n1 did not hear n2 or n3; n2 did not hear n1`.
fn cut_links(links: &serde_json::Map<String, Json>) -> String {
    let mut phrases = Vec::new();
    for (node, sources) in links {
        let sources: Vec<_> = sources.as_array().into_iter().flatten().map(plain).collect();
        phrases.extend(
            (!sources.is_empty()).then(|| format!("{node} did not hear {}", join_and(&sources, "or"))),
        );
    }
    phrases.join("; ")
}

fn recovery(recovery: &Recovery) -> Value {
    let after = |ns: u64| ns.saturating_sub(recovery.healed_ns);
    let slowest = recovery.per.iter().max_by_key(|part| part.acked_ns.unwrap_or(u64::MAX));
    let slowest = slowest.map(|part| format!("{} of {} through {}", part.asked, part.partition, part.node));
    context! {
        healed_ns => recovery.healed_ns,
        took => recovery.recovered_ns.map_or_else(|| "–".to_owned(), |ns| duration(after(ns))),
        allowed => duration(after(recovery.deadline_ns)),
        slowest => slowest.unwrap_or_default(),
        answer => match (recovery.missed(), recovery.recovered_ns) {
            (true, _) => "too late",
            (false, Some(_)) => "in time",
            (false, None) => "not measured: the next fault came first",
        },
    }
}

/// A table of the longest time from the healing of a fault to an acknowledged request, for each data partition (rows)
/// through each node (columns). `None` if no recovery was measured per partition.
fn matrix(recoveries: &[Recovery]) -> Option<Value> {
    let parts = || recoveries.iter().flat_map(|r| r.per.iter().map(|part| (r.healed_ns, part)));
    let named = |of: fn(&PartRecovery) -> &String| {
        let names: BTreeSet<_> = parts().map(|(_, part)| of(part)).collect_tree();
        let mut names: Vec<String> = names.into_iter().cloned().collect();
        names.index_sort_by(|a, b| counted_up(a).cmp(&counted_up(b)));
        names
    };
    let (nodes, partitions) = (named(|part| &part.node), named(|part| &part.partition));
    let worst = |node: &str, partition: &str| {
        let own = parts().filter(|(_, part)| part.node == node && part.partition == partition);
        let took = own.filter_map(|(healed, part)| Some(part.acked_ns?.saturating_sub(healed)));
        took.max().map_or_else(|| "–".to_owned(), duration)
    };
    let row = |partition: String| {
        let cells: Vec<_> = nodes.iter().map(|node| worst(node, &partition)).collect();
        (partition, cells)
    };
    let rows: Vec<_> = partitions.into_iter().map(row).collect();
    (!rows.is_empty()).then(|| context! { rows => Serde(rows), nodes })
}

fn error_free_seconds((what, name, part): (&str, &String, &Part)) -> Value {
    context! {
        what,
        name,
        asked => count(part.overall.asked),
        refused => count(part.overall.asked - part.overall.served),
        overall => share(part.overall.served, part.overall.asked),
        calm => share(part.calm.served, part.calm.asked),
    }
}

fn settings(test: &TestFile) -> Value {
    let setting = |group: &str, name: &str, value: String| context! { group, name, value };
    let endpoints = test.system.endpoints.iter().map(|e| setting("system", "endpoint", e.clone()));
    let system = std::iter::once(setting("system", "description", test.system.description.clone()));
    let options = test.options.iter().map(|(name, value)| setting("option", name, plain(value)));
    let versions = test.versions.iter().map(|(name, version)| setting("version", name, version.clone()));
    let host = test.host.iter().map(|(name, value)| setting("host", name, plain(value)));
    system.chain(endpoints).chain(options).chain(versions).chain(host).collect()
}

/// Formats a value for a table cell: a string without quotes, null as `–`, an array as a comma-separated list, and
/// anything else as JSON.
fn plain(value: &Json) -> String {
    match value {
        Json::Null => "–".to_owned(),
        Json::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
        _ => unquoted(value),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn evidence_reads_as_a_phrase() {
        let evidence = json!({
            "bytes_dropped": 81_200, "clients": false, "dead": true, "pid": 31_188, "shape": "isolate",
            "clock": {"offset_ns": -3_000_000_000_i64, "tolerance_ns": 4_000_000}, "nodes": ["n1", "n2"],
        });
        let phrase = "bytes dropped: 81\u{202f}200, dead, nodes: n1 n2, pid: 31188, isolate, \
                      clock (offset: −3.00 s, tolerance: 4.00 ms)";
        assert_eq!(in_words(&evidence), phrase);
        assert_eq!(in_words(&Json::Null), "");

        let detail = json!({"pick": 300, "grudge": {"n1": ["n2", "n3"], "n2": []}});
        assert_eq!(in_words(&detail), "n1 did not hear n2 or n3");
    }
}
