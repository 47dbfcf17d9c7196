//! Clock skew for unmodified programs.
//!
//! Programs read the time through the vDSO, whether they are linked statically or dynamically. A node's first skew replaces the
//! clock functions in the vDSO of each of its processes ([`vdso`]), and a thread keeps doing so for those that start later
//! ([`tree`]). A forked child inherits the skew; a newly executed program has the host's time until that thread's next pass.
//!
//! Only the wall clock jumps and drifts. The kernel compares absolute deadlines with its own clocks, so a monotonic clock that had
//! drifted would make every such wait too long or too short for the rest of the process's life. Absolute deadlines on the wall
//! clock do have that error while a skew lasts: they expire late by its offset, or early if that is negative.
//!
//! Raw system calls, file timestamps and `CLOCK_TAI` are not skewed. Setuid, 32-bit and debugged processes cannot be
//! patched.

mod probe;
mod signal_frames;
mod stub;
mod threads;
mod tree;
mod vdso;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::thread::{self, Thread};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use growler_plan::NodeName;
use parking_lot::Mutex;

pub use self::probe::probe;
use self::stub::Skew;
use self::tree::{ProcessTable, Tree};
use self::vdso::{Patch, PatchError};
use crate::cluster::{ClockSetting, Clocks, ClusterError, Processes, Unavailable};
use crate::process::LocalProcesses;

/// Time between passes while a skewed node is down or starting, while one runs, and while none is skewed.
const POLL_STARTING: Duration = Duration::from_millis(1);
const POLL_SKEWED: Duration = Duration::from_millis(10);
const POLL_IDLE: Duration = Duration::from_millis(100);
/// How long a node counts as starting.
const STARTING: Duration = Duration::from_secs(1);
/// How long a failure must last to be reported. A process cannot be patched in the middle of an exec or exit.
const PATCH_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait for a node to read a clock.
const READING_TIMEOUT: Duration = Duration::from_millis(500);

/// The clocks of the nodes' processes.
#[derive(Debug)]
pub struct ProcessClocks {
    state: Arc<Mutex<State>>,
    follower: Thread,
}

/// Gives the ids of the processes from which all of a node's descend.
type FindRoots = dyn Fn(&str) -> Vec<u32> + Send;

struct Roots(Box<FindRoots>);

impl fmt::Debug for Roots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Roots").finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct State {
    patch: Patch,
    roots: Roots,
    table: ProcessTable,
    nodes: BTreeMap<NodeName, Node>,
}

#[derive(Debug, Default)]
struct Node {
    tree: Tree,
    skew: Skew,
    /// What drift had gained at the skew's anchor.
    gain_ns: i64,
}

impl ProcessClocks {
    /// Clocks that show the host's time until they are set.
    ///
    /// # Errors
    /// When this architecture or kernel is not supported.
    pub fn create(nodes: &[NodeName]) -> Result<Self, Unavailable> {
        let state = Arc::new(Mutex::new(State {
            patch: Patch::for_this_kernel().map_err(Unavailable::new)?,
            roots: Roots(Box::new(|_| Vec::new())),
            table: ProcessTable::default(),
            nodes: nodes.iter().map(|node| (node.clone(), Node::default())).collect(),
        }));
        let weak = Arc::downgrade(&state);
        let follow = move || {
            while let Some(pause) = weak.upgrade().map(|state| state.lock().patch_all()) {
                thread::park_timeout(pause);
            }
        };
        let follower = thread::Builder::new().name("growler-clocks".to_owned()).spawn(follow);
        let follower = follower.map_err(|e| Unavailable::new(format!("cannot start a thread: {e}")))?;
        Ok(Self { state, follower: follower.thread().clone() })
    }

    /// Sets the processes whose clocks are controlled.
    pub fn follow(&self, processes: &Arc<LocalProcesses>) {
        let processes = Arc::downgrade(processes);
        self.follow_pids(move |node| Vec::from_iter(processes.upgrade().and_then(|all| all.pid(node))));
    }

    /// The same for processes that growler did not start.
    pub(crate) fn follow_pids(&self, pids: impl Fn(&str) -> Vec<u32> + Send + 'static) {
        self.state.lock().roots = Roots(Box::new(pids));
    }

    /// Runs `work` off the runtime's threads: access to a process's memory can block.
    async fn blocking<T: Send + 'static>(
        &self,
        action: &'static str,
        node: &str,
        work: impl FnOnce(&Mutex<State>, &str) -> Result<T, String> + Send + 'static,
    ) -> Result<T, ClusterError> {
        let (state, name) = (Arc::clone(&self.state), node.to_owned());
        let result = tokio::task::spawn_blocking(move || work(&state, &name)).await;
        let error = |reason| ClusterError { action, node: node.to_owned(), reason };
        result.unwrap_or_else(|e| Err(e.to_string())).map_err(error)
    }
}

