//! Finds, stops, starts and pauses a node: the process that `pid` names, and its descendants.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::journal::Journal;
use super::namespace::Namespace;
use super::process::{await_condition, await_exit, is_hidden, lineage, signal_all};
use super::shell::{self, Job, Output};
use crate::agent::protocol::{ConnectError, NodeSpec, Process, Response};

const POLL: Duration = Duration::from_millis(100);
/// How long a service manager or a pid file may lag behind the process.
const LAG: Duration = Duration::from_secs(1);
/// How often to look for processes that were forked while their parents were being stopped.
const FREEZE_ROUNDS: usize = 16;

/// What `pid` says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lookup {
    Alive(Process),
    /// It names a process that has ended.
    Stale(u32),
    Absent,
}

/// What is known from the latest lookup.
#[derive(Default)]
struct Seen {
    main: Option<Process>,
    is_down: bool,
    /// These two outlast the process.
    addresses: BTreeSet<IpAddr>,
    shares_network: bool,
    /// A lock on the process's directory in `/proc`. It excludes a run whose file describes this node in other words.
    claim: Option<File>,
    /// The host's other processes at the latest stop. None of them can be the restarted node.
    bystanders: Vec<Process>,
    /// Whether `start` has been seen to work. Until then, a node that stays down may only show a wrong command.
    has_started: bool,
}

pub(crate) struct Service {
    spec: NodeSpec,
    journal: Arc<Journal>,
    seen: Mutex<Seen>,
}

impl Service {
    pub(super) fn new(spec: NodeSpec, journal: Arc<Journal>) -> Self {
        Self { spec, journal, seen: Mutex::default() }
    }

    /// The main process of the latest lookup, if it is still alive.
    pub(super) fn main(&self) -> Option<Process> {
        self.seen.lock().main.filter(|main| main.is_alive())
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.main().map(|main| main.pid)
    }

    pub(super) fn is_down(&self) -> bool {
        self.seen.lock().is_down
    }

    pub(super) fn addresses(&self) -> BTreeSet<IpAddr> {
        self.seen.lock().addresses.clone()
    }

    /// None while a container is down.
    pub(super) fn namespace(&self) -> Result<Option<Namespace>, String> {
        if self.seen.lock().shares_network {
            return Ok(Some(Namespace::Own));
        }

        match self.pid().map(Namespace::of).transpose() {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound || self.main().is_none() => Ok(None),
            found => found
                .map_err(|e| format!("cannot open the node's network namespace: {e}; run the agent as root")),
        }
    }

    /// The first lookup. It fails only if another run has the node.
    pub(crate) async fn discover(&self) -> Result<(), ConnectError> {
        let lookup = self.run(&self.spec.pid).await.and_then(|output| parse_lookup(&self.spec.pid, &output));
        lookup.map_or(Ok(()), |lookup| self.remember(lookup))
    }

    /// The main process, or none if the node is down. An error means that its state is unknown.
    pub(super) async fn find(&self) -> Result<Option<Process>, String> {
        Ok(match self.look_up().await? {
            Lookup::Alive(main) => Some(main),
            Lookup::Stale(_) | Lookup::Absent => None,
        })
    }

    /// Notices a crash, or a restart by somebody else.
    pub(crate) async fn poll(&self) {
        if self.journal.entries().restart.is_none() && self.look_up().await.is_err() {
            self.seen.lock().is_down = false;
        }
    }

    async fn look_up(&self) -> Result<Lookup, String> {
        if let Some(main) = self.main() {
            return Ok(Lookup::Alive(main));
        }

        let lookup = parse_lookup(&self.spec.pid, &self.run(&self.spec.pid).await?)?;
        // A concurrent lookup may have seen a later state.
        if let Some(main) = self.main() {
            return Ok(Lookup::Alive(main));
        }
        if let Lookup::Alive(main) = lookup
            && self.seen.lock().bystanders.contains(&main)
        {
            return Err(format!(
                "`pid` now names process {}, which ran beside the node; correct `pid`",
                main.pid
            ));
        }

        self.remember(lookup).map_err(|e| e.to_string())?;
        Ok(lookup)
    }

