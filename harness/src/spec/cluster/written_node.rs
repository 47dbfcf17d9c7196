//! `[node]` and `[nodes.NAME]` as they are written, and their validation.
//!
//! These are sections of a cluster file: `[node]` holds the defaults, which `[nodes.NAME]` overrides. An *agent* is a growler
//! process on a node's host, which injects the node's faults.

use std::collections::BTreeMap;
use std::num::NonZeroU16;
use std::time::Duration;

use anyhow::{Context, bail};
use growler_checker::collections::collect_tree::CollectTree;
use nix::sys::signal::Signal;
use serde::Deserialize;
use toml::Spanned;

use super::agent::{AgentKeys, parse_addresses};
use super::{CLIENT, Commands, Condition, Lifecycle, Node, Ports, Text, Variables, compose, signal, time};

#[derive(Debug, Clone, Deserialize)]
#[serde(untagged, expecting = "a list of names, or a table of port numbers")]
enum WrittenPorts {
    Named(Vec<String>),
    Fixed(BTreeMap<String, NonZeroU16>),
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct WrittenNode {
    agent: Option<Spanned<String>>,
    pid: Option<Spanned<String>>,
    cgroup: Option<Spanned<String>>,
    ip: Option<Spanned<String>>,
    logs: Option<Spanned<String>>,
    listen_port: Option<NonZeroU16>,
    run: Option<Spanned<String>>,
    start: Option<Spanned<String>>,
    kill: Option<Spanned<String>>,
    shutdown: Option<Spanned<String>>,
    #[serde(default, deserialize_with = "signal::deserialize")]
    shutdown_signal: Option<Signal>,
    #[serde(default, deserialize_with = "time")]
    shutdown_timeout: Option<Duration>,
    pause: Option<Spanned<String>>,
    resume: Option<Spanned<String>>,
    status: Option<Spanned<String>>,
    endpoint: Option<Spanned<String>>,
    ready: Option<Spanned<Condition>>,
    leads: Option<Spanned<Condition>>,
    ports: Option<WrittenPorts>,
    alarms: Option<Vec<String>>,
    zone: Option<String>,
    cell: Option<String>,
    spare: Option<bool>,
    clients: Option<bool>,
    upgrade: Option<Spanned<String>>,
    #[serde(default)]
    env: BTreeMap<String, String>,
}

impl WrittenNode {
    pub(super) fn has_fixed_ports(&self) -> bool {
        matches!(self.ports, Some(WrittenPorts::Fixed(_)))
    }

    fn takes_requests(&self) -> bool {
        self.clients != Some(false)
    }

    pub(super) fn ports(&self) -> Ports {
        match &self.ports {
            None => Ports::new(),
            Some(WrittenPorts::Named(names)) => names.iter().map(|name| (name.clone(), None)).collect_tree(),
            Some(WrittenPorts::Fixed(ports)) => {
                ports.iter().map(|(name, port)| (name.clone(), Some(port.get()))).collect_tree()
            }
        }
    }

    pub(super) fn or_endpoint(self, endpoint: Option<Spanned<String>>) -> Self {
        Self { endpoint: self.endpoint.or(endpoint), ..self }
    }

    /// Fills in the fields that this node lacks from the defaults in `all`.
    pub(super) fn over(self, all: Self) -> Self {
        let mut env = all.env;
        env.extend(self.env);
        Self {
            agent: self.agent.or(all.agent),
            pid: self.pid.or(all.pid),
            cgroup: self.cgroup.or(all.cgroup),
            ip: self.ip.or(all.ip),
            logs: self.logs.or(all.logs),
            listen_port: self.listen_port.or(all.listen_port),
            run: self.run.or(all.run),
            start: self.start.or(all.start),
            kill: self.kill.or(all.kill),
            shutdown: self.shutdown.or(all.shutdown),
            shutdown_signal: self.shutdown_signal.or(all.shutdown_signal),
            shutdown_timeout: self.shutdown_timeout.or(all.shutdown_timeout),
            pause: self.pause.or(all.pause),
            resume: self.resume.or(all.resume),
            status: self.status.or(all.status),
            endpoint: self.endpoint.or(all.endpoint),
            ready: self.ready.or(all.ready),
            leads: self.leads.or(all.leads),
            ports: self.ports.or(all.ports),
            alarms: self.alarms.or(all.alarms),
            zone: self.zone.or(all.zone),
            cell: self.cell.or(all.cell),
            spare: self.spare.or(all.spare),
            clients: self.clients.or(all.clients),
            upgrade: self.upgrade.or(all.upgrade),
            env,
        }
    }

