//! Holds at most one live process of a node.
//!
//! A thread waits for each process. It learns of the exit without reaping (`WNOWAIT`), and reaps under the slot's lock. Signals are
//! sent under the same lock, so none can reach a reused process id.

use std::process::{Child, ExitStatus};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::process_tree::ProcessTree;
use super::{Exit, NodeCommand};
use crate::cluster::ProcessState;
use crate::platform::{child_state, wait_for_exit};

/// How a process ended, once it has.
pub(super) type Ended = watch::Receiver<Option<ExitStatus>>;

/// An end of a node's process that growler did not cause.
#[derive(Debug, Clone, Copy)]
pub struct OwnExit {
    /// When it ended.
    pub time: Instant,
    /// The length of the node's log then. Later lines are those of another process.
    pub log_length: u64,
}

/// The slot of one node.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) command: NodeCommand,
    /// One start at a time.
    pub(super) starting: tokio::sync::Mutex<()>,
    life: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    running: Option<Running>,
    waiter: Option<JoinHandle<()>>,
    /// The exit of the latest process, set once its callbacks have run.
    latest: Option<Ended>,
    own_exits: Vec<OwnExit>,
    /// Whether the last of those is that of the latest process.
    has_exited_itself: bool,
    closed: bool,
    has_listened: bool,
}

#[derive(Debug)]
struct Running {
    pid: Pid,
    tree: ProcessTree,
    /// It has listened. An earlier exit is a failed start.
    up: bool,
    /// Growler killed it.
    killed: bool,
    /// Growler asked it to exit.
    terminated: bool,
    ended: Ended,
}

impl Slot {
    pub(super) fn new(command: NodeCommand) -> Self {
        Self { command, starting: tokio::sync::Mutex::default(), life: Mutex::default() }
    }

    /// Stores a new process. Kills it if the slot is closed.
    pub(super) fn occupy(
        self: &Arc<Self>,
        (mut child, tree): (Child, ProcessTree),
        ended: Arc<dyn Fn(Option<Exit>) + Send + Sync>,
    ) -> Option<Ended> {
        let mut life = self.life.lock();
        if life.closed {
            tree.kill_and_reap(&mut child);
            return None;
        }
        let pid = Pid::from_raw(child.id().cast_signed());
        let (over, has_ended) = watch::channel(None);
        life.running = Some(Running {
            pid,
            tree,
            up: false,
            killed: false,
            terminated: false,
            ended: has_ended.clone(),
        });
        life.latest = Some(has_ended.clone());
        life.has_exited_itself = false;
        let slot = Arc::clone(self);
        life.waiter = Some(thread::spawn(move || slot.wait_for(child, pid, &over, &*ended)));
        Some(has_ended)
    }

    fn wait_for(
        &self,
        mut child: Child,
        pid: Pid,
        over: &watch::Sender<Option<ExitStatus>>,
        ended: &(dyn Fn(Option<Exit>) + Send + Sync),
    ) {
        let (status, running) = self.reap(&mut child, pid);
        let time = Instant::now();
        let expected = running.as_ref().is_none_or(|r| r.killed || r.terminated || !r.up);
        ended((!expected).then(|| Exit { node: self.command.node.clone(), status, time }));
        if let Some(running) = running {
            running.tree.wait();
        }
        over.send_replace(Some(status));
    }

    /// Waits for the end, and empties the slot.
    fn reap(&self, child: &mut Child, pid: Pid) -> (ExitStatus, Option<Running>) {
        wait_for_exit(pid);
        // A shell dies of the signal at once, while the server that it started is still saving its data.
        while self.life.lock().running.as_ref().is_some_and(|r| r.terminated && r.tree.has_others()) {
            thread::sleep(Duration::from_millis(20));
        }
        let mut life = self.life.lock();
        // Kill the node's descendants now: its id cannot be reused until it is reaped.
        if let Some(running) = &mut life.running {
            let _ = running.tree.signal(Signal::SIGKILL);
            life.has_exited_itself = !running.killed && !running.terminated;
        }
        if life.has_exited_itself {
            let log_length = self.command.log.metadata().map_or(0, |log| log.len());
            life.own_exits.push(OwnExit { time: Instant::now(), log_length });
        }
        (child.wait().unwrap_or_default(), life.running.take())
    }

