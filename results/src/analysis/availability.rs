//! Error-free seconds: the fraction of seconds in which a node or partition served every operation. The figure
//! `availability`, a fraction of requests, is in [`crate::analysis::performance`].
//!
//! A *part* is a node or a partition. Seconds are counted instead of operations, because a part that fails gets fewer requests. A
//! second is *asked* if an operation on the part began, ran or ended in it, and *refused* if one of those was not served. Seconds
//! without operations are ignored.
//!
//! A second fraction covers only the *calm* seconds, outside faults and their recoveries. It ignores operations that overlap
//! those.
//!
//! A very long run, or one with thousands of nodes, is counted in slices of several seconds: see [`SLICES_MAX`].
//!
//! If a response names no partition, as most errors do not, the operation counts for the partition of its key's other
//! operations.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::history::{Key, Operation};
use growler_checker::verdict::features::EXPIRY;
use growler_plan::Plan;
use rustc_hash::FxHashMap;

use crate::files::test_file::Timings;
use crate::history::requests::is_available;
use crate::text::words::counted_up;

const SECOND: u64 = 1_000_000_000;

/// The approximate limit on the number of time slices, summed over all nodes or over all partitions. A slice is one second long
/// unless that would exceed the limit.
const SLICES_MAX: u64 = 1 << 21;

/// The availability of nodes and partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Availability {
    /// By the node that received the request.
    pub nodes: BTreeMap<String, Part>,
    /// By partition.
    pub partitions: BTreeMap<String, Part>,
}

impl Availability {
    /// Each part with its kind and name: nodes, then partitions, with `n2` before `n10`.
    pub(crate) fn in_order(&self) -> impl Iterator<Item = (&'static str, &String, &Part)> {
        [("node", &self.nodes), ("partition", &self.partitions)].into_iter().flat_map(|(kind, parts)| {
            let mut parts: Vec<_> = parts.iter().map(|(name, part)| (kind, name, part)).collect();
            parts.index_sort_by_key(|&(_, name, _)| counted_up(name));
            parts
        })
    }
}

/// The availability of one part of the system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Part {
    /// The state of each second, from the start of the run.
    pub seconds: Vec<Second>,
    /// The length of each entry, ns. It is several seconds in a very long run.
    pub second_ns: u64,
    /// Over the whole run.
    pub overall: Share,
    /// Outside faults and the recovery after them.
    pub calm: Share,
}

/// The state of a part in one second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Second {
    /// It received no operation.
    #[default]
    Unasked,
    /// It served every operation.
    Served,
    /// It did not serve some operation.
    Refused,
}

/// Error-free seconds, out of those with operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Share {
    /// Seconds in which every operation was served.
    pub served: u64,
    /// Seconds with at least one operation.
    pub asked: u64,
}

impl Share {
    /// The fraction, from 0 to 1. `None` if there were no operations.
    #[must_use]
    pub fn value(self) -> Option<f64> {
        (self.asked > 0).then(|| self.served as f64 / self.asked as f64)
    }

    fn of(seconds: &[Second]) -> Self {
        let served = seconds.iter().filter(|s| **s == Second::Served).count() as u64;
        let refused = seconds.iter().filter(|s| **s == Second::Refused).count() as u64;
        Self { served, asked: served + refused }
    }
}

/// The periods in which a fault was active or the system was recovering from one, as disjoint, ordered `(start, end)` pairs in ns
/// since the run began. A fault that was never healed lasts until `run_ns`. If no recovery was measured, the period ends with the
/// heal.
#[must_use]
pub(crate) fn disturbances(plan: &Plan, timings: &Timings, run_ns: u64) -> Vec<(u64, u64)> {
    // A fault's window opens when its injection is complete, but requests fail from the moment that it begins.
    let faults = plan.faults.iter().filter_map(|fault| {
        let (start, end) = fault.window(run_ns)?;
        Some((fault.planned.map_or(start, |[due, _]| due.min(start)), end))
    });
    let recoveries = timings.recoveries.iter().map(|r| {
        let end = r.recovered_ns.or(r.cut_short_ns).unwrap_or(r.deadline_ns);
        (r.healed_ns, end.max(r.healed_ns))
    });
    let mut windows: Vec<_> = faults.chain(recoveries).collect();
    windows.sort_unstable();
    let mut merged: Vec<(u64, u64)> = Vec::new();
    for (from, to) in windows {
        match merged.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(to),
            _ => merged.push((from, to)),
        }
    }
    merged
}

