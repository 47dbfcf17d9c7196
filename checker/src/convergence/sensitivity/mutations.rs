//! Enumerates the mutations of each key and applies them to copies of the history, to measure the sensitivity of the eventual
//! consistency checks.
//!
//! A *mutation* changes responses to what a lagging replica would return. A *position* is an index into the history's events.
//! A *replica read* returns one node's local state, and a *dot* is the id of one version.

use std::collections::HashMap;
use std::sync::OnceLock;

use serde_json::Value;

use super::FaultKind;
use super::acknowledged::AcknowledgedVersions;
use crate::collections::ids::numbered;
use crate::convergence::write_order::{is_unordered, is_written_once};
use crate::history::version_index::{OpId, Rules, VersionIndex};
use crate::history::{Event, History, Key, Operation, Outcome, Overlaps, Process, REPLICA_READ, Version};

/// The maximum number of distinct states by which a mutation sets a replica back.
const LAG: usize = 3;

/// A mutation: the completions of a key at the positions `at` get another response. `at` is empty if no read could show it.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) key: usize,
    at: Vec<usize>,
    to: Answer,
}

impl Change {
    /// Whether no read could have observed the mutation.
    pub(super) fn is_unseen(&self) -> bool {
        self.at.is_empty()
    }
}

#[derive(Debug)]
enum Answer {
    /// The response of the completion at this position.
    Older(usize),
    /// No item.
    Absent,
    /// The same response without the version that has this dot.
    Without(String),
}

/// A successful read or replica read.
struct KeyRead {
    op_id: OpId,
    call: usize,
    ret: usize,
    /// The node, if this is a replica read.
    replica: Option<String>,
    /// Whether its session already had a response for the key.
    again: bool,
}

/// The reads and writes of one key.
#[derive(Default)]
struct Seen {
    /// The positions of its events, and of those of the nemesis.
    events: Vec<usize>,
    /// Its operations, in order of invocation.
    key_ops: Vec<OpId>,
    /// In order of their completions.
    looks: Vec<KeyRead>,
    /// The positions of the invocation and the completion of each acknowledged delete.
    deletes: Vec<(usize, usize)>,
    /// The number of acknowledged writes.
    acknowledged: usize,
    /// The position of each session's first successful response.
    sessions: HashMap<u64, usize>,
    /// When the last write of any outcome was invoked or ended.
    written: usize,
    /// The invocation and completion of each completed write.
    writes: Vec<(usize, usize)>,
}

/// A history indexed by key, from which mutations are enumerated and mutated copies are made. Its keys are numbered from 0, in
/// order of their first operations.
pub(super) struct Subject<'b, 'h> {
    history: &'b History<'h>,
    events: &'h [Event],
    rules: Rules,
    /// Built lazily, because most kinds of mutation do not need it.
    promised: OnceLock<AcknowledgedVersions<'b, 'h>>,
    keys: Vec<Seen>,
}

impl<'b, 'h> Subject<'b, 'h> {
    pub(super) fn new(history: &'b History<'h>, rules: Rules) -> Self {
        let events = history.events();
        let mut numbers: HashMap<Option<&Key>, usize> = HashMap::new();
        let mut keys: Vec<Seen> = Vec::new();
        for (op_id, operation) in numbered(history.operations()) {
            let next = keys.len();
            let number = *numbers.entry(operation.key()).or_insert(next);
            if number == next {
                keys.push(Seen::default());
            }
            keys[number].take(op_id, operation);
        }
        let nemesis = events.iter().enumerate().filter(|(_, event)| event.process == Process::Nemesis);
        let nemesis: Vec<usize> = nemesis.map(|(position, _)| position).collect();
        for seen in &mut keys {
            seen.looks.sort_unstable_by_key(|look| look.ret);
            seen.events.extend(&nemesis);
            seen.events.sort_unstable();
        }
        Self { history, events, rules, promised: OnceLock::new(), keys }
    }

    fn promised(&self) -> &AcknowledgedVersions<'b, 'h> {
        self.promised.get_or_init(|| AcknowledgedVersions::new(self.index()))
    }

