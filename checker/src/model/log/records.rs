//! What the responses say about one log: its values, the offsets at which they were seen, and its polls.
//!
//! This is the input of the check of the model `log`. A *poll* reads *records*, `[offset, value]` pairs, from a requested
//! offset on. Values and records are identified by their indexes in the `Log`.

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::finding::facts::log::Sighting;
use crate::finding::wording::quoted;
use crate::history::{Key, Operation, Outcome, POLL, ValueKey, elements};

pub(super) const APPEND: &str = "append";

pub(super) type Cited<'h> = &'h Operation<'h>;

/// Parses `[offset, value]`. `None` unless `pair` is a list of two whose offset is a non-negative integer.
pub(super) fn record(pair: &Value) -> Option<(u64, &Value)> {
    let [offset, value] = elements(pair) else { return None };
    Some((offset.as_u64()?, value))
}

/// The offset in the response to an append. `None` unless the response is `[offset, value]` with the value that was appended.
pub(super) fn acknowledged_offset(append: &Operation<'_>) -> Option<u64> {
    let (offset, value) = record(append.result()?)?;
    (*value == *append.invocation.value).then_some(offset)
}

/// The position in the history at which an operation completed, or `usize::MAX` if it never did.
pub(super) fn end(operation: &Operation<'_>) -> usize {
    operation.ret.unwrap_or(usize::MAX)
}

/// A distinct value that was appended or polled, with its appends and the responses that showed it.
pub(super) struct Appended<'h> {
    pub(super) value: &'h Value,
    /// Its append that did not fail.
    pub(super) append: Option<Cited<'h>>,
    /// Its first append that failed.
    pub(super) failed: Option<Cited<'h>>,
    /// The first poll to complete with this value, and the index of the record that it returned.
    pub(super) first_poll: Option<(Cited<'h>, usize)>,
    /// The response with this value that completed last, and the offset in it.
    pub(super) last_seen: Option<(Cited<'h>, Option<u64>)>,
    /// The index of its first record. A value has one record for each offset at which it was seen.
    pub(super) record: Option<usize>,
    pub(super) has_several_offsets: bool,
}

impl Appended<'_> {
    /// Whether it was acknowledged, and no poll returned it.
    pub(super) fn is_unpolled(&self) -> bool {
        self.last_seen.is_some() && self.first_poll.is_none()
    }
}

/// A value at an offset, as a poll or an append's response showed it.
pub(super) struct Record<'h> {
    pub(super) offset: u64,
    /// An index into [`Log::values`].
    pub(super) value: usize,
    /// The response with this record that completed first.
    pub(super) first_seen: Cited<'h>,
}

/// A successful poll.
pub(super) struct Poll<'h> {
    pub(super) op: Cited<'h>,
    /// The requested offset, if the history has it.
    pub(super) from: Option<u64>,
    /// Indexes into [`Log::records`], in the order of the response.
    pub(super) records: Vec<usize>,
}

pub(super) struct Log<'h> {
    pub(super) key: Option<&'h Key>,
    pub(super) values: Vec<Appended<'h>>,
    pub(super) records: Vec<Record<'h>>,
    /// In order of invocation.
    pub(super) polls: Vec<Poll<'h>>,
    value_ids: FxHashMap<ValueKey<'h>, usize>,
    /// The records of each value other than its first, by value and offset.
    further_records: FxHashMap<(usize, u64), usize>,
}

