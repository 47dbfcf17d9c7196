//! One external client of one node, across its restarts: the handshake, calls, and the handling of protocol violations.
//!
//! An *external client* is a program of the user's that sends the workload's operations. A *call* is one request to that program.
//! The *launcher* holds what all clients of a run share, such as their time limits. A *linked* client is Rust code in this
//! program instead of a process.
//!
//! A `fail` whose error begins with `conflict` counts as served in the availability and latency figures.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use growler_checker::dynamodb::error_class::ClientFailure;
use growler_checker::history::Room;
use growler_results::text::redaction::known::masked_output;
use growler_workloads::descriptor::Descriptor;
use growler_workloads::external::protocol::{self, Call, NotReady, Reply};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::Instant;

use super::linked::LinkedConnection;
use super::log::Log;
use super::process::{Breach, Process};
use super::session::{Session, Sessions};
use crate::spec::UserClient;

/// The first and the longest pause before a restart. The pause doubles while the client keeps failing.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// The most characters of an invalid line that a message quotes.
const QUOTED: usize = 120;
/// The least text of an operation's two events, without their values.
const OPERATION_BYTES: usize = 140;

/// A kind of failure of the client itself, which leaves a call without a usable reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trouble {
    /// The client violated the protocol after the call was sent, so the outcome is unknown.
    Breach(Breach),
    /// A client written in Rust panicked or misused a response. The outcome is unknown too.
    Bug,
    /// No process could be started, and nothing was sent.
    NotRunning,
    /// The client speaks another protocol version or lacks a needed function, and nothing was sent.
    Incompatible,
}

impl Trouble {
    /// The error name under which the history records this trouble.
    pub(super) fn name(self) -> &'static str {
        let failure = match self {
            Self::Breach(Breach::Silence) => ClientFailure::Timeout,
            Self::Breach(Breach::Exit) => ClientFailure::Exit,
            Self::Breach(Breach::Garbage) => ClientFailure::Garbage,
            Self::Breach(Breach::UnusableResult) => ClientFailure::UnusableResult,
            Self::Bug => ClientFailure::Bug,
            Self::NotRunning => ClientFailure::NotRunning,
            Self::Incompatible => ClientFailure::Incompatible,
        };
        failure.name()
    }
}

/// A failure of a client: its kind, and its descriptions for messages.
#[derive(Debug, Clone)]
pub(super) struct ClientError {
    pub(super) trouble: Trouble,
    /// What the client did, phrased to follow "the client": `exited (…)`.
    pub(super) what: String,
    /// The same as a whole sentence, with the last lines of the client's standard error.
    pub(super) report: String,
}

/// What all clients of a run share.
pub(super) struct Launcher {
    pub(super) source: UserClient,
    pub(super) workload: &'static Descriptor,
    /// The run's unique name.
    pub(super) name: String,
    /// Each node's name, and the URL that clients get.
    pub(super) nodes: Vec<(String, String)>,
    /// The nodes that take no requests, and that clients are not told of.
    pub(super) backends: Vec<String>,
    /// The client's own timeout.
    pub(super) timeout: Duration,
    /// How long starting, `set-up` and `tear-down` may take.
    pub(super) patience: Duration,
    pub(super) logs: PathBuf,
    pub(super) clients: AtomicU64,
    /// How often each trouble occurred, with its first report.
    pub(super) troubles: Mutex<BTreeMap<Trouble, (u64, String)>>,
    pub(super) sessions: Sessions,
    /// Counts the lists and objects in the results so far, as a reader of the history will.
    pub(super) room: Mutex<Room>,
}

impl Launcher {
    /// How long a call may take: well beyond the client's own timeout, so that a partition does not restart it.
    pub(super) fn deadline(&self) -> Duration {
        self.timeout.saturating_add(self.timeout.max(Duration::from_secs(1)))
    }

    /// A note for each kind of client failure that occurred, with its count, its effect and its first report.
    pub(super) fn notes(&self) -> Vec<String> {
        let note = |(trouble, (count, first)): (&Trouble, &(u64, String))| {
            let effect = match trouble {
                Trouble::Bug | Trouble::Breach(Breach::UnusableResult) => "the request is indeterminate",
                Trouble::Breach(_) => "the request is indeterminate, and the client was killed",
                Trouble::NotRunning | Trouble::Incompatible => "the client did not start",
            };
            format!("{count} × {} ({effect}); the first time, {first}", trouble.name())
        };
        self.troubles.lock().iter().map(note).collect()
    }
}

