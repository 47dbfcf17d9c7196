//! Compares a run with its baseline. Only this module and its [`Comparison`] decide what is new.

use std::collections::BTreeSet;

use growler_checker::Evaluation;
use growler_checker::anomaly::dynamodb::SERVER_CRASH;
use growler_checker::finding::{BaselineStatus, Finding};
use growler_checker::internal::api::{CaseFailure, CaseOutcome, CaseStatus, StepResult, cases_of};
use growler_checker::internal::features::{FeatureStatus, FeatureSupport};
use growler_checker::internal::{IndexSort, Report};
use serde::{Deserialize, Serialize};

use super::changes::{Change, Changes};
use super::comparison::{Comparison, is_regression};
use super::marking;
use super::record::{CHECK_OF_CASES, Record, case_outcomes, failure_of};

/// The baseline of a run, as it was when the run began. With it, `growler check` needs no other file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct Gate {
    /// The baseline's path.
    pub file: String,
    /// The workload.
    pub workload: String,
    /// Whether an update was requested.
    pub update: bool,
    /// Whether it was written.
    pub written: bool,
    /// Whether the baseline had results of the workload.
    recorded: bool,
    /// The number of cases in the sweep.
    sweep: usize,
    /// The number of the baseline's cases that are not in the sweep.
    retired: usize,
    /// The baseline's results, without those of retired and skipped cases.
    pub record: Record,
}

impl Gate {
    /// The gate of a workload with these cases, if it has any.
    #[must_use]
    pub fn new(file: String, workload: &str, stored: Option<Record>, sweep: &BTreeSet<&str>) -> Self {
        let has_section = stored.is_some();
        let mut record = stored.unwrap_or_default();
        record.recorded.extend(record.failures.keys().cloned());
        let retired = record.recorded.union(&record.skip).filter(|id| !sweep.contains(id.as_str())).count();

        record.skip.retain(|id| sweep.contains(id.as_str()));
        let skip = record.skip.clone();
        record.retain_outcomes(|id| sweep.contains(id) && !skip.contains(id));

        let recorded = has_section && (sweep.is_empty() || !record.recorded.is_empty());
        Self {
            file,
            workload: workload.to_owned(),
            recorded,
            sweep: sweep.len(),
            retired,
            record,
            ..Self::default()
        }
    }

    /// Whether a failing case lacks the result of a step that the baseline has.
    fn has_lost_result(&self, case: &CaseOutcome) -> bool {
        let Some(now) = failure_of(case).map(|failure| &failure.signature) else { return false };
        match self.record.failures.get(&case.id) {
            Some(before) => now.results_only_in(&before.signature).next().is_some(),
            None => self.record.recorded.contains(&case.id) && !now.steps_without_result.is_empty(),
        }
    }

    /// The cases of the sweep that a run began but did not decide, sorted by id.
    fn unfinished(&self, evaluation: &Evaluation) -> Vec<String> {
        let sweep = case_outcomes(evaluation).filter(|case| !case.is_random);
        let unfinished = sweep.filter(|case| case.status.is_undecided() || self.has_lost_result(case));
        unfinished.map(|case| case.id.clone()).collect()
    }

    /// Marks the findings of a run that `observed` this, and lists the changes. What `permits` accepts by name is not listed.
    ///
    /// Unfinished cases are removed from `observed`, so that they replace no fuller outcome in a later baseline.
    pub(crate) fn compare(
        &self,
        evaluation: &mut Evaluation,
        observed: &mut Record,
        features: &FeatureSupport,
        permits: &dyn Fn(&str) -> bool,
    ) -> Changes {
        let unfinished = self.unfinished(evaluation);
        observed.retain_outcomes(|id| unfinished.binary_search_by_key(&id, String::as_str).is_err());

        let mut changes = Changes { unfinished, ..self.coverage(observed) };
        self.compare_anomalies(observed, &mut changes);
        changes.lost_features = self.changed_features(features, true, FeatureStatus::Missing);
        changes.undecided_features = self.changed_features(features, true, FeatureStatus::Undecided);
        changes.gained_features = self.changed_features(features, false, FeatureStatus::Supported);
        changes.new.retain(|change| !is_permitted_anomaly(&change.name, evaluation, permits));

        for case in case_outcomes(evaluation) {
            if !self.is_permitted_case(case, permits) {
                self.compare_case(case, permits, &mut changes);
            }
        }
        changes.undecided.index_sort_by_key(|id| changes.unfinished.binary_search(id).is_err());
        changes.new.index_sort_by_key(rank);
        changes.unrecorded.index_sort_by_key(rank);
        changes.added.index_sort_by_key(rank);

        self.mark(evaluation, changes.strict);
        changes
    }

