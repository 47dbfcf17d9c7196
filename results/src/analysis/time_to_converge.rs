//! How long the replicas of a run took to agree.

use growler_checker::verdict::stats::Stat;
use serde_json::Value;

/// An upper bound on the time from the history's last write or heal until the replicas agreed. `stat` looks up a stat of the
/// check `convergence`. `None` if no key converged, or the results lack the figure.
pub(crate) fn time_to_converge_ns<'v>(stat: impl Fn(Stat) -> Option<&'v Value>) -> Option<u64> {
    let agreed = stat(Stat::AGREED_AT_NS)?.as_u64()?;
    let quiet = stat(Stat::QUIET_AT_NS)?.as_u64()?;
    Some(agreed.saturating_sub(quiet))
}
