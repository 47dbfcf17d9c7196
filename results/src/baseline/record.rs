//! What a baseline holds about one workload, and how an update changes that.
//!
//! A *baseline* records a system's known failures. A *case* is one test of the workload `api`. The *sweep* is the fixed list of
//! cases, as opposed to random ones. *Features* are optional requests that a server may lack.
//!
//! Retired cases, which the sweep no longer has, are ignored, and an update removes them. If the server goes down, the cases in
//! flight become `suspects`. The next update runs each suspect alone after the other cases, and moves one that crashes the server
//! to `skip`.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::Evaluation;
use growler_checker::anomaly::dynamodb::SERVER_CRASH;
use growler_checker::anomaly::{NODE_CRASHED, SLO_MISSED};
use growler_checker::api::{FailureRecord, RULES_REVISION};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::evaluation::cases_of;
use growler_checker::finding::{Finding, Verification};
use growler_checker::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus};
use growler_checker::verdict::features::{FeatureStatus, FeatureSupport};
use serde::{Deserialize, Serialize};

use super::frequency::Frequencies;
use super::occurrences::Occurrences;
use super::{case_set, failures};

pub(super) const CHECK_OF_CASES: &str = "api";

/// The results of one workload. Lists of cases hold patterns: `a/{b,c}` stands for `a/b` and `a/c`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Record {
    /// The names of the anomalies that belong to no case.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub anomalies: BTreeSet<String>,
    /// How often each of `anomalies` showed, in the run where it was most frequent. One without an entry is compared by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub frequencies: BTreeMap<String, Frequencies>,
    /// Whether the server has each optional feature that the workload tried.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub features: BTreeMap<String, bool>,
    /// The cases that failed, grouped by how they failed.
    #[serde(with = "failures", skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<failures::FailedCases>"))]
    pub failures: BTreeMap<String, FailureRecord>,
    /// The cases that ran. Those that are not among `failures` passed.
    #[serde(with = "case_set", skip_serializing_if = "BTreeSet::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    pub recorded: BTreeSet<String>,
    /// The revision of the rules that the cases were checked with; 1 if absent. Failures that only newer rules detect count as
    /// unrecorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u32>,
    /// The cases that must not run. An update adds those that crash the server, and removes none.
    #[serde(with = "case_set", skip_serializing_if = "BTreeSet::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    pub skip: BTreeSet<String>,
    /// The cases that were in flight when the server went down during an update. Each runs alone until an update decides it.
    #[serde(with = "case_set", skip_serializing_if = "BTreeSet::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    pub suspects: BTreeSet<String>,
    /// The cases that need a feature that the server lacks.
    #[serde(with = "case_set", skip_serializing_if = "BTreeSet::is_empty")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    pub unsupported: BTreeSet<String>,
}

impl Record {
    /// The record of one run: its anomalies outside cases, the features that it decided, and the outcomes of the sweep's cases
    /// that finished. Cases that crashed the server are also put in `skip`.
    pub(crate) fn of(evaluation: &Evaluation, features: &FeatureSupport) -> Self {
        let mut record =
            Self { anomalies: anomalies(evaluation), features: decided(features), ..Self::default() };
        for CaseOutcome { id, status, .. } in case_outcomes(evaluation).filter(|case| !case.is_random) {
            match status {
                CaseStatus::Passed => _ = record.recorded.insert(id.clone()),
                CaseStatus::Failed(failure) if !failure.is_partial => {
                    record.recorded.insert(id.clone());
                    record.failures.insert(id.clone(), failure.record());
                }
                CaseStatus::Unsupported => _ = record.unsupported.insert(id.clone()),
                CaseStatus::Failed(_) | CaseStatus::Undecided | CaseStatus::Skipped => (),
            }
        }

        record.revision = (!record.recorded.is_empty()).then_some(RULES_REVISION);
        record.suspects = crash_suspects(evaluation);

        let crashes =
            record.failures.iter().filter(|(_, failure)| failure.signature.primary.name == SERVER_CRASH);
        record.skip = crashes.map(|(id, _)| id.clone()).collect_tree();
        // Later runs skip the crashing cases, so a crash must not become a known anomaly: another one would be new.
        if !record.skip.is_empty() {
            record.anomalies.remove(NODE_CRASHED);
        }
        record
    }

