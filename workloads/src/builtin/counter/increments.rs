//! Generates increments and reads. Half of them go to two hot counters, so that increments overlap. At the end it reads
//! all.

use super::BY_SET;
use crate::generator::prelude::*;

const HOT: usize = 2;

/// A counter retires after so many operations, which bounds the cost of checking it.
const LIFE: u32 = 150;

/// It also retires after so many indeterminate increments, since each can hide a lost one.
const INDETERMINATE_MAX: u32 = 4;

/// The largest increment.
const MOST: i64 = 5;

/// A counter in use.
struct Counter {
    number: usize,
    operations: u32,
    indeterminate: u32,
}

impl Counter {
    fn new(number: usize) -> Self {
        Self { number, operations: 0, indeterminate: 0 }
    }
}

pub(super) struct CounterGenerator {
    rng: ChaCha8Rng,
    counters: Vec<Counter>,
    /// How many counters there have been.
    count: usize,
    written: Recent<Key>,
    final_phase: FinalPhase,
}

impl CounterGenerator {
    pub(super) fn new(shape: &Shape) -> Self {
        let count = shape.keys.max(HOT);
        let counters = (0..count).map(Counter::new).collect();
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            counters,
            count,
            written: Recent::default(),
            final_phase: FinalPhase::default(),
        }
    }

    /// The counter in this slot. The operation counts against its life.
    fn take(&mut self, slot: usize) -> Key {
        let counter = &mut self.counters[slot];
        let key = key(counter.number);
        counter.operations += 1;
        self.replace_if_over(slot);
        key
    }

    fn replace_if_over(&mut self, slot: usize) {
        let counter = &mut self.counters[slot];
        if counter.operations >= LIFE || counter.indeterminate >= INDETERMINATE_MAX {
            *counter = Counter::new(self.count);
            self.count += 1;
        }
    }

    fn complete_increment(&mut self, key: &Key, outcome: EventType) {
        let Some(slot) = self.slot(key) else { return };
        if outcome == EventType::Ok {
            self.written.note(key);
        } else if outcome == EventType::Info {
            self.counters[slot].indeterminate += 1;
            self.replace_if_over(slot);
        }
    }

    /// The slot of a counter that is in use.
    fn slot(&self, wanted: &Key) -> Option<usize> {
        self.counters.iter().position(|counter| key(counter.number) == *wanted)
    }

    fn operation(&mut self) -> Invocation {
        let among = if self.rng.random() { HOT } else { self.counters.len() };
        let slot = self.rng.random_range(0..among);
        let key = Some(self.take(slot));
        match self.rng.random_range(0..5) {
            0 | 1 => Invocation { key, ..invocation("read", Value::Null) },
            how => {
                let by = self.rng.random_range(1..=MOST);
                let via = (how == 2).then(|| BY_SET.into());
                Invocation { key, via, ..invocation("add", by.into()) }
            }
        }
    }
}

fn key(counter: usize) -> Key {
    Key::from(format!("c{counter}"))
}

impl Generator for CounterGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.final_phase.next(context).unwrap_or_else(|| Next::Op(self.operation()))
    }

    fn next_write(&mut self, _: &Context) -> Next {
        let slot = self.rng.random_range(0..self.counters.len());
        let by = self.rng.random_range(1..=MOST);
        Next::Op(invocation("add", by.into()).on(self.take(slot)))
    }

    fn update(&mut self, event: &Event) {
        if let Some(key) = event.key.as_ref().filter(|_| event.kind != EventType::Invoke && event.f == "add")
        {
            self.complete_increment(key, event.kind);
        }
        self.final_phase.update(event);
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let slot = self.written.starting_at(seed).find_map(|key| self.slot(key))?;
        Some(invocation("read", Value::Null).on(self.take(slot)))
    }

    fn witness(&mut self) -> Option<Witness> {
        let key = key(self.count);
        self.count += 1;
        let write = invocation("add", MOST.into()).on(key.clone());
        Some(Witness { write, delete: None, read: invocation("read", Value::Null).on(key) })
    }

    fn finish(&mut self) {
        self.final_phase
            .begin((0..self.count).map(|counter| invocation("read", Value::Null).on(key(counter))));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use super::*;
    use crate::registry::tests::shape;

    #[test]
    fn counters_meet_often_live_shortly_and_repeat_by_their_seed() {
        let operations = |seed| {
            let mut generator = CounterGenerator::new(&Shape { seed, ..shape() });
            let context = Context { time: Duration::ZERO, client: 0, nodes: 2 };
            let next = (0..2000).map(|_| generator.next(&context));
            next.filter_map(|next| if let Next::Op(op) = next { Some(op) } else { None }).collect::<Vec<_>>()
        };
        assert_eq!(operations(1), operations(1));
        let mut lives: BTreeMap<String, u32> = BTreeMap::new();
        for op in operations(2) {
            *lives.entry(op.key.unwrap().to_string()).or_default() += 1;
        }
        assert!(lives.len() > 10 && lives.values().all(|operations| *operations <= LIFE), "{lives:?}");
    }
}
