//! Reading and changing the rows of one group.

use std::ops::{ControlFlow, Deref};
use std::sync::Arc;

use super::buffer::{Direction, Visit};
use super::keys::{self, KeyRange};
use super::read_view::Moment;
use crate::engine::{EngineError, GroupId, TableId};

/// The rows of one group, as a reader or a writer sees them.
pub trait GroupRows {
    fn get(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;

    /// Calls `visit` on the rows of `range`, in order, until it breaks.
    fn scan(
        &self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
        visit: Visit<'_>,
    ) -> Result<(), EngineError>;

    fn meta(&self, name: &str) -> Result<Option<Vec<u8>>, EngineError>;

    /// All metadata whose names begin with `prefix`, sorted by name.
    fn metas(&self, prefix: &str) -> Result<Vec<(String, Vec<u8>)>, EngineError>;

    /// Index and encoded log id of the last applied entry.
    fn applied(&self) -> Option<(u64, Vec<u8>)>;
}

/// One group's part of a view.
pub struct OfGroup<M> {
    pub(super) group: GroupId,
    pub(super) moment: M,
}

/// One group at one moment.
pub type GroupRead = OfGroup<Arc<Moment>>;

/// A change of one group in progress. It reads its own writes.
pub type GroupWrite<'a> = OfGroup<&'a mut Moment>;

impl GroupWrite<'_> {
    pub fn put(&mut self, table: TableId, key: &[u8], value: &[u8]) -> Result<(), EngineError> {
        self.moment.dirty += keys::PREFIX + key.len() + value.len();
        self.moment.items.set(keys::item(self.group, table, key), Some(value))
    }

    /// Removes `key`, if it is there.
    pub fn delete(&mut self, table: TableId, key: &[u8]) -> Result<(), EngineError> {
        self.moment.dirty += keys::PREFIX + key.len();
        self.moment.items.set(keys::item(self.group, table, key), None)
    }

    pub fn clear_table(&mut self, table: TableId) -> Result<(), EngineError> {
        self.clear_range(table, KeyRange::ALL)
    }

    pub fn clear_range(&mut self, table: TableId, range: KeyRange<'_>) -> Result<(), EngineError> {
        let mut found = Vec::new();
        self.scan(table, range, Direction::Forward, &mut |key, _| {
            found.push(key.to_vec());
            ControlFlow::Continue(())
        })?;
        found.iter().try_for_each(|key| self.delete(table, key))
    }

    /// Sets the metadata `name`, or removes it.
    pub fn set_meta(&mut self, name: &str, value: Option<&[u8]>) -> Result<(), EngineError> {
        let key = keys::meta(self.group, name);
        self.moment.dirty += key.len() + value.map_or(0, <[u8]>::len);
        self.moment.meta.set(key, value)
    }

    /// Records that the group's log is applied up to and including `index`, whose encoded log id is `log_id`.
    pub fn set_applied(&mut self, index: u64, log_id: &[u8]) {
        self.moment.applied.insert(self.group, (index, log_id.into()));
    }
}

impl<M: Deref<Target = Moment>> GroupRows for OfGroup<M> {
    fn get(&self, table: TableId, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.moment.items.get(&keys::item(self.group, table, key))
    }

    fn scan(
        &self,
        table: TableId,
        range: KeyRange<'_>,
        direction: Direction,
        visit: Visit<'_>,
    ) -> Result<(), EngineError> {
        let bounds = keys::in_table(self.group, table, &range);
        self.moment.items.scan(&bounds, direction, &mut |key, value| visit(&key[keys::PREFIX..], value))
    }

    fn meta(&self, name: &str) -> Result<Option<Vec<u8>>, EngineError> {
        self.moment.meta.get(&keys::meta(self.group, name))
    }

    fn metas(&self, prefix: &str) -> Result<Vec<(String, Vec<u8>)>, EngineError> {
        let (bounds, mut found) = (keys::with_prefix(&keys::meta(self.group, prefix)), Vec::new());
        self.moment.meta.scan(&bounds, Direction::Forward, &mut |key, value| {
            found.push((keys::meta_name(key), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    fn applied(&self) -> Option<(u64, Vec<u8>)> {
        self.moment.applied.get(&self.group).map(|(index, log_id)| (*index, log_id.to_vec()))
    }
}
