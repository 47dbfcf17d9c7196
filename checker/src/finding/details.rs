//! The part of a finding that reports draw: its wrong response, its suspects, and what was expected instead.
//!
//! A *suspect* is a write that would explain the wrong response. A bank's *snapshot* is a read of all accounts at once.
//!
//! An operation is the index of its invocation. Lists are cut to what a diagram shows.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cause::Cause;
use super::facts::Facts;
use super::facts::bank::{self, Amount};
use super::facts::dynamodb::index::IndexFacts;
use super::facts::dynamodb::stream::StreamFacts;
use super::facts::dynamodb::{CallFacts, DynamodbFacts};
use super::facts::isolation::IsolationFacts;
use super::op::Op;
use crate::anomaly::Anomaly;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Details {
    /// The wrong response. Of several that only contradict each other, it is the last to complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wrong: Option<u64>,
    /// The operation that the wrong response contradicts, such as the write that it missed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contradicts: Option<u64>,
    /// The wrong responses of the further findings of this name, which are counted but not listed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unlisted: Vec<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub suspects: Vec<Suspect>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<Expected>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<Replicas>,
    /// The initial balances that a bank's check knew, which the history may not record. Dropped once `expected` is set.
    #[serde(skip)]
    pub(crate) initial_balances: Option<BTreeMap<String, i64>>,
}

impl Details {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Deserializes details, or returns empty ones if that fails. A stored run may have another form; a
    /// report then derives them again.
    pub(super) fn or_empty<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Box<Self>, D::Error> {
        Ok(Box::new(Self::decode(Value::deserialize(deserializer)?)))
    }

    /// Converts stored JSON to details, or returns empty ones if that fails. Not generic, so that it is compiled once.
    #[inline(never)]
    fn decode(stored: Value) -> Self {
        serde_json::from_value(stored).unwrap_or_default()
    }
}

/// The kind of diagram that a finding gets, with its data. Other crates cannot match [`Facts`] exhaustively, but they
/// can match this.
#[derive(Debug, Clone, Copy)]
pub enum Shape<'a> {
    Requests,
    Call(&'a CallFacts),
    Index(&'a IndexFacts),
    Stream(&'a StreamFacts),
    Transactions(Option<&'a IsolationFacts>),
    Value(&'a Expected),
    Operations,
}

impl<'a> Shape<'a> {
    #[must_use]
    pub fn of(facts: &'a Facts, anomaly: &Anomaly, details: &'a Details) -> Self {
        match facts {
            Facts::Api(_) => Self::Requests,
            Facts::Dynamodb(DynamodbFacts::Call(facts)) => Self::Call(facts),
            Facts::Dynamodb(DynamodbFacts::Index(facts)) => Self::Index(facts),
            Facts::Dynamodb(DynamodbFacts::Stream(facts)) => Self::Stream(facts),
            Facts::Isolation(facts) => Self::Transactions(Some(facts)),
            // A stored cycle may have no facts: a new check reports the cycle's cause instead.
            Facts::Unstated if !anomaly.dependencies.is_empty() => Self::Transactions(None),
            Facts::Bank(_)
            | Facts::Eventual(_)
            | Facts::Object(_)
            | Facts::Provenance(_)
            | Facts::Unstated => details.expected.as_ref().map_or(Self::Operations, Self::Value),
            Facts::Copies(_)
            | Facts::Diagnosis(_)
            | Facts::Grant(_)
            | Facts::Log(_)
            | Facts::Order(_)
            | Facts::Register(_)
            | Facts::Run(_) => Self::Operations,
        }
    }
}

/// A write that would explain the wrong response, and the name that the anomaly would have in that case.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Suspect {
    pub op: Op,
    pub anomaly: String,
}

impl Suspect {
    pub(crate) fn new(index: u64, cause: Cause) -> Self {
        Self { op: Op::Index(index), anomaly: cause.name().to_owned() }
    }
}

/// What the wrong response should have been.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Expected {
    /// In a `collision`, two increments found the same value of a counter that moves in one direction only.
    Counter {
        bounds: Option<Box<Bounds>>,
        collision: Option<[u64; 2]>,
    },
    /// The `bounds` are those of one account. There are none if each balance is possible by itself.
    Balances {
        bounds: Option<(String, Box<Bounds>)>,
        accounts: Option<Accounts>,
    },
    Total {
        totals: Box<Totals>,
        accounts: Option<Accounts>,
    },
    Elements(Elements),
}

/// The range of values that a counter or a balance may have. Both ends are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "bank::Range", into = "bank::Range")]
pub struct Range {
    pub low: i128,
    pub high: i128,
}

impl Range {
    pub(crate) fn exactly(value: i128) -> Self {
        Self { low: value, high: value }
    }

    /// Widens the range to allow for a change of `delta` that may or may not be applied.
    pub(crate) fn widened(self, delta: i128) -> Self {
        Self { low: self.low + delta.min(0), high: self.high + delta.max(0) }
    }

    /// Narrows a range that was `widened` by `delta` to the case in which the change was applied.
    pub(crate) fn applied(self, delta: i128) -> Self {
        Self { low: self.low + delta.max(0), high: self.high + delta.min(0) }
    }

    /// Narrows a range that was `widened` by `delta` to the case in which the change was not applied.
    pub(crate) fn unapplied(self, delta: i128) -> Self {
        Self { low: self.low - delta.min(0), high: self.high - delta.max(0) }
    }

    /// How far the value is outside: negative below, positive above, 0 inside.
    #[must_use]
    pub fn gap(self, value: i128) -> i128 {
        (value - self.low).min(0) + (value - self.high).max(0)
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { low, high } = self;
        if low == high { write!(f, "{low}") } else { write!(f, "{low} to {high}") }
    }
}

impl From<bank::Range> for Range {
    fn from(range: bank::Range) -> Self {
        Self { low: range.least.0, high: range.most.0 }
    }
}

impl From<Range> for bank::Range {
    fn from(range: Range) -> Self {
        (range.low, range.high).into()
    }
}

/// A counter value or balance that lies outside its allowed range, and how that range is computed: from a start value, plus the
/// changes that the response must or may include.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Bounds {
    pub read: u64,
    pub observed: Amount,
    pub range: Range,
    /// The earlier response from which the sum starts. None for the initial value.
    pub base: Option<u64>,
    pub start: Amount,
    /// Whether the response may lack any change.
    pub may_lag: bool,
    /// The changes since `base` that the response must include. Those in `possible` it may or may not include.
    pub certain: Changes,
    pub possible: Changes,
    /// Whether other responses make the range narrower than this sum.
    pub is_narrowed: bool,
}

impl Bounds {
    /// How far the observed value is outside the allowed range: negative below, positive above.
    #[must_use]
    pub fn gap(&self) -> i128 {
        self.range.gap(self.observed.0)
    }
}

/// Some increments of a counter, or debits and credits of an account: their count, and the range of their sum. If there are
/// only a few, all are `listed` as (operation, amount); otherwise none is.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    pub count: usize,
    pub sum: Range,
    pub listed: Vec<(u64, Amount)>,
}

