//! A table as a replica holds it in memory: its stored entry, with the settings parsed.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::command::{TableEntry, TableId};
use crate::item::cursor::{self, Cursor};
use crate::item::definition::{Settings, TableDefinition};
use crate::item::global::{GlobalTable, Mode};
use crate::item::schema_encoding::{DamagedSettings, user_schema};
use crate::item::{Billing, Index, TableSchema};

/// Tables by number.
pub(crate) type Entries = BTreeMap<TableId, Table>;

/// One version of a table in the catalogue or in a partition. Only [`Table::redefine`] may replace its schema.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    entry: TableEntry,
    settings: Arc<Settings>,
}

impl Deref for Table {
    type Target = TableEntry;

    fn deref(&self) -> &TableEntry {
        &self.entry
    }
}

impl DerefMut for Table {
    fn deref_mut(&mut self) -> &mut TableEntry {
        &mut self.entry
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.stored().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Table {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Postcard's errors drop the message.
        let table = Self::new(TableEntry::deserialize(deserializer)?);
        table.inspect_err(|error| tracing::error!("{error}")).map_err(D::Error::custom)
    }
}

impl Table {
    pub(crate) fn new(entry: TableEntry) -> Result<Self, DamagedSettings> {
        Ok(Self { settings: Arc::new(Settings::of(&entry.schema)?), entry })
    }

    pub(crate) fn redefine(&mut self, version: u64, schema: TableSchema) -> Result<(), DamagedSettings> {
        *self = Self::new(TableEntry { version, schema: Arc::new(schema), ..self.entry.clone() })?;
        Ok(())
    }

    pub(crate) fn stored(&self) -> &TableEntry {
        &self.entry
    }

    pub(crate) fn settings(&self) -> &Arc<Settings> {
        &self.settings
    }

    pub(crate) fn definition(&self) -> TableDefinition {
        TableDefinition { schema: user_schema(&self.schema), settings: Settings::clone(&self.settings) }
    }

    pub(crate) fn global(&self) -> Option<&GlobalTable> {
        self.settings.global.as_ref()
    }

    pub(crate) fn is_strong(&self) -> bool {
        self.global().is_some_and(|global| global.mode == Mode::Strong)
    }

    pub(crate) fn is_restoring(&self) -> bool {
        self.settings.restoring.is_some()
    }

    /// Whether clients may read, write and back up its items. Background work needs only [`TableEntry::serves`].
    pub(crate) fn serves_items(&self) -> bool {
        self.serves() && self.settings.serves_items()
    }

    /// Whether it is deleted, but stays until the archive has all that it needs.
    pub(crate) fn is_closing(&self) -> bool {
        self.settings.archiving.is_closing
    }

    pub(crate) fn created_ms(&self) -> u64 {
        u64::try_from(self.created_ns / 1_000_000).unwrap_or(0)
    }

    /// Whether it is neither being restored or deleted, nor gaining or losing a replica.
    pub(crate) fn is_settled(&self) -> bool {
        !self.is_restoring() && !self.is_closing() && self.global().is_none_or(GlobalTable::is_settled)
    }

    /// Whether its changes go to other regions or to the archive.
    pub(crate) fn exports_changes(&self) -> bool {
        self.global().is_some() || self.settings.archiving.series().next().is_some()
    }

    /// Whether its changes are logged: for a stream, global indexes, other regions or the archive.
    pub(crate) fn logs_changes(&self) -> bool {
        !self.schema.extras.global.is_empty()
            || self.schema.extras.stream().is_some()
            || self.exports_changes()
    }

    pub(crate) fn cursors(&self) -> Vec<Cursor> {
        cursor::all(&self.schema.extras, &self.settings)
    }

    /// The read or write units a second of a global index or of the table, in either billing mode.
    pub(crate) fn limit(&self, index: Option<&Index>, reads: bool) -> Option<u64> {
        let (read, write) = match (self.schema.billing, index) {
            (Billing::Provisioned { read, write }, None) => (Some(read), Some(write)),
            (Billing::Provisioned { .. }, Some(index)) => index.throughput.unzip(),
            (Billing::PayPerRequest, _) => {
                let limits = self.settings.on_demand.get(index.map(|index| index.name.as_str()));
                (limits.read, limits.write)
            }
        };
        if reads { read } else { write }
    }
}
