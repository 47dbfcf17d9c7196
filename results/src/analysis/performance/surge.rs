//! Whether goodput returned after each *surge*, a fault that raises the load for a while (`docs/guides/performance.md#overload`).
//!
//! Goodput is the workers' served requests per second, counted when they end. The wait for a free client plays no part, so
//! growler's own backlog cannot fail the check.
//!
//! The baseline is the time without faults before the first surge, and is taken anew after a fault of another kind. A surge
//! cannot be checked if growler delivered too little of it, if the baseline is too small, if the next surge comes too early,
//! or if another fault may be what keeps goodput low. Nor is low goodput blamed on the system in these cases:
//!
//! - Growler was short of CPU outside the surges, or the machine was busy.
//! - Most failures are throttling, and each kind of operation is still served at times. A client cannot tell whether the
//!   baseline ran on burst capacity that the surge used up.
//! - Fewer than 10 % of the requests fail, and their latency has not doubled.

use std::collections::BTreeMap;
use std::ops::Range;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::facts::run::{Period, RunFacts};
use growler_plan::{FaultEntry, FaultOutcome, Plan};

use super::measure::starvation;
use super::requests::{Load, Origin, Request};
use crate::files::phase_kind::PhaseKind;
use crate::files::test_file::TestFile;
use crate::text::words::{duration, seconds, share};
use crate::verdict::busy_time::BusyTime;
use crate::verdict::figures::Unit;

pub(super) const SURGE: &str = "surge";

/// The fraction of the baseline's goodput that must return.
const RETURNS: f64 = 0.8;

/// The minimum length of a window in which goodput is measured. It has returned when two consecutive windows reach it.
const WINDOW_NS: u64 = 1_000_000_000;
/// A window is long enough for this many requests at the baseline's goodput.
const WINDOW_REQUESTS: f64 = 100.0;

/// The distance between the starts of candidate windows.
const STEP_NS: u64 = 100_000_000;

/// The minimum length of a baseline.
const BASELINE_NS: u64 = 500_000_000;
/// The minimum number of served requests in a baseline.
const BASELINE_REQUESTS: u64 = 50;

/// Whether goodput returned after one surge.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum SurgeOutcome {
    /// It returned this many ns after the surge's end.
    Returned(u64),
    /// It did not return: the facts, and the explanation.
    Metastable(RunFacts, String),
    /// It had not returned by the deadline, but for this reason the system may not be at fault.
    Doubtful(String),
    /// It could not be measured, for this reason.
    Unobserved(String),
}

/// The counts and total latency of the workers' requests that ended in a period.
#[derive(Debug, Clone, Copy, Default)]
struct Traffic {
    ended: u64,
    served: u64,
    throttled: u64,
    /// Whether some kind of operation was tried often, and never served.
    has_unserved_kind: bool,
    /// The sum of their latencies, counted from when they were sent.
    busy_ns: u64,
    length_ns: u64,
}

impl Traffic {
    fn goodput(self) -> f64 {
        self.served as f64 * 1e9 / self.length_ns.max(1) as f64
    }

    fn mean_latency_ns(self) -> u64 {
        self.busy_ns / self.ended.max(1)
    }

    fn is_baseline(self) -> bool {
        self.length_ns >= BASELINE_NS && self.served >= BASELINE_REQUESTS
    }
}

/// The workers' requests, ordered by their ends.
struct Completions {
    requests: Vec<Request>,
    /// The ends of those that were served.
    served_ns: Vec<u64>,
}

impl Completions {
    fn of(load: &Load<'_>) -> Self {
        let mut requests: Vec<_> = load.sent.iter().filter(|r| r.origin == Origin::Client).collect();
        requests.sort_unstable_by_key(|request| request.end_ns);
        let served_ns = requests.iter().filter(|r| r.is_served).map(|r| r.end_ns).collect();
        Self { requests, served_ns }
    }

    fn traffic(&self, period: Range<u64>) -> Traffic {
        let mut traffic =
            Traffic { length_ns: period.end.saturating_sub(period.start), ..Traffic::default() };
        let first = self.requests.partition_point(|request| request.end_ns < period.start);
        let mut kinds: BTreeMap<usize, (u64, bool)> = BTreeMap::new();
        for request in self.requests[first..].iter().take_while(|request| request.end_ns < period.end) {
            traffic.ended += 1;
            traffic.served += u64::from(request.is_served);
            traffic.throttled += u64::from(request.is_throttled);
            traffic.busy_ns = traffic.busy_ns.saturating_add(request.end_ns.saturating_sub(request.sent_ns));
            let (tried, is_served) = kinds.entry(request.kind).or_default();
            (*tried, *is_served) = (*tried + 1, *is_served || request.is_served);
        }
        traffic.has_unserved_kind =
            kinds.values().any(|(tried, is_served)| *tried >= BASELINE_REQUESTS && !is_served);
        traffic
    }

