//! One run of the application: a new store and proxy, the set-up, and then the command.

use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, anyhow};
use growler_clock::{Heartbeat, Moment};
use growler_results::files::app::{CommandResult, reported_tests};
use growler_workloads::deviation::{DeviationProxy, Policy, Precedent};
use nix::sys::signal::Signal;
use tokio::process::Command;
use tokio::runtime::{Builder, Runtime};
use tokio::time::sleep;

use super::backend::{Backend, start_store, store_settings};
use super::diagnosis::{Diagnosis, last_lines, plain, test_report};
use super::environment::Environment;
use super::process::Processes;
use super::redaction::{Secrets, redact_run};
use super::run::Run;
use super::test_report::TestReport;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;

/// How often a running command's limits are checked.
const POLL: Duration = Duration::from_millis(100);

/// The user's program.
#[derive(Debug, Clone)]
pub(crate) struct Application {
    /// It is not empty.
    pub(crate) command: Vec<String>,
    pub(crate) set_up: Option<String>,
    pub(crate) port: Option<u16>,
    pub(crate) junit: Option<PathBuf>,
}

impl Application {
    /// Checks that the program exists, unless the set-up may build it.
    fn check(&self) -> anyhow::Result<()> {
        let program = self.command.first().context("no command was given")?;
        // Without a `PATH`, the system searches its own default.
        let is_found = which::which(program) != Err(which::Error::CannotFindBinaryPath);
        let hint =
            if program.contains([' ', '=']) { "; for a line of shell, use `-- sh -c LINE`" } else { "" };
        anyhow::ensure!(
            is_found || self.set_up.is_some(),
            "`{program}` is not a program that can be run{hint}"
        );
        Ok(())
    }
}

/// Why a run has no result, and no other can follow. It has the output, if a command had started.
#[derive(Debug)]
pub(super) enum Stop {
    Time(Option<Box<CommandResult>>),
    Interrupted,
    Failed(String, Option<Box<CommandResult>>),
}

/// How a process ended.
enum Ending {
    Exited(ExitStatus),
    Hung(Duration),
    OutOfTime,
    Interrupted,
}

