//! An index of the store's version metadata, built once for all checks.
//!
//! A [`VersionIndex`] holds a history's operations, ids for their keys and sessions, and each response's clock, dots, timestamp and
//! version number. Each key gets an [`Order`], chosen from the best metadata that its responses carry.
//!
//! | order | a response includes a write if |
//! |---|---|
//! | [`Order::Clock`] | its clock covers the write's dot (dotted version vectors; Preguiça et al. 2010) |
//! | [`Order::Timestamp`] | its timestamp is not less than the write's: last-writer-wins, where older ones never count |
//! | [`Order::Integer`] | its version number is not less than the write's |
//! | [`Order::RealTime`] | its value was not written by an operation that had ended before the write began |
//!
//! A [`Dot`] identifies one write by an *actor* (the writer that the store names, such as `n1/3`) and that actor's
//! counter. A clock is a list of dots, one per actor, sorted by actor. It covers every dot of an actor up to the
//! counter. Actors are numbered separately for each key, so a dot also identifies its key.
//!
//! A key that the store forgets and that is then written again starts a new *incarnation*, which the code calls a
//! *life*.
//!
//! **Missing writes.** [`VersionIndex::lacks`] is true only if a response certainly misses a write, so it causes no false
//! positives:
//!
//! - A response without comparable metadata lacks nothing.
//! - *Collected tombstones.* Once all replicas hold the same tombstone, a store may forget the key and its clock. It then
//!   responds as if the key had never existed, and actors start new epochs. So a missing dot proves nothing if a delete was
//!   invoked before the response arrived and had not ended before the dot's write began. But a store forgets a whole state
//!   at once, and every later state includes that of the write's own response. So if the response still has any actor of
//!   the write's clock, nothing was forgotten and the dot is missing.
//! - *Real time* is certain only under [`Rules::ordered_writes`]. Otherwise the caller must confirm what it suggests
//!   (`convergence::write_order`). An indeterminate write may take effect at any later time, so it never counts as older.
//!   A value that several operations wrote counts as older only if all of them are.
//!
//! Example: a write returns the dot `n1:3` and the clock `{n1: 3}`. A read with the clock `{n1: 2}` lacks it. A read with
//! an empty clock lacks it only if no delete can have intervened.
//!
//! This module must never order two versions by their values or by their recorded wall-clock times.

mod action;
mod clock;
mod incarnations;
mod keys;
mod session;
#[cfg(test)]
mod tests;
mod total_order;

use std::sync::Arc;

use crate::collections::counter_search::upto;
use crate::collections::groups::Groups;
use crate::collections::ids::{Id, IdVec};
use crate::collections::span::Span;
use crate::history::{CausalContext, Event, Key, Objects, Operation, Outcome, Process, Version};
pub(crate) use crate::history::{KeyId, Moment, OpId};

pub(crate) use action::{Action, OperationKinds};
pub(crate) use clock::{Dot, Stamp, add, counter, covers, includes, meet};
pub(crate) use incarnations::LifeId;
pub(crate) use keys::ActorId;
use keys::{Actors, Deletes};
use session::Sessions;
pub(crate) use session::{Session, SessionId};

/// The position, in a total order of versions, of a response that may include every write.
const ANYTHING: u64 = u64::MAX;

/// The position, in a total order of versions, that every response has reached.
const NOTHING: u64 = 0;

/// Properties of the store that a history does not record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rules {
    /// Conflicts are resolved by the greatest timestamp.
    pub lww: bool,
    /// The writes of one item are linearizable, so that real time orders them where there are no versions.
    pub ordered_writes: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self { lww: false, ordered_writes: true }
    }
}

/// How the versions of one key are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Order {
    /// By clocks and dots.
    Clock,
    /// By the store's timestamps.
    Timestamp,
    /// By version numbers.
    Integer,
    /// By the order of events, through unique values.
    RealTime,
    /// Not at all: the responses carry no versions, and the store does not guarantee real-time order.
    Nothing,
}

