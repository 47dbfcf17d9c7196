//! How controls and migrated commands are stored in a log, whose entries hold only a [`Command`]. These bytes are on disk.

use std::io;

use super::command::{Command, TableId};
use super::control::{Control, Logged};
use super::row_format::{decode, encode};
use crate::item::key::{KeyValue, PrimaryKey};
use crate::mutation::{Action, Mutation, Semantics};

/// A [`Control`] is logged as a write to this table, with its bytes as the key.
const CONTROL_TABLE: TableId = TableId::MAX;

/// Prefixes the table name in a command that was migrated from format 1. No real name has a colon.
const FORMAT_1: &str = "format-1:";

pub(crate) fn control_command(control: &Control) -> io::Result<Command> {
    let key = PrimaryKey { hash: KeyValue::B(encode(control)?.into()), range: None };
    let mutation = Mutation { table: String::new(), key, action: Action::Check, condition: None };
    Ok(Command::Write { table: CONTROL_TABLE, mutation: Box::new(mutation), at_ms: 0 })
}

/// The table name for a migrated write or deletion.
pub(crate) fn format_1_name(table: &str) -> String {
    [FORMAT_1, table].concat()
}

/// Decodes a command of the log. A control that does not decode remains a write to no table.
pub(crate) fn logged(mut command: Command) -> Logged {
    if let Command::Write { table: CONTROL_TABLE, mutation, .. } = &command
        && let KeyValue::B(bytes) = &mutation.key.hash
        && let Ok(control) = decode(bytes)
    {
        return Logged::Control(control);
    }
    let name = match &mut command {
        Command::Write { mutation, .. } => &mut mutation.table,
        Command::DeleteTable { name } => name,
        _ => return Logged::Command(command, Semantics::Current),
    };
    if !name.starts_with(FORMAT_1) {
        return Logged::Command(command, Semantics::Current);
    }
    name.drain(..FORMAT_1.len());
    Logged::Command(command, Semantics::Format1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::leader::protocol::control::SplitStep;

    #[test]
    fn a_control_keeps_its_bytes_in_the_log() {
        let control = Control::Split(SplitStep::Seal { at: 7 });
        let command = control_command(&control).unwrap();
        let Command::Write { table: u64::MAX, mutation, at_ms: 0 } = &command else { panic!("{command}") };
        assert_eq!(mutation.key.hash, KeyValue::B(vec![1, 2, 7].into()));
        assert!(matches!(logged(command), Logged::Control(found) if *found == control));
    }

    #[test]
    fn a_migrated_command_has_its_table_name_and_the_old_semantics() {
        let Logged::Command(command, semantics) = logged(Command::DeleteTable { name: format_1_name("a") })
        else {
            panic!("not a command")
        };
        assert_eq!((command, semantics), (Command::DeleteTable { name: "a".into() }, Semantics::Format1));
    }
}
