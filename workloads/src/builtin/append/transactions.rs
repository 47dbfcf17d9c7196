//! Generates transactions over one to three lists, half of them appends and half reads. At the end it reads every list.
//!
//! One in four uses a few hot lists, so that transactions conflict; the others seldom do, so that most commit. One
//! appending transaction in three also checks that another list is unchanged. One transaction in six is on a *pair*: it
//! appends to one list if the other is unchanged, while another client does the reverse. Only one of them may commit.

use std::time::Duration;

use super::active_lists::{ActiveLists, list_of};
use super::list_storage::Storage;
use super::{AGAIN, AT_ONCE, LATER, PAUSE, USED_TOKEN};
use crate::generator::prelude::*;
use crate::generator::{Epochs, KeyLog, Life};

/// The first lists form so many pairs.
const PAIRS: usize = 4;

/// The hot lists, which follow the pairs.
const HOT: usize = 4;

/// Lists in use per key. Transactions hold their locks for a while.
const LISTS_A_KEY: usize = 8;

/// The most lists of one transaction.
const MOST: usize = 3;

/// Lists in one final read.
const PAGE: usize = 20;

pub(super) struct AppendGenerator {
    rng: ChaCha8Rng,
    epochs: Epochs<ActiveLists>,
    keys: KeyLog,
    written: Recent<usize>,
    kept: Storage,
    /// Whether a single append also reads its list.
    reads_back: bool,
    /// When the next transaction may be retried after a pause. The interval lets at most half of the clients wait: by
    /// chance alone nearly all would, and a fast server would be almost idle.
    pause_from: Duration,
    between_pauses: Duration,
    final_phase: FinalPhase,
}

impl AppendGenerator {
    pub(super) fn new(shape: &Shape, kept: Storage, reads_back: bool) -> Self {
        let count = 2 * PAIRS + shape.keys.max(HOT) * LISTS_A_KEY;
        let mut keys = KeyLog::default();
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            epochs: Epochs::new(Life::of_keys(count), ActiveLists::new(count, kept, &mut keys)),
            keys,
            written: Recent::default(),
            kept,
            reads_back,
            pause_from: Duration::ZERO,
            between_pauses: 2 * PAUSE / u32::try_from(shape.concurrency.max(1)).unwrap_or(u32::MAX),
            final_phase: FinalPhase::default(),
        }
    }

    /// The indexes of one to three distinct lists.
    fn choose(&mut self) -> Vec<usize> {
        let among =
            if self.rng.random_range(0..4) == 0 { 2 * PAIRS + HOT } else { self.epochs.current().len() };
        let wanted = self.rng.random_range(1..=MOST);
        let mut chosen: Vec<usize> = Vec::with_capacity(wanted);
        while chosen.len() < wanted {
            let slot = self.rng.random_range(2 * PAIRS..among);
            if !chosen.contains(&slot) {
                chosen.push(slot);
            }
        }
        chosen
    }

    fn append(&mut self, slot: usize) -> Value {
        self.epochs.current_mut().append(slot, &mut self.keys)
    }

    fn list(&self, slot: usize) -> usize {
        self.epochs.current().list(slot)
    }

    fn is_full(&self, slot: usize) -> bool {
        self.epochs.current().is_full(slot)
    }

    /// The value for a condition on a list.
    fn condition(&mut self, list: usize) -> Value {
        self.epochs.current().seen.to_check(&list, &mut self.rng)
    }

    /// An append to a single list, which also reads it if the server returns it.
    fn single(&self, append: Value) -> Invocation {
        let read = self.reads_back.then(|| json!(["r", append[1], null]));
        invocation("txn", std::iter::once(append).chain(read).collect())
    }

    /// A transaction on a pair of lists.
    fn on_a_pair(&mut self) -> Invocation {
        let (pair, side) = (2 * self.rng.random_range(0..PAIRS), self.rng.random_range(0..2));
        let (one, other) = (pair + side, pair + 1 - side);
        let checked = self.list(other);
        match self.condition(checked) {
            _ if self.is_full(one) || self.is_full(other) => reads([self.list(one), checked].into_iter()),
            seen if !seen.is_null() && self.rng.random_range(0..3) > 0 => {
                let append = self.append(one);
                // The check comes first, so that it is evaluated before any lock is taken.
                invocation("txn", json!([["r", checked, seen], append]))
            }
            // A condition needs an existing item.
            Value::Null if self.rng.random() => {
                let append = self.append(other);
                self.single(append)
            }
            _ => reads([self.list(one), checked].into_iter()),
        }
    }

    fn transaction(&mut self, now: Duration) -> Invocation {
        if self.epochs.wants_another() {
            self.epochs.begin(ActiveLists::new(self.epochs.current().len(), self.kept, &mut self.keys));
        }
        self.epochs.advance();

        if self.rng.random_range(0..6) == 0 {
            return self.on_a_pair();
        }
        let chosen = self.choose();
        if self.rng.random() || chosen.iter().any(|&slot| self.is_full(slot)) {
            return reads(chosen.into_iter().map(|slot| self.list(slot)));
        }
        let checked = (self.rng.random_range(0..3) == 0).then(|| self.list(chosen[0]));
        let checked = checked.map(|list| (list, self.condition(list)));
        let checked = checked.filter(|(_, seen)| !seen.is_null());
        let appended = &chosen[usize::from(checked.is_some() && chosen.len() > 1)..];
        let mut steps: Vec<Value> = appended.iter().map(|slot| self.append(*slot)).collect();
        if let Some((list, seen)) = checked.filter(|_| chosen.len() > 1) {
            steps.push(json!(["r", list, seen]));
        }
        if let [append] = steps.as_slice() {
            return self.single(append.clone());
        }
        let via = match self.rng.random_range(0..32) {
            0..4 => Some(AT_ONCE.into()),
            4..8 => Some(AGAIN.into()),
            8..10 if now >= self.pause_from => {
                self.pause_from = now + self.between_pauses;
                Some(LATER.into())
            }
            10..16 => {
                // Lists that nobody else of this request appends to.
                let slot = self.rng.random_range(2 * PAIRS + HOT..self.epochs.current().len());
                if self.is_full(slot) {
                    return invocation("txn", Value::Array(steps));
                }
                let other = self.append(slot);
                let other = invocation("txn", json!([other])).by(USED_TOKEN);
                return Invocation { with: vec![other], ..invocation("txn", Value::Array(steps)) };
            }
            _ => None,
        };
        Invocation { via, ..invocation("txn", Value::Array(steps)) }
    }
}

