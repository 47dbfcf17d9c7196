//! Starts, stops and pauses the processes of nodes with agents. The command runner enforces `max-unavailable`.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults. `pid` is the cluster file's command that
//! prints the node's process IDs. An *outage* is a kill, shutdown or pause of a node, and `max-unavailable` limits how many nodes
//! may have one at once.

mod listeners;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::join_all;
use growler_clock::{Moment, timeout};
use growler_nemesis::agent::exit_log::RemoteExit;
use growler_nemesis::agent::protocol::Effect;
use growler_nemesis::cluster::{ClusterError, ProcessState, Shutdown};
use growler_results::text::redaction::known::masked_output;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::{AgentNode, Agents, CONFIRMATION_TIME};
use crate::spec::Variables;
use crate::target::cluster::command_runner::CommandRunner;

const WRONG_PID: &str = "its endpoint kept responding, so `pid` does not name its process";
const RESERVATION_POLL: Duration = Duration::from_millis(250);

/// What this run has done to a node, and seen of it.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// Whether it has been ready. From then on, a start is only the heal of a fault.
    has_run: bool,
    /// Its next start is the one that upgrades it.
    is_upgrade_due: bool,
    /// When its outage began, and the task that tests whether the endpoint still responds.
    probe: Option<(Instant, JoinHandle<bool>)>,
    /// The ports on which it listened before the first fault. Only recorded if the cluster has a shared endpoint.
    ports: BTreeSet<u16>,
}

impl AgentNode {
    fn with_log_hint(&self, why: &str) -> String {
        // The file exists only with `logs`, and its path may lead through a temporary link.
        match self.config.log.canonicalize() {
            Ok(log) => format!("{why}; see {}", log.display()),
            Err(_) => format!("{why}; see its log on the host"),
        }
    }

    /// The shell command with which a user can stop the node.
    fn manual_stop(&self) -> String {
        let spec = &self.config.spec;
        // `pid` may print 0 for a stopped service, which `kill` would take for its own process group.
        let kill =
            spec.kill.clone().unwrap_or_else(|| format!("kill $( ({}) | grep -vx 0)", spec.pid.trim()));
        format!("{kill} # on the host of {}", self.endpoint)
    }

    /// The command with which a user can stop a node whose `pid` did not find what `start` began: the file's `kill` command, or
    /// else `kill PID` with a placeholder. A command that used `pid` would stop nothing.
    fn manual_stop_without_pid(&self) -> String {
        if self.config.spec.kill.is_some() {
            return self.manual_stop();
        }
        format!("kill PID # of the server at {}, on its host", self.endpoint)
    }

    /// Runs the heal of an outage. It then fails if the endpoint responded during the outage, since the fault must have
    /// missed the node.
    async fn end_outage(&self, heal: impl Future<Output = Result<(), String>>) -> Result<(), String> {
        let probe = self.record.lock().probe.take();
        let missed = probe.and_then(|(began, probe)| probe.now_or_never()?.ok()?.then_some(began));
        heal.await?;

        match missed {
            // The response proves nothing if the lease expired during the outage, which heals it.
            Some(began) if self.remote.expiry().is_none_or(|expiry| expiry.expired < began) => {
                Err(WRONG_PID.to_owned())
            }
            _ => Ok(()),
        }
    }
}

impl Agents {
    pub(in crate::target::cluster) fn state(&self, node: &str) -> ProcessState {
        self.nodes.get(node).map_or(ProcessState::Dead, |node| node.remote.state())
    }

    pub(in crate::target::cluster) fn pid(&self, node: &str) -> Option<u32> {
        self.nodes.get(node)?.remote.status().pid()
    }

    pub(in crate::target::cluster) fn log(&self, node: &str) -> Option<PathBuf> {
        let config = &self.nodes.get(node)?.config;
        config.spec.logs.as_ref().map(|_| config.log.clone())
    }

