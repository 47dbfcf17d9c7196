//! How the reference model of DynamoDB checks a transaction that repeats the idempotency token of an earlier one.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::api::mismatch::{Aspect, Defect, Difference, Kind, SUCCESS};
use crate::api::request::Request;
use crate::api::response::{CANCELED, Outcome, Reason, Response};
use crate::api::validation::Invalid;

/// What became of the earlier transactions with a token.
#[derive(Debug, Clone)]
pub(super) enum Precedent {
    Committed(Arc<Request>),
    /// No source says whether a repetition is evaluated again, so it may be rejected for any reason.
    Rejected,
    Indeterminate,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Tokens(BTreeMap<String, Precedent>);

impl Tokens {
    pub(super) fn precedent(&self, request: &Request) -> Option<Precedent> {
        self.0.get(&request.client_token()?).cloned()
    }

    pub(super) fn record(&mut self, request: &Arc<Request>, outcome: &Outcome) {
        let Some(token) = request.client_token() else { return };
        let precedent = self.0.entry(token).or_insert(Precedent::Rejected);

        match (&precedent, outcome) {
            (Precedent::Rejected, Outcome::Response(response)) if response.error.is_none() => {
                *precedent = Precedent::Committed(Arc::clone(request));
            }
            (Precedent::Rejected, Outcome::Indeterminate) => *precedent = Precedent::Indeterminate,
            _ => {}
        }
    }
}

/// Checks the response to a `request` that reuses the token of the `committed` transaction. The same transaction must succeed,
/// and any other must be rejected. Returns the kind of mismatch with the expected and actual outcomes, or None if the response is
/// right, or is a transient cancellation.
pub(super) fn check_repetition(
    committed: &Request,
    request: &Request,
    response: &Response,
) -> Option<Defect> {
    let is_same = committed.body() == request.body();
    let expected = if is_same { SUCCESS } else { Invalid::Token.error() };
    let actual = response.error().unwrap_or(SUCCESS);

    if actual == expected || response.cancellation_reasons.iter().any(Reason::is_transient) {
        return None;
    }

    let kind = match (is_same, actual) {
        (true, CANCELED) => Kind::WrongConditionResult,
        (true, _) => Kind::ValidRequestRejected,
        (false, SUCCESS) => Kind::InvalidRequestAccepted(Invalid::Token),
        (false, _) => Kind::WrongErrorType(Some(Invalid::Token)),
    };

    Some((kind, Difference::new(Aspect::Outcome, [expected], actual)))
}
