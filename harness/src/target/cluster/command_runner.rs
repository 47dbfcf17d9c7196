//! Runs the user's commands with a deadline, and verifies their effect.
//!
//! A command may succeed without doing anything. So after each, the node's state is polled until it is as wanted: with the
//! `status` command, or else at the node's endpoint. If it never is, the error quotes the command.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use growler_nemesis::cluster::{ClusterError, NodeName, ProcessState};
use growler_nemesis::network::switch::SwitchNetwork;
use nix::errno::Errno;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use tokio::process::Command;

use super::error;
use super::journal::Journal;
use crate::spec::{ClusterFile, Commands, Condition, HttpProbe, Lifecycle, Variables};
use crate::target::probe_client::ProbeClient;
use crate::target::shortage::{self, StartShortage};

const LOOK_EVERY: Duration = Duration::from_millis(200);

/// An endpoint that takes longer to respond counts as paused.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);

/// The most bytes of a command's output that are read.
const LONGEST: u64 = 64 * 1024;

/// The most bytes of an HTTP response that are read. Metrics pages are long.
const LONGEST_PAGE: usize = 16 * 1024 * 1024;

/// The most characters of a command's output that an error quotes.
const QUOTED_MAX: usize = 300;

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) reason: String,
    shortage: Option<Errno>,
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, shortage: None }
    }
}

/// Kills a process group when it is dropped.
struct Group(Option<Pid>);

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            let _ = killpg(group, Signal::SIGKILL);
        }
    }
}

#[derive(Debug)]
pub(super) struct CommandRunner {
    file: Arc<ClusterFile>,
    /// Holds the output of running commands.
    scratch: PathBuf,
    /// Counts commands, to name their output files.
    executed: AtomicU64,
    /// None if every fault ends with this process.
    journal: Option<Journal>,
    switch: Option<Arc<SwitchNetwork>>,
    http: ProbeClient,
    states: Mutex<BTreeMap<NodeName, ProcessState>>,
    /// How long the logs were when their nodes were last started.
    logged: Mutex<BTreeMap<NodeName, u64>>,
    /// Nodes that faults have taken away.
    away: Mutex<BTreeSet<NodeName>>,
    /// Nodes that were down when the run began. They are stopped again at its end.
    started: Mutex<BTreeSet<NodeName>>,
    pub(super) shortage: StartShortage,
}

impl CommandRunner {
    pub(super) fn new(
        file: &Arc<ClusterFile>,
        scratch: &Path,
        journal: Option<Journal>,
        switch: Option<Arc<SwitchNetwork>>,
    ) -> Self {
        Self {
            file: Arc::clone(file),
            scratch: scratch.to_owned(),
            executed: AtomicU64::default(),
            journal,
            http: ProbeClient::new(switch.as_ref().map(|_| SwitchNetwork::CONTROL.into())),
            switch,
            states: Mutex::default(),
            logged: Mutex::default(),
            away: Mutex::default(),
            started: Mutex::default(),
            shortage: StartShortage::default(),
        }
    }

    /// Messages quote commands and their output, and are stored with the run.
    fn redact(&self, text: &str) -> String {
        self.file.vars.secrets().redact(text)
    }

    /// Runs a command to its end, and returns its output.
    async fn execute(&self, command: &str, mut shell: Command) -> Result<String, Failure> {
        shell.args(["-c", command]);
        let command = self.redact(command);
        let not_run = |e: std::io::Error| Failure {
            reason: format!("`{command}` cannot be run: {e}"),
            shortage: shortage::of_os_error(e.raw_os_error()),
        };
        let mut said = self.output_file().map_err(not_run)?;
        let (out, error) = (said.try_clone(), said.try_clone());
        shell.current_dir(self.file.folder()).process_group(0).kill_on_drop(true);
        shell.stdin(Stdio::null());
        shell.stdout(out.map_err(not_run)?).stderr(error.map_err(not_run)?);
        let mut child = shell.spawn().map_err(not_run)?;
        let mut group = Group(child.id().map(|id| Pid::from_raw(id.cast_signed())));
        let Ok(ended) = tokio::time::timeout(self.file.deadline, child.wait()).await else {
            return Err(
                format!("`{command}` timed out after {:?} and was stopped", self.file.deadline).into()
            );
        };
        let status = ended.map_err(|e| format!("`{command}`: {e}"))?;
        // A process that it left in the background may be the node itself.
        group.0 = None;
        let mut bytes = Vec::new();
        let read = said.rewind().and_then(|()| said.take(LONGEST).read_to_end(&mut bytes));
        read.map_err(|e| format!("cannot read the output of `{command}`: {e}"))?;
        let said = String::from_utf8_lossy(&bytes).trim().to_owned();
        if status.success() {
            return Ok(said);
        }
        let said: String = self.redact(&said).chars().take(QUOTED_MAX).collect();
        Err(Failure {
            reason: format!("`{command}` failed ({status}): {said}"),
            shortage: shortage::in_output(&said),
        })
    }

