//! The summary of a run, or of a *bare history*: a history file without a run's directory.

use std::path::Path;

use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::History;
use growler_plan::{FaultEntry, TOLD};

use super::data::{Fact, Summary, accepted_totals, under_faults};
use super::diagnostic::Diagnostic;
use super::diagnostics_file::DiagnosticsFile;
use super::workloads::all_diagnostics;
use super::{checks, lead, next_steps, workloads};
use crate::analysis::{bare_history, meaning};
use crate::baseline::Digest;
use crate::files::contents::{Contents, FaultSource, results_of, with_shown};
use crate::files::phase_kind::PhaseKind;
use crate::files::recording::Recording;
use crate::files::run::RunFolder;
use crate::files::test_file::TestFile;
use crate::text::words::{clip, counted, duration};
use crate::verdict::{Results, Verdict};

/// The most characters of why a default fault was left out.
const REASON_CHARS_MAX: usize = 160;

impl Summary {
    /// The summary of a run that has just ended with these results. It does not read the history.
    #[must_use]
    pub fn of_run(directory: &Path, results: &Results) -> Self {
        let run = &RunFolder::at(directory.to_owned());
        let contents = without_history(run, results);
        let findings = DiagnosticsFile::read(run).unwrap_or_else(|| all_diagnostics(&contents, run));
        Self::with_findings(&contents, run.path(), findings)
    }

    /// The summary of `growler check` on the history in `file`, which may belong to a `run`.
    #[must_use]
    pub fn of_check(recording: &Recording, file: &Path, run: Option<&RunFolder>, results: &Results) -> Self {
        let mut summary = Self::of_recording(recording, file, run, results);
        // The suggested commands use the run's stored results. Drop them if this check, which may have had other
        // options, did not find the same violation.
        if !run.is_some_and(|run| has_same_violation(run, results)) {
            summary.next.clear();
        }
        summary
    }

    fn of_recording(recording: &Recording, file: &Path, run: Option<&RunFolder>, results: &Results) -> Self {
        // Loading the cited operations takes a pass over a long history, so skip it if the findings cite none.
        let has_operations = results.findings.iter().any(|finding| !finding.anomaly.ops.is_empty());
        let path = run.map_or(file, RunFolder::path);
        if has_operations
            && let Ok(summary) = with_shown(recording, file, Some(results), |history, abridged, _| {
                Ok(Self::of_contents(&Contents { abridged, ..checked(history, run, results) }, path))
            })
        {
            return summary;
        }
        Self::of_contents(&checked(&History::default(), run, results), path)
    }

    /// The summary of a run or a bare history whose files were already read. `path` is the run's directory, or the
    /// history's file.
    pub(crate) fn of_contents(contents: &Contents<'_>, path: &Path) -> Self {
        Self::with_findings(contents, path, all_diagnostics(contents, &RunFolder::at(path.to_owned())))
    }

    fn with_findings(contents: &Contents<'_>, path: &Path, findings: Vec<Diagnostic>) -> Self {
        let path = path.to_string_lossy();
        let test = contents.test.as_ref();
        let mut summary = Self {
            name: test.map_or("a history", |test| &test.name).to_owned(),
            lead: lead::of(contents),
            scope: scope(contents),
            next: next_steps::next(contents, findings.first(), &path),
            findings,
            seed: test.map(|test| test.seed),
            again: next_steps::again(test, &path),
            ..Self::default()
        };
        if let Some(results) = &contents.results {
            summary.add_results(results, test);
            summary.add_notes(results);
            summary.add_reruns(results.rerun.iter());
        }
        summary.details.extend(fault_counts(contents));
        summary
    }

    fn add_results(&mut self, results: &Results, test: Option<&TestFile>) {
        self.verdict = Some(results.verdict);
        self.seed = results.seed.or(self.seed);
        self.add_reasons(results);
        // A workload that could not run cannot be compared with its baseline.
        self.baseline = Digest::of(&results.all_changes()).filter(|_| results.verdict != Verdict::Usage);

        // Count only the findings that the baseline accepts, since a note already counts the allowed ones.
        let compared = self.findings.iter().filter(|finding| finding.standing.is_from_baseline());
        self.outcomes = accepted_totals(compared);
        self.outcomes.extend(checks::outcomes(results));
        self.add_companions(results);

        let may_explain_verdict = !matches!(results.verdict, Verdict::Pass | Verdict::Violation);
        // Someone who tests a cluster expects crashes and recovery to be checked, so always say if they were not.
        let is_cluster = test.is_some_and(|test| !test.values_of("cluster").is_empty());
        self.add_facts(checks::inapplicable(results), is_cluster);
        self.outcomes.push(checks::operations(results));
        self.add_facts(checks::failures(results), may_explain_verdict);
        let is_about_performance = test.is_some_and(|test| test.neighbours.is_some());
        self.add_facts(checks::performance(results), is_about_performance);

        self.details.extend(checks::contention(results));
        self.details.extend(checks::sensitivity(results));
    }

