//! The least and the greatest value that a response can show, given a known value and the changes since.

use std::fmt;

use growler_checker::history::{Operation, Outcome};

use crate::report::diagram::quote::{may_affect, precedes};

/// An increment, or one side of a transfer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Change<'h> {
    pub(super) op: Operation<'h>,
    pub(super) delta: i128,
}

/// A response that shows the value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Observation<'h> {
    pub(super) op: Operation<'h>,
    pub(super) value: i128,
    /// What the same operation then added.
    pub(super) delta: i128,
}

impl Observation<'_> {
    /// An increment shows the value that it found, not the one that it left.
    pub(super) fn verb(&self) -> &'static str {
        if self.op.f() == "add" { "found" } else { "returned" }
    }
}

/// Where a range starts from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Base<'h> {
    Initial(i128),
    /// A strongly consistent response, completed before the one in question was invoked.
    Observed(Observation<'h>),
    /// The initial value, for a read that may lack any change.
    Lagging(i128),
}

impl<'h> Base<'h> {
    pub(super) fn value(&self) -> i128 {
        match *self {
            Self::Initial(value) | Self::Lagging(value) => value,
            Self::Observed(seen) => seen.value + seen.delta,
        }
    }

    pub(super) fn op(&self) -> Option<&Operation<'h>> {
        if let Self::Observed(seen) = self { Some(&seen.op) } else { None }
    }

    /// Whether the change failed, or is certainly part of the base's value.
    pub(super) fn excludes(&self, change: &Change<'_>) -> bool {
        change.op.outcome() == Outcome::Fail
            || self.op().is_some_and(|base| base.call == change.op.call || precedes(&change.op, base))
    }

    /// Whether the change, once acknowledged, must show on top of the base. One that overlaps the base may be part of it.
    pub(super) fn requires(&self, change: &Change<'_>) -> bool {
        change.op.outcome() == Outcome::Ok
            && !matches!(self, Self::Lagging(_))
            && self.op().is_none_or(|base| precedes(base, &change.op))
    }
}

/// Both ends are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Range {
    pub(super) low: i128,
    pub(super) high: i128,
}

impl Range {
    pub(super) fn exactly(value: i128) -> Self {
        Self { low: value, high: value }
    }

    /// With a change that may or may not be applied.
    pub(super) fn widened(self, delta: i128) -> Self {
        Self { low: self.low + delta.min(0), high: self.high + delta.max(0) }
    }

    /// With such a change known to be applied.
    pub(super) fn applied(self, delta: i128) -> Self {
        Self { low: self.low + delta.max(0), high: self.high + delta.min(0) }
    }

    /// With such a change known not to be applied.
    pub(super) fn unapplied(self, delta: i128) -> Self {
        Self { low: self.low - delta.min(0), high: self.high - delta.max(0) }
    }

    /// How far the value is outside: negative below, positive above, 0 inside.
    pub(super) fn gap(self, value: i128) -> i128 {
        (value - self.low).min(0) + (value - self.high).max(0)
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { low, high } = self;
        if low == high { write!(f, "{low}") } else { write!(f, "{low} to {high}") }
    }
}

/// `1 too low`.
pub(super) fn gap_words(gap: i128) -> String {
    format!("{} too {}", gap.abs(), if gap < 0 { "low" } else { "high" })
}

/// The range of one response, and the changes that make it.
#[derive(Debug)]
pub(super) struct Bounds<'h> {
    pub(super) base: Base<'h>,
    pub(super) certain: Vec<Change<'h>>,
    pub(super) possible: Vec<Change<'h>>,
    pub(super) range: Range,
}

impl<'h> Bounds<'h> {
    pub(super) fn of(read: &Operation<'_>, base: Base<'h>, changes: &[Change<'h>]) -> Self {
        let counts = |change: &&Change<'_>| {
            change.op.call != read.call && may_affect(&change.op, read) && !base.excludes(change)
        };
        let (certain, possible): (Vec<Change<'h>>, Vec<Change<'h>>) = changes
            .iter()
            .filter(counts)
            .partition(|change| base.requires(change) && precedes(&change.op, read));
        let sum = base.value() + certain.iter().map(|change| change.delta).sum::<i128>();
        let range = possible.iter().fold(Range::exactly(sum), |range, change| range.widened(change.delta));
        Self { base, certain, possible, range }
    }

    /// The bounds from the first of the bases that the response contradicts.
    pub(super) fn violated(
        seen: &Observation<'_>,
        bases: impl IntoIterator<Item = Base<'h>>,
        changes: &[Change<'h>],
    ) -> Option<Self> {
        let mut all = bases.into_iter().map(|base| Self::of(&seen.op, base, changes));
        all.find(|bounds| bounds.range.gap(seen.value) != 0)
    }
}

/// Earlier responses are tried as a base up to this number, since each takes a pass over the changes.
const BASES_MAX: usize = 64;

/// The last responses that precede a read, the latest first. Then the first responses, which later errors cannot have
/// affected.
pub(super) fn earlier<'h>(
    observations: &[Observation<'h>],
    read: &Operation<'_>,
) -> impl Iterator<Item = Base<'h>> {
    let before = observations.iter().rev().filter(|seen| precedes(&seen.op, read));
    before.clone().take(BASES_MAX).chain(before.rev().take(BASES_MAX / 8)).map(|seen| Base::Observed(*seen))
}
