//! The parts of the sentence of a finding of `api`, for summaries that give each its own line.

use super::facts::api::{ApiFacts, Counterexample};

/// A one-line summary of each request in the counterexample.
#[must_use]
pub fn request_summaries(counterexample: &Counterexample) -> Vec<String> {
    counterexample.request_summaries()
}

/// Sentences about the failing cases, and about how certain the counterexample is.
#[must_use]
pub fn remarks(facts: &ApiFacts) -> Vec<String> {
    facts.remarks()
}
