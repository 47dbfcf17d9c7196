//! Which findings of other runs a defect that shows with one client can explain.
//!
//! If `SET n = n + :d` computes the wrong sum, lost increments prove no race. But a wrong `list_append` says nothing about
//! counters. So a defect explains a finding only if the finding's workload sends a request with all of the defect's features.
//!
//! A guarantee that the defect itself contradicts is still broken: an ignored condition breaks `cas-register` too.
//! Features are coarse, so a defect can hide a real race in the same kind of request until it is fixed.

use growler_checker::api::Feature::*;
use growler_checker::api::{Feature, Features, Kind};
use growler_checker::finding::facts::api::ApiFacts;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::INDEX_READ;

use super::cause::Cause;

/// The features that a request of a workload may have. A member of a batch or transaction also counts as a request by itself.
type Shape = &'static [Feature];

/// Every workload has these, so they tell no defect from another.
const COMMON: Shape = &[Number, Inline];

/// Values that only `api` writes. A defect that needs one, in whichever request, cannot affect another workload.
const UNUSUAL: Shape = &[Fraction, LongNumber, NumberSpelling, Binary, Bool, Null, SetValue, Unicode, Empty];

/// The calls that read, as a finding lists them.
#[rustfmt::skip]
const READS: [(&str, Shape); 7] = [
    ("GetItem", &[GetItem]),
    ("Query", &[Query, Limit, Start, Descending, Projection]),
    ("Scan", &[Scan, Limit, Start, Projection, Segments, Filter, Exists]),
    ("BatchGetItem", &[BatchGetItem, GetItem, Members]),
    ("TransactGetItems", &[TransactGetItems, GetItem, Members]),
    (INDEX_READ, &[Query, LocalIndex, GlobalIndex, Limit, Start, Descending, SortCondition, Ordering]),
    (INDEX_READ, &[Scan, GlobalIndex, Limit, Start, Segments, Filter, Ordering]),
];

/// The writes of a workload. None if it is not known. Those that probe `REMOVE` send it alone only if it works.
#[rustfmt::skip]
fn writes(workload: &str) -> Option<&'static [Shape]> {
    const PUT: Shape = &[PutItem, AllOld, List, Map];
    const DELETE: Shape = &[DeleteItem, AllOld];
    const UPDATE: Shape = &[UpdateItem, Set, Actions, AllOld, List, Map];
    const BATCH: Shape = &[BatchWriteItem, Members, Puts, Deletes];
    const CAS: Shape = &[PutItem, UpdateItem, DeleteItem, Set, Condition, Equal, NotExists, AllOld, ReturnsOnFailure];
    const TXN: Shape = &[
        TransactWriteItems, Members, Puts, PutItem, Deletes, DeleteItem, ConditionCheck, Condition, Equal, NotExists,
        ReturnsOnFailure, List, Map,
    ];
    let shapes: &[Shape] = match workload {
        // Plain puts and deletes of numbers: a defect that they show is one of `register`.
        "register" | "set" | "long-fork" | "global-table" => &[],
        "cas-register" | "stream" | "global-table-strong" => &[CAS],
        "upsert" => &[
            PUT, UPDATE, CAS, TXN, BATCH,
            &[PutItem, UpdateItem, Legacy, Set, Actions, Condition, Equal, NotExists, List, Map],
            &[ExecuteStatement, Puts, Updates, Set, Actions, Condition, Equal, List, Map],
        ],
        "mutex" => &[
            &[UpdateItem, Set, Actions, IfNotExists, Plus, Condition, Or, NotExists, Ordering, UpdatedNew],
            &[UpdateItem, Remove, Condition, Equal],
        ],
        "counter" => &[&[UpdateItem, Add, AllOld], &[UpdateItem, Set, IfNotExists, Plus, AllOld]],
        "item" => &[PUT, &[UpdateItem, Set, Actions, NestedPath, ListIndex, AllOld, List, Map]],
        "scan" | "ttl" => &[PUT, DELETE, UPDATE],
        "index" => &[PUT, DELETE, &[UpdateItem, Set, Remove, Actions, AllOld]],
        "batch" => &[PUT, DELETE, BATCH],
        "bank" => &[&[TransactWriteItems, Members, Updates, UpdateItem, Set, Plus, Minus, Condition, Ordering, Exists]],
        "list-append" => &[&[
            TransactWriteItems, Members, Updates, UpdateItem, Set, ListAppend, IfNotExists, List, ConditionCheck,
            Condition, Equal,
        ]],
        "ring" => &[&[
            TransactWriteItems, Members, Updates, UpdateItem, Set, Add, Actions, IfNotExists, ConditionCheck, Condition,
            Equal,
        ]],
        "rw-register" | "cancel" | "restore" => &[PUT, DELETE, TXN],
        _ => return None,
    };
    Some(shapes)
}

