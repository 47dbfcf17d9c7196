//! Names a finding after its cause, where DynamoDB's API calls show it. The finding comes from a check that knows nothing of
//! DynamoDB, such as that of linearizability. A finding's *proof* is the operations that show the violation.
//!
//! This runs after verification and changes only the name and the diagnosis, never the verdict or the proof. The
//! general name is kept ([`Finding::names`]), so `--allow` and `--expect` match both. If a stale response explains
//! the finding as well as lost data does, the finding keeps its name, and the loss is only listed in `also_fits`.
//!
//! The rule that tells a loss from a stale response also applies to `lost-batch-write`, `early-expiry`, `lost-increment`
//! and `partial-transaction`. If a `stale-read` or `stale-image` lists a loss in `also_fits`, an audit counts it as that
//! loss, unless other findings show that the server's responses are stale.

mod items;
mod transactions;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::pagination::is_paged;
use crate::anomaly::{STALE_IMAGE, dynamodb as names};
use crate::finding::facts::diagnosis::DiagnosisFacts;
use crate::finding::{Finding, Op, Severity};
use crate::history::{History, Key, Operation, by_key};
use crate::verdict::{Anomaly, Facet};

type Diagnosis = Option<DiagnosisFacts>;

/// A finding, with the operations from which its cause is inferred.
struct FindingToDiagnose<'a, 'h> {
    anomaly: &'a Anomaly,
    /// The operation at fault, if the check knows it and no other cause fits.
    culprit: Option<&'a Operation<'h>>,
    /// The operations of its proof.
    proof: Vec<&'a Operation<'h>>,
    /// All operations on the finding's key, or all transactions if the finding is about transactions.
    related: &'a [Operation<'h>],
    /// An operation outside the proof that the diagnosis names.
    cited: Cell<Option<u64>>,
}

impl FindingToDiagnose<'_, '_> {
    /// Returns a reference to `operation`, and marks it to be added to the finding's context, so that reports show it and its
    /// requests. Only the last one cited is added.
    fn cite(&self, operation: &Operation<'_>) -> Op {
        self.cited.set(Some(operation.index));
        operation.into()
    }

    fn is(&self, name: &str) -> bool {
        self.anomaly.kind == name
    }

    /// The finding's key, or null.
    fn key(&self) -> Value {
        serde_json::json!(self.anomaly.key)
    }

    /// Whether the finding's name says that a response was stale: it has that severity, or is `stale-image`.
    fn is_stale(&self) -> bool {
        Severity::of(&self.anomaly.kind) == Severity::Stale || self.is(STALE_IMAGE)
    }

    /// Whether a diagnosis can be true of every read that was merged into the finding. A diagnosis that blames one kind
    /// of API call, such as a Scan, does not explain wrong reads of another kind. Renaming the finding would then let
    /// `--allow` of the new name hide those reads.
    fn is_covered_by(&self, diagnosis: &DiagnosisFacts) -> bool {
        let fits: fn(&Operation<'_>) -> bool = match diagnosis {
            DiagnosisFacts::SkippedItem { .. } => is_paged,
            DiagnosisFacts::MissingBatchItem { .. } => |read| read.api() == Some("BatchGetItem"),
            _ => return true,
        };
        let has_older_value =
            |read: &Operation<'_>| read.result().is_some_and(|value| value.is_number() || value.is_string());
        let reads = self.anomaly.dropped.iter().filter(|dropped| dropped.facet == Facet::Reads);
        reads
            .filter_map(|dropped| dropped.op.filter(|index| !self.anomaly.ops.contains(index)))
            .filter_map(|index| self.related.binary_search_by_key(&index, |op| op.index).ok())
            .all(|at| fits(&self.related[at]) && !has_older_value(&self.related[at]))
    }

    /// Whether a diagnosis renames the finding. Otherwise it is only listed in `also_fits`, as is a loss that a stale response
    /// explains as well, or a transaction's write that was not missing permanently.
    fn is_named_after(&self, diagnosis: &DiagnosisFacts) -> bool {
        match diagnosis {
            DiagnosisFacts::UnseenTransactionWrite { is_permanent, .. } => *is_permanent,
            // A stale old image is what the previous write found. If that write found the item, the item was lost.
            DiagnosisFacts::EarlyExpiry { write, .. } if self.is(STALE_IMAGE) => {
                let write = self.related.iter().find(|op| Op::from(*op) == *write);
                write.and_then(Operation::observed).is_some_and(|old| !old.is_null())
            }
            _ => Severity::of(diagnosis.name()) < Severity::Lost || !self.is_stale(),
        }
    }
}