/// A client of one node: a process, or a linked client. A process lives from
/// [`Client::start`] until it violates the protocol or a call is cancelled.
pub(super) struct Client {
    launcher: Arc<Launcher>,
    node: usize,
    /// The timeout that it is told.
    timeout: Duration,
    log: Arc<Log>,
    process: Option<Process>,
    linked: Option<LinkedConnection>,
    /// The functions that its `ready` message listed.
    functions: Vec<String>,
    last_id: u64,
    /// The session of its last call.
    pub(super) session: Session,
    back_off: Duration,
    /// The end of the back-off, before which no process is started.
    pub(super) rests_until: Instant,
}

impl Client {
    pub(super) fn new(launcher: &Arc<Launcher>, node: usize) -> Self {
        let number = launcher.clients.fetch_add(1, Ordering::Relaxed);
        let path = launcher.logs.join(format!("{}-{number}.log", launcher.nodes[node].0));
        Self {
            launcher: Arc::clone(launcher),
            node,
            timeout: launcher.timeout,
            log: Arc::new(Log::new(path)),
            process: None,
            linked: launcher.source.linked().map(|linked| {
                LinkedConnection::new(
                    Arc::clone(&linked.client),
                    launcher.nodes[node].clone(),
                    launcher.name.clone(),
                )
            }),
            functions: launcher
                .source
                .linked()
                .map(|linked| linked.client.optional_functions())
                .unwrap_or_default(),
            last_id: 0,
            session: launcher.sessions.fresh(),
            back_off: BACK_OFF.0,
            rests_until: Instant::now(),
        }
    }

