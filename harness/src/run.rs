//! One test run, from a spec to a verdict.
//!
//! ```text
//! set-up → warm-up → main (nemesis) → heal → recovery → final reads → tear-down → check → report
//! ```
//!
//! Data flows one way: generator → worker → client → system under test → recorder → `history.jsonl` → checks → verdict.
//! Faults take a parallel path: plan → nemesis → evidence → `plan.json`. Only completions (to the generator) and the
//! stop signal flow back.
//!
//! [`phases`] runs the phases under load, `set_up` does the set-up and the tear-down, and [`control`] ends a phase early.
//! Whatever happens in a phase, the run reaches the tear-down: faults are healed, processes are stopped, and the history is kept.
//! Events of the nodes go into the [`NodeLog`], and failures into the run's reasons. All of it becomes one [`record`]. Then
//! [`mod@end`] reads the history back from its file, so that the checks see exactly what was stored.
//!
//! A run may have [`companions`]: further workloads, each of which is a run of its own that shares the first one's system and faults.
//!
//! A *watch* (`growler watch`) is a series of runs against a system that stays up. Each of them is called a *window*.
//!
//! Running out of file descriptors or disk space is an `environment` verdict, never a finding. Growler raises its open-file limit
//! as far as the system allows, and rejects a run that could need more. A run continues if stdout or stderr is closed.

mod companions;
mod control;
mod custom;
mod descriptors;
mod driver;
mod dry_run;
mod end;
mod fail_fast;
mod faults;
mod health;
mod load;
mod phases;
mod placement;
mod power_losses;
mod progress;
mod reach;
mod record;
pub(crate) mod recording;
mod recovery;
mod set_up;
mod shape;
mod window;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use driver::try_client;
pub(crate) use dry_run::{
    Allowance, CAP_FLAGS, Need, hourly_outlook, minutes_of_load, on_aws, outlook, outlook_of_all,
    sampled_share, shortfall, size_warnings, watch_permissions,
};
pub(crate) use end::Finished;
use growler_checker::finding::Note;
use growler_clock::Heartbeat;
use growler_nemesis::scenario::scheduler::ScenarioReport;
use growler_plan::Plan;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::files::run::RunFolder;
use growler_results::files::test_file::{Phase, TestFile};
use growler_results::history::Recorder;
use growler_results::text::visible::without_secrets;
use growler_results::verdict::{Companion, Reason, Verdict};
pub(crate) use health::{Access, Listener, Outage, Scope};
pub use load::{Counters, Load, Mode};
use recording::description;
pub(crate) use recording::description::{BUILD, arguments, storable, versions};
pub(crate) use recording::marks::{Mark, Part, connect, tell};
pub(crate) use window::{Session, Unchecked, check_window};

use self::driver::{CapReached, Criteria, Tenancy};
use self::fail_fast::Alarm;
use self::progress::Progress;
use self::recording::exchanges::ExchangeRecorder;
use self::recording::node_log::NodeLog;
use crate::checking::Pace;
use crate::clock::RunClock;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::mechanism::Mechanism;
use crate::spec::TestSpec;
use crate::status_file::{self, Record};
use crate::target::{Connector, Fallback, enter_namespaces};

/// A wait for tables, streams or indexes gets a note in the report if it takes at least this long.
const NOTABLE_WAIT: Duration = Duration::from_secs(5);

/// The state of a run, from the creation of its directory until its history is checked.
struct Run {
    spec: TestSpec,
    /// The AWS settings; none with an external client.
    connector: Option<Arc<Connector>>,
    folder: RunFolder,
    clock: RunClock,
    recorder: Recorder,
    exchanges: ExchangeRecorder,
    interrupt: Interrupt,
    progress: Progress,
    /// The run's description, which also collects its notes.
    test: TestFile,
    /// What went wrong besides findings.
    reasons: Vec<Reason>,
    course: Course,
    node_log: NodeLog,
    /// Supplies the workload's checks and required functions. `None` until the workload's set-up has been attempted.
    driver: Option<Arc<dyn Criteria>>,
    /// The programs of the custom workload, once they have started.
    custom: Option<Arc<custom::Custom>>,
    /// In a watch: this window's number, and the state that all windows share.
    window: Option<(u64, Arc<Tenancy>)>,
    /// The runs of the other workloads, once these are set up.
    companions: Vec<Run>,
}

/// What the runs of several workloads share.
struct Surroundings {
    connector: Option<Arc<Connector>>,
    clock: RunClock,
    interrupt: Interrupt,
    progress: Progress,
    node_log: NodeLog,
}

