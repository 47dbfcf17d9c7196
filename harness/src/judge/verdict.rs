//! The one path from a checked history, and the record of its run, to the verdict.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`).

use growler_checker::Evaluation;
use growler_checker::anomaly::admits;
use growler_checker::finding::Note;
use growler_checker::promise::canonical;
use growler_checker::verdict::Report;
use growler_results::objective::Assessment;
use growler_results::verdict::input::VerdictInput;
use growler_results::verdict::service::ServiceVerdict;
use growler_results::verdict::{Expectations, Results, Verdict};
use growler_results::{RecordedRun, TestFile};

use super::baseline;
use super::loaded::Loaded;

const OTHER_MODELS: &str =
    "the run's baseline was not applied: it holds for another data model or consistency model";

/// A history, and what was found in it.
pub(crate) struct Checked {
    pub(crate) loaded: Loaded,
    pub(crate) evaluation: Evaluation,
    pub(crate) assessment: Assessment,
    pub(crate) expectations: Expectations,
    /// The steps that did not finish, and that another `growler check` or `growler report` can repeat.
    pub(crate) unfinished: Vec<(Verdict, String)>,
}

impl Checked {
    /// Decides the verdict for `growler test`, `growler check` and a window of a watch, and returns the full results. `run` adds
    /// what the run recorded, such as node crashes and its baseline of known defects; it is `None` for a history without a run.
    pub(crate) fn decide(&self, run: Option<&RecordedRun>) -> Results {
        let outcomes = &self.loaded.recording.outcomes;
        let mut input = VerdictInput {
            evaluation: self.evaluation.clone(),
            stats: outcomes.counts(),
            failures: outcomes.failures(),
            errors: outcomes.unserved().clone(),
            final_read_errors: outcomes.unserved_final_reads().clone(),
            expectations: self.expectations.clone(),
            unfinished: self.unfinished.clone(),
            ..VerdictInput::default()
        };
        let Some(run) = run else { return self.assessment.decide(input, &admits) };

        add_record(&mut input, run);
        let mut results = self.assessment.decide(input, &admits);
        results.rerun = baseline::rerun_command(&run.test, &results);
        results.limitation = run.test.limitation;
        results.of_run(run.folder.path().display().to_string(), run.test.seed)
    }
}

fn add_record(input: &mut VerdictInput, run: &RecordedRun) {
    let test = &run.test;
    let service = ServiceVerdict::of(test, &run.end);
    if let Some(placement) = &test.placement {
        let (name, report) = placement.report();
        let excuse = service.shortage().filter(|_| !report.findings.is_empty());
        input.add_check(name, excuse.map_or(report, Report::undecided));
    }

    input.run = Some(run.end.clone());
    input.service = Some(service);
    input.disruptions.clone_from(&test.disruptions);
    input.run_notes = run.notes();
    input.features.clone_from(&test.features);
    input.inconclusive.extend(baseline::unfinished_cases(test, &input.evaluation));

    if test.baseline.is_some() && has_other_models(&input.evaluation, test) {
        input.run_notes.push(Note::remark(OTHER_MODELS));
    } else {
        input.baseline.clone_from(&test.baseline);
    }
}

/// Whether the history was checked against another data model or consistency model than the run's. False if it was unreadable.
fn has_other_models(evaluation: &Evaluation, test: &TestFile) -> bool {
    let is_same = evaluation.model == test.model
        && canonical(&evaluation.promise).ok() == canonical(&test.promise).ok();
    !is_same && !evaluation.model.is_empty()
}
