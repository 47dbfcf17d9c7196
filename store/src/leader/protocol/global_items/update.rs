//! What one region sends another about an item, and what a change record needs for that and for the archive.

use serde::{Deserialize, Serialize};

use super::register::Decision;
use super::versions::Version;
use crate::item::Item;
use crate::leader::protocol::transaction::AttemptId;

/// A version of an item, in either mode of a global table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Update {
    Eventual(Version),
    Strong(Decision),
}

impl Update {
    pub(crate) fn item(&self) -> Option<&Item> {
        match self {
            Self::Eventual(version) => version.item.as_ref(),
            Self::Strong(decision) => decision.item.as_ref(),
        }
    }

    pub(crate) fn with_item(mut self, item: Option<Item>) -> Self {
        match &mut self {
            Self::Eventual(version) => version.item = item,
            Self::Strong(decision) => decision.item = item,
        }
        self
    }
}

/// What follows a change record if the table's changes are exported.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Trailer {
    /// The item's storage key.
    pub(crate) key: Vec<u8>,
    /// The transaction that made the change.
    pub(crate) attempt: Option<AttemptId>,
    /// What other regions are sent, without the item, which the record has.
    pub(crate) update: Option<Update>,
}