    /// A file for a command's output. A background process could hold a pipe open for ever.
    fn output_file(&self) -> std::io::Result<File> {
        let path = self.scratch.join(format!("said-{}", self.executed.fetch_add(1, Ordering::Relaxed)));
        let file = OpenOptions::new().read(true).append(true).create_new(true).open(&path)?;
        std::fs::remove_file(path)?;
        Ok(file)
    }

    /// Heals the faults in a killed run's journal. Returns a line for each.
    pub(super) async fn mend(&self) -> anyhow::Result<Vec<String>> {
        let Some(journal) = &self.journal else { return Ok(Vec::new()) };
        let mut mended = Vec::new();
        for (what, command) in journal.broken() {
            let shown = self.redact(&command);
            tracing::warn!("an earlier run was killed after `{what}`: healing with `{shown}`");
            let wrong = |e| {
                let path = journal.path.display();
                anyhow::anyhow!(
                    "an earlier run did `{what}`, and that cannot be undone: {e}; once you have fixed it, \
                     remove {path}"
                )
            };
            self.execute(&command, Command::new("sh")).await.map_err(|e| wrong(e.reason))?;
            journal.is_mended(&what)?;
            mended.push(format!("healed `{what}` with `{shown}`"));
        }
        Ok(mended)
    }

    fn breaks(&self, what: &str, mend: &str) -> std::io::Result<()> {
        self.journal.as_ref().map_or(Ok(()), |journal| journal.breaks(what, mend))
    }

    fn is_mended(&self, what: &str) -> std::io::Result<()> {
        self.journal.as_ref().map_or(Ok(()), |journal| journal.is_mended(what))
    }

    /// Renders a command for a node, and runs it.
    pub(super) async fn run(&self, what: &str, place: &Variables, template: &str) -> Result<String, String> {
        let command = place.fill(template).map_err(|e| format!("{what}: {e:#}"))?;
        self.execute(&command, Command::new("sh")).await.map_err(|failure| {
            let reason = format!("{what}: {}", failure.reason);
            self.shortage.note(failure.shortage.filter(|_| what == "start"), &reason);
            reason
        })
    }

    /// Runs a probe once. Returns its output if it succeeds.
    pub(super) async fn holds(
        &self,
        what: &str,
        place: &Variables,
        is: &Condition,
    ) -> Result<String, Failure> {
        match is {
            Condition::Command(command) => {
                let command = place.fill(command).map_err(|e| format!("{what}: {e:#}"))?;
                let mut shell = Command::new("sh");
                // A node's own probes must reach it also while it is cut off.
                if let (Some(switch), "ready" | "leads") = (&self.switch, what) {
                    switch.run_on(&place.own.node, shell.as_std_mut());
                }
                self.execute(&command, shell)
                    .await
                    .map_err(|e| Failure { reason: format!("{what}: {}", e.reason), ..e })
            }
            Condition::Http(page) => {
                let probed = self.probe_http(place, page).await;
                probed.map_err(|e| format!("{what}: {}", self.redact(&e)).into())
            }
            Condition::Log(text) => {
                let from = self.logged.lock().get(&place.own.node).copied().unwrap_or(0);
                match since(&place.log, from).map_err(|e| format!("{what}: {}: {e}", place.log))? {
                    said if said.contains(text) => Ok(text.clone()),
                    _ => Err(format!("{what}: its log does not contain `{text}`").into()),
                }
            }
        }
    }

    async fn probe_http(&self, place: &Variables, page: &HttpProbe) -> Result<String, String> {
        let url = place.fill(&page.url).map_err(|e| format!("{e:#}"))?;
        let told = |e: reqwest::Error| format!("{url}: {}", e.without_url());
        let answer = self.http.get(&url).timeout(self.file.deadline).send().await;
        let mut answer = answer.and_then(reqwest::Response::error_for_status).map_err(told)?;
        let mut text = Vec::new();
        while let Some(part) = answer.chunk().await.map_err(told)?.filter(|_| text.len() < LONGEST_PAGE) {
            text.extend_from_slice(&part);
        }
        match page.matches(place, &String::from_utf8_lossy(&text)) {
            Ok(true) => Ok(url),
            Ok(false) => Err(format!("the response from {url} does not match")),
            Err(e) => Err(format!("{url}: {e:#}")),
        }
    }

    /// Call it before a node starts: log probes ignore the lines of its earlier processes.
    pub(super) fn starts(&self, place: &Variables) {
        let length = std::fs::metadata(&place.log).map_or(0, |log| log.len());
        self.logged.lock().insert(place.own.node.clone(), length);
    }