    fn mark(&self, evaluation: &mut Evaluation, is_strict: bool) {
        let all = cases_of(evaluation).cloned().unwrap_or_default();
        for (check, report) in &mut evaluation.reports {
            let cases = if check == CHECK_OF_CASES { all.outcomes.as_slice() } else { &[] };
            if !cases.is_empty() && all.crash_suspects.is_empty() {
                marking::settle(report);
            } else if check == CHECK_OF_CASES && cases.is_empty() && !report.findings.is_empty() {
                // A limit ended the check, and a name alone does not tell whether a finding is new.
                *report = Report::undecided("it ended before its findings were assigned to cases");
            }

            let of_case =
                |case: &CaseOutcome, failure: &CaseFailure| self.finding_status(case, failure, is_strict);
            marking::mark(report, cases, &|name| self.anomaly_status(name), &of_case);
        }
    }

    /// A case's finding shows its primary step. If only another one differs, the case is new but its finding is not.
    fn finding_status(&self, case: &CaseOutcome, failure: &CaseFailure, is_strict: bool) -> BaselineStatus {
        if self.knows_step(case, &failure.signature.primary) {
            return BaselineStatus::Known;
        }
        let is_decided = self.comparison(case) != Some(Comparison::Undecided);
        match self.case_status(case) {
            BaselineStatus::Unrecorded if is_strict && is_decided && failure.is_violation => {
                BaselineStatus::New
            }
            status => status,
        }
    }

    fn knows_step(&self, case: &CaseOutcome, step: &StepResult) -> bool {
        self.record.failures.get(&case.id).is_some_and(|known| known.signature.contains(step))
    }