/// Counts the availability in a run of length `run_ns`, given its [`disturbances`].
#[must_use]
pub fn availability(operations: &[Operation<'_>], disturbed: &[(u64, u64)], run_ns: u64) -> Availability {
    let mut sum = AvailabilitySum::new(operations, disturbed, run_ns);
    sum.add(operations);
    sum.finish()
}

/// The cap on how many keys' partitions are remembered from earlier chunks.
const KEYS_MAX: usize = 50_000;

/// Counts the availability, from one chunk of operations at a time.
pub(super) struct AvailabilitySum<'d> {
    nodes: Parts<'d>,
    partitions: Parts<'d>,
    partitions_of_keys: FxHashMap<Key, String>,
}

/// The operations that are requests, which excludes the expiries of items.
fn requests<'o, 'h>(operations: &'o [Operation<'h>]) -> impl Iterator<Item = &'o Operation<'h>> {
    operations.iter().filter(|op| op.via() != Some(EXPIRY))
}

impl<'d> AvailabilitySum<'d> {
    /// Starts an empty count for a run of length `run_ns`, whose faults and recoveries cover the periods `disturbed`. `sample` is
    /// not counted: it only gives the number of nodes and partitions, which sets the length of a slice.
    pub(super) fn new(sample: &[Operation<'_>], disturbed: &'d [(u64, u64)], run_ns: u64) -> Self {
        Self {
            nodes: Parts::new(requests(sample).filter_map(Operation::node), disturbed, run_ns),
            partitions: Parts::new(requests(sample).filter_map(Operation::partition), disturbed, run_ns),
            partitions_of_keys: FxHashMap::default(),
        }
    }

    pub(super) fn add(&mut self, operations: &[Operation<'_>]) {
        if self.partitions_of_keys.len() > KEYS_MAX {
            self.partitions_of_keys.clear();
        }
        for (key, partition) in operations.iter().filter_map(|op| op.key().zip(op.partition())) {
            partition.clone_into(self.partitions_of_keys.entry(key.clone()).or_default());
        }

        for op in requests(operations) {
            let inferred = || self.partitions_of_keys.get(op.key()?).map(String::as_str);
            self.nodes.add(op.node(), op);
            self.partitions.add(op.partition().or_else(inferred), op);
        }
    }

    pub(super) fn finish(self) -> Availability {
        Availability { nodes: self.nodes.finish(), partitions: self.partitions.finish() }
    }
}

/// The tallies of operations in flight, for either all nodes or all partitions.
struct Parts<'d> {
    /// For each part's name, a tally of all operations and a tally of those outside disturbances.
    tallies: FxHashMap<String, [InFlight; 2]>,
    disturbed: &'d [(u64, u64)],
    run_ns: u64,
    second_ns: u64,
}

impl<'d> Parts<'d> {
    fn new<'n>(names: impl Iterator<Item = &'n str>, disturbed: &'d [(u64, u64)], run_ns: u64) -> Self {
        let count = names.collect_tree::<BTreeSet<_>>().len().max(1);
        let seconds = run_ns.div_ceil(SECOND).max(1);
        let second_ns = SECOND * seconds.saturating_mul(count as u64).div_ceil(SLICES_MAX).max(1);
        Self { tallies: FxHashMap::default(), disturbed, run_ns, second_ns }
    }