impl Order {
    /// The order's name in a check's statistics, such as `real-time`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Clock => "clock",
            Self::Timestamp => "timestamp",
            Self::Integer => "integer",
            Self::RealTime => "real-time",
            Self::Nothing => "nothing",
        }
    }
}

/// The version metadata of one operation. Its ids refer to the [`VersionIndex`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry<'h> {
    pub(crate) key: KeyId,
    pub(crate) session: SessionId,
    /// How many of the session's earlier reads and writes were acknowledged.
    pub(crate) before: u32,
    pub(crate) call: Moment,
    /// When it was completed; [`Moment::END`] where it may still take effect.
    pub(crate) end: Moment,
    pub(crate) act: Action,
    pub(crate) outcome: Outcome,
    /// Its position in the index's `kinds`.
    pub(crate) kind: u16,
    /// `clock`, `sent` and `dots` are ranges in the index's `dots`. Read them with the index's methods of those names.
    clock: Option<Span>,
    sent: Option<Span>,
    dots: Option<Span>,
    /// The incarnation of the key that the response belongs to, if known.
    life: Option<LifeId>,
    /// The store's timestamp of the version read or written, if the response has one.
    pub(crate) stamp: Option<Stamp<'h>>,
    pub(crate) number: Option<i64>,
    /// Under a total order: the latest position that this response may have reached.
    has: u64,
    /// Under a total order: the position that a response must reach to include this one.
    needs: u64,
}

impl Entry<'_> {
    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }
}

#[derive(Debug, Default)]
pub(crate) struct VersionIndex<'h> {
    /// In order of invocation.
    pub(crate) operations: Arc<Vec<Operation<'h>>>,
    /// One for each operation.
    pub(crate) entries: IdVec<OpId, Entry<'h>>,
    /// The keys, in the order of their first operations.
    pub(crate) keys: IdVec<KeyId, Option<&'h Key>>,
    pub(crate) orders: IdVec<KeyId, Order>,
    /// The sessions, in the order of their first operations. Each session issues one operation at a time.
    pub(crate) sessions: IdVec<SessionId, Session>,
    pub(crate) kinds: OperationKinds<'h>,
    /// The process whose operations only state initial values.
    pub(super) initial_process: Option<u64>,
    actors: Actors<'h>,
    dots: Vec<Dot>,
    /// Each key's deletes that did not fail.
    deletes: IdVec<KeyId, Deletes>,
    /// Whether each key has `add` operations.
    sets: IdVec<KeyId, bool>,
    /// Each actor's acknowledged writes, sorted by counter. If several claim a dot, the first counts.
    writers: Groups<ActorId, (u64, OpId)>,
    /// The incarnation of each actor.
    lives: IdVec<ActorId, LifeId>,
    /// The invocation of each incarnation's last write.
    last_writes: IdVec<LifeId, Moment>,
}

impl<'h> VersionIndex<'h> {
    /// Indexes the operations of a history. Linear, except for the deletes.
    pub(crate) fn new(operations: &Arc<Vec<Operation<'h>>>, rules: Rules) -> Self {
        let mut index = Self {
            entries: Vec::with_capacity(operations.len()).into(),
            operations: Arc::clone(operations),
            ..Self::default()
        };
        let (mut keys, mut sessions) = (Objects::default(), Sessions::new(operations));
        for operation in operations.iter() {
            let (session, answered) = sessions.number(operation);
            let mut entry = index.entry(operation, keys.number(operation.key()), session);
            entry.before = *answered;
            *answered += u32::from(entry.is_ok() && entry.act != Action::Other);
            index.entries.push(entry);
        }
        index.keys = keys.into_keys();
        index.sessions = sessions.all;
        index.orders = index.choose(rules);
        index.build_lookups();
        incarnations::assign(&mut index);
        total_order::rank_versions(&mut index);
        index
    }

