//! The reasons that determine a verdict.
//!
//! The checker's `obstacles` lists what in the checks and the history prevents a pass, as it does for the library. This module
//! turns those into sentences, and adds the reasons that only a run has. The rules, in the order in which their reasons are
//! listed:
//!
//! - With a baseline, a case that got worse or a lost feature is a violation. The anomalies that pass the baseline count as
//!   allowed, and a recorded case or feature that was not decided counts as an undecided check.
//! - An anomaly that is neither allowed nor expected is a violation, including `not-recovered` and `node-crashed`. So is the
//!   absence of every expected anomaly, if the checks that could find them have finished. An anomaly whose counterexample a
//!   verifier rejected is a defect of growler, not a violation.
//! - A defect of growler, an interruption, a missing feature (a usage error, because a retry ends the same way), or a
//!   failure of the environment.
//! - A check that could not decide, even if it also found anomalies. A user who allows those must know whether the rest is
//!   valid.
//! - Vacuity, unless a violation or an expected anomaly was found. A history is vacuous if no operation is `ok`, its main
//!   check examined nothing, or its final reads failed.
//!   A run must also meet its coverage requirements, unless it was interrupted.
//!
//! A *baseline* is the recorded results of an earlier run (`--baseline`). A *case* is one test of the workload `api`.
//!
//! `growler test`, `check` and `watch` use only these rules. A run without invocations shows no checks.
//!
//! The result depends only on the input, never on a clock, a file or the machine.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use growler_checker::Evaluation;
use growler_checker::anomaly::{METASTABLE_FAILURE, NODE_CRASHED, NOT_RECOVERED, SLO_MISSED, UNAVAILABLE};
use growler_checker::evaluation::{Obstacle, cases_of, obstacles_with_baseline};
use growler_checker::finding::Finding;
use growler_checker::verdict::{Report, Validity};
use serde::{Deserialize, Serialize};

use super::errors::RequestError;
use super::expectations::Admits;
use super::nodes::failovers::Disruptions;
use super::sensitivity::shortfalls;
use super::{RunEnd, Verdict, VerdictInput, figures, findings, violation_notes};
use crate::baseline::{Changes, left_undecided};
use crate::text::words::{count, counted, join_and};

/// One reason why a verdict is not `pass`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Reason {
    /// The verdict that this reason leads to.
    pub verdict: Verdict,
    /// The name of the anomaly that this reason reports. Absent if it is not about a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anomaly: Option<String>,
    /// The explanation.
    pub text: String,
}

impl Reason {
    pub(super) fn new(verdict: Verdict, text: impl Into<String>) -> Self {
        Self { verdict, anomaly: None, text: text.into() }
    }
}

