//! The faults and the load of a run, in time.
//!
//! The *period* of a fault includes the faults that overlap it, and the recovery.

use std::ops::Range;

use growler_plan::{Plan, TOLD};

/// A fault's period begins this much early, since it can undo the last writes before it.
const LEAD_NS: u64 = 100_000_000;

/// A fault takes effect before it is confirmed, on a busy machine by up to this long. Any longer delay is a wait for its moment.
const CONFIRMATION_NS: u64 = 1_000_000_000;

/// How long after a fault its period lasts, unless the next one begins.
const RECOVERY_NS: u64 = 1_000_000_000;

/// The start of one in so many operations is kept, to tell how much of the load lies before a finding.
const SAMPLE_EVERY: u64 = 10;

/// The period of one or more faults.
pub(super) struct Period {
    pub(super) start: u64,
    pub(super) end: u64,
    /// Whether one of them restarts a node, or changes its data.
    pub(super) has_crash: bool,
}

/// The faults and the load of a run.
pub(super) struct Timeline {
    /// The periods of the faults, in order.
    pub(super) faults: Vec<Period>,
    /// The starts of those with a crash.
    crashes: Vec<u64>,
    /// The load without faults, and that with them.
    pub(super) loads: [Load; 2],
    /// Whether some response of the load was found to be stale.
    pub(super) has_stale_load: bool,
}

/// Operations that succeeded.
#[derive(Default)]
pub(super) struct Load {
    pub(super) operations: u64,
    /// Some of their starts, in order.
    samples: Vec<u64>,
}

impl Load {
    /// The share of the operations that began before this time.
    pub(super) fn share_before(&self, ns: u64) -> f64 {
        self.samples.partition_point(|start| *start < ns) as f64 / self.samples.len().max(1) as f64
    }
}

impl Timeline {
    /// `load` passes the start of each operation that succeeded to its argument.
    pub(super) fn new(faults: Vec<Period>, load: impl FnOnce(&mut dyn FnMut(u64))) -> Self {
        let crashes = faults.iter().filter(|fault| fault.has_crash).map(|fault| fault.start).collect();
        let mut timeline = Self { faults, crashes, loads: Default::default(), has_stale_load: false };
        load(&mut |start_ns| {
            let load = &mut timeline.loads[timeline.part_of(start_ns, start_ns)];
            load.samples.extend(load.operations.is_multiple_of(SAMPLE_EVERY).then_some(start_ns));
            load.operations += 1;
        });
        timeline.loads.iter_mut().for_each(|load| load.samples.sort_unstable());
        timeline
    }

    /// The share of the whole load that began before this time.
    pub(super) fn share_before(&self, ns: u64) -> f64 {
        self.share(|load| load.share_before(ns))
    }

    /// The share of the periods with a crash that began before this time.
    pub(super) fn share_of_crashes_before(&self, ns: u64) -> f64 {
        self.crashes.partition_point(|start| *start < ns) as f64 / self.crashes.len().max(1) as f64
    }

    /// Of the load before `end_ns`, the share that began at most this far from the start of a fault.
    pub(super) fn share_near_faults(&self, distance_ns: u64, end_ns: u64) -> f64 {
        let is_near = |start: &&u64| **start < end_ns && self.distance_to_fault(**start) <= distance_ns;
        let near = self.share(|load| {
            load.samples.iter().filter(is_near).count() as f64 / load.samples.len().max(1) as f64
        });
        // Without samples this is NaN, for which `min` returns 1.
        (near / self.share_before(end_ns)).min(1.0)
    }

    fn share(&self, of_load: impl Fn(&Load) -> f64) -> f64 {
        let operations = self.loads.iter().map(|load| of_load(load) * load.operations as f64);
        operations.sum::<f64>() / self.loads.iter().map(|load| load.operations).sum::<u64>().max(1) as f64
    }

    /// How far this time is from the nearest start of a fault's period.
    pub(super) fn distance_to_fault(&self, ns: u64) -> u64 {
        let next = self.faults.partition_point(|fault| fault.start < ns);
        let around = self.faults[next.saturating_sub(1)..].iter().take(2);
        around.map(|fault| fault.start.abs_diff(ns)).min().unwrap_or(u64::MAX)
    }

    /// The positions of the faults whose periods overlap this time.
    pub(super) fn faults_in(&self, from_ns: u64, to_ns: u64) -> Range<usize> {
        let first = self.faults.partition_point(|fault| fault.end <= from_ns);
        first..self.faults.partition_point(|fault| fault.start <= to_ns)
    }

    /// The position in `loads` for this time: 1 if it overlaps the period of a fault.
    pub(super) fn part_of(&self, from_ns: u64, to_ns: u64) -> usize {
        usize::from(!self.faults_in(from_ns, to_ns).is_empty())
    }
}

/// The periods of the faults, in order. Those that overlap are one.
pub(super) fn fault_periods(plan: &Plan) -> Vec<Period> {
    let faults = plan.faults.iter().filter(|fault| fault.fault != TOLD);
    let mut periods = Vec::from_iter(faults.filter_map(|fault| {
        let (confirmed, healed) = fault.window(u64::MAX)?;
        let ordered = fault.planned.map_or(confirmed, |[start, _]| start);
        let start = ordered.clamp(confirmed.saturating_sub(CONFIRMATION_NS), confirmed);
        Some(Period {
            start: start.saturating_sub(LEAD_NS),
            end: healed,
            has_crash: fault.facts().outlasts_heal,
        })
    }));
    periods.sort_unstable_by_key(|period| period.start);
    periods.dedup_by(|next, last| {
        let overlaps = next.start <= last.end;
        if overlaps {
            (last.end, last.has_crash) = (last.end.max(next.end), last.has_crash || next.has_crash);
        }
        overlaps
    });

    let mut next = u64::MAX;
    for period in periods.iter_mut().rev() {
        (period.end, next) = (period.end.saturating_add(RECOVERY_NS).min(next), period.start);
    }
    periods
}

#[cfg(test)]
pub(super) mod tests {
    use growler_plan::FaultEntry;

    use super::*;

    pub(in super::super) const SECOND: u64 = 1_000_000_000;

    /// A run of 30 s with 200 operations a second. A crash or another fault lasts for a second from each of these seconds.
    pub(in super::super) fn timeline(crashes: &[u64], others: &[u64]) -> Timeline {
        let period = |second| Period {
            start: second * SECOND,
            end: (second + 1) * SECOND,
            has_crash: crashes.contains(&second),
        };
        let faults = (0..30).filter(|second| crashes.contains(second) || others.contains(second)).map(period);
        Timeline::new(faults.collect(), |add| (0..6_000).for_each(|nth| add(nth * SECOND / 200)))
    }

    #[test]
    fn the_period_of_a_fault_begins_before_its_confirmation() {
        let tenth = SECOND / 10;
        for (what, ordered, expected) in
            [("at once", 60, 59), ("confirmed late", 54, 53), ("waited for its moment", 20, 49)]
        {
            let fault = FaultEntry {
                planned: Some([ordered * tenth, 7 * SECOND]),
                actual: Some((6 * SECOND, Some(7 * SECOND))),
                ..FaultEntry::default()
            };
            let periods = fault_periods(&Plan { faults: vec![fault], ..Plan::default() });
            assert_eq!((periods.len(), periods[0].start), (1, expected * tenth), "{what}");
        }
    }
}
