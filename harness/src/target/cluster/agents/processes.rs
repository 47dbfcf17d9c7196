//! The processes of nodes with agents. The command runner keeps the count for `max-unavailable`.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use growler_nemesis::cluster::{ClusterError, ProcessState, Shutdown};
use growler_nemesis::internal::Effect;
use parking_lot::MutexGuard;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::{AgentNode, Agents};
use crate::spec::Variables;
use crate::target::cluster::command_runner::CommandRunner;
use crate::target::endpoints::resolve;

const WRONG_PID: &str = "its endpoint kept responding, so `pid` does not name its process";
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
const POLL: Duration = Duration::from_millis(50);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's part in this run.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// It has run, so a start is from now on only the heal of a fault.
    has_run: bool,
    /// It was asked to leave the cluster, and may exit by itself.
    is_leaving: bool,
    /// When its outage began, and whether the endpoint responded during it.
    probe: Option<(Instant, JoinHandle<bool>)>,
    /// The latest process whose exit was reported.
    reported_exit: Option<u32>,
    /// Its state has shown a crash, which the nemesis then reports.
    has_shown_crash: bool,
    /// When it went down with its agent, although it should have run.
    loss: Option<Instant>,
}

impl Record {
    fn should_run(&self) -> bool {
        self.has_run && !self.is_leaving
    }
}

impl AgentNode {
    /// A forwarded port or a gateway may be there for a dead node, so only the node's own response counts.
    pub(super) fn responds(&self) -> impl Future<Output = bool> + use<> {
        let request = crate::target::probe_client::direct().get(&self.endpoint).timeout(RESPONSE_TIMEOUT);
        async { request.send().await.is_ok_and(|response| !matches!(response.status().as_u16(), 502..=504)) }
    }

    fn is_dead_without_fault(&self) -> bool {
        let is_dead = self.remote.state() == ProcessState::Dead;
        let is_held_down = self.remote.effects().contains(&Effect::Down);
        is_dead && !is_held_down && self.record.lock().should_run()
    }

    /// A loss counts only if the node should have run then, so it is collected before its part changes.
    fn record_with_loss(&self) -> MutexGuard<'_, Record> {
        let loss = self.remote.take_loss();
        let mut record = self.record.lock();
        if record.should_run() {
            record.loss = record.loss.or(loss);
        }
        record
    }

    /// When it was last seen running, if neither an agent nor its endpoint responds.
    async fn silent_since(&self) -> Option<Instant> {
        let since = self.remote.unseen_since()?;
        (!self.accepts_connections().await).then_some(since)
    }

    async fn accepts_connections(&self) -> bool {
        let Ok(address) = resolve(&self.endpoint).await else { return false };
        matches!(timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await, Ok(Ok(_)))
    }

    fn with_log_hint(&self, why: &str) -> String {
        // The file exists only with `logs`, and its path may lead through a temporary link.
        match self.config.log.canonicalize() {
            Ok(log) => format!("{why}; see {}", log.display()),
            Err(_) => format!("{why}; see its log on the host"),
        }
    }

    /// How a user stops the node.
    fn manual_stop(&self) -> String {
        let spec = &self.config.spec;
        // To `kill`, the 0 of a stopped service would mean its own process group.
        let kill =
            spec.kill.clone().unwrap_or_else(|| format!("kill $( ({}) | grep -vx 0)", spec.pid.trim()));
        format!("{kill} # on the host of {}", self.endpoint)
    }

    /// The same if `pid` did not find what `start` began, so that a command that uses it would stop nothing.
    fn manual_stop_without_pid(&self) -> String {
        if self.config.spec.kill.is_some() {
            return self.manual_stop();
        }
        format!("kill PID # of the server at {}, on its host", self.endpoint)
    }

    /// If `pid` has found nothing after `start`, only the endpoint shows whether something runs.
    async fn confirm_absence(&self) -> Result<(), String> {
        let address = resolve(&self.endpoint).await.map_err(|e| format!("{e:#}"))?;
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused => Ok(()),
            _ => Err("it may be running, but `pid` did not name it when it was started".to_owned()),
        }
    }

    /// Tests that a kill or pause has silenced the endpoint. Waiting for that would make the fault's recorded start late.
    fn probe_outage(&self) {
        self.record.lock().probe = Some((Instant::now(), tokio::spawn(self.responds())));
    }

    /// Runs the heal of an outage, and then fails if the outage has missed the node.
    async fn end_outage(&self, heal: impl Future<Output = Result<(), String>>) -> Result<(), String> {
        let probe = self.record.lock().probe.take();
        let missed = probe.and_then(|(began, probe)| probe.now_or_never()?.ok()?.then_some(began));
        heal.await?;

        match missed {
            // The end of a lease would explain the response.
            Some(began) if self.remote.expiry().is_none_or(|expiry| expiry.expired < began) => {
                Err(WRONG_PID.to_owned())
            }
            _ => Ok(()),
        }
    }
}

