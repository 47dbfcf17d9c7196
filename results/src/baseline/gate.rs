//! The *gate*, which compares a run with its baseline. Only this module and its [`CaseRules`] decide what is new.
//!
//! The *baseline* records a system's known failures. A *case* is a short sequence of requests (*steps*) of the workload `api`.
//! The *sweep* is the fixed list of cases, as opposed to random ones. A baseline is *strict* if it has the whole sweep and no
//! violation, so that any violation is new. A *hazard* is a case that is known to crash some servers.
//!
//! Every recorded case must finish, except the hazards that the run withholds, and the run then needs no other requests, unless
//! `--min-ok` is given. A gate on `api` without any such case is vacuous. A run that shows a known anomaly need not reach
//! `--min-exposure` or `--min-sensitivity`. A feature that the run's options leave out is not compared. A run stores its part
//! of the baseline, so `growler check` needs no other file.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use growler_checker::Evaluation;
use growler_checker::api::{RULES_REVISION, is_newer_case};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::evaluation::cases_of;
use growler_checker::finding::{BaselineStatus, Severity};
use growler_checker::verdict::Report;
use growler_checker::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus};
use growler_checker::verdict::features::{FeatureStatus, FeatureSupport};
use serde::{Deserialize, Serialize};

use super::case_rules::CaseRules;
use super::changes::{Change, Changes};
use super::occurrences::{Occurrences, Rise};
use super::record::{CHECK_OF_CASES, Record, case_outcomes, failure_of};
use super::significance::Significance;
use super::{causes, marking, revision};