    fn index(&self) -> &'b VersionIndex<'h> {
        self.history.version_index(self.rules)
    }

    /// Whether the key is a register whose writes neither versions nor real time order, so that it may end with any of them.
    fn is_unordered(&self, seen: &Seen) -> bool {
        let (index, first) = (self.index(), seen.key_ops[0]);
        is_unordered(index, self.rules, first) && !index.is_set(index.entry_at(first).key)
    }

    pub(super) fn keys(&self) -> usize {
        self.keys.len()
    }

    /// Whether no successful read of the key was invoked after its last write completed.
    pub(super) fn is_unread(&self, key: usize) -> bool {
        self.keys[key].end().is_empty()
    }

    /// The position in the history of the injected error: the first changed response, or the key's last write if that
    /// is earlier.
    pub(super) fn position(&self, change: &Change) -> usize {
        let written = self.keys[change.key].written;
        change.at.first().map_or(written, |&response| response.min(written))
    }

    /// The cost of checking the history, in operations, estimated as half of its events plus one.
    pub(super) fn operations(&self) -> u64 {
        self.events.len() as u64 / 2 + 1
    }

    /// The cost of checking one key, in operations, estimated as half of its events and the nemesis', plus one.
    pub(super) fn operations_of(&self, key: usize) -> u64 {
        self.keys[key].events.len() as u64 / 2 + 1
    }

    /// Copies the events of the key with this number, and those of the nemesis, in history order.
    pub(super) fn of(&self, key: usize) -> Vec<Event> {
        self.keys[key].events.iter().map(|&position| self.events[position].clone()).collect()
    }

    /// The events of the mutated key and of the nemesis, with the mutation applied.
    pub(super) fn of_key_with(&self, change: &Change) -> Vec<Event> {
        let positions = &self.keys[change.key].events;
        let mut copy = self.of(change.key);
        let changed = change.at.iter().filter_map(|at| positions.binary_search(at).ok());
        changed.for_each(|at| self.apply(change, &mut copy[at]));
        copy
    }

    /// The whole history with the mutation applied.
    pub(super) fn with(&self, change: &Change) -> Vec<Event> {
        let mut copy = self.events.to_vec();
        change.at.iter().for_each(|&at| self.apply(change, &mut copy[at]));
        copy
    }

    fn apply(&self, change: &Change, event: &mut Event) {
        match &change.to {
            Answer::Older(from) => replace(event, &self.events[*from]),
            Answer::Absent => event.value = Value::Null.into(),
            Answer::Without(dot) => drop_dot(event, dot),
        }
    }

    /// All mutations of this kind for a key. For kinds that change one read, `amid` selects the reads that overlap a write,
    /// or else those that do not.
    pub(super) fn changes(&self, key: usize, kind: FaultKind, amid: bool) -> impl Iterator<Item = Change> {
        let seen = &self.keys[key];
        let changes = match kind {
            FaultKind::ReplicaBehind => self.replica_behind(seen),
            FaultKind::WriteLost if self.is_unordered(seen) => self.only_write_lost(seen),
            FaultKind::DeleteUndone if self.is_unordered(seen) => Vec::new(),
            FaultKind::StaleRead if self.is_unordered(seen) => self.only_write_missed(seen, amid),
            FaultKind::WriteLost => self.write_lost(seen),
            FaultKind::DeleteUndone => self.delete_undone(seen),
            FaultKind::StaleRead => self.stale_read(seen, amid),
            FaultKind::SiblingDropped => self.sibling_dropped(seen, amid),
        };
        changes.into_iter().map(move |(at, to)| Change { key, at, to })
    }

    fn replica_behind(&self, seen: &Seen) -> Vec<(Vec<usize>, Answer)> {
        let end = seen.end();
        let is_last = |look: &&KeyRead| {
            let later = end.iter().any(|other| other.ret > look.ret && other.replica == look.replica);
            look.replica.is_some() && !later
        };
        let older = |look: &KeyRead| self.older(seen, look.ret, seen.written, 0);
        let change = |look: &KeyRead| Some((vec![look.ret], Answer::Older(older(look)?.ret)));
        end.iter().copied().filter(is_last).filter_map(change).collect()
    }

