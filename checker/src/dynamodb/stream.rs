//! The check `stream`: every applied change appears in the stream exactly once, and an item's changes appear in order.
//!
//! A *poll* reads the stream's new records. The *deadline* is when the run stops waiting for them. It is *bounded* if the run
//! limits the lag (`--max-lag`). A record's *old image* is the item before the change.
//!
//! One consumer polls, so the order of its polls is the order of delivery. A record that has not arrived is lost only once
//! a later change of the same item has, or after a poll that is not marked eventual: the one at a bounded deadline.
//!
//! A lost, repeated or reordered record also disturbs old images and sequence numbers. Those are not reported again, and
//! all others are still checked. If an item's records are reordered, sequence numbers have to increase only within each
//! item.

mod changes;
mod lineage;
mod record;

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use serde::Deserialize;

use super::deadline;
use crate::anomaly::dynamodb::{
    DUPLICATE_STREAM_RECORD, LOST_STREAM_RECORD, REORDERED_STREAM_RECORD, WRONG_STREAM_METADATA,
};
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::dynamodb::stream::StreamFacts;
use crate::finding::wording::{listed, shown};
use crate::history::{History, Key, Operation, Outcome, POLL};
use crate::sensitivity::{INDETERMINATE, Sampled, Sensitivity, SensitivityPlan, tallies};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};
pub use changes::CLOSING_AGAIN;
use changes::{Delivery, Writes, finding};
pub use record::{Change, StreamRecord};

pub(crate) struct Stream;

/// A history of the model `stream`, parsed into each item's writes and all records in order of delivery.
struct Log<'h> {
    items: BTreeMap<Key, Writes<'h>>,
    deliveries: Vec<(Key, Delivery<'h>)>,
    /// The polls at a deadline. With a bound on lag they must return all remaining records; without one they only end
    /// the wait.
    final_polls: Vec<Operation<'h>>,
}

impl<'h> Log<'h> {
    fn new(history: &History<'h>) -> Result<Self, String> {
        let mut log = Self { items: BTreeMap::new(), deliveries: Vec::new(), final_polls: Vec::new() };
        for operation in history.operations() {
            let added = match operation.f() {
                POLL => log.add_poll(operation),
                "write" | "cas" => log.add_write(operation),
                f => Err(format!("the `stream` model has no function `{f}`")),
            };
            added.map_err(|why| format!("event {}: {why}", operation.index))?;
        }
        Ok(log)
    }

    fn item(&mut self, key: &Key) -> &mut Writes<'h> {
        self.items.entry(key.clone()).or_insert_with(|| Writes {
            key: key.clone(),
            by_change: BTreeMap::new(),
            records: 0,
        })
    }

    fn add_write(&mut self, write: &Operation<'h>) -> Result<(), String> {
        let change = write.key().zip(Change::of(write.argument()));
        let (key, change) = change.ok_or("expected a key, and an integer or [integer, null] as the value")?;
        match self.item(key).by_change.insert(change, *write) {
            Some(_) => Err(format!("{change} key {key} is not unique")),
            None => Ok(()),
        }
    }

    /// Adds the records of a poll, including those that a failed poll received before its failure, and remembers the poll if it
    /// was sent at a deadline. Fails if the records are malformed.
    fn add_poll(&mut self, poll: &Operation<'h>) -> Result<(), String> {
        self.final_polls.extend((!poll.is_eventual() || deadline::is_unbounded(poll)).then_some(poll));
        let Some(records) = poll.result().filter(|records| !records.is_null()) else { return Ok(()) };
        for record in Vec::<StreamRecord>::deserialize(records).map_err(|error| error.to_string())? {
            let key = Key::deserialize(&record.key).unwrap_or_else(|_| "(none)".into());
            let item = self.item(&key);
            let position = item.records;
            item.records += 1;
            self.deliveries.push((key, Delivery { poll: *poll, position, record }));
        }
        Ok(())
    }

    /// The last successful poll at a bounded deadline, which had to return all remaining records.
    fn last_poll(&self) -> Option<&Operation<'h>> {
        self.final_polls.iter().rfind(|poll| poll.outcome() == Outcome::Ok && !poll.is_eventual())
    }

    /// Each item's writes, with its records in order of delivery.
    fn by_item(&self) -> Vec<(&Writes<'h>, Vec<&Delivery<'h>>)> {
        let mut records: FxHashMap<&Key, Vec<_>> = FxHashMap::default();
        self.deliveries.iter().for_each(|(key, delivery)| records.entry(key).or_default().push(delivery));
        self.items.iter().map(|(key, writes)| (writes, records.remove(key).unwrap_or_default())).collect()
    }

    /// Reports `wrong-stream-metadata` for a sequence number that is malformed or does not increase within its shard, and for
    /// an event id that two different changes share.
    ///
    /// A record that is repeated or out of order disturbs the sequence numbers too, and that is one defect. So the `misplaced`
    /// records, given by key and position among that key's records, are not compared by number. If `findings` already has a
    /// reordered record, those of different items may be swapped too, so then only the numbers of each item have to increase.
    fn check_metadata(&self, misplaced: &BTreeSet<(&Key, usize)>, findings: &mut Findings) {
        let (mut ids, mut last) = (FxHashMap::default(), FxHashMap::default());
        let reorders = findings.has(REORDERED_STREAM_RECORD);
        for (key, delivery @ Delivery { poll, position, record }) in &self.deliveries {
            let digits = record
                .sequence
                .as_str()
                .filter(|text| !text.is_empty() && text.bytes().all(|c| c.is_ascii_digit()));
            let number =
                digits.map(|digits| digits.trim_start_matches('0')).map(|digits| (digits.len(), digits));
            let same_id = ids
                .insert(&record.id, record)
                .filter(|other| !record.id.is_null() && other.change() != record.change());
            let previous = (!misplaced.contains(&(key, *position)))
                .then(|| last.insert((&record.shard, reorders.then_some(key)), (number, &record.sequence)));
            let previous = previous.flatten().filter(|(before, _)| *before >= number);
            if number.is_some() && previous.is_none() && same_id.is_none() {
                continue;
            }
            let (id, shard, record) = (record.id.clone(), record.shard.clone(), delivery.facts());
            let facts = match previous {
                _ if number.is_none() => StreamFacts::MalformedSequenceNumber { record, shard },
                Some((_, previous)) => {
                    StreamFacts::SequenceNumberOutOfOrder { record, shard, previous: previous.clone() }
                }
                None => StreamFacts::RepeatedEventId { record, shard, id },
            };
            findings.add(finding(WRONG_STREAM_METADATA, key, &[poll], facts));
        }
    }
}