/// What a finding of the workload `api` says about requests.
#[derive(Debug, Clone)]
pub(super) struct RequestDefect {
    pub(super) kind: Kind,
    /// Those of the request at fault, and the unusual values of the requests around it.
    pub(super) features: Features,
    /// Whether it recurred when one client repeated the requests. Otherwise it may be due to a fault.
    pub(super) is_reproduced: bool,
}

impl RequestDefect {
    pub(super) fn of(finding: &Finding) -> Option<Self> {
        let Facts::Api(ApiFacts::Mismatch { kind, features, reproduced, counterexample }) = &finding.facts
        else {
            return None;
        };
        let around = counterexample.requests.iter().flat_map(|request| Features::of(request).iter());
        let unusual: Vec<_> = around.filter(|feature| *reproduced && UNUSUAL.contains(feature)).collect();
        Some(Self { kind: *kind, features: features.union(unusual.into()), is_reproduced: *reproduced })
    }

    /// Whether it may be behind a finding of this workload, which has these calls in its proof and suggests this cause.
    pub(super) fn explains(&self, workload: &str, calls: &[&str], cause: Cause) -> bool {
        let Some(writes) = writes(workload) else { return false };
        let is_about_data = cause < Cause::Availability;
        if !(self.is_reproduced && self.is_specific() && is_about_data) || self.is_instance_of(cause) {
            return false;
        }
        let has_features =
            |shape: Shape| self.features.iter().all(|one| shape.contains(&one) || COMMON.contains(&one));
        match self.kind {
            // Wrong data shows in any later call.
            Kind::WrongItem | Kind::RejectedRequestApplied | Kind::WrongConditionResult => {
                writes.iter().any(|shape| has_features(shape))
            }
            Kind::WrongWriteResult => {
                self.features.iter().any(|one| calls.contains(&one.name()))
                    && writes.iter().any(|shape| has_features(shape))
            }
            Kind::WrongReadResult => {
                READS.iter().any(|(call, shape)| calls.contains(call) && has_features(shape))
            }
            _ => false,
        }
    }

    /// Whether its features say which requests it affects. A bare operation does not: its defect lies in something that features
    /// cannot describe, such as two keys that collide. And workloads do without a plain `REMOVE` that is broken.
    fn is_specific(&self) -> bool {
        let details = self.features.iter().filter(|one| *one > Selects && !COMMON.contains(one));
        !matches!(Vec::from_iter(details)[..], [] | [Remove])
    }

    /// Whether this cause is true of the defect itself. A finding of that cause then breaks its guarantee all the same.
    fn is_instance_of(&self, cause: Cause) -> bool {
        let causes: &[Cause] = match self.kind {
            Kind::WrongItem if self.features.has(BatchWriteItem) => &[Cause::BatchWrites],
            Kind::RejectedRequestApplied => &[Cause::Cancellation, Cause::Conditions],
            Kind::WrongConditionResult => &[Cause::Conditions, Cause::TransactionConditions],
            Kind::WrongWriteResult => &[Cause::ReturnValues, Cause::StaleImages],
            Kind::WrongReadResult => &[Cause::Reads, Cause::Pagination, Cause::BatchReads, Cause::Indexes],
            _ => &[],
        };
        causes.contains(&cause)
    }
}

#[cfg(test)]
mod tests {
    use super::writes;
    use crate::registry::GUARANTEES;

    #[test]
    fn the_writes_of_every_other_workload_are_known() {
        let unknown = GUARANTEES.iter().map(|row| row.workload).filter(|name| writes(name).is_none());
        assert_eq!(Vec::from_iter(unknown), ["api"]);
    }
}
