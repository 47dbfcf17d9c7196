//! Which item is changed next, and when the stream is looked at. Items live shortly, so that their lists are short. In the end the
//! consumer is asked for all of them, until it has what was acknowledged.
//!
//! Half of the changes are of items that all clients share, so that they race. The others are of the client's own item: only of
//! changes that follow one another is it known in which order the stream has to tell them.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::history::{Consistency, Event, EventType};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::PUT;
use crate::generator::{CatchUp, IDLE, Turn, invocation, together};
use crate::workload::{Context, Generator, Invocation, Next, Shape};

/// Changes of an item, until another one takes its place.
const LIFE: u32 = 60;

/// One operation in so many looks at the stream.
const LOOK: u32 = 40;

/// The generator of `stream`.
pub(super) struct VersionsGenerator {
    rng: ChaCha8Rng,
    /// The items in use, each with the changes it had: the shared ones, and then one for each client.
    items: Vec<(usize, u32)>,
    shared: usize,
    count: usize,
    written: i64,
    /// What was written last and acknowledged, and nobody has tried to remove, by item.
    latest: BTreeMap<String, i64>,
    /// What the stream has to have, by item.
    acknowledged: BTreeMap<String, BTreeSet<i64>>,
    /// Whether somebody looks at the stream: there is one consumer.
    is_looking: bool,
    catch_up: CatchUp,
    is_over: bool,
}

fn name(item: usize) -> String {
    format!("s{item}")
}

/// A look at what the stream has of an item.
fn look(item: &str) -> Invocation {
    let consistency = Some(Consistency::Eventual);
    Invocation { consistency, ..invocation("txn", json!([["r", item, null]])) }
}

impl VersionsGenerator {
    pub(super) fn new(shape: &Shape) -> Self {
        let shared = (shape.keys / 2).max(1);
        let count = shared + shape.concurrency.max(1);
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            items: (0..count).map(|item| (item, 0)).collect(),
            shared,
            count,
            written: 0,
            latest: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            is_looking: false,
            catch_up: CatchUp::new(shape.convergence, true),
            is_over: false,
        }
    }

    fn operation(&mut self, client: u64) -> Invocation {
        let own =
            self.shared + usize::try_from(client).unwrap_or_default() % (self.items.len() - self.shared);
        let place = if self.rng.random() { own } else { self.rng.random_range(0..self.shared) };
        let (item, changes) = &mut self.items[place];
        let name = name(*item);
        if !self.is_looking && self.rng.random_ratio(1, LOOK) {
            return look(&name);
        }
        *changes += 1;
        if *changes == LIFE {
            (*item, *changes) = (self.count, 0);
            self.count += 1;
        }
        // Each value is removed once: nobody could tell two removals apart.
        let removed = if self.rng.random_ratio(1, 4) { self.latest.remove(&name) } else { None };
        let element = removed.map_or_else(
            || {
                self.written += 1;
                self.written
            },
            |latest| -latest,
        );
        let via = (element > 0 && self.rng.random()).then(|| PUT.into());
        Invocation { via, ..invocation("txn", json!([["append", name, element]])) }
    }

    /// A look at all items; the last one has to show everything.
    fn all(&self, is_last: bool) -> Invocation {
        let looks = (0..self.count).map(|item| {
            let look = look(&name(item));
            if is_last { Invocation { consistency: None, ..look } } else { look }
        });
        together(looks.collect())
    }
}

impl Generator for VersionsGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if !self.is_over {
            return Next::Op(self.operation(context.client));
        }
        match self.catch_up.turn(context) {
            Turn::Wait => Next::Wait(IDLE),
            Turn::Ask { is_last } => Next::Op(self.all(is_last)),
            Turn::Done => Next::Done,
        }
    }

    fn update(&mut self, event: &Event) {
        let step = &event.value[0];
        let Some(item) = step[1].as_str() else { return };
        if let (Some(element), EventType::Ok) = (step[2].as_i64(), event.kind) {
            self.acknowledged.entry(item.to_owned()).or_default().insert(element);
            if element > 0 {
                self.latest.insert(item.to_owned(), element);
            }
        } else if step[0] == "r" {
            self.is_looking = event.kind == EventType::Invoke;
            match event.kind {
                EventType::Invoke if self.catch_up.has_begun() => self.catch_up.begin(event.process),
                EventType::Invoke => {}
                EventType::Ok => {
                    let shown: BTreeSet<_> =
                        step[2].as_array().into_iter().flatten().filter_map(Value::as_i64).collect();
                    let due = self.acknowledged.get(item);
                    self.catch_up.end(event.process, due.is_none_or(|due| due.is_subset(&shown)));
                }
                EventType::Fail | EventType::Info => self.catch_up.end(event.process, false),
            }
        }
    }

    fn finish(&mut self) {
        self.is_over = true;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use growler_checker::history::Process;

    use super::*;
    use crate::registry::tests::shape;

    #[test]
    fn half_of_the_changes_race_with_nobody() {
        let mut generator = VersionsGenerator::new(&Shape { concurrency: 8, ..shape() });
        let mut askers: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for client in (0..8).cycle().take(4_000) {
            askers.entry(generator.operation(client).value[0][1].to_string()).or_default().push(client);
        }
        let of_one = askers.values().filter(|all| all.iter().all(|client| *client == all[0]));
        assert!((1_800..2_200).contains(&of_one.flatten().count()));
    }

    #[test]
    fn the_stream_is_judged_once_it_has_what_was_acknowledged() {
        let mut generator = VersionsGenerator::new(&Shape { concurrency: 2, ..shape() });
        let at = |seconds| Context { time: Duration::from_secs(seconds), client: 0, nodes: 2 };
        let event = |kind, value| Event::new(Process::Client(0), kind, "txn", value);
        generator.update(&event(EventType::Ok, json!([["append", "s0", 7]])));
        generator.finish();
        for (second, has_it) in [(1, false), (2, true), (3, true)] {
            let Next::Op(op) = generator.next(&at(second)) else { panic!("nothing is asked") };
            assert_eq!((op.with.len(), op.consistency.is_none()), (3, second == 3));
            generator.update(&event(EventType::Invoke, op.value));
            let shown = if has_it { json!([7]) } else { json!([]) };
            generator.update(&event(EventType::Ok, json!([["r", "s0", shown]])));
        }
        assert_eq!(generator.next(&at(4)), Next::Done);
    }
}