/// The baseline of a run, as it was when the run began. With it, `growler check` needs no other file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Gate {
    /// The baseline's path.
    pub file: String,
    /// The workload.
    pub workload: String,
    /// Whether `--baseline-update` was given.
    pub update: bool,
    /// Whether the update was written to the baseline file.
    pub written: bool,
    /// Whether the baseline had results of the workload.
    recorded: bool,
    /// The number of cases in the sweep (the fixed cases of `api`); 0 for a workload without cases.
    sweep: usize,
    /// The number of cases that the baseline lacks because a later release added them. Absent if 0.
    #[serde(skip_serializing_if = "is_zero")]
    newer: usize,
    /// The number of the baseline's cases that are not in the sweep.
    retired: usize,
    /// The number of the baseline's cases that `--case` excludes.
    unselected: usize,
    /// The baseline's results, without the cases that are no longer in the sweep, are skipped, or are excluded by `--case`.
    pub record: Record,
    /// By name, how much more frequent than in the baseline an anomaly has become.
    #[serde(skip)]
    rises: BTreeMap<String, Rise>,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Gate {
    /// Creates the gate for a workload from its `stored` record in the baseline at the path `file`. `sweep` has the ids of the
    /// workload's cases, and is empty for a workload without cases. The outcomes of skipped cases, and of cases outside `sweep`,
    /// are dropped.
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
        let is_lacking = |id: &str| !record.recorded.contains(id) && !record.unsupported.contains(id);
        let newer =
            sweep.iter().filter(|id| is_lacking(id) && is_newer_case(id, record.rules_revision())).count();
        Self {
            newer,
            file,
            workload: workload.to_owned(),
            recorded,
            sweep: sweep.len(),
            retired,
            record,
            ..Self::default()
        }
    }

    /// Whether the baseline has results of the workload.
    #[must_use]
    pub fn has_workload(&self) -> bool {
        self.recorded
    }

    /// Restricts the comparison to the `selected` case ids. If none of them is recorded, the baseline then counts as missing,
    /// unless it lists them all as skipped or unsupported. The baseline need not have the `withheld` cases, which no update sends.
    pub fn select(&mut self, selected: &BTreeSet<String>, withheld: &BTreeSet<String>) {
        let Record { recorded, skip, unsupported, .. } = &self.record;
        let all: BTreeSet<_> = recorded.union(unsupported).chain(withheld.difference(skip)).collect_tree();
        self.unselected = all.iter().filter(|id| !selected.contains(**id)).count();
        self.record.retain_outcomes(|id| selected.contains(id));

        // If no selected case is recorded, the baseline counts as missing, unless all are skipped or unsupported. An update would
        // add nothing for those.
        let Record { recorded, skip, unsupported, .. } = &self.record;
        let are_left_out = selected.iter().all(|id| skip.contains(id) || unsupported.contains(id));
        self.recorded &= !recorded.is_empty() || are_left_out;
    }

    /// Whether the run can omit the cases of `sweep` that the baseline lacks, because their failures would not fail the gate.
    /// False for an update, and for an empty or strict baseline. `may_be_withheld` selects the ids of cases that may not have
    /// been sent to the server, and that a baseline may lack and still be strict.
    #[must_use]
    pub fn needs_only_recorded(
        &self,
        sweep: &BTreeSet<&str>,
        may_be_withheld: impl Fn(&str) -> bool,
    ) -> bool {
        let Record { recorded, unsupported, .. } = &self.record;
        let may_lack = |id: &str| may_be_withheld(id) || is_newer_case(id, self.record.rules_revision());
        let is_covered = |id: &&str| recorded.contains(*id) || unsupported.contains(*id) || may_lack(id);
        let is_strict = self.can_be_strict() && sweep.iter().all(is_covered);
        !recorded.is_empty() && !self.update && !is_strict
    }

    /// Whether the baseline is strict, provided that it has every case of its release: it has no violation, skipped case or step
    /// without a result, its rules are newer than revision 1, and this run neither updates it nor selects cases.
    fn can_be_strict(&self) -> bool {
        // A skipped case or a step without a result may hide any defect, which a random case could then hit.
        let is_clean =
            self.record.skip.is_empty() && !self.record.has_violation() && !self.record.lacks_result();
        // Revision 1 accepts some responses that are violations.
        let is_current = self.record.rules_revision() > 1;
        self.sweep > 0 && is_clean && is_current && self.unselected == 0 && !self.update
    }

    /// Marks each finding in `evaluation` as new or known, and returns how the run differs from the baseline. `observed` is the
    /// record of this run, and `features` says which optional requests the server supported. Anomalies whose names `permits`
    /// accepts (`--allow`) are not listed.
    ///
    /// Unfinished cases are removed from `observed`, so that an update cannot replace a complete outcome with a partial one.
    pub(crate) fn compare(
        &self,
        evaluation: &mut Evaluation,
        observed: &mut Record,
        features: &FeatureSupport,
        permits: &dyn Fn(&str) -> bool,
    ) -> Changes {
        let rules = CaseRules { record: &self.record, update: self.update, written: self.written, permits };
        let unfinished = rules.unfinished(evaluation);
        observed.retain_outcomes(|id| unfinished.binary_search_by_key(&id, String::as_str).is_err());

        let mut changes = Changes { unfinished, ..self.coverage(observed, evaluation) };
        self.compare_anomalies(observed, &mut changes);
        changes.lost_features = self.changed_features(features, true, FeatureStatus::Missing);
        changes.undecided_features = self.changed_features(features, true, FeatureStatus::Undecided);
        changes.gained_features = self.changed_features(features, false, FeatureStatus::Supported);
        for list in [&mut changes.new, &mut changes.undecided_rises, &mut changes.possible_rises] {
            list.retain(|change| !is_permitted_anomaly(&change.name, evaluation, permits));
        }

        for case in case_outcomes(evaluation) {
            let comparable = revision::as_recorded(&self.record, case);
            if !rules.is_permitted_case(&comparable) {
                rules.compare_case(&comparable, &mut changes);
            }
            self.list_newer_step(case, permits, &mut changes);
        }
        changes.undecided.index_sort_by_key(|id| changes.unfinished.binary_search(id).is_err());
        changes.new.sort_by_key(|change| (change.warning, change.before.is_some()));
        causes::group(&mut changes.new, evaluation);
        changes.unrecorded.index_sort_by_key(|change| (change.before.is_none(), rank(change)));
        changes.added.index_sort_by_key(rank);

        self.mark(evaluation, &rules, changes.strict);
        changes
    }

    /// If the case has a wrong step that only a rule newer than the baseline detects, and `permits` does not accept its name,
    /// lists that step in `changes.unrecorded`, or in `changes.added` if the baseline was updated.
    fn list_newer_step(&self, case: &CaseOutcome, permits: &dyn Fn(&str) -> bool, changes: &mut Changes) {
        let Some(step) = revision::newer_step(&self.record, case).filter(|step| !permits(&step.name)) else {
            return;
        };
        let now = failure_of(case).map(CaseFailure::record);
        let warning = now.as_ref().is_some_and(|now| now.warning || *step != now.signature.primary);

        let list = if self.written { &mut changes.added } else { &mut changes.unrecorded };
        list.push(Change {
            name: step.name.clone(),
            warning,
            case: Some(case.id.clone()),
            now,
            ..Change::default()
        });
    }

    fn finding_status(
        &self,
        rules: &CaseRules<'_>,
        case: &CaseOutcome,
        failure: &CaseFailure,
        is_strict: bool,
    ) -> BaselineStatus {
        let is_newer = revision::newer_step(&self.record, case) == Some(&failure.signature.primary);
        let comparable = revision::as_recorded(&self.record, case);
        match failure_of(&comparable).filter(|_| !is_newer) {
            Some(failure) => rules.finding_status(&comparable, failure, is_strict),
            None if self.update => BaselineStatus::Accepted,
            None => BaselineStatus::Unrecorded,
        }
    }

    fn mark(&self, evaluation: &mut Evaluation, rules: &CaseRules<'_>, is_strict: bool) {
        let all = cases_of(evaluation).cloned().unwrap_or_default();
        for (check, report) in &mut evaluation.reports {
            let cases = if check == CHECK_OF_CASES { all.outcomes.as_slice() } else { &[] };
            if !cases.is_empty() && all.crash_suspects.is_empty() {
                marking::settle(report);
            } else if check == CHECK_OF_CASES && cases.is_empty() && !report.findings.is_empty() {
                // A limit ended the check before it assigned findings to cases, and a name alone does not show what is new.
                *report = Report::undecided("it ended before its findings were assigned to cases");
            }

            let of_case = |case: &CaseOutcome, failure: &CaseFailure| {
                self.finding_status(rules, case, failure, is_strict)
            };
            marking::mark(report, cases, &|name| self.anomaly_status(name), &of_case);
        }
    }

    /// The gate in which each recorded anomaly that has become more frequent than chance can explain is no longer known.
    pub(crate) fn without_risen(&self, occurrences: &Occurrences) -> Cow<'_, Self> {
        let recorded =
            self.record.frequencies.iter().filter(|(name, _)| self.record.anomalies.contains(*name));
        let rises =
            recorded.filter_map(|(name, before)| Some((name.clone(), occurrences.rise(name, before)?)));
        let mut gate = Cow::Borrowed(self);
        for (name, rise) in rises {
            if rise.significance == Significance::Significant {
                gate.to_mut().record.anomalies.remove(&name);
            }
            gate.to_mut().rises.insert(name, rise);
        }
        gate
    }

    /// How much more frequent than in the baseline the anomaly `name` has become, if that is much.
    pub(crate) fn rise_of(&self, name: &str) -> Option<String> {
        self.rises.get(name).map(|rise| rise.figures.clone())
    }

    /// Whether an anomaly of this name, outside any case, passes the gate: the baseline has it, or an update was requested.
    pub(crate) fn accepts(&self, name: &str) -> bool {
        self.anomaly_status(name) != BaselineStatus::New
    }

    /// The status of an anomaly outside any case. Names must match exactly: a recorded name does not cover its more specific
    /// anomalies, which may be worse.
    fn anomaly_status(&self, name: &str) -> BaselineStatus {
        if self.record.anomalies.contains(name) {
            BaselineStatus::Known
        } else if self.update {
            BaselineStatus::Accepted
        } else {
            BaselineStatus::New
        }
    }

    /// The part of `Changes` that concerns coverage: which cases of the sweep the baseline lacks, and which recorded cases this
    /// run did not decide.
    fn coverage(&self, observed: &Record, evaluation: &Evaluation) -> Changes {
        let Record { recorded, skip, unsupported, .. } = &self.record;
        let mut covered: BTreeSet<&String> = recorded.iter().chain(skip).chain(unsupported).collect_tree();
        if self.written {
            covered.extend(observed.recorded.union(&observed.unsupported));
        }
        // Hazards that the run withholds count as covered, because no update could add them.
        let withheld = case_outcomes(evaluation).filter(|case| case.status == CaseStatus::Skipped);
        let withheld: BTreeSet<&String> = withheld.map(|case| &case.id).collect_tree();
        covered.extend(&withheld);
        let lacking = self.sweep.saturating_sub(covered.len() + self.unselected);

        let missing = recorded.difference(&observed.recorded).filter(|id| !withheld.contains(id)).cloned();
        let (mut unsupported, undecided): (Vec<_>, _) =
            missing.partition(|id| observed.unsupported.contains(id));
        // A baseline of revision 1 lists the cases of a missing operation as failures.
        unsupported.retain(|id| !self.update || !self.record.failures.contains_key(id));
        let compares_nothing = !recorded.is_empty() && recorded.iter().all(|id| withheld.contains(id));
        let is_outdated = self.record.rules_revision() < RULES_REVISION;
        let is_renewed = self.written && self.unselected == 0;

        Changes {
            unsupported,
            undecided,
            strict: self.can_be_strict() && lacking <= self.newer,
            sweep: self.sweep,
            lacking,
            skipped: skip.len(),
            retired: self.retired,
            outdated: is_outdated && !recorded.is_empty() && !is_renewed,
            workload: self.workload.clone(),
            recorded: self.recorded && !compares_nothing,
            file: self.file.clone(),
            update: self.update,
            written: self.written,
            ..Changes::default()
        }
    }

    fn compare_anomalies(&self, observed: &Record, changes: &mut Changes) {
        let before = &self.record.anomalies;
        let now = &observed.anomalies;

        let change =
            |name: &String| Change { name: name.clone(), rise: self.rise_of(name), ..Change::default() };
        changes.new.extend(now.difference(before).map(change));
        changes.known.extend(now.intersection(before).cloned());
        let risen = |significance| {
            let rises =
                self.rises.iter().filter(move |(_, rise)| rise.significance == significance && !self.update);
            rises.map(|(name, _)| name).filter(|name| now.contains(*name)).map(change)
        };
        changes.undecided_rises.extend(risen(Significance::Undecided));
        changes.possible_rises.extend(risen(Significance::Chance));
        let is_covered = |name, now| self.record.frequencies.get(name).is_some_and(|known| known.covers(now));
        let counted = observed.frequencies.iter().filter(|(name, _)| before.contains(*name) && !self.update);
        changes
            .uncounted
            .extend(counted.filter(|(name, now)| !is_covered(*name, now)).map(|(name, _)| name.clone()));
        changes.not_seen.extend(before.difference(now).cloned());
    }

    /// The features that the baseline records as `was_supported`, and that now have `status`. A feature that the run's options
    /// left out has no status, and is never listed.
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
}

/// A sort key that puts the most severe change first.
fn rank(change: &Change) -> Reverse<Severity> {
    Reverse(change.severity())
}

fn is_permitted_anomaly(name: &str, evaluation: &Evaluation, permits: &dyn Fn(&str) -> bool) -> bool {
    let mut findings = evaluation.findings().filter(|finding| finding.name() == name);
    findings.all(|finding| finding.names().any(permits))
}
