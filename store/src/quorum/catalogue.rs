//! One node's copy of the table catalogue.
//!
//! Nodes exchange whole entries when a table is created or deleted, by gossip, and at a start. Merging is a join, so all
//! nodes converge in any order of delivery: of two tables with one name the later one wins, and a deleted table stays
//! deleted. A later table implies that the earlier one was deleted, since a majority chooses each (`requests/proposer.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::hash::Hasher;
use crate::item::TableSchema;

/// A table's number: a hash of its name, the time and the node of its creation.
pub(crate) type TableId = u64;

/// The numbers below this one belong to the store itself.
const RESERVED: TableId = 16;

/// What the catalogue knows about a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableEntry {
    pub id: TableId,
    /// Shared, since every request reads it.
    pub schema: Arc<TableSchema>,
    /// When it was created, in nanoseconds since 1970 by its creator's wall clock.
    pub created_ns: i64,
    /// The entry of a deleted table stays, as a tombstone.
    pub deleted: bool,
}

impl TableEntry {
    /// A table that `node` creates.
    #[must_use]
    pub fn new(schema: TableSchema, created_ns: i64, node: &str) -> Self {
        let mut hasher = Hasher::default();
        hasher.bytes(schema.name.as_bytes());
        hasher.bytes(&created_ns.to_le_bytes());
        hasher.bytes(node.as_bytes());
        let id = hasher.finish().max(RESERVED);
        Self { id, schema: Arc::new(schema), created_ns, deleted: false }
    }
}

/// What a merge did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Merged {
    /// The entry, if it changed the catalogue.
    pub changed: Option<TableEntry>,
    /// A table whose rows must be deleted.
    pub dropped: Option<TableId>,
}

/// All tables that a node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Catalogue {
    by_name: BTreeMap<String, TableEntry>,
    /// The tables that are known to be deleted, or to have lost their names to later ones.
    dropped: BTreeSet<TableId>,
}

impl Catalogue {
    /// Merges an entry from this or another node.
    pub fn merge(&mut self, entry: TableEntry) -> Merged {
        let known = self.by_name.get(&entry.schema.name);
        let (wins, loser) = match known {
            None => (true, None),
            Some(known) if known.id == entry.id => (entry.deleted && !known.deleted, None),
            Some(known) => {
                let wins = (entry.created_ns, entry.id) > (known.created_ns, known.id);
                (wins, Some(if wins { known.id } else { entry.id }))
            }
        };
        self.dropped.extend(loser);
        self.dropped.extend(entry.deleted.then_some(entry.id));
        if !wins {
            return Merged { changed: None, dropped: loser };
        }
        let dropped = loser.or_else(|| entry.deleted.then_some(entry.id));
        self.by_name.insert(entry.schema.name.clone(), entry.clone());
        Merged { changed: Some(entry), dropped }
    }

    /// Restores the knowledge that a table is gone, which its entry may no longer show.
    pub(crate) fn note_dropped(&mut self, id: TableId) {
        self.dropped.insert(id);
    }

    /// The table of a name, unless it was deleted.
    #[must_use]
    pub fn live(&self, name: &str) -> Option<&TableEntry> {
        self.by_name.get(name).filter(|entry| !entry.deleted)
    }

    /// The entry of a name, also of a deleted table.
    #[must_use]
    pub fn entry(&self, name: &str) -> Option<&TableEntry> {
        self.by_name.get(name)
    }

    /// Whether this table's rows are to be kept. Those of a table that is still unknown are.
    #[must_use]
    pub(crate) fn keeps(&self, id: TableId) -> bool {
        !self.dropped.contains(&id)
    }

    /// All entries, in the order of names, deleted ones too.
    pub fn entries(&self) -> impl Iterator<Item = &TableEntry> {
        self.by_name.values()
    }

    pub(crate) fn all_live(&self) -> impl Iterator<Item = &TableEntry> {
        self.entries().filter(|entry| !entry.deleted)
    }

    /// A hash of the whole catalogue, to compare with another node's.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let mut hasher = Hasher::default();
        for entry in self.entries() {
            hasher.bytes(&entry.id.to_le_bytes());
            hasher.bytes(&[u8::from(entry.deleted)]);
        }
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::key::{KeyAttribute, KeyType};
    use crate::item::{Billing, Extras};

    fn entry(name: &str, created_ns: i64, node: &str) -> TableEntry {
        let hash = KeyAttribute { name: String::from("k"), kind: KeyType::S };
        let (name, billing, extras) = (name.to_owned(), Billing::PayPerRequest, Extras::default());
        let schema = TableSchema { name, hash, range: None, billing, extras };
        TableEntry::new(schema, created_ns, node)
    }

    #[test]
    fn the_catalogue_is_the_same_in_whatever_order_entries_come() {
        let mut entries =
            vec![entry("a", 1, "n1"), entry("a", 1, "n2"), entry("a", 2, "n3"), entry("b", 1, "n1")];
        entries.push(TableEntry { deleted: true, ..entries[2].clone() });
        entries.push(TableEntry { deleted: true, ..entries[0].clone() });
        let merged = |order: &[usize]| {
            let mut catalogue = Catalogue::default();
            for at in order {
                catalogue.merge(entries[*at].clone());
            }
            catalogue
        };
        let expected = merged(&[0, 1, 2, 3, 4, 5]);
        assert_eq!(expected.live("a"), None);
        assert_eq!(expected.live("b"), Some(&entries[3]));
        let mut order: Vec<usize> = (0..entries.len()).collect();
        for round in 0..200 {
            let at = round * 7 % order.len();
            order.rotate_left(at);
            order.swap(0, round % 5 + 1);
            assert_eq!(merged(&order), expected, "{order:?}");
            assert_eq!(merged(&order).digest(), expected.digest());
        }
    }

    #[test]
    fn rows_go_with_the_table_that_lost_its_name_or_was_deleted() {
        let mut catalogue = Catalogue::default();
        let (first, second) = (entry("a", 1, "n1"), entry("a", 2, "n1"));
        assert_eq!(catalogue.merge(second.clone()).dropped, None);
        assert_eq!(catalogue.merge(first.clone()), Merged { changed: None, dropped: Some(first.id) });
        let gone = TableEntry { deleted: true, ..second.clone() };
        assert_eq!(
            catalogue.merge(gone.clone()),
            Merged { changed: Some(gone.clone()), dropped: Some(second.id) }
        );
        assert_eq!(catalogue.merge(second.clone()), Merged::default());
        assert!(!catalogue.keeps(second.id) && !catalogue.keeps(first.id) && catalogue.keeps(first.id + 1));
    }
}
