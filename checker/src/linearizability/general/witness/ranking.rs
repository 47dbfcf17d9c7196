//! The two rankings of the witness search, which looks for one linearization. They only affect speed.
//!
//! A *candidate* is a prefix of a linearization, and a *level* holds the candidates that have reached one return. A stuck
//! search revisits earlier levels in ever wider *rounds*, numbered by `round`. A *task* is an untried extension, and its
//! *source* is either the pending or the indeterminate operations.

/// A rule for which candidates the search extends first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) enum Ranking {
    /// Prefers candidates that apply the fewest writes ahead of their returns. It suits writes that hide earlier ones,
    /// as in a register.
    JustInTime,
    /// Prefers candidates that are closest to the order of the intervals' midpoints. It suits writes whose effects
    /// last, as in a queue or a counter.
    Timing,
}

impl Ranking {
    /// How many levels a round goes back.
    pub(super) fn depth(self, round: u32) -> usize {
        let doubling = (1 << round.min(30)) - 1;
        match self {
            Self::JustInTime => doubling,
            // Its mistakes are mostly recent, so the first ten rounds grow in width rather than depth.
            Self::Timing => 3 * round as usize + doubling / 32,
        }
    }

    /// How many tasks of each source a round takes from a level.
    pub(super) fn width(self, round: u32) -> u64 {
        match self {
            Self::JustInTime => 2 << (round / 2).min(40),
            Self::Timing => 4 << round.min(40),
        }
    }
}
