//! The parts of the explanation of a finding of the check `api`, for summaries that give each its own line.
//!
//! A *case* is a short sequence of requests that is tested on its own. The *counterexample* is requests to empty tables, of which
//! the last gets a wrong response.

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
