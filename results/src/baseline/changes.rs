//! How a run differs from its baseline, as `results.json` stores it.
//!
//! The *baseline* records a system's known failures, and the *gate* fails a run that is worse. A *case* is a short sequence of
//! requests (*steps*) of the workload `api`.

use std::fmt;

use growler_checker::anomaly::NODE_CRASHED;
use growler_checker::anomaly::dynamodb::SERVER_CRASH;
use growler_checker::api::{FailureRecord, FailureSignature, StepResult, step_list};
use growler_checker::finding::Severity;
use serde::{Deserialize, Serialize};

/// How the run of one workload differs from a baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Changes {
    /// The regressions: anomalies that the baseline lacks or has far less often, and recorded cases with a new wrong result. They
    /// are grouped by cause: lost or wrong data first, then rejected requests, then warnings.
    pub new: Vec<Change>,
    /// Recorded cases that need a feature that the server has lost. They count as new.
    pub unsupported: Vec<String>,
    /// Features that the server had in the baseline, and now lacks. They count as new.
    pub lost_features: Vec<String>,
    /// Recorded cases that the run did not decide. Those that it started come first.
    pub undecided: Vec<String>,
    /// Cases of the sweep (the fixed cases of `api`) that the run started but did not decide, sorted by id.
    pub unfinished: Vec<String>,
    /// Features that the server had in the baseline, and whose requests it now neither served nor rejected.
    pub undecided_features: Vec<String>,
    /// Failures that cannot be compared: those of random cases, and of cases, steps or rules that the baseline lacks. Failures of
    /// recorded cases come first, and then violations.
    pub unrecorded: Vec<Change>,
    /// Whether the violations in `unrecorded` fail the run. They do if the baseline covers the whole sweep and has no violation.
    pub strict: bool,
    /// Failures of cases or steps that `--baseline-update` recorded for the first time. They are not regressions.
    pub added: Vec<Change>,
    /// Cases that failed in the baseline and have improved: they pass, have fewer wrong steps, or have a result for a step that
    /// had none.
    pub fixed: Vec<Change>,
    /// Features that the server lacked in the baseline, and now has. They count as fixed.
    pub gained_features: Vec<String>,
    /// The names of recorded anomalies that did not occur. A race does not occur in every run, so they may not be fixed.
    pub not_seen: Vec<String>,
    /// The names of recorded anomalies that occurred again.
    pub known: Vec<String>,
    /// Those of `known` for which the baseline has no counts, so that a rise would go unnoticed. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub uncounted: Vec<String>,
    /// Those of `known` that were far more frequent, but in so few incidents or so briefly that chance can explain it. Absent if there
    /// are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub possible_rises: Vec<Change>,
    /// Those of `known` that were far more frequent, but only in the final reads, which cannot tell one fault from many. Absent if
    /// there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undecided_rises: Vec<Change>,
    /// The number of cases that failed as recorded.
    pub known_cases: usize,
    /// The number of cases in the sweep; 0 for a workload without cases.
    pub sweep: usize,
    /// The number of cases in the sweep that the baseline lacks.
    pub lacking: usize,
    /// The number of cases that the baseline lists under `skip`.
    pub skipped: usize,
    /// The number of the baseline's cases that are not in this release's sweep.
    pub retired: usize,
    /// True if the baseline's cases were checked with older rules, so that regressions under newer rules go undetected. Otherwise
    /// absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
    /// The workload.
    pub workload: String,
    /// Whether the baseline had results of the workload.
    pub recorded: bool,
    /// The baseline's path.
    pub file: String,
    /// Whether `--baseline-update` was given. New failures then do not fail the run.
    pub update: bool,
    /// Whether the update was written to the baseline file.
    pub written: bool,
}

/// An anomaly or a case that differs from a baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Change {
    /// The name of the anomaly or warning.
    pub name: String,
    /// True if the changed step is only a warning, as every step but the primary one is. Otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
    /// The case's id. Absent for an anomaly that belongs to no case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub case: Option<String>,
    /// How the case fails now. Absent if it passes, or there is no case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub now: Option<FailureRecord>,
    /// How the case failed in the baseline. Absent if the baseline records no failure of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<FailureRecord>,
    /// For the first new case of a cause, a sentence that says what is wrong. Otherwise absent, as it is if only the name is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// For a new failure, the id of the first case in the list that seems to have the same cause. Absent if that is this case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub same_cause_as: Option<String>,
    /// For an anomaly that the baseline has, how much more often it showed now. Otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rise: Option<String>,
}

impl Changes {
    /// Whether the run fails the gate: it has a new failure or has lost a feature, and no update was requested; or the baseline
    /// is `strict`, and the run has an unrecorded violation.
    pub(crate) fn is_worse(&self) -> bool {
        let has_new = !self.new.is_empty() || !self.unsupported.is_empty() || !self.lost_features.is_empty();
        (has_new && !self.update) || self.failing_cases().next().is_some()
    }

    /// Whether the run fails the gate with lost or wrong data, which nobody should be advised to accept.
    pub(super) fn has_wrong_data(&self) -> bool {
        let anomalies = self.new.iter().filter(|change| change.case.is_none() && !self.update);
        anomalies.chain(self.failing_cases()).any(|change| {
            change.severity() > Severity::Service
                && ![SERVER_CRASH, NODE_CRASHED].contains(&change.name.as_str())
        })
    }

    /// Whether the run fails the gate with no anomaly but known ones, which have become more frequent.
    pub(crate) fn has_only_rises(&self) -> bool {
        self.is_worse() && !self.new.is_empty() && self.new.iter().all(|change| change.rise.is_some())
    }

    /// The recorded cases that fail differently, but only where the baseline lacks a step's result. They may be regressions.
    /// Empty if an update was requested.
    pub fn incomparable_cases(&self) -> impl Iterator<Item = &Change> {
        self.unrecorded.iter().filter(|change| change.before.is_some() && !self.update)
    }

    /// The cases that fail the gate: the new failures, unless an update was requested, and if the baseline is `strict` the
    /// unrecorded violations.
    pub(crate) fn failing_cases(&self) -> impl Iterator<Item = &Change> {
        let new = self.new.iter().filter(|change| change.case.is_some() && !self.update);
        new.chain(self.unrecorded.iter().filter(|change| self.strict && !change.warning))
    }
}

impl Change {
    /// The severity of its anomaly. That of a warning, such as an index that has not caught up, is at most `Rejected`.
    pub(super) fn severity(&self) -> Severity {
        match Severity::of(&self.name) {
            severity if self.warning && severity > Severity::Rejected => Severity::Nonconforming,
            severity => severity,
        }
    }

    /// How it differs from the baseline, as the text that follows its case or name. Empty if the name says it all.
    pub(super) fn detail(&self) -> String {
        match (&self.now, &self.before) {
            (Some(now), Some(before)) => format!(": {}", difference(&now.signature, &before.signature)),
            (Some(now), None) => format!(": {}", now.signature),
            (None, Some(before)) => format!(" (was {})", before.signature),
            (None, None) => self.rise.as_ref().map(|rise| format!(": {rise}")).unwrap_or_default(),
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.case.as_ref().unwrap_or(&self.name), self.detail())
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
