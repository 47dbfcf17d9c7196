//! Sorts the findings of a check by name, with their origins.

use std::collections::BTreeMap;

use growler_checker::finding::{Origin, Severity};
use growler_checker::verdict::Report;
use growler_checker::verdict::stats::Stats;

use super::spans::{Span, Spans};

/// The findings of one name from one check.
pub(super) struct Series<'e> {
    pub(super) name: &'e str,
    pub(super) check: &'e str,
    /// Never empty.
    pub(super) origins: Vec<Origin>,
    /// How many times as many findings the check counted as have an origin.
    pub(super) scale: f64,
}

impl<'e> Series<'e> {
    pub(super) fn of(check: &'e str, report: &'e Report) -> impl Iterator<Item = Self> {
        let mut by_name = BTreeMap::from_iter(
            report.unlisted_origins.iter().map(|(name, origins)| (name, origins.to_vec())),
        );
        for finding in &report.findings {
            by_name.entry(finding.name()).or_default().extend(finding.origins());
        }
        by_name.into_iter().filter(|(_, origins)| !origins.is_empty()).map(move |(name, origins)| {
            let known: u64 = origins.iter().map(|origin| origin.findings).sum();
            // Some of the counted findings have their origins under a more specific name.
            let counted = report.stats.count_of_anomaly(name).unwrap_or(0);
            let counted = counted.saturating_sub(report.unlisted_origins.renamed(name));
            Self { name, check, origins, scale: counted.max(known) as f64 / known as f64 }
        })
    }

    /// A loss counts once for each element that its read lacks. A stale read counts once, because what it lacks depends on the load.
    pub(super) fn spans(&self, spans: &Spans) -> Vec<Span> {
        let is_loss = Severity::of(self.name) == Severity::Lost;
        let weight = |origin: &Origin| origin.findings * if is_loss { origin.elements } else { 1 };
        self.origins.iter().filter_map(|origin| spans.of(origin, weight(origin))).collect()
    }
}
