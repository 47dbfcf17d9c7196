//! What earlier cases have left in a table. These leftovers must not make a later case fail.
//!
//! This is part of the check `api`, in which a *case* is a short sequence of requests. An item is *resting* if a passing case has
//! read it and nothing has written it since, so that a final read can check it again.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use crate::api::request::{Request, Schema};
use crate::api::value::{AttributeValue, Item};

#[derive(Debug)]
pub(super) struct Past {
    pub(super) schema: Arc<Schema>,
    /// The partition keys that were written. Their stream records may still arrive.
    pub(super) partitions: BTreeSet<Option<AttributeValue>>,
    /// Hashes of the entries that its global indexes had to hold. A replica that lags may still show them.
    pub(super) entries: HashSet<u64>,
    /// By key, the items that a passing case has read, and that nothing has written since.
    pub(super) resting: BTreeMap<Item, Resting>,
    /// The number of the attempt that sent the last request on the table, if an attempt did.
    pub(super) occupant: Option<u64>,
    /// The numbers of the attempts that have given up the table, and still wait for their stream records.
    pub(super) listeners: Vec<u64>,
}

/// An item, and the GetItem that showed it.
#[derive(Debug, Clone)]
pub(super) struct Resting {
    pub(super) op: u64,
    pub(super) read: Arc<Request>,
    pub(super) item: Item,
}

impl Past {
    pub(super) fn new(schema: &Schema) -> Self {
        Self {
            schema: Arc::new(schema.clone()),
            partitions: BTreeSet::new(),
            entries: HashSet::new(),
            resting: BTreeMap::new(),
            occupant: None,
            listeners: Vec::new(),
        }
    }

    /// The partition key of `key`, in canonical form. None if the key is invalid and has none.
    pub(super) fn partition(&self, key: &Item) -> Option<AttributeValue> {
        key.get(&self.schema.key.partition.name).map(AttributeValue::canonical)
    }

    pub(super) fn note_write(&mut self, key: &Item) {
        self.partitions.insert(self.partition(key));
        self.resting.remove(&self.schema.key.extract(key));
    }
}
