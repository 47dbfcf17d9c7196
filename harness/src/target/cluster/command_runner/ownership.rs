//! Leaves a cluster as it was found: growler stops only what it knows it started, and tears down only what it set up.

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_nemesis::cluster::ProcessState;

use super::{CommandRunner, LOOK_EVERY, NodeRecord, Origin, render};
use crate::spec::{Lifecycle, Variables};
use crate::target::cluster::heal::{self, Heal, OpenFault};
use crate::target::cluster::node_state::Observation;

/// How often a node is observed before growler acts on anything but a sign of life.
const FIRST_OBSERVATIONS: u32 = 3;

impl CommandRunner {
    /// Observes a node that growler has not touched. One failed command must not decide whose it is.
    async fn observe_untouched(&self, node: &str) -> Observation {
        for _ in 1..FIRST_OBSERVATIONS {
            let seen = self.observe(node).await;
            if seen.is_available() || matches!(seen, Observation::Status(_)) {
                return seen;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        self.observe(node).await
    }

    /// Runs `set-up`, after noting which external nodes are already there.
    pub(in crate::target::cluster) async fn set_up(&self) -> Result<(), String> {
        let Some((command, place)) = self.file.set_up.as_ref().zip(self.places.values().next()) else {
            return Ok(());
        };

        let external =
            self.file.nodes.iter().filter(|(_, node)| !matches!(node.lifecycle, Lifecycle::Process(_)));
        let external: Vec<_> = external.map(|(name, _)| name).collect();
        let observations = join_all(external.iter().map(|node| self.observe_untouched(node))).await;
        for (node, seen) in external.into_iter().zip(observations).filter(|(_, seen)| seen.may_exist()) {
            self.note_preexisting(node);
            if seen.is_available() {
                self.record(node).origin = Origin::Found;
            } else if !seen.is_surely_down() {
                self.record(node).origin = Origin::PossiblyFound;
            }
        }

        self.run("set-up", place, command).await.map(drop)
    }

    /// The node may have existed before `set-up`.
    pub(in crate::target::cluster) fn note_preexisting(&self, node: &str) {
        self.preexisting.lock().get_or_insert_with(|| node.to_owned());
    }

    /// Runs `tear-down`, unless it could destroy what `set-up` did not create.
    pub(in crate::target::cluster) async fn tear_down(&self) -> Result<(), String> {
        let Some((command, place)) = self.file.tear_down.as_ref().zip(self.places.values().next()) else {
            return Ok(());
        };

        if self.preexisting.lock().is_some() {
            return Ok(());
        }
        self.run("tear-down", place, command).await.map(drop)
    }

    pub(super) async fn start_first(&self, place: &Variables) -> Result<(), String> {
        let node = place.own.node.as_str();
        let command = self.start_command(place)?;
        let mut in_flight = self.turn(node).await;

        let seen = self.observe_untouched(node).await;
        if !seen.is_available() {
            let started = self.send("start", &command, &mut in_flight.start).await;
            self.note_start(node, started.is_ok() && seen.is_surely_down());
            started?;
            self.verify(node, &command, ProcessState::Running).await?;
        }
        self.end_outage(node);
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

    /// What growler leaves alone because it may not be its own, each with the command that it does not run.
    pub(in crate::target::cluster) fn spared(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for node in self.places.keys().filter(|node| self.record(node).origin == Origin::Doubtful) {
            let kill = Starts(self).kill_command(node).unwrap_or_default();
            notes.push(format!("skipped stopping {node}, because growler may not have started it: `{kill}`"));
        }

        let tear_down = self.file.tear_down.as_ref().zip(self.places.values().next());
        if let Some((node, (command, place))) = self.preexisting.lock().as_ref().zip(tear_down) {
            let command = place.fill(command).unwrap_or_default();
            notes.push(format!(
                "skipped tear-down, because {node} may have existed before set-up: `{command}`"
            ));
        }
        notes.iter().map(|note| self.redact(note)).collect()
    }

    /// A node was asked to leave the cluster, and may exit by itself.
    pub(in crate::target::cluster) fn expect_exit(&self, node: &str) {
        let mut record = self.record(node);
        record.is_leaving = true;
        record.was_restarted = false;
    }

    /// A node has left for good: it is not away, and nothing is to be healed.
    pub(in crate::target::cluster) fn forget(&self, node: &str) {
        let faulted = self.record(node).faulted;
        *self.record(node) = NodeRecord { faulted, is_leaving: true, ..NodeRecord::default() };

        if let Err(why) = self.close_outages(node) {
            tracing::warn!("{why}");
        }
    }

    /// Stops the nodes that growler started. Returns the failures, as sentences.
    pub(in crate::target::cluster) async fn stop_started(&self) -> Vec<String> {
        let starts = Starts(self);
        // The cluster ran before, and now depends on the spares that joined it.
        if starts.nodes().all(|node| self.file.nodes[node].is_spare) {
            return Vec::new();
        }
        heal::all(&[&starts], self.file.deadline).await.unhealed
    }
}

/// The first starts of nodes, as changes that the heal loop undoes.
struct Starts<'a>(&'a CommandRunner);

impl Starts<'_> {
    fn nodes(&self) -> impl Iterator<Item = &String> {
        self.0.places.keys().filter(|node| self.0.record(node).origin == Origin::Started)
    }

    fn name(node: &str) -> String {
        format!("start {node}")
    }

    fn kill_command(&self, node: &str) -> Result<String, String> {
        render("kill", &self.0.places[node], &self.0.commands(node)?.kill)
    }
}

#[async_trait]
impl Heal for Starts<'_> {
    fn open_faults(&self) -> Vec<OpenFault> {
        let open = self.nodes().map(|node| OpenFault {
            name: Self::name(node),
            command: self.0.redact(&self.kill_command(node).unwrap_or_default()),
        });
        open.collect()
    }

    async fn try_heal(&self, name: &str) -> Result<(), String> {
        let runner = self.0;
        let Some(node) = self.nodes().find(|node| Self::name(node) == name) else { return Ok(()) };
        let command = self.kill_command(node)?;

        let in_flight = runner.turn(node).await;
        if let Some(latest) = in_flight.start {
            tokio::time::sleep_until(latest.into()).await;
        }

        match runner.execute("kill", &command).await {
            Ok(_) => runner.verify(node, &command, ProcessState::Dead).await?,
            Err(_) if runner.observe(node).await.is_surely_down() => (),
            Err(failure) => return Err(failure.reason),
        }
        runner.record(node).origin = Origin::Unknown;
        runner.close_outages(node)
    }
}
