//! The catalogue of tables: the state machine of group 0.
//!
//! A table is created in three steps, so that no request sees it in only some partitions: the catalogue reserves its name
//! and id, every partition opens it, and the catalogue activates it. Deletion is the reverse. Each step is idempotent. A
//! table that is being created cannot be deleted, or a partition might open it after it was dropped everywhere.
//!
//! A schema changes first here, under a new version, and then in every partition. A change is a compare-and-set on the
//! version, so concurrent changes are not lost.

use std::io;

use crate::engine::{GroupRows, GroupWrite};
use crate::item::TableSchema;
use crate::leader::protocol::command::{Command, Reply, TableEntry, TableId, TableState};
use crate::leader::protocol::control::MAP;
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::row_format::{decode, encode};
use crate::leader::protocol::table::{Entries, Table};
use crate::mutation::Semantics;

/// Applies one of the catalogue's commands at a position of its log.
pub(crate) fn apply(
    tables: &mut Entries,
    index: u64,
    command: Command,
    semantics: Semantics,
) -> io::Result<Reply> {
    Ok(match command {
        Command::CreateTable { mut schema, created_ns } => {
            if let Some(taken) = by_name(tables, &schema.name) {
                return Ok(Reply::NameTaken(taken.stored().clone()));
            }
            schema.extras.number(index);
            let entry = TableEntry::new(index, schema, TableState::Creating, created_ns);
            tables.insert(index, Table::new(entry.clone())?);
            Reply::Table(entry)
        }
        Command::ActivateTable { table, version } => match tables.get(&table) {
            // Some partitions may lack the latest version.
            Some(entry) if entry.version != version => Reply::Table(entry.stored().clone()),
            _ => change(tables, table, TableState::Active),
        },
        Command::AlterTable { table, version, schema } => alter(tables, index, table, version, schema)?,
        Command::DeleteTable { name } => {
            // Format 1 also deleted tables that were still being created.
            match by_name(tables, &name).map(|entry| (entry.id, entry.state)) {
                Some((_, TableState::Creating)) if semantics == Semantics::Current => Reply::BeingCreated,
                Some((table, _)) => change(tables, table, TableState::Deleting),
                None => Reply::NoSuchTable,
            }
        }
        Command::ForgetTable { table } => {
            tables.remove(&table).map_or(Reply::NoSuchTable, |gone| Reply::Table(gone.stored().clone()))
        }
        // A partition's command in the catalogue's log: there is nothing that it could change.
        Command::Write { .. }
        | Command::OpenTable { .. }
        | Command::DropTable { .. }
        | Command::Expire { .. }
        | Command::UpdateIndex(_)
        | Command::NoteFeed { .. }
        | Command::Age { .. }
        | Command::Prepare(_)
        | Command::Decide { .. }
        | Command::Settle { .. }
        | Command::Forget(_)
        | Command::Claim(_) => Reply::NoSuchTable,
    })
}

/// Replaces the partition map if `map` is its next version, and says whether it was.
pub(crate) fn swap_map(rows: &mut GroupWrite<'_>, map: &PartitionMap) -> io::Result<bool> {
    let current: Option<PartitionMap> = rows.meta(MAP)?.as_deref().map(decode).transpose()?;
    let follows = map.version == current.map_or(0, |current| current.version) + 1;
    if follows {
        rows.set_meta(MAP, Some(&encode(map)?))?;
    }
    Ok(follows)
}

/// Marks a table as being deleted, if it still has this version.
pub(crate) fn delete(tables: &mut Entries, table: TableId, version: u64) -> Reply {
    match tables.get(&table) {
        Some(entry) if entry.state == TableState::Creating => Reply::BeingCreated,
        Some(entry) if entry.version != version => Reply::Altered,
        _ => change(tables, table, TableState::Deleting),
    }
}

/// Replaces a table's schema, if it still has this version.
fn alter(
    tables: &mut Entries,
    index: u64,
    table: TableId,
    version: u64,
    mut schema: TableSchema,
) -> io::Result<Reply> {
    let Some(entry) = tables.get_mut(&table) else { return Ok(Reply::NoSuchTable) };
    match entry.state {
        TableState::Creating => return Ok(Reply::BeingCreated),
        TableState::Deleting => return Ok(Reply::NoSuchTable),
        TableState::Active | TableState::Updating if entry.version != version => return Ok(Reply::Altered),
        TableState::Active | TableState::Updating => {}
    }
    schema.extras.number(index);
    entry.redefine(index, schema)?;
    entry.state = TableState::Updating;
    Ok(Reply::Table(entry.stored().clone()))
}

