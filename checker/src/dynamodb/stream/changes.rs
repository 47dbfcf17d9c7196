//! The part of the check `stream` that compares the records of one item with its writes.
//!
//! A *change* is a write of a value, or the delete of that value. A *poll* reads a stream's new records. A *phantom* is a record
//! that no write explains. A record's *old image* is the item before the change, and an operation's `via` says how it was sent.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::record::{Change, StreamRecord};
use crate::anomaly::dynamodb::{
    DUPLICATE_STREAM_RECORD, LOST_STREAM_RECORD, PHANTOM_STREAM_RECORD, REORDERED_STREAM_RECORD,
    WRONG_STREAM_RECORD,
};
use crate::collections::collect_tree::CollectTree;
use crate::finding::Finding;
use crate::finding::facts::dynamodb::DynamodbFacts;
use crate::finding::facts::dynamodb::stream::{Evidence, Record, StreamFacts, Write};
use crate::history::{Key, Operation, Outcome};
use crate::verdict::collector::Findings;

/// The `via` of a write that is sent while the run waits for the stream. It had less time than the others, so its record
/// need not arrive. If it does, earlier undelivered changes of the item are lost.
pub const CLOSING_AGAIN: &str = "closing-again";

/// A record, and the poll that returned it.
pub(super) struct Delivery<'h> {
    pub(super) poll: Operation<'h>,
    /// Its position among the records of its item.
    pub(super) position: usize,
    pub(super) record: StreamRecord,
}

impl Delivery<'_> {
    pub(super) fn facts(&self) -> Record {
        let StreamRecord { sequence, old, new, .. } = self.record.clone();
        Record { poll: (&self.poll).into(), position: self.position, sequence, old, new }
    }
}

/// The first delivery of a change, and the write that made it.
#[derive(Clone, Copy)]
struct Matched<'a, 'h> {
    change: Change,
    write: &'a Operation<'h>,
    delivery: &'a Delivery<'h>,
}

/// The writes of one item.
pub(super) struct Writes<'h> {
    pub(super) key: Key,
    pub(super) by_change: BTreeMap<Change, Operation<'h>>,
    /// The number of its records.
    pub(super) records: usize,
}

/// The results of one item's check that the check of the whole stream needs.
pub(super) struct ItemResult {
    /// The acknowledged changes that may still be delivered.
    pub(super) pending: Vec<Change>,
    /// The positions of the records that are phantoms, duplicates or out of order.
    pub(super) misplaced: BTreeSet<usize>,
}

