//! Node processes on this machine.
//!
//! Each node is a child in its own process group, so that Ctrl-C reaches only growler, and signals reach whatever the node started.
//! Its output is appended to its log. No process may be left behind: [`LocalProcesses::shutdown`] and drop kill and reap the
//! children, and they are killed, even while paused, if this process dies in any way ([`die_with_parent`]). Only a PID namespace
//! ([`container`]) also catches processes that detach themselves.
//!
//! A crash is recorded ([`LocalProcesses::unexpected_exits`]), and the node is never restarted automatically.

#[cfg(target_os = "linux")]
mod container;
pub mod kept_log;
pub mod listeners;
mod own_exits;
mod process_tree;
mod slot;
mod spawner;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::OpenOptions;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_clock::timeout;
use growler_plan::NodeName;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::sleep;

use self::process_tree::ProcessTree;
use self::slot::{Ended, Slot};
use self::spawner::{Spawner, kill_and_reap};
use crate::cluster::{ClusterError, ProcessState, Processes, Shutdown};
use crate::network::proxy::ProxyNetwork;
use crate::network::switch::SwitchNetwork;
#[cfg(target_os = "macos")]
use crate::platform::stand_ins::container;
use crate::platform::{IS_LINUX, Tripwire, die_with_parent};

/// How long the kernel may take to end, stop or resume a process.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a graceful stop may take, unless the caller says otherwise.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);
/// The interval between polls of a process or a port.
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// How a node is started.
#[derive(Debug, Clone)]
pub struct NodeCommand {
    /// The node's name.
    pub node: NodeName,
    /// The program.
    pub program: PathBuf,
    /// Its arguments.
    pub args: Vec<OsString>,
    /// Variables added to the environment.
    pub env: Vec<(OsString, OsString)>,
    /// Standard output and standard error are appended here.
    pub log: PathBuf,
    /// Where the node itself (no proxy) accepts connections once it is ready.
    pub ready: SocketAddr,
    /// How long a start may take.
    pub start_timeout: Duration,
}

/// A process that exited unexpectedly.
#[derive(Debug, Clone)]
pub struct Exit {
    /// The node.
    pub node: NodeName,
    /// Its exit status.
    pub status: ExitStatus,
    /// When.
    pub time: Instant,
}

/// Called with a node's name when its process listens, or has ended. May be called from any thread, and must
/// not block.
pub type NodeCallback = Arc<dyn Fn(&str) + Send + Sync>;

/// Why processes could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// The thread that starts processes could not be started.
    #[error("cannot start the thread that starts nodes: {0}")]
    Thread(io::Error),
}

/// Node processes, as children of this one.
pub struct LocalProcesses {
    slots: BTreeMap<NodeName, Arc<Slot>>,
    exits: Arc<Mutex<Vec<Exit>>>,
    on_up: NodeCallback,
    on_down: NodeCallback,
    switch: Option<Arc<SwitchNetwork>>,
    listeners: BTreeMap<NodeName, Vec<SocketAddr>>,
    /// Last, so that it goes last: the children die with its thread.
    spawner: Spawner,
}

/// Why a node did not start.
#[derive(Debug)]
pub struct StartError {
    /// What [`Processes::start`] returns.
    pub error: ClusterError,
    /// The process ran, but did not listen in time.
    pub timed_out: bool,
    /// The error number with which the kernel refused to create the process or its log.
    pub os_error: Option<i32>,
}

impl From<ClusterError> for StartError {
    fn from(error: ClusterError) -> Self {
        Self { error, timed_out: false, os_error: None }
    }
}

impl fmt::Debug for LocalProcesses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LocalProcesses").field("slots", &self.slots).finish_non_exhaustive()
    }
}

impl LocalProcesses {
    /// Nothing runs until [`Processes::start`]. `on_up` is called when a node listens, and `on_down` whenever its process exits.
    pub fn new(
        commands: Vec<NodeCommand>,
        on_up: NodeCallback,
        on_down: NodeCallback,
    ) -> Result<Self, ProcessError> {
        let spawner = Spawner::start().map_err(ProcessError::Thread)?;
        let slots = commands.into_iter().map(|c| (c.node.clone(), Arc::new(Slot::new(c)))).collect();
        Ok(Self {
            slots,
            exits: Arc::default(),
            on_up,
            on_down,
            switch: None,
            listeners: BTreeMap::new(),
            spawner,
        })
    }

