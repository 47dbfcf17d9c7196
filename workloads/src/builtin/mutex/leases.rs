//! Generates acquisitions and releases of a few locks, so that clients compete. Some holders of the first lock never
//! release it. A lock whose state is indeterminate retires.

use std::collections::BTreeMap;

use growler_checker::history::CONDITION_FAILED;

use super::FOR_A_SECOND;
use crate::generator::prelude::*;
use crate::operations::expiry::EXPIRY;

/// Locks that are in use.
const LOCKS: usize = 4;

/// A lock retires after so many acquisitions, which bounds the cost of checking it.
const LIFE: u32 = 300;

/// One holder of the first lock in so many never releases it.
const LOST: u32 = 20;

/// The `via` of an acquisition of a lock that nobody else wants, and that is never released.
const FOR_GOOD: &str = "for-good";

pub(super) struct LeaseGenerator {
    rng: ChaCha8Rng,
    /// The locks in use, each with its attempts to acquire it.
    locks: Vec<(Key, u32)>,
    count: usize,
    /// What each client holds, and under which token.
    held: BTreeMap<u64, (Key, Value)>,
    is_over: bool,
}

impl LeaseGenerator {
    pub(super) fn new(shape: &Shape) -> Self {
        let mut generator = Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            locks: Vec::new(),
            count: 0,
            held: BTreeMap::new(),
            is_over: false,
        };
        generator.locks = (0..LOCKS).map(|_| generator.fresh()).collect();
        generator
    }

    fn fresh(&mut self) -> (Key, u32) {
        self.count += 1;
        (Key::from(format!("m{}", self.count - 1)), 0)
    }

    /// Retires a lock.
    fn leave(&mut self, key: &Key) {
        let fresh = self.fresh();
        if let Some(lock) = self.locks.iter_mut().find(|(lock, _)| lock == key) {
            *lock = fresh;
        }
    }

    fn acquire(&mut self) -> Invocation {
        let slot = self.rng.random_range(0..self.locks.len());
        let (key, uses) = &mut self.locks[slot];
        *uses += 1;
        let (key, is_old) = (key.clone(), *uses == LIFE);
        if is_old {
            self.leave(&key);
        }
        let acquire = invocation("acquire", Value::Null).on(key.clone());
        if slot > 0 || !self.rng.random_ratio(1, LOST) {
            return acquire;
        }
        let expiry = invocation("release", Value::Null).on(key).by(EXPIRY);
        Invocation { via: Some(FOR_A_SECOND.into()), with: vec![expiry], ..acquire }
    }
}

impl Generator for LeaseGenerator {
    fn next(&mut self, context: &Context) -> Next {
        match self.held.remove(&context.client) {
            Some((key, token)) => Next::Op(invocation("release", token).on(key)),
            None if !self.is_over => Next::Op(self.acquire()),
            None if self.held.is_empty() => Next::Done,
            None => Next::Wait(IDLE),
        }
    }

    fn next_write(&mut self, context: &Context) -> Next {
        let fresh = if self.holds(context.client) { None } else { self.fresh_write() };
        fresh.map_or_else(|| self.next(context), Next::Op)
    }

    fn fresh_write(&mut self) -> Option<Invocation> {
        Some(invocation("acquire", Value::Null).on(self.fresh().0).by(FOR_GOOD))
    }

    fn update(&mut self, event: &Event) {
        let (Some(key), Some(client)) = (&event.key, event.session()) else { return };
        if matches!(event.via.as_deref(), Some(FOR_A_SECOND | FOR_GOOD | EXPIRY)) {
            return;
        }
        let is_refused = event.error_name() == Some(CONDITION_FAILED);
        match (event.kind, event.f.as_str()) {
            (EventType::Ok, "acquire") => {
                self.held.insert(client, (key.clone(), event.value.to_value()));
            }
            (EventType::Info, _) => self.leave(key),
            (EventType::Fail, "release") if !is_refused => self.leave(key),
            _ => {}
        }
    }

    fn holds(&self, client: u64) -> bool {
        self.held.contains_key(&client)
    }

    fn finish(&mut self) {
        self.is_over = true;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use growler_checker::history::Process;
    use serde_json::json;

    use super::*;
    use crate::registry::tests::shape;

    #[test]
    fn who_holds_a_lock_gives_it_back_first() {
        let mut generator = LeaseGenerator::new(&shape());
        let context = Context { time: Duration::ZERO, client: 7, nodes: 2 };
        let Next::Op(taken) = generator.next(&context) else { panic!("nothing to do") };
        let answer = Event::new(Process::Client(7), EventType::Ok, "acquire", json!(3));
        generator.update(&Event { key: taken.key.clone(), ..answer });
        generator.finish();
        let Next::Op(next) = generator.next(&context) else { panic!("it keeps the lock") };
        assert_eq!((next.f.as_str(), &next.key, &next.value), ("release", &taken.key, &json!(3)));
        assert_eq!(generator.next(&context), Next::Done);
    }
}
