//! Computes the *figures* (latency percentiles, throughput, availability, recovery time) for one period of a run's load.
//!
//! A figure's *scope* is the whole period, the time outside faults, or the time during faults and their recoveries.

use std::ops::Range;

use growler_checker::collections::histogram::{Histogram, Ranks};

use super::requests::{Load, Origin, Request};
use crate::analysis::availability::overlaps;
use crate::files::test_file::{Pacing, Recovery};

use crate::text::words::{count, duration, share};
use crate::verdict::figures::{Figure, Measurement, Metric, Performance, Scope};

/// The latency of a request that was not served: higher than any limit.
const NEVER: u64 = u64::MAX;

/// The delay that counts as late. Growler is short of CPU if its timer is this late a tenth of the time, and a request that is
/// sent this late has waited for a free client.
const LATE_NS: u64 = 10_000_000;

/// Growler is also short of CPU if it stalls once for this long, which makes requests time out.
const STALL_NS: u64 = 1_000_000_000;

/// The latencies and counts of a group of requests.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    latencies: Histogram,
    /// The same latencies, prepared for percentiles once the tally is finished.
    ranks: Ranks,
    sent: u64,
    served: u64,
    /// Served requests that ended in the scope, whenever they were sent.
    completed: u64,
}

impl Tally {
    pub(super) fn new(load: &Load<'_>) -> Self {
        Self { latencies: load.sent.histogram(), ..Self::default() }
    }

    pub(super) fn add(&mut self, request: &Request) {
        let is_sent = request.origin == Origin::Client;
        let is_unserved = is_sent && !request.is_served;
        self.latencies.push(if is_unserved { NEVER } else { request.end_ns - request.due_ns });
        self.sent += u64::from(is_sent);
        self.served += u64::from(request.is_served);
    }

    /// Finishes the tally. `completed` is the number of served requests that ended in the scope.
    pub(super) fn close(&mut self, completed: u64) {
        self.ranks = self.latencies.ranks();
        self.completed = completed;
    }

    fn sum<'t>(parts: impl Iterator<Item = &'t Self>) -> Self {
        let mut sum = Self::default();
        for part in parts {
            sum.latencies.merge(&part.latencies);
            sum.sent += part.sent;
            sum.served += part.served;
            sum.completed += part.completed;
        }
        sum.ranks = sum.latencies.ranks();
        sum
    }

    pub(super) fn measure(&self, metric: Metric, length_ns: u64) -> Option<Measurement> {
        if let Some(permille) = metric.permille() {
            let latency = self.ranks.percentile(permille)?;
            return Some(Measurement::new(nanoseconds(latency), self.ranks.count()));
        }
        match metric {
            Metric::Throughput if length_ns > 0 => {
                Some(Measurement::new(self.completed as f64 * 1e9 / length_ns as f64, self.sent))
            }
            Metric::Availability if self.sent > 0 => {
                Some(Measurement::new(self.served as f64 / self.sent as f64, self.sent))
            }
            _ => None,
        }
    }
}

fn nanoseconds(time: u64) -> f64 {
    if time == NEVER { f64::INFINITY } else { time as f64 }
}

/// The figures of the requests that were sent in `period`, in ns, for each kind of operation and for all together. Throughput
/// counts the served requests that ended in it, without the time for which checkpoints paused the load.
/// The scopes other than the whole period are present only if it has faults.
pub(super) fn period(load: &Load<'_>, period: Range<u64>) -> Performance {
    let within = |&(from, to): &(u64, u64)| to.min(period.end).saturating_sub(from.max(period.start));
    let paused_ns: u64 = load.pauses.iter().map(|&[from, to]| within(&(from, to))).sum();
    let duration_ns = (period.end - period.start).saturating_sub(paused_ns);
    let faults_ns = load.fault_windows.iter().map(within).sum::<u64>().min(duration_ns);
    let mut performance = Performance::default();
    (performance.open_loop, performance.duration_ns, performance.faults_ns) =
        (load.open_loop, duration_ns, faults_ns);
    performance.starved = load.pacing.and_then(starvation);
    performance.notes = notes(load, &period);

    let tallies = tallies(load, &period);
    let scopes = [
        (Scope::Overall, 0..2, duration_ns),
        (Scope::Healthy, 0..1, duration_ns - faults_ns),
        (Scope::Faults, 1..2, faults_ns),
    ];
    let is_used = |tallies: &[Tally; 2]| tallies.iter().any(|t| !t.latencies.is_empty() || t.completed > 0);
    let kinds = load.sent.kinds.iter().zip(&tallies).filter(|(_, tallies)| is_used(tallies));
    let kinds = kinds.map(|(kind, tallies)| (Some(kind.as_str()), std::slice::from_ref(tallies)));
    for (operation, tallies) in kinds.chain([(None, &tallies[..])]) {
        for (scope, halves, length_ns) in &scopes[..if faults_ns > 0 { 3 } else { 1 }] {
            let tally = Tally::sum(tallies.iter().flat_map(|both| &both[halves.clone()]));
            for &metric in Metric::ALL {
                if let Some(measured) = tally.measure(metric, *length_ns) {
                    performance.insert(&Figure::new(operation, *scope, metric), measured);
                }
            }
        }
    }
    // The last heal comes after the end of the load, so its time is clamped into the load's period.
    let is_within =
        |heal: &&Recovery| period.contains(&heal.healed_ns.clamp(load.period.start, load.period.end - 1));
    for operation in [None, Some("read"), Some("write")] {
        if let Some(measured) = recovery(load.recoveries.iter().filter(is_within), operation) {
            performance.insert(&Figure::new(operation, Scope::Overall, Metric::Recovery), measured);
        }
    }
    performance
}

