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
//! A run without invocations shows no checks.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use growler_checker::Evaluation;
use growler_checker::anomaly::{METASTABLE_FAILURE, NODE_CRASHED, NOT_RECOVERED, SLO_MISSED, UNAVAILABLE};
use growler_checker::evaluation::{Obstacle, cases_of, obstacles_with_baseline};
use growler_checker::finding::Finding;
use growler_checker::verdict::stats::total_of_anomaly;
use growler_checker::verdict::{Report, Validity};

use super::{Checked, Judgement, cases, companions, notes};
use crate::baseline::{Changes, Gate, left_undecided};
use crate::files::contents::RecordedRun;
use crate::text::words::{count, counted, join_and};
use crate::verdict::errors::RequestError;
use crate::verdict::nodes::failovers::Disruptions;
use crate::verdict::sensitivity::shortfalls;
use crate::verdict::{Reason, Verdict, figures};

/// What the checks and their findings contribute to the reasons.
#[derive(Debug)]
pub(super) struct Grounds {
    /// One violation for each anomaly that is not permitted.
    violations: Vec<Reason>,
    /// Checks that failed without a finding or could not decide, and defects of growler.
    others: Vec<Reason>,
    /// Why the history proves too little.
    gaps: Vec<Reason>,
    has_expected: bool,
    /// Whether the checks that could find the expected anomalies have all finished.
    has_searched_for_expected: bool,
    /// Whether an objective or the goodput after a surge is undecided.
    has_undecided_figure: bool,
}

impl Grounds {
    /// `found` are the distinct findings of `evaluation`, in display order.
    pub(super) fn of(
        checked: &Checked,
        evaluation: &Evaluation,
        found: &[&Finding],
        baseline: Option<&Gate>,
    ) -> Self {
        let (expectations, reports) = (&checked.expectations, &evaluation.reports);
        let is_known = |name: &str| baseline.is_some_and(|gate| gate.accepts(name));
        let obstacles = obstacles_with_baseline(evaluation, &|name| expectations.permit(name), &is_known);
        let (gaps, others): (Vec<_>, Vec<_>) =
            obstacles.iter().filter_map(reason).partition(|reason| reason.verdict == Verdict::Vacuous);

        let of_cases = findings_of_cases(evaluation);
        let listed = reports.values().flat_map(|report| &report.findings);
        let names = listed.chain(of_cases.iter().copied()).flat_map(Finding::names);
        let is_unchecked =
            |check: &&str| reports.get(*check).is_some_and(|report| report.unchecked.is_some());
        Self {
            violations: violations(&obstacles, reports, &[found, &of_cases].concat(), baseline),
            has_expected: names.chain(nameless(reports)).any(|name| expectations.expects(name)),
            has_searched_for_expected: checked.unfinished.is_empty()
                && checked.outcomes.counts().ok > 0
                && expectations.expect.iter().all(|name| has_searched_for(name, reports, &others)),
            has_undecided_figure: [figures::CHECK, figures::GOODPUT].iter().any(is_unchecked),
            others,
            gaps,
        }
    }
}

