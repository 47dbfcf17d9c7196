//! Beam search: most histories are linearizable, and a few configurations are enough to show it.
//!
//! Keeping every configuration is exact, but exponential in the number of concurrent blind operations. So a walk keeps
//! only the most promising ones, the *beam*. If one reaches the end, there is an order. If all die, the walk backtracks
//! to the first moment at which it dropped one, and continues with a wider beam: 1, 64, 512, 4096 and so on. Only a walk
//! that dropped nothing reports *not linearizable*. All narrow walks together cost a fraction of the widest one.
//!
//! Configurations are ranked by fewest operations applied early, then fewest optional ones used, then fewest pending
//! reads.

use super::configuration;
use super::open_jobs::OpenJobs;

/// The first walk keeps one configuration: operations take effect as they return, and little else is tried.
const FIRST: usize = 1;

/// How many configurations the second walk keeps.
const SECOND: usize = 64;

/// How much wider each walk is than the one before, from there on.
const FACTOR: usize = 8;

/// A walk this wide drops nothing.
const WIDEST: usize = 1 << 22;

/// One extension may visit this multiple of the beam's width.
const LOOKS: usize = 8;

/// A point to backtrack to, before which no configuration was dropped.
#[derive(Debug)]
pub(super) struct Checkpoint {
    /// The place of the return in the timeline.
    pub(super) at: usize,
    pub(super) open_jobs: OpenJobs,
    pub(super) frontier: Vec<u64>,
}

#[derive(Debug)]
pub(super) struct Beam {
    width: usize,
    /// Where a configuration was first dropped.
    checkpoint: Option<Checkpoint>,
}

impl Beam {
    pub(super) fn new() -> Self {
        Self::of_width(FIRST)
    }

    /// A first walk as wide as this.
    pub(super) fn of_width(width: usize) -> Self {
        Self { width, checkpoint: None }
    }

    /// Whether no configuration has been dropped.
    pub(super) fn is_complete(&self) -> bool {
        self.checkpoint.is_none()
    }

    /// Whether an extension with this many seen and reached configurations should continue.
    pub(super) fn goes_on(&self, seen: usize, reached: usize) -> bool {
        let enough = if self.width < SECOND { self.width } else { self.width.saturating_mul(LOOKS) };
        self.width >= WIDEST || (seen <= self.width.max(SECOND) * LOOKS && reached < enough)
    }

    /// Whether this number of configurations exceeds the width.
    pub(super) fn is_exceeded_by(&self, configurations: usize) -> bool {
        self.width < WIDEST && configurations > self.width
    }

    /// Records where the first configuration is dropped.
    pub(super) fn leave_out(&mut self, checkpoint: Checkpoint) {
        self.checkpoint = Some(checkpoint);
    }

    /// Widens the beam after all configurations died, and returns where to resume. `None` if nothing was dropped.
    pub(super) fn widen(&mut self) -> Option<Checkpoint> {
        let checkpoint = self.checkpoint.take()?;
        self.width = self.width.saturating_mul(FACTOR).max(SECOND);
        Some(checkpoint)
    }

    /// Keeps the most promising rows.
    pub(super) fn truncate(&self, rows: &mut Vec<u64>, open_jobs: &OpenJobs) {
        let layout = open_jobs.layout;
        if !self.is_exceeded_by(rows.len() / layout.stride()) {
            return;
        }
        let roles = &open_jobs.roles;
        let count = |row: &[u64], role: &[u64]| -> u32 {
            layout.mask(row).iter().zip(role).map(|(mask, role)| (mask & role).count_ones()).sum()
        };
        let spent = |row: &[u64]| -> u64 {
            let counts = layout.counts(row).iter().flat_map(|&word| configuration::halves(word));
            counts.map(u64::from).sum::<u64>() + u64::from(count(row, &roles.optional))
        };
        let promise = |row: &[u64]| (count(row, &roles.contested), spent(row), !count(row, &roles.free));
        let mut order: Vec<(_, usize)> = rows.chunks_exact(layout.stride()).map(promise).zip(0..).collect();
        order.sort_unstable();
        order.truncate(self.width);
        let kept = order.iter().flat_map(|&(_, at)| &rows[at * layout.stride()..][..layout.stride()]);
        *rows = kept.copied().collect();
    }

    /// The first words of the checkpoint's rows.
    pub(super) fn heads(&mut self) -> impl Iterator<Item = &mut u64> {
        self.checkpoint.iter_mut().flat_map(|back| {
            back.frontier.chunks_exact_mut(back.open_jobs.layout.stride()).map(|row| &mut row[0])
        })
    }

    /// The size of the checkpoint's rows, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.checkpoint.as_ref().map_or(0, |back| (back.frontier.len() * size_of::<u64>()) as u64)
    }
}
