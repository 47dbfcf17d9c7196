//! Checks a window in a child process, which ends it like any run.
//!
//! The child is this program with the watch's own arguments, so it resolves the same spec. What else happened in the
//! window comes on its standard input, and the results go to its standard output, so that a full disk loses neither. The exchange log and the credentials stay in the parent.

use std::path::Path;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use growler_checker::history::History;
use growler_checker::promise::{Terms, checks_on_terms};
use growler_checker::verdict::Check;
use growler_results::exchanges::{self, ExchangeLog};
use growler_results::history::{Recorder, read_history};
use growler_results::internal::PhaseKind;
use growler_results::run::RunFolder;
use growler_results::test_file::TestFile;
use growler_results::verdict::{Results, Verdict};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::clock::RunClock;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::judge::terms;
use crate::run::driver::{CapReached, Criteria};
use crate::run::progress::Progress;
use crate::run::recording::exchanges::ExchangeRecorder;
use crate::run::{Notes, Run, end};
use crate::spec::{Seeds, TestSpec};
use crate::terminal::warn;

/// What the child needs besides the window's files.
#[derive(Serialize, Deserialize)]
struct Handover {
    test: TestFile,
    notes: Notes,
    cap: Option<(String, u64)>,
    /// Why the window was interrupted, unless the user did it.
    halted: Option<String>,
    elapsed: Duration,
    /// The rate and the length of the load, which hourly caps can change.
    pace: (Option<f64>, Duration),
    faults: Vec<String>,
    functions: Vec<String>,
    races: bool,
}

pub(crate) struct Unchecked {
    pub(crate) folder: RunFolder,
    /// Requests, write units and read units, as far as caps made the client count them.
    pub(crate) spent: [u64; 3],
    /// Whether its set-up succeeded.
    pub(crate) had_load: bool,
    pub(crate) had_outage: bool,
    /// Whether a cap ended its load.
    pub(crate) was_capped: bool,
    /// Whether one of its files could not be written.
    pub(crate) lacks_files: bool,
    /// Whether the online monitor found a violation.
    pub(crate) had_alarm: bool,
    /// The faults that are still active, each with the command that heals it.
    pub(crate) unhealed: Vec<String>,
    /// Why no further window can be trusted.
    pub(crate) fatal: Option<String>,
    handover: Handover,
    exchanges: Arc<ExchangeLog>,
    nodes: Vec<String>,
    secrets: Vec<String>,
}

impl Unchecked {
    /// Closes the window's files.
    pub(super) fn of(mut run: Run, had_outage: bool) -> Self {
        let earlier = run.notes.environment.len();
        run.notes.environment.extend(run.recorder.finish().err().map(|e| e.to_string()));
        if let Some(plan) = run.notes.plan.take() {
            let written = run.folder.write_json(&run.folder.plan_json(), &plan);
            run.notes.environment.extend(written.err().map(|e| e.to_string()));
        }
        run.write_test();
        let lacks_files = run.notes.environment.len() > earlier;
        run.notes.internal.extend(crate::panics::seen());
        let Run { spec, folder, mut notes, driver, test, .. } = run;
        notes.environment.dedup();
        let crash = notes.crashes.first().map(|crash| format!("node {} has crashed", crash.node));
        let functions = driver.iter().flat_map(|driver| driver.functions()).map(str::to_owned).collect();
        Self {
            folder,
            spent: notes.spent,
            had_load: PhaseKind::Main.find(&test.timings).is_some(),
            had_outage,
            was_capped: notes.cap.is_some(),
            lacks_files,
            had_alarm: notes.alarm.is_some(),
            unhealed: notes.unhealed.clone(),
            fatal: crash.or_else(|| notes.internal.first().cloned()),
            exchanges: run.exchanges.log,
            nodes: test.nodes.clone(),
            secrets: run.connector.map(|connector| connector.credentials.secrets()).unwrap_or_default(),
            handover: Handover {
                cap: notes.cap.map(|cap| (cap.what.to_owned(), cap.limit)),
                halted: run.interrupt.why().map(str::to_owned),
                elapsed: run.clock.elapsed(),
                pace: (spec.load.rate, spec.load.time),
                faults: spec.faults.kinds,
                functions,
                races: driver.is_some_and(|driver| driver.races()),
                notes,
                test,
            },
        }
    }

