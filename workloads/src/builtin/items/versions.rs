//! Generates `rw-register`. At the end it reads each group in a transaction.
//!
//! One transaction in eight is on a *pair* of items: it writes one if the other is unchanged, while another client does the
//! reverse, and only one may commit. Of the rest, two in five write one to three items that have the values last seen (one
//! in three of those only checks its last item), one in ten is a single PutItem, and the others read.
//!
//! In between are [races](super::races) on fresh pairs. A transaction that checks one item and writes the other races with its
//! reverse, or with a PutItem of the item that it checks.

use super::races::{Pairing, Race, Races};
use super::{BATCH, GET, Mix, Offered, PUT, QUERY, TXN};
use crate::generator::prelude::*;
use crate::generator::{Epochs, Life, Seen, together};
use crate::race_source::RaceSource;

/// The most items of one transaction.
const MOST: usize = 3;

/// The groups of one epoch, and what was seen of their items.
struct ActiveGroups {
    epoch: usize,
    seen: Seen<String>,
}

pub(super) struct VersionsGenerator {
    rng: ChaCha8Rng,
    /// Per epoch.
    groups: usize,
    items: usize,
    offered: Offered,
    written: i64,
    /// Whether a PutItem returns what it replaced.
    returns_images: bool,
    epochs: Epochs<ActiveGroups>,
    /// How many epochs there have been.
    count: usize,
    overwritten: Recent<String>,
    races: Races,
    /// The items of each race so far.
    raced_pairs: Vec<[String; 2]>,
    final_phase: FinalPhase,
}

fn read(item: &str) -> Value {
    json!(["r", item, null])
}

fn transaction(via: &str, steps: Vec<Value>) -> Invocation {
    invocation("txn", Value::Array(steps)).by(via)
}

impl VersionsGenerator {
    pub(super) fn new(
        groups: usize,
        items: usize,
        seed: u64,
        offered: &Offered,
        returns_images: bool,
    ) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            groups,
            items,
            offered: offered.clone(),
            written: 0,
            returns_images,
            epochs: Epochs::new(
                Life::of_keys(groups * items),
                ActiveGroups { epoch: 0, seen: Seen::default() },
            ),
            count: 1,
            overwritten: Recent::default(),
            races: Races::default(),
            raced_pairs: Vec::new(),
            final_phase: FinalPhase::default(),
        }
    }

    /// A transaction's `ConditionCheck` races with a transaction, a `PutItem`, and a conditional write in each of these ways.
    pub(super) fn racing(self, ways: impl Iterator<Item = &'static str>) -> Self {
        Self { races: Races::new([TXN, PUT].into_iter().chain(ways).map(|rival| [TXN, rival])), ..self }
    }

    fn race(&mut self, Pairing { ways: [_, rival_way], is_present }: Pairing) -> Race {
        let number = self.raced_pairs.len();
        let [one, other] = ["a", "b"].map(|side| format!("r{number}{side}/00"));
        self.raced_pairs.push([one.clone(), other.clone()]);

        let creation = is_present.then(|| [&one, &other].map(|item| self.write(item, &Value::Null)));
        let [old_one, old_other] =
            [0, 1].map(|side| creation.as_ref().map_or(Value::Null, |steps| steps[side][1][2].clone()));
        let set_up = creation.map(|steps| transaction(TXN, steps.concat()));

        let first = self.check_and_write((&other, &old_other), (&one, &old_one));
        let second = match rival_way {
            PUT => self.put(&other),
            TXN => self.check_and_write((&one, &old_one), (&other, &old_other)),
            way => transaction(way, self.write(&other, &old_other).into()),
        };
        Race { set_up, rivals: [first, second], read: Some(transaction(TXN, vec![read(&one), read(&other)])) }
    }

    /// Checks one item and writes another. Each comes with the value that it must have.
    fn check_and_write(&mut self, checked: (&str, &Value), written: (&str, &Value)) -> Invocation {
        // The check comes first, so that it is evaluated before any lock is taken.
        let mut steps = vec![json!(["r", checked.0, checked.1])];
        steps.extend(self.write(written.0, written.1));
        transaction(TXN, steps)
    }

    fn put(&mut self, item: &str) -> Invocation {
        let steps = self.write(item, &Value::Null);
        transaction(PUT, steps[usize::from(!self.returns_images)..].to_vec())
    }

    /// An item of the current epoch.
    fn key(&self, group: usize, item: usize) -> String {
        Mix::key(self.epochs.current().epoch * self.groups + group, item).to_string()
    }

    fn epoch_of(&self, item: &str) -> Option<usize> {
        Mix::group_of(item).map(|group| group / self.groups)
    }

    fn item(&mut self) -> String {
        let (group, item) = (self.rng.random_range(0..self.groups), self.rng.random_range(0..self.items));
        self.key(group, item)
    }

    /// Between one and `most` distinct items.
    fn some(&mut self, most: usize) -> Vec<String> {
        let wanted = self.rng.random_range(1..=most);
        let mut chosen = Vec::with_capacity(wanted);
        while chosen.len() < wanted {
            let item = self.item();
            if !chosen.contains(&item) {
                chosen.push(item);
            }
        }
        chosen
    }

    fn write(&mut self, item: &str, old: &Value) -> [Value; 2] {
        self.written += 1;
        [json!(["r", item, old]), json!(["w", item, self.written])]
    }

    /// Writes items on the condition that they have the values last seen.
    fn change(&mut self) -> Invocation {
        let items = self.some(MOST);
        let checks = items.len() > 1 && self.rng.random_range(0..3) == 0;
        let mut steps = Vec::new();
        for (index, item) in items.iter().enumerate() {
            if checks && index + 1 == items.len() {
                steps.push(json!(["r", item, self.epochs.current().seen.to_check(item, &mut self.rng)]));
            } else {
                let old = self.epochs.current().seen.last(item);
                steps.extend(self.write(item, &old));
            }
        }
        transaction(TXN, steps)
    }

    /// A transaction on a pair of items, or a read of both.
    fn on_a_pair(&mut self) -> Invocation {
        // The first items of two groups, which mostly lie in different partitions.
        let (pair, side) = (2 * self.rng.random_range(0..self.groups / 2), self.rng.random_range(0..2));
        let [one, other] = [pair + side, pair + 1 - side].map(|group| self.key(group, 0));
        if self.rng.random_range(0..3) == 0 {
            return transaction(TXN, vec![read(&one), read(&other)]);
        }
        let (old, checked) = (
            self.epochs.current().seen.last(&one),
            self.epochs.current().seen.to_check(&other, &mut self.rng),
        );
        self.check_and_write((&other, &checked), (&one, &old))
    }

    fn operation(&mut self) -> Invocation {
        if self.epochs.wants_another() {
            self.epochs.begin(ActiveGroups { epoch: self.count, seen: Seen::default() });
            self.count += 1;
        }
        self.epochs.advance();

        if self.rng.random_range(0..8) == 0 {
            return self.on_a_pair();
        }
        let drawn = self.rng.random_range(0..10);
        let by_itself = |via: &str, items: Vec<String>| {
            together(items.iter().map(|item| transaction(via, vec![read(item)])).collect())
        };
        let offers = |way: &str| self.offered.reads.iter().any(|(offered, _)| *offered == way);
        match drawn {
            0..4 => self.change(),
            4 => {
                let item = self.item();
                self.put(&item)
            }
            5 if offers(QUERY) => {
                let group = self.rng.random_range(0..self.groups);
                by_itself(QUERY, (0..self.items).map(|item| self.key(group, item)).collect())
            }
            6 if offers(BATCH) => by_itself(BATCH, self.some(2 * MOST)),
            7 => by_itself(GET, vec![self.item()]),
            _ => transaction(TXN, self.some(MOST).iter().map(|item| read(item)).collect()),
        }
    }
}

