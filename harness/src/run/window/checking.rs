//! Checks a window in a child process, which ends it like any run.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`). Its *record* is what it leaves besides its history.
//! The *exchange log* holds its raw requests and responses.
//!
//! The child is this program with the watch's own arguments, so it resolves the same spec. The window's record comes on its
//! standard input, and the results go to its standard output, so that a full disk loses neither. The exchange log and the
//! credentials stay in the parent.

use std::path::Path;
use std::process::{Output, Stdio};

use anyhow::Context;
use growler_checker::history::History;
use growler_checker::promise::checks_on_terms;
use growler_results::files::exchanges;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::files::run::RunFolder;
use growler_results::history::read_history;
use growler_results::verdict::{Reason, Results, Verdict};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::checking::terms;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::run::progress::Progress;
use crate::run::record::Record;
use crate::run::{Run, end};
use crate::spec::{Seeds, TestSpec};
use crate::terminal::warn;

pub(crate) struct Unchecked {
    pub(crate) folder: RunFolder,
    /// The requests, write units and read units that the window spent. They are counted only if there are caps.
    pub(crate) spent: [u64; 3],
    /// Whether its set-up succeeded.
    pub(crate) had_load: bool,
    pub(crate) had_outage: bool,
    /// Whether a spending cap ended its load.
    pub(crate) was_capped: bool,
    /// Whether one of its files could not be written.
    pub(crate) lacks_files: bool,
    /// Whether the online monitor found a violation.
    pub(crate) had_alarm: bool,
    /// The faults that are still active, each with the command that heals it.
    pub(crate) unhealed: Vec<String>,
    /// Why no further window can be trusted.
    pub(crate) fatal: Option<String>,
    record: Record,
    exchanges: Option<end::Exchanges>,
}

impl Unchecked {
    /// Closes the window's files, writes its `test.json`, and keeps what is needed to check it.
    pub(super) fn of(mut run: Run, had_outage: bool) -> Self {
        let has_closed = run.close_files();
        let mut record = run.take_record();
        let unwritten = run.folder.write_json(&run.folder.test_json(), &record.test).err();
        record.end.reasons.extend(unwritten.as_ref().map(|error| Reason::environment(error.to_string())));

        let crash = record.end.crashed.first().map(|crash| format!("node {} has crashed", crash.node));
        let defect = record.end.reasons.iter().find(|reason| reason.verdict == Verdict::Internal);
        Self {
            exchanges: run.exchanges(),
            folder: run.folder,
            spent: run.course.spent,
            had_load: PhaseKind::Main.find(&record.test.timings).is_some(),
            had_outage,
            was_capped: run.course.cap.is_some(),
            lacks_files: !has_closed || unwritten.is_some(),
            had_alarm: record.load.alarm.is_some(),
            unhealed: run.course.unhealed,
            fatal: crash.or_else(|| Some(defect?.text.clone())),
            record,
        }
    }

    /// Checks the window and writes its report, in a child process. If there are anomalies, it then saves their requests and
    /// responses. Dropping the future kills the child.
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
            // If the child exits before reading this, its exit status is reported below.
            let _ = input.write_all(&serde_json::to_vec(&self.record)?).await;
        }
        let Output { status, stdout, .. } = child.wait_with_output().await?;
        let results = serde_json::from_slice::<Results>(&stdout).ok();
        let results = results.with_context(|| format!("the check ended without a verdict ({status})"))?;
        if results.findings.is_empty() {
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

    /// Writes the requests and responses behind the anomalies in `results` to the window's directory, and rewrites its report.
    fn keep_exchanges(&self, results: &Results) -> anyhow::Result<()> {
        let Some(end::Exchanges { log, secrets }) = &self.exchanges else { return Ok(()) };
        let events = read_history(&self.folder.history())?.events;
        let history = History::new(&events)?;
        let file = exchanges::collect(log, results, history.operations(), &self.record.test.nodes, secrets);
        let Some(file) = file else { return Ok(()) };
        self.folder.write_json(&self.folder.exchanges_json(), &file)?;
        growler_results::views::render::show(&self.folder, &history, None)
            .into_iter()
            .next()
            .map_or(Ok(()), |e| Err(e.into()))
    }
}

/// The child's part: reads the record from standard input, checks the window in `folder`, writes its verdict and report there,
/// and prints the results as JSON.
pub(crate) fn check_window(mut spec: TestSpec, folder: &Path) -> Result<Verdict, CommandError> {
    let input = std::io::read_to_string(std::io::stdin()).context("cannot read standard input").usage()?;
    let record: Record =
        serde_json::from_slice(input.as_bytes()).context("--check-window is for a watch itself").usage()?;
    let folder = RunFolder::open(folder).environment()?;
    spec.seeds = Seeds::new(record.test.seed);

    let model = spec.workload.model;
    let terms = terms(&spec);
    let checks: end::CheckFactory = Box::new(move |promise| {
        checks_on_terms(model, promise, &terms).expect("the spec has a promise of its workload")
    });

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .on_thread_start(crate::memory::never_stop_this_thread)
        .build()
        .environment()?;
    let verdict = runtime.block_on(async {
        let context = end::Context {
            spec,
            interrupt: Interrupt::install().environment()?,
            progress: Progress::silent(),
            checks: Some(checks),
            custom: None,
            companions: Vec::new(),
            shared_pace: None,
            exchanges: None,
        };
        let results = end::finish(context, folder, record).await.results;
        // A failed write means that the watch has ended, and no longer needs the results.
        let _ = serde_json::to_writer(std::io::stdout().lock(), &results);
        Ok(results.verdict)
    });
    runtime.shutdown_background();
    verdict
}
