//! What the report adds to the summary at its top: the start, the versions, and the figures in large type.

use growler_checker::verdict::Validity;
use growler_plan::Plan;
use serde::Serialize;

use crate::files::contents::Contents;
use crate::text::words::{count, moment};
use crate::verdict::figures::{Metric, Performance, Scope};

#[derive(Debug, Serialize)]
pub(super) struct Overview {
    started: String,
    versions: String,
    figures: Vec<Figure>,
}

/// A number that is shown in large type.
#[derive(Debug, Serialize)]
struct Figure {
    name: &'static str,
    value: String,
    note: String,
}

pub(super) fn overview(contents: &Contents<'_>, performance: Option<&Performance>) -> Overview {
    let test = contents.test.as_ref();
    let versions = test.iter().flat_map(|t| &t.versions).map(|(name, version)| format!("{name} {version}"));
    Overview {
        started: test.map(|t| moment(&t.timings.started)).unwrap_or_default(),
        versions: versions.collect::<Vec<_>>().join(", "),
        figures: figures(contents, performance),
    }
}

fn figures(contents: &Contents<'_>, performance: Option<&Performance>) -> Vec<Figure> {
    let stats = contents.counts();
    let mut figures = vec![Figure {
        name: "operations",
        value: count(stats.ops),
        note: format!("{} ok, {} fail, {} info", count(stats.ok), count(stats.fail), count(stats.info)),
    }];
    if let Some(results) = contents.results.as_ref().filter(|results| !results.checks.is_empty()) {
        let held = results.checks.values().filter(|check| check.valid == Validity::Valid).count();
        let broken = results.checks.values().filter(|check| check.valid == Validity::Invalid).count();
        let unknown = results.checks.len() - held - broken;
        let unknown = if unknown > 0 { format!(", {unknown} unknown") } else { String::new() };
        let unchecked = results.checks.values().filter(|check| check.unchecked.is_some()).count();
        let rest = if unchecked > 0 { format!(", {unchecked} not checked") } else { String::new() };
        let note = format!("{} valid, {broken} invalid{unknown}{rest}", held.saturating_sub(unchecked));
        figures.push(Figure { name: "checks", value: count(results.checks.len() as u64), note });
    }
    // The faults of a bare history have no outcomes.
    let has_outcomes = |plan: &&Plan| plan.faults.iter().any(|fault| fault.outcome.is_some());
    if let Some(plan) = contents.plan.as_ref().filter(has_outcomes) {
        let (installed, made, kinds) = plan.took_effect();
        let note = if kinds.is_empty() { "none took effect".to_owned() } else { kinds.join(", ") };
        let value = format!("{installed} of {made}");
        figures.push(Figure { name: "faults took effect", value, note });
    }
    figures.extend(performance.and_then(|performance| recovery_figure(contents, performance)));
    figures.extend(performance.and_then(availability_figure));
    figures
}

fn recovery_figure(contents: &Contents<'_>, performance: &Performance) -> Option<Figure> {
    let recoveries = &contents.test.as_ref()?.timings.recoveries;
    let missed = recoveries.iter().filter(|recovery| recovery.missed()).count();
    let heals = if recoveries.len() == 1 { "heal" } else { "heals" };
    let note = format!("the slowest of {} {heals}; {missed} too late", recoveries.len());
    Some(Figure { name: "recovery time", value: value(performance, Scope::Overall, Metric::Recovery)?, note })
}

fn availability_figure(performance: &Performance) -> Option<Figure> {
    let value = value(performance, Scope::Healthy, Metric::Availability)?;
    let note = "of the requests outside faults and recoveries were served".to_owned();
    Some(Figure { name: "availability", value, note })
}

fn value(performance: &Performance, scope: Scope, metric: Metric) -> Option<String> {
    Some(
        metric
            .unit()
            .format(performance.get(&crate::verdict::figures::Figure::new(None, scope, metric))?.value),
    )
}
