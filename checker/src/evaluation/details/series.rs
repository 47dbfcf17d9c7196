//! The changes of a counter or an account over time, and the range of values that a response may show, for a finding's diagram.
//!
//! A range starts from a *base*: the initial value or an earlier response. Changes that the response must include shift
//! the range, and changes that it may include widen it.
//!
//! Example: a read returns 10. Then an increment of 2 is acknowledged, and one of 5 times out. A later read must return
//! a value from 12 to 17.

use std::collections::BTreeMap;

use serde_json::Value;

use super::finding_in_history::{may_affect, precedes};
use crate::finding::details::{Bounds, Changes, Range};
use crate::finding::facts::bank::Amount;
use crate::history::{Key, Operation, Outcome};
use crate::invariants::bank::{Transfer, reads};
use crate::invariants::transfers::is_strong;

/// How many of the most recent responses are tried as a base. Each takes a pass over the changes.
const BASES_MAX: usize = 64;
/// Up to this many changes are listed. More are summed.
const LISTED_MAX: usize = 2;

/// An increment, or one side of a transfer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Change<'h> {
    pub(super) op: Operation<'h>,
    pub(super) delta: i128,
}

/// A response that shows the value.
#[derive(Debug, Clone, Copy)]
pub struct Observation<'h> {
    /// A read, or an increment with its old value.
    pub op: Operation<'h>,
    /// The value that the operation observed.
    pub value: i128,
    /// The amount that the operation then added. Zero for a read.
    pub delta: i128,
}

impl<'h> Observation<'h> {
    /// The counter value that an operation observed. `None` if its response shows none.
    #[must_use]
    pub fn of_counter(op: &Operation<'h>) -> Option<Self> {
        let (value, delta) = match (op.f(), op.outcome()) {
            ("add", Outcome::Ok) => (op.observed()?, integer(op.argument())?),
            ("read", Outcome::Ok) => (op.result()?, 0),
            _ => return None,
        };
        Some(Self { op: *op, value: integer(value)?, delta })
    }

    pub(super) fn of_account(read: &Operation<'h>, account: &str) -> Option<Self> {
        Some(Self { op: *read, value: read.result()?.get(account)?.as_i64()?.into(), delta: 0 })
    }
}

/// The value as an integer, or `None` if it is not one. Null, a counter that does not exist yet, is 0.
pub(super) fn integer(value: &Value) -> Option<i128> {
    let number = value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from));
    if value.is_null() { Some(0) } else { number }
}

pub(super) fn changes_by_account<'h>(operations: &[Operation<'h>]) -> BTreeMap<String, Vec<Change<'h>>> {
    let mut changes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for Transfer { operation: op, from, to, amount, .. } in operations.iter().filter_map(Transfer::of) {
        changes.entry(from).or_default().push(Change { op, delta: -amount });
        changes.entry(to).or_default().push(Change { op, delta: amount });
    }
    changes
}

/// The changes of one counter or account and the responses that show its value, each in order of invocation.
#[derive(Debug)]
pub struct Series<'h> {
    pub(super) changes: Vec<Change<'h>>,
    /// The strongly consistent responses.
    pub observations: Vec<Observation<'h>>,
}

