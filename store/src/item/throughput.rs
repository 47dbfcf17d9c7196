//! The on-demand limits of a table and of its global indexes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The most request units a second of an on-demand table or index. None is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OnDemand {
    pub(crate) read: Option<u64>,
    pub(crate) write: Option<u64>,
}

/// The limits of a table, and those of its global indexes by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OnDemandLimits {
    pub(crate) table: OnDemand,
    pub(crate) indexes: BTreeMap<String, OnDemand>,
}

impl OnDemandLimits {
    /// The limits of a global index, or of the table.
    pub(crate) fn get(&self, index: Option<&str>) -> OnDemand {
        index.map_or(self.table, |name| self.indexes.get(name).copied().unwrap_or_default())
    }

    pub(crate) fn set(&mut self, index: Option<&str>, limits: OnDemand) {
        match index {
            None => self.table = limits,
            Some(name) if limits == OnDemand::default() => _ = self.indexes.remove(name),
            Some(name) => _ = self.indexes.insert(name.to_owned(), limits),
        }
    }
}