impl Agents {
    pub(in crate::target::cluster) fn state(&self, node: &str) -> ProcessState {
        let Some(node) = self.nodes.get(node) else { return ProcessState::Dead };
        let state = node.remote.state();
        if node.is_dead_without_fault() {
            node.record.lock().has_shown_crash = true;
        }
        state
    }

    pub(in crate::target::cluster) fn crash_time(&self, node: &str) -> Option<Instant> {
        self.nodes.get(node)?.remote.last_death()
    }

    pub(in crate::target::cluster) async fn died_with_agent(&self, node: &str) -> bool {
        let Some(node) = self.nodes.get(node) else { return false };
        node.remote.died_with_agent().await
    }

    /// Keeps the losses so far, which the next custom fault must not excuse.
    pub(in crate::target::cluster) fn collect_losses(&self, fault: &str, node: &str) {
        for target in self.custom_targets(fault, node) {
            drop(target.record_with_loss());
        }
    }

    /// A custom fault may be meant to reboot its hosts.
    pub(in crate::target::cluster) fn end_custom(&self, fault: &str, node: &str, began: Instant) {
        for target in self.custom_targets(fault, node) {
            target.remote.excuse_loss(began);
        }
    }

    fn custom_targets(&self, fault: &str, node: &str) -> Vec<&AgentNode> {
        if self.file.has_per_node_fault(fault) {
            Vec::from_iter(self.nodes.get(node))
        } else {
            self.nodes.values().collect()
        }
    }

    /// Ends a run or a window of a watch. A node that is still down stays lost in the next.
    pub(in crate::target::cluster) async fn take_losses(&self) -> Vec<(String, Instant)> {
        let mut losses = Vec::new();
        for (name, node) in &self.nodes {
            let silence = node.silent_since().await;
            let is_down = node.remote.status().is_down;

            let mut record = node.record_with_loss();
            let loss = record.loss.or(silence.filter(|_| record.should_run()));
            losses.extend(loss.map(|time| (name.clone(), time)));
            record.loss = loss.filter(|_| is_down && record.should_run());
            record.has_shown_crash = false;
        }
        losses
    }

    /// The members that are dead although growler has started them.
    pub(in crate::target::cluster) fn crashed(&self) -> Vec<String> {
        let dead = self.nodes.iter().filter(|(_, node)| node.is_dead_without_fault());
        dead.map(|(name, _)| name.clone()).collect()
    }

    pub(in crate::target::cluster) fn pid(&self, node: &str) -> Option<u32> {
        self.nodes.get(node)?.remote.status().pid
    }

    pub(in crate::target::cluster) fn log(&self, node: &str) -> Option<PathBuf> {
        let config = &self.nodes.get(node)?.config;
        config.spec.logs.as_ref().map(|_| config.log.clone())
    }