    /// The same, with proxies that listen while their nodes do.
    pub fn followed_by(
        commands: Vec<NodeCommand>,
        network: Option<Arc<ProxyNetwork>>,
    ) -> Result<Self, ProcessError> {
        let (up, down) = (network.clone(), network);
        let on_up = move |node: &str| {
            if let Some(Err(e)) = up.as_ref().map(|network| network.node_up(node)) {
                tracing::error!("{e}");
            }
        };
        let on_down = move |node: &str| {
            if let Some(network) = &down {
                network.node_down(node);
            }
        };
        Self::new(commands, Arc::new(on_up), Arc::new(on_down))
    }

    /// The same, with each node in its network namespace. Nothing that a node starts outlives this process.
    pub fn in_namespaces(
        commands: Vec<NodeCommand>,
        network: &Arc<SwitchNetwork>,
    ) -> Result<Self, ProcessError> {
        let mut processes = Self::followed_by(commands, None)?;
        processes.switch = Some(Arc::clone(network));
        Ok(processes)
    }

    /// The unexpected exits so far. An exit before the node listens is reported as the error of its start instead.
    #[must_use]
    pub fn unexpected_exits(&self) -> Vec<Exit> {
        self.exits.lock().clone()
    }

    /// [`Processes::start`], with the cause of a failure.
    ///
    /// # Errors
    /// The process could not be created, exited, or did not listen in time.
    pub async fn try_start(&self, node: &str) -> Result<(), StartError> {
        self.start_with(node, AtTimeout::Kill).await
    }

    /// [`Self::try_start`], but a restarted node that is too slow is left running. Its links open once it listens.
    pub async fn start_sparing_restarts(self: &Arc<Self>, node: &str) -> Result<(), StartError> {
        let slot = self.slot(node, "start")?;
        let started =
            self.start_with(node, if slot.has_listened() { AtTimeout::Leave } else { AtTimeout::Kill }).await;

        if let Some((ended, false)) = slot.living() {
            // Weak, so that a drop still kills the nodes.
            let processes = Arc::downgrade(self);
            let slot = Arc::clone(slot);
            let node = node.to_owned();
            tokio::spawn(async move {
                while let Some(processes) = processes.upgrade().filter(|_| ended.borrow().is_none()) {
                    if timeout(LATE_START_POLL, processes.listens(slot.command.ready)).await.is_ok()
                        && ended.borrow().is_none()
                    {
                        slot.mark_listening();
                        return (processes.on_up)(&node);
                    }
                }
            });
        }
        started
    }

    async fn start_with(&self, node: &str, at_timeout: AtTimeout) -> Result<(), StartError> {
        let slot = self.slot(node, "start")?;
        let _one = slot.starting.lock().await;
        if let Some(mut ended) = slot.dying() {
            // The caller that killed or stopped it did not wait for its exit.
            let _ = slot.signal(Signal::SIGKILL);
            let _ = ended.wait_for(Option::is_some).await;
        }
        let mut ended = match slot.living() {
            Some((_, true)) => return Ok(()),
            // An earlier start was cancelled while it waited.
            Some((ended, false)) => ended,
            None => {
                slot.settled().await;
                self.spawn(slot).await?
            }
        };
        let (command, log) = (&slot.command, kept_log::kept_log(&slot.command.log));
        let outcome = tokio::select! {
            status = ended.wait_for(Option::is_some) => {
                let how = status.ok().and_then(|s| *s).map_or_else(String::new, |s| format!(" ({s})"));
                Err((format!("it exited before it started listening{how}; see {}", log.display()), false))
            }
            listening = timeout(command.start_timeout, self.await_listener(command)) => listening.map_err(|_| {
                let (ready, limit, log) = (command.ready, command.start_timeout, log.display());
                (format!("nothing listens on {ready} after {limit:?}; see {log}"), true)
            }),
        };
        match outcome {
            Ok(()) => {
                slot.mark_listening();
                (self.on_up)(node);
                Ok(())
            }
            Err((reason, timed_out)) => {
                if !timed_out || at_timeout == AtTimeout::Kill {
                    self.kill(node).await?;
                }
                Err(StartError { timed_out, ..error("start", node, &reason).into() })
            }
        }
    }