    pub(super) async fn until_ready(&self, place: &Variables, ready: &Condition) -> Result<(), String> {
        let deadline = Instant::now() + self.file.deadline;
        loop {
            match self.holds("ready", place, ready).await {
                Ok(_) => return Ok(()),
                Err(Failure { reason, shortage }) if Instant::now() >= deadline => {
                    self.shortage.note(shortage, &reason);
                    return Err(reason);
                }
                Err(_) => tokio::time::sleep(LOOK_EVERY).await,
            }
        }
    }

    /// A node's last known state.
    pub(super) fn state(&self, node: &str) -> ProcessState {
        self.states.lock().get(node).copied().unwrap_or(ProcessState::Running)
    }

    fn commands(&self, node: &str) -> Option<&Commands> {
        match &self.file.nodes.get(node)?.lifecycle {
            Lifecycle::Commands(commands) => Some(commands),
            _ => None,
        }
    }

    /// The node's `start` command, or `upgrade` while it is upgraded.
    fn start_of<'a>(&'a self, place: &Variables, commands: &'a Commands) -> &'a String {
        let upgrade = self.file.nodes.get(&place.own.node).and_then(|node| node.upgrade.as_ref());
        upgrade.filter(|_| place.upgraded().exists()).unwrap_or(&commands.start)
    }

    /// Changes a node's state with one of its commands, and verifies the change.
    pub(super) async fn bring(
        &self,
        place: &Variables,
        action: &'static str,
        wanted: ProcessState,
    ) -> Result<(), ClusterError> {
        let node = place.own.node.as_str();
        let wrong = |why: &str| error(action, node, why);
        let commands = self.commands(node).ok_or_else(|| wrong("growler does not manage this node"))?;
        let (order, undo) = match action {
            "kill" => (Some(&commands.kill), Some(&commands.start)),
            "shutdown" => (commands.shutdown.as_ref(), Some(&commands.start)),
            "pause" => (commands.pause.as_ref(), commands.resume.as_ref()),
            "resume" => (commands.resume.as_ref(), None),
            _ => (Some(self.start_of(place, commands)), None),
        };
        let order = order.ok_or_else(|| wrong("the cluster file has no command for it"))?;
        if wanted == ProcessState::Running {
            return self.bring_back(place, action, order).await;
        }
        if !self.reserve_outage(node) {
            let most = self.file.max_unavailable;
            return Err(wrong(&format!("max-unavailable = {most}, and that many nodes are already down")));
        }
        let undo = undo.map(|undo| place.fill(undo)).transpose().map_err(|e| wrong(&format!("{e:#}")))?;
        let noted = undo.map(|undo| self.breaks(&format!("{action} {node}"), &undo)).transpose();
        noted.map_err(|e| wrong(&format!("skipped because the fault journal cannot be written: {e}")))?;
        // Even if the command fails, the heal must undo it.
        self.states.lock().insert(node.to_owned(), wanted);
        self.carry_out(place, action, order, wanted).await
    }

    /// Runs a command, and waits until the node is in the wanted state.
    async fn carry_out(
        &self,
        place: &Variables,
        action: &'static str,
        order: &str,
        wanted: ProcessState,
    ) -> Result<(), ClusterError> {
        let wrong = |why: &str| error(action, &place.own.node, why);
        self.run(action, place, order).await.map_err(|why| wrong(&why))?;
        let order = self.redact(&place.fill(order).unwrap_or_default());
        self.await_state(place, wanted).await.map_err(|how| wrong(&format!("`{order}` succeeded, but {how}")))
    }

    /// Starts or resumes a node. A running node is not started, but is resumed: many status commands report a paused node as
    /// running.
    async fn bring_back(
        &self,
        place: &Variables,
        action: &'static str,
        order: &str,
    ) -> Result<(), ClusterError> {
        let node = place.own.node.as_str();
        let wrong = |why: &str| error(action, node, why);
        let before = self.probe_state(place).await;
        if before != ProcessState::Running {
            if !self.away.lock().contains(node) {
                self.started.lock().insert(node.to_owned());
            }
            self.carry_out(place, action, order, ProcessState::Running).await?;
        } else if action == "resume"
            && let Err(why) = self.run(action, place, order).await
        {
            tracing::info!("{node} is still running: {why}");
        }
        self.states.lock().insert(node.to_owned(), ProcessState::Running);
        self.away.lock().remove(node);
        self.has_nothing_broken(node).map_err(|e| wrong(&e.to_string()))
    }

    fn has_nothing_broken(&self, node: &str) -> std::io::Result<()> {
        ["kill", "shutdown", "pause"]
            .iter()
            .try_for_each(|broken| self.is_mended(&format!("{broken} {node}")))
    }

