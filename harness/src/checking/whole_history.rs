//! Which workloads need their whole history in memory for a verdict.
//!
//! A long history of any other workload can be checked in *batches*, each of which holds some of its keys. `promise` is the
//! consistency model, and `Terms` are the further assumptions and bounds of the checks.

use growler_checker::evaluation::batches::Divisibility;
use growler_checker::promise::{Terms, checks_on_terms};
use growler_workloads::descriptor::Descriptor;

/// Whether a verdict needs the whole history at once, so that it cannot be checked in batches. A custom model never
/// does: it has no built-in checks, and its objects are independent.
pub(crate) fn needs_whole_history(workload: &Descriptor, promise: &str, terms: &Terms) -> bool {
    // The check takes one log at a time, but the few logs are used for the whole run, so each grows with it.
    if workload.model == "log" {
        return true;
    }
    if workload.dynamodb.is_some_and(|workload| workload.footprint.has_checks_across_keys) {
        return true;
    }

    let checks = checks_on_terms(workload.model, promise, terms).unwrap_or_default();
    let divisibility = Divisibility::of(&checks, workload.model, None);
    divisibility.for_verdict(workload.model, promise) != Divisibility::Full
}
