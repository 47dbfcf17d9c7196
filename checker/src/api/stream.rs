//! The records that a table's stream has yet to deliver, according to the reference model of DynamoDB. These are *pending*. A
//! *poll* reads a stream's new records.
//!
//! Only the records of one item are ordered. A record is missing once a later record of its item has arrived. Some
//! records are optional, such as that of an indeterminate write. A delivered record can then match several expected
//! ones, so the model keeps for each item a set of positions that the stream may have reached.
//!
//! Example: the expected records are an optional A, an optional B, and A again. After A arrives, the stream is either
//! past the first A or past all three, so B may follow but nothing has to.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::mismatch::{Aspect, Difference, Origin};
use super::request::{IteratorType, ViewType};
use super::response::{Delivery, returned};
use super::value::{Item, Text, canonical};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Record {
    pub event_name: Text,
    pub keys: Item,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_image: Option<Item>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_image: Option<Item>,
}

impl Record {
    pub(super) fn new(view: ViewType, key: &Item, before: Option<&Item>, after: Option<&Item>) -> Self {
        let event_name = match (before, after) {
            (_, None) => "REMOVE",
            (None, _) => "INSERT",
            _ => "MODIFY",
        };
        let shows = |only| view == only || view == ViewType::NewAndOldImages;
        Self {
            event_name: event_name.into(),
            keys: key.clone(),
            old_image: before.filter(|_| shows(ViewType::OldImage)).cloned(),
            new_image: after.filter(|_| shows(ViewType::NewImage)).cloned(),
        }
    }

