//! The data of a summary: a command's verdict and everything reported with it, without any layout. Its text is not yet
//! redacted or escaped.

use serde::Serialize;

use super::diagnostic::{Diagnostic, totals};
use crate::baseline::Digest;
use crate::text::words::{grouped, join_and};
use crate::verdict::Verdict;

/// The summary of a run, a history, a suite, an audit or an application's test.
#[derive(Debug, Default, Serialize)]
pub struct Summary {
    /// None while the command is running, or if it was killed.
    pub(crate) verdict: Option<Verdict>,
    /// The name of the test.
    pub(crate) name: String,
    /// What the verdict means here, in a sentence.
    pub(crate) lead: String,
    /// Why the verdict is not `pass`, apart from the findings.
    pub(crate) reasons: Vec<String>,
    /// The target, and what was tested under which faults.
    pub(crate) scope: Vec<Fact>,
    pub(crate) baseline: Option<Digest>,
    /// One diagnostic for each kind of finding. Those that fail the command come first.
    pub(crate) findings: Vec<Diagnostic>,
    pub(crate) table: Table,
    /// For the page of a run, the workloads that ran beside the first.
    pub(crate) workloads: Vec<WorkloadRow>,
    /// The result of each check, and the counts.
    pub(crate) outcomes: Vec<Fact>,
    pub(crate) seed: Option<u64>,
    /// What limits the verdict, or needs the user's attention.
    pub(crate) notes: Vec<String>,
    /// The rest, which the terminal shows only with `-v`.
    pub(crate) details: Vec<Fact>,
    /// What to do about this verdict.
    pub(crate) next: Vec<Command>,
    /// The commands that repeat the test or its check.
    pub(crate) again: Vec<Command>,
}

/// A labelled line.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Fact {
    pub(crate) label: String,
    pub(crate) text: String,
    /// Further lines, shown below it.
    pub(crate) parts: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct WorkloadRow {
    pub(crate) name: String,
    pub(crate) verdict: &'static str,
    /// The path of its page.
    pub(crate) report: Option<String>,
}

/// A command for the user to copy.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Command {
    /// What the command is for, as a phrase that follows "to": `write a bug report`.
    pub(crate) purpose: &'static str,
    pub(crate) line: String,
}

/// The rows of a suite, or the guarantees of an audit.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Table {
    pub(crate) columns: Vec<String>,
    pub(crate) rows: Vec<TableRow>,
}

#[derive(Debug, Serialize)]
pub(crate) struct TableRow {
    pub(crate) cells: Vec<String>,
    /// Whether a short summary can leave the row out, because the summary's outcomes already cover it.
    pub(crate) is_routine: bool,
    pub(crate) has_passed: bool,
}

impl Fact {
    pub(crate) fn new(label: impl Into<String>, text: impl Into<String>) -> Self {
        Self { label: label.into(), text: text.into(), parts: Vec::new() }
    }
}

impl Command {
    pub(crate) fn repeat(line: String) -> Self {
        Self { purpose: "run it again", line }
    }
}

impl Summary {
    /// Its verdict. None if the command has not ended.
    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        self.verdict
    }

    /// Adds a line about what was tested.
    pub fn add_scope(&mut self, label: &str, text: String) {
        self.scope.push(Fact::new(label, text));
    }

    /// Suggests a command to run next, unless the summary already suggests one.
    pub fn suggest(&mut self, purpose: &'static str, line: String) {
        if self.next.is_empty() {
            self.next.push(Command { purpose, line });
        }
    }

    /// Adds the command lines `lines`, each of which reruns one failing case. They go to the front of the suggested next
    /// steps, or, if the verdict is a pass, after the commands that repeat the test.
    pub(crate) fn add_reruns<'l>(&mut self, lines: impl Iterator<Item = &'l String>) {
        let commands = lines.map(|line| Command { purpose: "rerun one case", line: line.clone() });
        if self.verdict == Some(Verdict::Pass) {
            self.again.extend(commands);
        } else {
            self.next.splice(..0, commands);
        }
    }

    /// Adds notes that a short summary leaves out.
    pub(crate) fn add_detailed_notes(&mut self, notes: Vec<String>) {
        self.details.extend(notes.into_iter().map(|note| Fact::new("note", note)));
    }

    /// The findings that fail the command.
    pub(crate) fn failing(&self) -> impl Iterator<Item = &Diagnostic> {
        self.findings.iter().filter(|finding| !finding.is_accepted())
    }
}

/// A phrase for the kinds of fault that took effect: `under kill and partition`, or `without faults`.
pub(crate) fn under_faults(kinds: &[String]) -> String {
    if kinds.is_empty() {
        return "without faults".to_owned();
    }
    format!("under {}", join_and(kinds, "and"))
}

/// Counts the findings that do not fail the command, with a line for each reason (such as being allowed, or known to the
/// baseline): `known findings: 3 wrong-item, 1 lost-write`.
pub(crate) fn accepted_totals<'d>(findings: impl IntoIterator<Item = &'d Diagnostic>) -> Vec<Fact> {
    let accepted = findings.into_iter().filter(|finding| finding.is_accepted());
    let by_label = grouped(accepted.map(|finding| (finding.standing.label().unwrap_or_default(), finding)));
    by_label
        .iter()
        .map(|(label, findings)| Fact::new(format!("{label} findings"), totals(findings)))
        .collect()
}
