//! The rows of all groups at one moment, and the three tables that the file keeps them in.

use std::collections::BTreeMap;
use std::sync::Arc;

use redb::{Database, ReadableDatabase, ReadableTable, Table, TableDefinition, WriteTransaction};

use super::buffer::{Buffered, Saving, as_slices};
use super::{keys, refused};
use crate::engine::{EngineError, GroupId};

/// Items, by group, table and key.
const ITEMS: TableDefinition<'static, &[u8], &[u8]> = TableDefinition::new("items");
/// Metadata, by group and name.
const META: TableDefinition<'static, &[u8], &[u8]> = TableDefinition::new("meta");
/// Index and encoded log id of the last applied entry, by group.
const APPLIED: TableDefinition<'static, GroupId, (u64, &[u8])> = TableDefinition::new("applied");

/// The rows of all groups. A clone is cheap, and stays as it is.
#[derive(Clone)]
pub struct Moment {
    pub(super) items: Buffered,
    pub(super) meta: Buffered,
    pub(super) applied: BTreeMap<GroupId, (u64, Arc<[u8]>)>,
    /// About how many bytes were changed that the file does not have.
    pub(super) dirty: usize,
}

impl Moment {
    /// What the file has.
    pub(super) fn of(database: &Database) -> Result<Self, EngineError> {
        let file = database.begin_read().map_err(refused)?;
        let mut applied = BTreeMap::new();
        for row in file.open_table(APPLIED).map_err(refused)?.iter().map_err(refused)? {
            let (group, position) = row.map_err(refused)?;
            applied.insert(group.value(), (position.value().0, position.value().1.into()));
        }
        let rows = |table| file.open_table(table).map(Buffered::new).map_err(refused);
        Ok(Self { items: rows(ITEMS)?, meta: rows(META)?, applied, dirty: 0 })
    }

    /// Brings the file to this moment.
    pub(super) fn save(&self, file: &mut FileTables<'_>) -> Result<(), EngineError> {
        for (group, (index, log_id)) in &self.applied {
            file.applied.insert(group, (*index, &**log_id)).map_err(refused)?;
        }
        self.items.save(&mut file.items)?;
        self.meta.save(&mut file.meta)
    }
}

/// The tables of the file, within a transaction.
pub(super) struct FileTables<'a> {
    pub(super) items: Saving<'a>,
    pub(super) meta: Saving<'a>,
    pub(super) applied: Table<'a, GroupId, (u64, &'static [u8])>,
}

impl<'a> FileTables<'a> {
    /// Opens them, or makes them.
    pub(super) fn open(transaction: &'a WriteTransaction) -> Result<Self, EngineError> {
        Ok(Self {
            items: transaction.open_table(ITEMS).map_err(refused)?,
            meta: transaction.open_table(META).map_err(refused)?,
            applied: transaction.open_table(APPLIED).map_err(refused)?,
        })
    }

    /// Removes everything of a group.
    pub(super) fn clear(&mut self, group: GroupId) -> Result<(), EngineError> {
        let all = keys::with_prefix(&group.to_be_bytes());
        for rows in [&mut self.items, &mut self.meta] {
            rows.retain_in::<&[u8], _>(as_slices(&all), |_, _| false).map_err(refused)?;
        }
        self.applied.remove(group).map_err(refused)?;
        Ok(())
    }
}