    fn of(delivery: &Delivery) -> Self {
        Self {
            event_name: delivery.event_name.clone(),
            keys: canonical(&delivery.keys),
            old_image: returned(delivery.old_image.as_ref()),
            new_image: returned(delivery.new_image.as_ref()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedRecord {
    /// The expected record. None accepts any record of the item.
    pub record: Option<Record>,
    pub is_optional: bool,
}

#[derive(Debug, Default)]
struct ItemLog {
    pending: VecDeque<(ExpectedRecord, Option<Arc<Origin>>)>,
    /// Further offsets in `pending` at which the stream may be, beside 0. Ascending.
    ahead: Vec<usize>,
}

impl ItemLog {
    /// The offsets in `pending` of the records that may come next. Includes `pending.len()` if no more records have to
    /// come.
    fn reachable(&self) -> Vec<usize> {
        let mut reachable = vec![0];
        for at in 1..=self.pending.len() {
            if self.ahead.contains(&at)
                || (reachable.last() == Some(&(at - 1)) && self.pending[at - 1].0.is_optional)
            {
                reachable.push(at);
            }
        }
        reachable
    }

    /// The first non-optional record after the furthest position that the stream may have reached, with the write that caused it.
    fn owed(&self) -> Option<&(ExpectedRecord, Option<Arc<Origin>>)> {
        self.pending.iter().skip(self.ahead.last().copied().unwrap_or(0)).find(|(one, _)| !one.is_optional)
    }

    /// Consumes a record. If the record was expected, returns no difference and the write that it belongs to. Otherwise
    /// returns the difference and the write whose record was due.
    fn deliver(&mut self, record: &Record) -> (Option<Difference>, Option<Arc<Origin>>) {
        let matches = |at: &usize| {
            self.pending.get(*at).is_some_and(|(one, _)| one.record.as_ref().is_none_or(|one| one == record))
        };
        let mut matched: Vec<usize> = self.reachable().into_iter().filter(matches).collect();
        let mut result = (None, matched.last().and_then(|at| self.pending[*at].1.clone()));
        if matched.is_empty() {
            let due = self.owed().or(self.pending.back());
            let expected = self.owed().and_then(|(one, _)| one.record.as_ref());
            result = (
                Some(Difference::new(Aspect::Record, [expected], record)),
                due.and_then(|(_, by)| by.clone()),
            );
            matched.extend((0..self.pending.len()).find(matches));
        }
        if let Some(&first) = matched.first() {
            self.pending.drain(..=first);
            self.ahead = matched[1..].iter().map(|at| at - first).collect();
        }
        result
    }
}

/// A stream record that is wrong, out of order or missing, with its item's key and the write that it belongs to.
pub(super) struct WrongRecord {
    pub(super) difference: Difference,
    pub(super) origin: Option<Arc<Origin>>,
    pub(super) key: Item,
    /// The type of the iterator that started at the wrong position, if that is the defect.
    pub(super) iterator: Option<IteratorType>,
}

/// The last record that a shard delivered.
#[derive(Debug)]
struct Checkpoint {
    sequence: Text,
    record: Record,
    origin: Option<Arc<Origin>>,
    /// The type of the shard's iterator.
    iterator: Option<IteratorType>,
}

#[derive(Debug, Default)]
pub(super) struct Stream {
    items: BTreeMap<Item, ItemLog>,
    checkpoints: BTreeMap<Text, Checkpoint>,
    /// Whether a record of a known write had an empty map where the image should be absent.
    pub(super) has_empty_image: bool,
}

impl Stream {
    pub(super) fn expect(&mut self, key: &Item, expected: ExpectedRecord, origin: Option<&Arc<Origin>>) {
        self.items.entry(key.clone()).or_default().pending.push_back((expected, origin.cloned()));
    }

    /// Makes the pending records of this item optional, with any content. Call it when the model was wrong about the item.
    pub(super) fn doubt(&mut self, key: &Item) {
        for (expected, _) in self.items.get_mut(key).into_iter().flat_map(|log| &mut log.pending) {
            *expected = ExpectedRecord { record: None, is_optional: true };
        }
    }

    /// Makes all pending records optional.
    pub(super) fn forgive(&mut self) {
        let pending = self.items.values_mut().flat_map(|log| &mut log.pending);
        pending.for_each(|(expected, _)| expected.is_optional = true);
    }

    pub(super) fn pending(&self) -> impl Iterator<Item = &ExpectedRecord> {
        self.items.values().flat_map(|log| &log.pending).map(|(expected, _)| expected)
    }

    /// The next non-optional pending record of the first item, in key order, that has one, in the form to report if it never
    /// arrives. None if no record has to arrive.
    pub(super) fn owed(&self) -> Option<WrongRecord> {
        let (key, (expected, origin)) = self.items.iter().find_map(|(key, log)| Some((key, log.owed()?)))?;
        let difference = Difference::new(Aspect::Record, [&expected.record], ());
        Some(WrongRecord { difference, origin: origin.clone(), key: key.clone(), iterator: None })
    }

    /// Consumes a poll's records, ignoring the content of those whose key is not `tracked`. If some are wrong, makes all
    /// pending records optional, and returns the one that concerns the latest write among each item's first wrong record.
    pub(super) fn deliver(
        &mut self,
        records: &[Delivery],
        tracked: impl Fn(&Item) -> bool,
    ) -> Option<WrongRecord> {
        let wrong: Vec<_> =
            records.iter().filter_map(|delivery| self.deliver_one(delivery, &tracked)).collect();
        self.items.retain(|_, log| !log.pending.is_empty());
        // Later records of an item may be wrong only because its first was.
        let first = |at: &usize| wrong[..*at].iter().all(|earlier| earlier.key != wrong[*at].key);
        let latest =
            (0..wrong.len()).filter(first).max_by_key(|at| wrong[*at].origin.as_ref().map(|by| by.op))?;
        self.forgive();
        wrong.into_iter().nth(latest)
    }

    fn deliver_one(&mut self, delivery: &Delivery, tracked: impl Fn(&Item) -> bool) -> Option<WrongRecord> {
        let (record, sequence) = (Record::of(delivery), &delivery.sequence_number);
        let key = record.keys.clone();
        let mut skipped = None;
        // An iterator can start at the wrong position only after a record that was read before.
        let mut iterator = None;
        if let Some(last) = self.checkpoints.get_mut(&delivery.shard) {
            iterator = delivery.iterator.or(last.iterator);
            last.iterator = iterator;
            let repeats = delivery.iterator == Some(IteratorType::AtSequenceNumber);
            let misplaced = |expected: Option<&Record>| WrongRecord {
                difference: Difference::new(Aspect::Record, [expected], &record),
                origin: last.origin.clone(),
                key: key.clone(),
                iterator,
            };
            let is_last = *sequence == last.sequence && record == last.record;
            if !sequence.is_empty() && numeric(sequence) <= numeric(&last.sequence) {
                return (!repeats || !is_last).then(|| misplaced(repeats.then_some(&last.record)));
            }
            skipped = repeats.then(|| misplaced(Some(&last.record)));
        }
        let (difference, origin) = match tracked(&key) {
            true => self.items.entry(key.clone()).or_default().deliver(&record),
            false => (None, None),
        };
        let mut images = delivery.old_image.iter().chain(&delivery.new_image);
        self.has_empty_image |= origin.is_some() && images.any(Item::is_empty);

        let checkpoint = Checkpoint { sequence: sequence.clone(), record, origin: origin.clone(), iterator };
        self.checkpoints.insert(delivery.shard.clone(), checkpoint);
        skipped.or(difference.map(|difference| WrongRecord { difference, origin, key, iterator: None }))
    }
}

/// A key that sorts sequence numbers, which are decimal integers of any length, by their value.
fn numeric(sequence: &str) -> (usize, &str) {
    let digits = sequence.trim_start_matches('0');
    (digits.len(), digits)
}
