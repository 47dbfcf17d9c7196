//! When a node will next make a disk call that it makes periodically.

use std::collections::VecDeque;
use std::time::Duration;

/// Calls within this time of the first one are one event, such as the writes of a snapshot.
const EVENT: Duration = Duration::from_millis(200);

/// How many of the latest gaps between events are kept. Their median ignores a few that a fault has prolonged.
const GAPS_KEPT: usize = 7;

#[derive(Debug, Default)]
pub(super) struct Rhythm {
    last_event: Option<Duration>,
    gaps: VecDeque<Duration>,
}

impl Rhythm {
    pub(super) fn note(&mut self, at: Duration) {
        let gap = self.last_event.map(|last| at.saturating_sub(last));
        if gap.is_none_or(|gap| gap >= EVENT) {
            self.last_event = Some(at);
            self.gaps.extend(gap);
            self.gaps.drain(..self.gaps.len().saturating_sub(GAPS_KEPT));
        }
    }

    /// None until there were three events.
    pub(super) fn period(&self) -> Option<Duration> {
        let mut gaps = Vec::from(self.gaps.clone());
        gaps.sort_unstable();
        (gaps.len() >= 2).then(|| gaps[(gaps.len() - 1) / 2])
    }

    /// The time until the next event. One that is overdue is expected a whole period later.
    pub(super) fn time_to_next(&self, now: Duration) -> Option<Duration> {
        let period = self.period()?;
        let passed = now.saturating_sub(self.last_event?).as_nanos() % period.as_nanos();
        Some(period.saturating_sub(Duration::from_nanos(passed as u64)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_one_event_and_an_outage_does_not_change_the_period() {
        for (uses, now, expected) in [
            (&[0, 4_000][..], 4_100, None),
            (&[0, 10, 4_000, 4_010, 8_000, 8_010], 9_000, Some(3_000)),
            (&[0, 4_000, 15_000, 19_000], 24_000, Some(3_000)),
            (&[0, 100, 200, 300, 400, 500], 550, Some(50)),
        ] {
            let mut rhythm = Rhythm::default();
            uses.iter().for_each(|ms| rhythm.note(Duration::from_millis(*ms)));
            let next = rhythm.time_to_next(Duration::from_millis(now));
            assert_eq!(next, expected.map(Duration::from_millis), "{uses:?}");
        }
    }
}
