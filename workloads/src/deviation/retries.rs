//! Recognizes the request that repeats or continues one that deviated, so that it does not deviate too.
//!
//! An SDK gives a call and its retries the same ID. An application's own retry is known only by its items or its page.

use std::collections::VecDeque;

use http::HeaderValue;

use super::effect::Effect;
use super::request::ApiRequest;

/// How many deviated requests are remembered.
const REMEMBERED: usize = 1_024;

/// A persistent error ends after so many retries. No SDK makes more by default.
const PERSISTENCE: u32 = 10;

#[derive(Debug)]
struct Deviated {
    operation: String,
    invocation: Option<HeaderValue>,
    /// Its items or its next page, until a request has asked for them.
    subjects: Vec<u64>,
    /// How many more retries fail.
    failures: u32,
    applied: Option<usize>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Retry {
    /// Whether no ID proves it, so that it may be a new call.
    pub(super) is_guess: bool,
    /// Whether a persistent error still lasts.
    pub(super) fails: bool,
    /// The deviation's index in the journal.
    pub(super) applied: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct Retries(VecDeque<Deviated>);

impl Retries {
    pub(super) fn expect(
        &mut self,
        request: &ApiRequest,
        effect: Effect,
        subjects: Vec<u64>,
        applied: Option<usize>,
    ) {
        self.0.truncate(REMEMBERED);
        self.0.push_front(Deviated {
            operation: request.operation.clone(),
            invocation: request.invocation().cloned(),
            subjects,
            failures: if effect == Effect::PersistentError { PERSISTENCE } else { 0 },
            applied,
        });
    }

    pub(super) fn recognize(&mut self, request: &ApiRequest, subjects: &[u64]) -> Option<Retry> {
        let id = request.invocation();
        let same_call = id.and_then(|_| self.0.iter().position(|earlier| earlier.invocation.as_ref() == id));
        let at = same_call.or_else(|| {
            self.0.iter().position(|earlier| {
                earlier.operation == request.operation
                    && earlier.subjects.iter().any(|one| subjects.contains(one))
            })
        })?;

        let earlier = &mut self.0[at];
        let fails = earlier.failures > 0 && earlier.invocation.as_ref() == id;
        if fails {
            earlier.failures -= 1;
        } else {
            earlier.subjects.clear();
        }
        Some(Retry { is_guess: same_call.is_none(), fails, applied: earlier.applied })
    }
}
