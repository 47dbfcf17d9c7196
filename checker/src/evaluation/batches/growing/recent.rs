//! The events of a history that is still being recorded, by [group of keys](crate::history::key_groups), for the checks that run
//! during the test. A *group* is a set of keys that operations connect. An invocation is *open* until it completes.
//!
//! Workloads retire their keys, so few groups have new events, and a long run need not remember most of them. Those that
//! have been idle for longest are forgotten first.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::collections::index_sort::IndexSort;
use crate::evaluation::batches::divisibility::has_separate_keys;
use crate::history::binary::footprint;
use crate::history::key_groups::{KeyGroups, connected_keys, first_key};
use crate::history::{Event, EventType, Key, Operation, Process};

/// The hash of a key. A group is identified by the hash of one of its keys.
type Hash = u32;

/// The group of all keys, if they cannot be separated.
const ALL_KEYS: Hash = 0;

pub(super) struct Recent {
    model: String,
    /// None if the keys cannot be separated.
    groups: Option<KeyGroups>,
    /// The events, under the first key of their operation.
    events: FxHashMap<Hash, Vec<Event>>,
    /// The first key of each open operation.
    open: FxHashMap<Process, Hash>,
    /// The keys with a completion that has not been checked.
    changed: FxHashSet<Hash>,
    /// The groups whose later events are ignored: without the earlier ones, they would look like violations.
    forgotten: FxHashSet<Hash>,
    bytes: u64,
    bytes_max: u64,
    /// Whether a group that was still in use could not be checked.
    pub(super) has_missed: bool,
}

impl Recent {
    pub(super) fn new(model: &str, is_divisible: bool, bytes_max: u64) -> Self {
        Self {
            model: model.to_owned(),
            groups: is_divisible.then(KeyGroups::default),
            events: FxHashMap::default(),
            open: FxHashMap::default(),
            changed: FxHashSet::default(),
            forgotten: FxHashSet::default(),
            bytes: 0,
            bytes_max,
            has_missed: false,
        }
    }

    pub(super) fn push(&mut self, event: Event) {
        let is_invocation = event.kind == EventType::Invoke;
        let key = if is_invocation { Some(self.begin(&event)) } else { self.open.remove(&event.process) };
        let Some(key) = key else { return };
        if self.is_forgotten(key) {
            self.has_missed = true;
            return;
        }

        if !is_invocation {
            self.changed.insert(key);
        }
        let event = event.compacted();
        self.bytes += footprint(&event);
        self.events.entry(key).or_default().push(event);
        if self.bytes > self.bytes_max {
            self.forget_half();
        }
    }

    /// Copies of all events of the groups with a completion since the last call, in history order. Forgotten groups are left out.
    pub(super) fn take_changed(&mut self) -> Vec<Event> {
        let keys = std::mem::take(&mut self.changed);
        let keys = keys.into_iter().filter(|&key| !self.is_forgotten(key));
        let changed: FxHashSet<Hash> = keys.map(|key| self.group_of(key)).collect();

        let wanted = self.events.iter().filter(|&(&key, _)| changed.contains(&self.group_of(key)));
        let mut events: Vec<Event> = wanted.flat_map(|(_, events)| events).cloned().collect();
        events.index_sort_by_key(|event| event.index);
        events
    }

    /// Copies of the events of these keys, in no particular order. Forgotten keys are left out.
    pub(super) fn of_keys(&self, keys: &BTreeSet<Key>) -> Vec<Event> {
        let is_wanted = |event: &&Event| event.key.as_ref().is_some_and(|key| keys.contains(key));
        self.events.values().flatten().filter(is_wanted).cloned().collect()
    }

    /// Records an invocation as open, joins the groups of its keys, and returns its first key. If one of those groups was
    /// forgotten, so is the joined group. If the invocation cannot be divided by key, all keys become one group.
    fn begin(&mut self, invocation: &Event) -> Hash {
        let operation = Operation::open(invocation);
        let mut lacks_past = false;
        if self.groups.is_some() && has_separate_keys(&self.model, std::slice::from_ref(invocation)) {
            let _ = connected_keys(&operation, &mut |key| lacks_past |= self.is_forgotten(key));
            self.groups.iter_mut().for_each(|groups| groups.add(&operation));
        } else {
            lacks_past = !self.forgotten.is_empty();
            self.groups = None;
        }

        let key = first_key(invocation);
        if lacks_past {
            self.forgotten.insert(self.group_of(key));
        }
        self.open.insert(invocation.process, key);
        key
    }

    fn group_of(&self, key: Hash) -> Hash {
        self.groups.as_ref().map_or(ALL_KEYS, |groups| groups.group_of(key))
    }

    fn is_forgotten(&self, key: Hash) -> bool {
        self.forgotten.contains(&self.group_of(key))
    }

    /// Forgets the half of the groups that has been idle for longest. Rounds up, so a single group is forgotten too.
    fn forget_half(&mut self) {
        let mut last_events: FxHashMap<Hash, Option<u64>> = FxHashMap::default();
        for (&key, events) in &self.events {
            let last = last_events.entry(self.group_of(key)).or_default();
            *last = events.last().map(|event| event.index).max(*last);
        }
        let mut groups = Vec::from_iter(last_events);
        groups.index_sort_by_key(|&(_, last)| last);
        self.forgotten.extend(groups[..groups.len().div_ceil(2)].iter().map(|&(group, _)| group));

        let mut events = std::mem::take(&mut self.events);
        events.retain(|&key, _| !self.is_forgotten(key));
        self.bytes = events.values().flatten().map(footprint).sum();
        self.events = events;
    }
}
