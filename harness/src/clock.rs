//! The run's monotonic clock. Every time in the history, the plan and the report is in its nanoseconds.
//!
//! It stands still while growler does not run. So no deadline that is measured by those times includes such a *stop*, whether
//! during the run or in a later check.

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_clock::Moment;
use growler_results::verdict::node_events::Time;

/// Time since the run began. Copies share the same beginning.
#[derive(Debug, Clone, Copy)]
pub struct RunClock {
    began: Instant,
    zero: Moment,
}

impl RunClock {
    /// Starts a clock at zero.
    pub fn start() -> Self {
        Self::since(Instant::now())
    }

    pub(crate) fn since(began: Instant) -> Self {
        Self { began, zero: Moment::of(began) }
    }

    pub(crate) fn began(&self) -> Instant {
        self.began
    }

    /// Time since the run began.
    pub fn elapsed(&self) -> Duration {
        self.zero.elapsed()
    }

    /// The real time since the run began, including stops.
    pub(crate) fn age(&self) -> Duration {
        self.zero.age()
    }

    /// The time and the length of each stop so far.
    pub(crate) fn stops(&self) -> Vec<(Time, Duration)> {
        let stops = self.zero.later_stops().into_iter();
        stops.map(|stop| (Time::from_ns(nanoseconds(stop.at.since(self.zero))), stop.length)).collect()
    }

    /// Nanoseconds since the run began.
    pub fn now_ns(&self) -> u64 {
        nanoseconds(self.elapsed())
    }

    pub(crate) fn zero(&self) -> Moment {
        self.zero
    }

    pub(crate) fn ns_of(&self, moment: Moment) -> u64 {
        nanoseconds(moment.since(self.zero))
    }

    /// A moment of the host's monotonic clock, as nanoseconds since the run began.
    pub fn at_ns(&self, moment: Instant) -> u64 {
        self.ns_of(Moment::of(moment))
    }

    pub(crate) fn now(&self) -> Time {
        Time::from_ns(self.now_ns())
    }

    /// As [`Self::at_ns`], also for a moment before the run.
    pub(crate) fn time_of(&self, moment: Instant) -> Time {
        let before = Time::from_ns(nanoseconds(self.zero.since(Moment::of(moment))));
        Time(Time::from_ns(self.at_ns(moment)).0 - before.0)
    }

    /// The time in the run of a past reading of this machine's wall clock.
    pub(crate) fn time_of_timestamp(&self, timestamp: jiff::Timestamp) -> Time {
        let age = Duration::try_from(jiff::Timestamp::now().duration_since(timestamp)).unwrap_or_default();
        Instant::now().checked_sub(age).map_or(Time(i64::MIN), |moment| self.time_of(moment))
    }

    /// The clock as the recorder and the nemesis take it.
    pub fn as_function(&self) -> Arc<dyn Fn() -> u64 + Send + Sync> {
        let clock = *self;
        Arc::new(move || clock.now_ns())
    }
}

/// A duration in whole nanoseconds; more than 584 years is cut off.
pub(crate) fn nanoseconds(d: Duration) -> u64 {
    u64::try_from(d.as_nanos()).unwrap_or(u64::MAX)
}
