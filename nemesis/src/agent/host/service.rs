//! Finds, stops, starts and pauses a node: the processes that `pid` and `cgroup` name, and their descendants.

mod server;
mod start;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use self::server::Servers;
use super::claims::Claims;
use super::journal::Journal;
use super::listing::{Listing, in_cgroup};
use super::members::{Members, Programs};
use super::namespace::Namespace;
use super::process::{await_condition, await_exit, lineage, signal_all, with_descendants};
use super::shell::{self, Output};
use crate::agent::protocol::{Companion, ConnectError, Member, NodeSpec, Process, Response};

/// How long a service manager or a pid file may lag behind the process.
const LAG: Duration = Duration::from_secs(1);
/// How often to look for processes that were forked while their parents were being stopped.
const FREEZE_ROUNDS: usize = 16;
/// While a node is one live process, polls rest this many times as long as `pid` took, which may be costly.
const REST_FACTOR: u32 = 20;
const REST_MAX: Duration = Duration::from_secs(3);

/// What `pid` says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lookup {
    Alive(Process),
    /// It names a process that has ended.
    Stale(u32),
    /// It names live processes, of which none is the main one.
    Partial,
    Absent,
}

/// What is known from the latest lookup.
#[derive(Default)]
struct Seen {
    members: Members,
    /// When the lookup began.
    began: Option<Instant>,
    rests_until: Option<Instant>,
    is_down: bool,
    /// These two outlast the process.
    addresses: BTreeSet<IpAddr>,
    shares_network: bool,
    claims: Claims,
    /// Why a process that `pid` names is not the node's.
    stranger: Option<String>,
    roots: Vec<String>,
    /// Whether `start` has been seen to work. Until then, a node that stays down may only show a wrong command.
    has_started: bool,
    /// Whether the node has been seen to listen on the port of its endpoint.
    listens_on_port: bool,
}

impl Seen {
    /// Accepts a new main process.
    fn claim(&mut self, main: Process) -> Result<(), ConnectError> {
        self.claims.claim_main(main)?;

        if let Ok(namespace) = Namespace::of(main.pid) {
            self.shares_network = matches!(namespace, Namespace::Own);
            self.addresses = namespace.addresses().unwrap_or_default();
        }
        Ok(())
    }
}

pub(crate) struct Service {
    spec: NodeSpec,
    journal: Arc<Journal>,
    seen: Mutex<Seen>,
    servers: Mutex<Servers>,
}

impl Service {
    pub(super) fn new(spec: NodeSpec, journal: Arc<Journal>) -> Self {
        let members = Members::with_subordinates(journal.entries().detached);
        let seen = Seen { members, has_started: spec.is_owned, ..Seen::default() };
        Self { spec, journal, seen: Mutex::new(seen), servers: Mutex::default() }
    }

    /// The main process of the latest lookup, if it is still alive.
    pub(super) fn main(&self) -> Option<Process> {
        self.seen.lock().members.main.filter(|main| main.is_alive())
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.main().map(|main| main.pid)
    }

    pub(super) fn companions(&self) -> Vec<Companion> {
        let mut companions = self.seen.lock().members.companions.clone();
        companions.retain(|companion| companion.process.is_alive());
        companions
    }

    pub(super) fn members(&self) -> Vec<Member> {
        self.seen.lock().members.listed.clone()
    }

    pub(super) fn roots(&self) -> Vec<String> {
        self.seen.lock().roots.clone()
    }

    fn companion_processes(&self) -> Vec<Process> {
        self.companions().iter().map(|companion| companion.process).collect()
    }

    /// The live processes that the lookups have found, and those that are in the cgroup now.
    fn named(&self) -> Result<Vec<Process>, String> {
        let mut named = self.seen.lock().members.named.clone();
        named.retain(|process| process.is_alive());

        let mut others = in_cgroup(&self.spec)?;
        others.retain(|process| !named.contains(process));
        Ok([named, others].concat())
    }

    /// The named processes, unless a fault on them and their descendants would hit the agent too.
    pub(super) fn targets(&self) -> Result<Vec<Process>, String> {
        let named = self.named()?;
        match lineage(std::process::id()).find(|pid| named.iter().any(|process| process.pid == *pid)) {
            Some(pid) => Err(contains_agent(pid)),
            None => Ok(named),
        }
    }

    pub(super) fn processes(&self) -> Result<Vec<Process>, String> {
        self.named().map(with_descendants)
    }

    fn has_several(&self) -> bool {
        self.seen.lock().members.has_several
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
        match self.list().await {
            Err(locked @ ConnectError::Locked(_)) => Err(locked),
            _ => Ok(()),
        }
    }

