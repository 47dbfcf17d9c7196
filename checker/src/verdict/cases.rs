//! The outcome of each case of the workload `api`. A baseline compares these, and never the grouped findings.

use serde::{Deserialize, Serialize};

use crate::api::{FailureRecord, FailureSignature, RuleChange, StepResult};
use crate::finding::Finding;

/// The cases of one history.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Cases {
    /// The number of cases in the sweep of the release that wrote the history.
    pub sweep_size: usize,
    /// Whether only its last case could end the run.
    pub is_whole: bool,
    /// How many cases it then did not begin.
    pub unreached: usize,
    /// Sorted by id. A case that the run did not reach is absent.
    pub outcomes: Vec<CaseOutcome>,
    /// The cases in flight when the server went away, if none of them ran alone.
    pub crash_suspects: Vec<String>,
}

impl Cases {
    /// The own findings of the cases that a finding of the report counts.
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
    /// The run was told to leave it out.
    Skipped,
    /// It needs an operation, a stream or an index that the server lacks.
    Unsupported,
    /// Its first violation, or else its first warning.
    Failed(Box<CaseFailure>),
}

impl CaseStatus {
    /// Whether the case began, but has no outcome that a baseline could record.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        match self {
            Self::Failed(failure) => failure.is_partial,
            other => *other == Self::Undecided,
        }
    }
}

/// A wrong response in a case.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CaseFailure {
    /// Its wrong steps.
    pub signature: FailureSignature,
    /// The right result of the primary one.
    pub expected: Option<String>,
    /// Those that an earlier revision of the rules judged differently.
    pub revised: Vec<(StepResult, RuleChange)>,
    /// Whether it violates the promise that was checked.
    pub is_violation: bool,
    /// Whether a step before its violation is undecided, so that another run may give another signature.
    pub is_partial: bool,
    /// The `ops` of the report's finding that counts it. Empty if it is only in a note.
    pub group: Vec<u64>,
    /// A finding for this case alone, with its sentence.
    #[serde(skip)]
    pub finding: Option<Finding>,
}

impl CaseFailure {
    /// What a baseline stores of it.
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