fn reads(lists: impl Iterator<Item = usize>) -> Invocation {
    invocation("txn", lists.map(|list| json!(["r", list, null])).collect())
}

impl Generator for AppendGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.final_phase.next(context).unwrap_or_else(|| Next::Op(self.transaction(context.time)))
    }

    fn update(&mut self, event: &Event) {
        let steps = event.value.as_array().map(Vec::as_slice).unwrap_or_default();
        let epoch = steps.first().and_then(list_of).and_then(|list| self.keys.epoch_of(list));
        let is_its_epoch = |lists: &ActiveLists| Some(lists.epoch) == epoch;
        if let Some(lists) = self.epochs.find(is_its_epoch) {
            lists.update(event, &mut self.keys);
        }

        let mut appended = steps.iter().filter(|step| step[0] == "append").filter_map(list_of);
        if event.kind == EventType::Ok {
            appended.for_each(|list| self.written.note(&list));
        } else if event.kind == EventType::Info && appended.next().is_some() {
            self.epochs.count_indeterminate(is_its_epoch);
        }
        self.final_phase.update(event);
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        // Two lists, since one stale list alone is serializable.
        let lists = self.keys.two_of_one_epoch(self.written.starting_at(seed).copied());
        (!lists.is_empty()).then(|| reads(lists.into_iter()))
    }

    fn witness(&mut self) -> Option<Witness> {
        let list = self.keys.fresh_key(self.epochs.current().epoch);
        Some(Witness {
            write: self.single(json!(["append", list, 1])),
            delete: None,
            read: reads([list].into_iter()),
        })
    }

    fn finish(&mut self) {
        self.final_phase.begin(self.keys.pages(PAGE).into_iter().map(|page| reads(page.into_iter())));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::super::active_lists::LIFE;
    use super::super::list_storage::LAST;
    use super::*;
    use crate::registry::tests::shape;

    fn operations(seed: u64) -> Vec<Invocation> {
        let mut generator = AppendGenerator::new(&Shape { seed, ..shape() }, Storage::Whole, true);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 2 };
        let mut next = || match generator.next(&context) {
            Next::Op(op) => op,
            other => panic!("{other:?}"),
        };
        (0..3000).map(|_| next()).collect()
    }

    #[test]
    fn the_same_seed_gives_the_same_transactions() {
        assert_eq!(operations(1), operations(1));
        assert_ne!(operations(1), operations(2));
    }

    #[test]
    fn every_element_is_appended_once_and_lists_stay_short() {
        let (mut seen, mut resent) = (BTreeSet::new(), BTreeSet::new());
        for op in operations(3) {
            for step in op.value.as_array().unwrap().iter().filter(|step| step[0] == "append") {
                let (list, element) = (step[1].as_i64().unwrap(), step[2].as_i64().unwrap());
                assert!(seen.insert((list, element)) && element <= LIFE);
            }
            resent.extend(op.via);
        }
        assert!(seen.len() > 2000 && resent.len() == 3);
    }

    #[test]
    fn half_of_the_clients_never_pause_however_fast_the_server_is() {
        let mut generator = AppendGenerator::new(&Shape { concurrency: 12, ..shape() }, Storage::Whole, true);
        let within_a_pause = (0..30_000).map(|step| generator.transaction(PAUSE * step / 30_000));
        assert_eq!(within_a_pause.filter(|op| op.via.as_deref() == Some(LATER)).count(), 6);
    }

    /// Nobody answers before more is appended than the next read shows.
    #[test]
    fn what_is_appended_to_a_list_whose_end_alone_is_read_is_seen_or_waits() {
        let mut generator = AppendGenerator::new(&shape(), Storage::End, true);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 1 };
        let mut appended: BTreeMap<String, usize> = BTreeMap::new();
        for _ in 0..5000 {
            let Next::Op(op) = generator.next(&context) else { panic!("nothing to do") };
            for step in op.value.as_array().unwrap().iter().filter(|step| step[0] == "append") {
                *appended.entry(step[1].to_string()).or_default() += 1;
            }
        }
        assert!(appended.len() > 2 * PAIRS && appended.values().all(|count| *count <= LAST), "{appended:?}");
    }

    #[test]
    fn every_list_is_read_in_the_end() {
        let mut generator = AppendGenerator::new(&shape(), Storage::Whole, false);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 1 };
        for _ in 0..2000 {
            generator.next(&context);
        }
        generator.finish();
        let mut read = BTreeSet::new();
        for client in 0..1000 {
            let Next::Op(op) = generator.next(&Context { client, ..context }) else { break };
            read.extend(op.value.as_array().unwrap().iter().map(|step| step[1].as_u64().unwrap()));
        }
        assert_eq!(read.len(), generator.keys.len());
    }
}
