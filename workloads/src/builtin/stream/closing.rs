//! The closing writes, and the changes that the stream still has to deliver.
//!
//! A stream keeps each item's changes in order. So once the record of an item's closing write has arrived, an earlier
//! change without a record is lost and not late. That record may itself be lost, so items that lag get further closing writes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::dynamodb::stream::{CLOSING_AGAIN, Change, StreamRecord};
use growler_checker::history::{Event, EventType, Key};
use serde::Deserialize;

use crate::dynamodb::CAP_REACHED;
use crate::generator::invocation;
use crate::workload::Invocation;

/// The `via` of an item's first closing write.
const CLOSING: &str = "closing";

/// The least time before closing writes are repeated.
const REPEAT_AFTER: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Closing {
    /// How long the stream is waited for.
    wait: Duration,
    /// Every item that a client tried to change.
    keys: BTreeSet<Key>,
    /// Changes that were acknowledged, and neither delivered nor overtaken by a closing write.
    awaited: BTreeMap<Key, BTreeSet<Change>>,
    /// Changes that were delivered and not acknowledged yet.
    unacknowledged: BTreeSet<Change>,
    /// The items that the current round has yet to write.
    round: Vec<Key>,
    /// The value of the first closing write. All later ones are greater.
    first_value: Option<i64>,
    /// When the first round ended, and when the next is due.
    schedule: Option<(Duration, Duration)>,
    has_closing_record: bool,
    is_repeating: bool,
    is_capped: bool,
}

impl Closing {
    pub(super) fn new(wait: Duration) -> Self {
        Self { wait, ..Self::default() }
    }

    pub(super) fn is_caught_up(&self) -> bool {
        self.awaited.is_empty()
    }

    /// The next closing write, if one is due. `is_quiet`: no operation is open. `written`: the last value used.
    pub(super) fn next(&mut self, now: Duration, is_quiet: bool, written: &mut i64) -> Option<Invocation> {
        if self.is_capped {
            return None;
        }
        if is_quiet && self.round.is_empty() {
            if self.first_value.is_none() {
                self.first_value = Some(*written + 1);
                self.round.extend(std::mem::take(&mut self.keys));
            } else if self.is_repeat_due(now) {
                self.round.extend(self.awaited.keys().cloned());
            }
        }
        let key = self.round.pop()?;
        *written += 1;
        let via = if self.is_repeating { CLOSING_AGAIN } else { CLOSING };
        Some(invocation("write", (*written).into()).on(key).by(via))
    }

    /// A stream that is only late needs no repeats. So they begin soon after the first closing record, or else halfway to the
    /// deadline, and each doubles the time waited.
    fn is_repeat_due(&mut self, now: Duration) -> bool {
        let (began, due) = self.schedule.get_or_insert((now, now + self.wait / 2));
        if self.has_closing_record && !self.is_repeating {
            *due = (*due).min(now + REPEAT_AFTER);
        }
        let waited = now.saturating_sub(*began);
        if now < *due || waited >= self.wait {
            return false;
        }
        *due = now + waited.max(REPEAT_AFTER);
        self.is_repeating = true;
        true
    }

    /// Takes the invocation or completion of a change.
    pub(super) fn update(&mut self, event: &Event, key: &Key, change: Change) {
        match event.kind {
            EventType::Invoke if self.first_value.is_none() => _ = self.keys.insert(key.clone()),
            EventType::Ok if event.via.as_deref() != Some(CLOSING_AGAIN) => {
                if !self.unacknowledged.remove(&change) {
                    self.awaited.entry(key.clone()).or_default().insert(change);
                }
            }
            _ => self.is_capped |= self.first_value.is_some() && event.error_name() == Some(CAP_REACHED),
        }
    }

    pub(super) fn delivered(&mut self, record: &StreamRecord) {
        let Some((key, change)) = Key::deserialize(&record.key).ok().zip(record.change()) else { return };
        let is_closing =
            matches!((change, self.first_value), (Change::Write(value), Some(first)) if value >= first);
        self.has_closing_record |= is_closing;
        let awaited = self.awaited.entry(key.clone()).or_default();
        if !awaited.remove(&change) {
            self.unacknowledged.insert(change);
        }
        if is_closing || awaited.is_empty() {
            self.awaited.remove(&key);
        }
    }
}
