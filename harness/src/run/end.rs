//! The end of a run: its history is read back, measured and checked, and the verdict and reports are written.
//!
//! The run's *record* is what it leaves besides its history, such as its notes and the events of its nodes. The *alarm* of
//! `--fail-fast` is a violation that was found while the history grew. A *window* is one of the consecutive runs of a *watch*
//! (`growler watch`).

mod coverage;
mod guard;

use std::path::PathBuf;
use std::sync::Arc;

use growler_checker::Evaluation;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::evaluation::Plan;
use growler_checker::finding::{Finding, Note, NoteKind};
use growler_checker::history::{History, pair};
use growler_checker::sensitivity::ending::keep_blind_ends;
use growler_checker::verdict::{Check, Report, Validity};
use growler_results::exchanges::{self, ExchangeLog, ExchangesFile};
use growler_results::files::recording::Recording;
use growler_results::objective::Assessment;
use growler_results::verdict::{Results, RunEnd, Verdict};
use growler_results::{RecordedRun, RunFolder};

use self::guard::{Gap, Guard};
use super::custom::Custom;
use super::fail_fast;
use super::progress::Progress;
use super::record::{LoadRecord, Record, interrupted_during};
use crate::interrupt::Interrupt;
use crate::judge::{Checked, Checks, Loaded, Pace, baseline, sensitivity};
use crate::spec::TestSpec;

/// The text of a note on the parts of DynamoDB's API that the default workload does not test.
const BEYOND_REGISTERS: &str =
    "conditions, transactions, queries, indexes and streams; `growler audit` tests them";

/// The outcome of a run.
pub(crate) struct Finished {
    /// The verdict and all that led to it.
    pub(crate) results: Results,
    /// The run's directory.
    pub(crate) folder: PathBuf,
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
    context.progress.phase("check", "");
    let run = RecordedRun { folder, test: record.test, end: record.end };
    let mut guard = Guard::new(&run.folder, &context.interrupt);
    let read = guard.read_back(&run, &context.progress).await;
    let loaded = read.clone().unwrap_or_else(|_| Loaded::empty());
    let mut ending = Ending { context, run, load: record.load, guard, loaded };

    // Coverage comes first, since the checks may use up the memory. `growler check` can repeat the checks, but not this.
    let covered = match read {
        Ok(_) => ending.measure_coverage().await,
        Err(gap) => Err(gap),
    };
    let spec = &ending.context.spec;
    let has_many_cases = spec.has_recorded_cases() || spec.ends_with_cases();
    let pace =
        Pace::after(ending.load.elapsed).with_cases(has_many_cases).limited_to(spec.options.check_time);
    let evaluation = ending.check(&pace).await;
    let excluded = ending.exclude_findings(&evaluation).await;
    if let Err(gap) = covered.and(excluded) {
        ending.store(gap);
    }

    let mut checked = ending.note_findings(evaluation);
    ending.measure_sensitivity(&checked, &pace).await;
    ending.note_interruption();
    ending.assess(&mut checked).await;
    ending.note_interruption();
    checked.unfinished.extend(ending.model_failure());
    ending.update_baseline(&checked);

    let results = ending.write_down(checked).await;
    loaded.discard();
    ending.guard.memory.release();
    ending.context.progress.finish();
    Finished { results, folder: ending.run.folder.path().to_owned() }
}

impl Ending {
    /// Records that a step did not finish: the verdict that follows, and the reason. They are stored with the run, so that they
    /// also affect the verdict of a later `growler check`.
    fn store(&mut self, (verdict, why): Gap) {
        if verdict == Verdict::Internal {
            self.run.end.internal.push(why);
        } else {
            self.run.end.told.push((verdict, why));
        }
    }

    fn remark(&mut self, text: String) {
        self.run.test.typed_notes.push(Note::remark(text));
    }

    fn note_interruption(&mut self) {
        let interrupt = &self.context.interrupt;
        if interrupt.requested() {
            self.run.end.interrupted.get_or_insert_with(|| interrupted_during("check", interrupt.why()));
        }
    }

    /// Adds the notes and errors that follow from the findings: an unconfirmed alarm of `--fail-fast`, planted bugs that were not
    /// found, untested APIs, and data that may have been only in memory. Returns the evaluation with its history.
    fn note_findings(&mut self, evaluation: Evaluation) -> Checked {
        self.run.end.internal.extend(self.false_alarm(&evaluation));

        let found: Vec<_> = evaluation.findings().flat_map(Finding::names).collect();
        let unseen = self.context.spec.unseen_bugs(&found);
        self.run.test.typed_notes.splice(0..0, unseen.into_iter().map(Note::remark));
        if found.is_empty() && self.context.spec.has_default_workload_on_dynamodb() {
            self.run.test.typed_notes.push(Note::new(NoteKind::NotTested, BEYOND_REGISTERS));
        }
        if self.may_have_lost_memory(&evaluation) {
            self.remark(super::faults::disruptions::IN_MEMORY.to_owned());
        }

        Checked {
            loaded: self.loaded,
            evaluation,
            assessment: Assessment::default(),
            expectations: self.run.test.expectations(),
            unfinished: Vec::new(),
        }
    }