    /// Validates the commands of a node without `agent`, and returns how it is started and stopped. `at` is its position in the
    /// file, for errors. Its templates must render with the example `variables`.
    fn lifecycle(&self, text: &Text<'_>, at: &str, variables: &Variables) -> anyhow::Result<Lifecycle> {
        let node = &variables.own.node;
        if [&self.pid, &self.cgroup, &self.ip, &self.logs].iter().any(|key| key.is_some())
            || self.listen_port.is_some()
        {
            bail!(
                "{at}: the node {node} has `pid`, `cgroup`, `ip`, `logs` or `listen-port`, which need `agent`"
            );
        }

        let of =
            |what: &str, command: &Option<Spanned<String>>| text.template(what, command.clone(), variables);
        let (run, start, kill) = (of("run", &self.run)?, of("start", &self.start)?, of("kill", &self.kill)?);
        let (pause, resume) = (of("pause", &self.pause)?, of("resume", &self.resume)?);
        let (status, shutdown) = (of("status", &self.status)?, of("shutdown", &self.shutdown)?);
        if shutdown.is_some() && start.is_none() {
            bail!("{at}: the node {node} has `shutdown` but no `start`; with `run`, use `shutdown-signal`");
        }
        if (self.shutdown_signal.is_some() || self.shutdown_timeout.is_some()) && run.is_none() {
            bail!("{at}: the node {node} has `shutdown-signal` or `shutdown-timeout`, which need `run`");
        }
        Ok(match (run, start, kill) {
            (Some(run), None, None) => Lifecycle::Process(run),
            (None, Some(start), Some(kill)) => {
                Lifecycle::Commands(Commands { start, kill, shutdown, pause, resume, status })
            }
            (None, None, None) => Lifecycle::Attached,
            (Some(_), ..) => bail!(
                "{at}: the node {node} has `run` and `start` or `kill`: growler starts and kills what it runs"
            ),
            _ => bail!("{at}: the node {node} has one of `start` and `kill`, and needs both"),
        })
    }

    fn agent_keys(
        &self,
        command: String,
        text: &Text<'_>,
        at: &str,
        variables: &Variables,
    ) -> anyhow::Result<AgentKeys> {
        let node = &variables.own.node;
        let unused = [
            ("run", self.run.is_some()),
            ("ports", self.ports.is_some()),
            ("env", !self.env.is_empty()),
            ("pause", self.pause.is_some()),
            ("resume", self.resume.is_some()),
            ("status", self.status.is_some()),
        ];
        if let Some((key, _)) = unused.iter().find(|(_, is_set)| *is_set) {
            bail!("{at}: the node {node} has `agent`, which works with `pid` and `start`: remove `{key}`");
        }
        if self.logs.is_none() && self.alarms.as_ref().is_some_and(|alarms| !alarms.is_empty()) {
            bail!("{at}: the node {node} has `alarms`, which need `logs`");
        }

        let of =
            |what: &str, command: &Option<Spanned<String>>| text.template(what, command.clone(), variables);
        let Some((pid, start)) = of("pid", &self.pid)?.zip(of("start", &self.start)?) else {
            bail!("{at}: the node {node} has `agent`, and needs `pid` and `start`");
        };

        let ip = variables.fill(&of("ip", &self.ip)?.unwrap_or_default())?;
        let addresses = parse_addresses(&ip).with_context(|| format!("{at}: the `ip` of {node}"))?;

        Ok(AgentKeys {
            command,
            pid,
            cgroup: of("cgroup", &self.cgroup)?,
            start,
            kill: of("kill", &self.kill)?,
            shutdown: of("shutdown", &self.shutdown)?,
            logs: of("logs", &self.logs)?,
            listen_port: self.listen_port.map(NonZeroU16::get),
            addresses,
        })
    }