#[async_trait]
impl Clocks for ProcessClocks {
    async fn set(&self, node: &str, setting: ClockSetting) -> Result<(), ClusterError> {
        let set = move |state: &Mutex<State>, node: &str| {
            state.lock().nodes.get_mut(node).ok_or("there is no such node")?.set(setting, host_ns())?;
            match settle(state, node) {
                // The follower patches it once it runs again.
                Ok(()) | Err(PatchError::Busy(_)) => Ok(()),
                Err(e) => Err(e.to_string()),
            }
        };
        let result = self.blocking("set the clock of", node, set).await;
        self.follower.unpark();
        result
    }

    async fn reported_offset_ns(&self, node: &str) -> Result<i64, ClusterError> {
        self.blocking("read the clock of", node, read_offset).await
    }
}

impl Node {
    fn set(&mut self, setting: ClockSetting, now_ns: i64) -> Result<(), String> {
        if setting == ClockSetting::default() {
            (self.skew, self.gain_ns) = (Skew::default(), 0);
            return Ok(());
        }
        let gained = i128::from(now_ns - self.skew.anchor_ns) * i128::from(self.skew.drift_ppm) / 1_000_000;
        let gain_ns = self.gain_ns.saturating_add(i64::try_from(gained).unwrap_or(0));
        let offset_ns = setting.offset_ns.saturating_add(gain_ns);
        let skew = Skew { offset_ns, drift_ppm: setting.drift_ppm, anchor_ns: now_ns };
        if !skew.is_in_range() {
            return Err("the clock must run forward and stay between the years 1970 and 2255".to_owned());
        }
        (self.skew, self.gain_ns) = (skew, gain_ns);
        Ok(())
    }

    /// Gives every known process the skew. One that fails does not keep it from the others.
    fn patch(&self, patch: &Patch) -> Result<(), PatchError> {
        let failures = self.tree.members().iter().filter_map(|process| patch.apply(process, self.skew).err());
        failures.max_by_key(|e| !matches!(e, PatchError::Busy(_))).map_or(Ok(()), Err)
    }
}

impl State {
    fn find_processes(&mut self) -> Result<(), PatchError> {
        self.table.refresh().map_err(|e| PatchError::Failed(format!("cannot list /proc: {e}")))?;
        for (name, node) in &mut self.nodes {
            let roots = (self.roots.0)(name);
            node.tree.refresh(roots, &self.table).map_err(|e| PatchError::Failed(e.to_string()))?;
        }
        Ok(())
    }

    /// One pass of the follower; returns the time until the next. Failures that last are reported by the next `set` or reading.
    fn patch_all(&mut self) -> Duration {
        let _ = self.find_processes();
        let pass = |node: &Node| {
            let patched = node.patch(&self.patch).is_ok();
            if node.skew == Skew::default() {
                POLL_IDLE
            } else if patched && node.tree.age().is_none_or(|age| age < STARTING) {
                POLL_STARTING
            } else {
                POLL_SKEWED
            }
        };
        self.nodes.values().map(pass).min().unwrap_or(POLL_IDLE)
    }
}

/// Patches a node until all of its processes have its skew.
fn settle(state: &Mutex<State>, node: &str) -> Result<(), PatchError> {
    let deadline = Instant::now() + PATCH_TIMEOUT;
    loop {
        let last = Instant::now() >= deadline;
        let mut state = state.lock();
        let result = state
            .find_processes()
            .and_then(|()| state.nodes.get(node).map_or(Ok(()), |node| node.patch(&state.patch)));
        drop(state);
        if result.is_ok() || last {
            return result;
        }
        thread::sleep(POLL_STARTING * 5);
    }
}

/// Waits until a process of the node reads a clock, and compares the wall-clock time that it saw with the host's.
fn read_offset(state: &Mutex<State>, node: &str) -> Result<i64, String> {
    settle(state, node).map_err(|e| e.to_string())?;
    let (before, mailboxes): (i64, Vec<_>) = {
        let state = state.lock();
        let members = state.nodes.get(node).ok_or("there is no such node")?.tree.members();
        (host_ns(), members.iter().filter_map(|process| state.patch.request_reading(process)).collect())
    };
    if mailboxes.is_empty() {
        return Err("it is down, or its clock was never set".to_owned());
    }
    let deadline = Instant::now() + READING_TIMEOUT;
    loop {
        let last = Instant::now() >= deadline;
        if let Some(reading) = mailboxes.iter().find_map(vdso::Mailbox::reading) {
            return Ok(reading.saturating_sub(before.midpoint(host_ns())));
        }
        if last {
            return Err(format!("none of its processes read a clock within {READING_TIMEOUT:?}"));
        }
        thread::sleep(POLL_STARTING);
    }
}

/// The host's wall-clock time in nanoseconds since 1970.
fn host_ns() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
}
