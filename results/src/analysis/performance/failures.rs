//! The requests that failed although no fault was active.
//!
//! Failures are reported if over 5 % of the requests failed, and at least five. The run is vacuous if over half failed, or if an
//! external client broke the protocol on over 5 %. That does not apply with `--expect`, or after a `metastable-failure` or
//! `not-recovered`.
//!
//! Failed conditions, conflicts and busy locks are not failures, nor is the throttling that `--set capacity=` asks for. A
//! node's failures after a corruption that took effect are left out, since it may refuse to serve.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use growler_checker::dynamodb::error_class::ErrorClass;
use growler_plan::{FaultOutcome, Plan};

use super::requests::{Load, Origin, Request};
use crate::files::test_file::TestFile;
use crate::history::long::Operations;
use crate::text::words::clipped;
use crate::verdict::{FailedRequests, RunEnd};

/// The minimum number of failures that is reported in a run with faults. It is higher because a recovery ends when the probes
/// succeed, which may be just before all clients do.
const FAILED_MIN_AMID_FAULTS: u64 = 20;

/// Counts the main phase's failed requests that no fault explains, and names their most frequent error. `None` if they are too
/// few to report, if no load ran, or if the run had faults but `plan` is missing.
pub(crate) fn failed_requests(
    operations: Operations<'_>,
    test: &TestFile,
    end: &RunEnd,
    plan: Option<&Plan>,
) -> Option<FailedRequests> {
    // Without its plan, the times of a run's faults are unknown.
    if !end.coverage.faults.is_empty() && plan.is_none() {
        return None;
    }

    let load = Load::of(operations, Some(test), plan)?;
    // A fault explains everything after a recovery that failed.
    let unrecovered = load.recoveries.iter().filter(|heal| heal.missed()).map(|heal| heal.healed_ns).min();
    let period = load.period.start..unrecovered.unwrap_or(u64::MAX).min(load.period.end);
    // Throttling that the user configured in the bundled store is expected, like the effect of a fault.
    let capacity = test.options.get("set").and_then(|settings| settings.get("capacity"));
    let is_limited = capacity.is_some_and(|capacity| capacity != "off");
    let counts = |request: &Request| {
        let is_ordinary = request.origin == Origin::Client && !request.is_noisy;
        let is_explained = load.overlaps_fault(request) || (is_limited && request.is_throttled);
        is_ordinary && period.contains(&request.sent_ns) && !is_explained
    };
    let label = |number: u16| load.sent.labels[usize::from(number)].as_str();
    let corruptions = corruptions(plan);
    // A corrupted node may refuse to serve for the rest of the run, so that fault explains its failures from then on.
    let is_of_corrupted_node = |request: &Request| {
        let mut earlier = corruptions.iter().filter(|(since, _)| *since <= request.sent_ns);
        !request.is_served
            && earlier.any(|(_, nodes)| nodes.iter().any(|node| node == label(request.node)))
            && !ErrorClass::of(label(request.cause)).is_protocol_error()
    };

    let mut requests = 0;
    let mut errors: BTreeMap<&str, u64> = BTreeMap::new();
    let mut indeterminate: BTreeMap<&str, u64> = BTreeMap::new();
    for request in load.sent.iter().filter(|request| counts(request) && !is_of_corrupted_node(request)) {
        requests += 1;
        if !request.is_served {
            *errors.entry(label(request.cause)).or_default() += 1;
            *indeterminate.entry(label(request.cause)).or_default() += u64::from(request.is_indeterminate);
        }
    }
    let failed: u64 = errors.values().sum();
    if !FailedRequests::are_many(failed, requests)
        || (failed < FAILED_MIN_AMID_FAULTS && !load.fault_windows.is_empty())
    {
        return None;
    }
    let protocol_errors =
        errors.iter().filter(|(error, _)| ErrorClass::of(error).is_protocol_error()).map(|(_, n)| n).sum();
    let (error, with_error) = errors.into_iter().min_by_key(|&(_, count)| Reverse(count))?;
    Some(FailedRequests {
        requests,
        failed,
        error: clipped(error),
        with_error,
        indeterminate: indeterminate[error],
        protocol_errors,
    })
}

/// The start time, in ns, and the target nodes of each `corrupt` fault that took effect.
fn corruptions(plan: Option<&Plan>) -> Vec<(u64, &[String])> {
    let faults = plan
        .into_iter()
        .flat_map(|plan| &plan.faults)
        .filter(|fault| fault.fault == "corrupt" && fault.outcome == Some(FaultOutcome::Installed));
    faults.filter_map(|fault| Some((fault.window(u64::MAX)?.0, fault.targets.as_slice()))).collect()
}