    pub(in crate::target::cluster) async fn stop(
        &self,
        runner: &CommandRunner,
        variables: &Variables,
        is_graceful: bool,
    ) -> Result<Shutdown, ClusterError> {
        let name = &variables.own.node;
        let node = self.node(name)?;
        let failed = |why: String| self.error(if is_graceful { "shutdown" } else { "kill" }, name, &why);
        let restart = self.start_command(variables, false).map_err(failed)?;

        self.reserve_outage(runner, name).await.map_err(failed)?;
        let killed = match node.remote.stop(is_graceful, restart).await {
            Err(_) if runner.is_leaving(name) && node.remote.status().is_down => None,
            stopped => stopped.map_err(failed)?,
        };

        self.probe_outage(node);
        // The address of a dead container is silent. Refused connections tell its clients that their requests have failed.
        if let Some(proxies) = self.proxies.as_ref().filter(|_| self.file.is_ours()) {
            proxies.node_down(name);
        }

        let signal = killed.map(|_| self.file.nodes[name].shutdown_signal.as_str());
        Ok(Shutdown { signal, exit_code: None, killed })
    }

    /// Starts a node, for the first time or as a heal, and waits for it to listen. It then ends the node's outage, reopens its
    /// proxies, and updates the firewall rules if its addresses have changed. It also succeeds if the node crashes after a
    /// restart, which its state and its exits then show.
    pub(in crate::target::cluster) async fn start(
        &self,
        runner: &CommandRunner,
        variables: &Variables,
    ) -> Result<(), ClusterError> {
        let name = &variables.own.node;
        let node = self.node(name)?;
        let addresses = node.remote.status().addresses;

        runner.note_starting(name);
        let started = node.end_outage(self.try_start(runner, node, variables)).await;
        // If it is still down, it now counts like a node that failed by itself.
        if !node.remote.effects().contains(&Effect::Paused) {
            runner.end_outage(name);
        }
        // A start may fail although the node runs, and then its clients must not be refused.
        let is_up = started.is_ok() || node.remote.status().pid().is_some();
        let opened = self.proxies.as_ref().filter(|_| is_up).map_or(Ok(()), |proxies| proxies.node_up(name));
        started.map_err(|why| self.error("start", name, &why))?;

        if node.remote.status().addresses != addresses {
            self.refresh_links().await;
        }
        opened
    }

    async fn try_start(
        &self,
        runner: &CommandRunner,
        node: &AgentNode,
        variables: &Variables,
    ) -> Result<(), String> {
        let is_upgrade = variables.upgraded().exists();
        node.remote.select_start(self.start_command(variables, is_upgrade)?, is_upgrade);

        let is_first = !node.record.lock().has_run;
        let is_upgrade_due = std::mem::take(&mut node.record.lock().is_upgrade_due);
        if node.remote.effects().contains(&Effect::Down) {
            self.undo(&variables.own.node, Effect::Down).await?;
            // A retry must not hide what may have been a crash.
            if node.remote.take_stayed_down() {
                return Err(
                    "`start` succeeded, but the node stayed down until it was started again".to_owned()
                );
            }
            if is_upgrade_due && !node.remote.status().is_upgraded {
                return Err("something else started it before `upgrade` could".to_owned());
            }
        } else if is_first {
            self.start_first(runner, node).await?;
        } else {
            return Ok(());
        }

        let listens = timeout(self.file.deadline, self.await_listener(node)).await;
        if is_first && listens != Ok(true) {
            let why = match self.own_endpoint(node) {
                _ if listens.is_ok() => "it exited before it listened".to_owned(),
                Some(url) if self.file.is_ours() => format!(
                    "{url} accepts no connections; check the port in the cluster file, and that the server listens on more than loopback"
                ),
                Some(_) => "its endpoint does not listen".to_owned(),
                None => "the process that `pid` names does not listen, or not on `listen-port`".to_owned(),
            };
            return Err(node.with_log_hint(&why));
        }

        // Check a spare's `pid` at its first start. Those of the founders were checked before the first fault.
        if is_first && self.file.nodes[&variables.own.node].is_spare {
            self.check_identity(&variables.own.node).await?;
        }
        Ok(())
    }

