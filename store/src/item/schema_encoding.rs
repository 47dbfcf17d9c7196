//! How a table's definition is stored in a [`TableSchema`].
//!
//! Each of the [`Settings`] is JSON among the tags, under a key that the API rejects. A multi-attribute key is one attribute,
//! whose name lists the parts as JSON and is padded beyond the longest real name.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::item::TableSchema;
use crate::item::archiving::Archiving;
use crate::item::definition::{Settings, TableDefinition};
use crate::item::key::{KeyAttribute, KeyType};
use crate::item::throughput::{OnDemand, OnDemandLimits};

/// By index name. The table's own limits are under the empty name.
const LIMITS: &str = "";
const GLOBAL: &str = "\0global";
const ARCHIVING: &str = "\0archiving";
const RESTORING: &str = "\0restoring";
const RESTORED: &str = "\0restored";

/// One byte more than the API accepts as the name of a key attribute.
const VIRTUAL_NAME_BYTES: usize = 256;

/// Whether a tag's key holds a setting.
pub(crate) fn is_reserved(key: &str) -> bool {
    [LIMITS, GLOBAL, ARCHIVING, RESTORING, RESTORED].contains(&key)
}

/// A stored schema without its settings.
pub(crate) fn user_schema(stored: &TableSchema) -> TableSchema {
    let mut schema = stored.clone();
    schema.extras.tags.retain(|key, _| !is_reserved(key));
    schema
}

/// A stored setting does not parse.
#[derive(Debug, thiserror::Error)]
#[error("the settings of table {0} are damaged: {1}")]
pub(crate) struct DamagedSettings(String, serde_json::Error);

impl From<DamagedSettings> for io::Error {
    fn from(error: DamagedSettings) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

fn read<T: DeserializeOwned>(schema: &TableSchema, key: &str) -> Result<Option<T>, DamagedSettings> {
    let parsed = schema.extras.tags.get(key).map(|text| serde_json::from_str(text));
    match parsed.transpose() {
        // Data of format 3 may have a user's tag under any key but the empty one.
        Err(_) if key != LIMITS => Ok(None),
        parsed => parsed.map_err(|error| DamagedSettings(schema.name.clone(), error)),
    }
}

fn write<T: Serialize>(schema: &mut TableSchema, key: &str, setting: Option<T>) {
    // Settings have only strings as keys, so they always have a JSON form.
    let text = setting.map(|setting| serde_json::to_string(&setting).unwrap_or_default());
    schema.extras.tags.extend(text.map(|text| (key.to_owned(), text)));
}

impl Settings {
    pub(crate) fn of(stored: &TableSchema) -> Result<Self, DamagedSettings> {
        let mut indexes: BTreeMap<String, OnDemand> = read(stored, LIMITS)?.unwrap_or_default();
        Ok(Self {
            on_demand: OnDemandLimits { table: indexes.remove("").unwrap_or_default(), indexes },
            global: read(stored, GLOBAL)?,
            archiving: read(stored, ARCHIVING)?.unwrap_or_default(),
            restoring: read(stored, RESTORING)?,
            restored: read(stored, RESTORED)?,
        })
    }
}

impl TableDefinition {
    pub(crate) fn of(stored: &TableSchema) -> Result<Self, DamagedSettings> {
        Ok(Self { schema: user_schema(stored), settings: Settings::of(stored)? })
    }

    pub(crate) fn into_stored(self) -> TableSchema {
        let Self { mut schema, settings } = self;
        let Settings { on_demand, global, archiving, restoring, restored } = settings;
        let mut limits = on_demand.indexes;
        if on_demand.table != OnDemand::default() {
            limits.insert(String::new(), on_demand.table);
        }
        write(&mut schema, LIMITS, Some(limits).filter(|limits| !limits.is_empty()));
        write(&mut schema, GLOBAL, global);
        write(&mut schema, ARCHIVING, Some(archiving).filter(|archiving| *archiving != Archiving::default()));
        write(&mut schema, RESTORING, restoring);
        write(&mut schema, RESTORED, restored);
        schema
    }
}

impl KeyAttribute {
    /// The key that consists of `parts`, if there are any.
    pub(crate) fn of_parts(parts: &[Self]) -> Option<Self> {
        if parts.len() < 2 {
            return parts.first().cloned();
        }
        let list = serde_json::to_string(parts).ok()?;
        Some(Self { name: format!("{list:<VIRTUAL_NAME_BYTES$}"), kind: KeyType::B })
    }

    /// The item attributes that make up this key.
    pub(crate) fn parts(&self) -> Cow<'_, [Self]> {
        if self.name.len() >= VIRTUAL_NAME_BYTES
            && let Ok(parts) = serde_json::from_str::<Vec<Self>>(&self.name)
        {
            return Cow::Owned(parts);
        }
        Cow::Borrowed(std::slice::from_ref(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::{Billing, Extras};
    use crate::leader::protocol::command::{TableEntry, TableState};
    use crate::leader::protocol::row_format::{decode, encode};
    use crate::leader::protocol::table::Table;

    fn stored(tags: &[(&str, &str)]) -> TableSchema {
        let tags = tags.iter().map(|&(key, text)| (key.to_owned(), text.to_owned())).collect();
        let hash = KeyAttribute { name: "k".into(), kind: KeyType::S };
        let extras = Extras { tags, ..Extras::default() };
        TableSchema { name: "a".into(), hash, range: None, billing: Billing::PayPerRequest, extras }
    }

    #[test]
    fn settings_keep_their_stored_form_and_are_no_tags() {
        let schema = stored(&[
            ("", r#"{"":{"read":5,"write":null},"by-day":{"read":null,"write":7}}"#),
            ("\0archiving", r#"{"continuous":["s",35],"backups":[],"is_closing":false}"#),
            ("owner", "me"),
        ]);
        let table = TableDefinition::of(&schema).unwrap();
        assert_eq!(table.schema, stored(&[("owner", "me")]));
        assert_eq!(table.settings.on_demand.get(None).read, Some(5));
        assert_eq!(table.settings.on_demand.get(Some("by-day")).write, Some(7));
        let without_flag = stored(&[("\0archiving", r#"{"continuous":["s",35],"backups":[]}"#)]);
        assert_eq!(Settings::of(&without_flag).unwrap().archiving, table.settings.archiving);
        assert_eq!(table.into_stored(), schema);
    }

    #[test]
    fn damaged_limits_are_an_error_and_old_user_tags_are_ignored() {
        for key in [LIMITS, GLOBAL, ARCHIVING, RESTORING, RESTORED] {
            let schema = stored(&[(key, "{")]);
            assert_eq!(Settings::of(&schema).ok(), (key != LIMITS).then(Settings::default));
            let entry = TableEntry::new(1, schema, TableState::Active, 0);
            assert_eq!(decode::<Table>(&encode(&entry).unwrap()).is_err(), key == LIMITS);
        }
    }
}