    /// [`Processes::shut_down`] with this signal, which goes to the node's process group. All its processes then have
    /// `limit` to exit.
    ///
    /// # Errors
    /// The process is already dead, or survives SIGKILL.
    pub async fn shut_down_with(
        &self,
        node: &str,
        signal: Signal,
        limit: Duration,
    ) -> Result<Shutdown, ClusterError> {
        let failed = |reason: &str| error("shut down", node, reason);
        let sent = self.slot(node, "shut down")?.terminate(signal).map_err(|e| failed(e.desc()))?;
        let mut ended = sent.ok_or_else(|| failed("its process is dead"))?;
        let killed = timeout(limit, ended.wait_for(Option::is_some)).await.is_err();
        if killed {
            tracing::warn!("{node} did not exit within {limit:?} of {signal}, so it gets SIGKILL");
            self.kill(node).await?;
        }
        let status = *ended.borrow();
        let exit_code = status.and_then(|status| status.code());
        Ok(Shutdown { signal: Some(signal.as_str()), exit_code, killed: Some(killed) })
    }

    /// Kills and reaps everything that runs; nothing can be started afterwards.
    pub async fn shutdown(&self) -> Result<(), ClusterError> {
        self.slots.values().for_each(|slot| slot.close());
        join_all(self.slots.keys().map(|node| self.kill(node))).await.into_iter().collect()
    }

    fn slot(&self, node: &str, action: &'static str) -> Result<&Arc<Slot>, ClusterError> {
        self.slots.get(node).ok_or_else(|| error(action, node, "there is no such node"))
    }

    /// Sends a signal, and waits for the expected state.
    async fn signal(
        &self,
        node: &str,
        action: &'static str,
        signal: Signal,
        expected: ProcessState,
    ) -> Result<(), ClusterError> {
        let slot = self.slot(node, action)?;
        let sent = slot.signal(signal).map_err(|e| error(action, node, e.desc()))?;
        if sent.is_none() {
            return Err(error(action, node, "its process is dead"));
        }
        let shows = async {
            loop {
                match slot.state() {
                    ProcessState::Dead => return Err(error(action, node, "its process died meanwhile")),
                    state if state == expected => return Ok(()),
                    _ => sleep(LOOK_EVERY).await,
                }
            }
        };
        timeout(SIGNAL_TIMEOUT, shows)
            .await
            .unwrap_or_else(|_| Err(error(action, node, &format!("no effect within {SIGNAL_TIMEOUT:?}"))))
    }

    /// Starts the process; does not wait until it listens.
    async fn spawn(&self, slot: &Arc<Slot>) -> Result<Ended, StartError> {
        let node = &slot.command.node;
        let shutting_down = || StartError::from(error("start", node, "the cluster is being shut down"));
        let failed = |what: &str, path: &Path, e: io::Error| StartError {
            os_error: e.raw_os_error(),
            ..error("start", node, &format!("cannot {what} {}: {e}", path.display())).into()
        };
        if slot.is_closed() {
            return Err(shutting_down());
        }
        let command = build(&slot.command).map_err(|e| failed("write its log", &slot.command.log, e))?;
        let started =
            self.launch(node, command).await.map_err(|e| failed("run", &slot.command.program, e))?;
        let (exits, on_down, name) = (Arc::clone(&self.exits), Arc::clone(&self.on_down), node.clone());
        let ended = Arc::new(move |unexpected: Option<Exit>| {
            exits.lock().extend(unexpected);
            on_down(&name);
        });
        slot.occupy(started, ended).ok_or_else(shutting_down)
    }

    async fn launch(&self, node: &str, mut command: Command) -> io::Result<(Child, ProcessTree)> {
        if let Some(switch) = &self.switch {
            switch.run_on(node, &mut command);
            return container::spawn(command).await;
        }
        die_with_parent(&mut command);
        let child = self.spawner.spawn(command).await?;
        let tree = ProcessTree::new(&child, None);
        Ok((child, tree))
    }

    /// Waits until a connection is accepted.
    async fn listens(&self, address: SocketAddr) {
        while self.connect(address).await.is_err() {
            sleep(LOOK_EVERY).await;
        }
    }

