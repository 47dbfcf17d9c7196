//! Generates `upsert`. If an item is absent, the next few clients race to create it, by various calls. If it exists, they
//! read, delete or overwrite it. In between, each pair of calls has its [races](super::races) on fresh keys.

use super::races::{Pairing, Race, Races};
use super::{BATCH, GET, Offered, PUT, UPDATE, read, write};
use crate::generator::KeyPool;
use crate::generator::prelude::*;
use crate::race_source::RaceSource;

/// The most clients that race for one item.
const RACERS: usize = 6;

pub(super) struct CreateGenerator {
    rng: ChaCha8Rng,
    keys: KeyPool,
    offered: Offered,
    racers: usize,
    /// The item of the current race, and how many more clients join it.
    race: Option<(Key, usize)>,
    races: Races,
    written: i64,
    final_phase: FinalPhase,
}

impl CreateGenerator {
    pub(super) fn new(shape: &Shape, offered: &Offered) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            keys: KeyPool::new(shape),
            offered: offered.clone(),
            racers: shape.concurrency.clamp(1, RACERS),
            race: None,
            races: Races::default(),
            written: 0,
            final_phase: FinalPhase::default(),
        }
    }

    /// Lets each of these ways of writing race with itself and with each other one.
    pub(super) fn racing(self, ways: &[&'static str]) -> Self {
        let pairs =
            (0..ways.len()).flat_map(|first| ways[first..].iter().map(move |second| [ways[first], *second]));
        Self { races: Races::new(pairs), ..self }
    }

    /// Two writes with the same condition, on a fresh key.
    fn fresh_race(&mut self, Pairing { mut ways, is_present }: Pairing) -> Race {
        let key = self.keys.set_aside();
        let old = is_present.then(|| self.value());
        let set_up = old.map(|old| write(PUT, old.into()).on(key.clone()));

        // Either call may be the one that misses the other's lock.
        if self.rng.random() {
            ways.reverse();
        }
        let rivals = ways.map(|way| invocation("cas", json!([old, self.value()])).on(key.clone()).by(way));
        Race { set_up, rivals, read: None }
    }

    fn value(&mut self) -> i64 {
        self.written += 1;
        self.written
    }

    /// A creation, by one of the calls that take a condition.
    fn create(&mut self, key: Key) -> Invocation {
        let ways: Vec<_> =
            self.offered.writes.iter().map(|(way, _)| *way).filter(|way| *way != BATCH).collect();
        let way = ways[self.rng.random_range(0..ways.len())];
        let created = json!([null, self.value()]);
        invocation("cas", created).on(key).by(way)
    }

    fn operation(&mut self) -> Invocation {
        if let Some((key, left)) = self.race.take() {
            if left > 1 {
                self.race = Some((key.clone(), left - 1));
            }
            return self.create(key);
        }
        let state = self.keys.pick(&mut self.rng);
        let (key, is_absent) = (state.key.clone(), state.latest.as_ref().is_none_or(Value::is_null));
        if is_absent && self.rng.random_ratio(3, 4) {
            self.race = (self.racers > 1).then(|| (key.clone(), self.racers - 1));
            return self.create(key);
        }
        let op = match self.rng.random_range(0..12) {
            0..5 => write(PUT, Value::Null),
            5 => write(UPDATE, self.value().into()),
            6 if self.offered.writes.iter().any(|(way, _)| *way == BATCH) => {
                write(BATCH, self.value().into())
            }
            7 => return self.create(key),
            _ => read(GET),
        };
        op.on(key)
    }
}

impl Generator for CreateGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(next) = self.final_phase.next(context) {
            return next;
        }

        let op = self.races.next().unwrap_or_else(|| self.operation());
        if let Some(pairing) = self.races.due() {
            let race = self.fresh_race(pairing);
            self.races.begin(pairing, race);
        }
        Next::Op(op)
    }

    fn update(&mut self, event: &Event) {
        self.keys.update(event);
        self.races.update(event);
        // An indeterminate delete would excuse a second winner of a later race, and a write a race without any.
        if let Some(key) = event.key.as_ref().filter(|_| event.f != "read" && event.kind == EventType::Info) {
            self.keys.retire(key);
        }
        self.final_phase.update(event);
    }

    fn races(&self) -> Option<&dyn RaceSource> {
        Some(&self.races)
    }

    fn witness(&mut self) -> Option<Witness> {
        let key = self.keys.set_aside();
        let delete = Some(write(PUT, Value::Null).on(key.clone()));
        Some(Witness { write: self.create(key.clone()), delete, read: read(GET).on(key) })
    }

    fn finish(&mut self) {
        self.final_phase.begin(self.keys.used().iter().map(|key| read(GET).on(key.clone())));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::builtin::items::operation_mix::UPSERT_MIX;
    use crate::registry::tests::shape;

    #[test]
    fn several_clients_race_for_an_item_that_is_not_there() {
        let offered = Offered { writes: UPSERT_MIX.writes.to_vec(), reads: UPSERT_MIX.reads.to_vec() };
        let mut generator = CreateGenerator::new(&shape(), &offered);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 2 };
        let mut next = || match generator.next(&context) {
            Next::Op(op) => op,
            other => panic!("{other:?}"),
        };
        let operations: Vec<_> = (0..1000).map(|_| next()).collect();
        let is_race = |race: &[Invocation]| race.iter().all(|op| op.f == "cas" && op.key == race[0].key);
        assert!(operations.windows(4).filter(|race| is_race(race)).count() > 50);
    }
}