pub(crate) fn by_name<'a>(tables: &'a Entries, name: &str) -> Option<&'a Table> {
    tables.values().find(|entry| entry.schema.name == name)
}

fn change(tables: &mut Entries, table: TableId, state: TableState) -> Reply {
    match tables.get_mut(&table) {
        Some(entry) => {
            // A table that is being deleted does not come back.
            if entry.state != TableState::Deleting {
                entry.state = state;
            }
            Reply::Table(entry.stored().clone())
        }
        None => Reply::NoSuchTable,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::item::key::{KeyAttribute, KeyType};
    use crate::item::{Billing, Extras};

    fn apply(tables: &mut Entries, index: u64, command: Command) -> Reply {
        super::apply(tables, index, command, Semantics::Current).unwrap()
    }

    fn schema() -> TableSchema {
        let hash = KeyAttribute { name: String::from("k"), kind: KeyType::S };
        let (name, billing, extras) = (String::from("a"), Billing::PayPerRequest, Extras::default());
        TableSchema { name, hash, range: None, billing, extras }
    }

    #[test]
    fn of_two_who_change_a_table_at_once_one_has_to_look_again() {
        let mut tables = Entries::new();
        apply(&mut tables, 1, Command::CreateTable { schema: schema(), created_ns: 0 });
        let alter = |version| Command::AlterTable { table: 1, version, schema: schema() };
        assert_eq!(apply(&mut tables, 2, alter(1)), Reply::BeingCreated);
        apply(&mut tables, 3, Command::ActivateTable { table: 1, version: 1 });
        assert!(matches!(apply(&mut tables, 4, alter(1)), Reply::Table(_)));
        assert_eq!(apply(&mut tables, 5, alter(1)), Reply::Altered);
        // A late activation of the first version has no effect.
        apply(&mut tables, 6, Command::ActivateTable { table: 1, version: 1 });
        assert_eq!(tables[&1].state, TableState::Updating);
        apply(&mut tables, 7, Command::ActivateTable { table: 1, version: 4 });
        assert_eq!(tables[&1].state, TableState::Active);
    }

    #[test]
    fn a_late_deletion_spares_a_changed_table_and_another_of_its_name() {
        let mut tables = Entries::new();
        apply(&mut tables, 5, Command::CreateTable { schema: schema(), created_ns: 0 });
        apply(&mut tables, 6, Command::ActivateTable { table: 5, version: 5 });
        apply(&mut tables, 7, Command::AlterTable { table: 5, version: 5, schema: schema() });
        assert_eq!(delete(&mut tables, 1, 1), Reply::NoSuchTable);
        assert_eq!(delete(&mut tables, 5, 5), Reply::Altered);
        assert!(tables[&5].serves());
        delete(&mut tables, 5, 7);
        assert_eq!(tables[&5].state, TableState::Deleting);
    }

    #[test]
    fn a_deletion_from_format_1_also_applies_during_creation() {
        let mut tables = Entries::new();
        apply(&mut tables, 1, Command::CreateTable { schema: schema(), created_ns: 0 });
        super::apply(&mut tables, 2, Command::DeleteTable { name: String::from("a") }, Semantics::Format1)
            .unwrap();
        apply(&mut tables, 3, Command::ActivateTable { table: 1, version: 1 });
        assert_eq!(tables[&1].state, TableState::Deleting);
    }

    #[test]
    fn a_table_can_be_deleted_as_soon_as_every_partition_has_it() {
        let mut tables = Entries::new();
        apply(&mut tables, 1, Command::CreateTable { schema: schema(), created_ns: 0 });
        let delete = || Command::DeleteTable { name: String::from("a") };
        assert_eq!(apply(&mut tables, 2, delete()), Reply::BeingCreated);
        assert_eq!(tables[&1].state, TableState::Creating);
        apply(&mut tables, 3, Command::ActivateTable { table: 1, version: 1 });
        for index in [4, 5] {
            assert!(matches!(apply(&mut tables, index, delete()), Reply::Table(_)));
            assert_eq!(tables[&1].state, TableState::Deleting);
        }
    }
}