impl<'h> Log<'h> {
    /// Builds the log from the operations of one key. Skips polls that did not succeed or whose result is malformed; the check
    /// `accounting` reports the latter.
    ///
    /// # Errors
    ///
    /// If two appends of one value may have succeeded, so that their records cannot be distinguished.
    pub(super) fn new(key: Option<&'h Key>, operations: &'h [Operation<'h>]) -> Result<Self, String> {
        let mut log = Self {
            key,
            values: Vec::new(),
            records: Vec::new(),
            polls: Vec::new(),
            value_ids: FxHashMap::default(),
            further_records: FxHashMap::default(),
        };
        for operation in operations {
            match operation.f() {
                APPEND => log.add_append(operation)?,
                POLL if operation.outcome() == Outcome::Ok => log.add_poll(operation),
                _ => {}
            }
        }
        Ok(log)
    }

    fn add_append(&mut self, append: Cited<'h>) -> Result<(), String> {
        let id = self.value_id(&append.invocation.value);
        let value = &mut self.values[id];
        if append.outcome() == Outcome::Fail {
            value.failed.get_or_insert(append);
        } else if let Some(earlier) = value.append.replace(append) {
            return Err(format!(
                "events {} and {} both append {}; the values of one log must be unique",
                earlier.index,
                append.index,
                quoted(value.value)
            ));
        }
        if append.outcome() == Outcome::Ok {
            let offset = acknowledged_offset(append);
            self.see_value(id, offset, append);
            if let Some(offset) = offset {
                self.see_record(id, offset, append);
            }
        }
        Ok(())
    }

    fn add_poll(&mut self, op: Cited<'h>) {
        let Some(pairs) = op.result().and_then(Value::as_array) else { return };
        // Without its malformed records, the poll would seem to skip them.
        if pairs.iter().any(|pair| record(pair).is_none()) {
            return;
        }
        let mut records = Vec::with_capacity(pairs.len());
        for (offset, value) in pairs.iter().filter_map(record) {
            let id = self.value_id(value);
            self.see_value(id, Some(offset), op);
            let record = self.see_record(id, offset, op);
            let value = &mut self.values[id];
            if value.first_poll.is_none_or(|(first, _)| end(op) < end(first)) {
                value.first_poll = Some((op, record));
            }
            records.push(record);
        }
        self.polls.push(Poll { op, from: op.argument().as_u64(), records });
    }

    fn value_id(&mut self, value: &'h Value) -> usize {
        *self.value_ids.entry(value.into()).or_insert_with(|| {
            self.values.push(Appended {
                value,
                append: None,
                failed: None,
                first_poll: None,
                last_seen: None,
                record: None,
                has_several_offsets: false,
            });
            self.values.len() - 1
        })
    }

    fn see_value(&mut self, value: usize, offset: Option<u64>, op: Cited<'h>) {
        let last_seen = &mut self.values[value].last_seen;
        if last_seen.is_none_or(|(last, _)| end(last) < end(op)) {
            *last_seen = Some((op, offset));
        }
    }

    fn see_record(&mut self, value: usize, offset: u64, op: Cited<'h>) -> usize {
        let new = self.records.len();
        let mut id = *self.values[value].record.get_or_insert(new);
        if id != new && self.records[id].offset != offset {
            self.values[value].has_several_offsets = true;
            id = *self.further_records.entry((value, offset)).or_insert(new);
        }
        match self.records.get_mut(id) {
            Some(known) if end(op) < end(known.first_seen) => known.first_seen = op,
            Some(_) => {}
            None => self.records.push(Record { offset, value, first_seen: op }),
        }
        id
    }

    /// The index of the record with the value of index `value` at `offset`. Falls back to the value's first record if it was
    /// not seen at that offset. `None` if it has no record.
    pub(super) fn record_at(&self, value: usize, offset: u64) -> Option<usize> {
        self.further_records.get(&(value, offset)).copied().or(self.values[value].record)
    }

    /// The operation whose response first showed that the log has `record`. If its value has only one offset, that may be an
    /// append acknowledged without an offset.
    pub(super) fn first_shown_by(&self, record: &Record<'h>) -> Cited<'h> {
        let value = &self.values[record.value];
        let is_earlier =
            |append: &Cited<'h>| append.outcome() == Outcome::Ok && end(append) < end(record.first_seen);
        value.append.filter(|_| !value.has_several_offsets).filter(is_earlier).unwrap_or(record.first_seen)
    }

    /// The inclusive range of offsets in which a poll must have returned every record: from the requested offset, or
    /// the lowest returned if that is unknown, to the highest returned. `None` if the range is empty.
    pub(super) fn span(&self, poll: &Poll<'_>) -> Option<(u64, u64)> {
        let offsets = || poll.records.iter().map(|&record| self.records[record].offset);
        let (from, to) = (poll.from.or_else(|| offsets().min())?, offsets().max()?);
        (from <= to).then_some((from, to))
    }

    /// The offset and value of the record of index `record`, for a finding, with `op` as the operation that returned it.
    pub(super) fn sighting(&self, record: usize, op: &Operation<'_>) -> Sighting {
        let Record { offset, value, .. } = self.records[record];
        Sighting { op: op.into(), offset: Some(offset), value: self.values[value].value.clone() }
    }

    pub(super) fn first_sighting(&self, record: usize) -> Sighting {
        self.sighting(record, self.records[record].first_seen)
    }
}