impl Judgement<'_> {
    /// Every reason why the verdict is not `pass`.
    pub(super) fn reasons(&self, run: Option<&RecordedRun>) -> Vec<Reason> {
        let Self { checked, grounds, .. } = self;
        let changes = self.results.baseline.as_ref();
        let of_run = run.map(|run| run.end.ordered_reasons()).unwrap_or_default();
        let mut reasons = changes.map(regressions).unwrap_or_default();
        reasons.extend(grounds.violations.iter().cloned());
        reasons.extend(companions::reasons(&checked.companions, &[], |one| one == Verdict::Violation));
        reasons.extend(run.into_iter().flat_map(companions::lost_workloads));

        // The absence of every expected anomaly is a violation too, but only if the run and their checks finished.
        let expected = &checked.expectations.expect;
        let lacks_expected = !expected.is_empty() && !grounds.has_expected;
        let not_found = format!("expected {}, but it was not found", join_and(expected, "or"));
        if lacks_expected && grounds.has_searched_for_expected && of_run.is_empty() {
            reasons.push(Reason::new(Verdict::Violation, &not_found));
        }
        reasons.extend(of_run);
        reasons.extend(grounds.others.iter().cloned());
        reasons.extend(self.run_checks.undecided());
        reasons.extend(changes.into_iter().flat_map(undecided_rises));

        // Gaps in coverage matter only if this workload found nothing, and if the run was not prevented or interrupted.
        let is_own_violation = |one: &Reason| one.verdict == Verdict::Violation && one.workload.is_none();
        let is_refuted = grounds.has_expected || reasons.iter().any(is_own_violation);
        let is_in_vain = run
            .is_some_and(|run| run.end.has(Verdict::Usage) || run.end.has(Verdict::Interrupted))
            || (checked.outcomes.counts().ops == 0 && !reasons.is_empty());
        let vacuous = |why| Reason::new(Verdict::Vacuous, why);
        if !is_refuted && !is_in_vain {
            reasons.extend(changes.and_then(gap_of_baseline));
            reasons.extend(changes.and_then(incomparable_cases));
            reasons.extend(changes.and_then(undecided_features));
            reasons.extend(run.into_iter().flat_map(|run| self.gaps_of_run(run)).map(vacuous));
            reasons.extend(grounds.gaps.iter().cloned());
        }
        reasons.extend(run.and_then(|run| cases::unfinished(&run.test, &checked.evaluation)).map(vacuous));
        reasons.extend(self.assessment.gaps(&checked.expectations, checked.outcomes.unserved()).map(vacuous));
        reasons.extend(checked.unfinished.iter().cloned());
        let matters =
            |one| one != Verdict::Violation && !(one == Verdict::Vacuous && (is_refuted || is_in_vain));
        reasons.extend(companions::reasons(&checked.companions, &reasons, matters));
        if lacks_expected && reasons.is_empty() {
            reasons.push(Reason::new(Verdict::Unknown, format!("{not_found}, and its check did not finish")));
        }
        reasons
    }

    /// The request error to quote with the verdict. If many final reads failed, it is their most frequent error. Otherwise it is
    /// the history's most frequent error, but only if too few requests succeeded, the system was `unavailable`, or a performance
    /// check failed or was undecided.
    pub(super) fn error_behind(&self, run: Option<&RecordedRun>) -> Option<RequestError> {
        let outcomes = &self.checked.outcomes;
        let coverage = run.map(|run| &run.end.coverage);
        let ending = coverage.and_then(|coverage| coverage.ending.as_ref());
        if ending.is_some_and(|ending| ending.coverage().has_many_failures()) {
            return outcomes.unserved_final_reads().most_frequent();
        }

        let is_of_service =
            |one: &Finding| [UNAVAILABLE, SLO_MISSED, METASTABLE_FAILURE].contains(&one.name());
        let has_finding = self.results.findings.iter().any(is_of_service);
        let served_little =
            coverage.is_some_and(|run| outcomes.counts().ok < run.min_ok || !run.never_ok.is_empty());
        outcomes
            .unserved()
            .most_frequent()
            .filter(|_| has_finding || self.grounds.has_undecided_figure || served_little)
    }

    /// A sentence for each coverage requirement that a run missed. If it found an anomaly that passes the baseline, the
    /// requirements on contention, sensitivity and excluded observations are waived.
    fn gaps_of_run(&self, run: &RecordedRun) -> Vec<String> {
        let mut gaps = Vec::new();
        let ok = self.checked.outcomes.counts().ok;
        let coverage = &run.end.coverage;
        let all_ok = ok + self.checked.companions.iter().map(|one| one.results.stats.ok).sum::<u64>();
        if ok > 0 && all_ok < coverage.min_ok {
            gaps.push(format!("only {all_ok} operations were ok, and --min-ok requires {}", coverage.min_ok));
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
                gaps.push(format!("no operation was in progress while the fault {fault} was active"));
            }
        }
        gaps.extend(run.test.disruptions.as_ref().and_then(Disruptions::shortfall));
        if self.run_checks.service.lacks_final_reads {
            gaps.push("no final reads were made, because not all nodes served after the load".to_owned());
        }
        // The remaining requirements test whether the run could have found a defect. It did find a known one, which may itself lower
        // these figures.
        if self.results.findings.iter().any(Finding::passes_baseline) {
            return gaps;
        }

        gaps.extend(coverage.contention_shortfall());
        let permits = |name: &str| self.checked.expectations.permit(name);
        gaps.extend(shortfalls(&coverage.sensitivity, coverage.min_sensitivity, permits));
        gaps.extend(self.checked.evaluation.reports.values().flat_map(notes::too_little_left));
        gaps
    }
}

/// Whether the checks that could find this anomaly have finished. `others` are the reasons that the checks gave.
fn has_searched_for(anomaly: &str, reports: &BTreeMap<String, Report>, others: &[Reason]) -> bool {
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
        None => !others.iter().any(|one| matches!(one.verdict, Verdict::Unknown | Verdict::Internal)),
    }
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
        reasons.push(Reason::of_anomaly(&first.name, text));
    }

    if let Some(first) = changes.unsupported.first().filter(|_| !changes.update) {
        let cases = counted(changes.unsupported.len(), "recorded case");
        let text = format!("new: the server no longer supports {cases}, such as {first}");
        reasons.push(Reason::new(Verdict::Violation, text));
    }
    if !changes.lost_features.is_empty() && !changes.update {
        let text =
            format!("new: the server now rejects growler's probe for {}", changes.lost_features.join(", "));
        reasons.push(Reason::new(Verdict::Violation, text));
    }
    reasons
}

/// The reason why comparing the cases with the baseline proves too little: none is recorded, or a recorded one was not decided.
fn gap_of_baseline(changes: &Changes) -> Option<Reason> {
    if changes.sweep > 0 && !changes.recorded && !changes.update {
        let text = format!("the baseline has no case of {} to compare", changes.workload);
        return Some(Reason::new(Verdict::Vacuous, text));
    }

    let first = changes.undecided.first()?;
    let cases = counted(changes.undecided.len(), "recorded case");
    Some(Reason::new(Verdict::Unknown, left_undecided(&cases, first)))
}

fn incomparable_cases(changes: &Changes) -> Option<Reason> {
    let first = changes.incomparable_cases().next()?.case.as_ref()?;
    let cases = counted(changes.incomparable_cases().count(), "recorded case");
    let text =
        format!("{cases} failed differently, such as {first}, but a step had timed out in the baseline");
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

fn undecided_rises(changes: &Changes) -> impl Iterator<Item = Reason> {
    changes.undecided_rises.iter().map(|rise| {
        let text = format!("the run cannot tell whether one fault or many caused the rise in {rise}");
        Reason::new(Verdict::Unknown, text)
    })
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
    baseline: Option<&Gate>,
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
        let total = total_of_anomaly(
            name,
            listed,
            reports.values().filter(|_| !has_known).map(|report| &report.stats),
        );
        let more = if total > 1 { format!(" (and {} more)", count(total - 1)) } else { String::new() };
        let new = if finding.baseline.is_some() { "new: " } else { "" };
        let rise =
            baseline.and_then(|gate| gate.rise_of(name)).map(|rise| format!(" ({rise})")).unwrap_or_default();
        let text = format!("{new}{name}{rise}: {}{more}", finding.anomaly.explanation);
        reasons.push(Reason::of_anomaly(name, text));
    }
    reasons
}
