//! The facts of the check `stream`, whose rules compare the stream records of an item with its writes.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. A
//! *poll* reads a stream's new records. A record's *images* are the item before and after the change.

use serde_json::Value;

use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, shown};
use crate::history::Outcome;

facts! {
    enum StreamFacts {
        UnrequestedRecord { record: Record },
        RecordOfFailedWrite { write: Write, record: Record },
        RecordBeforeWrite { write: Write, record: Record },
        DuplicateRecord { write: Write, first: Record, again: Record },
        /// The stream delivered `early` first, although `late_write` was applied first.
        RecordsOutOfOrder { early: Record, early_write: Write, late: Record, late_write: Write, evidence: Evidence },
        /// The stream delivered a `later` record of the item, and none of `write`.
        SkippedRecord { write: Write, later: Record, later_write: Write, evidence: Evidence },
        /// The final `poll` found no more records, although the record of `write` had not been delivered.
        OverdueRecord { write: Write, poll: Op },
        WrongOldImage { write: Write, record: Record, expected: Value },
        WrongEventName { write: Write, record: Record, expected: String, observed: Value },
        MalformedSequenceNumber { record: Record, shard: String },
        SequenceNumberOutOfOrder { record: Record, shard: String, previous: Value },
        RepeatedEventId { record: Record, shard: String, id: Value },
        /// The item's previous record is from `earlier_shard`, and neither shard descends from the other.
        UnrelatedShards { record: Record, shard: String, parent: Option<String>, earlier_shard: String },
    }

    /// A write of `value`, or a delete on the condition that the item has it.
    struct Write { operation: Op, value: i64, is_delete: bool }

    /// A stream record that `poll` returned. `position` counts the item's records in the order of delivery, from 0. `old`
    /// and `new` are the values in its images.
    struct Record { poll: Op, position: usize, sequence: Value, old: Value, new: Value }

    /// What shows the order of two writes.
    choice Evidence { RealTime, OldImage }
}

impl Write {
    /// A noun phrase for the operation: `the write of 5` or `the delete of 5`.
    #[must_use]
    pub fn noun(&self) -> String {
        format!("the {} of {}", if self.is_delete { "delete" } else { "write" }, self.value)
    }

    /// A clause that describes the write or delete, and says if it failed or is indeterminate. With `key s0` as `item`, it is
    /// `PutItem by client 3 (0.951 s to 0.958 s) wrote 5 to key s0`.
    fn clause(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        let (verb, past, object) = if self.is_delete {
            ("delete", "deleted", format!("{item} with value {}", self.value))
        } else {
            ("write", "wrote", format!("{} to {item}", self.value))
        };
        let call = text.call(self.operation);
        match text.outcome(self.operation).unwrap_or(Outcome::Ok) {
            Outcome::Ok => format!("{call} {past} {object}"),
            Outcome::Fail => format!("{call} failed to {verb} {object}"),
            Outcome::Info => format!("{call} tried to {verb} {object}, with an indeterminate outcome"),
        }
    }
}

/// A noun phrase for a poll: `GetRecords (0.951 s to 0.958 s)`. The times are left out if it is not in the history.
fn poll(text: &Narrator<'_, '_>, poll: Op) -> String {
    text.find(poll).map_or("GetRecords".to_owned(), |poll| format!("GetRecords {}", text.when(poll)))
}

impl Record {
    fn returned(&self, text: &Narrator<'_, '_>) -> String {
        format!("{} returned", poll(text, self.poll))
    }
}

/// A phrase for a record's field `name` and its value: `OldImage 5`, or `no OldImage` if the value is null.
fn image(name: &str, value: &Value) -> String {
    if value.is_null() { format!("no {name}") } else { format!("{name} {}", shown(Some(value))) }
}

