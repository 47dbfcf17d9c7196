//! The cause that one finding suggests by itself: from its name or, if that is general, from its API calls.
//!
//! For example, a `stale-read` by GetItem breaks `register`, and one by Scan breaks `scan`.

use growler_checker::anomaly::descriptor::{CauseRule, Defect, Descriptor};
use growler_checker::anomaly::{Anomaly, Facet, LOST_WRITE};
use growler_checker::api::Feature;
use growler_checker::finding::facts::api::ApiFacts;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{INDEX_READ, Operation};

use super::cause::{CONDITIONAL, Cause};
use super::guarantee::Guarantee;
use super::request_defect::RequestDefect;

/// What attribution needs to know about a finding.
#[derive(Debug, Clone)]
pub struct Evidence {
    /// The guarantee whose workload found it.
    pub(super) run: &'static Guarantee,
    pub(super) name: String,
    /// The kind of observation that the checker disputes.
    pub(super) facet: Option<Facet>,
    /// The API calls of its proof, the disputed one first. A read of an index is [`INDEX_READ`].
    pub(super) calls: Vec<&'static str>,
    /// For a finding of the workload `api`, the request at fault.
    pub(super) request: Option<RequestDefect>,
}

impl Evidence {
    /// Describes an anomaly from the run of a guarantee's workload. `operations` are those of its history.
    #[must_use]
    pub fn new(run: &'static Guarantee, anomaly: &Anomaly, operations: &[Operation<'_>]) -> Self {
        let disputed = anomaly.dropped.first();
        let mut calls = Vec::new();
        for index in disputed.and_then(|dropped| dropped.op).iter().chain(&anomaly.ops) {
            let Ok(at) = operations.binary_search_by_key(index, |operation| operation.index) else {
                continue;
            };
            let call = if operations[at].is_on_index() { Some(INDEX_READ) } else { operations[at].api() };
            calls.extend(call.filter(|call| !calls.contains(call)));
            let is_conditional = matches!(operations[at].f(), "cas" | "acquire" | "release");
            if is_conditional && call.and_then(feature).is_none() && !calls.contains(&CONDITIONAL) {
                calls.push(CONDITIONAL);
            }
        }
        Self {
            run,
            name: anomaly.kind.clone(),
            facet: disputed.map(|dropped| dropped.facet),
            calls,
            request: None,
        }
    }

    /// Describes a finding with its facts. A loss that the API calls suggest counts as that loss, even if the finding is named
    /// after a stale read that fits too: whether reads are stale is for the other runs to show.
    #[must_use]
    pub fn of(run: &'static Guarantee, finding: &Finding, operations: &[Operation<'_>]) -> Self {
        let request = RequestDefect::of(finding);
        let evidence = Self { request, ..Self::new(run, &finding.anomaly, operations) };
        match (&finding.diagnosis, &finding.facts) {
            (Facts::Diagnosis(diagnosis), _) => Self { name: diagnosis.name().to_owned(), ..evidence },
            (_, Facts::Api(ApiFacts::Mismatch { counterexample, .. })) => {
                let calls = counterexample.requests.iter().rev().map(|request| request.operation());
                Self { calls: calls.collect(), ..evidence }
            }
            _ => evidence,
        }
    }

    /// For a finding of the workload `api`, the names of the features of the request at fault.
    #[must_use]
    pub fn request_features(&self) -> Vec<&'static str> {
        self.request.iter().flat_map(|request| request.features.iter()).map(Feature::name).collect()
    }

    pub(super) fn rule(&self) -> CauseRule {
        Descriptor::of(&self.name).map_or(CauseRule::Certain(Defect::Other), |anomaly| anomaly.cause)
    }

    pub(super) fn cause(&self) -> Cause {
        match self.rule() {
            CauseRule::Inferred(_) if self.run.causes == [Cause::StrongReplication] => {
                Cause::StrongReplication
            }
            CauseRule::Certain(defect) | CauseRule::Inferred(defect) => Cause::of(defect),
            CauseRule::General(default) => self.cause_by_calls(Cause::of(default)),
            CauseRule::Response => match (self.features().next(), self.calls.first()) {
                (Some(Cause::Isolation), _) | (None, None) => Cause::Responses,
                (Some(feature), _) => feature,
                (None, Some(&"GetItem")) => Cause::Reads,
                (None, Some(_)) => Cause::ReturnValues,
            },
        }
    }

    fn features(&self) -> impl Iterator<Item = Cause> {
        self.calls.iter().copied().filter_map(feature)
    }

    fn cause_by_calls(&self, default: Cause) -> Cause {
        let disputed = self.calls.first().copied().and_then(feature);
        // The most severe feature involved; a read that merely witnesses the disputed operation is not suspected.
        let is_response = matches!(self.facet, Some(Facet::Reads | Facet::Images));
        let involved = self.features().filter(|feature| self.facet.is_none() || feature.damages_data()).min();
        let suspect = disputed.filter(|_| is_response).or(involved);
        match (self.facet, suspect, self.run.causes) {
            // A stale read in another region says nothing against a table in one region.
            (_, _, [own @ (Cause::Replication | Cause::StrongReplication)]) => *own,
            (Some(Facet::Conditions), ..) if disputed == Some(Cause::Isolation) => {
                Cause::TransactionConditions
            }
            (Some(Facet::Conditions), ..) => Cause::Conditions,
            // The model of these workloads is their guarantee.
            (
                _,
                None | Some(Cause::Isolation),
                [.., own @ (Cause::Counters | Cause::Locks | Cause::Atomicity)],
            ) => *own,
            // The cancelled transaction whose rollback erased a write is not part of the proof.
            (_, _, [Cause::Cancellation]) if self.facet == Some(Facet::Acknowledgements) => {
                Cause::Cancellation
            }
            // Nor is the sweep that deleted an item without an expiry time.
            (_, _, [Cause::Expiry]) if self.name == LOST_WRITE => Cause::Expiry,
            (_, Some(feature), _) => feature,
            (Some(Facet::Images), ..) => Cause::StaleImages,
            _ => default,
        }
    }
}

/// What is broken if this call misbehaves. None for single-item calls.
fn feature(call: &str) -> Option<Cause> {
    match call {
        "Query" | "Scan" => Some(Cause::Pagination),
        "BatchGetItem" => Some(Cause::BatchReads),
        "BatchWriteItem" => Some(Cause::BatchWrites),
        "TransactGetItems" | "TransactWriteItems" => Some(Cause::Isolation),
        "DescribeStream" | "GetShardIterator" | "GetRecords" => Some(Cause::Streams),
        INDEX_READ => Some(Cause::Indexes),
        _ => None,
    }
}
