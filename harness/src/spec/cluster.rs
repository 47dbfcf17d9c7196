//! Parses a cluster file: `--cluster FILE.toml`.
//!
//! There are four kinds of node. A *process* has `run`: growler starts it on this machine, and it dies with growler. An
//! *externally managed* node has `start` and `kill`, which may use ssh, docker or kubectl. An *attached* node has neither,
//! and growler leaves it alone. A node with `agent` is controlled from its own host, and so is a service of [`compose`].
//! `[node]` holds the defaults, and `[nodes.NAME]` overrides them.
//!
//! Commands are templates ([`Variables`]) that `sh` runs in the file's directory. Each is rendered with example
//! addresses when the file is read, so a mistake is reported with its line before anything starts.

mod agent;
mod compose;
mod condition;
mod copy;
mod defaults;
mod maintenance;
mod membership;
mod own_fault;
mod route;
mod signal;
mod support;
mod template_context;
mod template_engine;
mod validation;
mod vars;
mod written_node;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use growler_nemesis::cluster::file_patterns::FilePatterns;
use nix::sys::signal::Signal;
use serde::{Deserialize, Deserializer};
use toml::Spanned;

use super::hint::{FileKind, with_advice_if_history};
use super::{Endpoints, toml_file};
use crate::mechanism::Mechanism;
use agent::AgentKeys;
use compose::{ComposeFile, starter};
pub(crate) use compose::{container_name, with_host};
pub(crate) use condition::{Condition, HttpProbe};
use growler_results::files::input::read_text;
pub(crate) use maintenance::Maintenance;
use membership::MembershipCommands;
pub(crate) use own_fault::HealCheck;
use own_fault::OwnFault;
use route::SharedEndpoint;
pub(crate) use route::{LeaderOnly, judges_errors};
pub(crate) use support::needs;
use template_context::Examples;
pub(crate) use template_context::{Addresses, Member, Ports, Variables};
pub(crate) use vars::Vars;
use written_node::WrittenNode;

const FILE_MIB_MAX: u64 = 1;

const FAILOVER: Duration = Duration::from_secs(3);

const DEADLINE: Duration = Duration::from_secs(30);

/// The name of the port to which clients connect, on a node that growler starts.
pub(crate) const CLIENT: &str = "client";