    /// Whether the findings may only mean that the cluster keeps its data in memory. It would then lose data, or its tables,
    /// the first time that all nodes are down.
    fn may_have_lost_memory(&self, evaluation: &Evaluation) -> bool {
        let Some(restart_ns) = self.load.first_full_restart_ns else { return false };
        // The note advises limiting faults to a minority of the nodes, which a single node does not have.
        if self.context.spec.target.cluster().is_none_or(|file| file.nodes.len() < 2) {
            return false;
        }

        let operations = self.loaded.history.operations();
        let start_ns = |index: &u64| {
            let at = operations.binary_search_by_key(index, |op| op.index).ok()?;
            Some(operations[at].start_ns())
        };
        let period = |finding: &Finding| {
            let starts = finding.anomaly.ops.iter().filter_map(start_ns);
            starts.clone().min().zip(starts.max())
        };
        let is_loss = |finding: &&Finding| finding.names().any(|name| name.starts_with("lost-"));
        let losses = evaluation.findings().filter(is_loss).filter_map(period);
        let has_served_since = operations.iter().any(|op| op.start_ns() > restart_ns && op.is_served());
        let has_stayed_down = !self.run.end.not_recovered.is_empty() && !has_served_since;
        first_loss_spans(losses, restart_ns) || has_stayed_down
    }

    /// An error message that reports a bug in growler, if `--fail-fast` raised an alarm and the checks do not confirm it.
    fn false_alarm(&self, evaluation: &Evaluation) -> Option<String> {
        let events = match self.loaded.long() {
            // A long history may have too many findings to list them for every key, so any finding confirms the alarm.
            Some(_) if evaluation.validity() == Validity::Invalid => return None,
            Some(_) => self.loaded.history.events().last()?.index as usize,
            None => self.loaded.history.events().len(),
        };
        fail_fast::contradiction(self.load.alarm.as_ref()?, &evaluation.checks(), events)
    }

    /// If `--model-command` failed, returns an `environment` verdict and the reason. That is not stored with the run, since a
    /// corrected model can check the run again.
    fn model_failure(&self) -> Option<Gap> {
        Some((Verdict::Environment, self.context.custom.as_ref()?.model.failure()?))
    }

    /// Measures the run's performance and compares it with the `--slo` objectives. The result, or the reason why there is none,
    /// goes into `checked`.
    async fn assess(&self, checked: &mut Checked) {
        let loaded = self.loaded;
        let objectives = self.context.spec.options.slo.clone();
        let test = self.run.test.clone();
        let end = self.run.end.clone();
        let plan = self.stored_plan();
        let step = move || {
            let assessment = loaded.operations().assess(&objectives, Some((&test, &end)), Some(&plan));
            loaded.recording.verify().map(|()| assessment)
        };

        match self.guard.run("the figures were not measured", step).await {
            Ok(assessment) => checked.assessment = assessment,
            Err(gap) => checked.unfinished.push(gap),
        }
    }

    /// With `--baseline-update`, writes this run's results to the baseline file, unless a step did not finish. A failure is
    /// recorded as an `environment` error of the run.
    fn update_baseline(&mut self, checked: &Checked) {
        let gate = self.run.test.baseline.clone().filter(|gate| gate.update && checked.unfinished.is_empty());
        let Some((mut gate, path)) = gate.zip(self.context.spec.options.known.baseline.as_ref()) else {
            return;
        };

        let results = checked.decide(Some(&self.run));
        if let Err(error) = baseline::update(path, &mut gate, &self.run.test, &results) {
            self.run.end.environment.push(error.to_string());
        }
        self.run.test.baseline = Some(gate);
    }

    /// Returns a closure that selects the checks: the workload's, and those that the recorded API calls allow. It may
    /// copy the history, so run it under the memory limit. `None` if the workload was never created.
    fn planning(&self) -> Option<impl FnOnce() -> Plan + Send + use<>> {
        let spec = &self.context.spec;
        let history: &'static History<'static> = self.loaded.history;
        let model = spec.workload.model;
        let promise = spec.promise.clone();
        let mut checks = self.context.checks.as_ref()?(&promise);
        checks.extend(crate::judge::durability(&self.run.test, model, &promise));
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
        let Some(Ok(Ok(plan))) = plan else {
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
        if interrupt.requested() || !sensitivity::matters(checked, &self.run) {
            return;
        }
        let Some(plan) = self.planning() else { return };

        progress.phase("sensitivity", "");
        let loaded = self.loaded;
        let checks = checked.evaluation.checks().into_iter();
        let found = checks.map(|(name, check)| (name, check.anomalies)).collect_tree();
        let seed = spec.seeds.stream("sensitivity");
        let until = pace.measured_by();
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
            Err(gap) => self.store(gap),
        }
    }