    /// The same record, with how often its anomalies showed.
    pub(crate) fn counted(self, occurrences: &Occurrences) -> Self {
        let counted =
            self.anomalies.iter().filter_map(|name| Some((name.clone(), occurrences.frequencies(name)?)));
        Self { frequencies: counted.collect_tree(), ..self }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Merges in the record of a later run. Its cases and features replace their earlier outcomes, but a failure keeps its note.
    /// Anomalies and skipped cases accumulate, the former because a race does not show in every run.
    pub fn absorb(&mut self, later: &Self) {
        let mut failures = later.failures.clone();
        for (id, failure) in &mut failures {
            failure.note = self.failures.get(id).and_then(|earlier| earlier.note.clone());
        }

        self.retain_outcomes(|id| !later.recorded.contains(id) && !later.unsupported.contains(id));
        // Adopt the later revision only if no case remains that the earlier rules checked, apart from skipped ones.
        if self.recorded.is_subset(&self.skip) {
            self.revision = later.revision;
        }

        // The user deletes the name of an anomaly that was fixed.
        self.frequencies.retain(|name, _| self.anomalies.contains(name));
        for (name, frequencies) in &later.frequencies {
            self.frequencies.entry(name.clone()).or_default().absorb(frequencies);
        }
        self.anomalies.extend(later.anomalies.iter().cloned());
        self.features.extend(later.features.clone());
        self.failures.extend(failures);
        self.recorded.extend(later.recorded.iter().cloned());
        self.unsupported.extend(later.unsupported.iter().cloned());
        self.absorb_crashes(later);
    }

    /// Merges in only the lists `skip` and `suspects` of a later run. An earlier suspect is cleared if that run has an outcome
    /// for it.
    pub fn absorb_crashes(&mut self, later: &Self) {
        self.skip.extend(later.skip.iter().cloned());
        self.suspects.retain(|id| !later.recorded.contains(id) && !later.unsupported.contains(id));
        self.suspects.extend(later.suspects.iter().cloned());
    }

    /// Keeps only the outcomes of the cases whose ids `keep` accepts.
    pub fn retain_outcomes(&mut self, keep: impl Fn(&str) -> bool) {
        self.failures.retain(|id, _| keep(id));
        self.recorded.retain(|id| keep(id));
        self.unsupported.retain(|id| keep(id));
    }

    pub(super) fn rules_revision(&self) -> u32 {
        self.revision.unwrap_or(1)
    }

    pub(super) fn lacks_result(&self) -> bool {
        self.failures.values().any(|failure| !failure.signature.steps_without_result.is_empty())
    }

    pub(super) fn has_violation(&self) -> bool {
        !self.anomalies.is_empty() || self.failures.values().any(|failure| !failure.warning)
    }
}

fn decided(features: &FeatureSupport) -> BTreeMap<String, bool> {
    let decided = features.iter().filter(|(_, status)| **status != FeatureStatus::Undecided);
    decided.map(|(name, status)| (name.clone(), *status == FeatureStatus::Supported)).collect_tree()
}

/// The outcome of each case of a run.
pub(crate) fn case_outcomes(evaluation: &Evaluation) -> impl Iterator<Item = &CaseOutcome> {
    cases_of(evaluation).into_iter().flat_map(|cases| &cases.outcomes)
}

/// The cases of the sweep that were in flight when the server went down.
fn crash_suspects(evaluation: &Evaluation) -> BTreeSet<String> {
    let Some(cases) = cases_of(evaluation) else { return BTreeSet::new() };

    let sweep = cases.outcomes.iter().filter(|case| !case.is_random).map(|case| &case.id);
    sweep.filter(|id| cases.crash_suspects.contains(id)).cloned().collect_tree()
}

pub(super) fn failure_of(case: &CaseOutcome) -> Option<&CaseFailure> {
    match &case.status {
        CaseStatus::Failed(failure) => Some(failure),
        _ => None,
    }
}

/// Whether a baseline applies to a finding. It does not if a verifier rejected the finding, or if it is a missed objective: all
/// objectives share one anomaly name, and the user chose their limits.
pub(super) fn is_recordable(finding: &Finding) -> bool {
    finding.verification != Verification::Refuted && finding.name() != SLO_MISSED
}

/// The names of the anomalies that belong to no case, without missed objectives and findings that a verifier rejected.
fn anomalies(evaluation: &Evaluation) -> BTreeSet<String> {
    let failures = case_outcomes(evaluation).filter_map(failure_of);
    let groups: BTreeSet<_> =
        failures.map(|failure| &failure.group).filter(|ops| !ops.is_empty()).collect_tree();

    let mut names = BTreeSet::new();
    for (check, report) in &evaluation.reports {
        // If a limit ended the check of cases, its findings do belong to cases, but it is not known to which.
        if check == CHECK_OF_CASES && cases_of(evaluation).is_none() {
            continue;
        }

        let caseless = report.findings.iter().filter(|finding| !groups.contains(&finding.anomaly.ops));

        names.extend(caseless.filter(|finding| is_recordable(finding)).map(|one| one.name().to_owned()));
        names.extend(report.undiagnosed.keys().cloned());
    }
    names
}
