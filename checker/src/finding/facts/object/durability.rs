//! Explains why a run's final read is wrong although its consistency model has no real time.

use serde_json::Value;

use super::Lack;
use crate::finding::narrator::Narrator;
use crate::finding::op::Op;
use crate::finding::wording::{capitalised, clipped, quoted, seconds};
use crate::history::{Operation, key_name};

pub(super) fn explain(
    text: &Narrator<'_, '_>,
    read: Op,
    lack: &Lack,
    shown_by: Option<Op>,
    is_bypassed: bool,
    waited_ns: u64,
) -> String {
    let waited = seconds(waited_ns);
    let conclusion = match shown_by {
        Some(other) => format!(
            "{}, so the nodes still differed {waited} after the final reads began",
            capitalised(&final_read(text, other, "the current state"))
        ),
        None if is_bypassed => {
            format!(
                "No node had caught up {waited} after the final reads began, and lag cannot explain that state"
            )
        }
        None => {
            format!("No node had caught up {waited} after the final reads began, which exceeds --recovery")
        }
    };
    format!("{}. {conclusion}.", capitalised(&describe(text, read, lack)))
}

fn describe(text: &Narrator<'_, '_>, read: Op, lack: &Lack) -> String {
    match lack {
        Lack::Write { write, value, part, found, later_write } => {
            let place = part.as_ref().map(|part| format!(" in {}", name(part))).unwrap_or_default();
            let state = match found {
                Some(found) => format!("{}{place}, which that write had replaced", quoted(found)),
                None => format!("no {}{place}", quoted(value)),
            };
            // A transaction's other steps would bury the one that matters.
            let wrote = match part {
                Some(_) => text.did(*write, &format!("committed {}{place}", quoted(value))),
                None => text.clause(*write),
            };
            let later = later_write
                .map(|later| format!(". That read does show what {}", text.did(later, "appended later")));
            format!("{wrote}. Later, {}{}", final_read(text, read, &state), later.unwrap_or_default())
        }
        Lack::Amount { part, found, least, most } => {
            let range =
                if least == most { quoted(least) } else { format!("{} to {}", quoted(least), quoted(most)) };
            let found = if found.is_null() { "nothing".to_owned() } else { quoted(found) };
            let state = format!("that {} amounts to {found}", name(part));
            format!("{}, but the writes amount to {range}", final_read(text, read, &state))
        }
    }
}

fn name(part: &Value) -> String {
    clipped(&key_name(part))
}

fn final_read(text: &Narrator<'_, '_>, read: Op, state: &str) -> String {
    let node = text.find(read).and_then(Operation::node).map(|node| format!(" through {}", clipped(node)));
    format!("in a final read{}, {}", node.unwrap_or_default(), text.did(read, &format!("found {state}")))
}