    /// Decides the verdict, writes the results, `exchanges.json` (requests and responses) and the report, and returns the
    /// results. If the results or the report cannot be written, a violation is still reported, but a pass becomes `environment`.
    async fn write_down(&mut self, mut checked: Checked) -> Results {
        self.context.progress.phase("report", "");
        let loaded = self.loaded;
        let folder = self.run.folder.clone();

        // The exchange log is deleted before the verdict is written, and `exchanges.json` is written after it, so that
        // the verdict gets the space on a full disk.
        let exchanges = self.collect_exchanges(&checked).await.unwrap_or_else(|(_, why)| {
            self.remark(why);
            None
        });
        let mut results = self.keep(&checked);
        if let Some(exchanges) = exchanges
            && let Err(e) = folder.write_json(&folder.exchanges_json(), &exchanges)
        {
            self.remark(format!("the exchanges are lost: {e}"));
            results = self.keep(&checked);
        }

        // Render the report. If that cannot finish, render one without operations.
        let shown = results.clone();
        let show = move || {
            let failures = loaded.recording.show(&folder, &shown, step_summary().as_deref());
            loaded.recording.verify().map(|()| failures)
        };
        let failures = self.guard.run("the report has no operations", show).await.unwrap_or_else(|gap| {
            loaded.discard();
            checked.unfinished.push(gap);
            results = self.keep(&checked);
            Recording::default().show(&self.run.folder, &results, step_summary().as_deref())
        });
        if !failures.is_empty() {
            self.run.end.environment.extend(failures.iter().map(ToString::to_string));
            results = self.keep(&checked);
        }
        results
    }

    async fn collect_exchanges(&mut self, checked: &Checked) -> Result<Option<ExchangesFile>, Gap> {
        let Some(Exchanges { log, secrets }) = self.context.exchanges.take() else { return Ok(None) };
        let loaded = self.loaded;
        let results = checked.decide(Some(&self.run));
        let nodes = crate::target::destinations(self.context.spec.hides_nodes(), self.run.test.nodes.clone());
        let step = move || {
            let events = loaded.recording.around(&results)?;
            let operations = pair(&events).map_err(|error| error.to_string())?;
            Ok(exchanges::collect(&log, &results, &operations, &nodes, &secrets))
        };
        self.guard.run("the exchanges are lost", step).await
    }

    /// Decides the verdict, and writes `test.json` and `results.json`. A failed write adds an `environment` reason to the
    /// results.
    fn keep(&mut self, checked: &Checked) -> Results {
        let notes = self.run.test.typed_notes.iter().map(Note::to_string).collect();
        self.run.test.end = Some(RunEnd { notes, ..self.run.end.clone() });
        let mut results = checked.decide(Some(&self.run));

        let folder = &self.run.folder;
        let kept = [
            folder.write_json(&folder.test_json(), &self.run.test),
            folder.write_json(&folder.results_json(), &results),
        ];
        for why in kept.into_iter().filter_map(|kept| Some(kept.err()?.to_string())) {
            results.add(Verdict::Environment, why);
        }
        results
    }
}

fn step_summary() -> Option<PathBuf> {
    std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from)
}

/// Whether the loss that showed first began before a restart and showed after it. A loss that had shown before the restart has
/// another cause. Each of `losses` has the start times of a finding's first and last operation.
fn first_loss_spans(losses: impl Iterator<Item = (u64, u64)>, restart_ns: u64) -> bool {
    let first_loss = losses.min_by_key(|(_, last)| *last);
    first_loss.is_some_and(|(first, last)| first < restart_ns && restart_ns < last)
}

#[cfg(test)]
mod tests {
    use super::first_loss_spans;

    #[test]
    fn a_restart_is_blamed_only_for_the_first_loss() {
        let is_blamed = |losses: &[(u64, u64)]| first_loss_spans(losses.iter().copied(), 5);
        assert!(is_blamed(&[(6, 9), (4, 7)]));
        assert!(!is_blamed(&[(4, 7), (1, 2)]));
        assert!(!is_blamed(&[(6, 9)]));
        assert!(!is_blamed(&[]));
    }

    #[test]
    fn results_know_the_word_for_an_only_partition() {
        assert_eq!(growler_results::verdict::WHOLE, growler_workloads::probe::WHOLE);
    }
}