    fn remember(&self, lookup: Lookup) -> Result<(), ConnectError> {
        let mut seen = self.seen.lock();
        seen.main = None;
        let Lookup::Alive(main) = lookup else {
            seen.is_down = true;
            return Ok(());
        };

        let path = format!("/proc/{}", main.pid);
        seen.claim = File::open(&path).ok();
        if let Some(Err(TryLockError::WouldBlock)) = seen.claim.as_ref().map(File::try_lock) {
            return Err(ConnectError::Locked(path));
        }

        seen.main = Some(main);
        seen.is_down = false;
        if let Ok(namespace) = Namespace::of(main.pid) {
            seen.shares_network = matches!(namespace, Namespace::Own);
            seen.addresses = namespace.addresses().unwrap_or_default();
        }
        Ok(())
    }

    async fn run(&self, command: &str) -> Result<Output, String> {
        shell::run(command, &self.journal.directory, self.spec.deadline).await
    }

    pub(super) fn check_signals(&self) -> Result<(), String> {
        let Some(main) = self.main() else { return Ok(()) };
        if main.pid == 1 || main.contains_agent() {
            return Err(format!(
                "`pid` names process {}, without which the agent cannot run; start the agent outside the node, such \
                 as on a container's host",
                main.pid
            ));
        }
        main.signal(None)
    }

    /// Like [`Service::find`], but fails for a node that somebody else has paused.
    pub(super) async fn find_unpaused(&self) -> Result<Option<Process>, String> {
        match self.find().await? {
            Some(main) if main.is_stopped() && !self.journal.entries().paused.contains(&main) => Err(
                format!("somebody else has paused it; resume it with `kill -CONT {}` on its host", main.pid),
            ),
            found => Ok(found),
        }
    }

    pub(super) async fn pause(&self) -> Result<(), String> {
        let main = self.find_unpaused().await?.ok_or("it is down")?;
        self.check_signals()?;

        self.freeze(main)?;
        let has_settled = await_condition(self.spec.deadline, || main.is_stopped() || !main.is_alive()).await;
        if has_settled && main.is_alive() {
            Ok(())
        } else {
            Err(format!("process {} did not stop", main.pid))
        }
    }

    /// Sends SIGSTOP to the whole tree, and returns it.
    fn freeze(&self, main: Process) -> Result<Vec<Process>, String> {
        let mut frozen = Vec::new();
        for _ in 0..FREEZE_ROUNDS {
            let mut found = main.tree();
            found.retain(|process| !frozen.contains(process));
            if found.is_empty() {
                break;
            }

            self.journal.update(|entries| entries.paused.extend(&found))?;
            found.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
            frozen.extend(found);
        }
        Ok(frozen)
    }

    /// The kernel resumes a process before it returns from sending SIGCONT.
    pub(super) fn resume(&self) -> Result<(), String> {
        signal_all(&self.journal.entries().paused, Signal::SIGCONT)?;
        self.journal.update(|entries| entries.paused.clear())
    }

    pub(super) async fn stop(&self, is_graceful: bool, restart: Option<String>) -> Result<Response, String> {
        let Some(main) = self.find().await? else {
            if self.journal.entries().restart.is_none() {
                return Ok(Response::Unchanged);
            }
            // A fault holds it down already.
            self.journal.update(|entries| entries.restart = restart)?;
            return Ok(Response::Stopped { was_killed: None });
        };
        self.check_signals()?;

        let mut bystanders = Process::all();
        let tree = main.tree();
        bystanders.retain(|process| !tree.contains(process));
        self.seen.lock().bystanders = bystanders;

        self.journal.update(|entries| {
            entries.restart = restart;
            entries.stopped = Some(main);
            entries.stopping.clone_from(&tree);
            entries.is_stop_graceful = is_graceful;
        })?;

        let command = if is_graceful { &self.spec.shutdown } else { &self.spec.kill };
        let mut was_killed = None;
        match command {
            Some(command) => self.stop_with(command, main, is_graceful).await?,
            None if is_graceful => was_killed = Some(!self.terminate(main, &tree).await?),
            // Frozen first, so that none escapes by losing its parent, or reacts to another's death.
            None => self.kill(&self.freeze(main)?).await?,
        }

        self.seen.lock().is_down = true;
        self.resume()?;
        self.journal.update(|entries| {
            entries.stopping.clear();
            entries.is_upgraded = false;
        })?;
        Ok(Response::Stopped { was_killed })
    }

