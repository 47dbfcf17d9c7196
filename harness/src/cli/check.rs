//! `growler check`: checks a recorded history, and executes nothing except the `--model-command` that it is given.
//!
//! A *bare* history, which has no run directory, must pass its checks and contain an `ok` operation. A run gets its
//! whole verdict again: the checks are repeated, and everything else comes from its files ([`RecordedRun`]). `--model`
//! and `--promise` change only the checks.

mod companions;
mod completions;
mod initial;
mod objectives;
mod parsers;
mod suite;
mod summary;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use clap::Args;
use growler_checker::accounting::impossible_values::without_impossible_values;
use growler_checker::evaluation::Plan;
use growler_checker::finding::Note;
use growler_checker::history::{Event, History, Operation};
use growler_checker::linearizability::HistoryError;
use growler_checker::model::InferError;
use growler_checker::model::descriptor::ModelKind;
use growler_checker::transactions::Isolation;
use growler_checker::verdict::{Check, Report, Validity};
use growler_checker::{Evaluation, Options, dynamodb};
use growler_results::analysis::objective::{Assessment, Objective};
use growler_results::files::directory::ResultDirectory;
use growler_results::files::formats::Format;
use growler_results::files::formats::bounded::{Imported, Interpretation};
use growler_results::files::recording::{Reading, Recording, RecordingError};
use growler_results::files::schema::Versioned;
use growler_results::history::Order;
use growler_results::history::limits::Limits;
use growler_results::judge::{Checked, Judgement, judge_findings};
use growler_results::verdict::{Expectations, Reason, Results, Verdict};
use growler_results::views::app::AppFolder;
use growler_results::{RecordedRun, TestFile};
use growler_workloads::dynamodb::is_refusal;
use serde_json::Value;
use tracing::info;

use crate::checking::baseline::rerun_command;
use crate::checking::model_command::ModelCommand;
use crate::checking::{Checks, Loaded, durability, model_command, reading_progress, recorded_terms};
use crate::error::{Blame, CommandError};
use crate::linked::model::CustomModel;
use crate::linked::{self};
use crate::memory::{MemoryLimit, suit_pages_to};
use crate::spec::{Bounds, What, check_anomalies};
use crate::terminal::say;

const LATE: &str = "the check ran out of time; raise --check-time";

/// Options of `growler check`.
#[derive(Debug, Clone, Args)]
pub(crate) struct CheckCommand {
    /// The directory of a run, a suite or an audit, or a history file in any supported format, plain or zstd-compressed
    #[arg(value_name = "HISTORY")]
    history: PathBuf,

    /// History format: see `growler list formats` [default: inferred from the content]
    #[arg(long, value_name = "NAME", value_parser = super::format)]
    format: Option<Format>,

    /// Data model: see `growler list models` [default: from the run's test.json, else inferred]
    #[arg(long, value_name = "NAME")]
    model: Option<String>,

    /// Check against the data model that this program defines: see docs/guides/other-systems.md#custom-models
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["model", "initial"], value_parser = parsers::command)]
    model_command: Option<ModelCommand>,

    /// Initial value of every object, as JSON (`4`, `"a"`, `[1, 2]`), or a JSON object with a value per key
    /// [default: empty]
    #[arg(long, value_name = "VALUE", value_parser = parsers::value)]
    initial: Option<Value>,

    /// Consistency model: see `growler list promises` [default: from the run's test.json, else linearizable,
    /// or dynamodb-region for transactions]
    #[arg(long, value_name = "NAME", value_parser = growler_checker::promise::canonical)]
    promise: Option<String>,

    /// Report this known anomaly without failing [default: as in the run]
    #[arg(long, value_name = "NAME")]
    #[arg(value_delimiter = ',', value_parser = crate::spec::listed_name())]
    allow: Vec<String>,

    /// Pass only if one of these anomalies is found, and no other [default: as in the run]
    #[arg(long, value_name = "NAME")]
    #[arg(value_delimiter = ',', value_parser = crate::spec::listed_name())]
    expect: Vec<String>,

    /// Fail unless this objective is met, e.g. 'read.p99<10ms' (repeatable) [default: as in the run]
    #[arg(long, value_name = "OBJECTIVE", value_parser = crate::spec::objective)]
    slo: Vec<Objective>,

    /// Order events by `lines` or by `time` [default: lines; a history whose times contradict them is
    /// rejected]
    #[arg(long, value_name = "WHAT", value_parser = parsers::order)]
    order: Option<Order>,

    /// Include eventually consistent reads in the linearizability check
    #[arg(long)]
    all_reads: bool,

    /// Report a check as unknown (2) after this time [default: only a step budget, at most minutes]
    #[arg(long, value_parser = crate::spec::duration, value_name = "TIME")]
    check_time: Option<Duration>,

    /// End as unknown (2) rather than use more memory, e.g. `4GB` [default: 90 % of what is available]
    #[arg(long, value_parser = crate::memory::size, value_name = "SIZE")]
    memory_limit: Option<u64>,

    /// Also write an HTML report to this file (for a run, use `growler report RUN`)
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,

    #[command(flatten)]
    bounds: Bounds,

    /// Print only the verdict, as JSON
    #[arg(long)]
    json: bool,
}