    async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        if self.switch.is_some() {
            // A node may be started while it is cut off. TCP would retransmit a dropped SYN only after a second.
            let socket = tokio::net::TcpSocket::new_v4()?;
            socket.bind((SwitchNetwork::CONTROL, 0).into())?;
            return timeout(Duration::from_millis(250), socket.connect(address)).await?;
        }
        TcpStream::connect(address).await
    }
}

#[async_trait]
impl Processes for LocalProcesses {
    async fn kill(&self, node: &str) -> Result<(), ClusterError> {
        let slot = self.slot(node, "kill")?;
        let sent = slot.signal(Signal::SIGKILL).map_err(|e| error("kill", node, e.desc()))?;
        // The processes of a node that has just ended may not all be gone yet.
        let Some(mut ended) = sent.or_else(|| slot.latest()) else { return Ok(()) };
        match timeout(SIGNAL_TIMEOUT, ended.wait_for(Option::is_some)).await {
            // An error means that the waiting thread is gone, and with it the process.
            Ok(_) => Ok(()),
            Err(_) => Err(error("kill", node, &format!("still alive after {SIGNAL_TIMEOUT:?}"))),
        }
    }

    async fn start(&self, node: &str) -> Result<(), ClusterError> {
        self.try_start(node).await.map_err(|failure| failure.error)
    }

    async fn pause(&self, node: &str) -> Result<(), ClusterError> {
        self.signal(node, "pause", Signal::SIGSTOP, ProcessState::Stopped).await
    }

    async fn resume(&self, node: &str) -> Result<(), ClusterError> {
        self.signal(node, "resume", Signal::SIGCONT, ProcessState::Running).await
    }

    fn state(&self, node: &str) -> ProcessState {
        self.slots.get(node).map_or(ProcessState::Dead, |slot| slot.state())
    }

    fn pid(&self, node: &str) -> Option<u32> {
        self.slots.get(node).and_then(|slot| slot.pid())
    }

    fn log(&self, node: &str) -> Option<PathBuf> {
        Some(self.slots.get(node)?.command.log.clone())
    }

    fn can_shut_down(&self) -> bool {
        true
    }

    async fn shut_down(&self, node: &str) -> Result<Shutdown, ClusterError> {
        self.shut_down_with(node, Signal::SIGTERM, SHUTDOWN_TIMEOUT).await
    }
}

impl Drop for LocalProcesses {
    fn drop(&mut self) {
        for slot in self.slots.values() {
            slot.close();
            let _ = slot.signal(Signal::SIGKILL);
        }
        self.slots.values().for_each(|slot| slot.join(SIGNAL_TIMEOUT));
    }
}

/// How often the wait for a slow node checks that it is still wanted.
const LATE_START_POLL: Duration = Duration::from_millis(500);

/// What becomes of a process that does not listen in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AtTimeout {
    Kill,
    Leave,
}

fn build(node: &NodeCommand) -> io::Result<Command> {
    let log = OpenOptions::new().create(true).append(true).open(&node.log)?;
    let mut command = Command::new(&node.program);
    command
        .args(&node.args)
        .envs(node.env.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0);
    Ok(command)
}

/// Probes whether a child dies when the thread that forked it ends, as it does when this process dies. On macOS, a tripwire does that.
pub(crate) async fn nodes_die_with_us() -> Result<(), String> {
    let mut command = Command::new("sleep");
    command.arg("600").process_group(0);
    die_with_parent(&mut command);
    let spawner = Spawner::start().map_err(|e| e.to_string())?;
    let mut child = spawner.spawn(command).await.map_err(|e| format!("cannot run sleep: {e}"))?;
    drop(spawner);
    if !IS_LINUX {
        drop(Tripwire::arm(Pid::from_raw(child.id().cast_signed())));
    }
    let deadline = Instant::now() + SIGNAL_TIMEOUT / 2;
    loop {
        match child.try_wait() {
            Ok(Some(_)) => return Ok(()),
            Ok(None) if Instant::now() < deadline => sleep(LOOK_EVERY).await,
            _ => {
                kill_and_reap(&mut child);
                return Err("a child outlived the thread that had forked it".to_owned());
            }
        }
    }
}

fn error(action: &'static str, node: &str, reason: &str) -> ClusterError {
    ClusterError { action, node: node.to_owned(), reason: reason.to_owned() }
}