/// How the run's load and its faults went.
#[derive(Debug, Default)]
struct Course {
    /// The faults that could not be healed, each with the command that heals it.
    unhealed: Vec<String>,
    /// When all nodes were first down at once.
    first_full_restart_ns: Option<u64>,
    /// The name of the phase in which the user interrupted the run.
    interrupted: Option<String>,
    /// The violation that the online monitor found.
    alarm: Option<Alarm>,
    /// Whether replicas may lag for a reason that is no fault of the system's, so that only strong final reads can be trusted.
    trusts_only_strong_reads: bool,
    /// Whether the failure of a node ended the load.
    has_lost_node: bool,
    crash_watch: phases::CrashWatch,
    /// The spending cap, such as `--max-requests`, that ended the load.
    cap: Option<CapReached>,
    /// The requests, write units and read units that the caps counted.
    spent: [u64; 3],
    /// What the nemesis did.
    plan: Option<Plan>,
    scenarios: ScenarioReport,
    /// The intervals in which the workers sent only writes, in nanoseconds since the start of the run.
    long_lags: Vec<std::ops::Range<u64>>,
}

/// Plans the faults of a spec for a main phase that begins at time zero. Returns a usage error if they cannot be planned,
/// or if its Compose stack cannot be copied.
pub(crate) fn check(spec: &TestSpec) -> Result<Plan, CommandError> {
    spec.target.cluster().map_or(Ok(()), crate::target::check_stack).usage()?;
    // Faults that do not fit the run's length are a usage error, which is reported before anything starts.
    faults::plan(spec, 0).usage()
}

/// Whether the online monitor of `--fail-fast` can detect every kind of violation that this test checks for.
pub(crate) fn can_monitor_all(spec: &TestSpec) -> bool {
    fail_fast::limit(spec).is_none()
}

/// Installs the panic hook and the TLS provider, and raises the open-file limit, for the whole process. It may be called again.
pub(crate) fn prepare_process() {
    crate::panics::watch();
    descriptors::raise();
    // This fails only if a provider is already installed, and any provider will do.
    let _ = rustls::crypto::ring::default_provider().install_default();
}

/// Checks that the faults can be planned and that the machine has enough file descriptors and memory. It may fork, so no thread
/// or child may have started.
pub(crate) fn prepare(spec: &mut TestSpec) -> Result<Fallback, CommandError> {
    let plan = check(spec)?;
    descriptors::check(spec, &plan).environment()?;
    faults::check_memory(spec, &plan).environment()?;

    let fallback = Fallback::prepare(spec.has_optional_disks(), &spec.mechanisms());
    Ok(fallback.inspect_err(|why| spec.leave_out(Mechanism::Disks, why)).unwrap_or_default())
}

/// Runs one test. Returns an error only if the run could not begin: later failures are part of its verdict.
pub(crate) fn run_test(mut spec: TestSpec) -> Result<Finished, CommandError> {
    let mut fallback = prepare(&mut spec)?;
    enter_namespaces(&spec.mechanisms()).inspect_err(|e| fallback.take(&format!("{e:#}"))).environment()?;
    let panics = crate::panics::Panics::current();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime
        .enable_all()
        .on_thread_start(move || {
            panics.adopt_thread();
            crate::memory::never_stop_this_thread();
        })
        .build()
        .environment()?;
    let ended: Result<_, CommandError> = runtime.block_on(async {
        let mut access = spec.target.access().cloned().unwrap_or_default();
        access.regions = spec.target.regions();
        let connector = match spec.client {
            Some(_) => None,
            None => Some(Arc::new(Connector::new(&access).await.usage()?)),
        };
        let interrupt = match spec.linked() {
            Some(linked) if !linked.is_command() => Interrupt::default(),
            _ => Interrupt::install().environment()?,
        };
        Ok(Run::begin(spec, connector, interrupt, Progress::new())?.finish(fallback.is_possible()).await)
    });
    // Do not wait for tasks that still await a response: the verdict is already written.
    runtime.shutdown_background();
    ended?.inspect_err(|error| fallback.take(error)).map_err(anyhow::Error::msg).environment()
}

