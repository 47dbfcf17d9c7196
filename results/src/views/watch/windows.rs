//! The windows of a watch, as *stretches*: single windows at first, and later consecutive ones that were merged to save room.

use jiff::Timestamp;

use super::milliseconds;
use crate::text::words::count;
use crate::verdict::Verdict;

const STRETCHES_MAX: usize = 200;
/// The latest windows are never merged. That includes all that wait for their check.
const SINGLE: usize = 30;

#[derive(Debug, Clone, Default)]
pub(super) struct Window {
    pub(super) number: u64,
    /// The name of its directory. None if it could not begin.
    pub(super) folder: Option<String>,
}

/// Numbers of windows, in the order of [`Verdict::ALL`].
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Tally([u64; Verdict::ALL.len()]);

impl Tally {
    fn add(mut self, other: Self) -> Self {
        self.0.iter_mut().zip(other.0).for_each(|(sum, more)| *sum += more);
        self
    }

    /// `3 pass, 1 violation`.
    pub(super) fn text(self) -> String {
        let seen = Verdict::ALL.into_iter().zip(self.0).filter(|(_, windows)| *windows > 0);
        Vec::from_iter(seen.map(|(verdict, windows)| format!("{} {verdict}", count(windows)))).join(", ")
    }
}

#[derive(Debug, Clone)]
pub(super) struct Stretch {
    /// The numbers of its first and last window.
    pub(super) numbers: (u64, u64),
    pub(super) from: Timestamp,
    /// None while it is running.
    pub(super) to: Option<Timestamp>,
    /// The most severe. None until it is checked.
    pub(super) verdict: Option<Verdict>,
    /// The first window with that verdict.
    pub(super) example: Window,
    pub(super) tally: Tally,
}

impl Stretch {
    fn absorb(&mut self, next: Self) {
        let verdict = self.verdict.into_iter().chain(next.verdict).reduce(Verdict::combine);
        if verdict != self.verdict {
            (self.verdict, self.example) = (verdict, next.example);
        }
        (self.numbers.1, self.to, self.tally) = (next.numbers.1, next.to, self.tally.add(next.tally));
    }
}

/// In order of their numbers.
#[derive(Debug, Clone, Default)]
pub(super) struct Windows(pub(super) Vec<Stretch>);

impl Windows {
    pub(super) fn begin(&mut self, window: Window, from: Timestamp) {
        let (numbers, tally) = ((window.number, window.number), Tally::default());
        let at = self.0.partition_point(|stretch| stretch.numbers.1 < window.number);
        self.0.insert(at, Stretch { numbers, from, to: None, verdict: None, example: window, tally });
        if self.0.len() > STRETCHES_MAX {
            self.merge_two();
        }
    }

    /// Merges the neighbours that make the shortest stretch, preferably with the same verdict.
    fn merge_two(&mut self) {
        let cost = |at: &usize| {
            let (one, next) = (&self.0[*at], &self.0[*at + 1]);
            (one.verdict != next.verdict, milliseconds(one.from, next.to.unwrap_or(next.from)))
        };
        if let Some(at) = (0..self.0.len() - SINGLE - 1).min_by_key(cost) {
            let next = self.0.remove(at + 1);
            self.0[at].absorb(next);
        }
    }

    /// Ends a window, unless it has ended. One that could not begin is added, without a length.
    pub(super) fn end(&mut self, number: u64, now: Timestamp) -> &mut Stretch {
        if !self.0.iter().rev().any(|stretch| (stretch.numbers.0..=stretch.numbers.1).contains(&number)) {
            self.begin(Window { number, folder: None }, now);
        }
        let at = self.0.partition_point(|stretch| stretch.numbers.1 < number);
        self.0[at].to.get_or_insert(now);
        &mut self.0[at]
    }

    /// Returns the window, with its start and end.
    pub(super) fn set_verdict(
        &mut self,
        number: u64,
        verdict: Verdict,
        now: Timestamp,
    ) -> (Window, Timestamp, Timestamp) {
        let stretch = self.end(number, now);
        (stretch.verdict, stretch.tally) =
            (Some(verdict), Tally(Verdict::ALL.map(|one| u64::from(one == verdict))));
        (stretch.example.clone(), stretch.from, stretch.to.unwrap_or(now))
    }

    pub(super) fn total(&self) -> Tally {
        self.0.iter().fold(Tally::default(), |sum, stretch| sum.add(stretch.tally))
    }
}
