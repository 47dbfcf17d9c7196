//! Generates `ttl`. Each item has its own schedule, and is read before it can have expired.
//!
//! Most items are renewed, usually just before they expire. After the acknowledgement they get more writes that leave the
//! expiry time alone, each of which would show that the item is gone. The other items are read instead.
//!
//! Every other item is first written without an expiry time. If the write that sets it is lost, the earlier value shows,
//! whereas an absent item might have expired.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{LASTING, NOT_BEFORE, RENEWED, SOON};
use crate::generator::prelude::*;
use crate::operations::expiry::EXPIRY;

/// Between two new items: some thousand are renewed in a minute, without overloading the server's TTL scan.
const EVERY: Duration = Duration::from_millis(10);

/// When an item is renewed, in milliseconds after it was made. It has two or three seconds to live.
const RENEWAL: std::ops::Range<u64> = 1_000..2_900;

/// The same for one item in four, of which some are gone by then.
const LATE_RENEWAL: std::ops::Range<u64> = 1_000..5_500;

/// When it is read before it can have expired: early enough for a slow server, and as late as possible.
const EARLY: [Duration; 2] = [Duration::from_millis(600), Duration::from_millis(920)];

/// When it is read or written after the renewal, in milliseconds. An ignored renewal has shown by then.
const AFTERWARDS: std::ops::Range<u64> = 2_500..5_000;

/// Writes after an item was renewed.
const MORE: i64 = 4;

/// Values of an item, at most.
const VALUES: i64 = MORE + 4;

pub(super) struct RenewalGenerator {
    rng: ChaCha8Rng,
    /// When an item may be gone, at the earliest: at once if clocks jump.
    not_before: Option<Duration>,
    /// Items so far.
    made: i64,
    /// The items whose expiry time was acknowledged.
    there: BTreeSet<i64>,
    next_one: Duration,
    /// What is to be done, by the time at which it is due.
    agenda: BTreeMap<(Duration, i64), Task>,
    tasks: i64,
    /// Items from before the load. The sweep that ended the wait may have reached them only after their last read.
    witnesses: Vec<Key>,
    final_phase: FinalPhase,
}

#[derive(Debug, Clone, Copy)]
enum Task {
    /// Sets its expiry time.
    Limit(i64),
    Renew(i64),
    /// Writes its nth value, and leaves the expiry time alone.
    Write(i64, i64),
    Look(i64),
}

fn key(item: i64) -> Key {
    Key::from(format!("e{item}"))
}

/// The nth value of an item. Each is written once.
fn value(item: i64, nth: i64) -> i64 {
    item * VALUES + nth + 1
}

fn write(item: i64, nth: i64) -> Invocation {
    invocation("write", value(item, nth).into()).on(key(item))
}

fn look(item: i64) -> Invocation {
    invocation("read", Value::Null).on(key(item))
}