impl<'h> Series<'h> {
    /// The series of the counter with this key, without failed operations. `None` if an increment is not an integer.
    #[must_use]
    pub fn of_counter(operations: &[Operation<'h>], key: Option<&Key>) -> Option<Self> {
        let of_key = operations.iter().filter(|op| op.key() == key && op.outcome() != Outcome::Fail);
        let adds = of_key.clone().filter(|op| op.f() == "add");
        Some(Self {
            changes: adds
                .map(|op| Some(Change { op: *op, delta: integer(op.argument())? }))
                .collect::<Option<_>>()?,
            observations: of_key.filter(|op| !op.is_eventual()).filter_map(Observation::of_counter).collect(),
        })
    }

    /// The series of one account of a bank, from the operations on the key of `until` that were invoked before it completed.
    #[must_use]
    pub fn of_account(operations: &[Operation<'h>], account: &str, until: &Operation<'_>) -> Self {
        let operations = &operations[..operations.partition_point(|op| Some(op.call) < until.ret)];
        let operations: Vec<_> = operations.iter().filter(|op| op.key() == until.key()).copied().collect();
        let strong = reads(&operations).filter(|read| is_strong(read));
        Self {
            changes: changes_by_account(&operations).remove(account).unwrap_or_default(),
            observations: strong.filter_map(|read| Observation::of_account(read, account)).collect(),
        }
    }

    /// Whether no change is negative.
    #[must_use]
    pub fn grows(&self) -> bool {
        self.changes.iter().all(|change| change.delta >= 0)
    }

    /// For each change, the position of its invocation in the history, and its amount.
    pub fn amounts(&self) -> impl DoubleEndedIterator<Item = (usize, i128)> {
        self.changes.iter().map(|change| (change.op.call, change.delta))
    }

    /// How the allowed range develops from the base of `bounds` up to `read`. Each item is a position in the history at
    /// which the range changes, and the range from then on.
    #[must_use]
    pub fn band(&self, bounds: &Bounds, read: &Operation<'_>) -> Vec<(usize, Range)> {
        let base = match self.observations.iter().find(|seen| Some(seen.op.index) == bounds.base) {
            Some(seen) => Base::Observed(*seen),
            None if bounds.may_lag => Base::Lagging(bounds.start.0),
            None => Base::Initial(bounds.start.0),
        };
        let sum = Sum::of(read, base, &self.changes);

        let mut events = Vec::new();
        for change in sum.certain.iter().chain(&sum.possible) {
            events.push((change.op.call, false, change.delta));
            let end = change.op.ret.filter(|&ret| Some(ret) < read.ret && base.requires(change));
            events.extend(end.map(|ret| (ret, true, change.delta)));
        }
        events.sort_unstable();

        let mut range = Range::exactly(bounds.start.0);
        let mut band = Vec::new();
        for (position, is_acknowledged, delta) in events {
            range = if is_acknowledged { range.applied(delta) } else { range.widened(delta) };
            band.push((position, range));
        }
        band
    }

    /// The responses to try as a base for `read`: the last ones that precede it, latest first. A few of the earliest that
    /// precede it follow, because later errors cannot have affected them.
    pub(super) fn bases_before(&self, read: &Operation<'_>) -> impl Iterator<Item = Base<'h>> {
        let before = self.observations.iter().rev().filter(|seen| precedes(&seen.op, read));
        before
            .clone()
            .take(BASES_MAX)
            .chain(before.rev().take(BASES_MAX / 8))
            .map(|seen| Base::Observed(*seen))
    }

    /// The allowed range and how it arises, for the first of `bases` whose range excludes the value of `seen`. `None` if no
    /// base's range does.
    pub(super) fn violated(
        &self,
        seen: &Observation<'_>,
        bases: impl IntoIterator<Item = Base<'h>>,
    ) -> Option<Box<Bounds>> {
        let mut sums = bases.into_iter().map(|base| Sum::of(&seen.op, base, &self.changes));
        sums.find_map(|sum| sum.leading_to(sum.range, seen))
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

    /// Whether a change must not be added to this base, because it failed or is certainly part of the base's value.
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

/// The range of values that one response may show, with its base and the changes that it must (`certain`) or may
/// (`possible`) include.
#[derive(Debug)]
pub(super) struct Sum<'h> {
    pub(super) base: Base<'h>,
    pub(super) certain: Vec<Change<'h>>,
    pub(super) possible: Vec<Change<'h>>,
    pub(super) range: Range,
}

impl<'h> Sum<'h> {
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

    /// The `Bounds` that show how this sum leads to `range`, which the response `seen` violates. `None` unless the
    /// sum's own range contains `range` and excludes the observed value.
    pub(super) fn leading_to(&self, range: Range, seen: &Observation<'_>) -> Option<Box<Bounds>> {
        if self.range.gap(seen.value) == 0
            || self.range.gap(range.low) != 0
            || self.range.gap(range.high) != 0
        {
            return None;
        }

        let certain = Range::exactly(self.certain.iter().map(|change| change.delta).sum());
        let possible = self.possible.iter().fold(Range::exactly(0), |sum, change| sum.widened(change.delta));
        Some(Box::new(Bounds {
            read: seen.op.index,
            observed: Amount(seen.value),
            range,
            base: self.base.op().map(|op| op.index),
            start: Amount(self.base.value()),
            may_lag: matches!(self.base, Base::Lagging(_)),
            certain: summary(&self.certain, certain),
            possible: summary(&self.possible, possible),
            is_narrowed: range != self.range,
        }))
    }
}

fn summary(changes: &[Change<'_>], sum: Range) -> Changes {
    let listed = if changes.len() <= LISTED_MAX { changes } else { &[] };
    Changes {
        count: changes.len(),
        sum,
        listed: listed.iter().map(|change| (change.op.index, Amount(change.delta))).collect(),
    }
}
