//! A clock for tests. Time passes only on [`ManualClock::advance`] or, in a simulation, when all tasks are idle
//! ([`ManualClock::pass`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::task::yield_now;

use super::clock::{Clock, Mono, WallNanos};

/// How often to yield before time advances. A yield returns when all other tasks are idle, or after the runtime has polled
/// 61 of them.
const TURNS: usize = 32;

/// A clock for tests. Clones share one state.
#[derive(Clone, Debug)]
pub struct ManualClock {
    time: Arc<Mutex<Time>>,
    /// How far this wall clock is from that of the time's beginning.
    jumped: Arc<AtomicI64>,
}

#[derive(Debug)]
struct Time {
    now: Mono,
    wall: WallNanos,
    sleepers: BTreeMap<Mono, Vec<oneshot::Sender<()>>>,
}

impl ManualClock {
    /// A clock that shows `mono` and `wall` until it is turned.
    pub fn new(mono: Mono, wall: WallNanos) -> Self {
        let time = Time { now: mono, wall, sleepers: BTreeMap::new() };
        ManualClock { time: Arc::new(Mutex::new(time)), jumped: Arc::default() }
    }

    /// Another node's clock: time is the same for both, and each wall clock jumps for itself.
    #[must_use]
    pub fn of_another_node(&self) -> Self {
        ManualClock { time: self.time.clone(), jumped: Arc::default() }
    }

    /// Lets `duration` pass on both clocks and wakes whoever slept until then.
    pub fn advance(&self, duration: Duration) {
        let mut time = self.time.lock();
        time.now += duration;
        time.wall = time.wall.saturating_add(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX));
        let later = time.now + Duration::from_nanos(1);
        let later = time.sleepers.split_off(&later);
        for sleeper in std::mem::replace(&mut time.sleepers, later).into_values().flatten() {
            // The sleeper may have been dropped.
            let _ = sleeper.send(());
        }
    }

    /// Advances to the next deadline whenever all tasks on this thread are idle, for ever. On a single-threaded runtime, a
    /// simulation is then independent of the machine's speed.
    pub async fn pass(self) {
        loop {
            for _ in 0..TURNS {
                yield_now().await;
            }
            let next = {
                let mut time = self.time.lock();
                time.sleepers.retain(|_, sleepers| sleepers.iter().any(|sleeper| !sleeper.is_closed()));
                time.sleepers.first_key_value().map(|(next, _)| *next - time.now)
            };
            self.advance(next.unwrap_or_default());
        }
    }

    /// Makes the wall clock jump by `delta_ns`; the monotonic clock does not notice.
    pub fn jump(&self, delta_ns: i64) {
        self.jumped.fetch_add(delta_ns, Ordering::Relaxed);
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Mono {
        self.time.lock().now
    }

    fn wall(&self) -> WallNanos {
        self.time.lock().wall.saturating_add(self.jumped.load(Ordering::Relaxed))
    }

    fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()> {
        let (waker, woken) = oneshot::channel();
        let mut time = self.time.lock();
        if time.now >= deadline {
            return Box::pin(async {});
        }
        time.sleepers.entry(deadline).or_default().push(waker);
        // Holds the time, so that the wait cannot end by its going away.
        let alive = self.time.clone();
        Box::pin(async move {
            let _ended = woken.await;
            drop(alive);
        })
    }
}
