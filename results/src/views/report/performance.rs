//! The report's table of performance figures.

use std::collections::BTreeSet;

use minijinja::value::Serde;
use minijinja::{Value, context};

use growler_checker::collections::collect_tree::CollectTree;

use crate::text::words::{count, duration};
use crate::verdict::figures::{Figure, Metric, Performance, Scope};

/// Builds the template's data for the table. It has a column for each metric except recovery time, and a row for each
/// kind of operation and scope (the part of the run that was measured). Each cell holds a formatted value, and whether
/// that value has enough samples.
pub(super) fn table(performance: &Performance) -> Value {
    let has_relative = performance.figures().keys().any(|figure| figure.metric.is_relative());
    let is_column = |metric: &Metric| *metric != Metric::Recovery && (has_relative || !metric.is_relative());
    let metrics = || Metric::ALL.iter().copied().filter(is_column);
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
        context! {
            requests => count(requests),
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