#[derive(Debug, Clone)]
pub(crate) struct ClusterFile {
    pub(crate) path: PathBuf,
    /// The same as `path`, except for a run's [`copy`], which acts as if it were where its original belongs.
    pub(crate) home: PathBuf,
    /// The file as it is written, with its secrets.
    pub(crate) document: serde_json::Value,
    pub(crate) name: String,
    pub(crate) vars: Vars,
    pub(crate) compose: Option<ComposeFile>,
    /// How long an election takes, or the detection of a dead node.
    pub(crate) failover: Duration,
    /// Whether the file sets `failover`, as opposed to using the default.
    pub(crate) sets_failover: bool,
    /// How long a command may take, and how long a node may take to become ready.
    pub(crate) deadline: Duration,
    /// How long an agent keeps its faults active without hearing from growler.
    pub(crate) lease: Duration,
    /// How many nodes faults may take away at a time.
    pub(crate) max_unavailable: usize,
    /// Run before the first node starts; `tear_down` runs after the last has ended.
    pub(crate) set_up: Option<String>,
    pub(crate) tear_down: Option<String>,
    /// Succeeds if what `tear_down` removes is there before `set_up`.
    pub(crate) exists: Option<String>,
    /// Run once, when all nodes but the spares have become ready.
    pub(crate) after_start: Option<String>,
    /// When this succeeds, all faults are healed and the run ends.
    pub(crate) halt_when: Option<Condition>,
    pub(crate) mechanisms: Vec<Mechanism>,
    /// Those of them that the file has no key for. A run may go without them.
    pub(crate) defaults: Vec<Mechanism>,
    /// The default mechanisms that cannot work here, each with a clause that says why.
    pub(crate) left_out: Vec<(Mechanism, String)>,
    /// The largest difference between two clocks that the system claims to tolerate.
    pub(crate) max_skew: Option<Duration>,
    pub(crate) corrupt_files: FilePatterns,
    /// The command of an external client, run in the file's directory.
    pub(crate) client: Option<String>,
    pub(crate) shared_endpoint: Option<SharedEndpoint>,
    pub(crate) leader_only: Option<LeaderOnly>,
    pub(crate) nodes: BTreeMap<String, Node>,
    pub(crate) faults: BTreeMap<String, OwnFault>,
    pub(crate) maintenance: BTreeMap<String, Maintenance>,
    pub(crate) membership: MembershipCommands,
    /// The settings with which clients reach the cluster, from the command line.
    pub(crate) access: Endpoints,
    /// Whether this executable accepts growler's commands, so that `{{ growler }}` can refer to it.
    pub(crate) is_run_by_growler: bool,
    /// Whether the run kills nodes at chosen disk calls, which needs the disk mechanism.
    pub(crate) has_crash_points: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Node {
    pub(crate) lifecycle: Lifecycle,
    /// The template of its own endpoint, or else of the cluster's: see [`ClusterFile::own_endpoint`].
    pub(crate) endpoint: String,
    /// Growler chooses each port that has no number.
    pub(crate) ports: Ports,
    /// Succeeds once the node is ready, beyond accepting connections.
    pub(crate) ready: Option<Condition>,
    /// The health check of its container. It may need a quorum, so a restart does not wait for it.
    pub(crate) health_check: Option<Condition>,
    /// Succeeds while the node is a leader.
    pub(crate) leads: Option<Condition>,
    /// A log line with one of these texts counts as a crash.
    pub(crate) alarms: Vec<String>,
    pub(crate) env: BTreeMap<String, String>,
    /// The nodes of one zone fail together.
    pub(crate) zone: Option<String>,
    /// The disjoint group of nodes that it belongs to.
    pub(crate) cell: Option<String>,
    /// It does not run until the fault `membership` adds it.
    pub(crate) is_spare: bool,
    /// False with `clients = false`: see [`ClusterFile::backends`].
    pub(crate) takes_requests: bool,
    /// The command that starts another version, instead of `run` or `start`.
    pub(crate) upgrade: Option<String>,
    /// The signal that asks its process to exit.
    pub(crate) shutdown_signal: Signal,
    /// How long a process then has before SIGKILL; by default the file's `deadline`.
    pub(crate) shutdown_timeout: Option<Duration>,
}

impl Node {
    /// The probe that shows whether the node is ready now: `ready`, or else its container's health check. A `ready` that is a log
    /// probe is skipped, since a log never retracts a line.
    pub(crate) fn live_ready(&self) -> Option<&Condition> {
        self.ready.as_ref().filter(|ready| !matches!(ready, Condition::Log(_))).or(self.health_check.as_ref())
    }
}

/// How a node is started and stopped.
#[derive(Debug, Clone)]
pub(crate) enum Lifecycle {
    /// As a child process of growler, with this command.
    Process(String),
    Commands(Commands),
    /// By `growler agent` on its host.
    Agent(AgentKeys),
    /// Not by growler.
    Attached,
}

impl Lifecycle {
    pub(crate) fn can_shut_down(&self) -> bool {
        matches!(self, Self::Process(_) | Self::Agent(_) | Self::Commands(Commands { shutdown: Some(_), .. }))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Commands {
    pub(crate) start: String,
    pub(crate) kill: String,
    /// Stops the node gracefully.
    pub(crate) shutdown: Option<String>,
    pub(crate) pause: Option<String>,
    pub(crate) resume: Option<String>,
    /// Prints the node's state. Without it, the endpoint is probed.
    pub(crate) status: Option<String>,
}

/// The file as it is written.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Written {
    name: Option<String>,
    compose: Option<PathBuf>,
    outside_connections: Option<bool>,
    #[serde(default)]
    vars: Vars,
    #[serde(default, deserialize_with = "time")]
    failover: Option<Duration>,
    #[serde(default, deserialize_with = "time")]
    deadline: Option<Duration>,
    #[serde(default, deserialize_with = "time")]
    lease: Option<Duration>,
    max_unavailable: Option<usize>,
    set_up: Option<Spanned<String>>,
    tear_down: Option<Spanned<String>>,
    exists: Option<Spanned<String>>,
    after_start: Option<Spanned<String>>,
    halt_when: Option<Spanned<Condition>>,
    #[serde(default)]
    network: NetworkKind,
    clocks: Option<bool>,
    #[serde(default, deserialize_with = "time")]
    max_skew: Option<Duration>,
    disks: Option<bool>,
    corrupt_files: Option<Spanned<FilePatterns>>,
    client: Option<Spanned<String>>,
    endpoint: Option<Spanned<String>>,
    leader_only: Option<LeaderOnly>,
    membership: Option<Spanned<MembershipCommands>>,
    #[serde(default)]
    node: WrittenNode,
    nodes: BTreeMap<Spanned<String>, WrittenNode>,
    #[serde(default)]
    faults: BTreeMap<String, Spanned<OwnFault>>,
    #[serde(default)]
    maintenance: BTreeMap<String, Spanned<Maintenance>>,
}

impl toml_file::Document for Written {
    const KIND: FileKind = FileKind::Cluster;

