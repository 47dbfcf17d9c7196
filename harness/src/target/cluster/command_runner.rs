//! Runs the user's commands and probes, and verifies their effect.
//!
//! The commands and probes, such as `status` and `ready`, are those of a cluster file. An *external* node is one that the cluster
//! file's commands control, not a child process of growler. The *journal* is the file that lists unhealed faults, each as an
//! *entry* with the command that heals it.
//!
//! A command may succeed without doing anything, or fail and still take effect. So only an observation changes what growler
//! believes about a node. [`injection`] begins faults, [`healing`] ends them, and [`ownership`] decides what growler may stop.
//! [`tear_down`] decides what it may destroy, and [`custom`] runs the faults that the file defines.
//!
//! If a command fails, hangs or has no effect, the fault is `indeterminate`.

mod custom;
mod healing;
mod injection;
mod ownership;
mod tear_down;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_clock::Moment;
use growler_nemesis::cluster::ProcessState;
use growler_plan::NodeName;
use growler_results::files::log_search::LogSearch;
use growler_results::text::redaction::known::masked_output;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tokio::sync::OwnedMutexGuard;

use super::heal::HealTracker;
use super::journal::Journal;
use super::node_state::Observation;
use super::transport::{Contact, Failure, FailureKind, Output, Transport};
use crate::spec::{ClusterFile, Commands, Condition, HttpProbe, Lifecycle, Variables};
use crate::target::interventions::Interventions;
use crate::target::shortage::StartShortage;

const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The most times that a probe is tried before growler believes its failure.
const FIRST_OBSERVATIONS: u32 = 3;

const SET_READY: &str = " (if the node is no longer paused, set `ready` so that growler can see that)";

/// A way to make a node unavailable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outage {
    Kill,
    Shutdown,
    Pause,
}

impl Outage {
    const ALL: [Self; 3] = [Self::Kill, Self::Shutdown, Self::Pause];

    fn action(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Shutdown => "shutdown",
            Self::Pause => "pause",
        }
    }

    /// The name of the journal entry for this outage of `node`, such as `kill n1`.
    fn entry(self, node: &str) -> String {
        format!("{} {node}", self.action())
    }
}

/// What growler knows about an external node.
#[derive(Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "independent observations")]
struct NodeRecord {
    /// The state that a fault was verified to have put it in.
    faulted: Option<ProcessState>,
    /// It has run during this run, and has not left the cluster.
    is_member: bool,
    is_leaving: bool,
    /// Whether a fault has taken it out, so that it counts against `max-unavailable`.
    is_away: bool,
    /// It was started again, and `ready` has not succeeded since.
    is_starting: bool,
    /// Whether its agent last reported it as down. `None` without such a report.
    is_down: Option<bool>,
    /// A heal started it, and saw it run.
    was_restarted: bool,
    /// `start` succeeded during the current heal, but the node stayed down.
    has_failed_to_start: bool,
    /// When `start` first succeeded without bringing it up, although that command had worked before. That counts as a crash.
    crashed_at_start: Option<Instant>,
    origin: Origin,
    /// The length of its log when it was last started.
    log_offset: u64,
}

/// Who brought a node up.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Origin {
    #[default]
    Unknown,
    /// It ran before `set-up`, or before a fault of an earlier run.
    Found,
    /// It may have run before `set-up`.
    PossiblyFound,
    /// It was surely down, and growler started it.
    Started,
    /// `set-up` started it, and `tear-down` will stop it.
    SetUp,
    /// Growler ran `start`, but does not know whether that is why it runs.
    Doubtful,
}

/// Whether the cluster, which `tear-down` would remove, existed before `set-up`.
#[derive(Debug, Default, Clone)]
enum Existence {
    /// Growler has not looked, and so has not run `set-up` either.
    #[default]
    Unknown,
    Absent,
    /// It existed or may have, for this reason.
    Present(String),
}

/// The times until which an injection or a start with an indeterminate outcome may still take effect.
#[derive(Debug, Default)]
struct InFlight {
    injection: Option<Instant>,
    /// Whether the effect may predate the injection. Seeing it then does not prove that the command has arrived.
    is_masked: bool,
    start: Option<Instant>,
}

