//! The report's tables of objectives and figures.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::text::words::{count, duration};
use crate::verdict::figures::{Figure, Metric, Performance, Scope};

/// The figures, a row for each kind of operation and scope.
#[derive(Debug, Serialize)]
pub(super) struct Table {
    metrics: Vec<&'static str>,
    rows: Vec<Row>,
    open_loop: bool,
    duration: String,
    /// The time in fault windows; empty if there was none.
    faults: String,
    notes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Row {
    operation: String,
    scope: &'static str,
    requests: String,
    /// Each value, and whether it has enough samples.
    cells: Vec<(String, bool)>,
}

pub(super) fn table(performance: &Performance) -> Table {
    let has_relative = performance.figures().keys().any(|figure| figure.metric.is_relative());
    let is_column = |metric: &Metric| *metric != Metric::Recovery && (has_relative || !metric.is_relative());
    let metrics = || Metric::ALL.iter().copied().filter(is_column);
    let figures = performance.figures().into_keys().filter(|figure| figure.metric != Metric::Recovery);
    let groups: BTreeSet<(Option<String>, Scope)> =
        figures.map(|figure| (figure.operation, figure.scope)).collect();
    let row = |(operation, scope): (Option<String>, Scope)| {
        let get = |metric| performance.get(&Figure::new(operation.as_deref(), scope, metric));
        let cell = |metric: Metric| match get(metric) {
            Some(measured) => {
                (metric.unit().format(measured.value), measured.samples >= metric.min_samples())
            }
            None => ("–".to_owned(), true),
        };
        Row {
            requests: count(
                get(Metric::Max).or(get(Metric::Availability)).map_or(0, |measured| measured.samples),
            ),
            cells: metrics().map(cell).collect(),
            operation: operation.clone().unwrap_or_else(|| "all".to_owned()),
            scope: scope.name(),
        }
    };
    Table {
        metrics: metrics().map(Metric::name).collect(),
        rows: groups.into_iter().map(row).collect(),
        open_loop: performance.open_loop,
        duration: duration(performance.duration_ns),
        faults: if performance.faults_ns > 0 { duration(performance.faults_ns) } else { String::new() },
        notes: performance.starved.iter().chain(&performance.notes).cloned().collect(),
    }
}
