//! Keeps writes away from *retired* items, until every global index has shown their last write.
//!
//! The next write of an item repairs its entry, and so hides an update that the index has lost. A cold item retires with each write.
//! The other items retire in turn, a partition at a time, for long enough that a late update can overtake their last one. An item
//! whose entry stays wrong is never written again, so the read at the deadline shows it.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use growler_checker::dynamodb::item::index_key;
use growler_checker::history::{INDEX_READ, Process};

use super::MIX;
use crate::builtin::items::{COLD_PREFIX, Mix};
use crate::generator::prelude::*;

/// How often a partition retires, and for how long at least.
const TURN: Duration = Duration::from_secs(1);
const REST: Duration = Duration::from_secs(2);

/// A value that an item may have, and when its write was acknowledged, unless that is indeterminate.
type PossibleValue = (Option<i64>, Option<Duration>);

#[derive(Default)]
pub(super) struct RetiredItems {
    indexes: Vec<&'static str>,
    values: HashMap<Key, Vec<PossibleValue>>,
    /// The open writes, with their items, and the open reads of a whole index. Each has its start.
    open: BTreeMap<Process, (Option<Key>, Duration)>,
    last_write: Duration,
    retired: BTreeMap<Key, Retirement>,
    turns: usize,
    next_turn: Duration,
}

struct Retirement {
    /// Only reads that begin from then on count.
    from: Duration,
    /// The indexes that have shown the item's last write.
    shown_by: Vec<&'static str>,
}

fn name(key: &Key) -> &str {
    if let Key::Text(name) = key { name } else { "" }
}

fn is_cold(key: &Key) -> bool {
    name(key).starts_with(COLD_PREFIX)
}

/// The entries in the pages of an index read: each item's key and value.
pub(super) fn entries(pages: &Value) -> impl Iterator<Item = (Option<&str>, Option<i64>)> {
    let entries = pages.as_array().into_iter().flatten().filter_map(Value::as_array).flatten();
    entries.map(|entry| (entry[0].as_str(), entry[1].as_i64()))
}

impl RetiredItems {
    /// Adds a global index that has become readable. All cold items retire, because it may have missed any of them.
    pub(super) fn add_index(&mut self, index: &'static str, now: Duration) {
        self.indexes.push(index);
        let cold: Vec<Key> = self.values.keys().filter(|key| is_cold(key)).cloned().collect();
        cold.into_iter().for_each(|key| self.retire(key, now));
    }

    /// The item to write instead of `wanted`: that one, or if it is retired, one of the `epoch` that is not.
    pub(super) fn writable(&mut self, wanted: Key, epoch: usize, now: Duration, rng: &mut ChaCha8Rng) -> Key {
        if now >= self.next_turn && !self.indexes.is_empty() {
            self.retire_partition(epoch, now);
        }
        if !self.retired.contains_key(&wanted) {
            return wanted;
        }
        let mut active = self.active(epoch);
        if active.is_empty() { wanted } else { active.swap_remove(rng.random_range(0..active.len())) }
    }

    fn active(&self, epoch: usize) -> Vec<Key> {
        MIX.keys(MIX.groups_of(epoch)).filter(|key| !self.retired.contains_key(key)).collect()
    }

    /// Retires the partition whose turn it is, unless that might leave less than half of the items.
    fn retire_partition(&mut self, epoch: usize, now: Duration) {
        if self.active(epoch).len() < MIX.items + MIX.groups * MIX.items / 2 {
            return;
        }
        self.turns += 1;
        self.next_turn = now + TURN;
        let group = MIX.groups_of(epoch).start + self.turns % MIX.groups;
        (0..MIX.items).for_each(|item| self.retire(Mix::key(group, item), now + REST));
    }

    fn retire(&mut self, key: Key, from: Duration) {
        self.retired.entry(key).or_insert(Retirement { from, shown_by: Vec::new() });
    }

    pub(super) fn update(&mut self, event: &Event) {
        let now = Duration::from_nanos(event.time);
        let index = self.indexes.iter().copied().find(|index| event.via.as_deref() == Some(index));
        if event.kind == EventType::Invoke {
            let is_whole = event.f == INDEX_READ && event.value.as_array().is_some_and(Vec::is_empty);
            if event.f == "write" || (is_whole && index.is_some()) {
                self.open.insert(event.process, (event.key.clone().filter(|_| !is_whole), now));
            }
            return;
        }

        match (self.open.remove(&event.process), index) {
            (Some((Some(key), began)), _) => self.complete_write(key, began, event),
            (Some((None, began)), Some(index)) if event.kind == EventType::Ok => {
                self.compare(index, began, &event.value);
            }
            _ => {}
        }
    }

    fn complete_write(&mut self, key: Key, began: Duration, completion: &Event) {
        if completion.kind == EventType::Fail {
            return;
        }
        let now = Duration::from_nanos(completion.time);
        let is_ok = completion.kind == EventType::Ok;
        let values = self.values.entry(key.clone()).or_default();
        values.retain(|(_, acknowledged)| !is_ok || acknowledged.is_none_or(|at| at >= began));
        values.push((completion.value.as_i64(), is_ok.then_some(now)));
        self.last_write = now;

        if let Some(retirement) = self.retired.get_mut(&key) {
            *retirement = Retirement { from: retirement.from.max(now), shown_by: Vec::new() };
        } else if is_cold(&key) && !self.indexes.is_empty() {
            self.retire(key, now);
        }
    }

    /// Takes the `pages` of a whole index, and returns to the load the items that all indexes have now shown.
    fn compare(&mut self, index: &'static str, began: Duration, pages: &Value) {
        let mut shown: HashMap<_, Vec<_>> = HashMap::new();
        entries(pages).for_each(|(key, value)| shown.entry(key).or_default().extend(value));
        let Self { indexes, values, open, retired, .. } = self;

        retired.retain(|key, retirement| {
            let is_written = open.values().any(|(written, _)| written.as_ref() == Some(key));
            if began < retirement.from || is_written || retirement.shown_by.contains(&index) {
                return true;
            }
            let (name, values) = (name(key), values.get(key).map_or(&[][..], Vec::as_slice));
            let shown = shown.get(&Some(name)).map_or(&[][..], Vec::as_slice);
            let entry = |value: Option<i64>| value.filter(|&value| index_key(name, value).is_some());
            // Without an acknowledged write, the item may have any value that the set-up gave it.
            let is_right = values.iter().all(|(_, acknowledged)| acknowledged.is_none())
                || values.iter().any(|(value, _)| entry(*value).as_slice() == shown);
            retirement.shown_by.extend(is_right.then_some(index));
            retirement.shown_by.len() < indexes.len()
        });
    }

    /// An index that has yet to show an item which has been retired since some time in this range, if any.
    pub(super) fn lagging(&self, retired: &std::ops::Range<Duration>) -> Option<&'static str> {
        let mut due = self.retired.values().filter(|retirement| retired.contains(&retirement.from));
        due.find_map(|item| self.indexes.iter().copied().find(|index| !item.shown_by.contains(index)))
    }

    /// Whether a read of a whole index is open.
    pub(super) fn is_reading(&self) -> bool {
        self.open.values().any(|(key, _)| key.is_none())
    }

    /// When the last write that may have taken effect completed. None while one is open.
    pub(super) fn quiet_since(&self) -> Option<Duration> {
        self.open.values().all(|(key, _)| key.is_none()).then_some(self.last_write)
    }
}