/// For each kind of operation, the tallies of the period's requests outside faults and during them. The noisy table of
/// `noisy-neighbour` is excluded.
fn tallies(load: &Load<'_>, period: &Range<u64>) -> Vec<[Tally; 2]> {
    let mut tallies: Vec<[Tally; 2]> = vec![[Tally::new(load), Tally::new(load)]; load.sent.kinds.len()];
    for request in load.requests().filter(|request| !request.is_noisy) {
        let both = &mut tallies[request.kind];
        if request.origin != Origin::Extra && period.contains(&request.sent_ns) {
            both[usize::from(load.overlaps_fault(&request))].add(&request);
        }
        if request.is_served && period.contains(&request.end_ns) {
            both[usize::from(overlaps(&load.fault_windows, request.end_ns, request.end_ns))].completed += 1;
        }
    }

    tallies
}

/// The longest time from one of `heals` to the recovery, in ns, measured by the probes of `operation` if one is given. It is
/// infinite if the system did not recover, and `None` if nothing was probed. A recovery that the next fault cut short gives a
/// lower bound, but does not count as a sample.
fn recovery<'r>(heals: impl Iterator<Item = &'r Recovery>, operation: Option<&str>) -> Option<Measurement> {
    let (mut longest, mut samples) = (None, 0);
    for heal in heals {
        let recovered_ns = match operation {
            None => heal.recovered_ns,
            Some(operation) => {
                let probes = heal.per.iter().filter(|probe| probe.asked.ends_with(operation));
                let Some(last) = probes.map(|probe| probe.acked_ns.unwrap_or(NEVER)).max() else { continue };
                (last != NEVER).then_some(last)
            }
        };
        let cut_short_ns = heal.cut_short_ns.filter(|_| recovered_ns.is_none() && !heal.missed());
        samples += u64::from(cut_short_ns.is_none());
        let took = recovered_ns.or(cut_short_ns).map_or(NEVER, |at| at.saturating_sub(heal.healed_ns));
        longest = longest.max(Some(took));
    }
    Some(Measurement::new(nanoseconds(longest?), samples))
}

/// A clause that says how growler was short of CPU. `None` unless its timer's p90 delay exceeds `LATE_NS`, or its longest delay
/// exceeds `STALL_NS`.
pub(super) fn starvation(pacing: &Pacing) -> Option<String> {
    let (often, once) = (pacing.delay_ns(Metric::P90), pacing.delay_ns(Metric::Max));
    let how = match () {
        () if often > LATE_NS => format!("ran {} late or more for a tenth of the time", duration(often)),
        () if once > STALL_NS => format!("stalled for {}", duration(once)),
        () => return None,
    };
    Some(format!("growler was short of CPU and {how}"))
}

/// A sentence for each way in which the load differed from the requested one (requests sent late, left unsent, skipped or
/// dropped), if it affects more than 1 % of the period's requests.
fn notes(load: &Load<'_>, period: &Range<u64>) -> Vec<String> {
    let mut all = 0;
    let mut queued = 0;
    for request in load.requests().filter(|r| r.origin == Origin::Client && period.contains(&r.sent_ns)) {
        all += 1;
        queued += u64::from(request.sent_ns - request.due_ns > LATE_NS && !load.overlaps_fault(&request));
    }
    let (backlog, skipped, shed) =
        load.pacing.filter(|_| *period == load.period).map_or((0, 0, 0), |p| (p.backlog, p.skipped, p.shed));
    let notes = [
        (
            queued,
            format!(
                "{} of the requests were sent over {} late outside faults, which counts as latency: the system or \
             --concurrency limits the rate",
                share(queued, all),
                duration(LATE_NS)
            ),
        ),
        (
            backlog,
            format!(
                "about {} requests were due but unsent when the load ended: their wait until then counts as latency",
                count(backlog)
            ),
        ),
        (
            skipped,
            format!(
                "{} arrivals were skipped because the workload had no operation ready: they are in no figure",
                count(skipped)
            ),
        ),
        (
            shed,
            format!(
                "about {} arrivals were still waiting when a surge ended, and were dropped: they are in no figure",
                count(shed)
            ),
        ),
    ];
    notes.into_iter().filter(|(affected, _)| *affected > all / 100).map(|(_, note)| note).collect()
}