    async fn start_first(&self, runner: &CommandRunner, node: &AgentNode) -> Result<(), String> {
        if !node.remote.is_down().await? {
            return Ok(());
        }

        let name = &node.config.spec.name;
        let is_spare = self.file.nodes[name].is_spare;
        if self.file.is_ours() {
            // Compose has started the founders, and a second start would hide a crash. The whole stack is removed at the end.
            return if is_spare { node.remote.start().await } else { Err(node.with_log_hint("it exited")) };
        }

        if self.responds(node).await {
            return Err(format!(
                "its endpoint responds, but `{}` names no live process",
                node.config.spec.pid
            ));
        }

        let began = Moment::now();
        let started = node.remote.start().await;
        if node.remote.take_stayed_down() {
            runner.journal.record_start(name, &node.manual_stop_without_pid());
            // A server that is slow to listen must not be taken for absent. A spare's start is repeated instead.
            if !is_spare {
                let patience = self.file.deadline.saturating_sub(began.elapsed());
                let _ = timeout(patience, self.await_listener(node)).await;
            }
            return started
                .map_err(|why| node.with_log_hint(&format!("{why}, and stop any process that it left")));
        }

        // Growler did not start the node if the command failed, or if a supervisor was faster.
        if node.remote.was_started() {
            runner.journal.record_start(name, &node.manual_stop());
            if !is_spare {
                tracing::warn!("{name} was down, so growler started it, and stops it at the end");
            }
        }
        started
    }

    /// Counts `target` as unavailable, or fails if that would exceed `max-unavailable`. During an upgrade it retries until the
    /// file's `deadline`, because the previous node may still be starting, and a rollback cannot be skipped.
    async fn reserve_outage(&self, runner: &CommandRunner, target: &str) -> Result<(), String> {
        let is_upgrading = self.effects().iter().any(|(_, effect)| *effect == Effect::Upgraded);
        let began = Moment::now();
        loop {
            let reserved = self.try_reserve_outage(runner, target).await;
            if reserved.is_ok() || !is_upgrading || began.elapsed() >= self.file.deadline {
                return reserved;
            }
            sleep(RESERVATION_POLL).await;
        }
    }

    /// Tries once to count `target` as unavailable within `max-unavailable`. It first passes the agents' view of the nodes to the
    /// runner, which sees only endpoints, and those may accept connections for a dead node.
    async fn try_reserve_outage(&self, runner: &CommandRunner, target: &str) -> Result<(), String> {
        let unhealthy = self.unhealthy_without_endpoint(target).await;
        self.report_states(runner);
        for name in unhealthy {
            runner.note_down(name, true);
        }
        runner.reserve_outage(target).await
    }

    pub(in crate::target::cluster) fn report_states(&self, runner: &CommandRunner) {
        for (name, node) in &self.nodes {
            runner.note_down(name, node.remote.status().is_down);
        }
    }

    /// Tests in the background that a kill or pause has silenced the endpoint. Waiting would delay the fault's recorded start.
    fn probe_outage(&self, node: &AgentNode) {
        node.record.lock().probe = Some((Instant::now(), tokio::spawn(self.responds(node))));
    }

    pub(in crate::target::cluster) fn has_foreign_node(&self) -> bool {
        let mut unstarted = self.nodes.values().filter(|node| !node.remote.was_started());
        unstarted.any(|node| node.record.lock().has_run || node.remote.status().pid().is_some())
    }

    /// Fetches the latest status from the agent of the node `target`, or from all agents if it is `None`.
    pub(in crate::target::cluster) async fn refresh(&self, target: Option<&str>) {
        let nodes = self.nodes.iter().filter(|(name, _)| target.is_none_or(|target| target == *name));
        join_all(nodes.map(|(_, node)| node.remote.refresh())).await;
    }

