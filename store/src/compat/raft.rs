//! How commands and outcomes pass through openraft, whose released `TypeConfig` names [`Command`] and [`Reply`].
//!
//! The encodings of commands are in stored logs. A reply only travels from a node's state machine to its proposer.

use std::io;

use crate::item::{AttributeValue, Item, KeyValue, PrimaryKey};
use crate::leader::protocol::command::{Command, Reply, TableId};
use crate::leader::protocol::control::{Control, Logged};
use crate::leader::protocol::operation::Outcome;
use crate::leader::protocol::row_format::{decode, encode};
use crate::leader::protocol::wire::{CATALOGUE, GroupId};
use crate::mutation::{Action, Mutation, MutationReply, Semantics};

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

/// Encodes the outcome of a log entry. Otherwise only the catalogue replies `Altered` and `BeingCreated`.
pub(crate) fn reply(outcome: Outcome) -> io::Result<Reply> {
    Ok(match outcome {
        Outcome::Applied(reply) => reply,
        Outcome::Sealed => Reply::Altered,
        Outcome::NeedsConsensus => Reply::BeingCreated,
        other => {
            let item = Item::from([(String::new(), AttributeValue::B(encode(&other)?.into()))]);
            Reply::Written(Ok(MutationReply { old: None, new: Some(item) }))
        }
    })
}

/// Undoes [`reply`] for a command.
pub(crate) fn outcome(group: GroupId, reply: Reply) -> Outcome {
    match reply {
        Reply::Altered if group != CATALOGUE => Outcome::Sealed,
        Reply::BeingCreated if group != CATALOGUE => Outcome::NeedsConsensus,
        reply => Outcome::Applied(reply),
    }
}

/// Undoes [`reply`] for a control.
pub(crate) fn control_outcome(group: GroupId, reply: Reply) -> io::Result<Outcome> {
    if let Reply::Written(Ok(MutationReply { new: Some(item), .. })) = &reply
        && let Some(AttributeValue::B(bytes)) = item.get("")
    {
        return decode(bytes);
    }
    Ok(outcome(group, reply))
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

    #[test]
    fn outcomes_survive_the_released_reply() {
        let sent = |outcome| reply(outcome).unwrap();
        assert!(outcome(1, sent(Outcome::Sealed)).is_sealed());
        assert!(matches!(outcome(1, sent(Outcome::NeedsConsensus)), Outcome::NeedsConsensus));
        assert!(matches!(outcome(CATALOGUE, Reply::Altered), Outcome::Applied(Reply::Altered)));
        assert!(matches!(
            control_outcome(1, sent(Outcome::TookEffect(false))),
            Ok(Outcome::TookEffect(false))
        ));
    }
}
