//! The load of `long-fork`: a few items are written once each, while everybody reads them all at one moment.
//!
//! Of two writes at the same time one came first, and whoever reads both items must see the same one first: readers who disagree saw two
//! histories that had parted, a *long fork*. Each item is written once, so that nothing about its versions is left open. The items of
//! a fork lie in partitions of their own. When they are written the next ones take their place, and in the end all are read once more.

use growler_checker::history::Event;
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use super::{PUT, TXN};
use crate::generator::{FinalReads, invocation};
use crate::workload::{Context, Generator, Invocation, Next};

/// Items that are written at the same time.
const ITEMS: usize = 3;

/// Reads of them all, among the writes.
const READS: usize = 9;

/// Items that are read at once in the end. DynamoDB takes 100; that was 25 for long, and still is for some who imitate it.
const PAGE: usize = 8 * ITEMS;

/// The generator of `long-fork`.
pub(super) struct ForkGenerator {
    rng: ChaCha8Rng,
    /// Items so far.
    items: usize,
    /// What is still to be done with the last ones.
    dealt: Vec<Invocation>,
    final_reads: Option<FinalReads>,
}

fn item(number: usize) -> String {
    format!("f{}-{}", number / ITEMS, number % ITEMS)
}

fn read(items: impl IntoIterator<Item = usize>) -> Invocation {
    let steps = items.into_iter().map(|number| json!(["r", item(number), null])).collect();
    Invocation { via: Some(TXN.into()), ..invocation("txn", Value::Array(steps)) }
}

impl ForkGenerator {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: ChaCha8Rng::seed_from_u64(seed), items: 0, dealt: Vec::new(), final_reads: None }
    }

    /// The writes of the next items and the reads among them, in any order.
    fn deal(&mut self) {
        let mut items: Vec<usize> = (self.items..self.items + ITEMS).collect();
        self.items += ITEMS;
        for &number in &items {
            let write = invocation("txn", json!([["w", item(number), number + 1]]));
            self.dealt.push(Invocation { via: Some(PUT.into()), ..write });
        }
        for _ in 0..READS {
            items.shuffle(&mut self.rng);
            self.dealt.push(read(items.iter().copied()));
        }
        self.dealt.shuffle(&mut self.rng);
    }
}

impl Generator for ForkGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(reads) = &mut self.final_reads {
            return reads.next(context);
        }
        if self.dealt.is_empty() {
            self.deal();
        }
        self.dealt.pop().map_or(Next::Done, Next::Op)
    }

    fn update(&mut self, event: &Event) {
        if let Some(reads) = &mut self.final_reads {
            reads.update(event);
        }
    }

    fn finish(&mut self) {
        if self.final_reads.is_none() {
            let pages = (0..self.items).step_by(PAGE);
            let last = pages.map(|first| read(first..(first + PAGE).min(self.items)));
            self.final_reads = Some(FinalReads::new(last.collect()));
        }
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
        let mut count: BTreeMap<(String, String), usize> = BTreeMap::new();
        let mut note = |next: Next| {
            let Next::Op(op) = next else { return false };
            for step in op.value.as_array().unwrap() {
                let [act, item] = [0, 1].map(|at| step[at].as_str().unwrap().to_owned());
                *count.entry((item, act)).or_default() += 1;
            }
            true
        };
        for _ in 0..100 * (ITEMS + READS) {
            assert!(note(generator.next(&context)));
        }
        generator.finish();
        for client in 0.. {
            if !note(generator.next(&Context { client, ..context })) {
                break;
            }
        }
        assert_eq!(count.len(), 2 * 100 * ITEMS);
        for ((item, act), count) in count {
            assert_eq!(count, if act == "w" { 1 } else { READS + 1 }, "{act} of {item}");
        }
    }
}