    fn relocation(key: &str, keys: &[&str]) -> Option<String> {
        let is_at_top = keys == toml_file::keys_of::<Self>();
        let is_of_node = toml_file::keys_of::<WrittenNode>().contains(&key);
        (is_at_top && is_of_node).then(|| "it belongs under [node] or [nodes.NAME]".to_owned())
    }
}

#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum NetworkKind {
    #[default]
    Proxies,
    Namespaces,
}

fn time<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    let text = String::deserialize(deserializer)?;
    super::duration(&text).map(Some).map_err(serde::de::Error::custom)
}

/// The text of a file, for messages about its lines.
struct Text<'a> {
    name: String,
    text: &'a str,
    line_ends: Vec<usize>,
}

impl<'a> Text<'a> {
    fn new(path: &Path, text: &'a str) -> Self {
        let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
        Self { name: path.display().to_string(), text, line_ends }
    }

    fn at<T>(&self, what: &Spanned<T>) -> String {
        format!("{}:{}", self.name, self.line_ends.partition_point(|end| *end < what.span().start) + 1)
    }

    /// Checks that the template of the key `what` renders with a node's `variables`. Returns it unrendered.
    fn template(
        &self,
        what: &str,
        text: Option<Spanned<String>>,
        variables: &Variables,
    ) -> anyhow::Result<Option<String>> {
        let Some(text) = text else { return Ok(None) };
        variables.fill(text.get_ref()).with_context(|| format!("{}: {what}", self.at(&text)))?;
        Ok(Some(text.into_inner()))
    }

    /// The command of the key `client`, rendered with `vars`.
    fn client(&self, command: &Spanned<String>, vars: &Vars) -> anyhow::Result<String> {
        vars.fill_client(command.get_ref()).with_context(|| format!("{}: client", self.at(command)))
    }

    /// Checks that the probe of the key `what` is valid with a node's `variables`, and returns it. `has_log` means that
    /// growler keeps the node's log.
    fn condition(
        &self,
        what: &str,
        condition: Option<Spanned<Condition>>,
        variables: &Variables,
        has_log: bool,
    ) -> anyhow::Result<Option<Condition>> {
        let Some(condition) = condition else { return Ok(None) };
        let at = || format!("{}: {what}", self.at(&condition));
        condition.get_ref().check(variables, has_log).with_context(at)?;
        Ok(Some(condition.into_inner()))
    }
}

impl ClusterFile {
    /// Reads and validates a cluster file, with these values of `--var`. Given a compose file instead, it prints a draft of a
    /// cluster file for it, and fails.
    pub(crate) fn read(path: &Path, vars: &[(String, String)]) -> anyhow::Result<Self> {
        let file = Self::read_text(path).and_then(|text| Self::parse(path, &text, vars));
        file.map_err(|e| with_advice_if_history(path, e))
    }

    /// Reads the file as if it had no `tear-down`, for a command that only heals.
    pub(crate) fn read_without_tear_down(path: &Path, vars: &[(String, String)]) -> anyhow::Result<Self> {
        let text = Self::read_text(path)?;
        let text = Text::new(path, &text);
        let written = Written { tear_down: None, ..toml_file::read(&text.name, text.text)? };
        Self::validate(path, text, written, vars)
    }

    fn read_text(path: &Path) -> anyhow::Result<String> {
        if starter::is_compose_file(path) && path.is_file() {
            return Err(starter::print_draft(path));
        }
        // A run's copy spells some values at greater length than its original.
        let is_copy = path.with_file_name("test.json").is_file();
        let mib = if is_copy { 8 * FILE_MIB_MAX } else { FILE_MIB_MAX };
        read_text(path, mib).with_context(|| format!("--cluster {}", path.display()))
    }

    fn parse(path: &Path, text: &str, vars: &[(String, String)]) -> anyhow::Result<Self> {
        let text = Text::new(path, text);
        let written = toml_file::read(&text.name, text.text)?;
        Self::validate(path, text, written, vars)
    }

