//! Generates operations on strongly consistent registers.
//!
//! Plain registers get half reads and half writes. About half of all conditions should be true, since a checker learns from
//! both outcomes. A condition on the newest observed value is usually true; one on an older value, or on the absence of an
//! existing item, is usually false. The outcomes so far decide which is tried. The mix does not depend on contention: a
//! compare-and-set that overlaps a write is the race under test, and one that fails is a read.
//!
//! Each key has hot and calm stretches ([`KeyPool::pick_in_turn`]). A hot stretch begins with a *burst*: the next few
//! clients race for the key from the value that the calm stretch left. The burst on a new key ends with a read, because a
//! short or slow load consists of little else than such bursts.
//!
//! Reads and conditions that should fail mostly go to keys without open writes, because a stale response that overlaps the
//! write it missed proves nothing. The mix is tuned by the sensitivity that runs report.

use std::collections::BTreeMap;

use growler_checker::collections::collect_tree::CollectTree;
use rand::Rng;

use crate::generator::prelude::*;
use crate::generator::{KeyPool, KeyState};
use crate::workload::Deletion;
use growler_checker::history::CONDITION_FAILED;

/// A value that is never written: a condition on it fails on every key. Written values start at 1.
const NEVER_WRITTEN: i64 = 0;

/// Where old images are missing, this share of the operations are reads before all others are chosen.
const READS_MORE: f64 = 0.3;

/// If old images are missing, a write hides the loss of the one before it, unless a read came between. Writes become reads as
/// often as it takes to keep the share that do so below this.
const HIDDEN_MAX: f64 = 0.2;

/// One operation in so many for a returning node is a conditional write, where there are any.
const CONDITIONAL_ON_RETURN: u32 = 4;

pub(super) struct RegisterGenerator {
    rng: ChaCha8Rng,
    keys: KeyPool,
    chooser: Chooser,
    /// Clients that race in a burst.
    racers: u32,
    burst: Option<Burst>,
    written: Recent<Key>,
    /// The values of the keys when the latest outage began.
    before_outage: BTreeMap<Key, Value>,
    final_phase: FinalPhase,
}

/// A race in progress, which the next clients join.
struct Burst {
    key: Key,
    /// The value that all of them saw.
    from: Value,
    left: u32,
    ends_with_read: bool,
}

/// Clients in a burst at most.
const RACERS: usize = 16;

impl RegisterGenerator {
    /// With `reads_more` it makes up for old images that the server does not return.
    pub(super) fn new(shape: &Shape, conditional: bool, reads_more: bool) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            keys: KeyPool::new(shape),
            chooser: Chooser { conditional, reads_more, ..Chooser::default() },
            racers: u32::try_from(shape.concurrency.min(RACERS)).unwrap_or(0),
            burst: None,
            written: Recent::default(),
            before_outage: BTreeMap::new(),
            final_phase: FinalPhase::default(),
        }
    }

    /// The next operation of the burst, if one is going on.
    fn join(&mut self) -> Option<Invocation> {
        let Burst { key, from, left, ends_with_read } = self.burst.take()?;
        self.keys.pick_again(&key)?;
        if left == 0 {
            return Some(read().on(key));
        }
        self.burst = (left > 1 || ends_with_read).then(|| Burst {
            key: key.clone(),
            from: from.clone(),
            left: left - 1,
            ends_with_read,
        });
        Some(Invocation { key: Some(key), ..self.chooser.race(&from, &mut self.rng) })
    }
}

impl Generator for RegisterGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(next) = self.final_phase.next(context) {
            return next;
        }
        if let Some(op) = self.join() {
            return Next::Op(op);
        }
        let intent = self.chooser.intent(&mut self.rng);
        let looks = matches!(intent, Intent::Read | Intent::Refusal);
        let Some((state, begins)) = self.keys.pick_in_turn(looks, &mut self.rng) else {
            return Next::Wait(IDLE);
        };
        let key = state.key.clone();
        let op = if begins && self.racers > 1 {
            let from = state.latest.clone().unwrap_or_default();
            let op = self.chooser.race(&from, &mut self.rng);
            let ends_with_read = state.latest.is_none();
            self.burst = Some(Burst { key: key.clone(), from, left: self.racers - 1, ends_with_read });
            op
        } else {
            self.chooser.choose(intent, state, &mut self.rng)
        };
        Next::Op(op.on(key))
    }

    fn next_write(&mut self, _: &Context) -> Next {
        let key = self.keys.pick(&mut self.rng).key.clone();
        Next::Op(self.chooser.write().on(key))
    }

    fn update(&mut self, event: &Event) {
        self.keys.update(event);
        self.chooser.update(event);
        let is_written = event.kind == EventType::Ok && event.f != "read";
        if let Some(key) = event.key.as_ref().filter(|key| is_written && self.keys.has(key)) {
            self.written.note(key);
        }
        self.final_phase.update(event);
    }

    fn outage_begins(&mut self) {
        let known = |state: &KeyState| Some((state.key.clone(), state.latest.clone()?));
        self.before_outage = self.keys.states().iter().filter_map(known).collect_tree();
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let state = self.written.starting_at(seed).find_map(|key| self.keys.pick_again(key).cloned())?;
        // A stale node accepts a condition on the old value, and rejects one on the new value.
        let old = if rng.random() { self.before_outage.get(&state.key).cloned() } else { state.latest };
        let old = old.unwrap_or_default();
        let writes = self.chooser.conditional && rng.random_ratio(1, CONDITIONAL_ON_RETURN);
        let can_match = old.is_i64() || old.is_null();
        let op = if writes && can_match { self.chooser.cas_from(&old, &mut rng) } else { read() };
        Some(op.on(state.key))
    }

    fn witness(&mut self) -> Option<Witness> {
        let key = self.keys.set_aside();
        let delete = Some(invocation("write", Value::Null).on(key.clone()));
        Some(Witness { write: self.chooser.write().on(key.clone()), delete, read: read().on(key) })
    }

    fn deletion(&mut self) -> Option<Deletion> {
        Some(Deletion { read: read(), delete: invocation("write", Value::Null) })
    }

    fn retire_keys(&mut self, of_set_up: &[Key]) -> Vec<Key> {
        self.keys.take_all(of_set_up)
    }

    fn finish(&mut self) {
        self.final_phase.begin(self.keys.used().iter().map(|key| read().on(key.clone())));
    }
}

