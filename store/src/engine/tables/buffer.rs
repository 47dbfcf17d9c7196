//! The write buffer: the changes since the last checkpoint, in memory, as an overlay on the file.
//!
//! Changes are in a persistent ordered map, so a clone is cheap and immutable. Readers' views, a writer's draft and a
//! checkpoint's input are all such clones. Removing a row that the file has, or is about to get, leaves a tombstone.
//!
//! A change is never dropped before the file has it.

use std::cmp::Ordering;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use redb::{ReadOnlyTable, ReadableTable, Table};
use rpds::RedBlackTreeMapSync;

use super::keys::KeyBounds;
use super::refused;
use crate::engine::EngineError;
use crate::item::key::is_void;

/// In which order a scan goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Ascending keys.
    Forward,
    /// Descending keys.
    Backward,
}

impl Direction {
    fn next<I: DoubleEndedIterator>(self, rows: &mut I) -> Option<I::Item> {
        match self {
            Self::Forward => rows.next(),
            Self::Backward => rows.next_back(),
        }
    }

    fn order(self, one: &[u8], other: &[u8]) -> Ordering {
        match self {
            Self::Forward => one.cmp(other),
            Self::Backward => other.cmp(one),
        }
    }
}

/// What a scan does with each key and value; `Break` ends the scan.
pub type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// A table of the file, as of a checkpoint.
type Saved = ReadOnlyTable<&'static [u8], &'static [u8]>;

/// A table of the file, while a checkpoint writes it.
pub(super) type Saving<'a> = Table<'a, &'static [u8], &'static [u8]>;

/// Values by key; none: a tombstone.
type Changes = RedBlackTreeMapSync<Vec<u8>, Option<Vec<u8>>>;

/// Ordered rows at one moment. Reading or changing one takes O(log n), a clone O(1).
#[derive(Clone)]
pub(super) struct Buffered {
    saved: Arc<Saved>,
    changes: Changes,
    /// During a checkpoint: the changes made after it began.
    late: Option<Changes>,
}

impl Buffered {
    pub(super) fn new(saved: Saved) -> Self {
        Self { saved: Arc::new(saved), changes: Changes::new_sync(), late: None }
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        match self.changes.get(key) {
            Some(changed) => Ok(changed.clone()),
            None => self.get_saved(key),
        }
    }

    fn get_saved(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        Ok(ReadableTable::get(&*self.saved, key).map_err(refused)?.map(|value| value.value().to_vec()))
    }

    /// Sets the value under `key`, or removes it.
    pub(super) fn set(&mut self, key: Vec<u8>, value: Option<&[u8]>) -> Result<(), EngineError> {
        let value = value.map(<[u8]>::to_vec);
        if let Some(late) = &mut self.late {
            late.insert_mut(key.clone(), value.clone());
        } else if value.is_none() && self.get_saved(&key)?.is_none() {
            // Locks and change records are short-lived, and every scan would have to skip their tombstones.
            self.changes.remove_mut(&key);
            return Ok(());
        }
        self.changes.insert_mut(key, value);
        Ok(())
    }

    /// Calls `visit` on the rows within `bounds` until it breaks.
    pub(super) fn scan(
        &self,
        bounds: &KeyBounds,
        direction: Direction,
        visit: Visit<'_>,
    ) -> Result<(), EngineError> {
        if is_void(bounds) {
            return Ok(());
        }
        let bounds = as_slices(bounds);
        let mut saved = ReadableTable::range::<&[u8]>(&*self.saved, bounds).map_err(refused)?;
        let mut changes = self.changes.range::<[u8], _>(bounds);
        let mut row = direction.next(&mut saved).transpose().map_err(refused)?;
        let mut change = direction.next(&mut changes);
        loop {
            let order = match (&row, change) {
                (Some((row, _)), Some((change, _))) => direction.order(row.value(), change),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (None, None) => return Ok(()),
            };
            let shown = if order.is_lt() {
                row.as_ref().map(|(key, value)| (key.value(), value.value()))
            } else {
                change.and_then(|(key, value)| Some((key.as_slice(), value.as_deref()?)))
            };
            if shown.is_some_and(|(key, value)| visit(key, value).is_break()) {
                return Ok(());
            }
            if order.is_le() {
                row = direction.next(&mut saved).transpose().map_err(refused)?;
            }
            if order.is_ge() {
                change = direction.next(&mut changes);
            }
        }
    }

    /// A checkpoint begins: it is going to [`save`](Self::save) the changes that there are now.
    pub(super) fn freeze(&mut self) {
        self.late = Some(Changes::new_sync());
    }

    /// Writes the changes to the file.
    pub(super) fn save(&self, file: &mut Saving<'_>) -> Result<(), EngineError> {
        for (key, value) in &self.changes {
            match value {
                Some(value) => file.insert(key.as_slice(), value.as_slice()).map_err(refused)?,
                None => file.remove(key.as_slice()).map_err(refused)?,
            };
        }
        Ok(())
    }

    /// Ends a checkpoint whose result is `file`. Only the changes made after it began stay in memory.
    pub(super) fn rebase(&mut self, file: Self) {
        self.saved = file.saved;
        if let Some(late) = self.late.take() {
            self.changes = late;
        }
    }
}

pub(super) fn as_slices(bounds: &KeyBounds) -> (Bound<&[u8]>, Bound<&[u8]>) {
    (bounds.0.as_ref().map(Vec::as_slice), bounds.1.as_ref().map(Vec::as_slice))
}
