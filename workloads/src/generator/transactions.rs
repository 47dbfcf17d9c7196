//! General transactions that mix reads and writes, as Elle generates them. DynamoDB's either read or write.
//!
//! Every value is written once. A transaction reads a register before it writes it, which orders the versions. Writes go
//! in key order, so that a database with row locks does not spend the run waiting for its deadlock detector.
//!
//! The load is a series of spells, each in one [`Style`]. A spell is a number of transactions rather than a time, so that a
//! seed repeats it, and a slow system meets the same styles as a fast one.

mod style;
#[cfg(test)]
mod tests;

use growler_checker::history::{Event, EventType};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value, json};

use super::{Epochs, FinalPhase, KeyLog, Life, Recent, Sampler, invocation};
use crate::workload::{Context, Generator, Invocation, Next, Shape, Witness};
use style::{LONG_LIFE, Style};

/// Transactions in one spell: several times the usual number of clients, so that most overlap only with their own style.
const SPELL: usize = 100;

/// The keys that short lives may add, beyond one for every [`WRITES_PER_KEY`] writes. The final phase reads every key.
const SPARE_KEYS: usize = 10_000;

/// The least mean life of keys in a long run.
const WRITES_PER_KEY: usize = 16;

/// Keys in one final read.
const PAGE: usize = 10;

/// The active keys of an epoch, each with its number of writes.
struct ActiveKeys {
    epoch: usize,
    slots: Vec<(usize, u64)>,
}

impl ActiveKeys {
    fn new(count: usize, keys: &mut KeyLog) -> Self {
        let epoch = keys.fresh_epoch();
        Self { epoch, slots: (0..count).map(|_| (keys.fresh_key(epoch), 0)).collect() }
    }
}

/// The generator of `list-append` and `rw-register` for external clients.
pub(crate) struct TransactionGenerator {
    rng: ChaCha8Rng,
    sampler: Sampler,
    lists: bool,
    epochs: Epochs<ActiveKeys>,
    ops_per_key: u64,
    style: Style,
    /// Transactions until the next style.
    left_in_spell: usize,
    keys: KeyLog,
    last_value: i64,
    written: Recent<usize>,
    final_phase: FinalPhase,
}

impl TransactionGenerator {
    pub(crate) fn new(shape: &Shape, lists: bool) -> Self {
        let count = shape.keys.max(1);
        let mut keys = KeyLog::default();
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            sampler: Sampler::new(shape.popularity, count),
            lists,
            epochs: Epochs::new(Life::of_keys(count), ActiveKeys::new(count, &mut keys)),
            ops_per_key: shape.ops_per_key,
            style: Style::PLAIN,
            left_in_spell: SPELL,
            keys,
            last_value: 0,
            written: Recent::default(),
            final_phase: FinalPhase::default(),
        }
    }

    fn can_afford_short_lives(&self) -> bool {
        let retired = self.keys.len() - self.epochs.current().slots.len();
        retired < SPARE_KEYS + self.last_value as usize / WRITES_PER_KEY
    }

    fn begin_spell(&mut self) {
        self.left_in_spell = SPELL;
        self.style = Style::draw(&mut self.rng);
        if !self.can_afford_short_lives() {
            self.style.life = LONG_LIFE;
        }
    }

    fn pick(&mut self, to_write: bool) -> usize {
        let active = self.epochs.current_mut();
        let (key, writes) = &mut active.slots[self.sampler.sample(&mut self.rng)];
        if *writes >= self.style.life.min(self.ops_per_key) {
            (*key, *writes) = (self.keys.fresh_key(active.epoch), 0);
        }
        *writes += u64::from(to_write);
        *key
    }

    fn transaction(&mut self) -> Vec<Value> {
        if self.left_in_spell == 0 {
            self.begin_spell();
        }
        self.left_in_spell -= 1;
        if self.epochs.wants_another() {
            self.epochs.begin(ActiveKeys::new(self.epochs.current().slots.len(), &mut self.keys));
        }
        self.epochs.advance();

        let is_write = self.style.steps(&mut self.rng);
        let mut written: Vec<usize> =
            is_write.iter().filter(|write| **write).map(|_| self.pick(true)).collect();
        written.sort_unstable();
        let mut written = written.into_iter();
        let mut steps = Vec::<Value>::new();
        for is_write in is_write {
            let Some(key) = is_write.then(|| written.next()).flatten() else {
                steps.push(read(self.pick(false)));
                continue;
            };
            if !self.lists && steps.iter().all(|step| step[1] != name(key)) {
                steps.push(read(key));
            }
            self.last_value += 1;
            steps.push(json!([if self.lists { "append" } else { "w" }, name(key), self.last_value]));
        }
        steps
    }
}

fn name(key: usize) -> String {
    format!("k{key}")
}

/// The keys that a transaction writes.
fn written_keys(steps: &Value) -> impl Iterator<Item = usize> {
    let writes = steps.as_array().into_iter().flatten().filter(|step| step[0] != "r");
    writes.filter_map(|step| step[1].as_str()?.strip_prefix('k')?.parse().ok())
}

fn reads(keys: Vec<usize>) -> Invocation {
    invocation("txn", keys.into_iter().map(read).collect())
}

fn read(key: usize) -> Value {
    json!(["r", name(key), null])
}

impl Generator for TransactionGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.final_phase
            .next(context)
            .unwrap_or_else(|| Next::Op(invocation("txn", self.transaction().into())))
    }

    fn update(&mut self, event: &Event) {
        let mut written = written_keys(&event.value);
        if event.kind == EventType::Ok {
            written.for_each(|key| self.written.note(&key));
        } else if event.kind == EventType::Info {
            let epoch = written.next().and_then(|key| self.keys.epoch_of(key));
            self.epochs.count_indeterminate(|active| Some(active.epoch) == epoch);
        }
        self.final_phase.update(event);
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let keys = self.keys.two_of_one_epoch(self.written.starting_at(seed).copied());
        (!keys.is_empty()).then(|| reads(keys))
    }

    fn witness(&mut self) -> Option<Witness> {
        let key = self.keys.fresh_key(self.epochs.current().epoch);
        self.last_value += 1;

        let steps = match self.lists {
            true => json!([["append", name(key), self.last_value]]),
            false => json!([read(key), ["w", name(key), self.last_value]]),
        };
        Some(Witness {
            write: invocation("txn", steps),
            delete: None,
            read: invocation("txn", json!([read(key)])),
        })
    }

    fn finish(&mut self) {
        self.final_phase.begin(self.keys.pages(PAGE).into_iter().map(reads));
    }
}
