//! Options of `growler test` that say how long tables, streams, indexes and expiry are waited for.

use std::time::Duration;

use clap::Args;
use growler_workloads::tables::TABLE_WAIT;
use growler_workloads::workload::{Deadline, Shape};
use serde::Serialize;

use super::values::duration;

/// The default of `--table-wait` for a system that growler starts.
const OWN_TABLE_WAIT: Duration = Duration::from_secs(30);

const CATCH_UP: Duration = Duration::from_secs(120);

/// The default of `--table-wait`, for the help and the audit.
pub(crate) const TABLE_WAIT_DEFAULT: &str = "10m, or 30s for a system that growler starts";

/// The default of `--catch-up`, for the help and the audit.
pub(crate) const CATCH_UP_DEFAULT: &str = "2m, or --max-lag";

/// The default of `--ttl-wait`, for the help and the audit.
pub(crate) const TTL_WAIT_DEFAULT: &str = "150s";

const TTL_WAIT_HELP: &str =
    "Wait this long, before the load of `ttl`, for the server to delete an expired item";
const TABLE_WAIT_HELP: &str = "Wait this long for a table to become active, and again to become deletable";
const CATCH_UP_HELP: &str =
    "Wait this long after the last write for a stream, global index or region to catch up";

/// The waits as they were written.
#[derive(Debug, Clone, Copy, Default, Args, Serialize)]
pub(crate) struct Waits {
    #[arg(help = TABLE_WAIT_HELP, long_help = format!("{TABLE_WAIT_HELP}\n\n[default: {TABLE_WAIT_DEFAULT}]"))]
    #[arg(long, value_parser = duration, value_name = "TIME", hide_short_help = true)]
    table_wait: Option<Duration>,

    #[arg(help = CATCH_UP_HELP, long_help = format!(
        "{CATCH_UP_HELP}\n\nIf it has not, the verdict is `unknown`. The wait ends sooner at --max-lag. \
         [default: {CATCH_UP_DEFAULT}]"
    ))]
    #[arg(long, value_parser = duration, value_name = "TIME", hide_short_help = true)]
    catch_up: Option<Duration>,

    /// Fail if a stream, global index or region has not caught up this long after the last write
    ///
    /// [default: --max-staleness if given; otherwise --recovery for the bundled store, the same but at least
    /// 30s for a cluster that growler starts, and no bound for other targets]
    #[arg(long, value_parser = duration, value_name = "TIME", hide_short_help = true)]
    max_lag: Option<Duration>,

    #[arg(help = TTL_WAIT_HELP, long_help = format!(
        "{TTL_WAIT_HELP}\n\nIf it has not, the workload cannot be tested. [default: {TTL_WAIT_DEFAULT}]"
    ))]
    #[arg(long, value_parser = duration, value_name = "TIME", hide_short_help = true)]
    ttl_wait: Option<Duration>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadlines {
    /// For the creation of a table, and for its deletion.
    pub(crate) tables: Duration,
    /// For a stream or global index.
    pub(crate) catch_up: Deadline,
    /// For the deletion of an expired item.
    pub(crate) ttl: Duration,
}

impl Waits {
    /// Resolves the waits. `own_bound` is the default of `--max-lag`, which only a system that growler starts has; its presence
    /// also selects the shorter default table wait. The lag bound is `--max-lag`, else `max_staleness`, else `own_bound`. If
    /// there is none, or `--catch-up` is shorter, the catch-up deadline only ends the wait, and missing it is no violation.
    pub(crate) fn resolve(self, own_bound: Option<Duration>, max_staleness: Option<Duration>) -> Deadlines {
        let catch_up = match self.max_lag.or(max_staleness).or(own_bound) {
            Some(bound) if self.catch_up.is_none_or(|wait| wait >= bound) => Deadline::bound(bound),
            _ => Deadline::unbounded(self.catch_up.unwrap_or(CATCH_UP)),
        };
        Deadlines {
            tables: self.table_wait.unwrap_or(own_bound.map_or(TABLE_WAIT, |_| OWN_TABLE_WAIT)),
            catch_up,
            ttl: self.ttl_wait.unwrap_or(Shape::default().ttl_wait),
        }
    }
}

#[cfg(test)]
mod tests {
    use growler_store::node::Style;

    use super::*;
    use crate::spec::{Endpoints, Store, Target};

    #[test]
    fn a_deadline_is_a_bound_only_if_the_user_set_one_or_growler_started_the_system() {
        let seconds = Duration::from_secs;
        let bundled = Target::Bundled(Store::new(Style::Leader, None, &[], &[]).unwrap());
        let endpoint = Target::Endpoints(Endpoints::default());
        for (target, catch_up, max_lag, max_staleness, expected) in [
            (&endpoint, None, None, None, Deadline::unbounded(seconds(120))),
            (&endpoint, Some(5), None, None, Deadline::unbounded(seconds(5))),
            (&endpoint, None, Some(300), None, Deadline::bound(seconds(300))),
            (&endpoint, Some(60), None, Some(2), Deadline::bound(seconds(2))),
            (&bundled, None, None, None, Deadline::bound(seconds(10))),
            (&bundled, Some(5), None, None, Deadline::unbounded(seconds(5))),
            (&bundled, None, Some(20), Some(2), Deadline::bound(seconds(20))),
        ] {
            let waits =
                Waits { catch_up: catch_up.map(seconds), max_lag: max_lag.map(seconds), ..Waits::default() };
            let resolved = waits.resolve(target.lag_bound(seconds(10)), max_staleness.map(seconds));
            assert_eq!(resolved.catch_up, expected, "{waits:?}");
        }
        let defaults = Waits::default().resolve(endpoint.lag_bound(seconds(10)), None);
        assert!(defaults.tables >= seconds(500));
        assert_eq!(defaults.ttl, duration(TTL_WAIT_DEFAULT).unwrap());
    }
}
