//! How long the replicas of a run took to agree.

use serde_json::Value;

/// An upper bound in nanoseconds, from the last write or heal of the whole history. `stat` looks up a stat of the check
/// `convergence`. None if no key converged, and for the results of earlier releases.
pub(crate) fn time_to_converge_ns<'v>(stat: impl Fn(&str) -> Option<&'v Value>) -> Option<u64> {
    let agreed = stat("agreed_at_ns")?.as_u64()?;
    let quiet = stat("quiet_at_ns")?.as_u64()?;
    Some(agreed.saturating_sub(quiet))
}
