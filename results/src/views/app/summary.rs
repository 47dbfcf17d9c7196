//! Builds the summary of a `growler app` test, which the terminal and the reports show.
//!
//! A *deviation* is unusual behaviour that DynamoDB's documentation allows and `growler app` injects. A *clean run* has none.
//! A request's *shape* is the request without its values. A `Fact` is a labelled line of the summary, and a `Diagnostic` is
//! its entry for a finding.

use super::text::abridged;
use crate::files::app::{AppFile, AppFinding, CommandResult, Coverage};
use crate::text::words::{counted, join_and};
use crate::verdict::Verdict;
use crate::views::summary::data::{Fact, Summary, accepted_totals};
use crate::views::summary::diagnostic::Diagnostic;

impl Summary {
    /// The summary of an application's test.
    #[must_use]
    pub fn of_app(file: &AppFile) -> Self {
        let (accepted, failing): (Vec<_>, Vec<_>) =
            merged_diagnostics(file).into_iter().partition(Diagnostic::is_accepted);
        // With excluded tests, the search continued despite the failed clean run, so that failure is only a detail.
        let clean_run = file.clean_run_problem().map(clean_run);
        let (clean_run, minor): (Vec<_>, Vec<_>) =
            clean_run.into_iter().partition(|_| file.set_aside_tests.is_empty());

        let mut outcomes = accepted_totals(&accepted);
        let (untested, tested) = coverage(file);
        outcomes.extend(set_aside(file));
        outcomes.extend(untested);
        outcomes.extend(file.figures().into_iter().map(|(label, text)| Fact::new(label, text)));

        Self {
            verdict: file.verdict,
            name: "growler app".to_owned(),
            lead: lead(file).to_owned(),
            reasons: file.reasons.clone(),
            scope: scope(file),
            findings: [failing, accepted].concat(),
            outcomes: clean_run.into_iter().chain(outcomes).collect(),
            seed: Some(file.seed),
            notes: file.notes.clone(),
            details: [minor, tested].concat(),
            ..Self::default()
        }
    }
}

fn lead(file: &AppFile) -> &'static str {
    match file.verdict {
        Some(Verdict::Pass)
            if !file.findings.is_empty() || file.coverage.iter().any(|kind| kind.set_aside > 0) =>
        {
            "The command failed only under deviations that are allowed or known."
        }
        Some(Verdict::Pass) if !file.set_aside_tests.is_empty() => {
            "The tests that were not set aside passed under every deviation that was tried."
        }
        Some(Verdict::Pass) => "The command passed under every deviation that was tried.",
        Some(Verdict::Violation) => "The command fails when DynamoDB behaves as its documentation allows.",
        Some(Verdict::Unknown) => "The search could not decide.",
        Some(Verdict::Vacuous) => "Too little was tested for a pass.",
        Some(Verdict::Interrupted) => "The search was interrupted.",
        Some(_) => "The search could not run.",
        None => "It is still running, or was killed.",
    }
}

fn scope(file: &AppFile) -> Vec<Fact> {
    let set_up = file.set_up.as_ref().map(|script| format!(", after {script}")).unwrap_or_default();
    let tried = file.coverage.iter().filter(|kind| was_tried(kind, file));
    let tried: Vec<&str> = tried.map(|kind| kind.kind.as_str()).collect();
    let tested = if tried.is_empty() { "no deviation".to_owned() } else { join_and(&tried, "and") };
    vec![Fact::new("target", file.command_line() + &set_up), Fact::new("tested", tested)]
}

/// Whether the summary lists this kind of deviation as tested: a run passed under it, a finding has it, or it was skipped as
/// known and there are no findings. Being skipped is not otherwise enough, because that also follows a finding of a related kind.
fn was_tried(kind: &Coverage, file: &AppFile) -> bool {
    let mut found = file.findings.iter().flat_map(|finding| &finding.deviations);
    let is_known = file.findings.is_empty() && kind.set_aside > 0;
    kind.passed > 0 || is_known || found.any(|deviation| deviation.kind == kind.kind)
}