impl Run {
    /// Creates the run's directory and history file, starts its clock, and announces the run in the status file and the progress
    /// output.
    fn begin(
        spec: TestSpec,
        connector: Option<Arc<Connector>>,
        interrupt: Interrupt,
        progress: Progress,
    ) -> Result<Self, CommandError> {
        let started = jiff::Timestamp::now();
        let clock = RunClock::start();
        let folder = RunFolder::create(&spec.out, &spec.name(), started).environment()?;
        let relative = folder.path().strip_prefix(&spec.out).unwrap_or(folder.path());
        let reported = status_file::append(&Record::Run(relative.to_owned()));
        reported.map_err(|e| anyhow::anyhow!("cannot write the status file: {e}")).environment()?;
        let node_log = NodeLog::new(folder.path());
        let test = description::test_file(&spec, started);
        let mut run =
            Self::new(spec, test, folder, Surroundings { connector, clock, interrupt, progress, node_log })
                .environment()?;

        let Self { spec, folder, progress, test, reasons, .. } = &mut run;
        let kept = spec.target.cluster().map_or(Ok(()), |file| folder.write_cluster(&file.redacted_copy()));
        reasons.extend(kept.err().map(|e| Reason::environment(e.to_string())));
        progress.say(&format!("run {}, seed {}", folder.path().display(), spec.seeds.root()));
        test.notes
            .extend(spec.faults.warnings.iter().cloned().chain(folder.latest_elsewhere()).map(Note::remark));
        for unseen in spec.unseen_bugs(&[]) {
            progress.say(&unseen);
        }
        Ok(run)
    }

    /// Creates the history file in `folder`, which must exist.
    fn new(spec: TestSpec, test: TestFile, folder: RunFolder, shared: Surroundings) -> anyhow::Result<Self> {
        let Surroundings { connector, clock, interrupt, progress, node_log } = shared;
        Ok(Self {
            recorder: Recorder::create(&folder.history(), move || clock.now_ns())?,
            exchanges: ExchangeRecorder::create(folder.path(), clock),
            spec,
            connector,
            node_log,
            folder,
            clock,
            interrupt,
            progress,
            test,
            reasons: Vec::new(),
            course: Course::default(),
            driver: None,
            custom: None,
            window: None,
            companions: Vec::new(),
        })
    }

    /// Runs all phases, then checks the history and writes the report. If the run `may_fall_back` and fails before its load,
    /// it instead removes its directory, and returns that failure.
    async fn finish(mut self, may_fall_back: bool) -> Result<Finished, String> {
        self.write_test();
        match Heartbeat::start() {
            Ok(_heartbeat) => self.with_system().await,
            Err(e) => self.reasons.push(Reason::environment(format!("cannot start a thread: {e}"))),
        }
        self.close_files();
        if let Some(error) = self.failure_before_load().filter(|_| may_fall_back) {
            self.progress.finish();
            let _ = std::fs::remove_dir_all(self.folder.path());
            return Err(error);
        }
        let record = self.take_record();
        let pace = self.shared_pace(&record);
        let companions = self.finish_companions(&record, pace).await;
        Ok(self.check_and_report(record, companions, pace).await)
    }

    async fn check_and_report(
        self,
        record: record::Record,
        companions: Vec<Companion>,
        shared_pace: Option<Pace>,
    ) -> Finished {
        let context = end::Context {
            exchanges: self.exchanges(),
            checks: self.driver.map(|driver| Box::new(move |promise: &str| driver.checks(promise)) as _),
            spec: self.spec,
            interrupt: self.interrupt,
            progress: self.progress,
            custom: self.custom,
            companions,
            shared_pace,
        };
        end::finish(context, self.folder, record).await
    }

    fn failure_before_load(&self) -> Option<String> {
        let is_before_load =
            PhaseKind::WarmUp.find(&self.test.timings).is_none() && !self.interrupt.requested();
        let failure = self.reasons.iter().find(|reason| reason.verdict == Verdict::Environment);
        failure.filter(|_| is_before_load).map(|reason| without_secrets(&reason.text))
    }

    /// The log of requests and responses, with the secrets to redact from it. `None` with an external client.
    fn exchanges(&self) -> Option<end::Exchanges> {
        let secrets = self.connector.as_ref()?.credentials.secrets();
        Some(end::Exchanges { log: Arc::clone(&self.exchanges.log), secrets })
    }

    /// Writes `self.test` to `test.json`. A failure is noted as an environment error.
    fn write_test(&mut self) {
        if let Err(e) = self.folder.write_json(&self.folder.test_json(), &self.test) {
            self.reasons.push(Reason::environment(e.to_string()));
        }
    }

    /// Prints that a phase begins, and returns the current time for `end_phase`, in nanoseconds since the start of the run.
    fn begin_phase(&self, phase: PhaseKind, detail: &str) -> u64 {
        self.progress.phase(phase.name(), detail);
        self.clock.now_ns()
    }

    /// Records the times of a phase that has ended, and whether the user interrupted the run during it.
    fn end_phase(&mut self, phase: PhaseKind, start_ns: u64) {
        let name = phase.name();
        let end_ns = self.clock.now_ns();
        if self.interrupt.requested() && self.course.interrupted.is_none() {
            self.course.interrupted = Some(name.to_owned());
        }
        self.test.timings.phases.push(Phase { name: name.to_owned(), start_ns, end_ns });
    }
}