    async fn stop_with(&self, command: &str, main: Process, is_graceful: bool) -> Result<(), String> {
        if let Err(why) = self.run(command).await?.success(command) {
            // The heal has no stop to complete. After a success it has, or the node could exit later.
            self.journal.update(|entries| entries.stopping.clear())?;
            return Err(why);
        }

        let limit = if is_graceful { self.spec.shutdown_timeout } else { self.spec.deadline };
        if await_exit(&[main], limit).await {
            return Ok(());
        }
        Err(format!("`{command}` succeeded, but process {} is still there", main.pid))
    }

    /// Asks the node to exit, and kills it if that takes too long. Returns whether it exited by itself.
    async fn terminate(&self, main: Process, tree: &[Process]) -> Result<bool, String> {
        let signal: Signal = self.spec.shutdown_signal.parse().map_err(|_| "the host has no such signal")?;
        main.signal(signal)?;

        let has_exited = await_exit(tree, self.spec.shutdown_timeout).await;
        self.kill(tree).await?;
        Ok(has_exited)
    }

    async fn kill(&self, processes: &[Process]) -> Result<(), String> {
        signal_all(processes, Signal::SIGKILL)?;
        if await_exit(processes, self.spec.deadline).await {
            return Ok(());
        }
        Err(format!("it is still there {:?} after SIGKILL", self.spec.deadline))
    }

    /// Starts the node, unless it runs. Also succeeds if a new process has crashed at once, which the status then shows.
    pub(super) async fn start(&self, command: &str, is_upgrade: bool) -> Result<Response, String> {
        self.complete_interrupted().await?;

        let before = match self.look_up().await {
            // `pid` may fail just because the node is dead, which is no reason to skip its heal.
            Err(_) if self.journal.entries().restart.is_some() => Lookup::Absent,
            lookup => lookup?,
        };
        let response = match before {
            Lookup::Alive(main) => {
                // A stop that has failed does not explain every later exit.
                self.journal.update(|entries| _ = entries.stopped.take_if(|stopped| *stopped == main))?;
                Response::Unchanged
            }
            before => {
                self.journal.update(|entries| entries.is_upgraded = is_upgrade)?;
                let launched = self.launch(command, before).await;
                self.journal.update(|entries| entries.starting = None)?;
                launched?
            }
        };

        if response != Response::StayedDown {
            self.journal.update(|entries| entries.restart = None)?;
        }
        Ok(response)
    }

    /// Completes a stop or a start that the end of a lease has interrupted.
    async fn complete_interrupted(&self) -> Result<(), String> {
        let entries = self.journal.entries();

        // A graceful stop gets its full time: the node may be saving its data.
        let patience = if entries.is_stop_graceful { self.spec.shutdown_timeout } else { Duration::ZERO };
        if !await_exit(&entries.stopping, patience).await {
            self.kill(&entries.stopping).await?;
        }
        if let Some(shell) = entries.starting {
            await_exit(&[shell], self.spec.deadline).await;
            sleep(LAG).await;
        }

        self.journal.update(|entries| {
            entries.stopping.clear();
            entries.starting = None;
        })
    }

