//! The top of the report: the verdict, the test, and how to run it again.

use std::collections::BTreeMap;

use growler_checker::verdict::Validity;
use serde::Serialize;

use super::findings::anomalies;
use super::meaning::{is_of_the_promise, is_sequential};
use crate::baseline::Changes;
use crate::files::contents::Contents;
use crate::files::test_file::check_line;
use crate::plan::PlanFile;
use crate::text::words::{count, duration, join_and, moment};
use crate::verdict::figures::{Metric, Performance, Scope};
use crate::verdict::{Results, Verdict};

/// The top of the report, without the counterexample.
#[derive(Debug, Serialize)]
pub(super) struct Overview {
    title: String,
    name: String,
    started: String,
    versions: String,
    /// The verdict's name, which is also its CSS class. `none` if there is no verdict.
    verdict: &'static str,
    sign: &'static str,
    lead: String,
    reasons: Vec<String>,
    facts: Vec<(&'static str, String)>,
    figures: Vec<Figure>,
    commands: Vec<Command>,
}

/// A number that is shown in large type.
#[derive(Debug, Serialize)]
struct Figure {
    name: &'static str,
    value: String,
    note: String,
}

#[derive(Debug, Serialize)]
struct Command {
    about: &'static str,
    line: String,
}

pub(super) fn overview(contents: &Contents<'_>, folder: &str, performance: Option<&Performance>) -> Overview {
    let test = contents.test.as_ref();
    let verdict = contents.results.as_ref().map(|results| results.verdict);
    let name = test.map_or("a history", |t| &t.name).to_owned();
    let word = verdict.map_or("no verdict", Verdict::name);
    let versions = test.iter().flat_map(|t| &t.versions).map(|(name, version)| format!("{name} {version}"));
    Overview {
        title: format!("{word}: {name}"),
        name,
        started: test.map(|t| moment(&t.timings.started)).unwrap_or_default(),
        versions: versions.collect::<Vec<_>>().join(", "),
        verdict: verdict.map_or("none", Verdict::name),
        sign: verdict.map_or("?", Verdict::sign),
        lead: lead(contents, verdict),
        reasons: reasons(contents),
        facts: facts(contents),
        figures: figures(contents, performance),
        commands: commands(contents, folder),
    }
}

/// The reasons that do not repeat a finding.
fn reasons(contents: &Contents<'_>) -> Vec<String> {
    contents.results.iter().flat_map(Results::other_reasons).map(str::to_owned).collect()
}

/// What the verdict means here, in one sentence.
fn lead(contents: &Contents<'_>, verdict: Option<Verdict>) -> String {
    let promise = contents.promise();
    let promised = if is_sequential(contents) {
        "DynamoDB's documented behaviour".to_owned()
    } else if promise.is_empty() {
        "The consistency model".to_owned()
    } else {
        format!("The consistency model “{promise}”")
    };
    let changes = contents.results.as_ref().and_then(|results| results.baseline.as_ref());
    match verdict {
        Some(Verdict::Pass) if changes.is_some_and(|changes| changes.written) => {
            "The baseline now records this run.".to_owned()
        }
        Some(Verdict::Pass) if changes.is_some() => "Nothing is worse than in the baseline.".to_owned(),
        Some(Verdict::Violation) if changes.is_some_and(Changes::is_worse) => {
            "The run found failures that the baseline does not have.".to_owned()
        }
        Some(Verdict::Pass) => passed(contents, &promised),
        Some(Verdict::Violation) => violated(contents, &promised),
        Some(Verdict::Unknown) => "A check could not decide whether the history is valid.".to_owned(),
        Some(Verdict::Vacuous) => "Too little was tested: this run proves nothing.".to_owned(),
        Some(Verdict::Environment) => "An environment problem prevented the test.".to_owned(),
        Some(Verdict::Interrupted) => "The run was interrupted; what was recorded was checked.".to_owned(),
        Some(Verdict::Usage) => "The test's options are invalid.".to_owned(),
        Some(Verdict::Internal) => "growler itself failed.".to_owned(),
        None => "This run was not checked.".to_owned(),
    }
}

fn passed(contents: &Contents<'_>, promised: &str) -> String {
    let known: Vec<&String> = contents.results.iter().flat_map(|results| &results.allowed).collect();
    if known.is_empty() {
        return format!("{promised} held throughout this run.");
    }
    format!("Only allowed or expected anomalies were found: {}.", join_and(&known, "and"))
}

fn violated(contents: &Contents<'_>, promised: &str) -> String {
    let allowed = |kind: &String| contents.results.iter().any(|results| results.allowed.contains(kind));
    let found = anomalies(contents).filter(|(_, anomaly)| !allowed(&anomaly.kind));
    let (broken, others): (BTreeMap<&str, _>, BTreeMap<&str, _>) =
        found.map(|(check, anomaly)| (anomaly.kind.as_str(), check)).partition(|(_, c)| is_of_the_promise(c));
    let names = |found: BTreeMap<&str, &str>| join_and(&found.into_keys().collect::<Vec<_>>(), "and");
    let mut checks = contents.results.iter().flat_map(|results| &results.checks);
    let is_undecided =
        checks.any(|(name, check)| is_of_the_promise(name) && check.valid == Validity::Unknown);
    match (broken.is_empty(), others.is_empty()) {
        (true, true) => "The expected anomaly was not found.".to_owned(),
        (true, false) if is_undecided => {
            format!("{promised} was not decided, but the run found: {}.", names(others))
        }
        (true, false) => format!("{promised} was not violated, but the run found: {}.", names(others)),
        (false, true) => format!("{promised} was violated: {}.", names(broken)),
        (false, false) => {
            format!("{promised} was violated: {}; the run also found {}.", names(broken), names(others))
        }
    }
}

fn facts(contents: &Contents<'_>) -> Vec<(&'static str, String)> {
    let mut facts = Vec::new();
    if let Some(test) = &contents.test {
        facts.push(("System", test.system.description.clone()));
        facts.push(("Workload", test.workload.clone()));
        facts.push(("Consistency", test.promise.clone()));
        facts.push(("Seed", test.seed.to_string()));
    }
    facts.extend(contents.has_times().then(|| ("Length", duration(contents.end_ns()))));
    if let Some(stopped) = contents.test.as_ref().and_then(|test| test.timings.stopped_early.as_ref()) {
        let value = format!("after {}: {}", duration(stopped.at_ns), stopped.reason);
        facts.push(("Stopped early", value));
    }
    facts.retain(|(_, value)| !value.is_empty());
    facts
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
        let unknown = if unknown > 0 { format!(", {unknown} undecided") } else { String::new() };
        let unchecked = results.checks.values().filter(|check| check.unchecked().is_some()).count();
        let rest = if unchecked > 0 { format!(", {unchecked} not checked") } else { String::new() };
        let note = format!("{} valid, {broken} invalid{unknown}{rest}", held.saturating_sub(unchecked));
        figures.push(Figure { name: "checks", value: count(results.checks.len() as u64), note });
    }
    // The faults of a bare history have no outcomes.
    let has_outcomes = |plan: &&PlanFile| plan.faults.iter().any(|fault| fault.outcome.is_some());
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
    let during = value(performance, Scope::Faults, Metric::Availability);
    let during = during.map(|share| format!(" outside faults; {share} during them")).unwrap_or_default();
    let value = value(performance, Scope::Healthy, Metric::Availability)?;
    Some(Figure { name: "availability", value, note: format!("of requests were served{during}") })
}

fn value(performance: &Performance, scope: Scope, metric: Metric) -> Option<String> {
    Some(
        metric
            .unit()
            .format(performance.get(&crate::verdict::figures::Figure::new(None, scope, metric))?.value),
    )
}

fn commands(contents: &Contents<'_>, folder: &str) -> Vec<Command> {
    let again = contents.test.as_ref().map(|test| Command {
        about: "Run the test again with the same options, seed and fault plan",
        line: test.command_line(),
    });
    let check = check_line(contents.test.as_ref(), folder)
        .map(|line| Command { about: "Check this history again, without running anything", line });
    let case = contents.results.as_ref().and_then(|results| results.rerun.clone());
    let case = case.map(|line| Command { about: "Rerun one failing case", line });
    again.into_iter().chain(case).chain(check).collect()
}
