//! Released names that growler itself no longer uses, re-exported at their old paths. See CHANGELOG.md.
//!
//! [`old_runs`] recovers what earlier releases did not store in a run directory.
//!
//! These signatures of 6af20ac cannot coexist with later ones, which use the same names:
//!
//! - `Operation::{invoke, complete}` are `invocation` and `completion`. `Judgement`, `Coverage` and `Results::new` take
//!   other fields.
#![allow(deprecated, reason = "these items refer to each other")]

pub(crate) mod old_runs;

use crate::audit::{Asked, Audit, AuditFile};
use crate::files::contents::ReportError;
use crate::files::schema::Versioned;
use crate::history::ReadHistory;
use crate::suite::SuiteFile;
use crate::suite::runs::SuiteRuns;
use crate::summary::data::Summary;
use crate::summary::text::Layout;
use crate::text::visible::visible;
use crate::verdict::Results;

/// The events of a history file.
#[deprecated(note = "use `ReadHistory`")]
pub type History = ReadHistory;

/// A suite's text summary, without its verdict, as one string.
#[deprecated(note = "use `lines`")]
#[must_use]
pub fn text(suite: &SuiteFile) -> String {
    lines(suite).join("\n")
}

/// The lines of a suite's text summary, which standard output shows after the verdict.
#[must_use]
pub fn lines(suite: &SuiteFile) -> Vec<String> {
    Summary::of_suite(suite, &SuiteRuns::default()).lines(Layout::default())
}

impl Audit {
    /// The audit's Markdown summary, as in `summary.md`. `suite` is ignored.
    #[must_use]
    #[expect(unused_variables, reason = "the signature is released")]
    pub fn summary(&self, suite: &SuiteFile) -> String {
        Summary::of_audit(self, &SuiteRuns::default()).markdown()
    }

    /// The text that follows the verdict on standard output.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        Summary::of_audit(self, &SuiteRuns::default()).lines(Layout::default())
    }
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

impl AuditFile {
    /// One aligned line for each guarantee, with its statement, its result and the evidence.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let width = self.promises.iter().map(|row| row.promise.chars().count()).max().unwrap_or(0);
        let line = |row: &Asked| {
            format!("{:<width$}  {:<11}  {}", row.promise, row.answer.words(), visible(&row.grounds()))
        };
        self.promises.iter().map(|row| line(row).trim_end().to_owned()).collect()
    }

    /// The HTML report, without causes and notes.
    ///
    /// # Errors
    /// Those of [`Audit::page`].
    pub fn page(&self) -> Result<String, ReportError> {
        Audit::from(self.clone()).page()
    }
}