    /// Picks each key's order from the metadata that any of its responses has: timestamps (only under
    /// last-writer-wins), else clocks, else version numbers, else real time.
    fn choose(&self, rules: Rules) -> IdVec<KeyId, Order> {
        let mut orders = IdVec::from(vec![Order::RealTime; self.keys.len()]);
        for entry in self.entries.iter() {
            let order = &mut orders[entry.key];
            if rules.lww && entry.stamp.is_some() {
                *order = Order::Timestamp;
            } else if entry.clock.is_some() && *order != Order::Timestamp {
                *order = Order::Clock;
            } else if entry.number.is_some() && *order == Order::RealTime {
                *order = Order::Integer;
            }
        }
        orders
    }

    /// Fills `deletes`, `sets` and `writers` from the entries.
    fn build_lookups(&mut self) {
        self.deletes = self.keys.iter().map(|_| Deletes::default()).collect();
        let mut writers = Vec::new();
        self.sets = vec![false; self.keys.len()].into();
        for (op_id, entry) in self.entries.pairs() {
            self.sets[entry.key] |= entry.act == Action::Write && self.operations[op_id.index()].f() == "add";
            if entry.act == Action::Delete && entry.outcome != Outcome::Fail {
                self.deletes[entry.key].push(entry.call, entry.end);
            }
            if let Some(dot) = self.own_dot(op_id) {
                writers.push((dot.actor, (dot.counter, op_id)));
            }
        }
        self.writers = Groups::new(self.actors().len(), &writers).sorted();
    }

