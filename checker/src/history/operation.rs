//! Operations: an invocation and its completion.
//!
//! An operation without a completion is *open*. An event's `via` says how the request was sent.
//!
//! Real time is the order of the events, so an operation's interval is a pair of *positions* in the slice
//! that it was paired from, not a pair of times. An operation that never completed is indeterminate, like
//! one that completed with `info`: it may take effect at any moment after its invocation, or never.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::payload::{CustomCall, is_argument};
use super::{CarriedWrite, Consistency, Event, EventType, Key, LazyValue, Number};
use crate::collections::ids::{IdVec, ids};

/// What is known of an operation once the history has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// It happened between its invocation and its completion.
    Ok,
    /// It certainly did not happen.
    Fail,
    /// It may have happened, at any moment after its invocation, or not: `info`, or still open at the end.
    Info,
}

/// An invocation and, where there is one, its completion.
#[derive(Debug, Clone, Copy)]
pub struct Operation<'h> {
    /// The `index` of the invocation, as certificates name it. Where the events carry no usable indexes
    /// (they do not increase), the position of the invocation.
    pub index: u64,
    /// The position of the invocation in the history.
    pub call: usize,
    /// The position of the completion, if there is one.
    pub ret: Option<usize>,
    /// The event that began it.
    pub invocation: &'h Event,
    /// The event that ended it; none while it is open.
    pub completion: Option<&'h Event>,
}

/// The function that reads one node's local state without contacting others. It is not a client read.
pub const REPLICA_READ: &str = "replica-read";

/// The `via` of a read that the test marked as final.
pub const FINAL: &str = "final";

/// The `via` of a read by which the test waits for replicas to converge. It is never a final read.
pub const CHECKPOINT: &str = "checkpoint";

/// The function that creates an account of a bank, with its first balance.
pub(crate) const OPEN_ACCOUNT: &str = "open";

/// The function that reads a secondary index. Its result lists the pages.
pub const INDEX_READ: &str = "index-read";

/// The function that creates a global index under load, or asks for its status.
pub const INDEX_STATUS: &str = "index-status";

/// The function that reads the new records of a stream.
pub const POLL: &str = "poll";

/// The error of an operation whose condition was false. Only the bare string counts: a list that contains it may come from
/// another tool and mean something else.
pub const CONDITION_FAILED: &str = "condition-failed";

impl Outcome {
    /// Its name in a history.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }
}

impl<'h> Operation<'h> {
    /// An open operation at position 0, as if this invocation were the whole history.
    pub(crate) fn open(invocation: &'h Event) -> Self {
        Self { index: invocation.index, call: 0, ret: None, invocation, completion: None }
    }

    /// Whether its request may have been sent more than once: its outcome is not `ok`, or one of its events has an `attempt`
    /// above 1.
    pub(crate) fn may_have_been_resent(&self) -> bool {
        let mut events = std::iter::once(self.invocation).chain(self.completion);
        self.outcome() != Outcome::Ok || events.any(|event| event.extra().attempt > Some(1))
    }