impl StreamFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        self.about_delivery(text, item).unwrap_or_else(|| self.about_record(text, item))
    }

    fn about_delivery(&self, text: &Narrator<'_, '_>, item: &str) -> Option<String> {
        let why = |evidence: &Evidence, first: &Write, second: &Write, record: &Record| match evidence {
            Evidence::RealTime => format!("{} was acknowledged before {} began", first.noun(), second.noun()),
            Evidence::OldImage => format!(
                "the record of {} has {}, so {} was applied before it",
                second.noun(),
                image("OldImage", &record.old),
                first.noun()
            ),
        };
        Some(match self {
            Self::DuplicateRecord { write, first, again } => format!(
                "{}. The request was sent once, but the stream delivered its record twice: {} it with sequence number {}, \
                 and {} with {}.",
                write.clause(text, item),
                first.returned(text),
                first.sequence,
                if first.poll == again.poll { "again".to_owned() } else { again.returned(text) + " it" },
                again.sequence
            ),
            Self::RecordsOutOfOrder { early, early_write, late, late_write, evidence } => format!(
                "{}, and {}. The stream is out of order: {} the record of {} before {}that of {}, but {}.",
                late_write.clause(text, item),
                early_write.clause(text, "the item"),
                early.returned(text),
                early_write.noun(),
                if early.poll == late.poll { String::new() } else { late.returned(text) + " " },
                late_write.noun(),
                why(evidence, late_write, early_write, early)
            ),
            Self::SkippedRecord { write, later, later_write, evidence } => format!(
                "{}. The stream never delivered that change, although it delivered a later one: {}, and {} its record. \
                 {}, and an item's records must arrive in order.",
                write.clause(text, item),
                later_write.clause(text, "the item"),
                later.returned(text),
                capitalised(&why(evidence, write, later_write, later))
            ),
            Self::OverdueRecord { write, poll: last } => format!(
                "{}. The stream did not deliver that change within the bound on its lag: the final {} found no more records.",
                write.clause(text, item),
                poll(text, *last)
            ),
            _ => return None,
        })
    }

    fn about_record(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        let change = |record: &Record| {
            let (old, new) = (image("OldImage", &record.old), image("NewImage", &record.new));
            format!("{} a stream record of {item} with {old} and {new}", record.returned(text))
        };
        let wrong = |write: &Write, record: &Record, what: String| {
            format!(
                "{}. {} the stream record of that change with {what}.",
                write.clause(text, item),
                record.returned(text)
            )
        };
        let on_shard = |record: &Record, shard: &str, what: String| {
            format!("{} a record of {item} from shard {shard:?} with {what}.", record.returned(text))
        };
        match self {
            Self::UnrequestedRecord { record } => {
                format!("{}. No client requested that change.", change(record))
            }
            Self::RecordOfFailedWrite { write, record } => {
                format!("{}. But {}.", write.clause(text, item), change(record))
            }
            Self::RecordBeforeWrite { write, record } => {
                format!("{}. Only later, {}.", change(record), write.clause(text, "the item"))
            }
            Self::WrongOldImage { write, record, expected } => {
                let left = if expected.is_null() { "no item".to_owned() } else { shown(Some(expected)) };
                wrong(
                    write,
                    record,
                    format!("{}, but the records before it left {left}", image("OldImage", &record.old)),
                )
            }
            Self::WrongEventName { write, record, expected, observed } => wrong(
                write,
                record,
                format!("{}, but its images call for {expected}", image("eventName", observed)),
            ),
            Self::MalformedSequenceNumber { record, shard } => on_shard(
                record,
                shard,
                format!("SequenceNumber {}, which is no string of digits", record.sequence),
            ),
            Self::SequenceNumberOutOfOrder { record, shard, previous } => on_shard(
                record,
                shard,
                format!(
                    "SequenceNumber {} after {previous}, but these increase within a shard",
                    record.sequence
                ),
            ),
            Self::RepeatedEventId { record, shard, id } => {
                on_shard(record, shard, format!("the eventID {id} of another record"))
            }
            Self::UnrelatedShards { record, shard, parent, earlier_shard } => format!(
                "{} The item's previous record is from shard {earlier_shard:?}, which is no ancestor of it. So a consumer \
                 that reads parents first may get the item's changes out of order.",
                on_shard(
                    record,
                    shard,
                    parent.as_ref().map_or("no parent".to_owned(), |parent| format!("the parent {parent:?}"))
                )
            ),
            _ => String::new(),
        }
    }
}