    fn write_lost(&self, seen: &Seen) -> Vec<(Vec<usize>, Answer)> {
        let end = seen.end();
        let Some(first) = end.first() else {
            // Count as many mutations as there would be if the key had final reads.
            return unseen(seen.acknowledged.min(LAG));
        };
        let at = || end.iter().map(|look| look.ret).collect::<Vec<_>>();
        let older = (0..LAG).filter_map(|lag| self.older(seen, first.ret, seen.written, lag));
        let loses = |older: &&KeyRead| {
            let knows_more = |look: &&KeyRead| self.promised().knows_more(look.op_id, older.op_id);
            end.iter().any(knows_more)
        };
        let older = older.filter(loses);
        older.map(|older| (at(), Answer::Older(older.ret))).collect()
    }

    /// For a key that was written once, the mutation in which every final read returns no item: the positions of their
    /// completions, and the new response. Empty for any other key.
    fn only_write_lost(&self, seen: &Seen) -> Vec<(Vec<usize>, Answer)> {
        if !is_written_once(self.index(), &seen.key_ops) {
            return Vec::new();
        }
        vec![(seen.end().iter().map(|look| look.ret).collect(), Answer::Absent)]
    }

    /// For a key that was written once, the mutations in which one client read that returned a value returns no item instead.
    /// Only reads whose session already had a response for the key qualify, and `amid` selects those that overlap a write, or
    /// else those that do not. Each has the position of the read's completion and the new response. Empty for any other key.
    fn only_write_missed(&self, seen: &Seen, amid: bool) -> Vec<(Vec<usize>, Answer)> {
        if !is_written_once(self.index(), &seen.key_ops) {
            return Vec::new();
        }
        let sites = seen.reads(amid).filter(|look| look.again && !self.events[look.ret].value.is_null());
        sites.map(|look| (vec![look.ret], Answer::Absent)).collect()
    }

    fn delete_undone(&self, seen: &Seen) -> Vec<(Vec<usize>, Answer)> {
        let end = seen.end();
        if end.is_empty() {
            return unseen(seen.deletes.len());
        }
        let before = |call: usize| {
            let mut before = seen.before(call);
            before.find(|look| !self.events[look.ret].value.is_null()).map(|look| look.ret)
        };
        let change = |&(call, _): &(usize, usize)| {
            Some((end.iter().map(|look| look.ret).collect(), Answer::Older(before(call)?)))
        };
        seen.deletes.iter().filter_map(change).collect()
    }

    fn stale_read(&self, seen: &Seen, amid: bool) -> Vec<(Vec<usize>, Answer)> {
        let change = |look: &KeyRead| {
            Some((vec![look.ret], Answer::Older(self.older(seen, look.ret, look.call, 0)?.ret)))
        };
        seen.reads(amid).filter(|look| look.again).filter_map(change).collect()
    }

    fn sibling_dropped(&self, seen: &Seen, amid: bool) -> Vec<(Vec<usize>, Answer)> {
        let (promised, index) = (self.promised(), self.index());
        let mut changes = Vec::new();
        for look in seen.reads(amid).filter(|look| look.call < seen.written) {
            let shown = index.dots(look.op_id).unwrap_or_default();
            if shown.len() > 1 {
                let owed = shown.iter().filter(|&&dot| promised.is_in_force(dot, look.ret));
                changes.extend(owed.map(|&dot| (vec![look.ret], Answer::Without(index.show(dot)))));
            }
        }
        changes
    }

    /// Walks back through the reads that completed before position `bound`, starting from the state of the response at
    /// position `ret`. Returns the read at which the state changes for the (`lag` + 1)th time, if there is one.
    fn older<'s>(&self, seen: &'s Seen, ret: usize, bound: usize, lag: usize) -> Option<&'s KeyRead> {
        let mut different = ret;
        let mut left = lag + 1;
        for look in seen.before(bound) {
            if !same(&self.events[look.ret], &self.events[different]) {
                different = look.ret;
                left -= 1;
                if left == 0 {
                    return Some(look);
                }
            }
        }
        None
    }
}

