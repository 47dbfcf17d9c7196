//! The time limit for the end of a run: the checks, the measurement of sensitivity, and the report.
//!
//! So that a short run gets its verdict quickly, the limit is ten seconds or a third of the run, whichever is more. A
//! check that has not finished by then is *unknown*. It never falls back to a sample, and `growler check` can run it
//! without the limit. The sensitivity, which is a sample anyway, is measured with fewer mutations.
//!
//! On a busy machine, wall time says little about how much CPU a check got. So the limit is reached only when this
//! process has also used that much CPU time, including its waits for a model's program.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};

/// The lowest default limit, however short the run was.
const LEAST: Duration = Duration::from_secs(10);

/// How often `Pace::over` checks whether the time is over.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The nanoseconds spent waiting for a model's program.
static DELEGATED: AtomicU64 = AtomicU64::new(0);

/// The time budget for the end of one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    began: Instant,
    computed: Duration,
    allowed: Duration,
}

impl Pace {
    /// Starts the budget now, for a run that took `ran`. The limit is a third of that, but at least 10 s.
    pub(crate) fn after(ran: Duration) -> Self {
        Self { began: Instant::now(), computed: computed(), allowed: LEAST.max(ran / 3) }
    }

    /// With `has_many_cases`, raises the limit to at least a minute: test cases take long to check, however fast they ran.
    pub(crate) fn with_cases(self, has_many_cases: bool) -> Self {
        const FOR_CASES: Duration = Duration::from_secs(60);
        if has_many_cases { Self { allowed: self.allowed.max(FOR_CASES), ..self } } else { self }
    }

    /// Returns the budget with `limit`, the value of `--check-time`, as its limit. Unchanged if that is `None`.
    pub(crate) fn limited_to(self, limit: Option<Duration>) -> Self {
        Self { allowed: limit.unwrap_or(self.allowed), ..self }
    }

    /// Raises the default limit to the least that so many workloads get between them.
    pub(crate) fn for_workloads(self, workloads: usize) -> Self {
        Self { allowed: self.allowed.max(LEAST * workloads as u32), ..self }
    }

    /// Lowers the limit to one of so many `parts` of what remains of the budget of the `whole` run.
    pub(crate) fn within(self, whole: &Self, parts: u32) -> Self {
        Self { allowed: self.allowed.min(whole.allowed.saturating_sub(whole.used()) / parts), ..self }
    }

    /// The wall time or the CPU time since the budget began, whichever is less.
    fn used(&self) -> Duration {
        self.began.elapsed().min(computed().saturating_sub(self.computed))
    }

    /// The time limit: that of `--check-time` if given, and otherwise the default, which is longer for a run with many cases.
    pub(crate) fn allowed(&self) -> Duration {
        self.allowed
    }

    /// Whether both the wall time and the CPU time have reached the limit.
    pub(crate) fn is_over(&self) -> bool {
        self.used() >= self.allowed
    }

    /// Waits until the time is over.
    pub(crate) async fn over(&self) {
        while !self.is_over() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// The deadline for measuring sensitivity. It leaves a tenth of the time for the report, and takes one of so many `parts` of what
    /// remains.
    pub(crate) fn measured_by(&self, parts: u32) -> Instant {
        let now = Instant::now();
        now + (self.began + self.allowed / 10 * 9).saturating_duration_since(now) / parts
    }
}

/// The CPU time of all threads of this process, plus the time spent waiting for a model's program.
fn computed() -> Duration {
    // The kernel knows this clock since Linux 2.6.12.
    let own = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map_or(Duration::MAX, Duration::from);
    own.saturating_add(Duration::from_nanos(DELEGATED.load(Ordering::Relaxed)))
}

/// Runs `wait`, which waits for another process, and counts its duration as CPU time of this one.
pub(super) fn delegate<T>(wait: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = wait();
    DELEGATED.fetch_add(crate::clock::nanoseconds(began.elapsed()), Ordering::Relaxed);
    result
}

/// Runs `work` with a stop flag, which is set once `time` has passed.
pub(crate) fn stopped_after<T>(time: Duration, work: impl FnOnce(&AtomicBool) -> T) -> T {
    let stop = AtomicBool::new(false);
    let (done, ended) = channel::<()>();
    let stop = &stop;
    std::thread::scope(|scope| {
        scope.spawn(move || {
            if ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout) {
                stop.store(true, Ordering::Relaxed);
            }
        });
        // Dropping the sender ends the timer thread, even if the work panics.
        let _done = done;
        work(stop)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_is_stopped_when_its_time_is_over_and_not_before() {
        let counted = stopped_after(Duration::from_millis(20), |stop| {
            let began = Instant::now();
            while !stop.load(Ordering::Relaxed) {
                std::thread::yield_now();
            }
            began.elapsed()
        });
        assert!(counted >= Duration::from_millis(15), "{counted:?}");
        assert!(!stopped_after(Duration::from_secs(600), |stop| stop.load(Ordering::Relaxed)));
    }

    #[test]
    fn the_workloads_of_a_run_share_its_limit() {
        let (own, seconds) = (Pace::after(Duration::from_secs(30)), Duration::from_secs);
        assert_eq!(own.for_workloads(5).allowed(), seconds(50));
        assert_eq!(own.within(&own.limited_to(Some(seconds(600))), 2).allowed(), seconds(10));
        assert!(own.within(&own.limited_to(Some(seconds(4))), 2).allowed() <= seconds(2));
    }

    #[test]
    fn the_end_takes_ten_seconds_or_a_third_of_the_run() {
        let allowed = |seconds| Pace::after(Duration::from_secs(seconds)).allowed();
        assert_eq!([allowed(8), allowed(30), allowed(60)].map(|time| time.as_secs()), [10, 10, 20]);
        let limit = Duration::from_secs(3);
        assert_eq!(Pace::after(Duration::from_secs(60)).limited_to(Some(limit)).allowed(), limit);
    }
}
