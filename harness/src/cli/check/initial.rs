//! Suggests `--initial` for a history whose objects did not start empty.

use growler_checker::evaluation::batches::Storage;
use growler_checker::finding::Note;
use growler_checker::initial::held_at_first;
use serde_json::Value;

use crate::checking::Loaded;

pub(super) fn advice(model: &str, loaded: Loaded) -> Option<Note> {
    let held = match loaded.long() {
        Some(long) => held_at_first(model, &long.load(None, long.extent().batch_bytes).ok()?),
        None => held_at_first(model, loaded.history.events()),
    };
    Some(Note::remark(said_at_first(&held?)))
}

/// The longest value that is practical to copy from a terminal.
const SHOWN: usize = 200;

/// Advice to pass `held`, the values that were read before any write, as `--initial`.
fn said_at_first(held: &Value) -> String {
    let held = held.to_string();
    let held = if held.len() <= SHOWN {
        format!("'{held}'")
    } else {
        "and a JSON object with a value per key".to_owned()
    };
    format!("a value was read before any write; if it is the initial state, pass --initial {held}")
}
