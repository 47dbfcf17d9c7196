//! Options of `growler test` and `growler check` that add requirements beyond the consistency model.

use std::time::Duration;

use clap::Args;
use growler_checker::promise::{EVENTUAL, can_be_stale};
use growler_results::files::test_file::TestFile;

use super::values::{a_share, duration};

/// The name of `--ordered-writes`, under which `test.json` also records a default that implies it.
pub(crate) const ORDERED_WRITES: &str = "ordered-writes";

/// Bounds that a run must keep.
#[derive(Debug, Clone, Copy, Default, PartialEq, Args, serde::Serialize)]
pub(crate) struct Bounds {
    /// Fail if a read misses a write acknowledged more than this long before it
    ///
    /// For example `500ms`. Applies to the consistency models eventual, sessions and causal, and to global
    /// index lag in the `index` workload. Without it, staleness is only measured.
    #[arg(long, visible_alias = "max-index-lag", value_parser = duration, value_name = "TIME", hide_short_help = true)]
    pub(crate) max_staleness: Option<Duration>,

    /// Require that a write supersedes those that completed before it began
    ///
    /// Applies to the consistency models eventual, sessions and causal, which let a store order writes by any rule: see
    /// docs/guides/convergence.md. It is implied if one of them is the default model of a DynamoDB endpoint.
    #[arg(long, hide_short_help = true)]
    pub(crate) ordered_writes: bool,

    /// Fraction of writes (0 to 1) that each side of a partition must serve
    ///
    /// Applies to sides with enough nodes, once the store has had time to detect the partition.
    #[arg(long, value_parser = a_share, value_name = "FRACTION", hide_short_help = true)]
    pub(crate) min_availability: Option<f64>,

    /// Fail if an item vanishes from a single page of a local index while its index key changes [default: warn]
    #[arg(long, hide_short_help = true)]
    pub(crate) strict_indexes: bool,
}

pub(super) const NEEDS_SERVING_NODES: &str =
    "--min-availability needs nodes that each serve clients; use --slo with `availability` instead";

/// Whether a recorded run had `--ordered-writes`. None if the option is absent from its record.
pub(super) fn recorded_ordered_writes(test: &TestFile) -> Option<bool> {
    test.options.get(ORDERED_WRITES)?.as_bool()
}

impl Bounds {
    /// Rejects `--min-availability` for a recorded run with `leader-only` or a shared endpoint. Its deliberate requests
    /// to followers would count as failures, and a shared endpoint is on neither side of a partition.
    pub(crate) fn check_route(self, test: Option<&TestFile>) -> anyhow::Result<()> {
        let pacing = test.and_then(|test| test.pacing.as_ref());
        let has_route =
            pacing.is_some_and(|pacing| pacing.has_shared_endpoint || !pacing.deliberate_clients.is_empty());
        anyhow::ensure!(!has_route || self.min_availability.is_none(), NEEDS_SERVING_NODES);
        Ok(())
    }

    /// Fills in the bounds that were not given from those of a recorded run.
    pub(crate) fn or_recorded(self, test: &TestFile) -> Self {
        let time = |name: &str| duration(test.options.get(name)?.as_str()?).ok();
        let share = |name: &str| test.options.get(name)?.as_f64();
        Self {
            max_staleness: self.max_staleness.or_else(|| time("max-staleness")),
            ordered_writes: self.ordered_writes || recorded_ordered_writes(test) == Some(true),
            min_availability: self.min_availability.or_else(|| share("min-availability")),
            strict_indexes: self.strict_indexes
                || test.options.get("strict-indexes").is_some_and(|on| on == true),
        }
    }

    /// Checks that `--max-staleness` applies to this data model and consistency model. `lags` means that some reads,
    /// such as those of a global index, may be stale under any consistency model.
    pub(crate) fn check(self, model: &str, promise: &str, lags: bool) -> anyhow::Result<()> {
        if self.max_staleness.is_some() && !can_be_stale(model) {
            let instead = match model {
                "global-table" => "; --max-lag bounds replication",
                "restore" => "; --restore-tolerance bounds a restore",
                _ => "; the set-full check reports how long each element was missing",
            };
            anyhow::bail!(
                "--max-staleness: staleness is not defined for a {model}{instead}. Omit the option, or use another workload"
            );
        }
        if self.max_staleness.is_some() && !lags && !EVENTUAL.contains(&promise) {
            anyhow::bail!(
                "--max-staleness is a bound for reads that may be stale, and `{promise}` allows none: leave it \
                 out, or use --promise eventual, or --workload index"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_through_one_endpoint_cannot_be_checked_for_a_floor() {
        for is_shared in [false, true] {
            let mut test = TestFile::default();
            test.pacing.get_or_insert_default().has_shared_endpoint = is_shared;

            let floor = Bounds { min_availability: Some(0.9), ..Bounds::default() };
            assert_eq!(floor.check_route(Some(&test)).is_err(), is_shared);
            assert!(Bounds::default().check_route(Some(&test)).is_ok());
        }
    }

    #[test]
    fn a_bound_on_staleness_needs_reads_that_may_be_stale() {
        let bounds = Bounds { max_staleness: Some(Duration::from_secs(1)), ..Bounds::default() };
        assert!(bounds.check("register", "eventual", false).is_ok());
        let error = bounds.check("register", "linearizable", false).expect_err("no such reads").to_string();
        assert!(error.contains("--promise eventual"), "{error}");
        assert!(bounds.check("register", "linearizable", true).is_ok());
        let error = bounds.check("set", "eventual", false).expect_err("no order of reads").to_string();
        assert!(error.contains("set-full"), "{error}");
    }
}
