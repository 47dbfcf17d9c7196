//! The requests of a watch that were served and that failed, in periods of equal length.

/// Beyond this many periods, their length doubles.
const PERIODS_MAX: u64 = 240;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) served: u64,
    pub(super) all: u64,
}

impl Counts {
    fn sum(periods: &[Self]) -> Self {
        let add = |sum: Self, one: &Self| Self { served: sum.served + one.served, all: sum.all + one.all };
        periods.iter().fold(Self::default(), add)
    }
}

#[derive(Debug, Clone)]
pub(super) struct Requests {
    pub(super) period_ms: u64,
    /// From the start of the watch.
    pub(super) periods: Vec<Counts>,
}

impl Default for Requests {
    fn default() -> Self {
        Self { period_ms: 1_000, periods: Vec::new() }
    }
}

impl Requests {
    /// Counts a request at `ms` since the start of the watch.
    pub(super) fn count(&mut self, ms: u64, is_served: bool) {
        while ms / self.period_ms >= PERIODS_MAX {
            self.periods = self.periods.chunks(2).map(Counts::sum).collect();
            self.period_ms *= 2;
        }
        let at = (ms / self.period_ms) as usize;
        self.periods.resize(self.periods.len().max(at + 1), Counts::default());
        self.periods[at].all += 1;
        self.periods[at].served += u64::from(is_served);
    }

    pub(super) fn total(&self) -> Counts {
        Counts::sum(&self.periods)
    }
}