    /// A node has left for good: it is not away, and nothing is to be healed.
    pub(super) fn forget(&self, node: &str) {
        self.away.lock().remove(node);
        self.started.lock().remove(node);
        if let Err(e) = self.has_nothing_broken(node) {
            tracing::warn!("cannot update the fault journal: {e}");
        }
    }

    /// Counts the node as unavailable, unless that would exceed `max-unavailable`.
    fn reserve_outage(&self, node: &str) -> bool {
        let mut away = self.away.lock();
        let may = away.contains(node) || away.len() < self.file.max_unavailable;
        if may {
            away.insert(node.to_owned());
        }
        may
    }

    /// Polls until a node is in the wanted state. The error says which state it is in.
    async fn await_state(&self, place: &Variables, wanted: ProcessState) -> Result<(), String> {
        let deadline = Instant::now() + self.file.deadline;
        loop {
            let state = self.probe_state(place).await;
            if state == wanted {
                self.states.lock().insert(place.own.node.clone(), state);
                return Ok(());
            }
            if Instant::now() >= deadline {
                let how = match state {
                    ProcessState::Running => "running",
                    ProcessState::Stopped => "stopped",
                    ProcessState::Dead => "down",
                };
                return Err(format!("{} is {how} {:?} later", place.own.node, self.file.deadline));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// A node's current state, from its `status` command or else its endpoint.
    async fn probe_state(&self, place: &Variables) -> ProcessState {
        let status = self.commands(&place.own.node).and_then(|commands| commands.status.as_ref());
        if let Some(status) = status {
            return self
                .run("status", place, status)
                .await
                .map_or(ProcessState::Dead, |said| parse_state(&said));
        }
        let endpoint = self.file.nodes.get(&place.own.node).and_then(|node| place.fill(&node.endpoint).ok());
        let asked = self.http.get(endpoint.unwrap_or_default()).timeout(ANSWERS_WITHIN).send().await;
        match asked {
            Err(e) if e.is_timeout() => ProcessState::Stopped,
            Err(e) if e.is_connect() => ProcessState::Dead,
            _ => ProcessState::Running,
        }
    }

    /// Begins or ends a custom fault, with this node's variables.
    pub(super) async fn fault(
        &self,
        place: &Variables,
        name: &str,
        what: &'static str,
    ) -> Result<(), ClusterError> {
        let wrong = |why: &str| error(what, name, why);
        let Some(fault) = self.file.faults.get(name) else {
            return Err(wrong("the cluster file has no such fault"));
        };
        let on = if fault.is_per_node() { format!(" on {}", place.own.node) } else { String::new() };
        let noted = format!("fault {name}{on}");
        if what == "begin" {
            let end = place.fill(&fault.end).map_err(|e| wrong(&format!("{e:#}")))?;
            self.breaks(&noted, &end).map_err(|e| wrong(&e.to_string()))?;
            return self.run(what, place, &fault.begin).await.map(drop).map_err(|why| wrong(&why));
        }
        self.run(what, place, &fault.end).await.map_err(|why| wrong(&why))?;
        self.is_mended(&noted).map_err(|e| wrong(&e.to_string()))
    }

    /// Stops the nodes that were down at first. Returns the failures, as sentences.
    pub(super) async fn stop_all(&self, places: &BTreeMap<NodeName, Variables>) -> Vec<String> {
        let started = std::mem::take(&mut *self.started.lock());
        let mut troubles = Vec::new();
        // The cluster ran before, and now depends on the spares that joined it.
        if started.iter().all(|node| self.file.nodes[node].is_spare) {
            return troubles;
        }
        for node in started {
            let (Some(place), Some(commands)) = (places.get(&node), self.commands(&node)) else { continue };
            troubles.extend(self.run("kill", place, &commands.kill).await.err());
            match self.await_state(place, ProcessState::Dead).await {
                Ok(()) => troubles.extend(self.has_nothing_broken(&node).err().map(|e| e.to_string())),
                Err(how) => troubles.push(format!("`{}` succeeded, but {how}", commands.kill)),
            }
        }
        troubles
    }
}

/// A file's text after this offset.
fn since(path: &str, from: u64) -> std::io::Result<String> {
    let (mut file, mut said) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(from))?;
    file.read_to_end(&mut said)?;
    Ok(String::from_utf8_lossy(&said).into_owned())
}

/// Parses the states that docker, systemd and kubectl print. Any other output means running, since the command succeeded.
fn parse_state(said: &str) -> ProcessState {
    match said.to_lowercase().as_str() {
        "paused" | "stopped" => ProcessState::Stopped,
        "dead" | "down" | "exited" | "inactive" | "failed" | "created" => ProcessState::Dead,
        _ => ProcessState::Running,
    }
}
