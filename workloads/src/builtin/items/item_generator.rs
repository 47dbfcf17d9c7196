//! Generates reads and writes of the items of an epoch. At the end it reads those of the last epochs by every call, and all
//! others by one.
//!
//! A Scan cannot be confined to an epoch, so it reads the items of all. Scans become rarer as the table grows, so that their
//! share of the requests stays the same, and end when it is too large for one operation.
//!
//! Half of the operations on single items and groups go to the epoch's first group, so that they overlap. The others are mostly
//! uncontended, and show lost writes.
//!
//! The next write of an item would hide a lost index entry, or a write that a batch dropped. So one write in three to an
//! indexed table, and every other batch, goes to *cold* items, which are not written again for a long time. A batch returns
//! no old images, so cold items are read before they are reused.

use std::collections::BTreeSet;
use std::ops::Range;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::dynamodb::item::Layout;

use super::{BATCH, COLD, GET, Mix, NEVER_WRITTEN, Offered, PUT, QUERY, SCAN, TXN, read, write};
use crate::generator::prelude::*;
use crate::generator::{Epochs, together};

/// DynamoDB's limit on the writes of a batch.
const MOST_WRITES: usize = 25;

/// The same for reads.
const MOST_READS: usize = 100;

/// The most items of one transaction. Larger ones would usually conflict.
const MOST_TOGETHER: usize = 4;

/// One write in so many is a removal, where there are any.
const REMOVAL: u32 = 8;

/// Cold items per partition.
const COLD_GROUP: usize = 64;

/// How the partition keys of cold items begin: they sort after all others.
pub(crate) const COLD_PREFIX: &str = "h";

/// The most items, beside the cold ones, that a read of the whole table or of a global index may have to return.
const MOST_READ_WHOLE: usize = 2_048;

/// The latest epochs, whose items the final phase reads by every call.
const LAST_EPOCHS: usize = 2;

struct ActiveItems {
    epoch: usize,
    /// The items that need a PutItem before they can be updated.
    uncreated: BTreeSet<Key>,
}

pub(super) struct ItemsGenerator {
    rng: ChaCha8Rng,
    mix: &'static Mix,
    offered: Offered,
    epochs: Epochs<ActiveItems>,
    /// How many epochs there have been.
    count: usize,
    /// The value that was written last.
    written: i64,
    /// Writes of cold items so far.
    cold: usize,
    overwritten: Recent<Key>,
    final_phase: FinalPhase,
}