/// A fact that says how the command ended in a clean run that failed or sent no request, with the details of `result`.
fn clean_run(result: &CommandResult) -> Fact {
    Fact {
        parts: result.unindented_lines(),
        ..Fact::new("without deviations", format!("the command {}", result.ending))
    }
}

/// Lists the tests that were excluded because they are flaky or fail without deviations, if there are any.
fn set_aside(file: &AppFile) -> Option<Fact> {
    let mut tests: Vec<_> = file.set_aside_tests.iter().collect();
    tests.sort_by_key(|test| test.allowed);

    let lines: Vec<_> = tests.iter().map(|test| test.describe()).collect();
    let rejections = file.clean_run_problem().into_iter().flat_map(|result| &result.rejections);
    let rejections = rejections.map(|rejection| format!("the store rejected {rejection}"));
    let fact = Fact {
        parts: abridged(&lines).into_iter().chain(rejections).collect(),
        ..Fact::new("set aside", counted(tests.len(), "test"))
    };
    (!tests.is_empty()).then_some(fact)
}

/// Describes the coverage of each kind of deviation. Returns the facts about gaps (untested shapes, too little data, kinds that
/// could not occur), and those about the kinds that have no untested shape.
fn coverage(file: &AppFile) -> (Vec<Fact>, Vec<Fact>) {
    let mut untested = Vec::new();
    let mut details = Vec::new();
    for kind in &file.coverage {
        let list = if kind.untested.is_empty() { &mut details } else { &mut untested };
        list.push(Fact { parts: kind.untested_lines(), ..Fact::new(&kind.kind, kind.describe()) });
    }

    for kind in file.coverage.iter().filter(|kind| !kind.too_little_data.is_empty()) {
        let fact = Fact::new("too little data", kind.data_remedy());
        untested.push(Fact { parts: abridged(&kind.too_little_data), ..fact });
    }

    let impossible = file.coverage.iter().filter(|kind| kind.possible == 0);
    let impossible: Vec<&str> = impossible.map(|kind| kind.kind.as_str()).collect();
    untested.extend((!impossible.is_empty()).then(|| Fact::new("no chance to occur", impossible.join(", "))));
    (untested, details)
}

/// The diagnostics of the findings, where those of one kind at the same line of the application are merged into one.
fn merged_diagnostics(file: &AppFile) -> Vec<Diagnostic> {
    let mut shown = Vec::new();
    for ((number, finding), mut diagnostic) in (1..).zip(&file.findings).zip(diagnostics(file)) {
        if file.is_merged(finding) {
            continue;
        }

        let merged = file.merged_lines(number);
        diagnostic.count += merged.len() as u64;
        for (at, line) in abridged(&merged).into_iter().enumerate() {
            let label = if at == 0 { "same line" } else { "" };
            diagnostic.evidence.push(vec![label.to_owned(), line]);
        }
        shown.push(diagnostic);
    }
    shown
}

/// One diagnostic for each finding, in the order of `file.findings`.
pub(super) fn diagnostics(file: &AppFile) -> Vec<Diagnostic> {
    let mut all = Vec::new();
    for (number, finding) in (1..).zip(&file.findings) {
        let evidence = finding.rows().into_iter().map(|(label, text)| vec![label.to_owned(), text]);
        all.push(Diagnostic {
            kind: finding.deviations.last().map_or("violation", |deviation| &deviation.kind).to_owned(),
            subject: format!("{number}. {}", finding.cause()),
            title: new_tests(finding),
            standing: finding.standing(),
            count: 1,
            evidence: evidence.collect(),
            replay: file.replay(number),
            ..Diagnostic::default()
        });
    }
    all
}

fn new_tests(finding: &AppFinding) -> String {
    if finding.new_tests.is_empty() {
        return String::new();
    }
    format!("known, but with {}", counted(finding.new_tests.len(), "new failing test"))
}
