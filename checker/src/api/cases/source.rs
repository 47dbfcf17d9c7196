//! The cases from which a finding of the check `api` comes.
//!
//! A *case* is a short sequence of requests, its *steps*. A *baseline* stores the outcomes of cases, for comparison with later
//! runs.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::failure::Failure;
use super::signature::{StepResult, step_list};
use crate::api::mismatch::{Difference, Kind};
use crate::api::request::Request;
use crate::api::value::Text;

/// The failing cases that were grouped into one finding, with details of the first, which gave the counterexample.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Source {
    /// The ids of the cases. The counterexample comes from the first.
    pub cases: Vec<Text>,
    /// The traits that distinguish these cases from the passing ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traits: Vec<String>,
    /// A case that passed, and whose id differs from the first in one part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub neighbour: Option<Text>,
    /// The other steps of the first case that were wrong too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_steps: Vec<StepResult>,
    /// The steps of the first case that had no result.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub steps_without_result: BTreeSet<usize>,
    /// The wrong step of the first case, if the counterexample was shrunk to other requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<Box<OriginalStep>>,
}

/// The step of a case that got a wrong response, as it was sent before the counterexample was shrunk.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct OriginalStep {
    /// The number of the step, counted from 1.
    pub step: usize,
    /// The step's request. If the step only read the wrong result of a write, that write comes first.
    pub requests: Vec<Arc<Request>>,
    pub difference: Difference,
}

impl OriginalStep {
    fn of(failure: &Failure) -> Option<Box<Self>> {
        let (last, earlier) = failure.requests.split_last()?;
        let blames_write = matches!(failure.kind, Kind::WrongItem | Kind::RejectedRequestApplied);
        let write = earlier.iter().rfind(|request| blames_write && !request.writes().is_empty());

        let requests = write.into_iter().chain([last]).cloned().collect();
        Some(Box::new(Self { step: failure.step + 1, requests, difference: failure.difference.clone() }))
    }
}

impl Source {
    /// Creates the source for the ids in `cases`, without traits or a neighbour. `failure` is the failure of the first case, and
    /// `example` is what it was shrunk to. The original step is kept only if their requests differ.
    pub(crate) fn new(cases: Vec<Text>, failure: &Failure, example: &Failure) -> Self {
        Self {
            cases,
            traits: Vec::new(),
            neighbour: None,
            other_steps: failure.other_steps.clone(),
            steps_without_result: failure.steps_without_result.clone(),
            original: OriginalStep::of(failure).filter(|_| !example.has_requests_of(failure)),
        }
    }

    /// Describes the case's other wrong or undecided steps, if any. A counterexample shows only one step, but a
    /// baseline compares these too.
    pub(crate) fn other_steps_sentence(&self) -> Option<String> {
        let steps = step_list(&self.other_steps, &self.steps_without_result);
        (!steps.is_empty()).then(|| format!("The failing case also has {steps}."))
    }
}