    /// Sets the verdict's reasons to those that no diagnostic shows. If the verdict is a violation, the reasons for an
    /// undecided check, and those of a workload that tested too little, become detailed notes instead.
    fn add_reasons(&mut self, results: &Results) {
        let undecided = results.reasons.iter().filter(|reason| {
            reason.verdict == Verdict::Unknown
                || (reason.verdict == Verdict::Vacuous && !results.companions.is_empty())
        });
        let is_minor = |text: &String| {
            results.verdict == Verdict::Violation && undecided.clone().any(|reason| reason.text == *text)
        };

        let (minor, reasons) = self.unexplained_reasons(results).into_iter().partition(is_minor);
        self.reasons = reasons;
        self.add_detailed_notes(minor);
    }

    /// The reasons for the verdict that the summary's findings do not show. These include a failed test case of the check
    /// `api` whose anomaly name differs from that of every failing finding.
    fn unexplained_reasons(&self, results: &Results) -> Vec<String> {
        let is_shown = |name: &String| self.failing().any(|finding| finding.kind == *name);
        let of_cases = results
            .reasons
            .iter()
            .filter(|reason| reason.anomaly.as_ref().is_some_and(|name| !is_shown(name)));
        let others = results.reasons.iter().filter(|reason| reason.anomaly.is_none());
        of_cases.chain(others).map(|reason| reason.text.clone()).collect()
    }

    fn add_facts(&mut self, facts: impl IntoIterator<Item = Fact>, are_essential: bool) {
        let list = if are_essential { &mut self.outcomes } else { &mut self.details };
        list.extend(facts);
    }

    fn add_notes(&mut self, results: &Results) {
        let minor = minor_notes(results);

        self.notes = results.note_texts().into_iter().filter(|note| !minor.contains(note)).collect();
        self.add_detailed_notes(minor);
    }
}

/// The text of the notes in `results` that are only details and do not limit the verdict.
#[must_use]
pub fn minor_notes(results: &Results) -> Vec<String> {
    let minor = results.notes.iter().filter(|note| is_minor(note, results));
    minor.map(ToString::to_string).collect()
}

/// Whether a note is only a detail. These are:
///
/// - what the run left untested, if it found a violation anyway or could not test at all;
/// - that no verifier confirmed a finding, since it is a violation either way;
/// - with a baseline, that only part of the `api` sweep ran, since the comparison states its own coverage;
/// - with a baseline, the warnings of `api`, since the comparison reports those that change.
fn is_minor(note: &Note, results: &Results) -> bool {
    let tracked = results.checks.get("api").filter(|_| results.baseline.is_some());
    match note.kind {
        NoteKind::NotConfirmed | NoteKind::Detail => true,
        NoteKind::PartialSweep => results.baseline.is_some() || !depends_on_coverage(results),
        NoteKind::BlindSpot | NoteKind::NotTested | NoteKind::MissingRaces | NoteKind::NotReached => {
            !depends_on_coverage(results)
        }
        NoteKind::Remark => {
            tracked.is_some_and(|check| check.notes.iter().any(|warning| warning.to_string() == note.text))
        }
        _ => false,
    }
}

/// Whether broader test coverage could have changed the verdict. False only if the environment failed, or a finding that
/// is not accepted made the verdict a violation.
fn depends_on_coverage(results: &Results) -> bool {
    match results.verdict {
        Verdict::Environment => false,
        // A run also fails if it does not find an anomaly that it expects.
        Verdict::Violation => results
            .of_each_workload()
            .all(|results| results.numbered().all(|finding| results.standing(finding).is_accepted())),
        _ => true,
    }
}

