//! The driver's side of one session: the command that reaches the agent, the handshake, requests and renewals.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::unistd::Pid;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::exit_log::ExitLog;
use super::protocol::{
    AgentMessage, ConnectError, DriverMessage, NodeSpec, Opened, Request, Response, Status, VERSION, encode,
};
use super::traffic::TrafficReport;
use crate::platform::Tripwire;

/// A message may list all connections of a busy node.
const LINE_MAX: u64 = 16 * 1024 * 1024;
/// How many of the last bytes of the command's stderr are kept.
const STDERR_MAX: usize = 4096;
/// How long the command may take to exit, once its input is closed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// How the driver reaches an agent.
#[derive(Debug, Clone)]
pub struct AgentConfig {
    /// The shell command that starts it.
    pub command: String,
    /// The working directory of that command.
    pub directory: PathBuf,
    /// The file to which the node's log is appended.
    pub log: PathBuf,
    /// Its node.
    pub spec: NodeSpec,
}

/// When and why a session ended.
#[derive(Debug, Clone)]
pub(super) struct End {
    pub(super) at: Instant,
    pub(super) reason: String,
}

#[derive(Default)]
struct Calls {
    next_id: u64,
    pending: BTreeMap<u64, oneshot::Sender<Result<Response, String>>>,
}

pub(super) struct Session {
    pub(super) opened: Opened,
    status: Mutex<Status>,
    /// The reports that nobody has taken yet.
    pub(super) traffic: Mutex<Vec<TrafficReport>>,
    exits: Arc<Mutex<ExitLog>>,
    calls: Mutex<Calls>,
    outbox: mpsc::UnboundedSender<DriverMessage>,
    end: watch::Sender<Option<End>>,
}

impl Session {
    pub(super) async fn open(
        config: &AgentConfig,
        exits: &Arc<Mutex<ExitLog>>,
    ) -> Result<Arc<Self>, ConnectError> {
        let command = &config.command;
        let mut transport = Transport::spawn(config)
            .map_err(|e| ConnectError::Failed(format!("cannot run `{command}`: {e}")))?;

        // The agent waits for the lock as long as a lease lasts.
        let limit = config.spec.deadline.saturating_add(config.spec.lease);
        let opened = match growler_clock::timeout(limit, transport.handshake(&config.spec)).await {
            Ok(Some(opened)) => opened?,
            Ok(None) => return Err(transport.failure(&format!("`{command}` ended without a session")).await),
            Err(_) => {
                return Err(transport.failure(&format!("`{command}` did not respond in {limit:?}")).await);
            }
        };

        exits.lock().note_status(&opened.status, Instant::now());
        let (outbox, messages) = mpsc::unbounded_channel();
        let session = Arc::new(Self {
            status: Mutex::new(opened.status.clone()),
            exits: Arc::clone(exits),
            opened,
            traffic: Mutex::default(),
            calls: Mutex::default(),
            outbox,
            end: watch::Sender::new(None),
        });
        tokio::spawn(Arc::clone(&session).run(transport, messages, config.clone()));
        Ok(session)
    }

    pub(super) fn status(&self) -> Status {
        self.status.lock().clone()
    }

    fn set_status(&self, status: Status) {
        self.exits.lock().note_status(&status, Instant::now());
        *self.status.lock() = status;
    }

    pub(super) fn end(&self) -> Option<End> {
        self.end.borrow().clone()
    }

    /// Waits for its end, and returns the reason.
    pub(super) async fn ended(&self) -> String {
        let _ = self.end.subscribe().wait_for(Option::is_some).await;
        self.end().map(|end| end.reason).unwrap_or_default()
    }

    /// Ends it, so that the agent heals everything.
    pub(super) fn abandon(&self, reason: &str) {
        self.end.send_modify(|end| {
            end.get_or_insert_with(|| End { at: Instant::now(), reason: reason.to_owned() });
        });
    }

    /// Ends it, and waits for the command to exit.
    pub(super) async fn close(&self) {
        self.abandon("the run is over");
        self.outbox.closed().await;
    }

    pub(super) fn send(&self, request: Request) -> oneshot::Receiver<Result<Response, String>> {
        let (sender, response) = oneshot::channel();
        let mut calls = self.calls.lock();
        let id = calls.next_id;
        calls.next_id += 1;
        calls.pending.insert(id, sender);

        let _ = self.outbox.send(DriverMessage::Request { id, request });
        response
    }

    /// Needs no timeout: the agent bounds each step of a request, and a silent agent ends the session.
    pub(super) async fn call(&self, request: Request) -> Result<Response, String> {
        tokio::select! {
            biased;
            Ok(result) = self.send(request) => result,
            reason = self.ended() => Err(format!("the agent was lost: {reason}")),
        }
    }

    async fn run(
        self: Arc<Self>,
        mut transport: Transport,
        mut messages: mpsc::UnboundedReceiver<DriverMessage>,
        config: AgentConfig,
    ) {
        let reason = tokio::select! {
            biased;
            reason = self.ended() => reason,
            reason = self.receive(&mut transport.output, &config) => reason,
            _ = transmit(&mut transport.input, &mut messages) => "the connection was closed".to_owned(),
        };
        self.abandon(&reason);
        transport.finish().await;
    }

