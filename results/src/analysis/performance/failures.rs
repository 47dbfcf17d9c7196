//! The requests that failed although no fault was active.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use growler_checker::history::{Event, Operation};
use growler_checker::internal::ErrorClass;
use serde_json::Value;

use super::requests::{Load, Origin, Request, is_request};
use crate::analysis::availability::is_available;
use crate::files::test_file::TestFile;
use crate::plan::{FaultOutcome, PlanFile};
use crate::text::words::clipped;
use crate::verdict::{FailedRequests, RunEnd};

/// Fewer failures are never many in a run with faults. Their recoveries end when probes succeed, which may be just before
/// all clients do.
const FAILED_MIN_AMID_FAULTS: u64 = 20;

/// The failures of the main phase that no fault explains, if they are many.
pub(crate) fn failed_requests(
    operations: &[Operation<'_>],
    test: &TestFile,
    end: &RunEnd,
    plan: Option<&PlanFile>,
) -> Option<FailedRequests> {
    // Without its plan, the times of a run's faults are unknown.
    if !end.coverage.faults.is_empty() && plan.is_none() {
        return None;
    }
    let operations = &*without_failures_of_corrupted_nodes(operations, plan);
    let load = Load::of(operations, Some(test), plan)?;
    // A fault explains everything after a recovery that failed.
    let unrecovered = load.recoveries.iter().filter(|heal| heal.missed()).map(|heal| heal.healed_ns).min();
    let period = load.period.start..unrecovered.unwrap_or(u64::MAX).min(load.period.end);
    // Throttling that the user asked the bundled store for is like a fault.
    let capacity = test.options.get("set").and_then(|settings| settings.get("capacity"));
    let is_limited = capacity.is_some_and(|capacity| capacity != "off");
    let counts = |request: &&Request| {
        let is_ordinary = request.origin == Origin::Client && !request.is_noisy;
        let is_explained = load.overlaps_fault(request) || (is_limited && request.is_throttled);
        is_ordinary && period.contains(&request.sent_ns) && !is_explained
    };
    let counted = load.requests.iter().filter(counts);
    let requests = counted.clone().count() as u64;
    let mut unserved: BTreeMap<_, u64> = BTreeMap::new();
    for request in counted.filter(|request| !request.is_served) {
        *unserved.entry((request.sent_ns, load.kinds[request.kind])).or_default() += 1;
    }
    let failed: u64 = unserved.values().sum();
    if !FailedRequests::are_many(failed, requests)
        || (failed < FAILED_MIN_AMID_FAULTS && !load.fault_windows.is_empty())
    {
        return None;
    }
    // A request has the time and the kind of its first operation.
    let mut errors: BTreeMap<&str, u64> = BTreeMap::new();
    for op in operations.iter().filter(|op| is_request(op) && !is_available(op)) {
        if let Some(left) = unserved.get_mut(&(op.start_ns(), op.f())).filter(|left| **left > 0) {
            *left -= 1;
            *errors.entry(cause(op)).or_default() += 1;
        }
    }
    let protocol_errors =
        errors.iter().filter(|(error, _)| ErrorClass::of(error).is_protocol_error()).map(|(_, n)| n).sum();
    let (error, with_error) = errors.into_iter().min_by_key(|&(_, count)| Reverse(count))?;
    Some(FailedRequests { requests, failed, error: clipped(error), with_error, protocol_errors })
}

/// A corrupted node may refuse to serve for the rest of the run, so that fault explains its failures from then on.
fn without_failures_of_corrupted_nodes<'o, 'h>(
    operations: &'o [Operation<'h>],
    plan: Option<&PlanFile>,
) -> Cow<'o, [Operation<'h>]> {
    let faults = plan
        .iter()
        .flat_map(|plan| &plan.faults)
        .filter(|fault| fault.fault == "corrupt" && fault.outcome == Some(FaultOutcome::Installed));
    let corruptions: Vec<_> =
        faults.filter_map(|fault| Some((fault.window(u64::MAX)?.0, &fault.targets))).collect();
    if corruptions.is_empty() {
        return Cow::Borrowed(operations);
    }
    let is_explained = |op: &Operation<'_>| {
        let mut earlier = corruptions.iter().filter(|(since, _)| *since <= op.start_ns());
        !is_available(op)
            && !ErrorClass::of(cause(op)).is_protocol_error()
            && earlier.any(|(_, nodes)| nodes.iter().any(|node| op.node() == Some(node)))
    };
    operations.iter().filter(|op| !is_explained(op)).copied().collect()
}

/// The error's name, or for a throttled transaction its reason: conflicts are cancelled under the same name.
fn cause<'h>(op: &Operation<'h>) -> &'h str {
    let name = op.completion.and_then(Event::error_name).unwrap_or("unknown");
    let words = op.error().and_then(Value::as_array).filter(|_| name == "TransactionCanceledException");
    let mut reasons = words.into_iter().flatten().filter_map(Value::as_str);
    reasons.find(|reason| ErrorClass::of(reason).is_throttling()).unwrap_or(name)
}
