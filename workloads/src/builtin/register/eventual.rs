//! Generates operations on eventually consistent registers, by the [`Mix`] of each workload.
//!
//! Clients switch nodes, since one that stays usually reads its own writes from any store. Many operations reuse the
//! client's last key, so that it sees through another node what it wrote or read. Some writes carry a causal *context*, the
//! clock of the client's last response for the key, and replace only those versions; the others are blind.
//!
//! If the store may order writes by any rule, some operations go to keys that are [written once](WrittenOnce), and some to
//! keys whose [value has settled](SettledKeys).

use std::collections::BTreeMap;

use growler_checker::history::CausalContext;

use crate::generator::prelude::*;
use crate::generator::written_once::WrittenOnce;
use crate::generator::{Checkpoints, Hops, KeyPool, SettledKeys, Through, eventual_read};
use crate::workload::{Checkpoint, Deletion, Disturbance};

/// A mix of operations, in percent unless stated otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mix {
    /// Operations that read.
    pub(super) reads: u32,
    /// Reads that are strong.
    pub(super) strong: u32,
    /// Writes that delete.
    pub(super) deletes: u32,
    /// Writes that carry the context of their session, where it has one.
    pub(super) contexts: u32,
    /// Operations on the key that the client touched last.
    pub(super) again: u32,
    /// How many operations a client stays with a node, at least and at most.
    pub(super) stays: (u32, u32),
    /// The most operations on a key, even if `--ops-per-key` allows more.
    pub(super) life: u64,
}

pub(super) const REGISTER: Mix =
    Mix { reads: 50, strong: 0, deletes: 4, contexts: 50, again: 25, stays: (8, 64), life: 120 };

pub(super) const SESSION: Mix =
    Mix { reads: 50, strong: 10, deletes: 2, contexts: 50, again: 70, stays: (1, 5), life: u64::MAX };

/// The workload `lww`: blind writes through all nodes, on keys that many write at once.
pub(super) const LWW: Mix =
    Mix { reads: 50, strong: 0, deletes: 6, contexts: 0, again: 0, stays: (1, 1), life: 40 };

/// The reads that go to a key that is written once, in percent.
const READS_OF_WRITTEN_ONCE: u32 = 10;

pub(super) struct EventualGenerator {
    mix: Mix,
    rng: ChaCha8Rng,
    keys: KeyPool,
    /// None if real time orders the writes, so that every key can show a loss.
    once: Option<WrittenOnce>,
    /// None in the same case, for hidden nodes, and if the store offers replica reads, whose versions order the writes.
    settled: Option<SettledKeys>,
    hops: Hops,
    sessions: Sessions,
    written: i64,
    checkpoints: Checkpoints,
}

impl EventualGenerator {
    pub(super) fn new(shape: &Shape, mix: Mix, through: Through) -> Self {
        let life = shape.ops_per_key.min(mix.life);
        let is_unordered = !shape.terms.rules.ordered_writes;
        Self {
            mix,
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            keys: KeyPool::new(&Shape { ops_per_key: life, ..shape.clone() }),
            once: is_unordered.then(WrittenOnce::default),
            settled: SettledKeys::new(shape).filter(|_| is_unordered && through == Through::Reads),
            hops: Hops::new(mix.stays.0, mix.stays.1),
            sessions: Sessions::default(),
            written: 0,
            checkpoints: Checkpoints::new(shape, through, false),
        }
    }

    /// True so many times in a hundred.
    fn happens(&mut self, percent: u32) -> bool {
        self.rng.random_range(0..100) < percent
    }

    /// The client's last key, or any other. For a read, preferably one without open writes.
    fn key(&mut self, client: u64, looks: bool) -> Key {
        if looks && let Some(key) = self.key_written_once(client) {
            return key;
        }
        if self.happens(self.mix.again)
            && let Some(key) = self.sessions.latest.get(&client)
            && let Some(state) = self.keys.pick_again(key)
        {
            return state.key.clone();
        }
        let pick = if looks { KeyPool::pick_quiet } else { KeyPool::pick };
        let key = pick(&mut self.keys, &mut self.rng).key.clone();
        self.sessions.latest.insert(client, key.clone());
        key
    }

    /// Sometimes a key that is written once, for a read. A client's first read after it wrote one is of that key.
    fn key_written_once(&mut self, client: u64) -> Option<Key> {
        let once = self.once.as_ref()?;
        let key = self.sessions.unread.remove(&client).or_else(|| {
            let is_due = self.rng.random_ratio(READS_OF_WRITTEN_ONCE, 100);
            is_due.then(|| once.pick(&mut self.rng).cloned())?
        });
        key.filter(|key| !self.checkpoints.is_closed(key))
    }