impl ItemsGenerator {
    pub(super) fn new(mix: &'static Mix, shape: &Shape, offered: &Offered) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            mix,
            offered: offered.clone(),
            // The probes have created the first items.
            epochs: Epochs::new(mix.life(), ActiveItems { epoch: 0, uncreated: BTreeSet::new() }),
            count: 1,
            written: 0,
            cold: 0,
            overwritten: Recent::default(),
            final_phase: FinalPhase::default(),
        }
    }

    fn begin_epoch(&mut self) {
        let epoch = self.count;
        self.count += 1;
        let uncreated = self.mix.keys(self.mix.groups_of(epoch)).filter(|_| !self.mix.removes).collect_tree();
        self.epochs.begin(ActiveItems { epoch, uncreated });
    }

    fn groups(&self) -> Range<usize> {
        self.mix.groups_of(self.epochs.current().epoch)
    }

    fn can_read_whole(&self, epochs: usize) -> bool {
        epochs * self.mix.groups * self.mix.items <= MOST_READ_WHOLE
    }

    fn can_scan(&self) -> bool {
        self.can_read_whole(self.count)
    }

    /// A global index must be read whole at the end, so the last epoch that fits goes on for ever.
    fn has_room_for_epoch(&self) -> bool {
        self.mix.layout != Layout::Indexed || self.can_read_whole(self.count + 1)
    }

    fn is_scan_due(&mut self) -> bool {
        self.can_scan() && self.rng.random_range(0..self.count) == 0
    }

    fn all_items(&self) -> Vec<Key> {
        self.mix.keys(0..self.count * self.mix.groups).collect()
    }

    fn operation(&mut self) -> Invocation {
        if self.epochs.wants_another() && self.has_room_for_epoch() {
            self.begin_epoch();
        }
        self.epochs.advance();

        let writes = self.offered.writes.iter().map(|(way, share)| (true, *way, *share));
        let ways: Vec<_> =
            writes.chain(self.offered.reads.iter().map(|(way, share)| (false, *way, *share))).collect();
        let mut drawn = self.rng.random_range(0..ways.iter().map(|(.., share)| share).sum());
        let chosen = ways.iter().find(|(.., share)| {
            let is_it = drawn < *share;
            drawn = drawn.saturating_sub(*share);
            is_it
        });
        match chosen {
            Some((true, way, _)) => self.write(way),
            Some((false, SCAN, _)) if !self.is_scan_due() => self.read(GET),
            Some((false, way, _)) => self.read(way),
            None => self.read(GET),
        }
    }

    fn group(&mut self) -> usize {
        let groups = self.groups();
        if self.rng.random() { groups.start } else { self.rng.random_range(groups) }
    }

    fn item(&mut self) -> Key {
        Mix::key(self.group(), self.rng.random_range(0..self.mix.items))
    }

    fn cold_item(&mut self) -> Key {
        self.cold += 1;
        Self::cold_key(self.cold - 1)
    }

    /// The cold item of this write, counted from the first one.
    fn cold_key(write: usize) -> Key {
        let item = write % COLD;
        format!("{COLD_PREFIX}{}/{:02}", item / COLD_GROUP, item % COLD_GROUP).into()
    }

    /// The cold items that were written longest ago.
    fn oldest_cold(&self) -> Vec<Key> {
        let first = self.cold.saturating_sub(COLD);
        (first..self.cold.min(first + MOST_WRITES)).map(Self::cold_key).collect()
    }

    /// Between one and `most` different items, mostly few.
    fn some(&mut self, most: usize) -> Vec<Key> {
        let mut items: Vec<_> = self.mix.keys(self.groups()).collect();
        let at_most = self.rng.random_range(1..=most.min(items.len()));
        let wanted = self.rng.random_range(1..=at_most);
        (0..wanted).map(|_| items.swap_remove(self.rng.random_range(0..items.len()))).collect()
    }

    fn value(&mut self, may_remove: bool) -> Value {
        if may_remove && self.mix.removes && self.rng.random_ratio(1, REMOVAL) {
            return Value::Null;
        }
        self.written += 1;
        self.written.into()
    }

    fn write(&mut self, way: &'static str) -> Invocation {
        let are_cold = way == BATCH && self.rng.random();
        let items = match way {
            BATCH if are_cold => {
                let most = self.rng.random_range(1..=MOST_WRITES);
                (0..self.rng.random_range(1..=most)).map(|_| self.cold_item()).collect()
            }
            BATCH => self.some(MOST_WRITES),
            TXN => self.some(MOST_TOGETHER),
            _ if self.mix.cold_writes > 0.0 && self.rng.random_bool(self.mix.cold_writes) => {
                vec![self.cold_item()]
            }
            _ => vec![self.item()],
        };
        let is_uncreated = items.iter().any(|item| self.epochs.current().uncreated.contains(item));
        let way = if is_uncreated { PUT } else { way };
        // A cold item may be absent already, so a dropped delete would not show.
        let may_remove = matches!(way, PUT | BATCH | TXN) && !are_cold;
        let mut all: Vec<_> =
            items.into_iter().map(|item| write(way, self.value(may_remove)).on(item)).collect();
        if way == TXN {
            // Its condition is never true, so the transaction is cancelled with all its writes.
            let refused = json!([NEVER_WRITTEN, self.value(false)]);
            all[0] = Invocation { key: all[0].key.take(), ..invocation("cas", refused).by(TXN) };
        }
        together(all)
    }

    fn read(&mut self, way: &'static str) -> Invocation {
        let items = match way {
            QUERY => of_group(self.mix, self.group()),
            SCAN => self.all_items(),
            BATCH if self.cold > 0 && self.rng.random() => self.oldest_cold(),
            BATCH => self.some(MOST_READS),
            TXN => self.some(MOST_TOGETHER),
            _ => vec![self.item()],
        };
        read_all(way, items)
    }

    fn complete_write(&mut self, key: &Key, outcome: EventType) {
        let epoch = Mix::group_of(&key.to_string()).map(|group| group / self.mix.groups);
        let is_its_epoch = |items: &ActiveItems| Some(items.epoch) == epoch;
        if outcome == EventType::Info {
            self.epochs.count_indeterminate(is_its_epoch);
        }
        if outcome == EventType::Ok {
            self.overwritten.note(key);
            if let Some(items) = self.epochs.find(is_its_epoch) {
                items.uncreated.remove(key);
            }
        }
    }

    fn offers(&self, way: &str) -> bool {
        self.offered.reads.iter().any(|(offered, _)| *offered == way)
    }

    /// The fewest reads that cover a group.
    fn reads_of_group(&self, group: usize) -> Vec<Invocation> {
        let items = of_group(self.mix, group);
        match [QUERY, BATCH].into_iter().find(|way| self.offers(way)) {
            Some(way) => vec![read_all(way, items)],
            None => items.into_iter().map(|item| read(GET).on(item)).collect(),
        }
    }

    /// Reads of every item.
    fn last_reads(&self) -> Vec<Invocation> {
        let last_groups =
            self.count.saturating_sub(LAST_EPOCHS) * self.mix.groups..self.count * self.mix.groups;
        let mut reads: Vec<_> = self.mix.keys(last_groups.clone()).map(|item| read(GET).on(item)).collect();
        reads.extend((0..last_groups.start).flat_map(|group| self.reads_of_group(group)));

        let way = if self.offers(BATCH) { BATCH } else { QUERY };
        for group in 0..self.cold.min(COLD).div_ceil(COLD_GROUP) {
            let items = 0..COLD_GROUP.min(self.cold - group * COLD_GROUP);
            let items = items.map(|item| Self::cold_key(group * COLD_GROUP + item));
            reads.push(read_all(way, items.collect()));
        }
        for (way, _) in &self.offered.reads {
            let groups = last_groups.clone();
            match *way {
                QUERY => reads.extend(groups.map(|group| read_all(QUERY, of_group(self.mix, group)))),
                SCAN if self.can_scan() => reads.push(read_all(SCAN, self.all_items())),
                _ => {}
            }
        }
        reads
    }
}