    /// Growler still waits as long for its responses as for any client's.
    pub(super) fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some() || self.linked.is_some()
    }

    /// Waits for the end of the back-off, starts a process and completes its handshake. Does nothing if one is running or the
    /// client is linked.
    pub(super) async fn start(&mut self) -> Result<(), ClientError> {
        let launcher = Arc::clone(&self.launcher);
        let (UserClient::Command(command), None) = (&launcher.source, &self.process) else { return Ok(()) };
        tokio::time::sleep_until(self.rests_until).await;
        let mut process = match Process::spawn(command, &self.log) {
            Ok(process) => process,
            Err(e) => return Err(self.failed(Trouble::NotRunning, format!("could not be run: {e}"))),
        };
        let Launcher { workload, name, nodes, backends, patience, .. } = &*launcher;
        let timeout_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX).max(1);
        let listed: Vec<_> = nodes.iter().filter(|(node, _)| !backends.contains(node)).cloned().collect();
        let init = protocol::init(workload.name, name, &listed, &nodes[self.node], timeout_ms);
        let (trouble, what) = match process.exchange(&init, *patience).await {
            Err((_, what)) => (Trouble::NotRunning, format!("{what} before it was ready")),
            Ok(line) => match self.greet(&line) {
                Err(refusal) => refusal,
                Ok(()) => {
                    (self.process, self.session) = (Some(process), launcher.sessions.fresh());
                    return Ok(());
                }
            },
        };
        process.kill().await;
        Err(self.failed(trouble, what))
    }

    fn greet(&mut self, line: &[u8]) -> Result<(), (Trouble, String)> {
        self.functions = protocol::ready(line).map_err(|e| match e {
            NotReady::Malformed => {
                (Trouble::NotRunning, format!("sent {} instead of `ready`", self.quote(line)))
            }
            NotReady::Version(theirs) => {
                let ours = protocol::VERSION;
                (
                    Trouble::Incompatible,
                    format!("speaks protocol {theirs}, and growler speaks protocol {ours}"),
                )
            }
        })?;
        let Descriptor { name, needs, .. } = self.launcher.workload;
        let missing: Vec<_> = needs.iter().copied().filter(|f| !self.offers(f)).collect();
        match missing.join(", ") {
            none if none.is_empty() => Ok(()),
            missing => {
                Err((Trouble::Incompatible, format!("lacks {missing}, which the {name} workload needs")))
            }
        }
    }

    pub(super) fn offers(&self, f: &str) -> bool {
        self.linked.is_some() || self.functions.iter().any(|offered| offered == f)
    }

    pub(super) fn listed_functions(&self) -> &[String] {
        &self.functions
    }

    /// Sends one call without a retry, and redacts secrets from the reply's error. Starts a process first if the client needs
    /// one. `within` limits the wait for a process's response. A linked client has the launcher's time limits instead.
    pub(super) async fn call(&mut self, call: &Call, within: Duration) -> Result<Reply, ClientError> {
        let reply = match &mut self.linked {
            Some(linked) => {
                if !linked.is_open() {
                    // A new connection is a new session, like a new process.
                    self.session = self.launcher.sessions.fresh();
                }
                let reply = linked.call(call, self.timeout, self.launcher.patience).await;
                let reply = reply.map_err(|what| self.failed(Trouble::Bug, masked_output(&what)))?;
                match reply {
                    Reply::Ok(value) => Reply::Ok(call.result(value).map_err(|why| {
                        self.failed(
                            Trouble::Breach(Breach::UnusableResult),
                            format!("returned a wrong result ({why})"),
                        )
                    })?),
                    other => other,
                }
            }
            None => self.call_process(call, within).await?,
        };
        Ok(match reply {
            Reply::Fail(error) => Reply::Fail(masked_output(&error)),
            Reply::Info(error) => Reply::Info(masked_output(&error)),
            ok @ Reply::Ok(_) => ok,
        })
    }

    /// Sends a call to the client's process, and starts one first if there is none. Kills the process if it violates the
    /// protocol, which includes not responding `within` this time.
    async fn call_process(&mut self, call: &Call, within: Duration) -> Result<Reply, ClientError> {
        self.start().await?;
        // The process is moved out of `self` during the call, so that cancelling the call drops and kills it.
        let mut process = self.process.take().expect("it was started");
        self.last_id += 1;
        let response = process.exchange(&call.line(self.last_id), within).await;

        let reply = match response.and_then(|line| self.accept(call, &line)) {
            Ok(reply) => reply,
            Err((breach, what)) => {
                // The call may have opened a session that it never reported.
                self.session = self.launcher.sessions.fresh();
                process.kill().await;
                return Err(self.failed(Trouble::Breach(breach), format!("{what} at `{}`", call.function())));
            }
        };

        self.process = Some(process);
        self.back_off = BACK_OFF.0;
        Ok(reply)
    }

    /// Parses `line`, the response to the last call, and updates the client's session from it. An error holds the kind of
    /// protocol violation and its description.
    fn accept(&mut self, call: &Call, line: &[u8]) -> Result<Reply, (Breach, String)> {
        let reply = call.reply(self.last_id, line).map_err(|why| self.reject(call, line, &why))?;
        if let Reply::Ok(Some(value @ (Value::Array(_) | Value::Object(_)))) = &reply
            && !self.launcher.room.lock().admits(value, OPERATION_BYTES)
        {
            let why = "too many values for its length: the history could not be read";
            return Err((Breach::UnusableResult, format!("sent {} ({why})", self.quote(line))));
        }

        // Only operations belong to a session.
        if !matches!(call.function(), "set-up" | "tear-down") {
            let is_ok = matches!(reply, Reply::Ok(_));
            self.launcher
                .sessions
                .follow(&mut self.session, line, is_ok)
                .map_err(|why| self.reject(call, line, &why))?;
        }
        Ok(reply)
    }

    fn reject(&self, call: &Call, line: &[u8], why: &str) -> (Breach, String) {
        (breach(call, self.last_id, line), format!("sent {} ({why})", self.quote(line)))
    }

    /// Ends the client's process, or a linked client's connection.
    pub(super) async fn close(&mut self) {
        self.linked.iter_mut().for_each(LinkedConnection::close);
        if let Some(process) = self.process.take() {
            process.close().await;
        }
    }

    fn quote(&self, line: &[u8]) -> String {
        let text = masked_output(String::from_utf8_lossy(line).trim_end());
        format!("`{}`", text.chars().take(QUOTED).collect::<String>())
    }

    /// Counts and logs a failure of the client, begins the back-off before its next start, and returns the error. `what` is
    /// phrased to follow "the client".
    fn failed(&mut self, trouble: Trouble, what: String) -> ClientError {
        self.rests_until = Instant::now() + self.back_off;
        self.back_off = (self.back_off * 2).min(BACK_OFF.1);
        let stderr = if self.linked.is_some() { String::new() } else { format!("; {}", self.log.tail()) };
        let report = format!("the client of {} {what}{stderr}", self.launcher.nodes[self.node].0);
        self.log.write(&format!("growler: the client {what}"));
        self.launcher.troubles.lock().entry(trouble).or_insert_with(|| (0, report.clone())).0 += 1;
        ClientError { trouble, what, report }
    }
}

/// Classifies an invalid response: a well-formed `ok` whose result is unusable, or else garbage.
fn breach(call: &Call, id: u64, line: &[u8]) -> Breach {
    let is_success = matches!(Call::bare(call.function()).reply(id, line), Ok(Reply::Ok(_)));
    if is_success && call.reply(id, line).is_err() { Breach::UnusableResult } else { Breach::Garbage }
}
