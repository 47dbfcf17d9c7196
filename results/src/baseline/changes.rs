//! How a run differs from its baseline, as `results.json` stores it.

use std::fmt;

use growler_checker::internal::api::{FailureRecord, FailureSignature, StepResult, step_list};
use serde::{Deserialize, Serialize};

/// How the run of one workload differs from a baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct Changes {
    /// Anomalies that the baseline lacks, and recorded cases with a wrong result that it lacks. Those that used to
    /// pass come first, and among them the violations. Many are grouped by cause instead, the largest group first.
    pub new: Vec<Change>,
    /// Recorded cases that need a feature that the server has lost. They count as new.
    pub unsupported: Vec<String>,
    /// Features that the server had in the baseline, and now lacks. They count as new.
    pub lost_features: Vec<String>,
    /// Recorded cases that the run did not decide. Those that it began come first.
    pub undecided: Vec<String>,
    /// Cases of the sweep that the run began but did not decide, sorted by id.
    pub unfinished: Vec<String>,
    /// Features that the server had in the baseline, and that it now neither served nor rejected.
    pub undecided_features: Vec<String>,
    /// Failures of random cases, and of cases, steps or rules that the baseline lacks. Steps come first, and then violations.
    pub unrecorded: Vec<Change>,
    /// Whether the violations among those fail the gate, because the baseline has every step of the sweep and no violation.
    pub strict: bool,
    /// Failures of cases or steps that an update records for the first time. They are no regressions.
    pub added: Vec<Change>,
    /// Cases that failed, and now pass, have only some of their wrong steps left, or have gained a result.
    pub fixed: Vec<Change>,
    /// Features that the server lacked in the baseline, and now has. They count as fixed.
    pub gained_features: Vec<String>,
    /// Recorded anomalies that did not show. A race need not, so they may still be there.
    pub not_seen: Vec<String>,
    /// Recorded anomalies that showed again.
    pub known: Vec<String>,
    /// The number of cases that failed as recorded.
    pub known_cases: usize,
    /// The number of cases in the sweep; 0 for a workload without cases.
    pub sweep: usize,
    /// How many of them the baseline lacks.
    pub lacking: usize,
    /// How many it skips.
    pub skipped: usize,
    /// How many of its cases are not in this release's sweep.
    pub retired: usize,
    /// Whether its cases were judged by earlier rules, so that it protects no result of the newer ones.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
    /// The workload.
    pub workload: String,
    /// Whether the baseline had results of the workload.
    pub recorded: bool,
    /// The baseline's path.
    pub file: String,
    /// Whether an update was requested. Nothing that is new then fails the run.
    pub update: bool,
    /// Whether the update was written.
    pub written: bool,
}

/// An anomaly or a case that differs from a baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct Change {
    /// The anomaly or warning.
    pub name: String,
    /// Whether the step that changed is only a warning. A step other than the primary one counts as such.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
    /// The case, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<String>,
    /// How the case fails now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub now: Option<FailureRecord>,
    /// How it failed in the baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<FailureRecord>,
    /// For a new failure: the first case in the list that seems to have the same cause, unless that is this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub same_cause_as: Option<String>,
}

impl Changes {
    /// Whether something fails the gate.
    pub(crate) fn is_worse(&self) -> bool {
        let has_new = !self.new.is_empty() || !self.unsupported.is_empty() || !self.lost_features.is_empty();
        (has_new && !self.update) || self.failing_cases().next().is_some()
    }

    /// The recorded cases that fail differently, but only where the baseline lacks a result. They may be regressions.
    pub fn incomparable_cases(&self) -> impl Iterator<Item = &Change> {
        self.unrecorded.iter().filter(|change| change.before.is_some() && !self.update)
    }

    /// The failing cases that fail the gate.
    pub(crate) fn failing_cases(&self) -> impl Iterator<Item = &Change> {
        let new = self.new.iter().filter(|change| change.case.is_some() && !self.update);
        new.chain(self.unrecorded.iter().filter(|change| self.strict && !change.warning))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.case.as_ref().unwrap_or(&self.name))?;
        match (&self.now, &self.before) {
            (Some(now), Some(before)) => write!(f, ": {}", difference(&now.signature, &before.signature)),
            (Some(now), None) => write!(f, ": {}", now.signature),
            (None, Some(before)) => write!(f, " (was {})", before.signature),
            (None, None) => Ok(()),
        }
    }
}

/// Describes how a failure differs from the recorded one. The changed steps come first, because a summary truncates the text.
fn difference(now: &FailureSignature, before: &FailureSignature) -> String {
    if before.covers(now) {
        format!("in part (was {})", step_list(before.steps_not_in(now), before.results_only_in(now)))
    } else if before.contains(&now.primary) {
        let new = now.steps_not_in(before).into_iter().map(|step| with_earlier_result(step, before));
        format!(
            "{}, beside the recorded {} at step {}",
            step_list(new, now.results_only_in(before)),
            now.primary.name,
            now.primary.step
        )
    } else {
        format!("{now} (was {before})")
    }
}

fn with_earlier_result(new: &StepResult, before: &FailureSignature) -> String {
    match before.steps().find(|old| old.step == new.step) {
        Some(old) if old.name != new.name => format!("{new} (was {old})"),
        Some(old) => format!("{new} (was {})", old.result),
        None => new.to_string(),
    }
}
