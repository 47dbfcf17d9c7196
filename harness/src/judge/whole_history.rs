//! Which workloads need their whole history in memory for a verdict.

use growler_checker::internal::batches::Divisibility;
use growler_checker::promise::{Terms, checks_on_terms};
use growler_workloads::internal::descriptor;
use growler_workloads::workload::Description;

/// A custom model has no built-in checks, and its objects are independent.
pub(crate) fn needs_whole_history(workload: &Description, promise: &str, terms: &Terms) -> bool {
    // Its check takes one log at a time, but the few logs never retire.
    if workload.model == "log" {
        return true;
    }
    if descriptor(workload.name).is_some_and(|workload| workload.footprint.has_checks_across_keys) {
        return true;
    }

    let checks = checks_on_terms(workload.model, promise, terms).unwrap_or_default();
    let divisibility = Divisibility::of(&checks, workload.model, None);
    divisibility.for_verdict(workload.model, promise) != Divisibility::Full
}