    /// Waits until each agent has reported all of its node's exits up to `end`, and then for processes that have exited to be
    /// replaced. The wait for a disconnected agent ends after the time that a heal is retried, plus `CONFIRMATION_TIME`.
    pub(in crate::target::cluster) async fn confirm_exits(&self, end: Instant) {
        let confirmations = self.nodes.values().map(|node| node.remote.confirm_exits(end));
        let _ = timeout(self.patience().saturating_add(CONFIRMATION_TIME), join_all(confirmations)).await;
        join_all(self.nodes.values().map(|node| node.remote.await_processes(end))).await;
    }

    pub(in crate::target::cluster) fn take_exits(&self, end: Instant) -> Vec<(String, RemoteExit)> {
        let mut all = Vec::new();
        for (name, node) in &self.nodes {
            all.extend(node.remote.take_exits(end).into_iter().map(|exit| (name.clone(), exit)));
        }
        all
    }

    fn start_command(&self, variables: &Variables, is_upgrade: bool) -> Result<String, String> {
        let node = &self.file.nodes[&variables.own.node];
        let template = if is_upgrade { node.upgrade.as_ref() } else { node.agent().map(|keys| &keys.start) };
        variables
            .fill(template.ok_or("the cluster file has no command for it")?)
            .map_err(|e| format!("{e:#}"))
    }

    pub(in crate::target::cluster) async fn pause(
        &self,
        runner: &CommandRunner,
        node: &str,
    ) -> Result<(), ClusterError> {
        let remote = &self.node(node)?.remote;
        self.reserve_outage(runner, node).await.map_err(|why| self.error("pause", node, &why))?;
        remote.pause().await.map_err(|why| self.error("pause", node, &why))?;
        self.probe_outage(&self.nodes[node]);
        Ok(())
    }

    pub(in crate::target::cluster) async fn resume(
        &self,
        runner: &CommandRunner,
        node: &str,
    ) -> Result<(), ClusterError> {
        let resumed = self.node(node)?.end_outage(self.undo(node, Effect::Paused)).await;
        runner.end_outage(node);
        resumed.map_err(|why| self.error("resume", node, &why))
    }

    pub(in crate::target::cluster) fn has_run(&self, node: &str) -> bool {
        self.nodes.get(node).is_some_and(|node| node.record.lock().has_run)
    }

    /// Records that the node has become ready.
    pub(in crate::target::cluster) fn note_run(&self, node: &str) {
        self.nodes[node].record.lock().has_run = true;
    }

    /// Makes the node's next start count as its first, because it is about to join or rejoin. That start may fail and
    /// be repeated.
    pub(in crate::target::cluster) fn expect_join(&self, node: &str) {
        self.nodes[node].record.lock().has_run = false;
    }

    pub(in crate::target::cluster) fn expect_upgrade(&self, node: &str, is_due: bool) {
        self.nodes[node].record.lock().is_upgrade_due = is_due;
    }

    /// Clears the record of a node that has left the cluster for good, and marks it as retired.
    pub(in crate::target::cluster) fn forget(&self, node: &str) {
        let node = &self.nodes[node];
        *node.record.lock() = Record::default();
        node.remote.retire();
    }

    /// Tries once to stop a node that growler started, and fails if its endpoint still responds. `command` is the stop command
    /// that was recorded at that start. It must match this run's, or it may mean another node. If `pid` never found the process,
    /// this only checks that the endpoint refuses connections.
    pub(in crate::target::cluster) async fn stop_started(
        &self,
        name: &str,
        command: &str,
    ) -> Result<(), String> {
        let node = self.nodes.get(name).ok_or("it has no agent")?;
        if node.manual_stop() != command {
            if node.manual_stop_without_pid() == command {
                return self.confirm_absence(node).await;
            }
            return Err("it was started with another file, or other `--var` values".to_owned());
        }

        node.remote.remove().await.map_err(|why| masked_output(&why))?;
        if self.responds(node).await {
            return Err(WRONG_PID.to_owned());
        }
        Ok(())
    }
}