    /// The first time in `period` from which two consecutive windows of `window_ns` both reach `goodput`, in requests per second,
    /// and end within `period`. Start times are tried at least `STEP_NS` apart.
    fn reaches(&self, goodput: f64, window_ns: u64, period: Range<u64>) -> Option<u64> {
        let before = |at: u64| self.served_ns.partition_point(|end| *end < at);
        let holds =
            |from: u64| (before(from + window_ns) - before(from)) as f64 * 1e9 >= goodput * window_ns as f64;
        // Stop at the last served request, since no later window can qualify. This also bounds the search if the run's files have
        // absurd times.
        let last = period.end.checked_sub(window_ns.saturating_mul(2))?.min(*self.served_ns.last()?);
        let step = STEP_NS.max(last.saturating_sub(period.start) / 10_000);
        (period.start..=last).step_by(step as usize).find(|from| holds(*from) && holds(from + window_ns))
    }
}

/// The outcome of each surge that began, in order.
pub(super) fn surge_outcomes(load: &Load<'_>, test: &TestFile, plan: &Plan) -> Vec<SurgeOutcome> {
    let is_surge = |fault: &FaultEntry| fault.fault == SURGE;
    let surges = plan.faults.iter().filter(|fault| is_surge(fault));
    let mut surges: Vec<_> =
        surges.filter_map(|fault| Some((fault.window(load.period.end)?, fault))).collect();
    surges.index_sort_by_key(|(window, _)| *window);
    let others = load.disturbances_except(plan, is_surge);
    let completions = Completions::of(load);
    // Exclude the first half of the warm-up from the baseline, because connections are still being opened.
    let warm_up = PhaseKind::WarmUp.find(&test.timings);
    let settled = warm_up.map_or(load.period.start, |phase| phase.start_ns.midpoint(phase.end_ns));
    let deadline_ns = load.recoveries.first().map(|heal| heal.deadline_ns.saturating_sub(heal.healed_ns));
    let starved = load.pacing.and_then(|pacing| starvation(&pacing.outside_surges()));
    let busy = BusyTime::of(test);

    let (mut baseline, mut previous_end) = (None, 0);
    let mut found = Vec::new();
    for (nth, &((start, end), fault)) in surges.iter().enumerate() {
        // Measure a new baseline only before the first surge or after a fault of another kind, which may have changed the system
        // permanently. The time after a surge alone is not used, because goodput may not have returned.
        let calm = others.iter().filter(|(from, _)| *from < start).map(|(_, to)| *to).max().unwrap_or(0);
        let has_returned = matches!(found.last(), None | Some(SurgeOutcome::Returned(_)));
        let before = completions.traffic(calm.max(settled)..start);
        if calm >= previous_end && has_returned && before.is_baseline() {
            baseline = Some((before, start));
        }
        previous_end = end;
        let next_surge = surges.get(nth + 1).map_or(u64::MAX, |((next, _), _)| *next);
        let (Some((baseline, measured_ns)), Some(deadline_ns)) = (baseline, deadline_ns) else {
            let why =
                format!("too few requests were served without faults before the surge at {}", seconds(start));
            found.push(SurgeOutcome::Unobserved(why));
            continue;
        };
        let next_fault = others.iter().filter(|(_, to)| *to > measured_ns).map(|(from, _)| *from).min();
        let surge = Surge {
            window: start..end,
            is_delivered: is_delivered(fault),
            baseline,
            deadline_ns,
            observed_until: next_surge.min(load.period.end),
            next_fault: next_fault.unwrap_or(u64::MAX),
            starved: starved.as_deref(),
            busy: &busy,
            is_open_loop: load.open_loop,
        };
        found.push(surge.outcome(&completions));
    }
    found
}

/// Whether a surge took effect and added at least a quarter of the load that it was meant to add, relative to what the workers
/// sent during it.
fn is_delivered(surge: &FaultEntry) -> bool {
    let [offered, added] = ["offered", "added"].map(|name| surge.evidence[name].as_f64().unwrap_or(0.0));
    let wanted = (surge.detail["factor"].as_f64().unwrap_or(10.0) - 1.0) * (offered - added);
    surge.outcome == Some(FaultOutcome::Installed) && added >= wanted / 4.0
}