/// Every reason why the verdict is not `pass`. `found` are the distinct findings of `evaluation`, in display order, and `changes`
/// the differences from the baseline. `admits(parent, child)` says whether the anomaly `parent` is `child` or a more general one.
pub(super) fn reasons(
    input: &VerdictInput,
    evaluation: &Evaluation,
    found: &[&Finding],
    changes: Option<&Changes>,
    admits: Admits<'_>,
) -> Vec<Reason> {
    let expectations = &input.expectations;
    let reports = &evaluation.reports;
    let obstacles = obstacles_with_baseline(evaluation, &|name| expectations.permit(name, admits), &|name| {
        input.baseline.as_ref().is_some_and(|gate| gate.accepts(name))
    });
    let (mut gaps, others): (Vec<_>, Vec<_>) =
        obstacles.iter().filter_map(reason).partition(|reason| reason.verdict == Verdict::Vacuous);
    // Violations: regressions against the baseline, and forbidden findings.
    let mut reasons = changes.map(regressions).unwrap_or_default();
    let of_cases = findings_of_cases(evaluation);
    reasons.extend(violations(&obstacles, reports, &[found, &of_cases].concat()));

    // The absence of every expected anomaly is a violation too, but only if their checks finished.
    let listed = reports.values().flat_map(|report| &report.findings);
    let names = listed.chain(of_cases.iter().copied()).flat_map(Finding::names);
    let has_expected = names.chain(nameless(reports)).any(|name| expectations.expects(name, admits));
    let lacks_expected = !expectations.expect.is_empty() && !has_expected;
    let not_found = format!("expected {}, but it was not found", join_and(&expectations.expect, "or"));
    if lacks_expected
        && expectations.expect.iter().all(|name| has_searched_for(name, input, reports, &obstacles))
    {
        reasons.push(Reason::new(Verdict::Violation, &not_found));
    }
    // How the run ended, and the checks that could not decide.
    reasons.extend(input.run.iter().flat_map(run_reasons));
    reasons.extend(others);
    if let Some((verdict, why)) = input.recovery().undecided {
        reasons.push(Reason::new(verdict, format!("the check recovery is undecided: {why}")));
    }
    for why in input.undecided_crashes() {
        reasons.push(Reason::new(Verdict::Unknown, format!("the check crashes is undecided: {why}")));
    }

    let refuted = has_expected || reasons.iter().any(|reason| reason.verdict == Verdict::Violation);
    // Gaps in coverage matter only if nothing was found, and if the run was not prevented or interrupted.
    let is_refused = input.run.as_ref().is_some_and(|run| !run.usage.is_empty());
    let is_interrupted = input.run.as_ref().is_some_and(|run| run.interrupted.is_some());
    let in_vain = is_refused || is_interrupted || (input.stats.ops == 0 && !reasons.is_empty());
    if !refuted && !in_vain {
        let has_known = found.iter().any(|finding| finding.passes_baseline());
        reasons.extend(changes.and_then(gap_of_baseline));
        reasons.extend(changes.and_then(incomparable_cases));
        reasons.extend(changes.and_then(undecided_features));
        gaps.extend(
            gaps_of_run(input, has_known, admits).into_iter().map(|why| Reason::new(Verdict::Vacuous, why)),
        );
        reasons.extend(gaps);
    }
    reasons.extend(input.inconclusive.iter().map(|why| Reason::new(Verdict::Vacuous, why)));
    reasons.extend(input.unfinished.iter().map(|(verdict, why)| Reason::new(*verdict, why)));
    if lacks_expected && reasons.is_empty() {
        reasons.push(Reason::new(Verdict::Unknown, format!("{not_found}, and its check did not finish")));
    }
    reasons
}

