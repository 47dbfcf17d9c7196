//! The end of a run: the order in which its history is read back, measured, checked and judged, and its files are written.
//! [`crate::checking`] runs the checks, and `growler_results::judge` decides the verdict.
//!
//! The run's *record* is what it leaves besides its history, such as its notes and the events of its nodes. The *alarm* of
//! `--fail-fast` is a violation that was found while the history grew. A *window* is one of the consecutive runs of a *watch*
//! (`growler watch`).

mod coverage;
mod guard;
mod notes;
mod writing;

use std::path::PathBuf;
use std::sync::Arc;

use growler_checker::Evaluation;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::evaluation::Plan;
use growler_checker::finding::Note;
use growler_checker::history::History;
use growler_checker::sensitivity::ending::keep_blind_ends;
use growler_checker::verdict::{Check, Report};
use growler_results::baseline::Occurrences;
use growler_results::files::exchanges::ExchangeLog;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::judge::{Checked, Judgement, judge_findings};
use growler_results::verdict::{Companion, Reason, Results, Verdict};
use growler_results::{RecordedRun, RunFolder};

use self::guard::Guard;
use super::custom::Custom;
use super::progress::Progress;
use super::record::{LoadRecord, Record, interrupted_during};
use crate::checking::{Checks, Loaded, Pace, baseline, sensitivity};
use crate::interrupt::Interrupt;
use crate::spec::TestSpec;

/// So many companions together measure their sensitivity for as long as one lead may.
const COMPANIONS_PER_BUDGET: u32 = 4;

/// The outcome of a run.
pub(crate) struct Finished {
    /// The verdict and all that led to it.
    pub(crate) results: Results,
    /// The run's directory.
    pub(crate) folder: PathBuf,
    /// What it adds to the verdict of the lead, if it is a companion.
    pub(super) as_companion: Option<Companion>,
}

/// Creates the workload's checks for the consistency model with the given name.
pub(super) type CheckFactory = Box<dyn Fn(&str) -> Vec<Box<dyn Check>> + Send + Sync>;

/// The requests and responses of a run, and the secrets to remove from them.
pub(super) struct Exchanges {
    pub(super) log: Arc<ExchangeLog>,
    pub(super) secrets: Vec<String>,
}

/// The inputs of the checks that are not in the run's record. The child process that checks a window of a watch builds its own.
pub(super) struct Context {
    pub(super) spec: TestSpec,
    pub(super) interrupt: Interrupt,
    pub(super) progress: Progress,
    /// None if the workload was never created.
    pub(super) checks: Option<CheckFactory>,
    pub(super) custom: Option<Arc<Custom>>,
    pub(super) exchanges: Option<Exchanges>,
    /// The results of the workloads that ran beside this one.
    pub(super) companions: Vec<Companion>,
    /// The time for the checks of all workloads, if the run has several.
    pub(super) shared_pace: Option<Pace>,
}

/// A run whose load has ended, while its verdict is being computed.
struct Ending {
    context: Context,
    run: RecordedRun,
    load: LoadRecord,
    guard: Guard,
    loaded: Loaded,
}

/// Checks the history, decides the verdict, and writes the results and the report.
pub(super) async fn finish(context: Context, folder: RunFolder, record: Record) -> Finished {
    let is_one_of_several = context.shared_pace.is_some();
    context.progress.phase("check", if is_one_of_several { context.spec.workload.name } else { "" });
    let run = RecordedRun { folder, test: record.test, end: record.end };
    let mut guard = Guard::new(&run.folder, &context.interrupt);
    let read = guard.read_back(&run, &context.progress).await;
    let loaded = read.clone().unwrap_or_else(|_| Loaded::empty());
    let mut ending = Ending { context, run, load: record.load, guard, loaded };

    // Coverage comes first, since the checks may use up the memory. `growler check` can repeat the checks, but not this.
    let covered = match read {
        Ok(_) => ending.measure_coverage().await,
        Err(reason) => Err(reason),
    };
    let spec = &ending.context.spec;
    let has_many_cases = spec.has_recorded_cases() || spec.ends_with_cases();
    let pace =
        Pace::after(ending.load.elapsed).with_cases(has_many_cases).limited_to(spec.options.check_time);
    // A companion leaves half of the time to those that follow.
    let parts = if spec.is_companion() { 2 } else { 1 };
    let pace = ending.context.shared_pace.map_or(pace, |whole| pace.within(&whole, parts));
    let evaluation = ending.check(&pace).await;
    let excluded = ending.exclude_findings(&evaluation).await;
    ending.run.end.reasons.extend(covered.and(excluded).err());
    ending.note_findings(&evaluation);

    let outcomes = loaded.recording.outcomes.clone();
    let (expectations, companions) = (ending.run.test.expectations(), ending.context.companions.clone());
    let mut checked = Checked { evaluation, outcomes, expectations, companions, ..Checked::default() };
    ending.measure_sensitivity(&checked, &pace).await;
    ending.assess(&mut checked).await;
    checked.unfinished.extend(ending.model_failure());

    let mut judgement = ending.judge(&checked);
    if ending.update_baseline(&checked, &judgement) {
        judgement = ending.judge(&checked);
    }

    let results = ending.write_down(judgement).await;
    loaded.discard();
    ending.guard.memory.release();
    let as_companion = ending.run.test.chosen.map(|_| Companion::of(&ending.run, results.clone()));
    if as_companion.is_none() {
        ending.context.progress.finish();
    }
    Finished { results, folder: ending.run.folder.path().to_owned(), as_companion }
}

