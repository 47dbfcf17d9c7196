//! The numbers of a run's findings, shared by the report, `exchanges.json` and `growler repro`.

use std::collections::BTreeSet;

use growler_checker::verdict::Anomaly;

use crate::verdict::Results;

/// The findings in the order of their numbers, from 1, each with its check's name. Anomalies of one type that name no
/// operations are one finding.
pub(crate) fn findings(results: &Results) -> impl Iterator<Item = (&str, &Anomaly)> {
    let mut seen = BTreeSet::new();
    let all = results.all_worth_telling().into_iter();
    all.filter(move |(_, anomaly)| !anomaly.ops.is_empty() || seen.insert(anomaly.kind.clone()))
}