    fn validate(
        path: &Path,
        text: Text<'_>,
        written: Written,
        vars: &[(String, String)],
    ) -> anyhow::Result<Self> {
        written.check_size(&text)?;
        let vars = written.vars.clone().with(vars).with_context(|| text.name.clone())?;
        let document: serde_json::Value = toml::from_str(text.text).unwrap_or_default();
        vars.register_secrets(&document);
        let home = copy::home(path, text.text, &document, &vars)?;
        let has_compose = written.compose.is_some();
        let names = written.nodes.keys().map(|name| (name.get_ref().clone(), Ipv4Addr::LOCALHOST));
        let examples = Examples::new(names, &vars);
        let example = |index, ports: &Ports| match examples.of(index, ports) {
            example if has_compose => example.in_project("project"),
            example => example,
        };
        let shared_endpoint = written.shared_endpoint(&text, &example(0, &written.node.ports()))?;
        let nodes = written.nodes(&text, example)?;
        let defaults = written.default_mechanisms(&nodes);
        let mechanisms = [written.mechanisms(&text, &nodes)?, defaults.clone()].concat();
        let compose = written.compose_file(&home, &nodes)?;
        let first = example(0, &Ports::new());
        written.check_tear_down(&text)?;
        written.check_faults(&text, &nodes, example)?;
        let maintenance = written.maintenance(&text, &nodes, example)?;
        let founders = nodes.values().filter(|node| !node.is_spare).count();
        let Some((index, founder)) = nodes.values().enumerate().find(|(_, node)| !node.is_spare) else {
            bail!("{}: every node is a spare", text.name);
        };
        if let Some(membership) = &written.membership {
            let checked = membership.get_ref().check(&example(index, &founder.ports));
            checked.with_context(|| format!("{}: membership", text.at(membership)))?;
        }
        // By default, take down only a minority of nodes that growler does not run, since somebody else may depend on them.
        let most = if has_compose || are_processes(&nodes) { nodes.len() } else { (founders - 1) / 2 };
        let stem = home.file_stem().map(|stem| stem.to_string_lossy().into_owned());
        let client = written.client.map(|command| text.client(&command, &vars));
        let mut file = Self {
            path: path.to_owned(),
            home,
            document,
            compose,
            name: written.name.or(stem).unwrap_or_else(|| "cluster".to_owned()),
            failover: written.failover.unwrap_or(FAILOVER),
            sets_failover: written.failover.is_some(),
            deadline: written.deadline.unwrap_or(DEADLINE),
            lease: agent::check(&nodes, written.lease.or(has_compose.then_some(compose::LEASE)))
                .with_context(|| text.name.clone())?,
            max_unavailable: written.max_unavailable.unwrap_or(most),
            set_up: text.template("set-up", written.set_up, &first)?,
            tear_down: text.template("tear-down", written.tear_down, &first)?,
            exists: text.template("exists", written.exists, &first)?,
            after_start: text.template(
                "after-start",
                written.after_start,
                &example(index, &founder.ports),
            )?,
            halt_when: text.condition("halt-when", written.halt_when, &first, false)?,
            mechanisms,
            defaults,
            left_out: Vec::new(),
            max_skew: written.max_skew,
            corrupt_files: written.corrupt_files.map(Spanned::into_inner).unwrap_or_default(),
            client: client.transpose()?,
            vars,
            is_run_by_growler: true,
            has_crash_points: false,
            shared_endpoint,
            leader_only: written.leader_only,
            nodes,
            faults: written.faults.into_iter().map(|(name, fault)| (name, fault.into_inner())).collect(),
            maintenance,
            membership: written.membership.map(Spanned::into_inner).unwrap_or_default(),
            access: Endpoints::default(),
        };
        file.settle_endpoints().context(text.name)?;
        file.leave_data_to_maintenance();
        Ok(file)
    }

    /// The directory of the cluster file, in which its commands run.
    pub(crate) fn folder(&self) -> &Path {
        self.home.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
    }

    /// Whether growler owns the nodes: they are all processes or Compose services, which it creates for one run, so that nobody
    /// else depends on them.
    pub(crate) fn is_ours(&self) -> bool {
        self.compose.is_some() || self.has_only_processes()
    }

    /// Whether growler creates this node for one run: it is a process or a Compose service.
    pub(crate) fn owns(&self, node: &str) -> bool {
        self.compose.is_some()
            || self.nodes.get(node).is_some_and(|node| matches!(node.lifecycle, Lifecycle::Process(_)))
    }

    /// Whether all nodes have `run`, so that growler also controls their data directories.
    pub(crate) fn has_only_processes(&self) -> bool {
        are_processes(&self.nodes)
    }

    /// Whether Ctrl-C may cut the cluster's start short: growler owns the nodes, and there is no `tear-down`. Otherwise the
    /// start must finish, so that growler knows what to stop and tear down.
    pub(crate) fn can_abandon_start(&self) -> bool {
        self.is_ours() && self.tear_down.is_none()
    }

    /// Whether tests use a client other than growler's own: the file's `client`, or one linked into this program.
    pub(crate) fn has_user_client(&self) -> bool {
        self.client.is_some() || crate::linked::INSTALLED.get().is_some()
    }

    /// Whether growler can inject faults between nodes: through network namespaces or agents, or because it owns the nodes and
    /// each has more than one port.
    pub(crate) fn has_peer_links(&self) -> bool {
        self.uses(Mechanism::Namespaces)
            || self.has_agents()
            || self.is_ours() && self.nodes.values().all(|node| node.ports.len() > 1)
    }

    pub(crate) fn uses(&self, mechanism: Mechanism) -> bool {
        self.mechanisms.contains(&mechanism)
    }
}

fn are_processes(nodes: &BTreeMap<String, Node>) -> bool {
    nodes.values().all(|node| matches!(node.lifecycle, Lifecycle::Process(_)))
}

#[cfg(test)]
mod tests;
