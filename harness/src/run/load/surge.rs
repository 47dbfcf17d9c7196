//! The load's side of the fault `surge`.
//!
//! It multiplies the rate with `--rate`, and otherwise the clients. There are at most 512 extra clients (or nine times
//! `--concurrency`, if that is more), and 72 external ones. Their operations are recorded, checked, capped and estimated
//! like all others. When many are open, they prefer reads of recently written keys, which are cheap to check.
//!
//! In an *open loop* (`--rate`), operations are due at random times, the *arrivals*. In a *closed loop*, a client sends again as
//! soon as it has a response. *Goodput* is the rate of requests that are served.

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

/// The time at which the load should end: `planned`, or later if the run needs that to see whether goodput returns within
/// `--recovery` after the last surge.
pub(crate) fn load_end(spec: &TestSpec, plan: &Plan, planned: Duration) -> Duration {
    // The check needs two windows of a second or 100 requests each. The rest is a margin for an imprecise baseline and
    // a late heal.
    let windows = 2.0 * spec.load.rate.map_or(1.0, |rate| (130.0 / rate).clamp(1.0, 10.0));
    let watch = spec.recovery.saturating_add(Duration::from_secs_f64(windows + 1.0));
    let begun = self::windows(plan).filter(|[from, _]| *from < planned);
    begun.map(|[_, to]| to.min(planned).saturating_add(watch)).fold(planned, Duration::max)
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