    fn add(&mut self, part: Option<&str>, op: &Operation<'_>) {
        let Some(part) = part else { return };
        let slots = usize::try_from(self.run_ns.div_ceil(self.second_ns).max(1)).unwrap_or(usize::MAX);
        let [all, calm] = match self.tallies.get_mut(part) {
            Some(both) => both,
            None => {
                self.tallies.entry(part.to_owned()).or_insert([InFlight::new(slots), InFlight::new(slots)])
            }
        };

        let from = op.start_ns();
        let to = op.end_ns().unwrap_or(self.run_ns).max(from);
        let [first, last] =
            [from, to].map(|ns| usize::try_from(ns / self.second_ns).unwrap_or(usize::MAX).min(slots - 1));
        let is_served = is_available(op);
        all.add(first, last, is_served);
        if !overlaps(self.disturbed, from, to) {
            calm.add(first, last, is_served);
        }
    }

    fn finish(self) -> BTreeMap<String, Part> {
        let Self { tallies, disturbed, second_ns, .. } = self;
        let finished = tallies.into_iter().map(|(name, [all, calm])| {
            let (seconds, mut calm) = (all.seconds(), calm.seconds());
            for (second, state) in calm.iter_mut().enumerate() {
                let from = second as u64 * second_ns;
                if overlaps(disturbed, from, from + second_ns - 1) {
                    *state = Second::Unasked;
                }
            }
            let (overall, calm) = (Share::of(&seconds), Share::of(&calm));
            (name, Part { seconds, second_ns, overall, calm })
        });
        finished.collect_tree()
    }
}

/// The number of operations in flight in each second, stored as differences, so that adding a long operation costs no more
/// than a short one.
struct InFlight {
    served: Vec<i32>,
    refused: Vec<i32>,
}

impl InFlight {
    fn new(seconds: usize) -> Self {
        Self { served: vec![0; seconds], refused: vec![0; seconds] }
    }

    fn add(&mut self, from: usize, to: usize, served: bool) {
        let changes = if served { &mut self.served } else { &mut self.refused };
        changes[from] += 1;
        if let Some(after) = changes.get_mut(to + 1) {
            *after -= 1;
        }
    }

    fn seconds(&self) -> Vec<Second> {
        let (mut served, mut refused) = (0, 0);
        let seconds = self.served.iter().zip(&self.refused).map(|(more_served, more_refused)| {
            served += more_served;
            refused += more_refused;
            match (served, refused) {
                (0, 0) => Second::Unasked,
                (_, 0) => Second::Served,
                _ => Second::Refused,
            }
        });
        seconds.collect()
    }
}