fn has_same_violation(run: &RunFolder, results: &Results) -> bool {
    let Ok(stored) = results_of(run) else { return false };
    let first =
        |results: &Results| results.all_findings().first().map(|(_, finding)| finding.anomaly.kind.clone());
    results.verdict == Verdict::Violation
        && stored.verdict == results.verdict
        && first(&stored) == first(results)
}

/// The run's `test.json` and `plan.json` with these results, but no history. An unreadable file is ignored, since a
/// summary is still useful without it.
fn without_history<'h>(run: &RunFolder, results: &Results) -> Contents<'h> {
    Contents {
        test: run.read_json(&run.test_json()).unwrap_or_default(),
        plan: run.read_json(&run.plan_json()).unwrap_or_default(),
        results: Some(results.clone()),
        ..Contents::default()
    }
}

/// Combines `history` with `results`, which may differ from those that its run stored. With a `run`, it adds the run's
/// settings, faults and node records; without one, the faults are inferred from the history.
fn checked<'h>(history: &'h History<'_>, run: Option<&RunFolder>, results: &Results) -> Contents<'h> {
    let mut contents = match run {
        Some(run) => without_history(run, results),
        None => Contents {
            results: Some(results.clone()),
            plan: bare_history::faults(history.events(), 0).0,
            fault_source: FaultSource::History,
            ..Contents::default()
        },
    };
    contents.events = history.events();
    contents.operations = history.operations();
    if let Some(run) = run {
        contents.read_node_records(run);
    }
    contents
}

fn scope(contents: &Contents<'_>) -> Vec<Fact> {
    let Some(test) = &contents.test else { return Vec::new() };

    let mut facts = vec![Fact::new("target", target(test)), Fact::new("tested", tested(contents, test))];
    if let Some(disruptions) = &test.disruptions {
        facts.push(Fact::new("provoked", disruptions.describe()));
        facts.push(Fact::new("maintenance", disruptions.describe_maintenance()));
    }
    if let Some(stopped) = &test.timings.stopped_early {
        let text = format!("at {}: {}", duration(stopped.at_ns), stopped.reason);
        facts.push(Fact::new("stopped early", text));
    }
    facts.retain(|fact| !fact.text.is_empty());
    facts
}

fn target(test: &TestFile) -> String {
    let mut target = test.system.description.clone();
    // A run that could not start has no description of its system.
    if target.is_empty() {
        target = [test.values_of("endpoint"), test.values_of("cluster")].concat().join(", ");
    }
    if test.has_external_client() && !target.is_empty() {
        target += ", through an external client";
    }
    target
}

/// Describes what ran: `register against linearizable for 30.0 s, under kill and partition`.
fn tested(contents: &Contents<'_>, test: &TestFile) -> String {
    let has_operations = contents.results.as_ref().is_none_or(|results| results.stats.ops > 0);
    if !has_operations {
        return format!("nothing: the workload {} did not run", test.workload);
    }

    let mut text = test.workload.clone();
    if let Some(results) = contents.results.as_ref().filter(|results| !results.companions.is_empty()) {
        text = workloads::tested(&test.workload, results);
    } else if !contents.promise().is_empty() && !meaning::is_sequential(contents) {
        text += &format!(" against {}", contents.promise());
    }
    if let Some(ns) = PhaseKind::load_ns(&test.timings) {
        text += &format!(" for {}", duration(ns));
    }
    if let Some(plan) = &contents.plan {
        let (_, _, kinds) = plan.took_effect();
        if kinds.is_empty() && plan.faults.iter().any(FaultEntry::is_unconfirmed) {
            text += ", without a confirmed fault";
        } else {
            text += &format!(", {}", under_faults(&kinds));
        }

        // An annotation from `growler mark` may record a fault that was injected from outside.
        let marks = plan.faults.iter().filter(|fault| fault.fault == TOLD).count();
        if marks > 0 {
            text += &format!(", apart from {}", counted(marks, "marked event"));
        }
    }
    for (kind, why) in &test.left_out {
        text += &format!("; without {kind} ({})", clip(why, REASON_CHARS_MAX));
    }
    text
}

fn fault_counts(contents: &Contents<'_>) -> Option<Fact> {
    let (installed, planned, _) =
        contents.plan.as_ref().filter(|_| contents.knows_all_faults())?.took_effect();
    (planned > 0).then(|| Fact::new("faults", format!("{installed} of {planned} took effect")))
}
