//! Sums findings up by guarantee and by cause.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use growler_checker::anomaly::dynamodb::{ATTRIBUTE_NOT_REMOVED, is_specific};
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::{BaselineStatus, Severity};
use growler_checker::sensitivity::is_judged;
use growler_results::files::audit::{Answer, Asked, CauseGroup, FindingCount};
use growler_results::verdict::{Exposure, Limitation, Verdict};
use growler_workloads::audit::Cause;

use super::outcome::{Finding, Outcome};

/// The result for the guarantee of one run, given the findings of all runs.
pub(super) fn row(outcome: &Outcome, findings: &[Finding<'_>]) -> Asked {
    let Outcome { guarantee, run, results, .. } = outcome;
    let mut against: Vec<_> =
        findings.iter().filter(|f| f.attribution.breaks.contains(&guarantee.workload)).collect();
    against.index_sort_by_key(|finding| finding.status);
    let is_violation = run.verdict == Some(Verdict::Violation);
    // Under a baseline a run passes with anomalies, and still does not show that its guarantee is kept.
    let own = findings.iter().filter(|f| f.workload == guarantee.workload);
    let in_run: Vec<_> = own.filter(|f| is_violation || f.name != ATTRIBUTE_NOT_REMOVED).collect();
    let answer = match run.verdict {
        // Even if its own workload passed, or was rejected by the server.
        _ if !against.is_empty() => Answer::Broken,
        Some(Verdict::Pass) if in_run.is_empty() => Answer::Kept,
        _ if outcome.limitation() == Some(Limitation::NotOffered) => Answer::NotOffered,
        _ => Answer::NotShown,
    };
    let mut anomalies: BTreeMap<String, u64> = BTreeMap::new();
    let mut reasons = Vec::new();
    for finding in &against {
        let count = anomalies.entry(finding.name.to_owned()).or_default();
        *count += 1;
        if *count == 1 {
            let status = finding.status.map(|status| format!("{}: ", status.name())).unwrap_or_default();
            reasons.push(format!("{status}{}: {}", finding.name, finding.explanation));
        }
    }
    if against.is_empty() {
        let causes: BTreeSet<_> = in_run.iter().map(|finding| finding.attribution.cause).collect();
        reasons.extend(
            causes.iter().map(|cause| format!("undecided because of another defect: {}", cause.summary())),
        );
    }
    let decisive = if against.is_empty() { in_run } else { against };
    let sensitivity = results.iter().flat_map(|results| &results.sensitivity).flatten();
    // A case or a feature can fail the baseline without a finding.
    let fails_baseline = outcome.changes().is_some() && run.verdict == Some(Verdict::Violation);
    Asked {
        promise: guarantee.statement.to_owned(),
        source: guarantee.source.to_owned(),
        workload: guarantee.workload.to_owned(),
        answer,
        anomalies,
        known: !fails_baseline && !decisive.is_empty() && decisive.iter().all(|finding| finding.is_known()),
        reasons: if decisive.is_empty() { run.reasons.clone() } else { reasons },
        operations: run.stats.map_or(0, |stats| stats.ok),
        races: results
            .as_ref()
            .and_then(|results| results.exposure.as_ref())
            .map_or(0, Exposure::acknowledged),
        sensitivity: sensitivity
            .filter(|(kind, _)| is_judged(kind))
            .map(|(_, share)| *share)
            .reduce(f64::min),
        report: run.run.as_ref().map(|run| format!("{run}/index.html")),
    }
}

/// Why the audit does not pass, in the words of its table. `counts_as` is the verdict that a row counts as.
pub(super) fn reasons(rows: &[Asked], counts_as: impl Fn(&Asked) -> Verdict) -> Vec<String> {
    let mut reasons = Vec::new();
    for verdict in Verdict::ALL.into_iter().filter(|verdict| *verdict != Verdict::Pass) {
        for answer in [Answer::Broken, Answer::NotShown, Answer::NotOffered, Answer::Kept] {
            let these = rows.iter().filter(|row| row.answer == answer && counts_as(row) == verdict);
            let names: Vec<_> = these.map(|row| row.workload.as_str()).collect();
            let why = match (verdict, answer) {
                _ if names.is_empty() => continue,
                (Verdict::Violation, Answer::Broken) => String::new(),
                (Verdict::Violation, Answer::NotOffered) => ", but required".to_owned(),
                (Verdict::Violation, _) => ", with a violation in the run".to_owned(),
                _ => format!(", with the verdict {verdict}"),
            };
            reasons.push(format!("{}{why}: {}", answer.words(), names.join(", ")));
        }
    }
    reasons
}

/// The findings by cause: those with something new first, then the most severe.
pub(super) fn causes(findings: &[Finding<'_>], rows: &[Asked]) -> Vec<CauseGroup> {
    let mut by_cause: BTreeMap<Cause, Vec<&Finding<'_>>> = BTreeMap::new();
    for finding in findings {
        by_cause.entry(finding.listing().cause).or_default().push(finding);
    }
    let mut by_cause = Vec::from_iter(by_cause);
    // What one client can provoke is to be fixed first. A gate leads with its worst regression instead.
    by_cause.index_sort_by_key(|(cause, findings)| {
        let new = findings.iter().filter(|one| one.status == Some(BaselineStatus::New));
        let worst = new.map(|one| Severity::of(one.name)).max();
        (findings.iter().all(|one| one.is_known()), Reverse(worst), *cause != Cause::Requests)
    });
    by_cause.iter().map(|(cause, findings)| group(*cause, findings, rows)).collect()
}

fn group(cause: Cause, findings: &[&Finding<'_>], rows: &[Asked]) -> CauseGroup {
    let has_doubtful = findings.iter().any(|one| one.attribution.side_effect && !one.listing().side_effect);
    let has_proven = findings.iter().any(|one| !one.is_known() && !one.attribution.side_effect);
    let doubt = if has_doubtful && !has_proven { ", or a known defect has a new effect" } else { "" };
    let mut group = CauseGroup {
        cause: cause.name().to_owned(),
        summary: format!("{}{doubt}", cause.summary()),
        known: findings.iter().all(|finding| finding.is_known()),
        ..CauseGroup::default()
    };
    for Asked { workload, answer, .. } in rows {
        if findings.iter().any(|finding| finding.attribution.breaks.contains(&workload.as_str())) {
            group.breaks.push(workload.clone());
        } else if *answer == Answer::NotShown && findings.iter().any(|finding| finding.workload == workload) {
            group.undecided.push(workload.clone());
        }
    }
    let mut counts: BTreeMap<_, FindingCount> = BTreeMap::new();
    for finding in findings {
        let side_effect = finding.listing().side_effect;
        let entry = counts
            .entry((finding.name, finding.workload, side_effect, &finding.features, finding.status))
            .or_default();
        if entry.count == 0 {
            entry.anomaly = finding.name.to_owned();
            entry.workload = finding.workload.to_owned();
            entry.features = finding.features.iter().map(|name| (*name).to_owned()).collect();
            entry.status = finding.status;
            entry.side_effect = side_effect;
            entry.example = finding.explanation.to_owned();
        }
        entry.count += 1;
    }
    group.findings = counts.into_values().collect();
    group.findings.index_sort_by_key(|entry| {
        let is_elsewhere = group.breaks.first() != Some(&entry.workload);
        let severity = Severity::of(&entry.anomaly);
        let regression = Reverse((entry.status == Some(BaselineStatus::New)).then_some(severity));
        let weight = Reverse((entry.count, severity));
        (entry.status, regression, entry.side_effect, is_elsewhere, !is_specific(&entry.anomaly), weight)
    });
    group
}
