//! Finds the stops in a series of readings of the system's clocks, and subtracts them.

use std::time::{Duration, Instant};

/// The time between two readings by a heartbeat. This much of a gap counts as time in which growler ran.
pub(crate) const BEAT: Duration = Duration::from_millis(50);

/// The shortest gap between two readings that is a stop. A busy machine often causes shorter ones.
const STOP_MIN: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
pub(crate) struct Reading {
    pub(crate) instant: Instant,
    /// The time on a clock that goes on while the machine is suspended, if there is one.
    pub(crate) real: Option<Duration>,
}

struct Gap {
    /// The first instant after it.
    ended: Instant,
    /// What the clock showed meanwhile.
    shown: Instant,
    /// Its real length.
    length: Duration,
}

pub(crate) struct Timeline {
    /// The number of heartbeats. Without any, a gap only means that nobody needed the time.
    pub(crate) heartbeats: usize,
    last: Reading,
    /// What the clock showed at the last reading.
    shown: Instant,
    gaps: Vec<Gap>,
}

impl Timeline {
    pub(crate) fn new(first: Reading) -> Self {
        Self { heartbeats: 0, last: first, shown: first.instant, gaps: Vec::new() }
    }

    /// Takes the next reading, and returns what the clock shows at it.
    pub(crate) fn advance(&mut self, reading: Reading) -> Instant {
        let passed = reading.instant.saturating_duration_since(self.last.instant);
        let real = reading.real.zip(self.last.real).map_or(passed, |(now, last)| now.saturating_sub(last));
        self.last = reading;

        if self.heartbeats == 0 || real < STOP_MIN {
            self.shown += passed;
        } else {
            let ran = passed.min(BEAT);
            self.shown += ran;
            self.gaps.push(Gap { ended: reading.instant, shown: self.shown, length: real - ran });
        }
        self.shown
    }

    /// What the clock showed at `instant`.
    pub(crate) fn shown_at(&self, instant: Instant) -> Instant {
        let (earlier, later) = self.gaps.split_at(self.gaps.partition_point(|gap| gap.ended <= instant));
        let shown = earlier.last().map_or(instant, |gap| gap.shown + (instant - gap.ended));
        later.first().map_or(shown, |gap| shown.min(gap.shown))
    }

    /// The stops after the clock showed `shown`: what it showed during each, and its real length.
    pub(crate) fn stops_since(&self, shown: Instant) -> impl Iterator<Item = (Instant, Duration)> {
        let first = self.gaps.partition_point(|gap| gap.shown <= shown);
        self.gaps[first..].iter().map(|gap| (gap.shown, gap.length))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A timeline after readings of the monotonic and the real clock, in milliseconds since `origin`.
    fn timeline(origin: Instant, heartbeats: usize, readings: &[(u64, u64)]) -> Timeline {
        let reading = |(monotonic, real)| Reading {
            instant: origin + Duration::from_millis(monotonic),
            real: Some(Duration::from_millis(real)),
        };
        let mut timeline = Timeline { heartbeats, ..Timeline::new(reading((0, 0))) };
        for times in readings {
            timeline.advance(reading(*times));
        }
        timeline
    }

    #[test]
    fn the_clock_stands_still_only_during_a_stop() {
        let cases = [
            ("a busy machine", 1, vec![(50, 50), (500, 500)], 500, vec![]),
            ("a signal", 1, vec![(50, 50), (12_050, 12_050), (12_060, 12_060)], 110, vec![(100, 11_950)]),
            ("a suspension", 1, vec![(50, 50), (70, 9070)], 70, vec![(70, 9000)]),
            ("two stops", 1, vec![(1000, 1000), (3000, 3000)], 100, vec![(50, 950), (100, 1950)]),
            ("no heartbeat", 0, vec![(12_000, 12_000)], 12_000, vec![]),
        ];

        for (case, heartbeats, readings, shown, stops) in cases {
            let origin = Instant::now();
            let timeline = timeline(origin, heartbeats, &readings);
            let found = timeline.stops_since(origin);
            let found = found.map(|(at, length)| ((at - origin).as_millis(), length.as_millis()));

            assert_eq!(Vec::from_iter(found), stops, "{case}");
            assert_eq!((timeline.shown - origin).as_millis(), shown, "{case}");
            assert_eq!(timeline.shown_at(timeline.last.instant), timeline.shown, "{case}");
            assert_eq!(timeline.stops_since(timeline.shown).count(), 0, "{case}");
        }
    }

    #[test]
    fn an_instant_within_a_stop_is_the_moment_of_that_stop() {
        let origin = Instant::now();
        let timeline = timeline(origin, 1, &[(100, 100), (5100, 5100), (5200, 5200), (8200, 8200)]);

        for (instant, shown) in [(80, 80), (3000, 150), (5100, 150), (5180, 230), (7000, 300), (8210, 310)] {
            let found = timeline.shown_at(origin + Duration::from_millis(instant));
            assert_eq!((found - origin).as_millis(), shown, "{instant}");
        }
    }
}
