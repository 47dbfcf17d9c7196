//! What a seed decides before a run: the store, its settings, and the bound on clock errors.

use growler_store::world::Rng;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::history::Ms;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Leader mode in one region.
    Leader,
    /// Leader mode in several regions, whose nodes cannot join or leave.
    Regions,
    /// Quorum mode, which has no transactions, indexes, backups or splits.
    Quorum { is_strict: bool },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) mode: Mode,
    pub(super) regions: &'static [char],
    /// The founders of each region.
    pub(super) nodes: usize,
    /// No clock is ever further from the true time.
    pub(super) clock_error: Ms,
    pub(super) archive_interval: &'static str,
    pub(super) snapshot_entries: u64,
}

impl Scenario {
    /// Eight consecutive seeds cover all modes, each with right and with wrong clocks.
    pub(super) fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "test").stream("scenario");
        let (mode, regions, nodes): (_, &[char], _) = match seed % 4 {
            0 | 1 => (Mode::Leader, &['a'], 3),
            2 if rng.random() => (Mode::Regions, &['a', 'b'], 3),
            2 => (Mode::Regions, &['a', 'b', 'c'], 1),
            _ => (Mode::Quorum { is_strict: rng.random() }, &['a'], rng.random_range(4..=5)),
        };
        Self {
            seed,
            mode,
            regions,
            nodes,
            clock_error: if seed % 8 < 4 { *[300, 1000, 1000].choose(&mut rng).unwrap() } else { 0 },
            archive_interval: if rng.random() { "1s" } else { "5s" },
            snapshot_entries: if rng.random() { 50 } else { 5000 },
        }
    }

    pub(super) fn is_quorum(&self) -> bool {
        matches!(self.mode, Mode::Quorum { .. })
    }

    pub(super) fn rng(&self, stream: &str) -> ChaCha8Rng {
        Rng::new(self.seed, "test").stream(stream)
    }
}

/// Draws without replacement, and refills when empty, so that even a short run has most kinds of steps.
pub(super) struct Deck<T> {
    all: Vec<T>,
    left: Vec<T>,
}

impl<T: Copy> Deck<T> {
    pub(super) fn new(weighted: impl IntoIterator<Item = (T, usize)>) -> Self {
        let all = weighted.into_iter().flat_map(|(card, copies)| std::iter::repeat_n(card, copies)).collect();
        Self { all, left: Vec::new() }
    }

    pub(super) fn draw(&mut self, rng: &mut ChaCha8Rng) -> T {
        if self.left.is_empty() {
            self.left.clone_from(&self.all);
            self.left.shuffle(rng);
        }
        self.left.pop().unwrap()
    }
}