    /// Marks the process as listening. From now on its exit is a crash.
    pub(super) fn mark_listening(&self) {
        let mut life = self.life.lock();
        life.has_listened = true;
        if let Some(running) = &mut life.running {
            running.up = true;
        }
    }

    pub(super) fn own_exits(&self) -> Vec<OwnExit> {
        self.life.lock().own_exits.clone()
    }

    pub(super) fn latest_own_exit(&self) -> Option<OwnExit> {
        let life = self.life.lock();
        life.own_exits.last().copied().filter(|_| life.has_exited_itself)
    }

    /// Whether any process of this node has listened.
    pub(super) fn has_listened(&self) -> bool {
        self.life.lock().has_listened
    }

    /// The future exit of the process, and whether it has listened. `None` if it is dead.
    pub(super) fn living(&self) -> Option<(Ended, bool)> {
        self.life.lock().running.as_ref().map(|r| (r.ended.clone(), r.up))
    }

    /// The future exit of a process that was killed, or asked to exit.
    pub(super) fn dying(&self) -> Option<Ended> {
        self.life
            .lock()
            .running
            .as_ref()
            .filter(|running| running.killed || running.terminated)
            .map(|running| running.ended.clone())
    }

    /// The end of the latest process, unless another runs.
    pub(super) fn latest(&self) -> Option<Ended> {
        let life = self.life.lock();
        life.latest.clone().filter(|_| life.running.is_none())
    }

    /// Waits until the exit callbacks of the previous process have run.
    pub(super) async fn settled(&self) {
        if let Some(mut ended) = self.latest() {
            let _ = ended.wait_for(Option::is_some).await;
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.life.lock().closed
    }

    /// Rejects all further processes.
    pub(super) fn close(&self) {
        self.life.lock().closed = true;
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.life.lock().running.as_ref().map(|r| r.pid.as_raw().cast_unsigned())
    }

    /// Sends a signal to the process and whatever it started; `None` if it is dead.
    pub(super) fn signal(&self, signal: Signal) -> Result<Option<Ended>, Errno> {
        let mut life = self.life.lock();
        let Some(running) = &mut life.running else { return Ok(None) };
        // A process that has already exited was not killed by growler.
        if signal == Signal::SIGKILL && !has_ended(running.pid) {
            running.killed = true;
        }
        running.tree.signal(signal)?;
        Ok(Some(running.ended.clone()))
    }

    /// Asks the process to exit, with a signal that it can handle; `None` if it is dead.
    pub(super) fn terminate(&self, signal: Signal) -> Result<Option<Ended>, Errno> {
        let mut life = self.life.lock();
        // A process that has already exited has crashed.
        let Some(running) = life.running.as_mut().filter(|r| !has_ended(r.pid)) else { return Ok(None) };
        running.tree.terminate(signal)?;
        running.terminated = true;
        Ok(Some(running.ended.clone()))
    }

    pub(super) fn state(&self) -> ProcessState {
        match &self.life.lock().running {
            Some(running) => child_state(running.pid),
            None => ProcessState::Dead,
        }
    }

    /// Blocks until the process is reaped and its callbacks have run.
    pub(super) fn join(&self, at_most: Duration) {
        let waiter = self.life.lock().waiter.take();
        let Some(waiter) = waiter else { return };
        let deadline = Instant::now() + at_most;
        while !waiter.is_finished() && Instant::now() < deadline {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Whether the kernel says that this child has ended. One that was reaped has.
fn has_ended(pid: Pid) -> bool {
    child_state(pid) == ProcessState::Dead
}
