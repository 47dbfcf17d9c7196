//! Names from earlier releases, re-exported at their old paths. See docs/upgrading.md.
#![allow(deprecated, reason = "these items refer to each other")]

use crate::files::schema::Versioned;
use crate::history::ReadHistory;
use crate::suite::{SuiteFile, table};
use crate::verdict::Results;

/// The events of a history file.
#[deprecated(note = "use `ReadHistory`")]
pub type History = ReadHistory;

/// A suite's results as a text table.
#[deprecated(note = "use `lines`")]
#[must_use]
pub fn text(suite: &SuiteFile) -> String {
    table::lines(suite).join("\n")
}

impl Results {
    /// The contents of `results.json`.
    ///
    /// # Errors
    /// A value cannot be serialized.
    #[deprecated(note = "serialize `schema::Versioned::new(results)`")]
    pub fn to_json(&self) -> Result<String, serde_json::Error> {
        serde_json::to_string_pretty(&Versioned::new(self)).map(|json| json + "\n")
    }
}

/// Invocations paired with their completions.
#[deprecated(note = "use `growler_checker::history`")]
pub mod operations {
    use std::collections::BTreeMap;

    use growler_checker::history::{Event, EventType, Process};
    pub use growler_checker::history::{Operation, Outcome};

    /// The name of an event's error.
    #[must_use]
    pub fn error_name(event: &Event) -> Option<&str> {
        event.error_name()
    }

    /// The clients' operations in invocation order. Unlike the checker's `pair`, this skips unmatched completions.
    #[must_use]
    pub fn pair(events: &[Event]) -> Vec<Operation<'_>> {
        let (mut operations, mut open) = (Vec::new(), BTreeMap::new());
        for (at, event) in events.iter().enumerate() {
            let Process::Client(process) = event.process else { continue };
            if event.kind == EventType::Invoke {
                open.insert(process, operations.len());
                operations.push(Operation {
                    index: event.index,
                    call: at,
                    ret: None,
                    invocation: event,
                    completion: None,
                });
            } else if let Some(number) = open.remove(&process) {
                operations[number] =
                    Operation { ret: Some(at), completion: Some(event), ..operations[number] };
            }
        }
        operations
    }
}