    /// The only write of a new key, if one is due. It goes to an isolated node, or else to the client's `node`.
    fn write_once(&mut self, context: &Context, node: usize) -> Option<Invocation> {
        let once = self.once.as_mut()?;
        let node =
            once.take_isolated_turn(context.time).or_else(|| once.take_turn(context.time).then_some(node))?;

        let key = self.keys.set_aside();
        once.add(key.clone());
        self.sessions.unread.insert(context.client, key.clone());
        self.written += 1;
        Some(Invocation { node: Some(node), ..invocation("write", json!(self.written)).on(key) })
    }

    /// An operation on a key whose value settles, if one is due. None during a checkpoint, which may be reading those keys.
    fn on_settled_key(&mut self, context: &Context) -> Option<Invocation> {
        let settled = self.settled.as_mut().filter(|_| self.checkpoints.current().is_none())?;
        settled.next(context, &mut self.keys, &mut self.written, &self.checkpoints)
    }

    fn write(&mut self, client: u64, key: &Key) -> Invocation {
        let value = if self.happens(self.mix.deletes) {
            Value::Null
        } else {
            self.written += 1;
            json!(self.written)
        };
        let carries = self.happens(self.mix.contexts);
        let context = self.sessions.seen(client, key).filter(|_| carries).cloned();
        Invocation { context, ..invocation("write", value) }
    }
}

impl Generator for EventualGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(next) = self.checkpoints.final_read(context) {
            return next;
        }
        let node = self.hops.node(context, &mut self.rng);
        if let Some(op) = self.write_once(context, node).or_else(|| self.on_settled_key(context)) {
            return Next::Op(op);
        }

        let reads = self.happens(self.mix.reads);
        let key = self.key(context.client, reads);
        let op = if reads {
            let strong = self.happens(self.mix.strong);
            let read = eventual_read(&key);
            Invocation { consistency: read.consistency.filter(|_| !strong), ..read }
        } else {
            self.write(context.client, &key)
        };
        Next::Op(Invocation { key: Some(key), node: Some(node), ..op })
    }

    fn next_write(&mut self, context: &Context) -> Next {
        let node = self.hops.node(context, &mut self.rng);
        let key = self.key(context.client, false);
        let write = self.write(context.client, &key);
        Next::Op(Invocation { node: Some(node), ..write.on(key) })
    }

    fn update(&mut self, event: &Event) {
        self.keys.update(event);
        self.checkpoints.update(event);
        self.settled.iter_mut().for_each(|settled| settled.update(event, &mut self.checkpoints));
        self.sessions.update(event, &self.keys);
    }

    fn follow(&mut self, disturbance: &Disturbance) {
        self.once.iter_mut().for_each(|once| once.follow(&disturbance.isolated));
        self.settled.iter_mut().for_each(|settled| settled.follow(disturbance));
    }

    fn begin_checkpoint(&mut self) {
        if self.checkpoints.begin() {
            self.keys.retire_all();
        }
    }

    fn checkpoint(&mut self) -> Option<&mut dyn Checkpoint> {
        self.checkpoints.current()
    }

    fn witness(&mut self) -> Option<Witness> {
        let key = self.keys.set_aside();
        self.written += 1;
        let write = invocation("write", json!(self.written)).on(key.clone());
        let delete = (self.mix.deletes > 0).then(|| invocation("write", Value::Null).on(key.clone()));
        Some(Witness { write, delete, read: eventual_read(&key) })
    }

    fn deletion(&mut self) -> Option<Deletion> {
        let read = Invocation { key: None, ..eventual_read(&Key::from("")) };
        (self.mix.deletes > 0).then(|| Deletion { read, delete: invocation("write", Value::Null) })
    }

    fn retire_keys(&mut self, of_set_up: &[Key]) -> Vec<Key> {
        let mut keys = self.keys.take_all(of_set_up);
        keys.retain(|key| of_set_up.contains(key) || self.checkpoints.has_verified(key));
        keys
    }

    fn finish(&mut self) {
        self.checkpoints.finish(self.keys.used());
    }
}

/// What each client touched last, and what it has seen of the keys in use.
#[derive(Debug, Default)]
struct Sessions {
    latest: BTreeMap<u64, Key>,
    /// The key that it last gave its only write, until it reads that key.
    unread: BTreeMap<u64, Key>,
    seen: BTreeMap<Key, BTreeMap<u64, CausalContext>>,
}

impl Sessions {
    /// The clock of the last response that this client had for the key.
    fn seen(&self, client: u64, key: &Key) -> Option<&CausalContext> {
        self.seen.get(key)?.get(&client)
    }

    fn update(&mut self, event: &Event, keys: &KeyPool) {
        if event.kind != EventType::Ok {
            return;
        }
        let (Some(client), Some(key), Some(clock)) =
            (event.session(), &event.key, event.extra().context.as_ref())
        else {
            return;
        };
        if !keys.has(key) {
            self.seen.remove(key);
            return;
        }
        self.seen.entry(key.clone()).or_default().insert(client, clock.clone());
        if self.seen.len() > 2 * keys.slots() {
            self.seen.retain(|key, _| keys.has(key));
        }
    }
}

#[cfg(test)]
mod tests;