impl InFlight {
    /// If an injection may still arrive, waits until `has_effect` is true or its time has passed, and then clears it. With
    /// `is_masked` it waits the whole time.
    async fn await_injection<F: Future<Output = bool>>(&mut self, has_effect: impl Fn() -> F) {
        while self.injection.is_some_and(|latest| Instant::now() < latest)
            && (self.is_masked || !has_effect().await)
        {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        self.injection = None;
    }
}

pub(super) struct CommandRunner {
    pub(super) file: Arc<ClusterFile>,
    pub(super) node_variables: BTreeMap<NodeName, Variables>,
    transport: Arc<dyn Transport>,
    pub(super) journal: Journal,
    records: Mutex<BTreeMap<NodeName, NodeRecord>>,
    /// A lock for each node and custom fault, so that a heal never overlaps an injection.
    turns: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<InFlight>>>>,
    /// For each custom fault: the value of the variable `duration`, in seconds, and the fault's planned end.
    durations: Mutex<BTreeMap<String, (u64, Instant)>>,
    /// For each journal entry of a custom fault, what can show the effect of its latest `begin`.
    evidence: Mutex<BTreeMap<String, custom::Evidence>>,
    /// The custom faults whose `proof` has succeeded before a `begin`.
    early_proofs: Mutex<BTreeSet<String>>,
    pub(super) interventions: Interventions,
    pub(super) heals: Arc<HealTracker>,
    existence: Mutex<Existence>,
    pub(super) shortage: StartShortage,
}

impl CommandRunner {
    pub(super) fn new(
        file: &Arc<ClusterFile>,
        node_variables: &BTreeMap<NodeName, Variables>,
        mut journal: Journal,
        transport: Arc<dyn Transport>,
    ) -> Self {
        journal.secrets = file.vars.secret_set();
        Self {
            file: Arc::clone(file),
            node_variables: node_variables.clone(),
            transport,
            journal,
            records: Mutex::default(),
            turns: Mutex::default(),
            durations: Mutex::default(),
            evidence: Mutex::default(),
            early_proofs: Mutex::default(),
            interventions: Interventions::default(),
            heals: Arc::default(),
            existence: Mutex::default(),
            shortage: StartShortage::default(),
        }
    }

    fn record(&self, node: &str) -> MappedMutexGuard<'_, NodeRecord> {
        MutexGuard::map(self.records.lock(), |records| records.entry(node.to_owned()).or_default())
    }

    async fn turn(&self, subject: &str) -> OwnedMutexGuard<InFlight> {
        let turn = Arc::clone(self.turns.lock().entry(subject.to_owned()).or_default());
        turn.lock_owned().await
    }

    /// Whether some node has neither an endpoint nor a `ready` probe that could show that it responds.
    fn has_unprobed_node(&self) -> bool {
        let file = &self.file;
        file.repeated_endpoint().is_none()
            && file
                .nodes
                .iter()
                .any(|(name, node)| file.own_endpoint(name).is_none() && node.live_ready().is_none())
    }

    /// Runs a rendered command. `what` is its key in the cluster file, which errors name.
    async fn execute(&self, what: &str, command: &str) -> Result<Output, Failure> {
        self.transport.execute(command, None).await.map_err(|failure| self.note_failure(what, failure))
    }

    /// Prefixes the failure's reason with `what`, the command's key in the cluster file, and adds advice to a failed `resume`. It
    /// also records a resource shortage that made `start` fail.
    fn note_failure(&self, what: &str, mut failure: Failure) -> Failure {
        let advice = if what == "resume" && self.has_unprobed_node() { SET_READY } else { "" };
        failure.reason = format!("{what}: {}{advice}", failure.reason);

        self.shortage.note(failure.shortage.filter(|_| what == "start"), &failure.reason);
        failure
    }

    async fn send(&self, what: &str, command: &str, late: &mut Option<Instant>) -> Result<(), String> {
        self.track(what, self.transport.execute(command, None), late).await
    }

    /// Awaits `command`, whose key in the cluster file is `what`. If its outcome is indeterminate or this future is dropped,
    /// `late` is left as the time until which the command may still take effect. Otherwise `late` keeps its value.
    async fn track(
        &self,
        what: &str,
        command: impl Future<Output = Result<Output, Failure>>,
        late: &mut Option<Instant>,
    ) -> Result<(), String> {
        // Set first, in case this future is dropped.
        let earlier = late.replace(Instant::now() + self.file.deadline);
        let outcome = command.await.map_err(|failure| self.note_failure(what, failure));

        let is_lost = outcome.as_ref().is_err_and(|failure| failure.kind == FailureKind::Indeterminate);
        *late = if is_lost { Some(Instant::now() + self.file.deadline) } else { earlier };
        outcome.map(drop).map_err(|failure| failure.reason)
    }

    /// Fills `template` with a node's `variables`, runs it, and returns its output. `what` is its key in the cluster file, which
    /// errors name.
    pub(super) async fn run(
        &self,
        what: &str,
        variables: &Variables,
        template: &str,
    ) -> Result<Output, String> {
        let command = render(what, variables, template)?;
        self.execute(what, &command).await.map_err(|failure| failure.reason)
    }

