//! Generates `long-fork`: items are written one after another, while transactions read those that are being written.
//!
//! All readers must see two concurrent writes in the same order; if they disagree, that is a *long fork*. Each item is
//! written once, so its version order is known, and has its own partition key. A read covers the last items written and the
//! next ones, so that some change while it runs, but stays within their epoch. At the end all items are read.

use rand::seq::SliceRandom;

use super::{PUT, TXN};
use crate::generator::prelude::*;

/// A read chooses among so many items whose writes have begun.
const BEHIND: usize = 4;

/// And among so many that come next.
const AHEAD: usize = 12;

/// Items in one final read. DynamoDB allows 100, but some emulators keep its old limit of 25.
const PAGE: usize = 25;

/// Consecutive items that form an epoch: whole pages. Each is written once, so indeterminate writes need not end it.
const EPOCH: usize = 40 * PAGE;

pub(super) struct ForkGenerator {
    rng: ChaCha8Rng,
    /// Items so far.
    items: usize,
    final_phase: FinalPhase,
}

fn item(number: usize) -> String {
    format!("f{number}")
}

fn read(items: impl IntoIterator<Item = usize>) -> Invocation {
    let steps = items.into_iter().map(|number| json!(["r", item(number), null])).collect();
    invocation("txn", Value::Array(steps)).by(TXN)
}

impl ForkGenerator {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: ChaCha8Rng::seed_from_u64(seed), items: 0, final_phase: FinalPhase::default() }
    }

    fn operation(&mut self) -> Invocation {
        if self.rng.random() {
            self.items += 1;
            let write = invocation("txn", json!([["w", item(self.items - 1), self.items]]));
            return write.by(PUT);
        }
        let first_of_epoch = self.items - self.items % EPOCH;
        let first = self.items.saturating_sub(BEHIND).max(first_of_epoch);
        let end = (self.items + AHEAD).min(first_of_epoch + EPOCH);
        let mut items: Vec<usize> = (first..end).collect();
        items.shuffle(&mut self.rng);
        // Long reads are the ones that tear. Short ones seldom conflict, and show the order.
        items.truncate(self.rng.random_range(2..=items.len()));
        read(items)
    }
}

impl Generator for ForkGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.final_phase.next(context).unwrap_or_else(|| Next::Op(self.operation()))
    }

    fn update(&mut self, event: &Event) {
        self.final_phase.update(event);
    }

    fn finish(&mut self) {
        let pages = (0..self.items).step_by(PAGE);
        self.final_phase.begin(pages.map(|first| read(first..(first + PAGE).min(self.items))));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_item_is_written_once_among_reads_of_it_and_read_in_the_end() {
        let mut generator = ForkGenerator::new(1);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 1 };
        let mut acts: BTreeMap<String, String> = BTreeMap::new();
        let mut note = |next: Next| {
            let Next::Op(op) = next else { return false };
            for step in op.value.as_array().unwrap() {
                let [act, item] = [0, 1].map(|at| step[at].as_str().unwrap().to_owned());
                acts.entry(item).or_default().push_str(&act);
            }
            true
        };
        for _ in 0..1_000 {
            assert!(note(generator.next(&context)));
        }
        generator.finish();
        for client in 0.. {
            if !note(generator.next(&Context { client, ..context })) {
                break;
            }
        }
        let written = || (0..generator.items).map(|number| &acts[&item(number)]);
        assert!(written().all(|acts| acts.matches('w').count() == 1 && acts.ends_with('r')));
        assert!(written().filter(|acts| acts.contains("rwrr")).count() > 200);
    }
}
