//! Open-loop arrivals: a Poisson process with a given rate, a pure function of its seed.

use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

/// The times at which operations are due, whether or not earlier ones have ended.
#[derive(Debug)]
pub(crate) struct Arrivals {
    rng: ChaCha8Rng,
    pub(super) mean: Duration,
    next: Duration,
    ended: bool,
    /// Arrivals for which there was no operation to send.
    pub(crate) skipped: u64,
    /// The approximate number of arrivals that [`Arrivals::shed`] dropped.
    pub(crate) shed: u64,
}

impl Arrivals {
    pub(crate) fn new(seed: u64, rate: f64, start: Duration) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            mean: Duration::from_secs_f64(1.0 / rate),
            next: start,
            ended: false,
            skipped: 0,
            shed: 0,
        }
    }

    /// Takes the next arrival, and returns the time at which it is due. `None` once `end` has been called.
    pub(crate) fn take(&mut self) -> Option<Duration> {
        if self.ended {
            return None;
        }
        // Inverse transform: 1 - u is in (0, 1], so that the logarithm is finite.
        let u: f64 = self.rng.random();
        self.next += self.mean.mul_f64(-(1.0 - u).ln());
        Some(self.next)
    }

    /// About how many arrivals are due and not taken, and how long the oldest of them has waited.
    pub(crate) fn backlog(&self, now: Duration) -> (u64, Duration) {
        let age = now.saturating_sub(self.next + self.mean);
        (age.div_duration_f64(self.mean).ceil() as u64, age)
    }

    /// About how many arrivals are taken and not yet due.
    pub(super) fn taken_early(&self, now: Duration) -> u64 {
        self.next.saturating_sub(now).div_duration_f64(self.mean) as u64
    }

    /// Drops the arrivals that were due before this time and are not taken, and adds their approximate number to `shed`.
    pub(crate) fn shed(&mut self, before: Duration) {
        self.shed += self.backlog(before).0;
        self.next = self.next.max(before);
    }

    /// Continues at this time after a pause, in which nothing was due.
    pub(super) fn resume(&mut self, now: Duration) {
        self.next = self.next.max(now);
    }

    /// Ends the arrivals. Later operations are sent as fast as possible.
    pub(crate) fn end(&mut self) {
        self.ended = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backlog_is_what_came_due_and_was_not_taken() {
        let mut arrivals = Arrivals::new(7, 100.0, Duration::ZERO);
        let taken = arrivals.take().unwrap();
        assert_eq!(arrivals.backlog(taken), (0, Duration::ZERO));
        assert_eq!(arrivals.backlog(taken + Duration::from_millis(2005)), (200, Duration::from_millis(1995)));
        let now = taken + Duration::from_millis(2005);
        arrivals.shed(now);
        assert_eq!((arrivals.shed, arrivals.backlog(now).0), (200, 0));
        assert!(arrivals.take().unwrap() >= now);
    }

    #[test]
    fn arrivals_come_at_the_rate_and_repeat_with_the_seed() {
        let times = |seed| {
            let mut arrivals = Arrivals::new(seed, 1000.0, Duration::ZERO);
            std::iter::repeat_with(move || arrivals.take().unwrap()).take(10_000).collect::<Vec<_>>()
        };
        let first = times(7);
        assert_eq!(first, times(7));
        assert!(first.is_sorted());
        let seconds = first.last().unwrap().as_secs_f64();
        assert!((9.5..10.5).contains(&seconds), "10,000 arrivals at 1,000 a second took {seconds} s");
    }
}