/// The snapshots of a bank around a wrong total. A pair is a read and the total that it returned.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Totals {
    pub expected: Amount,
    /// The last right snapshot. None if there is only the initial state.
    pub earlier: Option<u64>,
    pub first_wrong: (u64, Amount),
    /// The last snapshot, if the total stays wrong.
    pub last: Option<(u64, Amount)>,
    pub right_again: Option<u64>,
}

/// The accounts of a bank's read that a report lists, and counts of the omitted ones.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Accounts {
    pub read: u64,
    /// Whether the read had to be up to date. Otherwise it has no ranges.
    pub has_ranges: bool,
    pub listed: Vec<Account>,
    pub omitted: usize,
    pub omitted_wrong: usize,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Account {
    pub name: String,
    pub earlier: Option<Amount>,
    /// Some of the account's transfers since the `earlier` balance. `omitted` counts the others.
    pub legs: Vec<Leg>,
    pub omitted: usize,
    pub range: Option<Range>,
    pub observed: Amount,
}

/// One account's side of a transfer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Leg {
    pub op: u64,
    pub amount: Amount,
    pub other_account: String,
    /// Whether the read must include it.
    pub is_due: bool,
    /// Whether the read shows one side of this transfer without the other.
    pub is_torn: bool,
    /// For a torn transfer, whether the balance includes this side. None if the transfer is not torn, or if the balance
    /// does not settle the question.
    pub is_included: Option<bool>,
}

/// A wrong read of a set, for a table: the element that the finding is about (`subject`), and `rows` for it and its neighbours
/// in the order of their first writes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Elements {
    pub read: u64,
    pub subject: Element,
    /// How many other elements have the same mismatch.
    pub alike: usize,
    pub rows: Vec<ElementRow>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum ElementRow {
    Listed(Element),
    /// Elements that are only counted, as right or wrong. `mismatch` is given if all the wrong ones have the same.
    Omitted {
        right: usize,
        wrong: usize,
        mismatch: Option<Mismatch>,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Element {
    pub value: Value,
    pub expected: Presence,
    /// How often the read returned it.
    pub count: usize,
    pub mismatch: Option<Mismatch>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Presence {
    /// The element must be present. The given add, or read that returned the element, precedes the read, and no remove
    /// can come between.
    Present(u64),
    /// The element must be absent. The given remove precedes the read, and no add can come between.
    Absent(u64),
    /// No add of the element can have taken effect yet. The given add, if any, failed or came too late.
    NotAdded(Option<u64>),
    Either,
    /// The read differs from the writes, which eventual consistency allows.
    Lagging,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mismatch {
    Missing,
    Removed,
    Unexpected,
    Repeated,
}

/// The final reads of a key, and the acknowledged writes that some of them lack.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replicas {
    /// Sorted by node for replica reads, and otherwise in the history's order.
    pub reads: Vec<u64>,
    /// Nodes that are not replicas of the key.
    pub other_nodes: Vec<String>,
    pub writes: Vec<ReplicatedWrite>,
    pub omitted: usize,
    /// Whether the key may have been deleted, so that replicas may have forgotten writes.
    pub may_forget: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ReplicatedWrite {
    pub op: u64,
    /// Its status in each of the final reads. None where the two cannot be compared.
    pub statuses: Vec<Option<WriteStatus>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WriteStatus {
    Visible,
    Superseded,
    Absent,
}
