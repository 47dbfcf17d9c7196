//! Names a finding of the general engines after its cause, where the API calls show it.
//!
//! This runs after verification and changes only the name and the explanation, never the verdict or the proof. The general
//! name is kept ([`CheckResult::names`]), so `--allow` and `--expect` match both.

mod items;
mod transactions;

use std::cell::Cell;

use crate::anomaly::dynamodb as names;
use crate::finding::Finding;
use crate::history::{History, Operation};
use crate::verdict::{Anomaly, CheckResult, Report};

/// A more specific name, and its explanation.
type Diagnosis = Option<(&'static str, String)>;

/// A finding with its operations.
struct Case<'a, 'h> {
    anomaly: &'a Anomaly,
    /// The operations of its proof.
    proof: Vec<&'a Operation<'h>>,
    /// All operations on its key, or all transactions.
    related: &'a [Operation<'h>],
    /// An operation outside the proof that the diagnosis names.
    cited: Cell<Option<u64>>,
}

impl Case<'_, '_> {
    /// Adds an operation to the finding's context, so that reports show it and its requests.
    fn cite(&self, operation: &Operation<'_>) {
        self.cited.set(Some(operation.index));
    }
}

/// Whether a finding may get this name only after the check of the whole history.
#[must_use]
pub fn may_rename_to(name: &str) -> bool {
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

/// Renames the findings whose cause is known, and adds the API calls to the explanations of the others.
pub fn diagnose(history: &History<'_>, result: &mut CheckResult) {
    let mut report = Report::from(result.clone());
    diagnose_findings(history, &mut report.findings);
    *result = report.into_result(history);
}

pub(crate) fn diagnose_findings(history: &History<'_>, findings: &mut [Finding]) {
    if findings.is_empty() {
        return;
    }
    let (operations, by_key) = (history.operations(), history.by_key());
    let find =
        |index: &u64| operations.binary_search_by_key(index, |op| op.index).ok().map(|at| &operations[at]);
    for finding in findings {
        let anomaly = &finding.anomaly;
        let proof: Vec<_> = anomaly.ops.iter().filter_map(find).collect();
        let Some(first) = proof.iter().find(|operation| operation.api().is_some()) else { continue };
        if names::is_specific(&anomaly.kind) {
            continue;
        }
        let case = Case {
            anomaly,
            related: by_key.get(&first.key()).map_or(&[], Vec::as_slice),
            proof,
            cited: Cell::new(None),
        };
        let diagnosis = items::diagnose(&case).or_else(|| transactions::diagnose(&case));
        let calls = calls(&case.proof);
        let cited =
            case.cited.get().filter(|index| !anomaly.ops.contains(index) && !anomaly.context.contains(index));
        finding.anomaly.context.extend(cited);
        match diagnosis {
            Some((name, explanation)) => {
                debug_assert!(may_rename_to(name) || !names::is_specific(name), "{name}");
                finding.specialise(name);
                // MIGRATION: set `finding.diagnosis` instead.
                finding.anomaly.explanation = explanation;
            }
            None => finding.api_calls = calls,
        }
    }
}

/// The API calls of a proof, each once.
fn calls(proof: &[&Operation<'_>]) -> Vec<String> {
    let mut apis = Vec::new();
    for api in proof.iter().filter_map(|operation| operation.api()) {
        if !apis.contains(&api) {
            apis.push(api);
        }
    }
    apis.into_iter().map(str::to_owned).collect()
}
