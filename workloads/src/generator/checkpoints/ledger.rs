//! Follows the writes of a load, to tell whether a response lacks one that cannot have been replaced.
//!
//! Replicas may agree and still lack a write, whose only copy is a hint on its way to them. This decides no verdict. It only keeps
//! a checkpoint waiting.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use growler_checker::history::{Event, EventType, Key, REPLICA_READ};
use serde_json::Value;

use super::versions::OwedVersions;
use crate::generator::last_writes::{Freshness, LastWrites};
use crate::workload::Shape;

/// What the writes of a load oblige the replicas to hold.
#[derive(Debug)]
pub(super) struct Ledger {
    keys: HashMap<Key, Owed>,
    /// None unless real time orders the writes of a register.
    last_writes: Option<LastWrites>,
    has_sessions: bool,
    is_lww: bool,
    /// The keys that the next checkpoint reads.
    written: BTreeSet<Key>,
    /// The key of each session's open write.
    writing: BTreeMap<u64, Key>,
}

#[derive(Debug, Default)]
struct Owed {
    /// Whether a value was acknowledged.
    has_value: bool,
    /// The deletes that have not failed.
    deletes: u32,
    /// The values that must give way: a settled one, and under the session guarantees each that a session has overwritten.
    outdated: BTreeSet<i64>,
    /// The value that each session last wrote or read, under those guarantees.
    seen: BTreeMap<u64, i64>,
    /// The elements that somebody tried to add.
    tried: Vec<i64>,
    /// Those that were acknowledged or read, and that nobody tried to remove.
    elements: BTreeSet<i64>,
    /// Those whose add timed out, and that no read has shown yet.
    unseen: Vec<i64>,
    versions: OwedVersions,
}

impl Owed {
    fn follow_session(&mut self, session: u64, completion: &Event) {
        let before = self.seen.remove(&session);
        self.outdated.extend(before.filter(|_| completion.f == "write"));
        self.seen.extend(completion.value.as_i64().map(|value| (session, value)));
    }
}

fn elements(value: &Value) -> impl Iterator<Item = i64> {
    value.as_array().into_iter().flatten().filter_map(Value::as_i64)
}

impl Ledger {
    pub(super) fn new(shape: &Shape) -> Self {
        let last_writes = shape.terms.rules.ordered_writes.then(LastWrites::default);
        let has_sessions = matches!(shape.promise.as_deref(), Some("sessions" | "causal"));
        Self {
            keys: HashMap::new(),
            last_writes,
            has_sessions,
            is_lww: shape.terms.rules.lww,
            written: BTreeSet::new(),
            writing: BTreeMap::new(),
        }
    }

    pub(super) fn update(&mut self, event: &Event) {
        let (Some(key), Some(client)) = (&event.key, event.session()) else { return };
        if self.has_sessions && event.kind == EventType::Ok && matches!(event.f.as_str(), "read" | "write") {
            self.keys.entry(key.clone()).or_default().follow_session(client, event);
        }
        if event.f == "read" || event.f == REPLICA_READ {
            if let Some(owed) = self.keys.get_mut(key) {
                let is_shown = |element: &mut i64| elements(&event.value).any(|shown| shown == *element);
                let is_response = event.kind == EventType::Ok;
                owed.elements.extend(owed.unseen.extract_if(.., |element| is_response && is_shown(element)));
            }
            return;
        }

        if event.kind == EventType::Invoke {
            self.writing.insert(client, key.clone());
            self.written.insert(key.clone());
        } else {
            self.writing.remove(&client);
        }
        if let Some(last_writes) = self.last_writes.as_mut().filter(|_| event.f == "write") {
            last_writes.update(event);
        }

        let owed = self.keys.entry(key.clone()).or_default();
        owed.versions.update(event, self.is_lww);
        match (event.f.as_str(), event.kind, event.value.as_i64()) {
            ("write", EventType::Invoke, None) => owed.deletes += 1,
            ("write", EventType::Fail, None) => owed.deletes = owed.deletes.saturating_sub(1),
            ("write", EventType::Ok, Some(_)) => owed.has_value = true,
            ("add", EventType::Invoke, Some(element)) => owed.tried.push(element),
            ("add", EventType::Ok, Some(element)) => _ = owed.elements.insert(element),
            ("add", EventType::Info, Some(element)) => owed.unseen.push(element),
            ("remove", EventType::Invoke, Some(element)) => _ = owed.elements.remove(&element),
            _ => {}
        }
    }

    pub(super) fn outdate(&mut self, key: &Key, value: &Value) {
        self.keys.entry(key.clone()).or_default().outdated.extend(value.as_i64());
    }

    /// How many writes a successful read lacks, of those that cannot have been replaced.
    pub(super) fn missing(&self, key: &Key, read: &Event) -> usize {
        let Some(owed) = self.keys.get(key) else { return 0 };
        let is_stale = |last_writes: &LastWrites| {
            last_writes.freshness(&Event { f: "read".into(), ..read.clone() }) == Freshness::Stale
        };
        let lacks_value = (read.value.is_null() && owed.has_value && owed.deletes == 0)
            || read.value.as_i64().is_some_and(|value| owed.outdated.contains(&value))
            || self.last_writes.as_ref().is_some_and(is_stale);

        let held: BTreeSet<i64> = elements(&read.value).collect();
        usize::from(lacks_value)
            + owed.elements.difference(&held).count()
            + owed.versions.missing(read, self.is_lww)
    }

    pub(super) fn tried(&self, key: &Key) -> &[i64] {
        self.keys.get(key).map_or(&[], |owed| &owed.tried)
    }

    /// The keys that have an open write.
    pub(super) fn being_written(&self) -> impl Iterator<Item = &Key> {
        self.writing.values()
    }

    /// The keys that were written since the last call, and those that are to be read again.
    pub(super) fn take_written(&mut self) -> BTreeSet<Key> {
        std::mem::take(&mut self.written)
    }

    /// Whether the next checkpoint reads it.
    pub(super) fn is_unread(&self, key: &Key) -> bool {
        self.written.contains(key)
    }

    pub(super) fn read_again(&mut self, keys: Vec<Key>) {
        self.written.extend(keys);
    }
}