impl Ending {
    fn judge<'c>(&self, checked: &'c Checked) -> Judgement<'c> {
        judge_findings(checked, Some(&self.run))
    }

    fn results(&self, judgement: &Judgement<'_>) -> Results {
        let results = judgement.results(Some(&self.run));
        Results { rerun: baseline::rerun_command(&self.run.test, &results), ..results }
    }

    fn remark(&mut self, text: String) {
        self.run.test.notes.push(Note::remark(text));
    }

    fn note_interruption(&mut self) {
        let interrupt = &self.context.interrupt;
        if interrupt.requested() && !self.run.end.has(Verdict::Interrupted) {
            self.run.end.reasons.push(interrupted_during("check", interrupt));
        }
    }

    /// If `--model-command` failed, returns the reason. That is not stored with the run, since a
    /// corrected model can check the run again.
    fn model_failure(&self) -> Option<Reason> {
        self.context.custom.as_ref()?.model.failure().map(Reason::environment)
    }

    /// Measures the run's performance against the `--slo` objectives, and when its anomalies showed. The result, or the reason why there is none,
    /// goes into `checked`.
    async fn assess(&mut self, checked: &mut Checked) {
        self.note_interruption();
        let loaded = self.loaded;
        let objectives = self.context.spec.options.slo.clone();
        let test = self.run.test.clone();
        let end = self.run.end.clone();
        let plan = self.stored_plan();
        let evaluation = checked.evaluation.clone();
        let step = move || {
            let final_reads_ns = PhaseKind::final_reads_ns(&test.timings);
            let occurrences = Occurrences::of(&evaluation, loaded.operations(), &plan, final_reads_ns);
            let assessment = loaded.operations().assess(&objectives, Some((&test, &end)), Some(&plan));
            loaded.recording.verify().map(|()| (assessment, occurrences))
        };

        match self.guard.run("the figures were not measured", step).await {
            Ok(measured) => (checked.assessment, checked.occurrences) = measured,
            Err(reason) => checked.unfinished.push(reason),
        }
        self.note_interruption();
    }

    /// With `--baseline-update`, writes this run's results to the baseline file, unless a step did not finish. Returns whether
    /// they were written, which changes how the findings compare with the baseline.
    fn update_baseline(&mut self, checked: &Checked, judgement: &Judgement<'_>) -> bool {
        let gate = self.run.test.baseline.clone().filter(|gate| gate.update && checked.unfinished.is_empty());
        let Some((mut gate, path)) = gate.zip(self.context.spec.options.known.baseline.as_ref()) else {
            return false;
        };

        let mut results = self.results(judgement);
        // Even a companion whose share was too small for a verdict may have found anomalies, which must not fail the next gate.
        if self.run.test.chosen.is_some() && !Companion::of(&self.run, results.clone()).counts {
            results.verdict = Verdict::Pass;
        }
        if let Err(error) = baseline::update(path, &mut gate, &self.run.test, &results) {
            self.run.end.reasons.push(Reason::after_load(Verdict::Environment, error.to_string()));
        }
        self.run.test.baseline.insert(gate).written
    }

    /// Returns a closure that selects the checks: the workload's, and those that the recorded API calls allow. It may
    /// copy the history, so run it under the memory limit. `None` if the workload was never created.
    fn planning(&self) -> Option<impl FnOnce() -> Plan + Send + use<>> {
        let spec = &self.context.spec;
        let history: &'static History<'static> = self.loaded.history;
        let model = spec.workload.model;
        let promise = spec.promise.clone();
        let mut checks = self.context.checks.as_ref()?(&promise);
        checks.extend(crate::checking::durability(&self.run.test, model, &promise));
        let strict_indexes = spec.options.bounds.strict_indexes;
        Some(move || Plan::of_checks(model, &promise, checks, history, strict_indexes))
    }

    /// Runs the checks. Those that are unfinished at the time limit, at the memory limit or at a second Ctrl-C are *unknown*.
    async fn check(&self, pace: &Pace) -> Evaluation {
        let Context { spec, interrupt, progress, .. } = &self.context;
        let memory = self.guard.memory;
        let mut plan = None;
        if let Some(planning) = self.planning() {
            plan = Some(memory.guard(planning).await);
        }
        let Some(Ok(Ok(mut plan))) = plan else {
            let mut unchecked = Evaluation::default();
            spec.workload.model.clone_into(&mut unchecked.model);
            unchecked.promise.clone_from(&spec.promise);
            match plan {
                Some(Err(why)) => _ = unchecked.reports.insert("reading".to_owned(), Report::undecided(why)),
                Some(Ok(_)) => unchecked.defects.push("choosing the checks panicked".to_owned()),
                None => {}
            }
            return unchecked;
        };

        if !spec.needs_all_findings() {
            plan.fail_unless(&spec.options.allow);
        }
        let checks = Checks {
            plan,
            memory: Some(memory),
            history: self.loaded.history,
            long: self.loaded.long(),
            file: self.run.folder.history(),
        };
        let over = async {
            tokio::select! {
                () = interrupt.wait_insisted() => "interrupted twice: not checked".to_owned(),
                why = memory.reached() => why,
                () = pace.over() => {
                    let remedy = match spec.custom_model() {
                        Some(_) => "raise --check-time, or lower --ops-per-key".to_owned(),
                        None => format!("`growler check {}` runs it without that limit", self.run.folder.path().display()),
                    };
                    let allowed = pace.allowed().as_secs_f64();
                    format!("it did not finish within {allowed:.1} s, the time limit for this run; {remedy}")
                }
            }
        };
        checks.run(over, |line| progress.phase("check", line)).await
    }

    /// If the run passes so far, measures its sensitivity: the fraction of anomalies that the checks detect when these
    /// are inserted into copies of the history. An interruption discards the measurement.
    async fn measure_sensitivity(&mut self, checked: &Checked, pace: &Pace) {
        let Context { spec, interrupt, progress, .. } = &self.context;
        if interrupt.requested()
            || !sensitivity::matters(checked, &self.run, &self.results(&self.judge(checked)).of_lead())
        {
            return;
        }
        let Some(plan) = self.planning() else { return };

        progress.phase("sensitivity", if spec.is_companion() { spec.workload.name } else { "" });
        let loaded = self.loaded;
        let checks = checked.evaluation.reports.iter();
        let anomalies =
            |check: &Report| check.findings.iter().map(|finding| finding.anomaly.clone()).collect();
        let found = checks.map(|(name, check)| (name.clone(), anomalies(check))).collect_tree();
        let seed = spec.seeds.stream("sensitivity");
        let until = pace.measured_by(if spec.is_companion() { COMPANIONS_PER_BUDGET } else { 1 });
        let long_lags = self.load.long_lags.clone();
        let step = move || sensitivity::measure_loaded(&plan(), loaded, found, long_lags, seed, until);
        let measured = tokio::select! {
            measured = self.guard.run("measuring sensitivity failed", step) => measured,
            () = interrupt.wait() => return,
        };

        match measured {
            Ok(mut measured) => {
                sensitivity::drop_allowed(&mut measured, spec.workload.model, &spec.promise);
                keep_blind_ends(&mut measured, spec.options.min_sensitivity);
                self.run.end.coverage.sensitivity = measured;
            }
            Err(reason) => self.run.end.reasons.push(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn results_know_the_word_for_an_only_partition() {
        assert_eq!(growler_results::verdict::WHOLE, growler_workloads::probe::WHOLE);
    }
}