/// One surge, and what it is checked against.
struct Surge<'a> {
    window: Range<u64>,
    is_delivered: bool,
    baseline: Traffic,
    deadline_ns: u64,
    /// When the next surge began, or the load ended.
    observed_until: u64,
    /// The start of the first fault of another kind after the baseline was measured.
    next_fault: u64,
    starved: Option<&'a str>,
    busy: &'a BusyTime,
    is_open_loop: bool,
}

impl Surge<'_> {
    fn outcome(&self, completions: &Completions) -> SurgeOutcome {
        let (end, before) = (self.window.end, self.baseline.goodput());
        let name = format!("the surge from {} to {}", seconds(self.window.start), seconds(end));
        let window_ns = WINDOW_NS.max((WINDOW_REQUESTS / before * 1e9) as u64);
        let horizon = end.saturating_add(self.deadline_ns).saturating_add(window_ns.saturating_mul(2));
        let until = horizon.min(self.observed_until);
        match (completions.reaches(RETURNS * before, window_ns, end..until), self.starved) {
            (Some(_), _) if !self.is_delivered => {
                SurgeOutcome::Unobserved(format!("{name} was not delivered"))
            }
            // In a closed loop, a shortage of CPU lowers the baseline too, so reaching it again proves nothing.
            (Some(_), Some(why)) if !self.is_open_loop => {
                SurgeOutcome::Unobserved(format!("goodput returned after {name}, but {why}"))
            }
            (Some(at), _) => SurgeOutcome::Returned(at - end),
            (None, _) if self.next_fault < until => SurgeOutcome::Unobserved(format!(
                "goodput was not seen to return after {name}, but another fault was in the way"
            )),
            (None, _) if until < horizon => SurgeOutcome::Unobserved(format!(
                "goodput was not seen to return in the {} between {name} and the next surge or the end of the load",
                duration(until.saturating_sub(end))
            )),
            (None, _) => self.blame(&name, completions, end.midpoint(horizon)..horizon),
        }
    }

    /// The outcome of a surge after which goodput stayed low: `Doubtful` if something other than the system may explain that, and
    /// otherwise `Metastable`. `name` describes the surge, and `late` is the second half of the time in which goodput could have
    /// returned.
    fn blame(&self, name: &str, completions: &Completions, late: Range<u64>) -> SurgeOutcome {
        let busy = self.busy.describe().filter(|_| self.busy.dominates(&late));
        let after = completions.traffic(late);
        let (baseline, unserved) = (self.baseline, after.ended - after.served);
        let found = format!(
            "goodput did not return within {} of {name}: it was {} before and {} after, when {} of {} requests failed and the \
             mean latency was {} (before: {})",
            duration(self.deadline_ns),
            Unit::PerSecond.format(baseline.goodput()),
            Unit::PerSecond.format(after.goodput()),
            share(unserved, after.ended.max(1)),
            after.ended,
            duration(after.mean_latency_ns()),
            duration(baseline.mean_latency_ns()),
        );
        let is_failing = unserved * 10 >= after.ended;
        let is_slow = after.mean_latency_ns() / 2 >= baseline.mean_latency_ns();
        let is_throttled = after.throttled * 2 > unserved && is_failing;
        // A lack of CPU does not cause throttling.
        let doubt = match busy.as_deref().filter(|_| !is_throttled).or(self.starved) {
            Some(why) => why,
            // Exhausted burst capacity refills continuously, so it would still serve some requests of each kind.
            None if !after.has_unserved_kind && is_throttled => {
                "most failures were throttling, so the load before may have run on burst capacity; lower --rate"
            }
            None if !is_failing && !is_slow => {
                "the system was neither failing nor twice as slow, so the load may have changed"
            }
            None => {
                let period = |traffic: Traffic| Period {
                    goodput: traffic.goodput(),
                    requests: traffic.ended,
                    failed: traffic.ended - traffic.served,
                    mean_latency_ns: traffic.mean_latency_ns(),
                };
                let facts = RunFacts::GoodputLost {
                    surge_from_ns: self.window.start,
                    surge_to_ns: self.window.end,
                    deadline_ns: self.deadline_ns,
                    before: period(baseline),
                    after: period(after),
                };
                return SurgeOutcome::Metastable(facts, found);
            }
        };
        SurgeOutcome::Doubtful(format!("{found}, but {doubt}"))
    }
}