/// The kind of the next operation, chosen before its key.
#[derive(Debug, Clone, Copy)]
enum Intent {
    Read,
    Write,
    Delete,
    /// A condition that holds.
    Update,
    /// A condition that fails, and so only reads.
    Refusal,
}

/// Chooses functions and arguments.
#[derive(Debug, Default)]
struct Chooser {
    conditional: bool,
    reads_more: bool,
    written: i64,
    held: u64,
    failed: u64,
    overwritten_values: Overwrites,
    overwritten_deletes: Overwrites,
}

/// The writes to keys without open writes.
#[derive(Debug, Default)]
struct Overwrites {
    all: u64,
    /// Those whose predecessor had not been read.
    hiding: u64,
}

impl Overwrites {
    /// Counts a write of this key, unless a read must come first.
    fn admit(&mut self, key: &KeyState) -> bool {
        if key.writing > 0 {
            return true;
        }
        if key.is_unread && self.hiding as f64 >= self.all as f64 * HIDDEN_MAX {
            return false;
        }
        self.all += 1;
        self.hiding += u64::from(key.is_unread);
        true
    }
}

impl Chooser {
    fn intent(&self, rng: &mut impl Rng) -> Intent {
        if self.reads_more && rng.random_bool(READS_MORE) {
            return Intent::Read;
        }
        let roll = rng.random_range(0..100);
        match (self.conditional, roll) {
            (false, 0..50) | (true, 0..35) => Intent::Read,
            (false, 50..97) | (true, 35..54) => Intent::Write,
            (false, _) | (true, 54) => Intent::Delete,
            (true, _) if rng.random_bool(if self.held <= self.failed { 0.9 } else { 0.1 }) => Intent::Update,
            (true, _) => Intent::Refusal,
        }
    }

    fn choose(&mut self, intent: Intent, key: &KeyState, rng: &mut impl Rng) -> Invocation {
        let is_gone = key.latest.as_ref().is_some_and(Value::is_null);
        let overwrites = if is_gone { &mut self.overwritten_deletes } else { &mut self.overwritten_values };
        if self.reads_more && matches!(intent, Intent::Write | Intent::Delete) && !overwrites.admit(key) {
            return read();
        }

        match intent {
            Intent::Read => read(),
            Intent::Write => self.write(),
            Intent::Delete => invocation("write", Value::Null),
            Intent::Update => self.cas(true, key, rng),
            Intent::Refusal => self.cas(false, key, rng),
        }
    }

    fn update(&mut self, event: &Event) {
        if event.f == "cas" {
            let failed = event.error_name() == Some(CONDITION_FAILED);
            self.held += u64::from(event.kind == EventType::Ok);
            self.failed += u64::from(failed);
        }
    }

    fn cas(&mut self, hold: bool, key: &KeyState, rng: &mut impl Rng) -> Invocation {
        let latest = key.latest.as_ref().filter(|value| value.is_i64() || value.is_null());
        let old = match latest {
            Some(latest) if hold => latest.clone(),
            // A fresh key has no item yet.
            None if hold => Value::Null,
            _ => failing(key, rng),
        };
        self.cas_from(&old, rng)
    }

    /// One of several that start from the same value: with conditions at most one of them can win.
    fn race(&mut self, from: &Value, rng: &mut impl Rng) -> Invocation {
        let can_match = from.is_i64() || from.is_null();
        if self.conditional && can_match && rng.random_ratio(7, 8) {
            return self.cas_from(from, rng);
        }
        self.write()
    }

    fn cas_from(&mut self, old: &Value, rng: &mut impl Rng) -> Invocation {
        let new = if !old.is_null() && rng.random_ratio(1, 6) { Value::Null } else { json!(self.fresh()) };
        let via = (!old.is_null() && !new.is_null() && rng.random_bool(0.5)).then(|| "update".into());
        Invocation { via, ..invocation("cas", json!([old, new])) }
    }

    fn write(&mut self) -> Invocation {
        invocation("write", json!(self.fresh()))
    }

    /// A value that was not written before.
    fn fresh(&mut self) -> i64 {
        self.written += 1;
        self.written
    }
}

fn read() -> Invocation {
    invocation("read", Value::Null)
}

/// A value that the key probably does not have.
fn failing(key: &KeyState, rng: &mut impl Rng) -> Value {
    if key.latest.as_ref().is_some_and(|latest| !latest.is_null()) && rng.random_ratio(1, 3) {
        return Value::Null;
    }
    key.earlier.clone().filter(Value::is_i64).unwrap_or(json!(NEVER_WRITTEN))
}

#[cfg(test)]
mod tests;