impl Generator for VersionsGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(next) = self.final_phase.next(context) {
            return next;
        }

        let op = self.races.next().unwrap_or_else(|| self.operation());
        if let Some(pairing) = self.races.due() {
            let race = self.race(pairing);
            self.races.begin(pairing, race);
        }
        Next::Op(op)
    }

    fn update(&mut self, event: &Event) {
        self.races.update(event);

        let steps = event.value.as_array().map(Vec::as_slice).unwrap_or_default();
        let epoch = steps.first().and_then(|step| self.epoch_of(step[1].as_str()?));
        let is_its_epoch = |groups: &ActiveGroups| Some(groups.epoch) == epoch;
        if event.kind == EventType::Info && steps.iter().any(|step| step[0] == "w") {
            self.epochs.count_indeterminate(is_its_epoch);
        }

        for step in steps.iter().filter(|_| event.kind == EventType::Ok && epoch.is_some()) {
            let Some(item) = step[1].as_str().map(str::to_owned) else { continue };
            if step[0] == "w" {
                self.overwritten.note(&item);
            }
            if let Some(groups) = self.epochs.find(is_its_epoch) {
                groups.seen.note(item, &step[2]);
            }
        }
        self.final_phase.update(event);
    }

    fn races(&self) -> Option<&dyn RaceSource> {
        Some(&self.races)
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let epoch = self.epoch_of(self.overwritten.starting_at(seed).next()?);
        let items = self.overwritten.starting_at(seed).filter(|item| self.epoch_of(item) == epoch);
        Some(transaction(TXN, items.take(2).map(|item| read(item)).collect()))
    }

    fn finish(&mut self) {
        let reads = |group| (0..self.items).map(move |item| read(&Mix::key(group, item).to_string()));
        let groups = (0..self.count * self.groups).map(|group| transaction(TXN, reads(group).collect()));
        let pairs = self
            .raced_pairs
            .iter()
            .map(|pair| transaction(TXN, pair.iter().map(|item| read(item)).collect()));
        self.final_phase.begin(groups.chain(pairs));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;
    use crate::builtin::items::transactions::RW_MIX;

    #[test]
    fn every_write_has_a_value_of_its_own_and_says_what_it_replaces() {
        let offered = Offered { writes: RW_MIX.writes.to_vec(), reads: RW_MIX.reads.to_vec() };
        let mut generator = VersionsGenerator::new(2, 4, 1, &offered, true);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 1 };
        let mut written = BTreeSet::new();
        for _ in 0..2000 {
            let Next::Op(op) = generator.next(&context) else { panic!("nothing to do") };
            let steps = op.value.as_array().unwrap();
            for step in steps.iter().filter(|step| step[0] == "w") {
                assert!(written.insert(step[2].as_i64().unwrap()));
                assert!(steps.iter().any(|read| read[0] == "r" && read[1] == step[1]));
            }
        }
        assert!(written.len() > 1000);
    }
}
