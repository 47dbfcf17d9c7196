//! The cause that one finding suggests by itself: from its name or, if that is general, from its API calls.

use growler_checker::anomaly::{self as general, Anomaly, Facet, dynamodb as names};
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{INDEX_READ, Operation};

use super::cause::{CONDITIONAL, Cause};
use super::guarantee::Guarantee;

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
}

/// How a name leads to a cause.
#[derive(Debug, Clone, Copy)]
pub(super) enum Rule {
    /// No other defect produces this anomaly.
    Certain(Cause),
    /// One response is wrong in itself, and its call tells the cause.
    Response,
    /// This is the cause, provided that the other calls work.
    Inferred(Cause),
    /// The calls tell the cause. It is this one if they are all single-item calls.
    General(Cause),
}

/// Every name of the catalogue is listed, so that a new one needs a decision.
#[rustfmt::skip]
const RULES: &[(Rule, &[&str])] = &[
    (Rule::General(Cause::LostWrites), &[
        general::NONLINEARIZABLE, general::LOST_WRITE, general::LOST_UPDATE, general::ABORTED_READ, general::RESURRECTED,
        general::DOUBLE_APPLY, general::DUPLICATE_ELEMENT, general::NONSERIALIZABLE, general::INCOMPATIBLE_ORDER,
        general::INTERMEDIATE_READ, general::INTERNAL, names::THROTTLED_WRITE_APPLIED,
    ]),
    (Rule::General(Cause::LostWrites), &general::G0),
    (Rule::General(Cause::Reads), &general::G1C),
    (Rule::General(Cause::Reads), &general::G_SINGLE),
    (Rule::General(Cause::Reads), &general::G_NONADJACENT),
    (Rule::General(Cause::Reads), &general::G2_ITEM),
    (Rule::General(Cause::Reads), &[
        general::STALE_READ, general::PHANTOM_VALUE, general::FUTURE_READ, general::STALE_ELEMENT,
        general::UNEXPECTED_ELEMENT, general::UNEXPECTED_KEY, general::NIL_BALANCE,
    ]),
    (Rule::General(Cause::StaleImages), &[general::STALE_IMAGE]),
    (Rule::General(Cause::Conditions), &[general::CONDITION_ACCEPTED, general::CONDITION_REFUSED]),
    (Rule::Response, &[names::WRONG_KEY, names::WRONG_BATCH_RESULT]),
    (Rule::Certain(Cause::ReturnValues), &[names::WRONG_RETURN_VALUES]),
    (Rule::Inferred(Cause::Conditions), &[names::LOCK_HELD_TWICE]),
    (Rule::Inferred(Cause::Counters), &[names::LOST_INCREMENT]),
    (Rule::Certain(Cause::TornItems), &[names::TORN_ITEM]),
    (Rule::Response, &[names::REPEATED_ITEM, names::PHANTOM_ITEM, names::ITEM_OUTSIDE_QUERY]),
    (Rule::Inferred(Cause::Pagination), &[names::SKIPPED_ITEM]),
    (Rule::Inferred(Cause::Convergence), &[general::LOST_ELEMENT, general::DIVERGED]),
    (Rule::Certain(Cause::BatchWrites), &[names::UNPROCESSED_WRITE_APPLIED]),
    (Rule::Inferred(Cause::BatchWrites), &[names::LOST_BATCH_WRITE]),
    (Rule::Inferred(Cause::BatchReads), &[names::MISSING_BATCH_ITEM]),
    (Rule::Certain(Cause::Indexes), &[names::VANISHED_INDEX_ENTRY]),
    (Rule::Inferred(Cause::Indexes), &[
        names::INDEX_VIOLATED, names::MISSING_INDEX_ENTRY, names::ORPHANED_INDEX_ENTRY, names::STALE_INDEX_ENTRY,
        names::PHANTOM_INDEX_ENTRY,
    ]),
    (Rule::Inferred(Cause::Atomicity), &[
        general::WRONG_TOTAL, general::MONEY_CREATED, general::MONEY_LOST, general::TORN_READ, general::FRACTURED_READ,
        names::PARTIAL_TRANSACTION,
    ]),
    (Rule::Certain(Cause::Tokens), &[names::TOKEN_APPLIED_TWICE, names::TOKEN_MISMATCH_ACCEPTED]),
    (Rule::Inferred(Cause::TransactionConditions), &[names::CONDITION_CHECK_IGNORED, general::NEGATIVE_VALUE]),
    (Rule::Certain(Cause::Cancellation), &[names::CANCELLED_WRITE_APPLIED]),
    (Rule::Certain(Cause::Streams), &[names::DUPLICATE_STREAM_RECORD, names::REORDERED_STREAM_RECORD]),
    (Rule::Inferred(Cause::Streams), &[
        names::STREAM_VIOLATED, names::LOST_STREAM_RECORD, names::PHANTOM_STREAM_RECORD, names::WRONG_STREAM_RECORD,
    ]),
    (Rule::Inferred(Cause::Expiry), &[names::EARLY_EXPIRY, names::WRONG_TTL]),
    (Rule::Inferred(Cause::Replication), &[
        names::REGIONS_DIVERGED, names::REPLICATED_WRITE_LOST, names::REPLICATED_DELETE_UNDONE,
        names::GLOBAL_TABLE_VIOLATED,
    ]),
    (Rule::Inferred(Cause::Restores), &[
        names::RESTORE_MISSING_WRITE, names::RESTORE_FUTURE_WRITE, names::RESTORE_PHANTOM,
        names::RESTORE_INDEX_MISMATCH, names::RESTORE_TORN_TRANSACTION, names::RESTORE_VIOLATED,
    ]),
    // The rest contradicts no guarantee of the table.
    (Rule::Certain(Cause::Availability), &[general::NODE_CRASHED, general::NOT_RECOVERED, general::SLO_MISSED, general::UNAVAILABLE]),
    (Rule::Certain(Cause::Availability), &[general::UNDER_REPLICATED, general::MISPLACED_REPLICA, general::METASTABLE_FAILURE]),
    (Rule::Certain(Cause::Responses), &[
        names::INVALID_RESPONSE, names::WRONG_ATTRIBUTES, names::WRONG_TRANSACTION_RESULT, names::WRONG_ERROR,
        names::WRONG_STREAM_METADATA, names::PAGE_OUT_OF_ORDER, names::PAGE_OVER_LIMIT, names::WRONG_COUNT,
        names::WRONG_CURSOR,
    ]),
    (Rule::Certain(Cause::Other), &[
        general::WRONG_VERSION, general::DOUBLE_DEQUEUE, general::LOST_ENQUEUE, general::FALSE_EMPTY,
        general::LOST_AGAINST_LWW, general::SIBLING_LOST, general::FALSE_CONFLICT, general::UNRESOLVED_SIBLINGS,
        general::SESSION_VIOLATED, general::READ_YOUR_WRITES_VIOLATED, general::MONOTONIC_READS_VIOLATED,
        general::MONOTONIC_WRITES_VIOLATED, general::WRITES_FOLLOW_READS_VIOLATED, general::CAUSALITY_VIOLATED,
        general::TOO_STALE, general::OUT_OF_ORDER_DEQUEUE,
    ]),
];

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
        Self { run, name: anomaly.kind.clone(), facet: disputed.map(|dropped| dropped.facet), calls }
    }

    /// Describes a finding with its facts. A loss that the API calls suggest counts as that loss, even if the finding is named
    /// after a stale read that fits too: whether reads are stale is for the other runs to show.
    #[doc(hidden)]
    #[must_use]
    pub fn of(run: &'static Guarantee, finding: &Finding, operations: &[Operation<'_>]) -> Self {
        let evidence = Self::new(run, &finding.anomaly, operations);
        match &finding.diagnosis {
            Facts::Diagnosis(diagnosis) => Self { name: diagnosis.name().to_owned(), ..evidence },
            _ => evidence,
        }
    }

    pub(super) fn rule(&self) -> Rule {
        let listed = RULES.iter().find(|(_, names)| names.contains(&self.name.as_str()));
        listed.map_or(Rule::Certain(Cause::Other), |(rule, _)| *rule)
    }

    pub(super) fn cause(&self) -> Cause {
        match self.rule() {
            Rule::Inferred(_) if self.run.causes == [Cause::StrongReplication] => Cause::StrongReplication,
            Rule::Certain(cause) | Rule::Inferred(cause) => cause,
            Rule::General(default) => self.cause_by_calls(default),
            Rule::Response => match (self.features().next(), self.calls.first()) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_anomaly_of_the_catalogue_has_exactly_one_rule() {
        for kind in general::catalogue() {
            let rules = RULES.iter().filter(|(_, names)| names.contains(&kind.name)).count();
            assert_eq!(rules, 1, "state in RULES which cause {} points to", kind.name);
        }
    }
}
