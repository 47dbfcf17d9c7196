//! The facts of a difference from the reference model of DynamoDB. They hold a counterexample that needs no history.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::anomaly::Anomaly;
use crate::api::{
    Aspect, Difference, Excerpts, ExpectedRecord, Feature, Features, Irregularity, Kind, OriginalStep,
    Request, Schema, Source, result_summary,
};
use crate::finding::narrator::Narrator;
use crate::finding::op::{Cites, facts};

facts! {
    enum ApiFacts {
        /// The server differs from the model. `features` are the API features that the suspected request uses. `reproduced`: the
        /// counterexample was sent unchanged and showed the difference again. Otherwise the model derived it from the history.
        Mismatch { kind: Kind, features: Features, reproduced: bool, counterexample: Counterexample },
    }
}

/// Requests to empty tables, of which the last gets a wrong response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Counterexample {
    pub tables: Vec<Schema>,
    pub requests: Vec<Arc<Request>>,
    /// The positions of the earlier requests that did not end as on DynamoDB.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub irregular: Vec<(usize, Irregularity)>,
    pub difference: Difference,
    /// If a stream is wrong: all records that these requests must cause in it, in order for each item.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<ExpectedRecord>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
}

impl Counterexample {
    /// How the request at position `at` in `requests` ended. `None` unless it is an earlier one that did not end as on DynamoDB.
    fn irregularity(&self, at: usize) -> Option<Irregularity> {
        self.irregular.iter().find(|(position, _)| *position == at).map(|(_, irregularity)| *irregularity)
    }

    pub(crate) fn request_summaries(&self) -> Vec<String> {
        (0..self.requests.len()).map(|at| self.summary(at)).collect()
    }

    fn summary(&self, at: usize) -> String {
        let remark = match self.irregularity(at) {
            None => "",
            Some(Irregularity::Accepted) => " (invalid, but accepted)",
            Some(Irregularity::Rejected) => " (rejected)",
            Some(Irregularity::ServerError) => " (server error)",
        };
        self.requests[at].short_summary() + remark
    }
}

impl Source {
    fn sentence(&self) -> Option<String> {
        let failing = match &self.cases[..] {
            [] => return None,
            [only] => format!("The case {only} fails"),
            [first, others @ ..] if !self.traits.is_empty() => format!(
                "The case {first} and {} more fail (typical of them: {})",
                others.len(),
                self.traits.join(", ")
            ),
            [first, others @ ..] => format!("The case {first} and {} more fail", others.len()),
        };

        Some(match &self.neighbour {
            Some(neighbour) => format!("{failing}, while {neighbour} passes."),
            None => format!("{failing}."),
        })
    }
}

impl OriginalStep {
    fn sentence(&self) -> String {
        let requests = Vec::from_iter(self.requests.iter().map(|request| request.short_summary()));
        let difference = compare(&self.difference);
        format!("Before shrinking, it failed at step {}: {}. {difference}.", self.step, requests.join("; "))
    }
}

impl Cites for Kind {}
impl Cites for Features {}
impl Cites for Counterexample {}

impl ApiFacts {
    pub(super) fn explain(&self, _: &Narrator<'_, '_>, _: &Anomaly) -> String {
        let Self::Mismatch { kind, features, counterexample, .. } = self;
        format!(
            "{}. Requests: {}. {}.{}",
            headline(*kind, *features),
            counterexample.request_summaries().join("; "),
            compare(&counterexample.difference),
            self.remarks().iter().map(|remark| format!(" {remark}")).collect::<String>()
        )
    }

    pub(crate) fn remarks(&self) -> Vec<String> {
        let Self::Mismatch { kind, reproduced, counterexample, .. } = self;
        let cases = counterexample.source.as_ref().and_then(Source::sentence);
        let original = counterexample.source.as_ref().and_then(|source| source.original.as_deref());
        let other_steps = counterexample.source.as_ref().and_then(Source::other_steps_sentence);
        let lacks_result =
            counterexample.source.as_ref().is_some_and(|source| !source.steps_without_result.is_empty());
        let certainty = match kind {
            _ if *reproduced => None,
            Kind::ValidRequestRejected => None,
            Kind::ServerCrash => {
                Some("No other request was in flight, and the server then stopped responding.")
            }
            _ if lacks_result => {
                Some("Such a step may or may not be applied, so these requests were not confirmed or shrunk.")
            }
            _ => {
                Some("This was not reproduced, so it may depend on a fault, on timing or on other requests.")
            }
        };
        let remarks =
            [cases, original.map(OriginalStep::sentence), other_steps, certainty.map(str::to_owned)];
        remarks.into_iter().flatten().collect()
    }
}

/// The first sentence of a finding's explanation, without its full stop. It states the `kind` of difference and, for most kinds,
/// the API `features` that the suspected request uses.
#[must_use]
pub fn headline(kind: Kind, features: Features) -> String {
    match kind {
        Kind::WrongItem => format!("An item is wrong after {features}"),
        Kind::RejectedRequestApplied => {
            format!("An item changed after a request that must not change it ({features})")
        }
        Kind::WrongConditionResult => format!("A condition was decided wrongly in {features}"),
        Kind::WrongWriteResult | Kind::WrongReadResult => format!("The response to {features} is wrong"),
        Kind::WrongIndexEntry => "A global index does not match the writes to its table".to_owned(),
        Kind::WrongStreamContent if features == vec![Feature::GetRecords].into() => {
            "A stream has a record that no write explains".to_owned()
        }
        Kind::WrongStreamContent => format!("A stream is wrong after {features}"),
        Kind::InvalidWriteDestroyedData(reason) => {
            format!("A write with {} was accepted, and destroyed stored data", reason.describe())
        }
        Kind::WrongResponseShape => format!("The response to {features} has the right data in another shape"),
        Kind::MissingTable => "A table is gone".to_owned(),
        Kind::ServerCrash => format!("The server crashed on {features}"),
        Kind::InvalidRequestAccepted(reason) => format!("A request with {} was accepted", reason.describe()),
        Kind::ValidRequestRejected => {
            format!("A valid {} was rejected, or an option of it ignored", features.rejected_request())
        }
        Kind::WrongErrorType(Some(reason)) => {
            format!("A request with {} got the wrong error", reason.describe())
        }
        Kind::WrongErrorType(None) => format!("A failed condition in {features} got the wrong error"),
    }
}

pub(crate) fn compare(difference: &Difference) -> String {
    let subject = match difference.aspect {
        Aspect::Outcome => "outcome",
        Aspect::Item => "item",
        Aspect::Attributes => "returned attributes",
        Aspect::Items => "items",
        Aspect::Order => "order",
        Aspect::Count => "Count",
        Aspect::ScannedCount => "ScannedCount",
        Aspect::PageSize => "page size",
        Aspect::Members => "number of results",
        Aspect::Index => "index",
        Aspect::Record => "next record",
        Aspect::EmptyMaps => "number of empty maps",
        Aspect::EmptyImage => "presence of an empty image",
        Aspect::Cursor => "presence of a LastEvaluatedKey at Limit",
        Aspect::RepeatedPage => "repetition of a page and its cursor",
        Aspect::SharedEventId => "presence of two records with one eventID",
        Aspect::OldRecords => "presence of earlier records in a stream that was enabled again",
        Aspect::Reasons => "presence of a failed member in CancellationReasons",
    };
    let member = difference.member.map(|at| format!(" for member {}", at + 1)).unwrap_or_default();
    let Excerpts { expected, actual } = Excerpts::of(difference, result_summary);
    format!("Expected the {subject}{member} to be {expected}, but got {actual}")
}