/// A history that was read, and what to check it with.
struct Prepared {
    loaded: Loaded,
    checks: Checks,
    /// The history without the impossible values that the system returned. Anything malformed in it is a mistake in the file.
    well_typed: &'static History<'static>,
    /// The requested consistency model, if the history has no invocations.
    untimed_promise: Option<String>,
    remarks: Vec<Note>,
    assessment: Assessment,
}

impl CheckCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        self.check_options().usage()?;
        if let Some(directory) = ResultDirectory::suite(&self.history) {
            return suite::check(&directory, &self.history, self.json);
        }

        suit_pages_to(&self.history);
        // Read the run's record first, so that a run of a newer release is reported as such.
        let run = RecordedRun::of(&self.history).usage()?;
        // Leak both, because work that exceeds a limit is left running and still uses them.
        let command: &'static Self = Box::leak(Box::new(self));
        let run: Option<&'static RecordedRun> = run.map(|run| &*Box::leak(Box::new(run)));
        let memory = MemoryLimit::watch(command.memory_limit);
        let (results, history) = command.results(run, memory)?;

        if command.json {
            super::print_json(&Versioned::new(&results)).internal()?;
        } else {
            super::results::print_summary(&command.summary(&results, history, run, memory));
        }
        Ok(results.verdict)
    }

    fn check_options(&self) -> anyhow::Result<()> {
        check_anomalies(&self.allow, &self.expect)?;
        if let Some(model) = &self.model
            && matches!(linked::model_of(model, None), Ok(None))
        {
            What::Models.check(model)?;
        }
        self.promise.iter().try_for_each(|name| What::Promises.check(name))?;

        let path = self.history.display();
        ensure!(
            !matches!(AppFolder::open(&self.history), Ok(Some(_))),
            "{path} is the test of an application, which has no history"
        );

        let Some(page) = &self.html else { return Ok(()) };
        ensure!(
            ResultDirectory::suite(&self.history).is_none(),
            "{path} is a suite or an audit: omit --html, or pass one of its runs"
        );
        super::inspect::destination::check_page_of(&self.history, page)
    }

    /// Reads and checks the history, decides the verdict, and writes the HTML report of `--html`. Also returns the history, if it
    /// could be read. Fails if the program of `--model-command` misbehaved.
    fn results(
        &'static self,
        run: Option<&'static RecordedRun>,
        memory: &'static MemoryLimit,
    ) -> Result<(Results, Option<Loaded>), CommandError> {
        let (history, mut checked) = match memory.run(move || self.prepare(run, memory)) {
            Ok(prepared) => {
                let prepared = prepared?;
                (Some(prepared.loaded), self.check(prepared, run, memory)?)
            }
            Err(why) => (None, self.unread(run, &why)),
        };
        if let Some(why) = self.model_command.as_ref().and_then(ModelCommand::failure) {
            return Err(anyhow::anyhow!(why)).environment();
        }

        run.map_or(Ok(()), |run| self.add_companions(&mut checked, run, memory))?;
        let mut judgement = judge_findings(&checked, run);
        let results_of = |judgement: &Judgement<'_>| {
            let mut results = judgement.results(run);
            results.rerun = run.and_then(|run| rerun_command(&run.test, &results));
            if history.is_none() {
                results.valid = results.valid.max(Validity::Unknown);
            }
            results
        };

        // If the history was not read or memory runs out, the page has no operations, which is a further reason.
        let mut results = results_of(&judgement);
        if let Some(page) = &self.html {
            let written = history.ok_or_else(|| "the history was not read".to_owned()).and_then(|history| {
                let results = results.clone();
                memory.run(move || history.recording.write_page(&self.history, &results, page))
            });
            let without_operations = |why| {
                judgement.late.push(Reason::new(
                    Verdict::Unknown,
                    format!("{} has no operations: {why}", page.display()),
                ));
                results = results_of(&judgement);
                Recording::default().write_page(&self.history, &results, page)
            };
            written.unwrap_or_else(without_operations).environment()?;
        }
        Ok((results, history))
    }

    /// An undecided result for a history that could not be read to its end.
    fn unread(&self, run: Option<&RecordedRun>, why: &str) -> Checked {
        let mut evaluation = Evaluation::default();
        evaluation.reports.insert("reading".to_owned(), Report::undecided(why));
        // Record the reason separately too, because the verdict of a run without operations does not show its checks.
        let unfinished =
            run.map(|_| Reason::new(Verdict::Unknown, format!("the history was not read to its end: {why}")));

        Checked {
            evaluation,
            expectations: self.expectations(run),
            unfinished: Vec::from_iter(unfinished),
            ..Checked::default()
        }
    }

    fn read(&self, test: Option<&TestFile>, memory: &MemoryLimit) -> Result<Imported, CommandError> {
        let began = Instant::now();
        let how = Interpretation {
            format: self.format,
            order: self.order,
            all_reads: self.all_reads,
            may_be_set: test.is_none() && self.may_be_set(),
        };
        let reading = Reading {
            limits: Limits::within(memory.room()),
            test,
            model: self.model_command.as_ref().map(|_| model_command::NAME).or(self.model.as_deref()),
            promise: self.promise.as_deref(),
            is_refusal,
            progress: &reading_progress(say),
        };
        let imported = match how.read(&self.history, reading) {
            failed @ Err(RecordingError::Disk(_)) => failed.environment()?,
            read => read.map_err(|e| crate::spec::hint::with_advice_on_history(&self.history, e)).usage()?,
        };

        info!("{} operations read in {:.1?}", imported.recording.outcomes.counts().ops, began.elapsed());
        imported.recording.warnings.iter().for_each(|warning| crate::terminal::warning(warning));
        Ok(imported)
    }

    fn prepare(&self, run: Option<&RecordedRun>, memory: &MemoryLimit) -> Result<Prepared, CommandError> {
        let test = run.map(|run| &run.test);
        let Imported { format, recording, is_untimed, implied_promise: implied } = self.read(test, memory)?;
        // The reader has already recognized a set. Inference could not tell it from a counter without a successful read.
        let model =
            if implied.is_some() { "set".to_owned() } else { self.model(&recording.events, format, test)? };
        let loaded = Loaded::new(recording).with_context(|| self.no_history(&model)).usage()?;
        let history = loaded.history;
        // The consistency model is the given one, else the run's, else the one that the history implies, else the default.
        let recorded = test.map(|test| &test.promise).filter(|name| !name.is_empty());
        let promise = self.promise.as_ref().or(recorded).map(String::as_str).or(implied);
        let promise = promise.unwrap_or_else(|| growler_checker::default_promise(&model));
        let lags =
            self.bounds.max_staleness.is_some() && history.operations().iter().any(Operation::is_eventual);
        self.bounds.check(&model, promise, lags).usage()?;
        if is_untimed && Isolation::of(&model, "serializable").is_none() {
            let why = anyhow::anyhow!(
                "it has no invocations, which only list-append and rw-register can do without"
            );
            return Err(why.context(self.no_history(&model))).usage();
        }
        let mut options = Options {
            model: Some(model.clone()),
            promise: Some(
                if is_untimed { completions::without_real_time(promise) } else { promise }.to_owned(),
            ),
            ..Options::default()
        };
        options.initial.clone_from(&self.initial);
        self.bounds.check_route(test).usage()?;
        options.terms = recorded_terms(test, promise, self.promise.is_some(), self.bounds);
        options.strict_indexes =
            test.map_or(self.bounds, |test| self.bounds.or_recorded(test)).strict_indexes;
        // Choose the checks: those of the user's own model, or the built-in ones.
        let custom = self.custom_checks(&model, test).usage()?;
        let is_built_in = custom.is_none();
        let mut plan = match custom {
            Some(checks) => {
                linked::model::plan(&model, checks, history, promise, self.initial.is_some()).usage()?
            }
            None => Plan::new(history, &options).usage()?,
        };
        plan.checks.extend(test.and_then(|test| durability(test, &model, promise)));
        let Expectations { allow, expect } = self.expectations(run);
        if expect.is_empty() && test.is_none_or(|test| test.baseline.is_none()) {
            plan.fail_unless(&allow);
        }
        let mut remarks = Vec::new();
        if test.is_some_and(|test| !test.has_external_client())
            && loaded.recording.outcomes.counts().ok > 0
            && !dynamodb::has_calls(history)
            && !ModelKind::of(&model).is_api()
        {
            remarks.push(Note::remark(dynamodb::NOT_APPLICABLE));
        }
        // An impossible value from the system is a finding, not a mistake in the file, so leave those out of the validation.
        let well_typed = match without_impossible_values(&model, history) {
            Some(events) => {
                Loaded::new(Recording { events, ..Recording::default() })
                    .with_context(|| self.no_history(&model))
                    .usage()?
                    .history
            }
            None => history,
        };
        if is_built_in && (test.is_none() || self.model.is_some()) {
            self.at_line(
                loaded,
                &model,
                growler_checker::accounting::understand(&model, well_typed).map_err(Into::into),
            )?;
        }
        let assessment = objectives::assess(&self.slo, loaded, run).usage()?;
        loaded.recording.verify().map_err(anyhow::Error::msg).environment()?;
        let untimed_promise = is_untimed.then(|| promise.to_owned());
        let checks = Checks { plan, history, long: loaded.long(), file: self.history.clone(), memory: None };
        Ok(Prepared { loaded, checks, well_typed, untimed_promise, remarks, assessment })
    }

    /// Whether the history may be read as that of a set, because the options name no other model.
    fn may_be_set(&self) -> bool {
        self.model_command.is_none() && self.model.as_deref().is_none_or(|model| model == "set")
    }

    /// The checks of the user's own model: `--model-command`, or a model linked into this binary. `None` for a built-in one.
    /// Fails if the run used a model command and none is given now.
    fn custom_checks(
        &self,
        model: &str,
        test: Option<&TestFile>,
    ) -> anyhow::Result<Option<Vec<Box<dyn Check>>>> {
        if let Some(command) = &self.model_command {
            return Ok(Some(vec![Box::new(command.clone())]));
        }
        let linked = linked::model_of(model, test)?;
        if linked.is_none() && model == model_command::NAME {
            // Never execute the recorded command: the run's files may come from anybody.
            let recorded = test.and_then(|test| test.values_of("model-command").pop()).unwrap_or_default();
            anyhow::bail!(
                "the run's model is the command `{recorded}`, and growler executes nothing from a run's files; \
                 if you trust the command, pass it with --model-command"
            );
        }
        Ok(linked.map(CustomModel::checks))
    }

    /// `--allow` and `--expect`, each from the command line or else from the run.
    fn expectations(&self, run: Option<&RecordedRun>) -> Expectations {
        let recorded = run.map(RecordedRun::expectations).unwrap_or_default();
        let first = |mine: &[String], recorded| if mine.is_empty() { recorded } else { mine.to_vec() };
        Expectations {
            allow: first(&self.allow, recorded.allow),
            expect: first(&self.expect, recorded.expect),
        }
    }

    /// The name of the data model: from `--model-command` or `--model`, else the run's, else inferred from the events. If there
    /// is nothing to infer it from, the format's own model is used.
    fn model(
        &self,
        events: &[Event],
        format: Format,
        test: Option<&TestFile>,
    ) -> Result<String, CommandError> {
        if self.model_command.is_some() {
            return Ok(model_command::NAME.to_owned());
        }
        let recorded = || test.map(|test| test.model.clone()).filter(|name| !name.is_empty());
        if let Some(name) = self.model.clone().or_else(recorded) {
            return Ok(name);
        }
        let inferred = match (growler_checker::infer_model(events), format.model()) {
            (Err(InferError::Empty), Some(model)) => Ok(model),
            (inferred, _) => inferred,
        };
        Ok(inferred.with_context(|| self.history.display().to_string()).usage()?.to_owned())
    }

    fn no_history(&self, model: &str) -> String {
        format!("{} is not a valid {model} history", self.history.display())
    }

    /// Turns an error about an operation into a usage error that names the file and, if it can be found, the line.
    fn at_line(
        &self,
        loaded: Loaded,
        model: &str,
        result: Result<(), HistoryError>,
    ) -> Result<(), CommandError> {
        let Err(error) = result else { return Ok(()) };
        let how = Interpretation { format: self.format, order: self.order, ..Interpretation::default() };
        let location = growler_checker::accounting::event_of(&error).and_then(|index| {
            // This fallback loads the whole file, so it is not used for a long history.
            let in_any_format =
                || growler_results::files::locate::event(&self.history, self.format, self.order, index);
            how.locate(&self.history, index).or_else(|| loaded.long().is_none().then(in_any_format)?)
        });
        let context = location.map_or_else(
            || self.no_history(model),
            |location| format!("{location}: not a valid {model} history"),
        );
        Err(error).context(context).usage()
    }

    /// Runs the checks, and adds remarks and advice to their result. Returns a usage error if a check is unknown because the
    /// history is malformed.
    fn check(
        &self,
        Prepared { loaded, checks, well_typed, untimed_promise, remarks, assessment }: Prepared,
        run: Option<&RecordedRun>,
        memory: &'static MemoryLimit,
    ) -> Result<Checked, CommandError> {
        let model: &'static str = checks.plan.model.clone().leak();
        let mut evaluation = self.run_checks(checks, memory)?;
        evaluation.remarks.splice(..0, remarks);
        // A malformed history makes a check unknown. In a file, that is a usage error.
        if evaluation.reports.values().any(|report| report.valid == Validity::Unknown)
            && !ModelKind::of(model).is_custom()
            && loaded.long().is_none()
            && let Ok(valid) = memory.run(move || growler_checker::validate(model, well_typed))
        {
            self.at_line(loaded, model, valid)?;
        }
        if self.initial.is_none() && run.is_none() && evaluation.validity() == Validity::Invalid {
            evaluation.remarks.extend(memory.run(move || initial::advice(model, loaded)).ok().flatten());
        }
        if let Some((promise, isolation)) = untimed_promise.zip(evaluation.reports.get_mut("isolation")) {
            completions::restate(isolation, &promise);
            evaluation.promise = promise;
            evaluation.remarks.push(Note::remark(completions::NOTE));
        }
        Ok(Checked {
            occurrences: run.map(|run| run.occurrences(&evaluation, loaded.operations())).unwrap_or_default(),
            outcomes: loaded.recording.outcomes.clone(),
            evaluation,
            assessment,
            expectations: self.expectations(run),
            ..Checked::default()
        })
    }

    /// Runs the checks, and prints progress for slow ones. Those unfinished at `--check-time` or the memory limit are unknown.
    fn run_checks(&self, checks: Checks, memory: &'static MemoryLimit) -> Result<Evaluation, CommandError> {
        let time = self.check_time;
        let over = async {
            tokio::select! {
                () = tokio::time::sleep(time.unwrap_or_default()), if time.is_some() => LATE.to_owned(),
                reason = memory.reached() => reason,
            }
        };

        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().environment()?;
        Ok(runtime.block_on(Checks { memory: Some(memory), ..checks }.run(over, say)))
    }
}
