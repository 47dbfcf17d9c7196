//! Heals the faults that the journal lists, by running its commands: resumes and restarts nodes, rolls back upgrades, and ends
//! custom faults. `try_heal` makes one attempt, and the [heal loop](heal) repeats it. `restore`, `end_custom` and
//! `heal_inherited` run that loop, and so retry by themselves.
//!
//! The *journal* is the file that lists unhealed faults, each as an *entry* with the command that heals it. An *external* node is
//! one that the cluster file's commands control, not a child process of growler. `deadline` is the cluster file's timeout for
//! commands.
//!
//! A fault's command that timed out or lost its connection may still take effect. Its heal therefore first waits for that effect,
//! for one `deadline` at most.

mod pending_start;

use std::time::Instant;

use async_trait::async_trait;
use growler_nemesis::cluster::ProcessState;
use growler_plan::NodeName;
use growler_results::text::redaction::known::masked_output;

use super::{CommandRunner, InFlight, Origin, Outage};
use crate::spec::Variables;
use crate::target::cluster::heal::{self, Heal, HealReport, OpenFault};
use crate::target::cluster::transport::{Contact, FailureKind};

/// What an entry of the journal is about.
enum Subject<'a> {
    Node(&'a str),
    Upgrade(&'a str),
    Custom(&'a str, &'a Variables),
    /// A node or fault that the cluster file no longer has.
    Removed,
}

fn upgrade_entry(node: &str) -> String {
    format!("upgrade {node}")
}

#[async_trait]
impl Heal for CommandRunner {
    fn open_faults(&self) -> Vec<OpenFault> {
        let entries = self.journal.broken().into_iter().filter(|(entry, _)| !self.is_own_upgrade(entry));
        entries.map(|(name, command)| OpenFault { name, command: masked_output(&command) }).collect()
    }

    async fn try_heal(&self, entry: &str) -> Result<(), String> {
        match self.subject(entry) {
            Subject::Node(node) => self.heal_node(node).await,
            Subject::Upgrade(node) => self.roll_back_inherited(entry, node).await,
            Subject::Custom(name, variables) => self.heal_custom(entry, name, variables).await,
            Subject::Removed => {
                let Some(command) = self.journal.command(entry) else { return Ok(()) };
                self.execute("heal", &command).await.map_err(|failure| failure.reason)?;
                self.close(entry)
            }
        }
    }
}

impl CommandRunner {
    fn subject(&self, entry: &str) -> Subject<'_> {
        for (node, variables) in &self.node_variables {
            if self.commands(node).is_ok() && Outage::ALL.iter().any(|outage| outage.entry(node) == entry) {
                return Subject::Node(node);
            }
            if upgrade_entry(node) == entry {
                return Subject::Upgrade(node);
            }
            if let Some(name) = self.file.faults.keys().find(|name| self.custom_entry(name, node) == entry) {
                return Subject::Custom(name, variables);
            }
        }
        Subject::Removed
    }

    /// Heals the faults that earlier runs left in the journal, with a warning for each, and reports which were healed. Their
    /// nodes count as having run before this run, so growler does not stop them at the end.
    pub(in crate::target::cluster) async fn heal_inherited(&self) -> HealReport {
        for OpenFault { name, command } in self.open_faults() {
            tracing::warn!("an earlier run left `{name}` unhealed: healing with `{command}`");
            if let Subject::Node(node) | Subject::Upgrade(node) = self.subject(&name) {
                self.record(node).origin = Origin::Found;
            }
        }

        let mut report = heal::all(&[self], self.file.deadline).await;
        // The heals marked these nodes as members, but their first start in this run is still to come.
        self.records.lock().values_mut().for_each(|record| record.is_member = false);

        if let Some(last) = report.unhealed.last_mut() {
            *last += &format!(" (the journal is {})", self.journal.path.display());
        }
        report
    }

    /// Records in the journal how to roll back an external node's upgrade, in case growler is killed. Removes that entry if
    /// `is_upgraded` is false. Does nothing for other nodes.
    pub(in crate::target::cluster) fn note_upgrade(
        &self,
        node: &str,
        is_upgraded: bool,
    ) -> Result<(), String> {
        if self.commands(node).is_err() {
            return Ok(());
        }
        if !is_upgraded {
            return self.close(&upgrade_entry(node));
        }

        // A stale record of a pending start, left without its journal, would be mistaken for this upgrade's rollback.
        self.forget_pending_start(&upgrade_entry(node));

        self.write_ahead(&upgrade_entry(node), &self.rollback_command(node)?)
    }

    /// This run's upgrade of an external node, if it has not been rolled back.
    pub(in crate::target::cluster) fn open_upgrade(&self, node: &str) -> Option<OpenFault> {
        let name = upgrade_entry(node);
        let command = masked_output(&self.journal.command(&name)?);
        self.is_own_upgrade(&name).then_some(OpenFault { name, command })
    }

    /// Whether this journal entry is an upgrade that this run made. The run rolls that back itself, within `max-unavailable`, and
    /// not by the journal's command.
    fn is_own_upgrade(&self, entry: &str) -> bool {
        matches!(self.subject(entry), Subject::Upgrade(node) if self.node_variables[node].upgraded().exists())
    }

    async fn roll_back_inherited(&self, entry: &str, node: &str) -> Result<(), String> {
        // One node at a time, since each goes down.
        let _rollback = self.turn("rolling back").await;
        let mut in_flight = self.turn(node).await;
        let Some(command) = self.journal.command(entry) else { return Ok(()) };

        self.send_rollback(entry, node, &command, &mut in_flight).await?;
        self.verify(node, &command, ProcessState::Running).await?;
        if let Some(ready) = &self.file.nodes[node].ready {
            self.until_ready(&self.node_variables[node], ready).await?;
        }

        self.close_outages(node)?;
        self.close(entry)
    }

    /// Starts an external node, for the first time or as the heal of a fault. For a heal, it first updates the journal's start
    /// command. A node that already runs is left alone.
    pub(in crate::target::cluster) async fn start(&self, variables: &Variables) -> Result<(), String> {
        let node = variables.own.node.as_str();
        if !self.record(node).is_member {
            return self.start_first(variables).await;
        }

        // An upgrade or a replacement changes the start command, so update the journal's.
        let command = self.start_command(variables)?;
        for entry in [Outage::Kill.entry(node), Outage::Shutdown.entry(node)] {
            if self.journal.command(&entry).is_some_and(|recorded| recorded != command) {
                self.journal.breaks(&entry, &command).map_err(|e| e.to_string())?;
            }
        }
        self.restore(node).await
    }

    /// Resumes or restarts a node that the journal lists as paused, killed or shut down, and otherwise does nothing. It retries
    /// until the heal is verified or `deadline` is over. It fails even after a successful retry if the node stayed down after an
    /// earlier `start`, since that may have been a crash.
    pub(in crate::target::cluster) async fn restore(&self, node: &str) -> Result<(), String> {
        let Some(entry) = self.open_entry(node) else { return Ok(()) };
        self.record(node).has_failed_to_start = false;
        let healed = self.heal(&entry).await;

        let mut record = self.record(node);
        // After a failed heal its state is unknown.
        record.faulted = None;
        healed?;

        // A retry must not hide what may have been a crash.
        match record.has_failed_to_start {
            true => Err("`start` succeeded, but the node stayed down until it was started again".to_owned()),
            false => Ok(()),
        }
    }

    pub(in crate::target::cluster) async fn end_custom(&self, name: &str, node: &str) -> Result<(), String> {
        self.heal(&self.custom_entry(name, node)).await
    }

    async fn heal(&self, entry: &str) -> Result<(), String> {
        self.heals.heal(self, entry, self.file.deadline).await
    }

    pub(in crate::target::cluster) fn holds_down(&self, node: &str) -> bool {
        [Outage::Kill, Outage::Shutdown]
            .iter()
            .any(|outage| self.journal.command(&outage.entry(node)).is_some())
    }

    pub(super) fn open_entry(&self, node: &str) -> Option<String> {
        Outage::ALL
            .iter()
            .map(|outage| outage.entry(node))
            .find(|entry| self.journal.command(entry).is_some())
    }

    pub(super) fn close(&self, entry: &str) -> Result<(), String> {
        self.forget_pending_start(entry);
        self.journal.is_mended(entry).map_err(|e| format!("cannot update the fault journal: {e}"))
    }

    pub(super) fn close_outages(&self, node: &str) -> Result<(), String> {
        self.forget_pending_start(node);
        Outage::ALL.iter().try_for_each(|outage| self.close(&outage.entry(node)))
    }

    /// Tries once to resume and restart a node, as its journal entries require, and then removes them. They are healed together
    /// because a node may still be paused after a kill that failed.
    async fn heal_node(&self, node: &str) -> Result<(), String> {
        let mut in_flight = self.turn(node).await;
        let recorded = |outage: Outage| self.journal.command(&outage.entry(node));
        let resume = recorded(Outage::Pause);
        let start = recorded(Outage::Kill).or_else(|| recorded(Outage::Shutdown));

        let effect = if start.is_some() { ProcessState::Dead } else { ProcessState::Stopped };
        in_flight.await_injection(|| async { self.observe(node).await.shows(effect) }).await;

        if let Some(resume) = &resume {
            self.resume(node, resume, start.is_some()).await?;
        }
        if let Some(start) = &start {
            self.restart(node, start, &mut in_flight).await?;
        }

        self.end_outage(node);
        self.close_outages(node)
    }

    async fn resume(&self, node: &str, command: &str, was_killed: bool) -> Result<(), String> {
        if was_killed && self.observe(node).await.is_surely_down() {
            return Ok(());
        }

        let resumed = self.execute("resume", command).await;
        let seen = self.observe(node).await;
        let has_arrived = !resumed.as_ref().is_err_and(|failure| failure.kind != FailureKind::Negative);
        // If the node has crashed, there is nothing to resume. The recovery probes report the crash.
        if (has_arrived && seen.is_surely_down()) || (was_killed && seen.shows(ProcessState::Dead)) {
            return Ok(());
        }

        let is_running = seen.shows(ProcessState::Running);
        match resumed {
            Ok(_) if is_running => Ok(()),
            Ok(_) => self.verify(node, command, ProcessState::Running).await,
            // A failed `resume` is harmless if the node responds: Docker rejects it for a running node. `status` alone
            // is not enough, since systemd calls a paused node active.
            Err(_) if is_running && self.contact(node).await == Contact::Responds => Ok(()),
            Err(failure) => Err(failure.reason),
        }
    }

    async fn restart(&self, node: &str, command: &str, in_flight: &mut InFlight) -> Result<(), String> {
        // An entry of an earlier run with other variables may mean another host than this run's probes reach.
        let is_of_this_run = self.record(node).is_member;
        let is_same_node = is_of_this_run || self.start_command(&self.node_variables[node])? == command;
        if is_same_node && self.is_surely_running(node).await {
            return Ok(());
        }

        self.record(node).is_starting = true;
        if self.check_not_starting(node).is_err() && self.await_pending_start(node, node, command).await? {
            self.record(node).was_restarted = true;
            return Ok(());
        }

        self.send_start(node, command, in_flight).await?;
        let verified = self.verify(node, command, ProcessState::Running).await;
        if verified.is_err() {
            self.check_not_starting(node)?;
        }
        let stayed_down = verified.is_err() && self.observe(node).await.is_surely_down();

        let is_unexplained = stayed_down && !self.has_custom_fault(node);
        let mut record = self.record(node);
        if is_unexplained && (record.was_restarted || record.origin == Origin::Started) {
            record.crashed_at_start.get_or_insert_with(Instant::now);
        }
        record.was_restarted = verified.is_ok();
        record.has_failed_to_start |= stayed_down;
        verified
    }

    /// Whether the node is observed to run. Unless a fault was verified to have killed it, the probe may be seeing only a proxy,
    /// so the node must then respond too.
    async fn is_surely_running(&self, node: &str) -> bool {
        let was_seen_dead = self.state(node) == ProcessState::Dead;
        self.observe(node).await.shows(ProcessState::Running)
            && (was_seen_dead || self.contact(node).await == Contact::Responds)
    }

    fn has_custom_fault(&self, node: &str) -> bool {
        self.file.faults.keys().any(|name| self.journal.command(&self.custom_entry(name, node)).is_some())
    }

    /// The restarted nodes that are down although no active fault explains it, and those whose `start` succeeded without bringing
    /// them up. The latter come with the time of that, and are returned once.
    pub(in crate::target::cluster) async fn crashed_after_restart(&self) -> Vec<(NodeName, Option<Instant>)> {
        let mut crashed = Vec::new();
        for node in self.node_variables.keys() {
            let is_faulted = self.open_entry(node).is_some() || self.has_custom_fault(node);
            let should_run = self.record(node).was_restarted && !is_faulted;
            let crashed_at_start = self.record(node).crashed_at_start.take();
            if crashed_at_start.is_some() || (should_run && self.observe(node).await.is_surely_down()) {
                crashed.push((node.clone(), crashed_at_start));
            }
        }
        crashed
    }
}
