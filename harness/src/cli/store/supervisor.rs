//! What `growler store` does while its nodes run: it reports crashes, starts added nodes and stops removed ones.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use growler_nemesis::cluster::{Membership, Processes};
use growler_store::node::Style;
use tokio::time::sleep;

use super::control::{self, Listener, NodeStatus, Request, Response};
use super::manifest::Manifest;
use crate::spec::{NodeState, StoreNode};
use crate::target::Bundled;
use crate::terminal::{say, warn};

const CHECK_EVERY: Duration = Duration::from_millis(100);

pub(super) struct Supervisor<'a> {
    bundled: &'a Bundled,
    /// None on a file system without sockets.
    listener: Option<Listener>,
}

impl<'a> Supervisor<'a> {
    pub(super) fn new(bundled: &'a Bundled) -> anyhow::Result<Self> {
        let listener = Listener::bind(&bundled.data).inspect_err(|error| {
            warn(&format!(
                "`growler store map`, `add`, `remove` and `split` cannot reach this store: {error}"
            ));
        });
        let supervisor = Self { bundled, listener: listener.ok() };
        supervisor.save(supervisor.roster())?;
        Ok(supervisor)
    }

    /// Reports crashes, serves the control socket and stops removed nodes. Returns when a node has crashed and none is running.
    pub(super) async fn run(&self) {
        tokio::select! {
            () = self.report_crashes() => (),
            () = self.serve() => (),
            () = self.stop_removed() => (),
        }
    }

    async fn report_crashes(&self) {
        let mut reported = 0;
        loop {
            let peers = self.bundled.peers();
            let running = peers.iter().filter(|(node, _)| self.bundled.is_running(&node.name)).count();
            for exit in self.bundled.cluster.processes.unexpected_exits().into_iter().skip(reported) {
                let log = self.bundled.logs().into_iter().find(|(node, _)| *node == exit.node);
                let log = log.map(|(_, log)| log.display().to_string()).unwrap_or_default();
                say(&format!(
                    "node {} crashed with {}; see {log} before you stop the store. {running} of {} nodes are still \
                     running; restart the store to recover",
                    exit.node,
                    exit.status,
                    peers.len()
                ));
                reported += 1;
            }
            if running == 0 && reported > 0 {
                return;
            }
            sleep(CHECK_EVERY).await;
        }
    }

    /// Serves the control socket's requests to list, add and remove nodes, one at a time. It never returns.
    async fn serve(&self) {
        let Some(listener) = &self.listener else { return std::future::pending().await };
        loop {
            let Ok((request, mut stream)) = listener.accept().await else {
                sleep(CHECK_EVERY / 10).await;
                continue;
            };
            let outcome = match request {
                Request::Nodes => Ok(()),
                Request::Add { zone, cell } => self.add(zone, cell).await,
                Request::Remove { node } => self.remove(&node).await,
            };
            let response: Response = outcome.map(|()| self.nodes()).map_err(|error| format!("{error:#}"));
            // The change continues even if its client has disconnected.
            let _ = control::send(&mut stream, &response).await;
        }
    }

    fn nodes(&self) -> Vec<NodeStatus> {
        let nodes = self.bundled.peers().into_iter().zip(self.bundled.endpoints());
        let status = nodes.map(|((node, peer), endpoint)| NodeStatus {
            is_running: self.bundled.is_running(&node.name),
            node,
            url: endpoint.url,
            peer,
        });
        status.collect()
    }

    fn roster(&self) -> Vec<StoreNode> {
        self.bundled.cluster.roster().collect()
    }

    fn members(&self) -> Vec<StoreNode> {
        self.bundled.cluster.roster().filter(|node| node.state == NodeState::Member).collect()
    }

    fn check_can_change(&self) -> anyhow::Result<()> {
        ensure!(
            self.bundled.cluster.store.topology.regions.is_none(),
            "a store with regions cannot add or remove nodes: each region knows the others' nodes from its start"
        );
        Ok(())
    }

    async fn add(&self, zone: Option<String>, cell: Option<String>) -> anyhow::Result<()> {
        self.check_can_change()?;
        let (mut roster, mut members) = (self.roster(), self.members());
        let cell = choose("cell", cell, &members, &roster, |node| node.cell.as_ref())?;
        members.retain(|node| node.cell == cell);
        let zone = choose("zone", zone, &members, &roster, |node| node.zone.as_ref())?;
        let name = format!("n{}", roster.len() + 1);
        let node = StoreNode {
            name: name.clone(),
            zone,
            cell,
            region: None,
            is_founder: false,
            state: NodeState::Member,
        };
        // Save the manifest first: the cluster must never have a member that the next start leaves out.
        roster.push(node.clone());
        self.save(roster)?;
        let address = self.bundled.declare(node)?;
        self.bundled.cluster.processes.start(&name).await?;
        say(&format!("added {name} at http://{address}"));
        Ok(())
    }