    /// The main process, or none if the node is down. An error means that its state is unknown.
    pub(super) async fn find(&self) -> Result<Option<Process>, String> {
        Ok(match self.look_up().await? {
            Lookup::Alive(main) => Some(main),
            Lookup::Stale(_) | Lookup::Partial | Lookup::Absent => None,
        })
    }

    /// The same, and finds the processes that have started since the latest lookup.
    pub(super) async fn find_all(&self) -> Result<Option<Process>, String> {
        // `pid` may ask the node, which cannot respond while it is paused.
        if self.is_paused() || self.is_whole_container() {
            return self.find().await;
        }

        match self.list().await {
            Err(e) if self.has_several() || self.main().is_none() => Err(e.to_string()),
            _ => Ok(self.main()),
        }
    }

    /// Whether `pid` has only ever named the first process of a container. All others descend from that one, so `pid` has nothing
    /// to add while it lives.
    fn is_whole_container(&self) -> bool {
        !self.has_several()
            && self.spec.cgroup.is_none()
            && self.main().is_some_and(Process::is_container_init)
    }

    /// The main process. It runs `pid` only if the node may have other processes than that one's descendants.
    pub(super) async fn find_cheaply(&self) -> Result<Option<Process>, String> {
        if self.has_several() { self.find_all().await } else { self.find().await }
    }

    fn is_paused(&self) -> bool {
        !self.journal.entries().paused.is_empty()
    }

    /// Notices a crash, a new process, or a restart by somebody else.
    pub(crate) async fn poll(&self) {
        let entries = self.journal.entries();
        let rests = self.seen.lock().rests_until.is_some_and(|until| Instant::now() < until);
        let is_changing = entries.restart.is_some() || entries.starting.is_some_and(Process::is_alive);
        if is_changing || (rests && !self.has_several() && self.main().is_some()) {
            return;
        }

        if self.find_all().await.is_err() {
            self.seen.lock().is_down = false;
        }
    }

    async fn look_up(&self) -> Result<Lookup, String> {
        match self.main() {
            Some(main) => Ok(Lookup::Alive(main)),
            None => self.list().await.map_err(|e| e.to_string()),
        }
    }

    async fn list(&self) -> Result<Lookup, ConnectError> {
        let began = Instant::now();
        let mut listing =
            Listing::read(&self.spec, &self.journal.directory).await.map_err(ConnectError::Failed)?;

        let mut seen = self.seen.lock();
        let entries = self.journal.entries();
        let is_stopping = entries.stopping.iter().any(|process| process.is_alive());

        let mut members = seen.members.clone();
        members.retain(Process::is_alive);

        // A concurrent lookup may have seen a later state. And what is left during a stop is no new node.
        if seen.began <= Some(began) && (members.main.is_some() || !is_stopping) {
            let main =
                members.main.or_else(|| Some(members.choose_main(&listing, &entries.programs)?.process));
            seen.stranger = seen.claims.remove_strangers(&mut listing, main);
            seen.roots = listing.printed_roots().map(ToString::to_string).collect();
            members.update(&listing, &entries.programs);
            seen.began = Some(began);
        }

        let main = members.main;
        if let Some(main) = main.filter(|main| seen.members.main != Some(*main)) {
            seen.claim(main)?;
        }
        self.journal_roles(&members).map_err(ConnectError::Failed)?;
        seen.members = members;
        seen.is_down = main.is_none();
        seen.rests_until = Some(Instant::now() + (began.elapsed() * REST_FACTOR).min(REST_MAX));

        let dead = listing.first.filter(|pid| Process::find(*pid).is_none());
        let otherwise =
            if listing.printed_roots().next().is_none() { Lookup::Absent } else { Lookup::Partial };
        Ok(main.map(Lookup::Alive).or(dead.map(Lookup::Stale)).unwrap_or(otherwise))
    }

    fn journal_roles(&self, members: &Members) -> Result<(), String> {
        self.journal.update(|entries| {
            if members.main.is_some() && members.main != entries.stopped {
                entries.detached.clone_from(&members.detached);
                entries.programs = Programs::default();
            }
        })
    }

    async fn run(&self, command: &str) -> Result<Output, String> {
        shell::run(command, &self.journal.directory, self.spec.deadline).await
    }

    /// Only for faults: heals and the final stop just spare a stranger.
    pub(super) fn check_no_stranger(&self) -> Result<(), String> {
        self.seen.lock().stranger.clone().map_or(Ok(()), Err)
    }

