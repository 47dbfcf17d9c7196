//! Begins faults by the user's commands: within `max-unavailable`, and only once the journal says how to heal them.
//!
//! `max-unavailable` is how many nodes may be down at once. The *journal* is the file of unhealed faults. An *external* node is
//! one that the cluster file's commands control, not a child process of growler.
//!
//! Before an external node is killed or paused, the others are probed, and those that are down by themselves count too. A
//! fault that would exceed the limit is not injected, and is `indeterminate`. Partitions count only in scenarios on external
//! nodes.

use futures_util::future::join_all;
use growler_nemesis::cluster::{ClusterError, ProcessState};

use super::{CommandRunner, Outage, not_journaled, render};
use crate::spec::Variables;
use crate::target::cluster::error;
use crate::target::cluster::node_state::Observation;

impl CommandRunner {
    /// Kills, stops or pauses a node, after recording the heal in the journal, and verifies the effect. Fails without acting if
    /// the node is already down by itself, or if `max-unavailable` would be exceeded. After another error, the fault may be
    /// active.
    pub(in crate::target::cluster) async fn take_away(
        &self,
        variables: &Variables,
        outage: Outage,
    ) -> Result<(), ClusterError> {
        self.try_take_away(variables, outage)
            .await
            .map_err(|why| error(outage.action(), &variables.own.node, &why))
    }

    async fn try_take_away(&self, variables: &Variables, outage: Outage) -> Result<(), String> {
        let node = variables.own.node.as_str();
        let commands = self.commands(node)?;
        let (command, undo, wanted) = match outage {
            Outage::Kill => (Some(&commands.kill), Some(&commands.start), ProcessState::Dead),
            Outage::Shutdown => (commands.shutdown.as_ref(), Some(&commands.start), ProcessState::Dead),
            Outage::Pause => (commands.pause.as_ref(), commands.resume.as_ref(), ProcessState::Stopped),
        };
        let (command, undo) = command.zip(undo).ok_or("the cluster file has no command for it")?;
        let command = render(outage.action(), variables, command)?;
        let undo = render(outage.action(), variables, undo)?;

        let mut in_flight = self.turn(node).await;
        // A node that is already dead would look like evidence of the fault, and the heal would hide its crash.
        if !self.is_leaving(node) && self.observe(node).await.is_surely_down() {
            return Err("it is already down".to_owned());
        }

        self.reserve_outage(node).await?;
        in_flight.is_masked = self.open_entry(node).is_some();
        self.write_ahead(&outage.entry(node), &undo)?;
        self.send(outage.action(), &command, &mut in_flight.injection).await?;
        self.verify(node, &command, wanted).await?;
        if commands.status.is_some() && self.responds(variables).await {
            let action = outage.action();
            return Err(format!(
                "its endpoint kept responding, so `{action}` and `status` probably miss the server"
            ));
        }

        self.record(node).faulted = Some(wanted);
        Ok(())
    }

    /// Whether the node responds at an endpoint of its own.
    async fn responds(&self, variables: &Variables) -> bool {
        let url =
            self.file.own_endpoint(&variables.own.node).and_then(|endpoint| variables.fill(endpoint).ok());
        let Some(url) = url else { return false };
        self.transport.responds(&url).await
    }

    pub(super) fn write_ahead(&self, entry: &str, undo: &str) -> Result<(), String> {
        self.journal.breaks(entry, undo).map_err(|e| not_journaled(&e))
    }

    /// Counts the node as unavailable, or fails if that would exceed `max-unavailable`. It probes the other nodes, since those
    /// that are down by themselves count too. Does nothing if the limit allows all nodes to be down.
    pub(in crate::target::cluster) async fn reserve_outage(&self, node: &str) -> Result<(), String> {
        let most = self.file.max_unavailable;
        if most >= self.node_variables.len() || self.record(node).is_away {
            return Ok(());
        }

        let others: Vec<_> = self.node_variables.keys().filter(|other| *other != node).collect();
        let are_missing = join_all(others.iter().map(|other| self.is_missing(other))).await;

        // One lock for the count and the reservation, since faults begin concurrently.
        let mut records = self.records.lock();
        let mut away = Vec::new();
        for (other, is_missing) in others.into_iter().zip(are_missing) {
            if is_missing || records.get(other).is_some_and(|record| record.is_away) {
                away.push(other.as_str());
            }
        }
        if away.len() >= most {
            let away = away.join(", ");
            return Err(format!("max-unavailable = {most}, and that many nodes are already down: {away}"));
        }

        records.entry(node.to_owned()).or_default().is_away = true;
        Ok(())
    }

    /// Probes whether the node is unavailable although no fault has taken it out. False for a node that has not joined the
    /// cluster yet or has left it, and for one without any probe.
    pub(super) async fn is_missing(&self, node: &str) -> bool {
        let settings = &self.file.nodes[node];
        let is_expected = {
            let record = self.record(node);
            !record.is_away && (record.is_member || !(settings.is_spare || record.is_leaving))
        };
        if !is_expected {
            return false;
        }

        if self.record(node).is_down == Some(true) {
            return true;
        }

        match settings.ready.as_ref().filter(|_| self.record(node).is_starting) {
            Some(ready) => self.holds("ready", &self.node_variables[node], ready).await.is_err(),
            None => match self.observe(node).await {
                Observation::Nothing => false,
                seen => !seen.is_available(),
            },
        }
    }

    /// Records that the node's agent (a growler process on its host) is starting it. It counts as unavailable until its `ready`
    /// probe succeeds.
    pub(in crate::target::cluster) fn note_starting(&self, node: &str) {
        self.record(node).is_starting = true;
    }

    /// Records whether the node's agent (a growler process on its host) reports it as down.
    pub(in crate::target::cluster) fn note_down(&self, node: &str, is_down: bool) {
        self.record(node).is_down = Some(is_down);
    }

    /// Records that the node runs and is no longer under a fault.
    pub(in crate::target::cluster) fn end_outage(&self, node: &str) {
        let mut record = self.record(node);
        record.faulted = None;
        record.is_away = false;
        record.is_member = true;
    }
}