/// Whether a read is a Query, Scan or BatchGetItem, which covers many items and so can omit one.
fn is_bulk(read: &Operation<'_>) -> bool {
    is_paged(read) || read.api() == Some("BatchGetItem")
}

fn omission(read: &Operation<'_>, key: Value) -> DiagnosisFacts {
    if is_paged(read) {
        DiagnosisFacts::SkippedItem { read: read.into(), key }
    } else {
        DiagnosisFacts::MissingBatchItem { read: read.into(), key }
    }
}

/// Whether `name` is one of the DynamoDB-specific anomaly names that a diagnosis can give a finding.
pub(crate) fn may_rename_to(name: &str) -> bool {
    [
        names::WRONG_RETURN_VALUES,
        names::TORN_ITEM,
        names::REPEATED_ITEM,
        names::SKIPPED_ITEM,
        names::MISSING_BATCH_ITEM,
        names::LOST_BATCH_WRITE,
        names::UNPROCESSED_WRITE_APPLIED,
        names::CANCELLED_WRITE_APPLIED,
        names::THROTTLED_WRITE_APPLIED,
        names::EARLY_EXPIRY,
        names::LOST_INCREMENT,
        names::LOCK_HELD_TWICE,
        names::TOKEN_APPLIED_TWICE,
        names::TOKEN_MISMATCH_ACCEPTED,
        names::CONDITION_CHECK_IGNORED,
        names::PARTIAL_TRANSACTION,
    ]
    .contains(&name)
}

/// Renames the `findings` whose cause is known, and attaches the API calls of their proofs to the others. Does nothing if the
/// history records no API calls.
pub fn diagnose_findings(history: &History<'_>, findings: &mut [Finding]) {
    if !findings.is_empty()
        && let Some(diagnoser) = Diagnoser::new(history.operations())
    {
        findings.iter_mut().for_each(|finding| diagnoser.diagnose(finding));
    }
}

/// Diagnoses the findings of one history.
pub(crate) struct Diagnoser<'a, 'h> {
    operations: &'a [Operation<'h>],
    by_key: BTreeMap<Option<&'h Key>, Vec<Operation<'h>>>,
}

impl<'a, 'h> Diagnoser<'a, 'h> {
    /// Indexes the operations by key. None if no operation records its API call.
    pub(crate) fn new(operations: &'a [Operation<'h>]) -> Option<Self> {
        operations.iter().find_map(Operation::api)?;
        Some(Self { operations, by_key: by_key(operations) })
    }

    pub(crate) fn diagnose(&self, finding: &mut Finding) {
        let Self { operations, by_key } = self;
        let find = |index: &u64| {
            operations.binary_search_by_key(index, |op| op.index).ok().map(|at| &operations[at])
        };
        let anomaly = &finding.anomaly;
        let proof: Vec<_> = anomaly.ops.iter().filter_map(find).collect();
        let Some(first) = proof.iter().find(|operation| operation.api().is_some()) else { return };
        if names::is_specific(&anomaly.kind) || finding.undiagnosed {
            return;
        }
        let case = FindingToDiagnose {
            anomaly,
            culprit: finding.cause.filter(|_| finding.also_fits.is_empty()).and_then(|op| find(&op.index()?)),
            related: by_key.get(&first.key()).map_or(&[], Vec::as_slice),
            proof,
            cited: Cell::new(None),
        };
        let diagnosis = items::diagnose(&case).or_else(|| transactions::diagnose(&case));
        let Some(diagnosis) = diagnosis.filter(|diagnosis| case.is_covered_by(diagnosis)) else {
            finding.api_calls = calls(&case.proof);
            return;
        };
        let (name, is_name) = (diagnosis.name(), case.is_named_after(&diagnosis));
        assert!(may_rename_to(name) || !names::is_specific(name), "{name}");
        let cited =
            case.cited.get().filter(|index| !anomaly.ops.contains(index) && !anomaly.context.contains(index));
        if is_name {
            finding.specialise(name);
        } else {
            finding.api_calls = calls(&case.proof);
            if !finding.also_fits.iter().any(|other| other == name) {
                finding.also_fits.push(name.to_owned());
            }
        }
        finding.anomaly.context.extend(cited);
        finding.diagnosis = diagnosis.into();
    }
}

/// The distinct names of the API calls of a proof's operations, in order of first appearance.
fn calls(proof: &[&Operation<'_>]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    proof.iter().filter_map(|op| op.api()).filter(|api| seen.insert(*api)).map(str::to_owned).collect()
}
