//! The runs of an audit that pursue goals under scenarios, as `growler test` does, and how long each may last.

use std::time::Duration;

use growler_results::baseline::Planner;
use growler_results::files::baseline_file::BaselineFile;
use growler_workloads::audit::Guarantee;

use crate::spec::LONGEST;

/// Between them, they find the bugs of replication, conditions and transactions that need a particular fault.
const WORKLOADS: [&str; 5] = ["register", "cas-register", "list-append", "bank", "set"];

/// The longest audit with such runs.
const AUDIT_MAX: Duration = Duration::from_secs(15 * 60);

/// What a run takes beside its load and its checks: the start of the cluster, the last recovery and the final reads.
const OVERHEAD: Duration = Duration::from_secs(10);

pub(super) fn can_pursue(guarantee: &Guarantee) -> bool {
    WORKLOADS.contains(&guarantee.workload)
}

/// Whether a baseline ties a workload that could pursue goals to timed faults.
pub(crate) fn keeps_timed_faults(baseline: &BaselineFile) -> bool {
    let is_timed = |workload: &&str| {
        baseline.workloads.get(*workload).is_some_and(|record| record.planner == Some(Planner::Random))
    };
    baseline.is_older() || WORKLOADS.iter().any(is_timed)
}

/// The runs that share an audit's time.
pub(super) struct Runs {
    /// How many pursue goals.
    pub(super) long: u32,
    /// How many others run beside them.
    pub(super) short: u32,
    /// Whether one more follows them all.
    pub(super) has_last: bool,
    /// The load and the checks of each run that pursues no goals.
    pub(super) short_time: Duration,
    pub(super) parallel: u32,
}

impl Runs {
    /// The longest load of a run with goals.
    pub(super) fn longest_load(&self) -> Duration {
        let short_run = self.short_time + OVERHEAD;
        let shared = AUDIT_MAX.saturating_sub(short_run * u32::from(self.has_last));

        let equal_share = (shared * self.parallel).saturating_sub(short_run * self.short) / self.long;
        let one_round = shared / self.long.div_ceil(self.parallel);
        let long_run = equal_share.min(one_round).saturating_sub(OVERHEAD);

        // The checks may take a third as long as the load.
        Duration::from_secs(long_run.as_secs() * 3 / 4).min(LONGEST)
    }
}

/// The sentence that tells the user how long the audit takes.
pub(super) fn announcement(workloads: &[&str], longest_load: Duration, runs_all_cases: bool) -> String {
    let minutes = AUDIT_MAX.as_secs() / 60;
    let workloads = workloads.join(", ");
    let cases = if runs_all_cases { ", plus the time for the cases of `api`" } else { "" };
    format!(
        "the audit takes at most {minutes} minutes{cases}; these run under scenarios until their goals are met, for up to \
         {longest_load:?} each: {workloads}"
    )
}
