//! Maelstrom's `broadcast` histories, which are those of a set: `broadcast` adds a message, and `read` lists them.

use growler_checker::history::{Event, Process};

/// Renames `broadcast` to `add`, if the clients call only that and `read`. Returns whether it did.
pub(super) fn rename_broadcasts(events: &mut [Event]) -> bool {
    let is_client = |event: &Event| event.process != Process::Nemesis;
    if !events.iter().all(|event| !is_client(event) || event.f == "broadcast" || event.f == "read") {
        return false;
    }
    let broadcasts = events.iter_mut().filter(|event| is_client(event) && event.f == "broadcast");
    broadcasts.map(|event| event.f = "add".into()).count() > 0
}
