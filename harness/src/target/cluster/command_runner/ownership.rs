//! Leaves a cluster as it was found: growler stops only what it knows it started.
//!
//! A node that it restored after an earlier run keeps running. So does one whose state was uncertain, or whose first `start`
//! failed, and one that a killed run started if another run comes before `clean`. Growler prints the commands that stop
//! those.
//!
//! `set-up` and `tear-down` are the cluster file's commands that create and remove the cluster. The *journal* is the file from
//! which `growler clean` or the next run undoes what a killed run left. An *external* node is one that the cluster file's
//! commands control, not a child process of growler.

use futures_util::future::join_all;
use growler_clock::Moment;
use growler_nemesis::cluster::ProcessState;
use growler_results::text::redaction::known::masked_output;

use super::{CommandRunner, FIRST_OBSERVATIONS, InFlight, LOOK_EVERY, NodeRecord, Origin, render};
use crate::spec::Variables;
use crate::target::cluster::node_state::Observation;
use crate::target::cluster::transport::Contact;

impl CommandRunner {
    /// Observes a node's state before growler has touched it. Unless the node is available or `status` succeeds, it tries up to
    /// three times, so that one failed command does not decide who owns the node.
    async fn observe_untouched(&self, node: &str) -> Observation {
        for _ in 1..FIRST_OBSERVATIONS {
            let seen = self.observe_once(node).await;
            if seen.is_available() || matches!(seen, Observation::Status(_)) {
                return seen;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        self.observe_once(node).await
    }

    /// Runs `set-up`, if the file has one, after noting whether the cluster and each external node are already there. If all were
    /// down and the file has `tear-down`, the nodes that run afterwards are recorded as started by growler.
    pub(in crate::target::cluster) async fn set_up(&self) -> Result<(), String> {
        let Some((command, variables)) = self.file.set_up.as_ref().zip(self.node_variables.values().next())
        else {
            self.note_existence(&[]).await;
            return Ok(());
        };

        let external = self.external_nodes();
        let observations = join_all(external.iter().map(|node| self.observe_untouched(node))).await;
        let observations: Vec<_> = external.into_iter().zip(observations).collect();
        self.note_existence(&observations).await;

        for (node, seen) in &observations {
            if seen.is_available() {
                self.record(node).origin = Origin::Found;
            } else if !seen.permits_ownership() {
                self.record(node).origin = Origin::PossiblyFound;
            }
        }

        let outcome = self.run("set-up", variables, command).await;

        // Adopt the nodes only if all were down. In a live cluster, a supervisor may have started one meanwhile.
        let was_down = observations.iter().all(|(node, _)| self.record(node).origin == Origin::Unknown);
        if was_down && self.file.tear_down.is_some() {
            join_all(observations.iter().map(|(node, _)| self.adopt(node))).await;
        }
        outcome.map(drop)
    }

    /// If `set-up` has started the node, records in the journal how to stop it, in case `tear-down` is skipped or
    /// growler is killed.
    async fn adopt(&self, node: &str) {
        if let Ok(kill) = self.kill_command(node)
            && self.observe(node).await.is_available()
        {
            let origin = if self.skipped_tear_down().is_some() { Origin::Started } else { Origin::SetUp };
            self.record(node).origin = origin;
            self.journal.record_start(node, &kill);
        }
    }

    /// Removes the journal's stop commands for the nodes that `set-up` started, so that only `tear-down` stops them. It might
    /// fail if they were already stopped.
    pub(in crate::target::cluster) fn leave_to_tear_down(&self) {
        for node in self.node_variables.keys().filter(|node| self.record(node).origin == Origin::SetUp) {
            self.journal.forget_start(node);
        }
    }

    pub(super) async fn start_first(&self, variables: &Variables) -> Result<(), String> {
        let node = variables.own.node.as_str();
        let command = self.start_command(variables)?;
        let mut in_flight = self.turn(node).await;

        let seen = self.observe_untouched(node).await;
        if matches!(seen, Observation::Nothing) {
            self.start_unobserved(node, &command, &mut in_flight).await?;
        } else if !seen.is_available() {
            let started = self.send("start", &command, &mut in_flight.start).await;
            self.note_start(node, started.is_ok() && seen.permits_ownership());
            started?;

            if self.record(node).origin == Origin::Started {
                self.journal.record_start(node, &self.kill_command(node)?);
            }
            self.verify(node, &command, ProcessState::Running).await?;
        }
        self.end_outage(node);
        Ok(())
    }

    /// Runs `command` to start a node that has no probe, unless its clients' endpoint already responds. It then waits up to the
    /// file's `deadline` for a response, and succeeds even without one.
    async fn start_unobserved(
        &self,
        node: &str,
        command: &str,
        in_flight: &mut InFlight,
    ) -> Result<(), String> {
        let endpoint = self.file.client_endpoint(node);
        if self.contact_at(node, endpoint).await == Contact::Responds {
            return Ok(());
        }

        self.note_start(node, false);
        self.send("start", command, &mut in_flight.start).await?;

        // If it never responds, the workload's set-up says so.
        let began = Moment::now();
        while began.elapsed() < self.file.deadline
            && self.contact_at(node, endpoint).await != Contact::Responds
        {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    fn note_start(&self, node: &str, is_certain: bool) {
        let mut record = self.record(node);
        record.origin = match record.origin {
            Origin::Unknown if is_certain => Origin::Started,
            Origin::Unknown | Origin::PossiblyFound => Origin::Doubtful,
            settled => settled,
        };
    }

    /// Notes on the nodes and the tear-down that growler leaves alone because they may not be its own, each with the
    /// skipped command.
    pub(in crate::target::cluster) fn spared(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for node in self.node_variables.keys().filter(|node| self.record(node).origin == Origin::Doubtful) {
            let kill = self.kill_command(node).unwrap_or_default();
            notes.push(format!("skipped stopping {node}, because growler may not have started it: `{kill}`"));
        }

        notes.extend(self.skipped_tear_down());

        notes.iter().map(|note| masked_output(note)).collect()
    }

    /// Records that a node has been asked to leave the cluster, and may exit by itself.
    pub(in crate::target::cluster) fn expect_exit(&self, node: &str) {
        let mut record = self.record(node);
        record.is_leaving = true;
        record.was_restarted = false;
    }

    /// Records that a node which had left is joining again.
    pub(in crate::target::cluster) fn expect_return(&self, node: &str) {
        self.record(node).is_leaving = false;
    }

    pub(in crate::target::cluster) fn is_leaving(&self, node: &str) -> bool {
        self.record(node).is_leaving
    }

    /// Forgets a node that has left for good. It no longer counts as unavailable, and has nothing to heal.
    pub(in crate::target::cluster) fn forget(&self, node: &str) {
        let faulted = self.record(node).faulted;
        *self.record(node) = NodeRecord { faulted, is_leaving: true, ..NodeRecord::default() };

        self.journal.forget_start(node);
        if let Err(why) = self.close_outages(node) {
            tracing::warn!("{why}");
        }
    }

    /// Removes the journal's stop commands for the nodes that an earlier run started, and prints each as a warning. The nodes
    /// keep running, since the user may rely on them by now.
    pub(in crate::target::cluster) fn disown_inherited(&self) {
        for (node, stop) in self.journal.started() {
            tracing::warn!(
                "an earlier run started {node} and did not stop it; to stop it: `{}`",
                masked_output(&stop)
            );
            self.journal.forget_start(&node);
        }
    }

    /// Tries once to stop a node for good with `command`, the journal's stop command, and verifies that it is down. It first
    /// waits until an indeterminate `start` can no longer take effect. On success it removes the node's faults from the journal.
    pub(in crate::target::cluster) async fn stop_started(
        &self,
        node: &str,
        command: &str,
    ) -> Result<(), String> {
        // Fail if the file has changed, and no longer manages this node by commands.
        self.commands(node)?;

        let in_flight = self.turn(node).await;
        if let Some(latest) = in_flight.start {
            tokio::time::sleep_until(latest.into()).await;
        }

        match self.execute("kill", command).await {
            Ok(_) => self.verify(node, command, ProcessState::Dead).await?,
            Err(_) if self.observe(node).await.is_surely_down() => (),
            Err(failure) => return Err(failure.reason),
        }
        self.close_outages(node)
    }

    fn kill_command(&self, node: &str) -> Result<String, String> {
        render("kill", &self.node_variables[node], &self.commands(node)?.kill)
    }
}
