//! How the noisy table, or the loss of a *cell* (a group of nodes), affected the other, *quiet* table of the workload
//! `noisy-neighbour`. The *noise* is the overload of the noisy table, and the *baseline* is the quiet table before it.
//!
//! The noisy table gets half its capacity, and ten times its capacity from 40 % to 90 % of the main phase. Its keys begin
//! with `noisy`, and its requests count in no ordinary figure. The two ratios need 100 requests in each period. An objective
//! on `quiet` is not met, but undecided, if growler sent less than half of the noise.

use std::ops::Range;

use growler_plan::{FaultOutcome, Plan};

use super::measure::Tally;
use super::requests::{Load, Origin, Request};
use crate::analysis::availability::overlaps;
use crate::files::test_file::Neighbours;
use crate::history::long::Operations;
use crate::history::requests::{is_available, is_request, is_throttled};
use crate::text::words::count;
use crate::verdict::figures::{
    BASELINE, Figure, Measurement, Metric, NOISY, Performance, QUIET, SURVIVOR, Scope,
};

/// The fault that kills all nodes of a cell.
const CELL: &str = "cell";

/// Adds the figures `baseline.*`, `quiet.*` and `noisy.*`, and the quiet table's goodput and p90 latency as ratios to the
/// baseline. They exclude requests that overlap a fault, and the noise outside `period`. If growler sent less than half of the
/// noise, it also adds a note and sets `weak_noise`.
pub(super) fn add_noise(
    performance: &mut Performance,
    load: &Load<'_>,
    neighbours: &Neighbours,
    period: &Range<u64>,
) {
    let [from, to] = neighbours.noise_ns.map(|at| at.clamp(load.period.start, load.period.end));
    let noise = from.clamp(period.start, period.end)..to.max(from).clamp(period.start, period.end);
    let is_quiet = |request: &Request| request.origin != Origin::Extra;
    let baseline = Sample::of(load, &(load.period.start..from), is_quiet);
    let quiet = Sample::of(load, &noise, is_quiet);
    let noisy = Sample::of(load, &noise, |request| request.is_noisy);
    for (name, sample) in [(BASELINE, &baseline), (QUIET, &quiet), (NOISY, &noisy)] {
        for &metric in Metric::ALL {
            if let Some(measured) = sample.tally.measure(metric, sample.length_ns) {
                performance.insert(&Figure::new(Some(name), Scope::Overall, metric), measured);
            }
        }
    }
    let samples = baseline.requests.min(quiet.requests);
    let goodputs = quiet.goodput(load.open_loop).zip(baseline.goodput(load.open_loop));
    for (metric, values) in [(Metric::Goodput, goodputs), (Metric::Slowdown, quiet.p90().zip(baseline.p90()))]
    {
        if let Some((with, without)) = values.filter(|(_, without)| without.is_normal()) {
            // In a closed loop, a table that hangs gets few requests. If goodput fell below half, use the baseline's sample
            // count, so that the drop is not dismissed for too few samples.
            let samples =
                if with < without / 2.0 && metric == Metric::Goodput { baseline.requests } else { samples };
            let figure = Figure::new(Some(QUIET), Scope::Overall, metric);
            performance.insert(&figure, Measurement::new(with / without, samples));
        }
    }
    let wanted = (neighbours.noise_rate as f64 * noisy.length_ns as f64 / 1e9) as u64;
    if noisy.requests < wanted / 2 {
        let (sent, wanted) = (count(noisy.requests), count(wanted));
        let note = format!("growler sent the noisy table only {sent} of about {wanted} requests");
        performance.notes.push(note.clone());
        performance.weak_noise = Some(note);
    }
}

/// The statistics of a group of requests that were due in one period, outside faults.
struct Sample {
    tally: Tally,
    requests: u64,
    /// The number that were served before the period's end.
    served: u64,
    /// The number that were sent before the period's end, and served at any time.
    kept_up: u64,
    length_ns: u64,
}

impl Sample {
    fn of(load: &Load<'_>, period: &Range<u64>, is_member: impl Fn(&Request) -> bool) -> Self {
        let within = |&(from, to): &(u64, u64)| to.min(period.end).saturating_sub(from.max(period.start));
        let length_ns = period.end - period.start - load.fault_windows.iter().map(within).sum::<u64>();
        let mut sample = Self { tally: Tally::new(load), requests: 0, served: 0, kept_up: 0, length_ns };
        let due = load.requests().filter(|r| period.contains(&r.due_ns) && !load.overlaps_fault(r));
        for request in due.filter(|request| is_member(request)) {
            let origin = if request.origin == Origin::Backlog { request.origin } else { Origin::Client };
            sample.tally.add(&Request { origin, ..request });
            sample.requests += 1;
            sample.served += u64::from(request.is_served && request.end_ns < period.end);
            sample.kept_up += u64::from(request.is_served && request.sent_ns < period.end);
        }
        sample.tally.close(sample.served);
        sample
    }

    /// Served requests per arrival in an open loop, where the number of arrivals in a period is random, and otherwise per
    /// nanosecond.
    fn goodput(&self, is_open_loop: bool) -> Option<f64> {
        let (served, per) =
            if is_open_loop { (self.kept_up, self.requests) } else { (self.served, self.length_ns) };
        (per > 0).then(|| served as f64 / per as f64)
    }

    fn p90(&self) -> Option<f64> {
        self.tally.measure(Metric::P90, self.length_ns).map(|measured| measured.value)
    }
}

/// Adds `survivor.availability`, the fraction served of the requests that went to a live node, for a table in a live cell, while
/// another cell was down. It ignores requests during other faults and the noisy table's throttled ones, and adds nothing if none
/// remain.
pub(super) fn add_survivor(
    performance: &mut Performance,
    operations: Operations<'_>,
    load: &Load<'_>,
    neighbours: &Neighbours,
    plan: &Plan,
) {
    let (mut sent, mut served) = (0, 0);
    let others = load.disturbances_except(plan, |fault| fault.fault == CELL);
    let cells: Vec<_> = plan
        .faults
        .iter()
        .filter(|f| f.fault == CELL && f.outcome == Some(FaultOutcome::Installed))
        .collect();
    if cells.is_empty() {
        return;
    }
    operations.each_chunk(&mut |operations| {
        for fault in &cells {
            let Some((from, to)) = fault.window(load.period.end) else { continue };
            let from = fault.planned.map_or(from, |[due, _]| due.min(from));
            let is_killed = |node: &str| fault.targets.iter().any(|target| target == node);
            let survives = |nodes: &[String]| !nodes.is_empty() && !nodes.iter().any(|node| is_killed(node));
            let (quiet, noisy) = (survives(&neighbours.quiet_nodes), survives(&neighbours.noisy_nodes));
            for op in operations.iter().filter(|op| (from..to).contains(&op.start_ns()) && is_request(op)) {
                let counts = if neighbours.is_noisy(op) { noisy && !is_throttled(op) } else { quiet };
                let is_disturbed = overlaps(&others, op.start_ns(), op.end_ns().unwrap_or(load.period.end));
                if counts && !is_disturbed && !op.node().is_some_and(is_killed) {
                    sent += 1;
                    served += u64::from(is_available(op));
                }
            }
        }
    });
    if sent > 0 {
        let figure = Figure::new(Some(SURVIVOR), Scope::Overall, Metric::Availability);
        performance.insert(&figure, Measurement::new(served as f64 / sent as f64, sent));
    }
}
