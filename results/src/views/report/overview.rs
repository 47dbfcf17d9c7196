//! What the report adds to the summary at its top: the start, the versions, and the figures in large type.

use std::ops::Range;

use growler_checker::finding::NoteKind;
use growler_checker::verdict::Validity;
use growler_plan::Plan;
use serde::Serialize;

use crate::analysis::performance::INTERRUPTION_NS;
use crate::files::contents::Contents;
use crate::text::words::{count, counted, duration, moment, seconds};
use crate::verdict::Verdict;
use crate::verdict::figures::{Metric, Performance, Scope};

#[derive(Debug, Serialize)]
pub(super) struct Overview {
    started: String,
    versions: String,
    figures: Vec<Figure>,
    /// For a pass, the notes on what was not tested. They limit the verdict, so they are not folded like the others.
    untested: Vec<String>,
}

/// A number that is shown in large type.
#[derive(Debug, Serialize)]
struct Figure {
    name: &'static str,
    value: String,
    note: String,
}

pub(super) fn overview(
    contents: &Contents<'_>,
    performance: Option<&Performance>,
    interruptions: Option<&[Range<u64>]>,
) -> Overview {
    let test = contents.test.as_ref();
    let versions = test.iter().flat_map(|t| &t.versions).map(|(name, version)| format!("{name} {version}"));
    let notes = contents.results.iter().filter(|all| all.verdict == Verdict::Pass).flat_map(|all| &all.notes);
    let untested = notes.filter(|note| note.kind == NoteKind::NotTested);
    Overview {
        started: test.map(|t| moment(&t.timings.started)).unwrap_or_default(),
        versions: versions.collect::<Vec<_>>().join(", "),
        figures: figures(contents, performance, interruptions),
        untested: untested.map(ToString::to_string).collect(),
    }
}

fn figures(
    contents: &Contents<'_>,
    performance: Option<&Performance>,
    interruptions: Option<&[Range<u64>]>,
) -> Vec<Figure> {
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
    if let Some((performance, interruptions)) = performance.zip(interruptions) {
        figures.push(interruption_figure(contents, performance.duration_ns, interruptions));
    }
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

fn interruption_figure(contents: &Contents<'_>, load_ns: u64, interruptions: &[Range<u64>]) -> Figure {
    let lengths = interruptions.iter().map(|period| period.end - period.start);
    // The other workloads of a run have their own histories, and may have been served meanwhile.
    let shared =
        contents.test.as_ref().filter(|test| test.chosen.is_some() || !test.other_workloads.is_empty());
    let whose = shared.map(|test| format!(" for {}", test.workload)).unwrap_or_default();
    let periods = match lengths.clone().max() {
        Some(only) if interruptions.len() == 1 => format!("1 interruption of {}", seconds(only)),
        Some(longest) => {
            format!("{}, the longest {}", counted(interruptions.len(), "interruption"), seconds(longest))
        }
        None => format!("no interruption of {} or more", duration(INTERRUPTION_NS)),
    };
    let note = format!("of {} of load{whose}: {periods}", seconds(load_ns));
    Figure { name: "without service", value: seconds(lengths.sum()), note }
}

fn availability_figure(performance: &Performance) -> Option<Figure> {
    let calm = value(performance, Scope::Healthy, Metric::Availability).filter(|_| performance.faults_ns > 0);
    let calm = calm.map(|share| format!("; {share} outside faults and recoveries")).unwrap_or_default();
    let value = value(performance, Scope::Overall, Metric::Availability)?;
    Some(Figure { name: "availability", value, note: format!("of the requests were served{calm}") })
}

fn value(performance: &Performance, scope: Scope, metric: Metric) -> Option<String> {
    Some(
        metric
            .unit()
            .format(performance.get(&crate::verdict::figures::Figure::new(None, scope, metric))?.value),
    )
}