/// Whether the run was complete and had an `ok` operation, and the checks that could find this anomaly have finished.
fn has_searched_for(
    anomaly: &str,
    input: &VerdictInput,
    reports: &BTreeMap<String, Report>,
    obstacles: &[Obstacle<'_>],
) -> bool {
    let is_cut_short = input.run.iter().flat_map(run_reasons).next().is_some();
    if is_cut_short || !input.unfinished.is_empty() || input.stats.ok == 0 {
        return false;
    }

    let own_check = match anomaly {
        NOT_RECOVERED => return true,
        NODE_CRASHED => reports.get("crashes"),
        SLO_MISSED => reports.get(figures::CHECK),
        METASTABLE_FAILURE => reports.get(figures::GOODPUT),
        _ => None,
    };
    match own_check {
        Some(report) => report.unchecked.is_none(),
        // Any check of the history might have found the anomaly, so none may be undecided.
        None => !obstacles
            .iter()
            .filter_map(reason)
            .any(|one| matches!(one.verdict, Verdict::Unknown | Verdict::Internal)),
    }
}

/// The request error to quote with the verdict. If many final reads failed, it is their most frequent error. Otherwise it is
/// the history's most frequent error, but only if too few requests succeeded, the system was `unavailable`, or a performance
/// check failed or was undecided.
pub(super) fn error_behind(input: &VerdictInput, found: &[&Finding]) -> Option<RequestError> {
    let coverage = input.run.as_ref().map(|run| &run.coverage);
    let ending = coverage.and_then(|coverage| coverage.ending.as_ref());
    if ending.is_some_and(|ending| ending.coverage().has_many_failures()) {
        return input.final_read_errors.most_frequent();
    }

    let has_finding =
        found.iter().any(|one| [UNAVAILABLE, SLO_MISSED, METASTABLE_FAILURE].contains(&one.name()));
    let is_undecided = [figures::CHECK, figures::GOODPUT]
        .iter()
        .any(|check| input.evaluation.reports.get(*check).is_some_and(|report| report.unchecked.is_some()));
    let served_little = coverage.is_some_and(|run| input.stats.ok < run.min_ok || !run.never_ok.is_empty());
    input.errors.most_frequent().filter(|_| has_finding || is_undecided || served_little)
}

/// Up to three violations: one each for the cases that got worse than in the baseline, the cases that are no longer supported,
/// and the features that were lost. The last two are omitted when the baseline is being updated.
fn regressions(changes: &Changes) -> Vec<Reason> {
    let mut reasons = Vec::new();
    let mut failing = changes.failing_cases();
    if let Some(first) = failing.next() {
        let text = match failing.count() {
            0 => format!("new: {first}"),
            more => format!("new: {first} (and {})", counted(more, "more case")),
        };
        reasons.push(Reason { verdict: Verdict::Violation, anomaly: Some(first.name.clone()), text });
    }

    if let Some(first) = changes.unsupported.first().filter(|_| !changes.update) {
        let cases = counted(changes.unsupported.len(), "recorded case");
        let text = format!("new: the server no longer supports {cases}, such as {first}");
        reasons.push(Reason::new(Verdict::Violation, text));
    }
    if !changes.lost_features.is_empty() && !changes.update {
        let text = format!("new: the server no longer supports {}", changes.lost_features.join(", "));
        reasons.push(Reason::new(Verdict::Violation, text));
    }
    reasons
}

/// The reason why comparing the cases with the baseline proves too little: none is recorded, or a recorded one was not decided.
fn gap_of_baseline(changes: &Changes) -> Option<Reason> {
    if changes.sweep > 0 && !changes.recorded && !changes.update {
        let text = format!(
            "the baseline has no case of {} to compare: record them with --baseline-update",
            changes.workload
        );
        return Some(Reason::new(Verdict::Vacuous, text));
    }

    let first = changes.undecided.first()?;
    let cases = counted(changes.undecided.len(), "recorded case");
    Some(Reason::new(Verdict::Unknown, left_undecided(&cases, first)))
}

fn incomparable_cases(changes: &Changes) -> Option<Reason> {
    let first = changes.incomparable_cases().next()?.case.as_ref()?;
    let cases = counted(changes.incomparable_cases().count(), "recorded case");
    let text = format!(
        "{cases} failed differently, such as {first}, but a step had timed out in the baseline; \
         if that is no regression, record it with --baseline-update"
    );
    Some(Reason::new(Verdict::Unknown, text))
}

fn undecided_features(changes: &Changes) -> Option<Reason> {
    if changes.undecided_features.is_empty() {
        return None;
    }
    let features = changes.undecided_features.join(", ");
    let text = format!("the run could not decide whether the server still supports {features}");
    Some(Reason::new(Verdict::Unknown, text))
}

/// Turns something that prevents a pass into a reason. `None` for a finding, because [`violations`] groups those by name.
fn reason(obstacle: &Obstacle<'_>) -> Option<Reason> {
    Some(match obstacle {
        Obstacle::Finding(_) => return None,
        Obstacle::FailedCheck(check) => Reason::new(Verdict::Violation, format!("the check {check} failed")),
        Obstacle::UndiagnosedFinding(finding) => {
            let why = format!("a limit ended the search for the cause of a {} finding", finding.name());
            Reason::new(Verdict::Unknown, format!("{why}, so it may be a known anomaly or another"))
        }
        Obstacle::Defect(why) => Reason::new(Verdict::Internal, *why),
        Obstacle::Undecided { check, is_partial, why } => {
            let what = if *is_partial { " all of it" } else { "" };
            let why = why.map_or_else(String::new, |why| format!(": {why}"));
            Reason::new(Verdict::Unknown, format!("the check {check} could not decide{what}{why}"))
        }
        Obstacle::Undiagnosed { name, count: more } => {
            let why = format!("{} more {name} were too many to be named after their causes", count(*more));
            Reason::new(Verdict::Unknown, format!("{why}; --allow {name} accepts them"))
        }
        Obstacle::DiscardedResponses(discarded) => {
            let why = "`ok` responses without a usable result could not be checked";
            Reason::new(Verdict::Unknown, format!("{why}: {}", count(*discarded)))
        }
        Obstacle::Vacuous(vacuity) => Reason::new(Verdict::Vacuous, vacuity.to_string()),
    })
}

/// The reasons that come from how the run ended: defects of growler, an interruption, missing features, failures of the
/// environment, and those that an older release recorded.
fn run_reasons(run: &RunEnd) -> impl Iterator<Item = Reason> {
    let all = [
        (Verdict::Internal, run.internal.as_slice()),
        (Verdict::Interrupted, run.interrupted.as_slice()),
        (Verdict::Usage, &run.usage),
        (Verdict::Environment, &run.environment),
    ];
    let all =
        all.into_iter().flat_map(|(verdict, whys)| whys.iter().map(move |why| Reason::new(verdict, why)));
    all.chain(run.told.iter().map(|(verdict, why)| Reason::new(*verdict, why)))
}

/// The names of the checks that failed without a finding. `--allow` and `--expect` match them by their own names.
fn nameless(reports: &BTreeMap<String, Report>) -> impl Iterator<Item = &str> {
    let failed =
        reports.iter().filter(|(_, report)| report.valid == Validity::Invalid && report.findings.is_empty());
    failed.map(|(name, _)| name.as_str())
}

/// The findings of the individual cases of the workload `api`. Their names may differ from that of the finding that groups them.
fn findings_of_cases(evaluation: &Evaluation) -> Vec<&Finding> {
    let Some(cases) = cases_of(evaluation) else { return Vec::new() };
    evaluation.findings().flat_map(|group| cases.findings_in(group)).collect()
}

/// One violation for each anomaly name among the findings in `found` that are also `obstacles`, and so not permitted. It quotes
/// the first finding of that name, and counts the rest.
fn violations(
    obstacles: &[Obstacle<'_>],
    reports: &BTreeMap<String, Report>,
    found: &[&Finding],
) -> Vec<Reason> {
    let forbidden: HashSet<*const Finding> = obstacles
        .iter()
        .filter_map(|obstacle| match obstacle {
            Obstacle::Finding(finding) => Some(std::ptr::from_ref(*finding)),
            _ => None,
        })
        .collect();
    let shown: Vec<&Finding> =
        found.iter().copied().filter(|&finding| forbidden.contains(&std::ptr::from_ref(finding))).collect();

    let mut reasons = Vec::new();
    let mut seen = BTreeSet::new();
    for finding in shown.iter().filter(|finding| seen.insert(finding.name())) {
        let name = finding.name();
        let listed = shown.iter().filter(|other| other.name() == name).count();
        // The checks' totals include findings that pass the baseline, so they are not used if this name has any.
        let has_known = found.iter().any(|other| other.name() == name && other.passes_baseline());
        let total = findings::total(
            name,
            listed,
            reports.values().filter(|_| !has_known).map(|report| &report.stats),
        );
        let more = if total > 1 { format!(" (and {} more)", count(total - 1)) } else { String::new() };
        let new = if finding.baseline.is_some() { "new: " } else { "" };
        let text = format!("{new}{name}: {}{more}", finding.anomaly.explanation);
        reasons.push(Reason { verdict: Verdict::Violation, anomaly: Some(name.to_owned()), text });
    }
    reasons
}

/// A sentence for each coverage requirement that a run missed. If it found an anomaly that passes the baseline (`has_known`), the
/// requirements on contention, sensitivity and excluded observations are waived.
fn gaps_of_run(input: &VerdictInput, has_known: bool, admits: Admits<'_>) -> Vec<String> {
    let mut gaps = Vec::new();
    let ok = input.stats.ok;
    let Some(run) = &input.run else { return gaps };
    let coverage = &run.coverage;
    if ok > 0 && ok < coverage.min_ok {
        gaps.push(format!("only {ok} operations were ok, and --min-ok requires {}", coverage.min_ok));
    }
    if ok > 0 && !coverage.never_ok.is_empty() {
        gaps.push(format!("no {} was ever ok", join_and(&coverage.never_ok, "and no")));
    }
    gaps.extend(coverage.refused.iter().filter_map(|(f, refused)| refused.too_many(f)));
    for (fault, covered) in &coverage.faults {
        if covered.installed == 0 && covered.unreached > 0 {
            gaps.push(format!("the run ended before the requested fault {fault} could take effect"));
        } else if covered.installed == 0 {
            gaps.push(format!("the fault {fault} was requested but never took effect"));
        } else if covered.invoked == 0 {
            gaps.push(format!("no operation was invoked while the fault {fault} was active"));
        }
    }
    gaps.extend(input.disruptions.as_ref().and_then(Disruptions::shortfall));
    if input.service().lacks_final_reads {
        gaps.push("no final reads were made, because not all nodes served after the load".to_owned());
    }
    // The remaining requirements test whether the run could have found a defect. It did find a known one, which may itself lower
    // these figures.
    if has_known {
        return gaps;
    }

    gaps.extend(coverage.contention_shortfall());
    let permits = |name: &str| input.expectations.permit(name, admits);
    gaps.extend(shortfalls(&coverage.sensitivity, coverage.min_sensitivity, permits));
    gaps.extend(input.evaluation.reports.values().flat_map(violation_notes::too_little_left));
    gaps
}

#[cfg(test)]
mod tests {
    use growler_checker::anomaly::{STALE_READ, admits};

    use super::*;
    use crate::verdict::{OpCounts, Results};

    #[test]
    fn an_expected_anomaly_is_missing_only_if_its_check_finished() {
        use Verdict::{Environment, Interrupted, Unknown, Vacuous, Violation};
        type Change = fn(&mut VerdictInput);

        // The verdicts if the run expects a stale read, a missed objective or a crash.
        let rows: [(Change, [Verdict; 3]); 7] = [
            (|_| (), [Violation; 3]),
            (
                |input| input.add_check("linearizable", Report::undecided("late")),
                [Unknown, Violation, Violation],
            ),
            (
                |input| {
                    input.add_check(
                        figures::CHECK,
                        Report { unchecked: Some(String::new()), ..Report::valid() },
                    );
                },
                [Violation, Unknown, Violation],
            ),
            (|input| input.run = Some(RunEnd::unrecorded()), [Interrupted; 3]),
            (
                |input| input.run.as_mut().unwrap().environment.push("unreachable".to_owned()),
                [Environment; 3],
            ),
            (|input| input.unfinished.push((Unknown, "no memory".to_owned())), [Unknown; 3]),
            (|input| input.stats.ok = 0, [Vacuous; 3]),
        ];

        for (row, (change, verdicts)) in rows.into_iter().enumerate() {
            for (name, verdict) in [STALE_READ, SLO_MISSED, NODE_CRASHED].into_iter().zip(verdicts) {
                let stats = OpCounts { ops: 1, ok: 1, ..OpCounts::default() };
                let mut input =
                    VerdictInput { stats, run: Some(RunEnd::default()), ..VerdictInput::default() };
                input.add_check("linearizable", Report::valid());
                input.add_check(figures::CHECK, Report::valid());
                input.expectations.expect.push(name.to_owned());

                change(&mut input);
                assert_eq!(Results::decide(&input, &admits).verdict, verdict, "row {row}, {name}");
            }
        }
    }
}
