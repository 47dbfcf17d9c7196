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
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::Evaluation;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::{Note, Verification};
use growler_checker::verdict::{CheckResult, Report};

use crate::analysis::objective::Assessment;
use crate::audit::{Asked, Audit, AuditFile};
use crate::files::contents::ReportError;
use crate::files::schema::Versioned;
use crate::history::ReadHistory;
use crate::suite::SuiteFile;
use crate::suite::runs::SuiteRuns;
use crate::summary::data::Summary;
use crate::summary::text::Layout;
use crate::text::visible::visible;
use crate::verdict::service::ServiceVerdict;
use crate::verdict::{Expectations, FailureReason, OpCounts, Results, RunEnd, Verdict, VerdictInput};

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

/// Everything that affects a verdict, with findings and notes only as sentences.
#[derive(Debug, Clone, Default)]
pub struct Judgement {
    /// The result of each check, by name.
    pub checks: BTreeMap<String, CheckResult>,
    /// The counts of operations.
    pub stats: OpCounts,
    /// Why operations failed.
    pub failures: Vec<FailureReason>,
    /// `--allow` and `--expect`.
    pub expectations: Expectations,
    /// How the run ended. `None` for a bare history.
    pub run: Option<RunEnd>,
    /// Notes about the checks that do not affect the verdict.
    pub notes: Vec<String>,
    /// Defects of growler in the checks, as sentences.
    pub internal: Vec<String>,
    /// The positions of anomalies whose counterexample a verifier rejected, by check. Each is a defect, not a violation.
    pub unproven: BTreeMap<String, BTreeSet<usize>>,
}

impl From<&Judgement> for VerdictInput {
    fn from(judgement: &Judgement) -> Self {
        let mut evaluation = Evaluation::default();
        for (name, result) in &judgement.checks {
            let mut report = Report::from(result.clone());
            for (at, finding) in report.findings.iter_mut().enumerate() {
                finding.check.clone_from(name);
                if judgement.unproven.get(name).is_some_and(|unproven| unproven.contains(&at)) {
                    finding.verification = Verification::Refuted;
                }
            }
            evaluation.reports.insert(name.clone(), report);
        }
        evaluation.remarks = judgement.notes.iter().map(Note::remark).collect();
        evaluation.defects.clone_from(&judgement.internal);
        Self {
            evaluation,
            stats: judgement.stats,
            failures: judgement.failures.clone(),
            expectations: judgement.expectations.clone(),
            run: judgement.run.clone(),
            run_notes: judgement.run.iter().flat_map(RunEnd::released_notes).collect(),
            ..Self::default()
        }
    }
}

impl Judgement {
    /// The checks' results together with those about recovery and crashes, as `results.json` holds them.
    #[must_use]
    pub fn all_checks(&self) -> BTreeMap<String, CheckResult> {
        VerdictInput::from(self)
            .reports()
            .into_iter()
            .map(|(name, report)| (name, report.view()))
            .collect_tree()
    }

    /// All notes, which do not affect the verdict.
    #[must_use]
    pub fn all_notes(&self) -> Vec<String> {
        VerdictInput::from(self).notes().iter().map(Note::to_string).collect()
    }
}

impl Results {
    /// Decides the verdict of `input`, and returns it with the checks' results. `admits(parent, child)` says whether allowing the
    /// anomaly `parent` also allows `child`.
    #[must_use]
    pub fn new(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Self {
        Self::decide(&input.into(), admits)
    }
}

/// Decides the verdict, and returns it with its reasons, which are empty for `pass`. `admits(parent, child)` says whether
/// allowing the anomaly `parent` also allows `child`.
#[must_use]
pub fn judge(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> (Verdict, Vec<String>) {
    let results = Results::new(input, admits);
    (results.verdict, results.reasons)
}

/// The verdicts that also apply, but that the one from [`judge`] outranks. A caller that expects or only measures a violation
/// must still see a defect of growler. `admits(parent, child)` says whether allowing the anomaly `parent` also allows `child`.
#[must_use]
pub fn outranked(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Vec<Verdict> {
    Results::new(input, admits).also
}

impl Assessment {
    /// Decides the verdict as [`Results::new`] does, and also checks the performance objectives and whether goodput recovered
    /// after load surges. `admits(parent, child)` says whether allowing the anomaly `parent` also allows `child`.
    #[must_use]
    pub fn results(&self, judgement: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Results {
        let service =
            self.test.as_ref().zip(judgement.run.as_ref()).map(|(test, end)| ServiceVerdict::of(test, end));
        self.decide(VerdictInput { service, ..judgement.into() }, admits)
    }
}

impl Expectations {
    /// Turns the expected anomalies (`--expect`) into allowed ones (`--allow`), so that they need not occur. It is for a history
    /// that could be checked only in part.
    pub fn relax(&mut self) {
        self.allow.append(&mut self.expect);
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