pub(super) struct Runner<'a> {
    application: &'a Application,
    /// Whether the command has growler's terminal.
    is_attached: bool,
    runtime: Runtime,
    /// Keeps time in which growler did not run from counting as a hang.
    _heartbeat: Heartbeat,
    interrupt: Interrupt,
    environment: Environment,
    diagnosis: Diagnosis,
    /// Why a JUnit report could not be read, the first time.
    pub(super) junit_problem: Option<String>,
    /// Whether the names of suites differ between runs, and so are left out.
    pub(super) ignores_suites: bool,
    pub(super) secrets: Secrets,
    /// The end of `--time`.
    pub(super) deadline: Option<Instant>,
    /// How long the command may go on after its last deviation, which an SDK may have waited to retry.
    pub(super) timeout: Option<Duration>,
    pub(super) precedent: Precedent,
    pub(super) runs: u32,
    pub(super) notes: Vec<String>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(application: &'a Application, is_attached: bool) -> Result<Self, CommandError> {
        application.check().usage()?;
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().environment()?;
        let install = if is_attached { Interrupt::leave_ctrl_c_to_children } else { Interrupt::install };
        let interrupt = runtime.block_on(async { install() }).environment()?;
        let secrets = Secrets::of_commands(application.set_up.as_deref(), &application.command);
        let environment = Environment::of_user();
        Ok(Self {
            application,
            is_attached,
            runtime,
            _heartbeat: Heartbeat::start().environment()?,
            interrupt,
            secrets,
            deadline: None,
            timeout: None,
            precedent: Precedent::default(),
            runs: 0,
            notes: environment.notes(),
            environment,
            diagnosis: Diagnosis::default(),
            junit_problem: None,
            ignores_suites: false,
        })
    }

    pub(super) fn run(&mut self, policy: Policy) -> Result<Run, Stop> {
        if self.interrupt.requested() {
            return Err(Stop::Interrupted);
        }
        if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Err(Stop::Time(None));
        }
        let since = SystemTime::now();
        let served = self.runtime.block_on(self.serve(policy));
        let mut run =
            served.map_err(|error| Stop::Failed(self.secrets.redact(&format!("{error:#}")), None))??;
        self.runs += 1;

        match self.read_report(&run, since) {
            Ok(report) if self.ignores_suites => run.report = report.without_suites(),
            Ok(report) => run.report = report,
            Err(why) => {
                self.junit_problem.get_or_insert(format!("--junit: in run {}, {why}", self.runs));
            }
        }
        self.diagnosis.explain(&mut run.result, &run.output, &run.report, &self.secrets);
        redact_run(&mut run, &self.secrets);
        Ok(run)
    }

    /// The report of a run that began at `since`.
    fn read_report(&self, run: &Run, since: SystemTime) -> Result<TestReport, String> {
        let Some(path) = self.application.junit.as_deref().filter(|_| run.result.exit_code.is_some()) else {
            return Ok(TestReport::default());
        };

        let may_have_crashed = run.has_failed() && !run.journal.applied.is_empty();
        match reported_tests(path, since).map_err(|why| self.secrets.redact(&why))? {
            Some(tests) => Ok(test_report(&tests, run.has_failed(), &self.secrets)),
            None if may_have_crashed => Ok(TestReport::default()),
            None => Err(format!("the command did not write {}", path.display())),
        }
    }

    async fn serve(&self, policy: Policy) -> anyhow::Result<Result<Run, Stop>> {
        let is_clean = matches!(policy, Policy::Observe(_));
        let store = start_store(store_settings(&policy)).await?;
        let port = self.application.port.unwrap_or(0);
        let backend = Backend::start(&store, policy, port, self.precedent.clone()).await?;
        let processes = Processes::new(self.is_attached).context("cannot start a process")?;
        let executed = self.execute(&processes, &backend.proxy).await;
        let output = processes.stop().await;
        let journal = backend.stop().await;
        let crash = store.cluster.processes.unexpected_exits().first().map(|exit| exit.status.to_string());
        store.shut_down().await;
        if let Some(why) = crash.or_else(|| journal.failure.clone()) {
            return Err(anyhow!("the bundled store failed: {why}"));
        }
        let (ending, took) = executed?;
        let rejections = journal.rejections.iter().filter(|_| is_clean || took.is_none());
        let rejections: Vec<_> = rejections.map(|rejection| plain(rejection, &self.secrets)).collect();
        let result = |exit_code, ending| CommandResult {
            exit_code,
            ending,
            rejections: if exit_code == Some(0) { Vec::new() } else { rejections.clone() },
            output: last_lines(&output, &self.secrets),
            ..CommandResult::default()
        };
        let result = match ending {
            Ending::Interrupted => return Ok(Err(Stop::Interrupted)),
            Ending::OutOfTime => {
                return Ok(Err(Stop::Time(Some(result(None, "was stopped".to_owned()).into()))));
            }
            Ending::Hung(limit) => result(None, format!("did not end within {limit:.1?}")),
            Ending::Exited(status) => result(status.code(), describe(status)),
        };
        Ok(match took {
            Some(took) => Ok(Run { result, output, journal, report: TestReport::default(), took }),
            None => Err(Stop::Failed(format!("the set-up {}", result.ending), Some(result.into()))),
        })
    }

    /// Runs the set-up and the command. The time is the command's; none if the set-up did not succeed.
    async fn execute(
        &self,
        processes: &Processes,
        proxy: &DeviationProxy,
    ) -> anyhow::Result<(Ending, Option<Duration>)> {
        if let Some(script) = &self.application.set_up {
            let ending = self.wait_for(&["/bin/sh", "-c", script], processes, proxy, None).await?;
            if !matches!(ending, Ending::Exited(status) if status.success()) {
                return Ok((ending, None));
            }
        }
        proxy.begin();
        let (began, words) =
            (Instant::now(), Vec::from_iter(self.application.command.iter().map(String::as_str)));
        Ok((self.wait_for(&words, processes, proxy, self.timeout).await?, Some(began.elapsed())))
    }

    async fn wait_for(
        &self,
        words: &[&str],
        processes: &Processes,
        proxy: &DeviationProxy,
        timeout: Option<Duration>,
    ) -> anyhow::Result<Ending> {
        let mut command = Command::new(words[0]);
        self.environment.point_at(proxy.address, command.args(&words[1..]));
        let mut child = processes.spawn(command).with_context(|| format!("cannot start `{}`", words[0]))?;
        let (mut delays, mut last_deviation) = (0, Moment::now());
        loop {
            tokio::select! {
                biased;
                () = self.interrupt.wait() => return Ok(Ending::Interrupted),
                status = child.wait() => {
                    let status = status?;
                    let is_ctrl_c = self.is_attached && (status.signal() == Some(Signal::SIGINT as i32) || status.code() == Some(130));
                    return Ok(if is_ctrl_c { Ending::Interrupted } else { Ending::Exited(status) });
                }
                () = sleep(POLL) => {}
            }
            if proxy.delays() > delays {
                (delays, last_deviation) = (proxy.delays(), Moment::now());
            }
            if let Some(limit) = timeout.filter(|&limit| last_deviation.elapsed() > limit) {
                return Ok(Ending::Hung(limit));
            }
            if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Ok(Ending::OutOfTime);
            }
        }
    }
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal().and_then(|number| Signal::try_from(number).ok())) {
        (Some(code), _) => format!("exited with {code}"),
        (None, Some(signal)) => format!("was killed by {signal}"),
        (None, None) => "was killed".to_owned(),
    }
}