    /// Its outcome. An open operation is `Info`.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        match self.completion.map(|event| event.kind) {
            Some(EventType::Ok) => Outcome::Ok,
            Some(EventType::Fail) => Outcome::Fail,
            Some(EventType::Info | EventType::Invoke) | None => Outcome::Info,
        }
    }

    /// The name of the operation's function, such as `read` or `cas`.
    #[must_use]
    pub fn f(&self) -> &'h str {
        &self.invocation.f
    }

    /// The key, as the invocation names it.
    #[must_use]
    pub fn key(&self) -> Option<&'h Key> {
        self.invocation.key.as_ref()
    }

    /// The argument: the invocation's value or, if that is null in an update or transaction, the value of the `ok`.
    #[must_use]
    pub fn argument(&self) -> &'h Value {
        self.lazy_argument()
    }

    /// The argument, without unpacking it.
    pub(crate) fn lazy_argument(&self) -> &'h LazyValue {
        match self.completion {
            Some(event) if self.invocation.value.is_null() && says_argument(event) => &event.value,
            _ => &self.invocation.value,
        }
    }

    /// The value that a `write` or `cas` tries to store, whatever its outcome. Null is a delete. None for other functions.
    pub(crate) fn written(&self) -> Option<&'h Value> {
        match self.f() {
            "write" => Some(self.argument()),
            "cas" => self.argument().get(1),
            _ => None,
        }
    }

    /// Whether only the completion has the argument.
    pub(crate) fn argument_came_late(&self) -> bool {
        self.invocation.value.is_null() && !self.lazy_argument().is_null()
    }

    /// The result: the completion's value, if it completed.
    #[must_use]
    pub fn result(&self) -> Option<&'h Value> {
        self.completion.map(|event| &*event.value)
    }

    /// The value just before the operation, if the server reported it.
    #[must_use]
    pub fn observed(&self) -> Option<&'h Value> {
        self.completion.and_then(|event| event.observed.as_deref())
    }

    /// The completion's error, if any.
    #[must_use]
    pub fn error(&self) -> Option<&'h Value> {
        self.completion.and_then(|event| event.error.as_deref())
    }

    /// Whether it failed because its condition was false, which is a normal response: the completion is `fail`, and has the error
    /// `condition-failed` or an `observed` value.
    #[must_use]
    pub fn condition_failed(&self) -> bool {
        let says = |event: &Event| {
            event.observed.is_some()
                || event.error.as_deref().and_then(Value::as_str) == Some(CONDITION_FAILED)
        };
        self.outcome() == Outcome::Fail && self.completion.is_some_and(says)
    }

    /// Whether the system served it: `ok`, or a failed condition. Anything else was rejected or got no response.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.outcome() == Outcome::Ok || self.condition_failed()
    }

    /// Whether it reads a single node's local state ([`REPLICA_READ`]).
    #[must_use]
    pub fn is_replica_read(&self) -> bool {
        self.f() == REPLICA_READ
    }

    /// Whether it concerns a secondary index, and so no object of the history's model.
    #[must_use]
    pub fn is_on_index(&self) -> bool {
        matches!(self.f(), INDEX_READ | INDEX_STATUS)
    }

    /// The name of the DynamoDB API that completed it, such as `GetItem`, if recorded.
    #[must_use]
    pub fn api(&self) -> Option<&'static str> {
        Some(self.completion?.value.observation()?.api)
    }

    /// Whether it was never sent because the run had reached a cost cap: its error is `cap-reached`.
    pub(crate) fn was_capped(&self) -> bool {
        self.completion.and_then(Event::error_name) == Some("cap-reached")
    }

    /// When it began, ns since the run began.
    #[must_use]
    pub fn start_ns(&self) -> u64 {
        self.invocation.time
    }

    /// When it completed, in ns since the run began, and never earlier than its invocation. None if it is still open.
    #[must_use]
    pub fn end_ns(&self) -> Option<u64> {
        self.completion.map(|event| event.time.max(self.invocation.time))
    }

    /// When it completed or, if it is still open, when it began.
    #[must_use]
    pub fn last_event_ns(&self) -> u64 {
        self.end_ns().unwrap_or(self.start_ns())
    }

    /// Its latency in ns, counted from the scheduled time under open-loop load. None if it is still open.
    #[must_use]
    pub fn latency_ns(&self) -> Option<u64> {
        let due = self.invocation.intended.map_or(self.invocation.time, Number::get);
        self.end_ns().map(|end| end.saturating_sub(due))
    }

    /// The partition that responded, if recorded.
    #[must_use]
    pub fn partition(&self) -> Option<&'h str> {
        let completed = self.completion.and_then(|event| event.partition.as_deref());
        completed.or(self.invocation.partition.as_deref())
    }

    /// How it was sent, such as `query` or `gsi`: the `via` of the completion, else of the invocation. Never `final`.
    #[must_use]
    pub fn via(&self) -> Option<&'h str> {
        // `final` and `checkpoint` are markers, not access paths.
        let via = |event: &'h Event| event.via.as_deref().filter(|&via| via != FINAL && via != CHECKPOINT);
        self.completion.and_then(via).or(via(self.invocation))
    }

    /// Whether the test marked it as a final read, on either of its events.
    #[must_use]
    pub fn is_marked_final(&self) -> bool {
        self.completion.into_iter().chain([self.invocation]).any(|event| event.via.as_deref() == Some(FINAL))
    }

    /// Whether the test was still waiting for the replicas when it sent this read.
    #[must_use]
    pub fn is_provisional(&self) -> bool {
        self.invocation.via.as_deref() == Some(CHECKPOINT)
    }

    /// Whether this read only states a bank's initial balances, and so is not a response from the system.
    pub(crate) fn is_initial(&self) -> bool {
        self.invocation.node.as_deref() == Some(INITIAL_NODE)
    }

    /// When it was really acknowledged, if it repeats a write of an earlier window of a watch.
    #[must_use]
    pub fn carried(&self) -> Option<&'h CarriedWrite> {
        self.invocation.extra().carried.as_deref()
    }

    /// The node that the request was sent to, from either event.
    #[must_use]
    pub fn node(&self) -> Option<&'h str> {
        let completed = self.completion.and_then(|event| event.node.as_deref());
        self.invocation.node.as_deref().or(completed)
    }

    /// Whether this is an eventually consistent read.
    #[must_use]
    pub fn is_eventual(&self) -> bool {
        let eventual = |event: &Event| event.consistency == Some(Consistency::Eventual);
        eventual(self.invocation) || self.completion.is_some_and(eventual)
    }

    /// The session: the client, or the process where no client is named.
    #[must_use]
    pub fn session(&self) -> Option<u64> {
        self.invocation.session()
    }
}

