//! A table's whole definition: its schema, and its settings for limits, replicas and backups.

use serde::{Deserialize, Serialize};

use super::archiving::{Archiving, Restored, Restoring};
use super::extras::Extras;
use super::global::{GlobalTable, ReplicaState};
use super::index::Index;
use super::schema::TableSchema;
use super::throughput::OnDemandLimits;

/// What the store knows of a table beside its schema.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) on_demand: OnDemandLimits,
    pub(crate) global: Option<GlobalTable>,
    pub(crate) archiving: Archiving,
    pub(crate) restoring: Option<Restoring>,
    pub(crate) restored: Option<Restored>,
}

impl Settings {
    /// Whether clients may use the table's items. A replica lacks some until it is active, and gets no more once it leaves.
    pub(crate) fn serves_items(&self) -> bool {
        self.restoring.is_none()
            && !self.archiving.is_closing
            && self.global.as_ref().is_none_or(|global| global.state() == ReplicaState::Active)
    }
}

/// A table as requests and background work change it. It converts to and from the [`TableSchema`] that is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TableDefinition {
    /// Its tags are only those that users gave.
    pub(crate) schema: TableSchema,
    pub(crate) settings: Settings,
}

impl TableDefinition {
    /// The keys, billing, indexes and on-demand limits alone, for a new table in which the indexes get new numbers.
    pub(crate) fn for_copy(&self) -> Self {
        let fresh = |index: &Index| Index { id: 0, is_ready: true, ..index.clone() };
        let extras = Extras {
            local: self.schema.extras.local.iter().map(fresh).collect(),
            global: self.schema.extras.global.iter().map(fresh).collect(),
            ..Extras::default()
        };
        Self {
            schema: TableSchema { extras, ..self.schema.clone() },
            settings: Settings { on_demand: self.settings.on_demand.clone(), ..Settings::default() },
        }
    }
}
