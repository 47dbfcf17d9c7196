//! The guarantees that the workload `restore` checks a restored table against.
//!
//! The *tolerance* is how far the state of a restored table may be from the time that it should show.
//!
//! The default `--restore-tolerance` of an endpoint is what AWS documents, so declare a stricter one if your server
//! keeps it. `--time` must be at least twice the tolerance plus 4 s. Clock skew adds to the tolerance, so a run with
//! `clock` needs several minutes.

use std::time::Duration;

use anyhow::ensure;
use growler_workloads::descriptor::Descriptor;

use super::options::TestOptions;
use super::target::Target;

/// The default of `--restore-tolerance`, except on the bundled store. AWS documents that a backup is consistent to within a
/// minute.
const TOLERANCE: Duration = Duration::from_secs(60);

/// The default of `--restore-tolerance` on the bundled store. That store is exact, so this only covers rounding, and the
/// conversion from the run's clock to wall time.
const BUNDLED_TOLERANCE: Duration = Duration::from_millis(100);

/// The guarantees of a restore.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Restores {
    /// How far a restored item's state may be from the requested time, if no fault moves a clock.
    pub(crate) tolerance: Duration,
    /// Whether a restore must contain each transaction entirely or not at all.
    pub(crate) transactions: bool,
}

impl Restores {
    pub(crate) fn default_tolerance(is_bundled: bool) -> Duration {
        if is_bundled { BUNDLED_TOLERANCE } else { TOLERANCE }
    }

    /// Fills in the defaults; the bundled store must always restore transactions whole. For a workload that needs backups, fails
    /// if the store has cells (groups of nodes with their own tables), if there are fewer than two clients, or if `--time` is too
    /// short.
    pub(super) fn resolve(
        options: &TestOptions,
        workload: &Descriptor,
        target: &Target,
    ) -> anyhow::Result<Self> {
        let store = target.store();
        let tolerance = options.restore_tolerance.unwrap_or(Self::default_tolerance(store.is_some()));
        if workload.needs_archive() {
            let (name, time, needed) =
                (workload.name, options.time_or_default(), workload.min_duration(tolerance));
            ensure!(
                store.is_none_or(|store| store.topology.cells.is_none()),
                "--cells: a store with cells makes no backups, which the {name} workload needs"
            );
            ensure!(
                options.concurrency_or_default() >= 2,
                "--concurrency: the {name} workload needs two clients, so that one writes while the other restores"
            );
            ensure!(
                time >= needed,
                "--time {time:?}: with a tolerance of {tolerance:?}, the {name} workload needs at least {needed:?}; \
                 raise --time, or lower --restore-tolerance"
            );
        }
        Ok(Self { tolerance, transactions: options.restore_transactions || store.is_some() })
    }
}
