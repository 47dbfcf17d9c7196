//! The load of `global-table`.
//!
//! Writes conflict only if they are closer than the replication lag, which may be a few milliseconds. So most operations
//! follow up on one of the latest writes: another region overwrites or reads it, or its only writer writes again. A key
//! retires after a few writes, since only its last ones show in the final state.

use std::collections::VecDeque;

use super::agreement::Agreement;
use crate::generator::Regions;
use crate::generator::prelude::*;
use crate::workload::Deadline;

/// The most writes to one key.
const WRITES_MAX: u64 = 5;
/// The latest writes, which are followed up on.
const RECENT: usize = 4;
const READS: f64 = 0.4;
/// The share of operations that follow up on a recent write, if there is a suitable one.
const FOLLOW_UPS: f64 = 0.7;
/// The share of deletes among writes that are not a key's first.
const DELETES: f64 = 0.35;

/// A key in use.
struct Slot {
    /// None until its first write.
    key: Option<Key>,
    /// The only region that writes it, if there is one.
    owner: Option<usize>,
    writes_left: u64,
}

struct Write {
    slot: usize,
    key: Key,
    region: usize,
}

pub(super) struct GlobalGenerator {
    rng: ChaCha8Rng,
    regions: Regions,
    deadline: Deadline,
    slots: Vec<Slot>,
    writes_max: u64,
    /// Newest first.
    recent: VecDeque<Write>,
    keys: Vec<Key>,
    last_value: i64,
    open_writes: u64,
    agreement: Option<Agreement>,
}

impl GlobalGenerator {
    pub(super) fn new(shape: &Shape, regions: Regions, deadline: Deadline) -> Self {
        let count = regions.count();
        let slot =
            |at: usize| Slot { key: None, owner: (at % 2 == 1).then_some(at / 2 % count), writes_left: 0 };
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            slots: (0..shape.keys.max(2 * count)).map(slot).collect(),
            regions,
            deadline,
            writes_max: shape.ops_per_key.clamp(2, WRITES_MAX),
            recent: VecDeque::new(),
            keys: Vec::new(),
            last_value: 0,
            open_writes: 0,
            agreement: None,
        }
    }

    fn read(&mut self) -> Option<Invocation> {
        let key = if self.rng.random_bool(FOLLOW_UPS) {
            self.recent.get(self.rng.random_range(0..RECENT)).map(|write| write.key.clone())
        } else {
            self.slots[self.rng.random_range(0..self.slots.len())].key.clone()
        };
        Some(invocation("read", Value::Null).on(key?))
    }

    /// The slot that this region writes next.
    fn choose(&mut self, region: usize) -> usize {
        let can_follow = |write: &&Write| {
            let slot = &self.slots[write.slot];
            slot.writes_left > 0 && slot.owner.map_or(write.region != region, |owner| owner == region)
        };
        if let Some(write) = self.recent.iter().find(can_follow).filter(|_| self.rng.random_bool(FOLLOW_UPS))
        {
            return write.slot;
        }
        let owner = self.rng.random_bool(0.6).then_some(region);
        let writable: Vec<_> = (0..self.slots.len()).filter(|at| self.slots[*at].owner == owner).collect();
        writable[self.rng.random_range(0..writable.len())]
    }

    fn write(&mut self, region: usize) -> Invocation {
        let at = self.choose(region);
        let slot = &mut self.slots[at];
        let (key, is_delete) = match &slot.key {
            Some(key) if slot.writes_left > 0 => (key.clone(), self.rng.random_bool(DELETES)),
            _ => {
                let prefix = if slot.owner.is_some() { "single" } else { "shared" };
                let key = Key::from(format!("{prefix}{}", self.keys.len()));
                (slot.key, slot.writes_left) =
                    (Some(key.clone()), self.rng.random_range(2..=self.writes_max));
                self.keys.push(key.clone());
                (key, false)
            }
        };
        slot.writes_left -= 1;
        self.recent.push_front(Write { slot: at, key: key.clone(), region });
        self.recent.truncate(RECENT);
        self.last_value += 1;
        let value = if is_delete { Value::Null } else { self.last_value.into() };
        invocation("write", value).on(key)
    }
}

impl Generator for GlobalGenerator {
    fn next(&mut self, context: &Context) -> Next {
        match &mut self.agreement {
            Some(_) if self.open_writes > 0 => return Next::Wait(IDLE),
            Some(agreement) => return agreement.next(context),
            None => {}
        }
        let (region, node) = self.regions.home(context.client);
        let read = if self.rng.random_bool(READS) { self.read() } else { None };
        let op = read.unwrap_or_else(|| self.write(region));
        Next::Op(Invocation { via: Some(self.regions.name(region)), node: Some(node), ..op })
    }

    fn update(&mut self, event: &Event) {
        match (event.f.as_str(), event.kind, &mut self.agreement) {
            ("write", EventType::Invoke, _) => self.open_writes += 1,
            ("write", ..) => self.open_writes = self.open_writes.saturating_sub(1),
            (.., Some(agreement)) => agreement.update(event),
            _ => {}
        }
    }

    fn finish(&mut self) {
        if self.agreement.is_none() {
            self.agreement =
                Some(Agreement::new(std::mem::take(&mut self.keys), self.regions.clone(), self.deadline));
        }
    }
}

#[cfg(test)]
mod tests;
