//! The outcome of each case of the workload `api`. A *baseline*, the stored results of an earlier run, is compared with these,
//! and never with the report's findings, which group several cases.
//!
//! A *case* is one test of the API: a sequence of requests, called its steps. The *sweep* is the fixed list of cases,
//! as opposed to the random ones.

use serde::{Deserialize, Serialize};

use crate::api::{FailureRecord, FailureSignature, RuleChange, StepResult};
use crate::finding::Finding;

/// The outcomes of the `api` cases in one history, and how much of the sweep the run covered.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Cases {
    /// The number of cases in the sweep of the release that wrote the history.
    pub sweep_size: usize,
    /// Whether the run had to reach all its cases. False if a time limit or a cap could end it earlier.
    pub is_whole: bool,
    /// How many of the cases that the run had to reach were never begun. 0 if a crash that is blamed on a case explains
    /// them.
    pub unreached: usize,
    /// Sorted by id. A case that the run did not reach is absent.
    pub outcomes: Vec<CaseOutcome>,
    /// The cases in flight when the server went away, if none of them ran alone.
    pub crash_suspects: Vec<String>,
}

impl Cases {
    /// The findings of the individual cases that are grouped under `group`, a finding of the report.
    pub fn findings_in<'a>(&'a self, group: &'a Finding) -> impl Iterator<Item = &'a Finding> {
        self.outcomes.iter().filter_map(|case| match &case.status {
            CaseStatus::Failed(failure) if failure.is_violation && failure.group == group.anomaly.ops => {
                failure.finding.as_ref()
            }
            _ => None,
        })
    }
}

/// How one case ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CaseOutcome {
    /// A path of dimensions, such as `condition/eq/S/N/filter`, or `random/NUMBER`.
    pub id: String,
    /// Whether it is outside the sweep.
    pub is_random: bool,
    /// Its result.
    pub status: CaseStatus,
}

/// The result of a case.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CaseStatus {
    /// Every step got a right response.
    Passed,
    /// It began, but a fault, a cap or the end of the run kept it from finishing.
    Undecided,
    /// The run was configured to leave it out.
    Skipped,
    /// It needs an operation, a stream or an index that the server lacks.
    Unsupported,
    /// A step got a wrong response. This holds the case's first violation, or else its first warning.
    Failed(Box<CaseFailure>),
}

impl CaseStatus {
    /// Whether the case began, but has no outcome that a baseline could record: it did not finish, or it failed after an
    /// undecided step.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        match self {
            Self::Failed(failure) => failure.is_partial,
            other => *other == Self::Undecided,
        }
    }
}

/// The failure of a case: its wrong steps, the expected result, and whether it is a violation or only a warning.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CaseFailure {
    /// The case's wrong steps.
    pub signature: FailureSignature,
    /// The correct result of the primary wrong step.
    pub expected: Option<String>,
    /// The wrong steps that an earlier revision of the rules judged differently.
    pub revised: Vec<(StepResult, RuleChange)>,
    /// Whether the failure violates the guarantee that was checked. Otherwise it is a warning.
    pub is_violation: bool,
    /// Whether a step before its violation is undecided, so that another run may give another signature.
    pub is_partial: bool,
    /// The `ops` of the report's finding under which this case is grouped. Empty if only a note reports the failure.
    pub group: Vec<u64>,
    /// A finding for this case alone, with its explanation.
    #[serde(skip)]
    pub finding: Option<Finding>,
}

impl CaseFailure {
    /// The record of this failure that a baseline stores.
    #[must_use]
    pub fn record(&self) -> FailureRecord {
        FailureRecord {
            signature: self.signature.clone(),
            warning: !self.is_violation,
            expected: self.expected.clone(),
            note: None,
        }
    }
}