    /// The agent settings of a node that is a Compose service. Fails if the node has commands of its own to control it, or lacks
    /// its port inside the container.
    fn service_keys(&self, at: &str, variables: &Variables) -> anyhow::Result<AgentKeys> {
        let node = &variables.own.node;
        let replaced = [
            ("run", &self.run),
            ("agent", &self.agent),
            ("pid", &self.pid),
            ("cgroup", &self.cgroup),
            ("ip", &self.ip),
            ("logs", &self.logs),
            ("start", &self.start),
            ("kill", &self.kill),
            ("shutdown", &self.shutdown),
            ("upgrade", &self.upgrade),
            ("pause", &self.pause),
            ("resume", &self.resume),
            ("status", &self.status),
        ];
        if let Some((key, _)) = replaced.iter().find(|(_, value)| value.is_some()) {
            bail!(
                "{at}: the node {node} is a service of `compose`, which growler controls itself: remove `{key}`"
            );
        }
        let needs_port = self.endpoint.is_none() && self.takes_requests();
        if !self.has_fixed_ports() && (self.ports.is_some() || needs_port) {
            bail!(
                "{at}: the node {node} needs its port inside the container, as in `ports = {{ client = 8000 }}`"
            );
        }

        Ok(AgentKeys { listen_port: self.listen_port.map(NonZeroU16::get), ..compose::agent_keys() })
    }

    /// Validates the node, and fills in its defaults. `at` is its position in the file, for errors. Its templates must render
    /// with the example `variables`.
    pub(super) fn checked(self, text: &Text<'_>, at: &str, variables: &Variables) -> anyhow::Result<Node> {
        let (node, ports) = (&variables.own.node, self.ports());
        let of = |what: &str, command| text.template(what, command, variables);
        let is_service = variables.container.is_some();
        let lifecycle = match of("agent", self.agent.clone())? {
            _ if is_service => Lifecycle::Agent(self.service_keys(at, variables)?),
            Some(command) => Lifecycle::Agent(self.agent_keys(command, text, at, variables)?),
            None => self.lifecycle(text, at, variables)?,
        };
        let is_ours = is_service || matches!(lifecycle, Lifecycle::Process(_));
        let takes_requests = self.takes_requests();
        let endpoint = match of("endpoint", self.endpoint)? {
            // Nothing connects to it: its agent sees whether it listens.
            _ if is_service && !takes_requests => "tcp://{{ ip }}".to_owned(),
            Some(endpoint) => endpoint,
            None if is_ours && variables.own.address.contains_key(CLIENT) => {
                let scheme = if takes_requests { "http" } else { "tcp" };
                format!("{scheme}://{{{{ address.{CLIENT} }}}}")
            }
            None => bail!("{at}: the node {node} has no `endpoint` for clients"),
        };
        let ready = text.condition("ready", self.ready, variables, is_ours)?;
        let leads = text.condition("leads", self.leads, variables, is_ours)?;
        let upgrade = of("upgrade", self.upgrade)?;
        if upgrade.is_some() && matches!(lifecycle, Lifecycle::Attached) {
            bail!("{at}: the node {node} has `upgrade` but neither `run` nor `start`");
        }
        Ok(Node {
            lifecycle,
            endpoint,
            ports,
            ready,
            health_check: None,
            leads,
            alarms: self.alarms.unwrap_or_default(),
            env: self.env,
            zone: self.zone,
            cell: self.cell,
            is_spare: self.spare.unwrap_or(false),
            takes_requests,
            upgrade,
            shutdown_signal: self.shutdown_signal.unwrap_or(Signal::SIGTERM),
            shutdown_timeout: self.shutdown_timeout,
        })
    }
}
