//! Maelstrom's `broadcast` histories, which are those of a set: `broadcast` adds a message, and `read` lists them.
//!
//! The readers leave these names alone, because a user's own model may have them too.
//!
//! They are checked under `eventual` by default. A run without a successful read is invalid to Maelstrom, and `unknown`
//! or `vacuous` here. Maelstrom's `echo` has no model.

use growler_checker::history::{Event, Process};

use crate::history::ReadHistory;

/// Renames `broadcast` to `add`, if the clients call only that and `read`. If it renamed anything, it adds a warning to the
/// history and returns `eventual`, the consistency model that Maelstrom requires.
pub fn broadcast_as_set(history: &mut ReadHistory) -> Option<&'static str> {
    let is_client = |event: &Event| event.process != Process::Nemesis;
    let calls = || history.events.iter().filter(|event| is_client(event));
    if !calls().all(|event| event.f == "broadcast" || event.f == "read") {
        return None;
    }
    calls().find(|event| event.f == "broadcast")?;
    for event in history.events.iter_mut().filter(|event| is_client(event) && event.f == "broadcast") {
        event.f = "add".into();
    }
    history.warnings.push(
        "this is a history of Maelstrom's broadcast workload: `broadcast` is treated as the `add` of a set"
            .to_owned(),
    );
    Some("eventual")
}