/// The `node` of the read that states a bank's initial balances.
pub(crate) const INITIAL_NODE: &str = "(initial state)";

/// Whether an event's value can replace a missing argument of the invocation: it is an `ok` of an update or transaction.
fn says_argument(event: &Event) -> bool {
    event.kind == EventType::Ok && is_argument(&event.f)
}

/// Splits operations into the objects that they concern, each in order of invocation. Operations without a
/// key are one object, whose key is `None`.
#[must_use]
pub fn by_key<'h>(operations: &[Operation<'h>]) -> BTreeMap<Option<&'h Key>, Vec<Operation<'h>>> {
    let mut objects = Objects::default();
    let keys: Vec<KeyId> = operations.iter().map(|operation| objects.number(operation.key())).collect();
    let mut sizes = IdVec::<KeyId, usize>::from(vec![0; objects.found.len()]);
    keys.iter().for_each(|&key| sizes[key] += 1);
    let mut split: IdVec<KeyId, _> = sizes.iter().map(|&size| Vec::with_capacity(size)).collect();
    for (&key, operation) in keys.iter().zip(operations) {
        split[key].push(*operation);
    }
    objects.found.into_vec().into_iter().zip(split.into_vec()).collect()
}

/// Assigns ids to keys, in order of first use.
#[derive(Default)]
pub(crate) struct Objects<'h> {
    found: IdVec<KeyId, Option<&'h Key>>,
    /// Text keys by the address of their name, which avoids hashing the text.
    by_address: FxHashMap<usize, KeyId>,
    /// Consulted once per address for a text key, since equal texts may have different addresses.
    by_key: FxHashMap<Option<&'h Key>, KeyId>,
}

impl<'h> Objects<'h> {
    pub(crate) fn into_keys(self) -> IdVec<KeyId, Option<&'h Key>> {
        self.found
    }

    /// The id of this key, assigned if the key is new.
    pub(crate) fn number(&mut self, key: Option<&'h Key>) -> KeyId {
        let address = if let Some(Key::Text(name)) = key { Some(name.address()) } else { None };
        let known = address.and_then(|address| self.by_address.get(&address).copied());
        known.unwrap_or_else(|| {
            let number = *self.by_key.entry(key).or_insert_with(|| self.found.push(key));
            self.by_address.extend(address.map(|address| (address, number)));
            number
        })
    }
}

ids! {
    /// The index of an operation in its history.
    pub(crate) OpId;
    /// The index of a key, in order of first use.
    pub(crate) KeyId;
}

impl<'v> CustomCall<'v> {
    /// The argument and, if recorded, the result of an operation of a user-defined model, taken from its events' values. None
    /// unless the invocation's value has the form `{"argument": …}`.
    #[must_use]
    pub fn of_operation(operation: &Operation<'v>) -> Option<Self> {
        let invoked = Self::of(&operation.invocation.value).filter(|call| call.result.is_none())?;
        Some(Self { result: operation.result().and_then(Self::of).and_then(|call| call.result), ..invoked })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{HistoryBuilder, pair};

    #[test]
    fn keys_are_told_apart_by_what_they_are_and_not_by_where_they_are_kept() {
        let mut history = HistoryBuilder::new();
        let keys = || [Key::from("1"), 1.into(), (-1).into(), "10".into(), "2".into()];
        for _ in 0..3 {
            // New keys each time: equal texts at different addresses.
            for key in keys() {
                history = history.on(key).read(0, 5);
            }
        }
        let events = history.events();
        let operations = pair(&events).unwrap();
        let objects = by_key(&operations);
        let order: Vec<_> = objects.keys().copied().flatten().cloned().collect();
        assert_eq!(order, [Key::from(-1), 1.into(), "1".into(), "10".into(), "2".into()]);
        for (key, operations) in objects {
            assert_eq!(operations.len(), 3, "{key:?}");
            assert!(operations.is_sorted_by_key(|operation| operation.call));
            assert!(operations.iter().all(|operation| operation.key() == key));
        }
    }

    #[test]
    fn splits_by_key_and_keeps_keyless_events_together() {
        let events = HistoryBuilder::new()
            .on("a")
            .write(0, 1)
            .on(1)
            .write(0, 2)
            .on("a")
            .read(1, 1)
            .without_key()
            .read(2, 5)
            .read(2, 6)
            .events();
        let operations = pair(&events).unwrap();
        let objects = by_key(&operations);
        assert_eq!(objects.len(), 3);
        assert_eq!(objects[&None].len(), 2);
        assert_eq!(objects[&Some(&Key::from("a"))].len(), 2);
    }
}
