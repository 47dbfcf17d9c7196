//! The generator's progress through its test cases, and the time limit of the final phase. A workload with test cases,
//! such as `api`, may end before `--time`, or continue after it.
//!
//! A *case* is a short sequence of requests that is sent as one test. The *final phase* follows the load, and holds the final
//! reads and any cases that must still run.

use std::sync::atomic::Ordering;
use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use growler_clock::Moment;
use tokio::time::sleep;

use super::Load;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The final reads count as stalled after this long without a success. It exceeds the wait before a stale read is repeated.
const STALL: Duration = Duration::from_secs(10);

impl Load {
    /// Whether the workload has nothing more to send before its final phase.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.source.lock().generator.is_exhausted()
    }

    pub(crate) fn owed_cases(&self) -> usize {
        self.source.lock().generator.owed_cases()
    }

    /// The number of pending cases that the generator dropped when the load ended.
    pub(crate) fn dropped_cases(&self) -> usize {
        self.source.lock().dropped_cases
    }

    /// Notes on what the workload stopped testing during this run, such as Scans once the table grew too large.
    pub(crate) fn blind_spots(&self) -> Vec<Note> {
        let spots = self.source.lock().generator.blind_spots();
        spots.into_iter().map(|spot| Note::new(NoteKind::BlindSpot, spot)).collect()
    }

    /// Waits until the final phase exceeds `limit`, and returns the elapsed time. That time is measured from this call, or from
    /// the last change in the number of pending cases.
    pub(crate) async fn exceeds(&self, limit: FinalLimit) -> Duration {
        let successes = || self.counters.ok.load(Ordering::Relaxed);
        let mut owed = Change::new(self.owed_cases());
        let mut succeeded = Change::new(successes());

        while !limit.is_exceeded(owed.at.elapsed(), succeeded.at.elapsed()) {
            sleep(LOOK_EVERY).await;
            owed.update(self.owed_cases());
            succeeded.update(successes());
        }
        owed.at.elapsed()
    }
}

/// How long the final phase may take.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FinalLimit {
    pub(crate) usual: Duration,
    /// The extra time while reads still succeed. A long load leaves many keys, which a slow store needs this time to read.
    pub(crate) overtime: Duration,
}

impl FinalLimit {
    fn is_exceeded(self, elapsed: Duration, since_success: Duration) -> bool {
        let overtime = if since_success < STALL { self.overtime } else { Duration::ZERO };
        elapsed >= self.usual.saturating_add(overtime)
    }
}

/// A value, and when it last changed.
struct Change<T> {
    value: T,
    at: Moment,
}

impl<T: PartialEq> Change<T> {
    fn new(value: T) -> Self {
        Self { value, at: Moment::now() }
    }

    fn update(&mut self, value: T) {
        if value != self.value {
            *self = Self::new(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn final_reads_get_overtime_only_while_they_succeed() {
        let seconds = Duration::from_secs;
        let limit = FinalLimit { usual: seconds(70), overtime: seconds(300) };
        let rows = [
            (69, 69, false),
            (70, 70, true),
            (70, 0, false),
            (200, 6, false),
            (200, 10, true),
            (370, 0, true),
        ];

        for (elapsed, since_success, expected) in rows {
            let is_exceeded = limit.is_exceeded(seconds(elapsed), seconds(since_success));
            assert_eq!(is_exceeded, expected, "{elapsed} s, {since_success} s after a success");
        }
    }
}