    pub(in crate::target::cluster) async fn stop(
        &self,
        runner: &CommandRunner,
        place: &Variables,
        is_graceful: bool,
    ) -> Result<Shutdown, ClusterError> {
        let name = &place.own.node;
        let node = self.node(name)?;
        let failed = |why: String| self.error(if is_graceful { "shutdown" } else { "kill" }, name, &why);
        let restart = self.start_command(place, false).map_err(failed)?;

        self.reserve_outage(runner, name).await.map_err(failed)?;
        let killed = match node.remote.stop(is_graceful, restart).await {
            Err(_) if node.record.lock().is_leaving && node.remote.status().is_down => None,
            stopped => stopped.map_err(failed)?,
        };

        node.probe_outage();

        let signal = killed.map(|_| self.file.nodes[name].shutdown_signal.as_str());
        Ok(Shutdown { signal, exit_code: None, killed })
    }

    /// Also succeeds if the node crashes after its restart. Its state then shows that, and the nemesis reports it.
    pub(in crate::target::cluster) async fn start(
        &self,
        runner: &CommandRunner,
        place: &Variables,
    ) -> Result<(), ClusterError> {
        let name = &place.own.node;
        let node = self.node(name)?;
        let addresses = node.remote.status().addresses;

        if !node.record.lock().has_shown_crash {
            node.remote.forget_exits();
        }
        runner.note_starting(name);
        let started = node.end_outage(self.try_start(runner, node, place)).await;
        // If it is still down, it now counts like a node that failed by itself.
        if !node.remote.effects().contains(&Effect::Paused) {
            runner.end_outage(name);
        }
        started.map_err(|why| self.error("start", name, &why))?;

        if node.remote.status().addresses != addresses {
            self.refresh_links().await;
        }
        self.proxies.as_ref().map_or(Ok(()), |proxies| proxies.node_up(name))
    }

    async fn try_start(
        &self,
        runner: &CommandRunner,
        node: &AgentNode,
        place: &Variables,
    ) -> Result<(), String> {
        let is_upgrade = place.upgraded().exists();
        node.remote.select_start(self.start_command(place, is_upgrade)?, is_upgrade);

        let is_first = !node.record.lock().has_run;
        if node.remote.effects().contains(&Effect::Down) {
            self.undo(&place.own.node, Effect::Down).await?;
            // A retry must not hide what may have been a crash.
            if node.remote.take_stayed_down() {
                return Err(
                    "`start` succeeded, but the node stayed down until it was started again".to_owned()
                );
            }
        } else if is_first {
            self.start_first(runner, node).await?;
        } else {
            return Ok(());
        }

        let listens = timeout(self.file.deadline, Self::await_listener(node)).await;
        if is_first && listens != Ok(true) {
            let why =
                if listens.is_ok() { "it exited before it listened" } else { "its endpoint does not listen" };
            return Err(node.with_log_hint(why));
        }

        // The founders were checked before the first fault.
        if is_first && self.file.nodes[&place.own.node].is_spare {
            self.check_identity(&place.own.node).await?;
        }
        Ok(())
    }

    async fn start_first(&self, runner: &CommandRunner, node: &AgentNode) -> Result<(), String> {
        if !node.remote.is_down().await? {
            return Ok(());
        }

        if node.responds().await {
            return Err(format!(
                "its endpoint responds, but `{}` names no live process",
                node.config.spec.pid
            ));
        }

        let name = &node.config.spec.name;
        let is_spare = self.file.nodes[name].is_spare;
        let began = Instant::now();
        let started = node.remote.start().await;
        if node.remote.take_stayed_down() {
            runner.journal.record_start(name, &node.manual_stop_without_pid());
            // A server that is slow to listen must not be taken for absent. A spare's start is repeated instead.
            if !is_spare {
                let patience = self.file.deadline.saturating_sub(began.elapsed());
                let _ = timeout(patience, Self::await_listener(node)).await;
            }
            return started
                .map_err(|why| node.with_log_hint(&format!("{why}, and stop any process that it left")));
        }

        // Not if the command failed, or a supervisor was faster.
        if node.remote.was_started() {
            runner.journal.record_start(name, &node.manual_stop());
            if !is_spare {
                tracing::warn!("{name} was down, so growler started it, and stops it at the end");
            }
        }
        started
    }