    async fn remove(&self, name: &str) -> anyhow::Result<()> {
        self.check_can_change()?;
        let (roster, members) = (self.roster(), self.members());
        let node = roster.iter().find(|node| node.name == name).with_context(|| {
            let names: Vec<_> = members.iter().map(|node| node.name.as_str()).collect();
            format!("there is no node `{name}`; the nodes are {}", names.join(", "))
        })?;
        if node.state == NodeState::Removed {
            self.report_erased(name).await;
        }
        if node.state != NodeState::Member {
            return Ok(());
        }
        let others: Vec<_> =
            members.iter().filter(|other| other.name != name && other.cell == node.cell).collect();
        let replicas = self.bundled.cluster.store.replicas();
        ensure!(
            others.len() >= replicas,
            "cannot remove {name}: {replicas} replicas of each item need as many nodes; add a node first"
        );
        ensure!(
            self.bundled.cluster.store.topology.cells.is_none_or(|cells| cells == 1)
                || others.iter().any(|other| other.is_founder),
            "cannot remove {name}: other cells reach its cell through the founders, and it is the last one"
        );
        let cluster = &self.bundled.cluster;
        let mut is_listed = true;
        if cluster.processes.must_join(name) {
            cluster.processes.kill(name).await?;
            is_listed = cluster.members().await?.is_none_or(|listed| listed.iter().any(|n| n == name));
        }
        if is_listed {
            cluster.leave(name, &[]).await?;
        }
        self.set_state(name, NodeState::Leaving)
    }

    async fn stop_removed(&self) {
        // An earlier `growler store` may have ended before it reported these erasures.
        for node in self.bundled.cluster.roster().filter(|node| node.state == NodeState::Removed) {
            self.report_erased(&node.name).await;
        }
        loop {
            sleep(CHECK_EVERY).await;
            for node in self.bundled.cluster.roster().filter(|node| node.state == NodeState::Leaving) {
                if let Ok(Some(listed)) = self.bundled.cluster.members().await
                    && !listed.contains(&node.name)
                    && let Err(error) = self.retire(&node.name).await
                {
                    warn(&format!("{error:#}"));
                }
            }
        }
    }

    /// Stops a node that has left, and erases its data. The removal is saved first, because a node without data would
    /// otherwise join again at the next start.
    async fn retire(&self, node: &str) -> anyhow::Result<()> {
        self.bundled.cluster.processes.kill(node).await?;
        let mut roster = self.roster();
        roster
            .iter_mut()
            .filter(|known| known.name == node)
            .for_each(|known| known.state = NodeState::Removed);
        let saved = self.save(roster);
        let erased = if saved.is_ok() { self.bundled.cluster.erase(node).await } else { saved };
        if erased.is_ok() {
            self.report_erased(node).await;
        }
        self.set_state(node, NodeState::Removed)?;
        say(&format!("removed {node}"));
        erased
    }

    /// Tells a quorum store that a removed node's data is gone, by removing the node again. Until then, the store keeps
    /// its tombstones for a node that left while it was down.
    async fn report_erased(&self, node: &str) {
        let cluster = &self.bundled.cluster;
        if cluster.store.style == Style::Quorum
            && let Err(error) = cluster.leave(node, &[]).await
        {
            // Expected for a node that never joined. The next start or `remove` tries again.
            tracing::info!("{error}");
        }
    }

    fn set_state(&self, node: &str, state: NodeState) -> anyhow::Result<()> {
        self.bundled.set_state(node, state);
        self.save(self.roster())
    }

    fn save(&self, nodes: Vec<StoreNode>) -> anyhow::Result<()> {
        Manifest::new(&self.bundled.cluster.store, nodes, true).write(&self.bundled.data)
    }
}

/// Chooses the zone or cell (`noun`) of a new node: the `wanted` one, or by default the one with the fewest `members`. `group`
/// gives a node's zone or cell. Fails if no node of `roster` is in the wanted one. `None` if the store has none.
fn choose(
    noun: &str,
    wanted: Option<String>,
    members: &[StoreNode],
    roster: &[StoreNode],
    group: fn(&StoreNode) -> Option<&String>,
) -> anyhow::Result<Option<String>> {
    let known = Vec::from_iter(roster.iter().filter_map(group).cloned().collect::<BTreeSet<_>>());
    let size = |name: &String| members.iter().filter(|node| group(node) == Some(name)).count();
    match wanted {
        None => Ok(known.into_iter().min_by_key(size)),
        Some(name) if known.contains(&name) => Ok(Some(name)),
        Some(_) if known.is_empty() => bail!("this store has no {noun}s; it was created without --{noun}s"),
        Some(name) => bail!("there is no {noun} `{name}`; the {noun}s are {}", known.join(", ")),
    }
}
