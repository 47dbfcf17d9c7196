//! The report's table of performance figures.

use std::collections::BTreeSet;

use minijinja::value::Serde;
use minijinja::{Value, context};

use growler_checker::collections::collect_tree::CollectTree;

use crate::text::words::{count, duration};
use crate::verdict::figures::{Figure, Metric, NEIGHBOUR_GROUPS, Performance, Scope};

/// The first columns, which a narrow window shows without scrolling.
const FIRST: [Metric; 2] = [Metric::Throughput, Metric::Availability];

/// Builds the template's data for the table. It has a column for each metric except recovery time, and a row for each
/// kind of operation and scope (the part of the run that was measured). Each cell holds a formatted value, and whether
/// that value has enough samples. A row's throughput is its `served` divided by its `time`.
pub(super) fn table(performance: &Performance) -> Value {
    let has_relative = performance.figures().keys().any(|figure| figure.metric.is_relative());
    let is_column = |metric: &Metric| *metric != Metric::Recovery && (has_relative || !metric.is_relative());
    let others = || Metric::ALL.iter().copied().filter(|metric| is_column(metric) && !FIRST.contains(metric));
    let metrics = || FIRST.into_iter().chain(others());
    let figures = performance.figures().into_keys().filter(|figure| figure.metric != Metric::Recovery);
    let groups: BTreeSet<(Option<String>, Scope)> =
        figures.map(|figure| (figure.operation, figure.scope)).collect_tree();
    let row = |(operation, scope): (Option<String>, Scope)| {
        let get = |metric| performance.get(&Figure::new(operation.as_deref(), scope, metric));
        let cell = |metric: Metric| match get(metric) {
            Some(measured) => {
                (metric.unit().format(measured.value), measured.samples >= metric.min_samples())
            }
            None => ("–".to_owned(), true),
        };
        let requests = get(Metric::Max).or(get(Metric::Availability)).map_or(0, |measured| measured.samples);
        // The groups of `noisy-neighbour` are measured over periods of their own.
        let is_group = operation.as_deref().is_some_and(|name| NEIGHBOUR_GROUPS.contains(&name));
        let rate = get(Metric::Throughput).filter(|_| !is_group).map(|measured| measured.value);
        let length_ns = performance.length_ns(scope);
        context! {
            requests => count(requests),
            served => rate.map(|rate| count((rate * length_ns as f64 / 1e9).round() as u64)),
            time => rate.map(|_| duration(length_ns)),
            cells => Serde(metrics().map(cell).collect::<Vec<_>>()),
            operation => operation.as_deref().unwrap_or("all"),
            scope => scope.name(),
        }
    };
    context! {
        metrics => metrics().map(Metric::name).collect::<Value>(),
        rows => groups.into_iter().map(row).collect::<Value>(),
        open_loop => performance.open_loop,
        duration => duration(performance.duration_ns),
        faults => (performance.faults_ns > 0).then(|| duration(performance.faults_ns)),
        notes => performance.starved.iter().chain(&performance.notes).collect::<Value>(),
    }
}