impl RenewalGenerator {
    pub(super) fn new(shape: &Shape, witnesses: Vec<Key>) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            not_before: (!shape.clocks_jump).then_some(NOT_BEFORE),
            made: 0,
            there: BTreeSet::new(),
            next_one: Duration::ZERO,
            agenda: BTreeMap::new(),
            tasks: 0,
            witnesses,
            final_phase: FinalPhase::default(),
        }
    }

    fn plan(&mut self, due: Duration, task: Task) {
        self.tasks += 1;
        self.agenda.insert((due, self.tasks), task);
    }

    /// Plans the tasks that follow the time of the renewal.
    fn afterwards(&mut self, renewed: Duration, task: impl Fn(i64) -> Task) {
        for nth in 0..MORE {
            let later = renewed + Duration::from_millis(self.rng.random_range(AFTERWARDS));
            self.plan(later, task(nth));
        }
    }

    fn make(&mut self, now: Duration) -> Invocation {
        let item = self.made;
        self.made += 1;
        if item % 2 == 0 {
            return self.limit(item, now);
        }
        write(item, MORE + 2).by(LASTING)
    }

    /// Sets an item's expiry time, and plans its tasks.
    fn limit(&mut self, item: i64, now: Duration) -> Invocation {
        let around = if self.rng.random_ratio(1, 4) { LATE_RENEWAL } else { RENEWAL };
        let renewed = now + Duration::from_millis(self.rng.random_range(around));
        for early in EARLY {
            self.plan(now + early, Task::Look(item));
        }
        if self.rng.random_ratio(4, 5) {
            self.plan(renewed, Task::Renew(item));
        } else {
            self.afterwards(renewed, |_| Task::Look(item));
        }
        self.plan(renewed + Duration::from_millis(AFTERWARDS.end), Task::Look(item));
        let removal = invocation("cas", json!([value(item, 0), null])).on(key(item)).by(EXPIRY);
        let removal = Invocation { after: self.not_before, ..removal };
        Invocation { with: vec![removal], ..write(item, 0).by(SOON) }
    }

    fn operation(&mut self, now: Duration) -> Next {
        if let Some(first) = self.agenda.first_entry().filter(|task| task.key().0 <= now) {
            return Next::Op(match first.remove() {
                Task::Look(item) => look(item),
                Task::Limit(item) => self.limit(item, now),
                Task::Renew(item) => write(item, 1).by(RENEWED),
                Task::Write(item, nth) => write(item, nth),
            });
        }
        if now >= self.next_one {
            self.next_one = now + EVERY;
            return Next::Op(self.make(now));
        }
        if self.made == 0 {
            return Next::Wait(IDLE);
        }
        Next::Op(look(self.rng.random_range(0..self.made)))
    }
}

impl Generator for RenewalGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.final_phase.next(context).unwrap_or_else(|| self.operation(context.time))
    }

    fn update(&mut self, event: &Event) {
        self.final_phase.update(event);
        let item = event.value.as_i64().unwrap_or_default() / VALUES;
        match event.via.as_deref().filter(|_| event.kind == EventType::Ok) {
            Some(LASTING) => self.plan(Duration::from_nanos(event.time), Task::Limit(item)),
            Some(SOON) => {
                self.there.insert(item);
            }
            // It may still expire if its renewal may have failed, or its first expiry time may still be applied.
            Some(RENEWED) if self.there.contains(&item) => {
                self.afterwards(Duration::from_nanos(event.time), |nth| Task::Write(item, nth + 2));
            }
            _ => {}
        }
    }

    fn finish(&mut self) {
        let witnesses = self.witnesses.iter().map(|key| invocation("read", Value::Null).on(key.clone()));
        self.final_phase.begin(witnesses.chain((0..self.made).map(look)));
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::Process;

    use super::*;
    use crate::registry::tests::shape;

    #[test]
    fn most_items_are_renewed_about_when_they_expire() {
        let mut generator = RenewalGenerator::new(&shape(), Vec::new());
        let (mut made, mut renewed) = (BTreeMap::new(), BTreeSet::new());
        for step in 0..20_000 {
            let time = Duration::from_millis(step);
            let Next::Op(op) = generator.next(&Context { time, client: 0, nodes: 2 }) else { continue };
            if op.via.as_deref() == Some(SOON) {
                assert_eq!(op.with[0].value, json!([op.value, null]));
                made.insert(op.key, time);
            } else if op.via.as_deref() == Some(LASTING) {
                let acknowledged = Event::new(Process::Client(0), EventType::Ok, "write", op.value);
                generator.update(&Event { via: Some(LASTING.into()), ..acknowledged });
            } else if op.f == "write" && renewed.insert(op.key.clone()) {
                let after = time - made[&op.key];
                assert!(after.as_millis() >= 1_000 && after.as_millis() < 6_000, "{after:?}");
            }
        }
        assert!(made.len() > 1_500 && renewed.len() > made.len() / 2, "{} of {}", renewed.len(), made.len());
    }
}