impl Stream {
    pub(super) fn find(history: &History<'_>, mut findings: Findings) -> Report {
        let log = match Log::new(history) {
            Ok(log) => log,
            Err(why) => return Report::undecided(why),
        };
        let (mut pending, mut misplaced) = (Vec::new(), BTreeSet::new());
        for (writes, records) in log.by_item() {
            let rest = writes.check(&records, log.last_poll(), &mut findings);
            pending.extend(rest.pending.iter().map(|change| format!("{change} key {}", writes.key)));
            misplaced.extend(rest.misplaced.into_iter().map(|position| (&writes.key, position)));
        }
        log.check_metadata(&misplaced, &mut findings);
        lineage::check(&log.deliveries, &misplaced, &mut findings);
        findings.stat("records", log.deliveries.len());
        findings.stat(Stat::KEYS.name(), log.items.len());
        let undelivered = format!("{} acknowledged changes that the stream had not delivered", pending.len());
        match log.final_polls.last().filter(|poll| !poll.was_capped()) {
            _ if pending.is_empty() => {}
            Some(poll) if poll.outcome() != Outcome::Ok => findings.undecided(format!(
                "{undelivered} when the final poll failed with {}: {}",
                shown(poll.error()),
                listed(&pending)
            )),
            Some(poll) if poll.is_eventual() => {
                let lacking = format!("Undelivered changes ({}): {}", pending.len(), listed(&pending));
                findings.undecided(deadline::missed("the stream", poll, &lacking));
            }
            _ if log.deliveries.is_empty() => {
                findings.undecided(format!("{undelivered}: no poll returned a record"));
            }
            _ => findings.not_tested(format!("{undelivered} when the run ended")),
        }
        findings.report()
    }
}

impl Check for Stream {
    fn name(&self) -> &'static str {
        "stream"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        Self::find(history, Findings::new())
    }

    /// Measures how many mutations the check detects. Each drops a record, repeats it, or swaps it with the item's previous
    /// record.
    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        let log = Log::new(history).ok()?;
        let is_violated = |writes: &Writes<'_>, records: &[&Delivery<'_>]| {
            let mut findings = Findings::new();
            writes.check(records, log.last_poll(), &mut findings);
            findings.count() > 0
        };
        let mut items = log.by_item();
        items.retain(|(writes, records)| !is_violated(writes, records));
        let by_kind = [(LOST_STREAM_RECORD, 0), (DUPLICATE_STREAM_RECORD, 0), (REORDERED_STREAM_RECORD, 1)]
            .map(|(kind, first)| {
                let mutations =
                    items.iter().flat_map(|item| (first..item.1.len()).map(move |at| (kind, item, at)));
                let mut mutations: Vec<_> = mutations.collect();
                mutations.index_sort_by_key(|(_, (_, records), at)| records[*at].poll.call);
                (kind, mutations)
            });
        let kinds = by_kind.iter().map(|(kind, mutations)| Sampled::of(kind, mutations, plan)).collect();
        let kinds = tallies(kinds, plan, |&&(kind, (writes, records), at)| {
            let mut records = records.clone();
            match kind {
                LOST_STREAM_RECORD => _ = records.remove(at),
                DUPLICATE_STREAM_RECORD => records.insert(at, records[at]),
                _ => records.swap(at - 1, at),
            }
            if is_violated(writes, &records) { Ok(()) } else { Err(&INDETERMINATE) }
        });
        Some(Sensitivity { kinds })
    }
}