    /// Runs the probe `is` once for the node of `variables`. `what` is its key in the cluster file. On success, returns the
    /// command's output, the URL that matched, or the text found in the log.
    pub(super) async fn holds(
        &self,
        what: &str,
        variables: &Variables,
        is: &Condition,
    ) -> Result<String, Failure> {
        let outcome = match is {
            Condition::Command(command) => {
                // Run a node's own probes in its network namespace, so that they reach it while it is cut off.
                let inside = matches!(what, "ready" | "leads").then_some(variables.own.node.as_str());
                let command = render(what, variables, command).map_err(not_run)?;
                self.transport.execute(&command, inside).await.map(|output| output.both())
            }
            Condition::Http(page) => {
                let outcome = self.probe_http(variables, page).await;
                outcome.map_err(|failure| Failure { reason: masked_output(&failure.reason), ..failure })
            }
            Condition::Log(text) => {
                let offset = self.record(&variables.own.node).log_offset;
                probe_log(variables, text, offset)
            }
        };
        outcome.map_err(|failure| Failure { reason: format!("{what}: {}", failure.reason), ..failure })
    }

    async fn probe_http(&self, variables: &Variables, page: &HttpProbe) -> Result<String, Failure> {
        let url = render("url", variables, &page.url).map_err(not_run)?;
        let body = self.transport.page(&url).await?;

        match page.matches(variables, &body) {
            Ok(true) => Ok(url),
            Ok(false) => {
                Err(Failure::new(FailureKind::Negative, format!("the response from {url} does not match")))
            }
            Err(e) => Err(not_run(format!("{url}: {e:#}"))),
        }
    }

    /// Makes log probes ignore the lines that the node has logged so far. Call it before the node starts.
    pub(super) fn starts(&self, variables: &Variables) {
        self.record(&variables.own.node).log_offset = log_length(variables);
    }