    /// The first step that is neither recorded nor permitted. If the case has regressed, only its regressions count.
    fn unexcused_step<'c>(
        &self,
        case: &'c CaseOutcome,
        permits: &dyn Fn(&str) -> bool,
    ) -> Option<&'c StepResult> {
        let failure = failure_of(case)?;
        let mut steps: Vec<_> =
            failure.signature.steps().filter(|step| !self.knows_step(case, step)).collect();
        if let Some(before) = self.record.failures.get(&case.id).filter(|_| self.has_regressed(case)) {
            steps.retain(|step| is_regression(step, failure, &before.signature));
        }
        steps.into_iter().find(|step| !is_permitted_step(failure, step, permits))
    }

    /// In a recorded case, a permitted step does not excuse another step that is new.
    fn is_permitted_case(&self, case: &CaseOutcome, permits: &dyn Fn(&str) -> bool) -> bool {
        let Some(failure) = failure_of(case) else { return false };
        let is_comparable = self.record.recorded.contains(&case.id) && !failure.is_partial;
        if is_comparable && self.case_status(case) != BaselineStatus::Known {
            self.unexcused_step(case, permits).is_none()
        } else {
            is_permitted_step(failure, &failure.signature.primary, permits)
        }
    }

    /// Whether an anomaly of this name, outside any case, passes the gate.
    pub(crate) fn accepts(&self, name: &str) -> bool {
        self.anomaly_status(name) != BaselineStatus::New
    }

    /// A recorded name is one that was found, not a category: it covers no other, which may be worse.
    fn anomaly_status(&self, name: &str) -> BaselineStatus {
        if self.record.anomalies.contains(name) {
            BaselineStatus::Known
        } else if self.update {
            BaselineStatus::Accepted
        } else {
            BaselineStatus::New
        }
    }

    /// None unless the case fails both now and in the baseline.
    fn comparison(&self, case: &CaseOutcome) -> Option<Comparison> {
        let before = self.record.failures.get(&case.id)?;
        Some(Comparison::of(failure_of(case)?, &before.signature))
    }

    /// Whether a failing case did better in the baseline.
    fn has_regressed(&self, case: &CaseOutcome) -> bool {
        self.record.recorded.contains(&case.id)
            && matches!(self.comparison(case), None | Some(Comparison::Worse))
    }

    fn case_status(&self, case: &CaseOutcome) -> BaselineStatus {
        if matches!(self.comparison(case), Some(Comparison::Same | Comparison::Better)) {
            BaselineStatus::Known
        } else if self.update && !case.is_random {
            BaselineStatus::Accepted
        } else if self.has_regressed(case) {
            BaselineStatus::New
        } else {
            BaselineStatus::Unrecorded
        }
    }

    /// What the baseline covers of the sweep, and the run of the baseline.
    fn coverage(&self, observed: &Record) -> Changes {
        let Record { recorded, skip, unsupported, .. } = &self.record;
        let mut covered: BTreeSet<&String> = recorded.iter().chain(skip).chain(unsupported).collect();
        if self.written {
            covered.extend(observed.recorded.union(&observed.unsupported));
        }
        let lacking = self.sweep.saturating_sub(covered.len());

        // A skipped case or a step without a result may stand for any defect, which a random case could meet.
        let is_clean = skip.is_empty() && !self.record.has_violation() && !self.record.lacks_result();
        let missing = recorded.difference(&observed.recorded).cloned();
        let (unsupported, undecided) = missing.partition(|id| observed.unsupported.contains(id));

        Changes {
            unsupported,
            undecided,
            strict: self.sweep > 0 && lacking == 0 && is_clean && !self.update,
            sweep: self.sweep,
            lacking,
            skipped: skip.len(),
            retired: self.retired,
            workload: self.workload.clone(),
            recorded: self.recorded,
            file: self.file.clone(),
            update: self.update,
            written: self.written,
            ..Changes::default()
        }
    }

    fn compare_anomalies(&self, observed: &Record, changes: &mut Changes) {
        let before = &self.record.anomalies;
        let now = &observed.anomalies;

        changes
            .new
            .extend(now.difference(before).map(|name| Change { name: name.clone(), ..Change::default() }));
        changes.known.extend(now.intersection(before).cloned());
        changes.not_seen.extend(before.difference(now).cloned());
    }

    /// The features that the baseline records in one way, and that now have this status. One that the run's options left out
    /// has none.
    fn changed_features(
        &self,
        features: &FeatureSupport,
        was_supported: bool,
        status: FeatureStatus,
    ) -> Vec<String> {
        let recorded = self.record.features.iter().filter(|(_, recorded)| **recorded == was_supported);
        let changed = recorded.filter(|(name, _)| features.get(*name) == Some(&status));
        changed.map(|(name, _)| name.clone()).collect()
    }

    fn compare_case(&self, case: &CaseOutcome, permits: &dyn Fn(&str) -> bool, changes: &mut Changes) {
        let before = self.record.failures.get(&case.id);
        let (list, signature) = match (&case.status, before) {
            (CaseStatus::Passed, Some(before)) => (&mut changes.fixed, &before.signature),
            (CaseStatus::Failed(failure), _) => match self.comparison(case) {
                // The coverage lists it.
                Some(Comparison::Undecided) => return,
                Some(Comparison::Same) => return changes.known_cases += 1,
                _ => (self.list_of(case, failure, changes), &failure.signature),
            },
            _ => return,
        };

        let step = self.unexcused_step(case, permits).unwrap_or(&signature.primary);
        let now = failure_of(case).map(CaseFailure::record);
        list.push(Change {
            name: step.name.clone(),
            warning: now.as_ref().is_some_and(|now| now.warning || *step != signature.primary),
            case: Some(case.id.clone()),
            now,
            before: before.cloned(),
        });
    }

    /// Where a case belongs that did not fail exactly as recorded.
    fn list_of<'c>(
        &self,
        case: &CaseOutcome,
        failure: &CaseFailure,
        changes: &'c mut Changes,
    ) -> &'c mut Vec<Change> {
        match self.case_status(case) {
            // Its other recorded steps are now right.
            BaselineStatus::Known => &mut changes.fixed,
            BaselineStatus::Unrecorded => &mut changes.unrecorded,
            _ if self.has_regressed(case) => &mut changes.new,
            _ if self.written && !failure.is_partial => &mut changes.added,
            _ => &mut changes.unrecorded,
        }
    }
}

/// Crashes come first, and warnings last.
fn rank(change: &Change) -> (bool, bool) {
    (change.name != SERVER_CRASH, change.warning)
}

fn is_permitted_anomaly(name: &str, evaluation: &Evaluation, permits: &dyn Fn(&str) -> bool) -> bool {
    let mut findings = evaluation.findings().filter(|finding| finding.name() == name);
    findings.all(|finding| finding.names().any(permits))
}

fn is_permitted_step(failure: &CaseFailure, step: &StepResult, permits: &dyn Fn(&str) -> bool) -> bool {
    let finding = failure.finding.iter().filter(|_| *step == failure.signature.primary);
    permits(&step.name) || finding.flat_map(Finding::names).any(permits)
}