/// Whether one of the ordered, disjoint `(start, end)` windows overlaps the interval from `from` to `to`. All bounds are
/// inclusive.
pub(crate) fn overlaps(windows: &[(u64, u64)], from: u64, to: u64) -> bool {
    let next = windows.partition_point(|&(_, end)| end < from);
    windows.get(next).is_some_and(|&(start, _)| start <= to)
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Name, Process, pair};
    use serde_json::{Value, json};

    use super::*;

    /// An operation with times in tenths of a second. `answer` is the partition that its response names; without one it is
    /// indeterminate.
    fn op(node: &str, key: &str, from: u64, to: u64, answer: Option<&str>) -> [Event; 2] {
        let mut invoke = Event::new(Process::Client(0), EventType::Invoke, "read", Value::Null);
        invoke.node = Some(node.into());
        invoke.key = Some(key.into());
        invoke.time = from * SECOND / 10;
        let kind = if answer.is_some() { EventType::Ok } else { EventType::Info };
        let partition = answer.map(Name::from);
        [invoke.clone(), Event { time: to * SECOND / 10, kind, partition, ..invoke }]
    }

    #[test]
    fn a_conflict_is_no_outage_but_throttling_is() {
        for (reason, expected) in [("TransactionConflict", true), ("ThrottlingError", false)] {
            let error = serde_json::json!(["TransactionCanceledException", "None", reason]);
            let history = growler_checker::history::HistoryBuilder::new().invoke(0, "transfer", ()).fail(0);
            let events = history.edit(|event| event.error = Some(error.into())).events();
            assert_eq!(is_available(&pair(&events).unwrap()[0]), expected, "{reason}");
        }
    }

    #[test]
    fn seconds_are_counted_and_disturbed_ones_left_out() {
        let events = [
            op("n1", "a", 1, 2, Some("p1")),
            op("n1", "a", 11, 31, None),
            op("n1", "a", 45, 46, None),
            op("n1", "a", 62, 63, Some("p1")),
            op("n1", "b", 71, 72, None),
        ]
        .concat();
        // A process cannot continue after an indeterminate operation.
        let own = |(at, event): (usize, Event)| Event { process: Process::Client(at as u64 / 2), ..event };
        let events: Vec<Event> = events.into_iter().enumerate().map(own).collect();
        let disturbed = [(2 * SECOND, 5 * SECOND - 1)];
        let found = availability(&pair(&events).unwrap(), &disturbed, 9 * SECOND);
        let n1 = &found.nodes["n1"];
        use Second::{Refused, Served, Unasked};
        let seconds = [Served, Refused, Refused, Refused, Refused, Unasked, Served, Refused, Unasked];
        assert_eq!(n1.seconds, seconds);
        assert_eq!(n1.overall, Share { served: 2, asked: 7 });
        assert_eq!(n1.calm, Share { served: 2, asked: 3 }, "what the fault touched is not counted");
        let p1 = &found.partitions["p1"];
        assert_eq!(p1.overall, Share { served: 2, asked: 6 }, "refusals on a are p1's, that on b nobody's");
        assert_eq!(found.partitions.len(), 1);
    }

    #[test]
    fn a_run_of_centuries_is_counted_in_few_slices() {
        let run_ns = i64::MAX.unsigned_abs();
        let mut events = op("n1", "a", 5, 6, Some("p1"));
        events[1].time = run_ns;
        let found = availability(&pair(&events).unwrap(), &[], run_ns);
        let n1 = &found.nodes["n1"];
        assert!(n1.seconds.len() as u64 <= SLICES_MAX && n1.seconds.iter().all(|s| *s == Second::Served));
        assert!(n1.second_ns * n1.seconds.len() as u64 >= run_ns);
    }

    #[test]
    fn an_open_operation_refuses_until_the_end() {
        let events = &op("n1", "a", 5, 6, None)[..1];
        let found = availability(&pair(events).unwrap(), &[], 3 * SECOND);
        assert_eq!(found.nodes["n1"].overall, Share { served: 0, asked: 3 });
        assert_eq!(found.nodes["n1"].overall.value(), Some(0.0));
    }

    #[test]
    fn faults_and_recoveries_merge_into_disturbances() {
        let plan: Plan = serde_json::from_value(json!({"faults": [
            {"fault": "kill", "planned": [8, 19], "actual": [10, 20], "outcome": "installed"},
            {"fault": "pause", "actual": [15, 30], "outcome": "installed"},
            {"fault": "clock", "actual": [50, null], "outcome": "indeterminate"},
            {"fault": "clock", "planned": [60, 70], "outcome": "skipped"},
        ]}))
        .unwrap();
        let recovery = |healed_ns, recovered_ns| crate::files::test_file::Recovery {
            healed_ns,
            deadline_ns: healed_ns + 8,
            recovered_ns,
            cut_short_ns: None,
            per: Vec::new(),
        };
        let recoveries = vec![recovery(30, Some(33)), recovery(80, None)];
        let timings = Timings { recoveries, ..Timings::default() };
        assert_eq!(disturbances(&plan, &timings, 90), [(8, 33), (50, 90)]);
    }
}
