//! What keeps a history from passing. Every verdict, of a command or of the library, comes from [`obstacles`].
//!
//! The user *permits*, or *accepts*, an anomaly with `--allow`. A *baseline* stores the outcomes of an earlier run, and *marks*
//! each finding with how it compares.

use super::{Evaluation, Vacuity};
use crate::anomaly;
use crate::finding::class::{LAG_OR_LOSS, unproven_loss};
use crate::finding::{Finding, Severity, Verification};
use crate::verdict::status::CheckStatus;

/// One reason why a history does not pass.
#[derive(Debug, Clone)]
pub enum Obstacle<'e> {
    /// An anomaly that is not permitted, and that no verifier refuted.
    Finding(&'e Finding),
    /// An anomaly whose cause was not found within a limit, and may be a permitted one.
    UndiagnosedFinding(&'e Finding),
    /// The name of a check that failed without a finding. To permit that, the user must allow the check's name.
    FailedCheck(&'e str),
    /// The description of a bug in growler that the evaluation hit.
    Defect(&'e str),
    /// A check left something undecided, which may hide violations. `is_partial` is true if it did decide the part that
    /// has its findings.
    Undecided { check: &'e str, is_partial: bool, why: Option<&'e str> },
    /// Findings that were only counted, and so may have any cause.
    Undiagnosed { name: &'e str, count: u64 },
    /// The number of successful responses that no check saw. They may be exactly the ones that were wrong.
    DiscardedResponses(u64),
    /// The history proves too little.
    Vacuous(Vacuity),
}

/// Whether a finding that the user does not accept makes its check fail. If false, the finding may be an accepted
/// anomaly under another name, and only makes the check undecided. `accepts` tests an anomaly's name.
pub fn is_violation(finding: &Finding, accepts: &dyn Fn(&str) -> bool) -> bool {
    !may_be_permitted(finding, accepts) && !may_be_accepted_lag(finding, accepts)
}

/// Whether a reported loss may be just a stale read, and the user accepts stale reads.
fn may_be_accepted_lag(finding: &Finding, accepts: &dyn Fn(&str) -> bool) -> bool {
    unproven_loss(finding).is_some() && accepts(anomaly::STALE_READ)
}

/// Whether a finding's cause was not diagnosed, and the user accepts a name that a diagnosis might have given it.
fn may_be_permitted(finding: &Finding, permits: &dyn Fn(&str) -> bool) -> bool {
    let mut names = anomaly::catalogue().iter().map(|kind| kind.name);
    finding.undiagnosed && names.any(|name| permits(name) && may_narrow_to(finding.name(), name))
}

fn may_narrow_to(general: &str, name: &str) -> bool {
    if general == anomaly::NONLINEARIZABLE {
        return anomaly::admits(general, name);
    }
    // Other checks may narrow a name to one of another family, such as a session guarantee.
    Severity::of(name) != Severity::Service
}

/// For each permitted finding that groups others, the first of those that is not permitted.
///
/// A finding of the check `api` may stand for several test cases, some with other anomaly names. Permitting the group
/// does not permit those. Groups that a baseline has marked are skipped, because it compares each case separately.
fn hidden_by_grouping<'e>(
    evaluation: &'e Evaluation,
    permits: &dyn Fn(&str) -> bool,
) -> impl Iterator<Item = &'e Finding> {
    let permitted = evaluation
        .findings()
        .filter(move |finding| finding.names().any(permits) && finding.baseline.is_none());
    permitted.filter_map(move |group| {
        evaluation.cases.as_ref()?.findings_in(group).find(|finding| !finding.names().any(permits))
    })
}

/// Everything that keeps an evaluation from passing. `permits` returns whether the user accepts the anomaly of a name.
pub fn obstacles<'e>(evaluation: &'e Evaluation, permits: &dyn Fn(&str) -> bool) -> Vec<Obstacle<'e>> {
    obstacles_with_baseline(evaluation, permits, &|_| false)
}

/// Everything that keeps an evaluation from passing, once a baseline has marked its findings. Given an anomaly's name, `permits`
/// returns whether the user allows it, and `is_known` whether the baseline records it.
pub fn obstacles_with_baseline<'e>(
    evaluation: &'e Evaluation,
    permits: &dyn Fn(&str) -> bool,
    is_known: &dyn Fn(&str) -> bool,
) -> Vec<Obstacle<'e>> {
    let accepts = |name: &str| permits(name) || is_known(name);
    let mut obstacles = Vec::new();
    obstacles.extend(evaluation.defects.iter().map(|defect| Obstacle::Defect(defect)));

    for (check, report) in &evaluation.reports {
        let mut may_hide_loss = false;
        for finding in report.findings.iter().filter(|finding| finding.verification != Verification::Refuted)
        {
            if finding.names().any(permits) || finding.passes_baseline() {
                // A stale read may be accepted, but not the loss that it may be.
                may_hide_loss |=
                    unproven_loss(finding).is_some_and(|loss| loss != finding.name() && !accepts(loss));
            } else if may_be_permitted(finding, &accepts) {
                obstacles.push(Obstacle::UndiagnosedFinding(finding));
            } else if may_be_accepted_lag(finding, &accepts) {
                may_hide_loss = true;
            } else {
                obstacles.push(Obstacle::Finding(finding));
            }
        }
        if may_hide_loss {
            obstacles.push(Obstacle::Undecided { check, is_partial: true, why: Some(LAG_OR_LOSS) });
        }

        let status = CheckStatus::of(report);
        if status == CheckStatus::Failed && report.findings.is_empty() && !permits(check) {
            obstacles.push(Obstacle::FailedCheck(check));
        }

        let why = report.unknown.first().map(String::as_str);
        if status == CheckStatus::Undecided || why.is_some() {
            obstacles.push(Obstacle::Undecided { check, is_partial: status != CheckStatus::Undecided, why });
        }

        let undiagnosed = report.undiagnosed.iter().filter(|(name, _)| !permits(name) && !is_known(name));
        obstacles.extend(undiagnosed.map(|(name, &count)| Obstacle::Undiagnosed { name, count }));
    }

    obstacles.extend(hidden_by_grouping(evaluation, permits).map(Obstacle::Finding));
    if evaluation.responses.discarded > 0 {
        obstacles.push(Obstacle::DiscardedResponses(evaluation.responses.discarded));
    }
    if let why @ Some(_) = evaluation.responses.unshown_convergence.as_deref() {
        obstacles.push(Obstacle::Undecided { check: evaluation.main_check(), is_partial: false, why });
    }
    obstacles.extend(evaluation.vacuities().map(Obstacle::Vacuous));
    obstacles
}
