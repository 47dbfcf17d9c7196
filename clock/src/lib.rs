//! A monotonic clock that stands still while growler does not run, as after Ctrl-Z, in a frozen VM or on a suspended laptop.
//!
//! Such a *stop* cuts the links that lead through growler, and nobody looks at the system meanwhile. So it must count against no
//! deadline of the system. Measure those deadlines with [`Moment`], [`sleep`] and [`timeout`], instead of the standard library's
//! or tokio's. Only what goes on outside growler, such as a lease or an item's expiry, needs [`Moment::age`].
//!
//! While a [`Heartbeat`] exists, the clock is read regularly, so a long gap between two readings is a stop. The first reading
//! after the gap notices that, whichever thread makes it. No reading therefore ever includes a stop.

mod timeline;

use std::io;
use std::ops::Add;
use std::sync::LazyLock;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;
use tokio::time::error::Elapsed;

use self::timeline::{BEAT, Reading, Timeline};

/// The system's clock that goes on while the machine is suspended, unlike that of [`Instant`].
#[cfg(target_os = "linux")]
const REAL_CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;
#[cfg(not(target_os = "linux"))]
const REAL_CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;

static TIMELINE: LazyLock<Mutex<Timeline>> = LazyLock::new(|| Mutex::new(Timeline::new(reading())));

fn reading() -> Reading {
    Reading { instant: Instant::now(), real: clock_gettime(REAL_CLOCK).map(Duration::from).ok() }
}

/// Reads the clock, and calls `inspect` with the timeline and the present moment.
fn with_timeline<T>(inspect: impl FnOnce(&mut Timeline, Moment) -> T) -> T {
    // The lock comes first, so that readings arrive in order.
    let mut timeline = TIMELINE.lock();
    let now = Moment(timeline.advance(reading()));
    inspect(&mut timeline, now)
}

/// A reading of the clock that stands still during stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment(Instant);

/// A period in which growler did not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stop {
    /// The moment at which the clock stood.
    pub at: Moment,
    /// How long it stood.
    pub length: Duration,
}

impl Moment {
    /// The present moment.
    #[must_use]
    pub fn now() -> Self {
        with_timeline(|_, now| now)
    }

    /// What this clock showed at `instant`.
    #[must_use]
    pub fn of(instant: Instant) -> Self {
        with_timeline(|timeline, _| Self(timeline.shown_at(instant)))
    }

    /// For how long growler has run since this moment.
    #[must_use]
    pub fn elapsed(self) -> Duration {
        Self::now().since(self)
    }

    /// For how long growler ran between `earlier` and this moment. Zero if `earlier` is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_duration_since(earlier.0)
    }

    /// The real time since this moment, including stops.
    #[must_use]
    pub fn age(self) -> Duration {
        with_timeline(|timeline, now| {
            now.since(self) + timeline.stops_since(self.0).map(|(_, length)| length).sum::<Duration>()
        })
    }

    /// The stops since this moment, in order.
    #[must_use]
    pub fn later_stops(self) -> Vec<Stop> {
        with_timeline(|timeline, _| {
            timeline.stops_since(self.0).map(|(at, length)| Stop { at: Self(at), length }).collect()
        })
    }
}

impl Add<Duration> for Moment {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

/// Waits until growler has run for `duration`.
pub async fn sleep(duration: Duration) {
    let _ = timeout(duration, std::future::pending::<()>()).await;
}

/// Awaits `work`.
///
/// # Errors
///
/// If it has not finished when growler has run for `limit` since this call.
pub fn timeout<F: Future>(limit: Duration, work: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
    // Without the box, the returned future would hold room for two copies of `work`.
    let mut work = Box::pin(work);
    let began = Moment::now();
    async move {
        loop {
            let outcome = tokio::time::timeout(limit.saturating_sub(began.elapsed()), &mut work).await;
            if outcome.is_ok() || began.elapsed() >= limit {
                return outcome;
            }
        }
    }
}

/// A thread that reads the clock regularly, until this is dropped. Without one, no stop is noticed.
#[derive(Debug)]
pub struct Heartbeat(Option<(Sender<()>, JoinHandle<()>)>);

impl Heartbeat {
    /// Starts the thread.
    ///
    /// # Errors
    ///
    /// If the system refuses another thread.
    pub fn start() -> io::Result<Self> {
        let (stop, stopped) = channel();
        let thread = thread::Builder::new().name("heartbeat".to_owned()).spawn(move || {
            while stopped.recv_timeout(BEAT) == Err(RecvTimeoutError::Timeout) {
                with_timeline(|_, _| ());
            }
        })?;
        with_timeline(|timeline, _| timeline.heartbeats += 1);
        Ok(Self(Some((stop, thread))))
    }
}

impl Drop for Heartbeat {
    fn drop(&mut self) {
        with_timeline(|timeline, _| timeline.heartbeats -= 1);
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}