    /// Has a child check the window and write its report. Dropping the future kills the child.
    pub(crate) async fn check(self) -> anyhow::Result<Results> {
        let program = crate::platform::own_executable().context("growler cannot find its own executable")?;
        let mut command = Command::new(program);
        command
            .arg0("growler")
            .args(std::env::args_os().skip(1))
            .arg("--check-window")
            .arg(self.folder.path());
        // In a group of its own, so that Ctrl-C does not reach it.
        command.process_group(0).kill_on_drop(true).env_remove("GITHUB_STEP_SUMMARY");
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().context("cannot start the check")?;
        if let Some(mut input) = child.stdin.take() {
            // A child that ends early says why.
            let _ = input.write_all(&serde_json::to_vec(&self.handover)?).await;
        }
        let Output { status, stdout, .. } = child.wait_with_output().await?;
        let results = serde_json::from_slice::<Results>(&stdout).ok();
        let results = results.with_context(|| format!("the check ended without a verdict ({status})"))?;
        if results.checks.values().all(|check| check.anomalies.is_empty()) {
            return Ok(results);
        }
        Ok(tokio::task::spawn_blocking(move || {
            if let Err(e) = self.keep_exchanges(&results) {
                warn(&format!("warning: the exchanges of {} are lost: {e:#}", self.folder.path().display()));
            }
            results
        })
        .await?)
    }

    /// Adds the requests and responses of the findings to the directory, and to its report.
    fn keep_exchanges(&self, results: &Results) -> anyhow::Result<()> {
        let events = read_history(&self.folder.history())?.events;
        let history = History::new(&events)?;
        let file =
            exchanges::collect(&self.exchanges, results, history.operations(), &self.nodes, &self.secrets);
        let Some(file) = file else { return Ok(()) };
        self.folder.write_json(&self.folder.exchanges_json(), &file)?;
        growler_results::show(&self.folder, &history, None)
            .into_iter()
            .next()
            .map_or(Ok(()), |e| Err(e.into()))
    }
}

/// The criteria of a workload that ran in another process.
struct Recorded {
    model: &'static str,
    terms: Terms,
    functions: Vec<String>,
    races: bool,
}

impl Criteria for Recorded {
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        checks_on_terms(self.model, promise, &self.terms).expect("the spec has a promise of its workload")
    }

    fn functions(&self) -> Vec<&str> {
        self.functions.iter().map(String::as_str).collect()
    }

    fn races(&self) -> bool {
        self.races
    }
}

/// The child's part: checks the window in `folder`, and writes its verdict and report.
pub(crate) fn check_window(mut spec: TestSpec, folder: &Path) -> Result<Verdict, CommandError> {
    let input = std::io::read_to_string(std::io::stdin()).context("cannot read standard input").usage()?;
    let handover = serde_json::from_slice(input.as_bytes()).context("--check-window is for a watch itself");
    let Handover { test, mut notes, cap, halted, elapsed, pace, faults, functions, races } =
        handover.usage()?;
    notes.cap = cap.map(|(what, limit)| CapReached { what: what.leak(), limit });
    if let (Some(phase), Some(why)) = (&mut notes.interrupted, halted) {
        *phase += &format!(": {why}");
    }
    let folder = RunFolder::open(folder).environment()?;
    (spec.seeds, spec.faults.kinds) = (Seeds::new(test.seed), faults);
    (spec.load.rate, spec.load.time) = pace;
    let terms = terms(&spec.target, spec.options.bounds);
    let criteria = Recorded { model: spec.workload.model, terms, functions, races };

    // Nothing is recorded here, but the end of a run closes a recorder.
    let unused = folder.path().join(".unused");
    let recorder = Recorder::create(&unused, || 0).environment()?;
    std::fs::remove_file(unused).environment()?;
    let clock = RunClock::started(elapsed);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .on_thread_start(crate::memory::never_stop_this_thread)
        .build()
        .environment()?;
    let verdict = runtime.block_on(async {
        let run = Run {
            spec,
            connector: None,
            exchanges: ExchangeRecorder::create(folder.path(), clock),
            folder,
            clock,
            recorder,
            interrupt: Interrupt::install().environment()?,
            progress: Progress::silent(),
            test,
            notes,
            driver: Some(Arc::new(criteria)),
            custom: None,
            window: None,
        };
        let results = end::finish(run).await.results;
        // A watch that has ended needs none.
        let _ = serde_json::to_writer(std::io::stdout().lock(), &results);
        Ok(results.verdict)
    });
    runtime.shutdown_background();
    verdict
}