pub(super) fn finding(name: &str, key: &Key, proof: &[&Operation<'_>], facts: StreamFacts) -> Finding {
    Finding::new(name, Some(key), proof.iter().map(|op| op.index).collect(), DynamodbFacts::Stream(facts))
}

fn write_facts(change: Change, write: &Operation<'_>) -> Write {
    let (Change::Write(value) | Change::Delete(value)) = change;
    Write { operation: write.into(), value, is_delete: change == Change::Delete(value) }
}

impl Matched<'_, '_> {
    fn facts(&self) -> (Write, Record) {
        (write_facts(self.change, self.write), self.delivery.facts())
    }
}

fn acknowledged_before(write: &Operation<'_>, other: &Operation<'_>) -> bool {
    write.outcome() == Outcome::Ok && write.ret.is_some_and(|ret| ret < other.call)
}

fn is_awaited(write: &Operation<'_>) -> bool {
    write.outcome() == Outcome::Ok && write.via() != Some(CLOSING_AGAIN)
}

impl<'h> Writes<'h> {
    /// Checks the item's `records`, which are in order of delivery, and adds violations to `findings`. `last_poll` is the poll by
    /// which every record had to arrive, if there is one. Returns the acknowledged changes that may still be delivered, and the
    /// positions of the records that are phantoms, duplicates or out of order.
    pub(super) fn check(
        &self,
        records: &[&Delivery<'h>],
        last_poll: Option<&Operation<'h>>,
        findings: &mut Findings,
    ) -> ItemResult {
        let (matched, phantoms, duplicates) = self.match_writes(records, findings);
        let delivered: BTreeSet<Change> = records.iter().filter_map(|one| one.record.change()).collect_tree();
        // If a record's old image differs from the previous new image, it identifies the change that must precede the record.
        let mut gaps = Vec::new();
        let mut previous = &Value::Null;
        for (at, one) in matched.iter().enumerate() {
            let record = &one.delivery.record;
            if record.old != *previous {
                let delete = previous.as_i64().filter(|_| record.old.is_null()).map(Change::Delete);
                gaps.push((at, previous, record.old.as_i64().map(Change::Write).or(delete)));
            }
            previous = &record.new;
        }
        let needed: BTreeMap<Change, usize> =
            gaps.iter().rev().filter_map(|(at, _, change)| Some(((*change)?, *at))).collect_tree();
        let moved = self.check_order(&matched, &needed, findings);
        // An undelivered change is lost if a later change has arrived or a bounded deadline has passed. Otherwise it
        // may still arrive.
        let (mut pending, mut lost) = (Vec::new(), BTreeSet::new());
        for (change, write) in &self.by_change {
            if write.outcome() != Outcome::Fail && !delivered.contains(change) {
                let by_image = needed.get(change).map(|at| (&matched[*at], Evidence::OldImage));
                let by_time = || matched.iter().find(|later| acknowledged_before(write, later.write));
                let successor = by_image.or_else(|| Some((by_time()?, Evidence::RealTime)));
                if self.report_lost(*change, successor, last_poll, findings) {
                    lost.insert(*change);
                } else if is_awaited(write) {
                    pending.push(*change);
                }
            }
        }
        // Report the gaps in the chain of images as wrong old images, unless a misplaced or lost record explains them.
        let misplaced = moved.iter().map(|at| matched[*at].delivery).chain(phantoms);
        let left: BTreeSet<_> = misplaced.clone().map(|one| one.record.new.to_string()).collect_tree();
        for (at, previous, _) in gaps {
            let one = &matched[at];
            let is_explained = moved.range(at.saturating_sub(1)..=at).next().is_some()
                || left.contains(&one.delivery.record.old.to_string())
                || self.follows_loss(one, matched[..at].last(), &lost, &delivered);
            if !is_explained {
                let (write, record) = one.facts();
                let facts = StreamFacts::WrongOldImage { write, record, expected: previous.clone() };
                findings.add(finding(
                    WRONG_STREAM_RECORD,
                    &self.key,
                    &[one.write, &one.delivery.poll],
                    facts,
                ));
            }
        }
        matched.iter().for_each(|one| self.check_event_name(one, findings));
        ItemResult { pending, misplaced: misplaced.chain(duplicates).map(|one| one.position).collect() }
    }

    /// Whether the `lost` changes explain the old image of the record `one`: it is the value of a lost write, or it is absent and
    /// an undelivered delete of a value with a lost change can have come between `previous`, the record before, and `one`.
    fn follows_loss(
        &self,
        one: &Matched<'_, 'h>,
        previous: Option<&Matched<'_, 'h>>,
        lost: &BTreeSet<Change>,
        delivered: &BTreeSet<Change>,
    ) -> bool {
        let old = &one.delivery.record.old;
        if !old.is_null() {
            return old.as_i64().is_some_and(|old| lost.contains(&Change::Write(old)));
        }
        // An indeterminate delete of a lost value is not known to be lost itself.
        lost.iter().any(|(Change::Write(value) | Change::Delete(value))| {
            let change = Change::Delete(*value);
            self.by_change.get(&change).is_some_and(|delete| {
                delete.outcome() != Outcome::Fail
                    && !delivered.contains(&change)
                    && !acknowledged_before(one.write, delete)
                    && previous.is_none_or(|previous| !acknowledged_before(delete, previous.write))
            })
        })
    }

    /// Pairs records with their writes, and reports phantoms and duplicates. Returns the first record of each change,
    /// the phantoms and the duplicates.
    fn match_writes<'a>(
        &'a self,
        records: &[&'a Delivery<'h>],
        findings: &mut Findings,
    ) -> (Vec<Matched<'a, 'h>>, Vec<&'a Delivery<'h>>, Vec<&'a Delivery<'h>>) {
        let (mut matched, mut phantoms, mut duplicates) = (Vec::new(), Vec::new(), Vec::new());
        let (key, mut firsts) = (&self.key, BTreeMap::new());
        for &delivery in records {
            let poll = &delivery.poll;
            let found = delivery.record.change().and_then(|change| self.by_change.get_key_value(&change));
            let Some((&change, write)) = found else {
                let facts = StreamFacts::UnrequestedRecord { record: delivery.facts() };
                findings.add(finding(PHANTOM_STREAM_RECORD, key, &[poll], facts));
                phantoms.push(delivery);
                continue;
            };
            let one = Matched { change, write, delivery };
            let wrong = if write.outcome() == Outcome::Fail || Some(write.call) >= poll.ret {
                let has_failed = write.outcome() == Outcome::Fail;
                let facts = match one.facts() {
                    (write, record) if has_failed => StreamFacts::RecordOfFailedWrite { write, record },
                    (write, record) => StreamFacts::RecordBeforeWrite { write, record },
                };
                phantoms.push(delivery);
                finding(PHANTOM_STREAM_RECORD, key, &[write, poll], facts)
            } else if let Some(earlier) = firsts.insert(change, delivery) {
                let (facts, again) = one.facts();
                let facts = StreamFacts::DuplicateRecord { write: facts, first: earlier.facts(), again };
                duplicates.push(delivery);
                finding(DUPLICATE_STREAM_RECORD, key, &[write, &earlier.poll, poll], facts)
            } else {
                matched.push(one);
                continue;
            };
            findings.add(wrong.caused_by(write.index));
        }
        (matched, phantoms, duplicates)
    }

    /// Reports the records that are out of order, and returns their positions in `matched`. A record that overtakes
    /// many is one finding. `needed` maps a change to the position of a record whose old image requires that change to
    /// come first.
    fn check_order(
        &self,
        matched: &[Matched<'_, 'h>],
        needed: &BTreeMap<Change, usize>,
        findings: &mut Findings,
    ) -> BTreeSet<usize> {
        let (mut moved, mut newest) = (BTreeSet::new(), 0);
        for (at, late) in matched.iter().enumerate() {
            let early = if acknowledged_before(late.write, matched[newest].write) {
                Some((newest, Evidence::RealTime))
            } else {
                needed
                    .get(&late.change)
                    .filter(|early| **early < at)
                    .map(|early| (*early, Evidence::OldImage))
            };
            if let Some((early_at, evidence)) = early {
                moved.extend([early_at, at]);
                let first = &matched[early_at];
                let proof = [first.write, &first.delivery.poll, late.write, &late.delivery.poll];
                let ((early_write, early), (late_write, late)) = (first.facts(), late.facts());
                let facts = StreamFacts::RecordsOutOfOrder { early, early_write, late, late_write, evidence };
                findings.add(
                    finding(REORDERED_STREAM_RECORD, &self.key, &proof, facts).caused_by(first.write.index),
                );
            }
            if late.write.call > matched[newest].write.call {
                newest = at;
            }
        }
        moved
    }

    /// Reports an undelivered change as lost if there is a `successor`, or if `last_poll` had to return it. `successor` is the
    /// delivered record of a later change, with what proves it later. Returns whether the change was reported.
    fn report_lost(
        &self,
        change: Change,
        successor: Option<(&Matched<'_, 'h>, Evidence)>,
        last_poll: Option<&Operation<'h>>,
        findings: &mut Findings,
    ) -> bool {
        let operation = &self.by_change[&change];
        let write = write_facts(change, operation);
        let (proof, facts) = match (successor, last_poll) {
            (Some((next, evidence)), _) => {
                let (later_write, later) = next.facts();
                let facts = StreamFacts::SkippedRecord { write, later, later_write, evidence };
                (vec![operation, next.write, &next.delivery.poll], facts)
            }
            (None, Some(poll)) if is_awaited(operation) && acknowledged_before(operation, poll) => {
                (vec![operation, poll], StreamFacts::OverdueRecord { write, poll: poll.into() })
            }
            _ => return false,
        };
        findings.add(finding(LOST_STREAM_RECORD, &self.key, &proof, facts));
        true
    }

    fn check_event_name(&self, one: &Matched<'_, 'h>, findings: &mut Findings) {
        let StreamRecord { old, event, .. } = &one.delivery.record;
        let expected = match one.change {
            Change::Delete(_) => "REMOVE",
            Change::Write(_) if old.is_null() => "INSERT",
            Change::Write(_) => "MODIFY",
        };
        if *event != expected {
            let (write, record) = one.facts();
            let facts = StreamFacts::WrongEventName {
                write,
                record,
                expected: expected.into(),
                observed: event.clone(),
            };
            findings.add(finding(WRONG_STREAM_RECORD, &self.key, &[one.write, &one.delivery.poll], facts));
        }
    }
}