    async fn launch(&self, command: &str, before: Lookup) -> Result<Response, String> {
        let job = Job::spawn(command, &self.journal.directory)?;
        self.journal.update(|entries| entries.starting = job.pid().and_then(Process::find))?;
        job.wait(self.spec.deadline).await?.success(command)?;

        let began = Instant::now();
        let mut previous = Ok(before);
        while began.elapsed() < self.spec.deadline {
            let lookup = self.look_up().await;
            let has_settled = lookup != Ok(before) && lookup == previous && began.elapsed() >= LAG;
            match lookup {
                Ok(Lookup::Alive(_)) => {
                    self.seen.lock().has_started = true;
                    return Ok(Response::Done);
                }
                Ok(Lookup::Stale(_)) if has_settled => break,
                Ok(Lookup::Absent) if has_settled => {
                    return Err(format!("`{command}` ran before the node's manager had noticed its death"));
                }
                _ => previous = lookup,
            }
            sleep(POLL).await;
        }

        let has_crashed = previous.is_ok() && self.seen.lock().has_started;
        Ok(if has_crashed { Response::Done } else { Response::StayedDown })
    }

    /// Starts the node, if a fault holds it down.
    pub(super) async fn restart(&self) -> Result<(), String> {
        let Some(command) = self.journal.entries().restart else { return Ok(()) };
        self.start(&command, false).await?.into_started().map(drop)
    }

    /// Restarts the node with its own version, if it runs the other.
    pub(super) async fn roll_back(&self) -> Result<(), String> {
        if !self.journal.entries().is_upgraded {
            // An earlier attempt may have stopped it, and failed to start it.
            return self.restart().await;
        }

        self.complete_interrupted().await?;
        self.stop(false, Some(self.spec.start.clone())).await?;
        self.start(&self.spec.start, false).await?.into_started().map(drop)
    }
}

fn parse_lookup(command: &str, output: &Output) -> Result<Lookup, String> {
    // This is how `pgrep` and `pidof` say that there is no such process.
    let is_no_match = output.status.code() == Some(1) && output.stderr.is_empty();
    if !output.status.success() && !is_no_match {
        return Err(output.failure(command));
    }

    let pids: Result<Vec<u32>, _> = output.stdout.split_whitespace().map(str::parse).collect();
    let mut pids =
        pids.map_err(|_| format!("`{command}` printed `{}`, which is no process id", output.stdout))?;
    pids.retain(|pid| *pid != 0);
    if let Some(pid) = pids.iter().find(|pid| is_hidden(**pid)) {
        return Err(format!("/proc hides process {pid}; run the agent as root"));
    }

    let roots = pids.iter().filter(|pid| !lineage(**pid).skip(1).any(|ancestor| pids.contains(&ancestor)));
    let alive: Vec<_> = roots.filter_map(|pid| Process::find(*pid)).collect();
    match alive[..] {
        [] => Ok(pids.first().map_or(Lookup::Absent, |pid| Lookup::Stale(*pid))),
        [main] => Ok(Lookup::Alive(main)),
        _ => Err(format!("`{command}` names {} unrelated processes, and must name one", alive.len())),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    fn lookup(code: i32, stdout: &str, stderr: &str) -> Result<Lookup, String> {
        let status = ExitStatus::from_raw(code << 8);
        parse_lookup("pid", &Output { status, stdout: stdout.to_owned(), stderr: stderr.to_owned() })
    }

    #[test]
    fn a_lookup_that_failed_is_no_evidence() {
        assert!(lookup(1, "", "cannot reach the daemon").is_err());
        assert!(lookup(137, "", "").is_err());
        assert!(lookup(0, "MainPID=7", "").is_err());
        assert!(lookup(0, "-1", "").is_err());
    }

    #[test]
    fn a_node_is_down_if_no_live_process_is_named() {
        assert_eq!(lookup(0, "0", ""), Ok(Lookup::Absent));
        assert_eq!(lookup(1, "", ""), Ok(Lookup::Absent));
        assert_eq!(lookup(0, "4294967295", ""), Ok(Lookup::Stale(u32::MAX)));
        assert!(matches!(lookup(0, &std::process::id().to_string(), "a warning"), Ok(Lookup::Alive(_))));
    }
}