impl Seen {
    fn take(&mut self, op_id: OpId, operation: &Operation<'_>) {
        self.key_ops.push(op_id);
        self.events.extend([Some(operation.call), operation.ret].into_iter().flatten());
        let ok = operation.outcome() == Outcome::Ok;
        self.look(op_id, operation, ok);
        if let (Some(session), Some(ret), true) = (operation.session(), operation.ret, ok) {
            let first = self.sessions.entry(session).or_insert(ret);
            *first = ret.min(*first);
        }
    }

    fn look(&mut self, op_id: OpId, operation: &Operation<'_>, ok: bool) {
        match (operation.f(), operation.ret) {
            ("read" | REPLICA_READ, Some(ret)) if ok => {
                let replica = (operation.is_replica_read()).then(|| operation.node().unwrap_or_default());
                let first = operation.session().and_then(|session| self.sessions.get(&session));
                let again = first.is_some_and(|&first| first < operation.call);
                let replica = replica.map(str::to_owned);
                self.looks.push(KeyRead { op_id, call: operation.call, ret, replica, again });
            }
            ("read" | REPLICA_READ, _) => {}
            (f, ret) => {
                self.written = self.written.max(ret.unwrap_or(operation.call));
                self.acknowledged += usize::from(ok);
                self.writes.extend(ret.map(|ret| (operation.call, ret)));
                if f == "write" && ok && operation.argument().is_null() {
                    self.deletes.extend(ret.map(|ret| (operation.call, ret)));
                }
            }
        }
    }

    /// The client reads that overlap a completed write if `amid`, and otherwise those that do not.
    fn reads(&self, amid: bool) -> impl Iterator<Item = &KeyRead> {
        let writes = Overlaps::new(self.writes.iter().copied());
        let is_amid = move |look: &KeyRead| writes.meeting(look.call, look.ret) > 0;
        self.looks.iter().filter(move |look| look.replica.is_none() && is_amid(look) == amid)
    }

    /// The reads that completed before `bound`, newest first.
    fn before(&self, bound: usize) -> impl Iterator<Item = &KeyRead> {
        self.looks[..self.looks.partition_point(|look| look.ret < bound)].iter().rev()
    }

    /// The reads that were invoked after the last write completed.
    fn end(&self) -> Vec<&KeyRead> {
        self.looks.iter().filter(|look| look.call > self.written).collect()
    }
}

/// `count` placeholder mutations that no read could have observed: they change no position, and their response is a dummy.
fn unseen(count: usize) -> Vec<(Vec<usize>, Answer)> {
    (0..count).map(|_| (Vec::new(), Answer::Older(0))).collect()
}

/// The dots of the versions in a response.
fn dots(event: &Event) -> impl Iterator<Item = &str> {
    event.extra().version.as_ref().and_then(Version::as_str).into_iter().flat_map(|text| text.split('|'))
}

/// Whether two responses have the same value and version.
fn same(one: &Event, other: &Event) -> bool {
    one.value == other.value && one.extra().version == other.extra().version
}

/// Overwrites the response in the completion `event` with that of `from`: value, old image, version, context, timestamp and
/// number of siblings.
fn replace(event: &mut Event, from: &Event) {
    event.value = from.value.clone();
    event.observed = from.observed.clone();
    let shown = from.extra();
    let (version, context) = (shown.version.clone(), shown.context.clone());
    let (timestamp, siblings) = (shown.timestamp.clone(), shown.siblings);
    let extra = event.extra_mut();
    (extra.version, extra.context, extra.timestamp, extra.siblings) = (version, context, timestamp, siblings);
}

/// Removes the dot `dropped` from a response's version, and updates its number of siblings. Its value and context stay.
fn drop_dot(event: &mut Event, dropped: &str) {
    let left: Vec<&str> = dots(event).filter(|&dot| dot != dropped).collect();
    let (version, count) = (left.join("|"), left.len() as u64);
    let extra = event.extra_mut();
    extra.version = Some(version.into());
    extra.siblings = (count > 1).then_some(count);
}