    /// The runner sees only endpoints, and one may accept connections for a dead node.
    async fn reserve_outage(&self, runner: &CommandRunner, target: &str) -> Result<(), String> {
        for (name, node) in &self.nodes {
            runner.note_down(name, node.remote.status().is_down);
        }
        runner.reserve_outage(target).await
    }

    /// A note for each node whose process has ended without a fault since the last call.
    pub(in crate::target::cluster) fn take_exits(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (name, node) in &self.nodes {
            let Some(pid) = node.remote.status().unexplained_exit else { continue };
            let mut record = node.record.lock();
            if record.should_run() && record.reported_exit.replace(pid) != Some(pid) {
                notes.push(format!(
                    "process {pid} of {name} ended without a fault: it crashed, or somebody else stopped it"
                ));
            }
        }
        notes
    }

    /// Waits until the node's endpoint accepts a connection. False if the node dies first.
    async fn await_listener(node: &AgentNode) -> bool {
        while node.remote.state() != ProcessState::Dead {
            if node.accepts_connections().await {
                return true;
            }
            sleep(POLL).await;
        }
        false
    }

    fn start_command(&self, place: &Variables, is_upgrade: bool) -> Result<String, String> {
        let node = &self.file.nodes[&place.own.node];
        let template = if is_upgrade { node.upgrade.as_ref() } else { node.agent().map(|keys| &keys.start) };
        place.fill(template.ok_or("the cluster file has no command for it")?).map_err(|e| format!("{e:#}"))
    }

    pub(in crate::target::cluster) async fn pause(
        &self,
        runner: &CommandRunner,
        node: &str,
    ) -> Result<(), ClusterError> {
        let remote = &self.node(node)?.remote;
        self.reserve_outage(runner, node).await.map_err(|why| self.error("pause", node, &why))?;
        remote.pause().await.map_err(|why| self.error("pause", node, &why))?;
        self.nodes[node].probe_outage();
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

    /// The node has become ready.
    pub(in crate::target::cluster) fn note_run(&self, node: &str) {
        self.nodes[node].record_with_loss().has_run = true;
    }

    /// A node is about to join, or to join again. That start may fail, and is then repeated.
    pub(in crate::target::cluster) fn expect_join(&self, node: &str) {
        self.nodes[node].record_with_loss().has_run = false;
    }

    pub(in crate::target::cluster) fn expect_exit(&self, node: &str) {
        self.nodes[node].record_with_loss().is_leaving = true;
    }

    /// A node has left for good.
    pub(in crate::target::cluster) fn forget(&self, node: &str) {
        let node = &self.nodes[node];
        let mut record = node.record_with_loss();
        *record = Record { has_shown_crash: record.has_shown_crash, loss: record.loss, ..Record::default() };
        drop(record);
        node.remote.retire();
    }

    /// Tries once to stop a node for good. `command` is the journal's, and shows whether this is the same node.
    pub(in crate::target::cluster) async fn stop_started(
        &self,
        name: &str,
        command: &str,
    ) -> Result<(), String> {
        let node = self.nodes.get(name).ok_or("it has no agent")?;
        if node.manual_stop() != command {
            if node.manual_stop_without_pid() == command {
                return node.confirm_absence().await;
            }
            return Err("it was started with another file, or other `--var` values".to_owned());
        }

        node.remote.remove().await.map_err(|why| self.redact(&why))?;
        if node.responds().await {
            return Err(WRONG_PID.to_owned());
        }
        Ok(())
    }
}