    /// Returns why the session is over.
    async fn receive(&self, output: &mut BufReader<ChildStdout>, config: &AgentConfig) -> String {
        let lease = config.spec.lease;
        let mut heard = Instant::now();

        loop {
            // The agent counts from when it sent that heartbeat, so its lease is over by then.
            let Ok(message) = timeout(lease.saturating_sub(heard.elapsed()), read(output)).await else {
                return format!("it was silent for {lease:?}");
            };

            match message {
                Some(AgentMessage::Heartbeat { sent, status }) => {
                    heard = Instant::now();
                    self.set_status(status);
                    let _ = self.outbox.send(DriverMessage::Renew { sent });
                }
                Some(AgentMessage::Response { id, result, status }) => {
                    self.set_status(status);
                    if let Some(caller) = self.calls.lock().pending.remove(&id) {
                        let _ = caller.send(result);
                    }
                }
                Some(AgentMessage::Log(text)) => {
                    if let Err(e) = append(&config.log, &text) {
                        return format!("cannot write {}: {e}", config.log.display());
                    }
                }
                Some(AgentMessage::ServerEnd(end)) => {
                    self.exits.lock().server_ends.push((end.noticed(), end));
                }
                Some(AgentMessage::Traffic(report)) => self.traffic.lock().push(report),
                Some(AgentMessage::Ended(reason)) => return reason,
                Some(_) => return "it sent an invalid message".to_owned(),
                None => return "the connection was closed".to_owned(),
            }
        }
    }
}

/// The running command.
struct Transport {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    stderr: JoinHandle<String>,
    /// An `ssh` on a silent connection would stay for hours.
    tripwire: Option<Tripwire>,
}

impl Transport {
    fn spawn(config: &AgentConfig) -> io::Result<Self> {
        let mut shell = Command::new("sh");
        // In a group of its own, so that the driver can still verify its heals after Ctrl-C.
        shell.args(["-c", &config.command]).current_dir(&config.directory).process_group(0);
        let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;

        Ok(Self {
            input: child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?,
            output: BufReader::new(child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?),
            stderr: tokio::spawn(tail(child.stderr.take().ok_or(io::ErrorKind::BrokenPipe)?)),
            tripwire: child.id().and_then(|pid| Tripwire::arm(Pid::from_raw(pid.cast_signed()))),
            child,
        })
    }

    /// None if the command ended first.
    async fn handshake(&mut self, spec: &NodeSpec) -> Option<Result<Opened, ConnectError>> {
        let version = loop {
            // Login scripts may print before the agent does.
            if let Ok(AgentMessage::Hello { version }) =
                serde_json::from_slice(&read_line(&mut self.output).await?)
            {
                break version;
            }
        };
        if version != VERSION {
            return Some(Err(ConnectError::Failed(format!(
                "the host has growler {version}, and this is {VERSION}; install the same version there"
            ))));
        }

        self.input.write_all(&encode(&DriverMessage::Open(Box::new(spec.clone())))).await.ok()?;
        match read(&mut self.output).await? {
            AgentMessage::Opened(opened) => Some(Ok(opened)),
            AgentMessage::Refused(refusal) => Some(Err(refusal)),
            _ => None,
        }
    }

    /// Ends the command. Returns its exit code and its stderr.
    async fn finish(mut self) -> (Option<i32>, String) {
        drop(self.input);
        let status = timeout(EXIT_TIMEOUT, self.child.wait()).await.ok().and_then(Result::ok);
        drop(self.tripwire);

        let stderr = timeout(EXIT_TIMEOUT, self.stderr).await.ok().and_then(Result::ok);
        (status.and_then(|status| status.code()), stderr.unwrap_or_default())
    }

    async fn failure(self, what: &str) -> ConnectError {
        let (code, stderr) = self.finish().await;
        let lines: Vec<_> = stderr.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        let quote = if lines.is_empty() { String::new() } else { format!(" ({})", lines.join(" ")) };
        ConnectError::Failed(format!("{what}{quote}; {}", remedy(code, &stderr)))
    }
}

/// What to do about a command that started no agent.
fn remedy(code: Option<i32>, stderr: &str) -> &'static str {
    let has = |text| stderr.contains(text);

    if has("unrecognized subcommand") {
        "the host's growler is too old: install the same version there"
    } else if has("GLIBC") || has("format error") || code == Some(126) {
        "install an executable growler that is built for the host"
    } else if code == Some(127) || has("not found") {
        "install what is missing: the host needs growler on the PATH of that command, such as in /usr/local/bin"
    } else if has("sudo") {
        "allow `growler agent` in the host's sudoers, with NOPASSWD"
    } else if code == Some(255) {
        "check that the host is reachable, and that ssh logs in without a prompt"
    } else {
        "the command must run `growler agent`, and pass stdin and stdout through without a terminal or a prompt"
    }
}

async fn transmit(
    input: &mut ChildStdin,
    messages: &mut mpsc::UnboundedReceiver<DriverMessage>,
) -> io::Result<()> {
    while let Some(message) = messages.recv().await {
        input.write_all(&encode(&message)).await?;
    }
    Ok(())
}

async fn read_line(output: &mut BufReader<ChildStdout>) -> Option<Vec<u8>> {
    let mut line = Vec::new();
    let length = output.take(LINE_MAX).read_until(b'\n', &mut line).await.ok()?;
    (length > 0).then_some(line)
}

/// None at the end of the output, and for a damaged line: it may have been a response that a caller waits for.
async fn read(output: &mut BufReader<ChildStdout>) -> Option<AgentMessage> {
    serde_json::from_slice(&read_line(output).await?).ok()
}

async fn tail(mut stderr: ChildStderr) -> String {
    let mut bytes = Vec::new();
    while stderr.read_buf(&mut bytes).await.is_ok_and(|length| length > 0) {
        bytes.drain(..bytes.len().saturating_sub(STDERR_MAX));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn append(log: &Path, text: &str) -> io::Result<()> {
    OpenOptions::new().append(true).create(true).open(log)?.write_all(text.as_bytes())
}