    pub(crate) fn entry_at(&self, op_id: OpId) -> &Entry<'h> {
        &self.entries[op_id]
    }

    pub(crate) fn operation(&self, op_id: OpId) -> &Operation<'h> {
        &self.operations[op_id.index()]
    }

    /// Whether this write only states an initial value of its key.
    pub(crate) fn is_initial(&self, write: OpId) -> bool {
        self.initial_process.map(Process::Client) == Some(self.operation(write).invocation.process)
    }

    /// The clock of a response, which covers every write that its state includes.
    pub(crate) fn clock(&self, op_id: OpId) -> Option<&[Dot]> {
        self.cut(self.entries[op_id].clock)
    }

    /// The clock that an operation was sent with.
    pub(crate) fn sent(&self, op_id: OpId) -> Option<&[Dot]> {
        self.cut(self.entries[op_id].sent)
    }

    /// The dots of a response: those of all siblings for a read, and its own for a write.
    pub(crate) fn dots(&self, op_id: OpId) -> Option<&[Dot]> {
        self.cut(self.entries[op_id].dots)
    }

    /// The dot that an acknowledged write or delete created. None for other operations, and unless the response has exactly one
    /// dot.
    pub(crate) fn own_dot(&self, op_id: OpId) -> Option<Dot> {
        let entry = self.entry_at(op_id);
        match self.dots(op_id)? {
            &[dot] if entry.act.writes() => Some(dot),
            _ => None,
        }
    }

    /// The acknowledged write that created a dot; the first if several claim it.
    pub(crate) fn writer(&self, dot: Dot) -> Option<OpId> {
        let of_actor = self.writers.of(dot.actor);
        let first = dot.counter.checked_sub(1).map_or(0, |before| upto(of_actor, before, |&(own, _)| own));
        of_actor.get(first).filter(|&&(counter, _)| counter == dot.counter).map(|&(_, op_id)| op_id)
    }

    pub(crate) fn actor(&self, actor: ActorId) -> &'h str {
        self.actors.names[actor]
    }

    pub(crate) fn actors(&self) -> impl ExactSizeIterator<Item = ActorId> + use<'h> {
        self.actors.names.ids()
    }

    pub(crate) fn order(&self, op_id: OpId) -> Order {
        self.orders[self.entry_at(op_id).key]
    }

    /// Formats a dot as `actor:counter`, such as `n1/3:5`.
    pub(crate) fn show(&self, dot: Dot) -> String {
        format!("{}:{}", self.actor(dot.actor), dot.counter)
    }

    fn cut(&self, stretch: Option<Span>) -> Option<&[Dot]> {
        stretch.map(|stretch| stretch.of(&self.dots))
    }

    /// Whether the response at `later` certainly lacks what the operation at `earlier`, on the same key, wrote or read.
    /// False if the response has no comparable metadata or may include everything.
    pub(crate) fn lacks(&self, later: OpId, earlier: OpId) -> bool {
        if self.order(later) != Order::Clock {
            return self.has(later) < self.needs(earlier) && !self.may_have_restarted(later, earlier);
        }
        if !self.entry_at(earlier).act.writes() {
            return self
                .clock(earlier)
                .is_some_and(|seen| seen.iter().any(|&dot| self.lacks_dot(later, dot)));
        }
        self.own_dot(earlier).is_some_and(|dot| self.lacks_dot(later, dot))
    }

    /// Whether the response at `later` certainly lacks this dot of its key: its clock does not cover it, and the key cannot
    /// have been forgotten since. Logarithmic in the deletes of the key.
    pub(crate) fn lacks_dot(&self, later: OpId, dot: Dot) -> bool {
        let Some(clock) = self.clock(later) else { return false };
        !covers(clock, dot) && !self.may_be_forgotten(later, clock, dot)
    }

    /// Under a total order (any but [`Order::Clock`]): the latest position that this response may have reached. It lacks
    /// whatever needs a later one, unless the order restarted ([`VersionIndex::may_have_restarted`]).
    pub(crate) fn has(&self, op_id: OpId) -> u64 {
        self.entry_at(op_id).has
    }

    /// Under a total order: the position that a response must reach to include this one.
    pub(crate) fn needs(&self, op_id: OpId) -> u64 {
        self.entry_at(op_id).needs
    }

    /// Under a total order: whether a delete may have made the store forget the key, and so restart its versions, between the
    /// operations `earlier` and `later`. A lower version then proves nothing. Always false under [`Order::RealTime`].
    pub(crate) fn may_have_restarted(&self, later: OpId, earlier: OpId) -> bool {
        if self.order(later) == Order::RealTime {
            return false;
        }
        match (self.clock(later), self.dots(earlier)) {
            (Some(clock), Some(&[dot])) => self.may_be_forgotten(later, clock, dot),
            _ => {
                let earlier = self.entry_at(earlier);
                self.may_be_deleted(later, if earlier.act.writes() { earlier.call } else { Moment::START })
            }
        }
    }

    /// Whether the store may have forgotten the key between the write of `dot` and the response at `later`, whose clock
    /// is `clock`. If so, the absence of the dot proves nothing. See "Collected tombstones" in the module's header.
    fn may_be_forgotten(&self, later: OpId, clock: &[Dot], dot: Dot) -> bool {
        if counter(clock, dot.actor) > 0 || !self.may_be_deleted(later, Moment::START) {
            return false;
        }
        // A store forgets a whole clock at once, so an actor shared with the write's own clock rules that out.
        let writer = self.writer(dot);
        let known = writer.and_then(|writer| self.clock(writer));
        if known.is_some_and(|known| meet(known, clock)) {
            return false;
        }
        self.may_be_deleted(later, writer.map_or(Moment::START, |writer| self.entry_at(writer).call))
    }

    /// The number of incarnations of all keys.
    pub(crate) fn lives(&self) -> usize {
        self.last_writes.len()
    }

    /// The incarnation that a response belongs to, if known.
    pub(crate) fn life(&self, op_id: OpId) -> Option<LifeId> {
        self.entry_at(op_id).life
    }

    /// The incarnation that a dot belongs to.
    pub(crate) fn life_of(&self, dot: Dot) -> LifeId {
        self.lives[dot.actor]
    }

    /// The invocation of an incarnation's last acknowledged write.
    pub(crate) fn last_write(&self, life: LifeId) -> Moment {
        self.last_writes[life]
    }

    /// The latest end among the key's deletes that did not fail and were invoked before this response arrived. `Moment::END` if
    /// one of them is indeterminate, and `Moment::START` if there are none.
    pub(crate) fn deleted_until(&self, op_id: OpId) -> Moment {
        let entry = self.entry_at(op_id);
        self.deletes[entry.key].last_end(entry.end)
    }

    /// Whether a key is a set or a shopping cart, that is, whether it has an `add` operation.
    pub(crate) fn is_set(&self, key: KeyId) -> bool {
        self.sets[key]
    }

    /// Whether the history has a delete of this key that did not fail.
    pub(crate) fn is_deleted(&self, key: KeyId) -> bool {
        !self.deletes[key].is_empty()
    }

    /// Whether a delete of the key was invoked before the response at `later` arrived, and had not ended by `since`.
    pub(crate) fn may_be_deleted(&self, later: OpId, since: Moment) -> bool {
        self.deleted_until(later) > since
    }

    /// Builds an operation's entry, except for the fields that depend on the whole history.
    fn entry(&mut self, operation: &Operation<'h>, key: KeyId, session: SessionId) -> Entry<'h> {
        let (outcome, act) = (operation.outcome(), Action::of(operation));

        let mut entry = Entry {
            key,
            session,
            before: 0,
            call: Moment::of(operation.call),
            end: Moment::or_end(operation.ret.filter(|_| outcome != Outcome::Info)),
            act,
            outcome,
            kind: self.kinds.of(operation, act),
            clock: None,
            sent: None,
            dots: None,
            life: None,
            stamp: None,
            number: None,
            has: ANYTHING,
            needs: NOTHING,
        };
        let found_out = || operation.completion.and_then(|event| event.extra().sent.as_ref());
        let sent = operation.invocation.extra().context.as_ref().or_else(found_out);
        entry.sent = sent.and_then(|context| self.read_clock(key, context));
        if let Some(extra) = operation.completion.filter(|_| outcome == Outcome::Ok).map(Event::extra) {
            entry.clock = extra.context.as_ref().and_then(|context| self.read_clock(key, context));
            entry.dots = extra.version.as_ref().and_then(|version| self.read_dots(key, version));
            entry.stamp = extra.timestamp.as_ref().and_then(Stamp::read);
            entry.number = extra.version.as_ref().and_then(Version::as_i64);
        }
        entry
    }

    /// Appends the dots of a clock such as `{"n1/3": 5}` to `self.dots`, sorted by actor and without zero counters, and returns
    /// their range. None for any other shape.
    fn read_clock(&mut self, key: KeyId, context: &'h CausalContext) -> Option<Span> {
        let start = self.dots.len();
        for &(ref name, counter) in context.clock()? {
            if counter > 0 {
                let actor = self.actors.named(key, name);
                self.dots.push(Dot { actor, counter });
            }
        }
        self.dots[start..].sort_unstable();
        Some(Span::since(start, &self.dots))
    }

    /// Appends the dots of a version such as `n1/3:5|n2/1:2` to `self.dots`, and returns their range. The empty string has
    /// no dots. None for any other shape.
    fn read_dots(&mut self, key: KeyId, version: &'h Version) -> Option<Span> {
        let text = version.as_str()?;
        let start = self.dots.len();
        for dot in text.split('|').filter(|_| !text.is_empty()) {
            let read = dot.rsplit_once(':').and_then(|(name, counter)| Some((name, counter.parse().ok()?)));
            let Some((name, counter)) = read else {
                self.dots.truncate(start);
                return None;
            };
            let actor = self.actors.number(key, name, None);
            self.dots.push(Dot { actor, counter });
        }
        self.dots[start..].sort_unstable();
        Some(Span::since(start, &self.dots))
    }
}