    pub(super) async fn until_ready(&self, variables: &Variables, ready: &Condition) -> Result<(), String> {
        let deadline = Moment::now() + self.file.deadline;
        while let Err(Failure { reason, shortage, .. }) = self.holds("ready", variables, ready).await {
            if Moment::now() >= deadline {
                self.shortage.note(shortage, &reason);
                return Err(reason);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }

        self.record(&variables.own.node).is_starting = false;
        Ok(())
    }

    /// The state in which a verified fault has put the node, or else running. It probes nothing, because the nemesis takes any
    /// other state than running as evidence of a fault or a crash.
    pub(super) fn state(&self, node: &str) -> ProcessState {
        self.record(node).faulted.unwrap_or(ProcessState::Running)
    }

    fn external_nodes(&self) -> Vec<&NodeName> {
        self.file.nodes.keys().filter(|node| !self.file.owns(node)).collect()
    }

    fn commands(&self, node: &str) -> Result<&Commands, String> {
        match self.file.nodes.get(node).map(|node| &node.lifecycle) {
            Some(Lifecycle::Commands(commands)) => Ok(commands),
            _ => Err("growler does not manage this node".to_owned()),
        }
    }

    /// The node's `start` command, or `upgrade` while it is upgraded, with its variables filled in.
    fn start_command(&self, variables: &Variables) -> Result<String, String> {
        let start = &self.commands(&variables.own.node)?.start;
        let upgrade = self.file.nodes[&variables.own.node].upgrade.as_ref();
        render("start", variables, upgrade.filter(|_| variables.upgraded().exists()).unwrap_or(start))
    }

    /// Connects to the node's own endpoint, and returns how it reacts. Without one, only a successful `ready` gives `Responds`,
    /// since a shared endpoint may be a proxy in front of a dead node. Failing that, it tries the endpoint that the file gives to
    /// every node alike, or assumes `Accepts` if there is none.
    pub(super) async fn contact(&self, node: &str) -> Contact {
        match self.file.own_endpoint(node) {
            Some(endpoint) => self.contact_at(node, endpoint).await,
            None if self.observe_ready(node).await.is_available() => Contact::Responds,
            None => self.contact_repeated(node).await.unwrap_or(Contact::Accepts),
        }
    }

    /// Connects to the endpoint that the file gives to every node alike, and returns how it reacts. `None` if there is none.
    async fn contact_repeated(&self, node: &str) -> Option<Contact> {
        Some(self.contact_at(node, self.file.repeated_endpoint()?).await)
    }

    async fn contact_at(&self, node: &str, endpoint: &str) -> Contact {
        self.transport.contact(&self.node_variables[node].fill(endpoint).unwrap_or_default()).await
    }

    async fn observe_ready(&self, node: &str) -> Observation {
        let Some(ready) = self.file.nodes[node].live_ready() else { return Observation::Nothing };
        let outcome = self.holds("ready", &self.node_variables[node], ready).await;
        Observation::Ready(outcome.map(drop).map_err(|failure| failure.reason))
    }

    async fn observe_without_status(&self, node: &str) -> Observation {
        if let Some(endpoint) = self.file.own_endpoint(node) {
            return Observation::Endpoint(self.contact_at(node, endpoint).await);
        }

        if let Some(is_down) = self.record(node).is_down {
            return Observation::Agent { is_down };
        }

        match self.contact_repeated(node).await {
            Some(contact) => Observation::Endpoint(contact),
            None => self.observe_ready(node).await,
        }
    }

    /// Tries to reach the node by its endpoint or its `ready` probe, to confirm or contradict a failed `status`. `None` if that
    /// shows nothing. A response from an endpoint that all nodes have in common does not count, since it may come from another
    /// node.
    async fn corroborate(&self, node: &str) -> Option<Contact> {
        match self.file.own_endpoint(node) {
            Some(endpoint) => Some(self.contact_at(node, endpoint).await),
            None => match self.contact_repeated(node).await {
                Some(closed @ (Contact::Refuses | Contact::Unreachable)) => Some(closed),
                _ => self.observe_ready(node).await.is_available().then_some(Contact::Responds),
            },
        }
    }

    /// Observes the node's state with `status`, or without that command by its endpoint, its agent's report or `ready`. A failed
    /// `status` that nothing confirms is tried up to three times, since one failure is no evidence.
    pub(super) async fn observe(&self, node: &str) -> Observation {
        for _ in 1..FIRST_OBSERVATIONS {
            match self.observe_once(node).await {
                Observation::StatusFailedAlone(failure) if failure.kind == FailureKind::Negative => {
                    tokio::time::sleep(LOOK_EVERY).await;
                }
                seen => return seen,
            }
        }
        self.observe_once(node).await
    }

    async fn observe_once(&self, node: &str) -> Observation {
        let status = self.commands(node).ok().and_then(|commands| commands.status.as_ref());
        let Some(status) = status.and_then(|status| self.node_variables[node].fill(status).ok()) else {
            return self.observe_without_status(node).await;
        };

        match self.execute("status", &status).await {
            Ok(output) => Observation::Status(output),
            Err(failure) => match self.corroborate(node).await {
                Some(contact) => Observation::StatusFailed(failure, contact),
                None => Observation::StatusFailedAlone(failure),
            },
        }
    }

    /// Polls until the node is in the state `wanted`, and fails after the cluster file's `deadline`. `command` is the command
    /// that should have brought it there; it is only quoted in the error.
    async fn verify(&self, node: &str, command: &str, wanted: ProcessState) -> Result<(), String> {
        let began = Moment::now();
        let deadline = self.file.deadline;
        loop {
            let seen = self.observe(node).await;
            if seen.shows(wanted) {
                return Ok(());
            }
            if began.elapsed() >= deadline {
                let command = masked_output(command);
                let is_hidden =
                    matches!(seen, Observation::Endpoint(_)) && self.file.own_endpoint(node).is_none();
                let advice =
                    if is_hidden { "; all nodes have the same endpoint, so set `status`" } else { "" };
                return Err(format!(
                    "`{command}` succeeded, but {node} is {} {deadline:?} later{advice}",
                    seen.state()
                ));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// `Some(node)` if the commands of the custom fault `name` name a node, and `None` if the fault is not aimed at one node.
    pub(super) fn custom_target<'n>(&self, name: &str, node: &'n str) -> Option<&'n str> {
        self.file.has_per_node_fault(name).then_some(node)
    }

    /// The name of the journal entry for the custom fault `name`. It includes `node` only if the fault's commands name a node.
    fn custom_entry(&self, name: &str, node: &str) -> String {
        match self.custom_target(name, node) {
            Some(node) => format!("fault {name} on {node}"),
            None => format!("fault {name}"),
        }
    }
}

fn render(what: &str, variables: &Variables, template: &str) -> Result<String, String> {
    variables.fill(template).map_err(|e| format!("{what}: {e:#}"))
}

fn not_run(reason: String) -> Failure {
    Failure::new(FailureKind::NotRun, reason)
}

fn not_journaled(error: &std::io::Error) -> String {
    format!("skipped because the fault journal cannot be written: {error}")
}

fn log_length(variables: &Variables) -> u64 {
    std::fs::metadata(&variables.log).map_or(0, |log| log.len())
}

fn probe_log(variables: &Variables, text: &str, offset: u64) -> Result<String, Failure> {
    let found = LogSearch::open(variables.log.as_ref(), [text]).and_then(|search| search.find(offset));
    match found.map_err(|e| not_run(format!("{}: {e}", variables.log)))? {
        Some(_) => Ok(text.to_owned()),
        None => Err(Failure::new(FailureKind::Negative, format!("its log does not contain `{text}`"))),
    }
}
