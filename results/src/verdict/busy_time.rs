//! The time in which processes outside a run took much of the CPU (`docs/guides/performance.md#busy-machines`).
//!
//! The machine is *busy* while they take at least a quarter of the CPU that growler may use, and less than half of it (and
//! less than two cores) is idle. This applies to the cores, and to the quota of growler's container. Time that a hypervisor
//! takes counts too. `test.json` stores the busy periods, so `growler check` comes to the same verdict.
//!
//! Only timeouts and retryable errors come from slowness: failed connections, 5xx, throttling and conflicts. If requests
//! keep failing with another error, the verdict is `unknown`, and quotes it. A missing table is never excused.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::text::words::duration;

/// A period in which the run competed with other processes for the CPU.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct BusyPeriod {
    /// Its start, ns since the run began.
    pub start_ns: u64,
    /// Its end, ns since the run began.
    pub end_ns: u64,
    /// The CPU time that the other processes took in this period, in ns, averaged over the cores.
    pub taken_ns: u64,
}

/// The time that other processes affected: each busy period, followed by an equally long time for queues to drain.
#[derive(Debug, Clone, Default)]
pub(crate) struct BusyTime {
    periods: Vec<BusyPeriod>,
    /// The affected time as disjoint, sorted pairs of start and end, ns.
    pub(crate) windows: Vec<(u64, u64)>,
}

impl BusyTime {
    pub(crate) fn new(mut periods: Vec<BusyPeriod>) -> Self {
        periods.retain(|period| period.start_ns < period.end_ns);
        periods.sort_unstable_by_key(|period| period.start_ns);
        let mut windows: Vec<(u64, u64)> = Vec::new();
        for &BusyPeriod { start_ns, end_ns, .. } in &periods {
            let drained_ns = end_ns.saturating_add(end_ns - start_ns);
            match windows.last_mut() {
                Some((_, to)) if start_ns <= *to => *to = drained_ns.max(*to),
                _ => windows.push((start_ns, drained_ns)),
            }
        }
        Self { periods, windows }
    }

    /// How much of `period` other processes affected, ns. That includes the time for queues to drain after the machine was busy.
    pub(crate) fn within(&self, period: &Range<u64>) -> u64 {
        self.windows.iter().map(|&(from, to)| to.min(period.end).saturating_sub(from.max(period.start))).sum()
    }

    /// Whether other processes affected at least half of `period`. False if it is empty.
    pub(crate) fn dominates(&self, period: &Range<u64>) -> bool {
        !period.is_empty() && self.within(period) >= (period.end - period.start).div_ceil(2)
    }

    /// A clause that says how much CPU the other processes took. `None` if the machine was never busy.
    pub(crate) fn describe(&self) -> Option<String> {
        let sum = |part: fn(&BusyPeriod) -> u64| self.periods.iter().map(part).reduce(u64::saturating_add);
        let (taken_ns, length_ns) = (sum(|p| p.taken_ns)?, sum(|p| p.end_ns - p.start_ns)?);
        Some(format!(
            "the machine was busy: processes outside the run took {:.0} % of the CPU for {}",
            100.0 * taken_ns.min(length_ns) as f64 / length_ns as f64,
            duration(length_ns)
        ))
    }

    /// The earliest time, ns, at which a request that was served at `served_ns` might have been served on an idle machine:
    /// `served_ns` minus the time that other processes affected since `allowed.start`.
    ///
    /// `allowed` runs from the start of the wait to its deadline. A request that was never served counts as served at the
    /// deadline if at least half of `allowed` was affected, and otherwise gives `None`.
    pub(crate) fn served_at_best(&self, allowed: &Range<u64>, served_ns: Option<u64>) -> Option<u64> {
        let at = served_ns.or(self.dominates(allowed).then_some(allowed.end))?;
        Some(at - self.within(&(allowed.start..at)))
    }

    /// Whether a request that was served late, at `served_ns`, or never, might have been served within `allowed` on an idle
    /// machine. False if other processes affected none of `allowed`.
    pub(super) fn explains(&self, allowed: &Range<u64>, served_ns: Option<u64>) -> bool {
        self.within(allowed) > 0
            && self.served_at_best(allowed, served_ns).is_some_and(|at| at <= allowed.end)
    }
}