    pub(super) fn check_signals(&self) -> Result<(), String> {
        if let Some(cgroup) = &self.spec.cgroup
            && in_cgroup(&self.spec)?.is_empty()
            && self.main().is_some()
        {
            return Err(format!(
                "the node runs, but {} has no process; correct `cgroup`",
                cgroup.path.display()
            ));
        }

        for process in self.targets()? {
            if process.pid == 1 {
                return Err(contains_agent(process.pid));
            }
            process.signal(None)?;
        }
        Ok(())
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
        self.find_all().await?;
        let main = self.find_unpaused().await?.ok_or("it is down")?;
        self.check_no_stranger()?;
        self.check_signals()?;

        self.freeze().await?;
        let has_settled = await_condition(self.spec.deadline, || main.is_stopped() || !main.is_alive()).await;
        if has_settled && main.is_alive() {
            Ok(())
        } else {
            Err(format!("process {} did not stop", main.pid))
        }
    }

    /// Sends SIGSTOP to all of the node's processes, and returns them.
    async fn freeze(&self) -> Result<Vec<Process>, String> {
        let frozen = self.freeze_beside(Vec::new())?;
        if !self.has_several() {
            return Ok(frozen);
        }

        // The manager may have detached another since the lookup.
        let _ = timeout(LAG, self.list()).await;
        self.freeze_beside(frozen)
    }

    fn freeze_beside(&self, mut frozen: Vec<Process>) -> Result<Vec<Process>, String> {
        for _ in 0..FREEZE_ROUNDS {
            let mut found = with_descendants(self.targets()?);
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
        let Some(main) = self.find_all().await? else {
            if restart.is_none() {
                // Others may have outlived their manager.
                self.kill(&with_descendants(self.targets()?)).await?;
                self.check_not_starting()?;
                self.journal.update(|entries| entries.programs = Programs::default())?;
            }
            if self.journal.entries().restart.is_none() {
                return Ok(Response::Unchanged);
            }
            // A fault holds it down already.
            self.journal.update(|entries| entries.restart = restart)?;
            return Ok(Response::Stopped { was_killed: None });
        };

        let mut programs = Programs::default();
        if restart.is_some() {
            self.check_no_stranger()?;
            programs.clone_from(&self.seen.lock().members.programs);
        }
        self.check_signals()?;

        let mut bystanders = Process::all();
        let tree = self.processes()?;
        bystanders.retain(|process| !tree.contains(process));
        self.seen.lock().claims.bystanders = bystanders;

        self.note_server_crash();
        self.journal.update(|entries| {
            entries.restart = restart;
            entries.programs = programs;
            entries.stopped = Some(main);
            entries.starting = None;
            entries.start_mark = None;
            entries.stopping.clone_from(&tree);
            entries.is_stop_graceful = is_graceful;
        })?;

        let command = if is_graceful { &self.spec.shutdown } else { &self.spec.kill };
        let mut was_killed = None;
        match command {
            Some(command) => self.stop_with(command, main, is_graceful).await?,
            None if is_graceful => was_killed = Some(!self.terminate(main, &tree).await?),
            // Frozen first, so that none escapes by losing its parent, or reacts to another's death.
            None => {
                let frozen = self.freeze().await?;
                self.journal.update(|entries| entries.stopping.clone_from(&frozen))?;
                self.kill(&frozen).await?;
            }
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
        let awaited = [vec![main], self.companion_processes()].concat();
        if let Err(why) = self.run(command).await?.success(command) {
            // The heal has no stop to complete. After a success it has, or the node could exit later.
            self.journal.update(|entries| entries.stopping.clear())?;
            return Err(why);
        }

        let limit = if is_graceful { self.spec.shutdown_timeout } else { self.spec.deadline };
        await_exit(&awaited, limit).await;
        match awaited.iter().find(|process| process.is_alive()) {
            Some(left) => Err(format!("`{command}` succeeded, but process {} is still there", left.pid)),
            None => Ok(()),
        }
    }

    /// Asks the node to exit, and kills it if that takes too long. Returns whether it exited by itself.
    async fn terminate(&self, main: Process, tree: &[Process]) -> Result<bool, String> {
        let signal: Signal = self.spec.shutdown_signal.parse().map_err(|_| "the host has no such signal")?;
        let limit = self.spec.shutdown_timeout;
        let began = Instant::now();
        let companions = self.companion_processes();

        // A manager stops the others in its own way. Only those that it leaves get the signal.
        main.signal(signal)?;
        if await_exit(&[main], limit).await {
            signal_all(&companions, signal)?;
        }

        let has_exited = await_exit(tree, limit.saturating_sub(began.elapsed())).await;
        if main.is_alive() {
            // It may have started others meanwhile.
            self.kill(&self.freeze().await?).await?;
        }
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
}

fn contains_agent(pid: u32) -> String {
    format!(
        "the node includes process {pid}, without which the agent cannot run; start the agent outside the node, such \
         as on a container's host"
    )
}
