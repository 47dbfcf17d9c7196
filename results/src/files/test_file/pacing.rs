//! How growler paced the load, as `test.json` records it.

use std::collections::BTreeMap;

use growler_checker::collections::collect_tree::CollectTree;
use serde::{Deserialize, Serialize};

use crate::series::percentile;
use crate::verdict::figures::Metric;

/// Facts about the load that are not in the history: growler's own delays, arrivals that were never sent, and the numbering of
/// clients. An arrival is a request that `--rate` schedules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Pacing {
    /// How late growler's periodic timer fired, ns, by percentile: `p50` to `max`.
    delays_ns: BTreeMap<String, u64>,
    /// The approximate number of arrivals that were waiting for a free client at the end.
    pub backlog: u64,
    /// How long the oldest arrival in the backlog had waited, ns.
    pub backlog_age_ns: u64,
    /// The number of arrivals for which the workload had no operation ready.
    pub skipped: u64,
    /// The approximate number of arrivals that were dropped because they were still waiting when a surge ended.
    pub shed: u64,
    /// Like `delays_ns`, but only outside surges. Absent if there was no surge.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    calm_delays_ns: BTreeMap<String, u64>,
    /// The number of the first read-only client. It and all later clients are excluded from the performance figures. Absent if
    /// there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_reader: Option<u64>,
    /// With `leader-only`, the ranges of client numbers that send to a fixed node even if it is not the leader. They are excluded
    /// from the performance figures. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deliberate_clients: Vec<std::ops::Range<u64>>,
    /// True if clients used a cluster's top-level `endpoint`, and otherwise absent. An operation's `node` then names the link to
    /// that endpoint, not a node.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_shared_endpoint: bool,
    /// The amount by which a client's number grows with each new session. Absent if the client reports no sessions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session_step: Option<u64>,
}

impl Pacing {
    /// Creates a `Pacing` with only the percentiles of these delays of growler's periodic timer, ns.
    #[must_use]
    pub fn with_delays(mut delays_ns: Vec<u64>) -> Self {
        delays_ns.sort_unstable();
        let rank =
            |metric: &Metric| Some((metric.name().to_owned(), percentile(&delays_ns, metric.permille()?)?));
        Self { delays_ns: Metric::ALL.iter().filter_map(rank).collect_tree(), ..Self::default() }
    }

    /// Adds the percentiles of `delays_ns`, the timer delays that were measured outside load surges.
    #[must_use]
    pub fn with_calm_delays(self, delays_ns: Vec<u64>) -> Self {
        Self { calm_delays_ns: Self::with_delays(delays_ns).delays_ns, ..self }
    }

    /// A `Pacing` with only the timer delays, which hold for every workload of a run.
    #[must_use]
    pub fn only_delays(&self) -> Self {
        Self { delays_ns: self.delays_ns.clone(), ..Self::default() }
    }

    /// A `Pacing` with only the timer delays outside load surges, or all delays if those were not recorded. Growler is expected
    /// to run late during a surge.
    pub(crate) fn outside_surges(&self) -> Self {
        let delays_ns = if self.calm_delays_ns.is_empty() { &self.delays_ns } else { &self.calm_delays_ns };
        Self { delays_ns: delays_ns.clone(), ..Self::default() }
    }

    /// The timer's delay at the percentile of a latency metric; 0 for other metrics.
    pub(crate) fn delay_ns(&self, metric: Metric) -> u64 {
        self.delays_ns.get(metric.name()).copied().unwrap_or(0)
    }
}