fn read_all(way: &str, items: Vec<Key>) -> Invocation {
    together(items.into_iter().map(|item| read(way).on(item)).collect())
}

fn of_group(mix: &Mix, group: usize) -> Vec<Key> {
    (0..mix.items).map(|item| Mix::key(group, item)).collect()
}

impl Generator for ItemsGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.final_phase.next(context).unwrap_or_else(|| Next::Op(self.operation()))
    }

    fn update(&mut self, event: &Event) {
        if let Some(key) = event.key.as_ref().filter(|_| event.kind != EventType::Invoke && event.f != "read")
        {
            self.complete_write(key, event.kind);
        }
        self.final_phase.update(event);
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let item = self.overwritten.starting_at(seed).next()?;
        Some(read(GET).on(item.clone()))
    }

    fn blind_spots(&self) -> Vec<String> {
        let mut spots = Vec::new();
        if self.offers(SCAN) && !self.can_scan() {
            spots.push(format!("the run sent no more Scans once its table had {MOST_READ_WHOLE} items"));
        }
        if self.epochs.wants_another() && !self.has_room_for_epoch() {
            spots.push(
                "the index had no room for fresh items, so indeterminate writes may hide a lost one"
                    .to_owned(),
            );
        }
        spots
    }

    fn finish(&mut self) {
        self.final_phase.begin(self.last_reads());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::builtin::items::operation_mix::{BATCH_MIX, CANCEL_MIX, ITEM_MIX};
    use crate::builtin::{indexes, pagination};
    use crate::registry::tests::shape;

    fn operations(mix: &'static Mix, seed: u64) -> Vec<Invocation> {
        let offered = Offered { writes: mix.writes.to_vec(), reads: mix.reads.to_vec() };
        let mut generator = ItemsGenerator::new(mix, &Shape { seed, ..shape() }, &offered);
        let context = Context { time: Duration::ZERO, client: 0, nodes: 2 };
        let next = (0..2000).map(|_| generator.next(&context));
        next.filter_map(|next| if let Next::Op(op) = next { Some(op) } else { None }).collect()
    }

    #[test]
    fn a_load_says_when_its_table_has_become_too_large() {
        for (mix, subject) in [(&pagination::MIX, "Scans"), (&indexes::MIX, "index")] {
            let offered = Offered { writes: mix.writes.to_vec(), reads: mix.reads.to_vec() };
            let mut generator = ItemsGenerator::new(mix, &shape(), &offered);
            assert_eq!(generator.blind_spots(), [""; 0]);
            for _ in 0..20_000 {
                let op = generator.operation();
                if op.f == "write" {
                    generator.complete_write(&op.key.unwrap(), EventType::Info);
                }
                assert!(op.with.len() < MOST_READ_WHOLE);
            }
            assert!(matches!(&generator.blind_spots()[..], [spot] if spot.contains(subject)));
        }
    }

    #[test]
    fn every_request_is_about_different_items_and_every_value_is_written_once() {
        for mix in [&ITEM_MIX, &pagination::MIX, &BATCH_MIX, &indexes::MIX, &CANCEL_MIX] {
            let (mut values, mut ways) = (BTreeSet::new(), BTreeSet::new());
            for op in operations(mix, 1) {
                let all: Vec<_> = std::iter::once(&op).chain(&op.with).collect();
                let items: BTreeSet<_> = all.iter().map(|op| op.key.clone().unwrap()).collect();
                assert_eq!(items.len(), all.len());
                for written in all.iter().filter(|op| op.f != "read") {
                    let value = written.value.get(1).unwrap_or(&written.value).as_i64();
                    assert!(value.is_none_or(|value| value > 0 && values.insert(value)));
                }
                ways.insert((op.f.clone(), op.via.clone()));
            }
            assert!(ways.len() >= mix.writes.len() + mix.reads.len(), "{ways:?}");
        }
        assert_eq!(operations(&pagination::MIX, 3), operations(&pagination::MIX, 3));
    }
}
