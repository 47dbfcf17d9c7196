//! The load's side of the fault `surge`.
//!
//! It multiplies the rate with `--rate`, and otherwise the clients. There are at most 512 extra clients (or nine times
//! `--concurrency`, if that is more), and 72 external ones. Their operations are recorded, checked, capped and estimated
//! like all others. When many are open, they prefer reads of recently written keys, which are cheap to check.
//!
//! In an *open loop* (`--rate`), operations are due at random times, the *arrivals*. In a *closed loop*, a client sends again as
//! soon as it has a response. *Goodput* is the rate of requests that are served.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use growler_nemesis::cluster::LoadControl;
use growler_nemesis::fault::properties::Property;
use growler_plan::Plan;

use super::{Crowd, Load};
use crate::spec::TestSpec;

/// The load that a surge adds, as a multiple of the normal load. Enough clients are reserved for that.
pub(crate) const ADDED: usize = 9;

/// The most extra clients in an open loop, unless a closed loop would need more.
const OPEN_LOOP_CLIENTS: usize = 512;

/// The most extra clients if they are external, since each is then a process.
const EXTERNAL_CLIENTS: usize = 72;

/// How long the load goes on after the last surge at least, unless the user sets `--recovery`.
const USUAL_RETURN: Duration = Duration::from_secs(10);

/// The part of the earlier goodput that ends the overtime. It is more than the check requires, since this measure is rougher.
const RETURNED: f64 = 0.9;

/// The number of extra clients for a run's surges, or 0 if it has none. In an open loop, they are enough to deliver the rate
/// even if every request times out, up to the limits on their number.
pub(crate) fn clients(spec: &TestSpec) -> usize {
    let load = &spec.load;
    let closed = load.concurrency.saturating_mul(ADDED);
    let open = |rate: f64| (ADDED as f64 * rate * load.timeout.as_secs_f64() * 1.25).ceil() as usize;
    let clients = load.rate.map_or(closed, |rate| open(rate).clamp(ADDED, closed.max(OPEN_LOOP_CLIENTS)));
    match spec.client {
        _ if !Property::RaisesLoad.holds_for_any(&spec.faults.kinds) => 0,
        Some(_) => clients.min(EXTERNAL_CLIENTS),
        None => clients,
    }
}

/// The start and end of each planned surge, as times since the run began.
pub(crate) fn windows(plan: &Plan) -> impl Iterator<Item = [Duration; 2]> {
    plan.faults
        .iter()
        .filter(|fault| Property::RaisesLoad.holds_for(&fault.fault))
        .map(|fault| fault.due().map(Duration::from_nanos))
}

/// The time at which the load should end: `planned`, or later if the run needs that to see goodput return after the last surge.
pub(crate) fn load_end(spec: &TestSpec, plan: &Plan, planned: Duration) -> Duration {
    let wait = spec.options.recovery.unwrap_or(USUAL_RETURN);
    // The check needs two windows of a second or 100 requests each. The rest is a margin for an imprecise baseline and
    // a late heal.
    let watch = wait.saturating_add(2 * window(spec) + Duration::from_secs(1));
    let begun = windows(plan).filter(|[from, _]| *from < planned);
    begun.map(|[_, to]| to.min(planned).saturating_add(watch)).fold(planned, Duration::max)
}

fn window(spec: &TestSpec) -> Duration {
    Duration::from_secs_f64(spec.load.rate.map_or(1.0, |rate| (130.0 / rate).clamp(1.0, 10.0)))
}

/// Prolongs the load beyond [`load_end`] while goodput stays low, for the rest of a deadline that the user did not set.
#[derive(Debug)]
pub(crate) struct Overtime {
    /// From the start of the first surge until the usual end of the load.
    surging: Range<Duration>,
    latest: Duration,
    /// The time over which goodput is measured.
    span: Duration,
    /// The served operations so far, by time: the first and last counts before the surges, and then those of the last span.
    before: Vec<(Duration, u64)>,
    recent: VecDeque<(Duration, u64)>,
}

impl Overtime {
    /// None if the load has no surge, or `end` already covers the deadline.
    pub(crate) fn new(spec: &TestSpec, plan: &Plan, end: Duration) -> Option<Self> {
        let more = spec.recovery.checked_sub(spec.options.recovery.unwrap_or(USUAL_RETURN))?;
        let first = windows(plan).map(|[from, _]| from).min().filter(|_| !more.is_zero())?;
        let (before, recent) = (vec![(Duration::ZERO, 0)], VecDeque::new());
        Some(Self { surging: first..end, latest: end + more, span: 3 * window(spec), before, recent })
    }

    /// Takes the number of operations that have been served so far, and returns whether the load must go on.
    pub(crate) fn continues(&mut self, now: Duration, served: u64) -> bool {
        if now < self.surging.start {
            self.before.truncate(2);
            self.before.push((now, served));
            return true;
        }
        self.recent.push_back((now, served));
        while self.recent.get(1).is_some_and(|(at, _)| *at + self.span <= now) {
            self.recent.pop_front();
        }

        let rate = |(from, first): (Duration, u64), (to, last): (Duration, u64)| {
            (last - first) as f64 / to.saturating_sub(from).as_secs_f64()
        };
        let earlier =
            rate(self.before[usize::from(self.before.len() > 2)], self.before[self.before.len() - 1]);
        let is_low = rate(self.recent[0], (now, served)) < RETURNED * earlier;
        now < self.surging.end || (is_low && now < self.latest)
    }
}

/// Multiplies a load: its rate in an open loop, and its clients in a closed one.
pub(crate) struct Surges {
    pub(crate) load: Arc<Load>,
    pub(crate) crowd: Crowd,
    pub(crate) rate: Option<f64>,
}

impl LoadControl for Surges {
    fn set_factor(&self, factor: u32) {
        let added = factor.saturating_sub(1);
        let clients = match self.rate {
            Some(_) if added > 0 => usize::MAX,
            _ => (self.load.concurrency() as usize).saturating_mul(added as usize),
        };
        self.crowd.order(clients, self.rate.map(|rate| rate * f64::from(added)));
        let was_surging = self.load.is_surging.swap(added > 0, Ordering::Relaxed);
        // The workers' arrivals that are still waiting would prolong the surge.
        if let Some(arrivals) = self.load.arrivals.as_ref().filter(|_| was_surging && added == 0) {
            arrivals.lock().shed(self.load.clock.elapsed());
        }
    }

    fn offered(&self) -> u64 {
        self.load.sent.load(Ordering::Relaxed) + self.crowd.sent()
    }

    fn added(&self) -> u64 {
        self.crowd.sent()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_goes_on_until_goodput_has_returned_or_the_deadline_has_passed() {
        let seconds = Duration::from_secs;
        for (returns_at, expected) in [(12, 23), (40, 43), (99, 73)] {
            let (before, recent) = (vec![(Duration::ZERO, 0)], VecDeque::new());
            let surging = seconds(5)..seconds(23);
            let mut overtime = Overtime { surging, latest: seconds(73), span: seconds(3), before, recent };
            let mut served = 0;
            let end = (1..).find(|&second| {
                served += if (6..=returns_at).contains(&second) { 10 } else { 100 };
                !overtime.continues(seconds(second), served)
            });
            assert_eq!(end, Some(expected));
        }
    }
}
