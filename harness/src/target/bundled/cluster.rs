//! The bundled store as the nemesis sees it.
//!
//! A *cell* is a group of nodes with its own tables. Its *cluster map* lists its members and partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use futures_util::future::join_all;
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::clock::page::ClockPages;
use growler_nemesis::cluster::{
    Clocks, Cluster, ClusterError, Membership, Network, PlacedPartition, Placement, Placements, ProcessState,
    Processes, Roles, Splits,
};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_plan::NodeName;
use growler_store::admin::{AdminRequest, ClusterView};
use growler_store::node::Style;
use growler_store::peer::Secret;
use parking_lot::Mutex;

use super::admin::AdminClient;
use super::layout::{Host, Layout};
use super::processes::NodeProcesses;
use crate::spec::{NodeState, Store, StoreNode};
use crate::target::status::{NodeStatus, Observer};

/// The name of a cell or region, each of which has its own cluster map. `None` in a store that is a single cluster.
type Cell = Option<String>;

pub(crate) struct LocalCluster {
    pub(crate) store: Store,
    pub(super) layout: Mutex<Layout>,
    pub(crate) processes: NodeProcesses,
    pub(super) network: Option<Arc<ProxyNetwork>>,
    pub(super) clocks: Option<ClockPages>,
    pub(super) observer: Observer,
    pub(super) secret: Secret,
    /// The newest map seen of each cell. A stale one could omit a node that has joined, which would then count as removed.
    pub(super) maps: Mutex<BTreeMap<Cell, ClusterView>>,
}

impl Cluster for LocalCluster {
    fn nodes(&self) -> Vec<NodeName> {
        self.roster().map(|node| node.name).collect()
    }

    fn spares(&self) -> Vec<NodeName> {
        self.roster().filter(|node| !node.is_founder).map(|node| node.name).collect()
    }

    fn zones(&self) -> BTreeMap<NodeName, String> {
        self.roster().filter_map(|node| Some((node.name, node.zone?))).collect_tree()
    }

    fn cells(&self) -> BTreeMap<NodeName, String> {
        self.roster().filter_map(|node| Some((node.name, node.cell?))).collect_tree()
    }

    fn regions(&self) -> BTreeMap<NodeName, String> {
        self.roster().filter_map(|node| Some((node.name, node.region?))).collect_tree()
    }

    fn membership(&self) -> Option<&dyn Membership> {
        Some(self)
    }

    /// The interface for splitting partitions. `None` for a quorum store, whose ring has a fixed number of them.
    fn splits(&self) -> Option<&dyn Splits> {
        (self.store.style == Style::Leader).then_some(self)
    }

    fn placements(&self) -> Option<&dyn Placements> {
        Some(self)
    }

    fn processes(&self) -> Option<&dyn Processes> {
        Some(&self.processes)
    }

    fn network(&self) -> Option<&dyn Network> {
        self.network.as_deref().map(|n| n as &dyn Network)
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        self.clocks.as_ref().map(|c| c as &dyn Clocks)
    }

    /// The interface for finding leaders. `None` for a quorum store, which has none.
    fn roles(&self) -> Option<&dyn Roles> {
        (self.store.style == Style::Leader).then_some(self)
    }
}

impl LocalCluster {
    pub(super) fn hosts(&self) -> Vec<Host> {
        self.layout.lock().hosts.clone()
    }

    /// All nodes, including removed ones.
    pub(crate) fn roster(&self) -> impl Iterator<Item = StoreNode> + use<> {
        self.hosts().into_iter().map(|host| host.node)
    }

    fn cell_names(&self) -> Vec<Cell> {
        self.roster().map(|node| node.cluster()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn running(&self) -> Vec<Host> {
        let runs = |host: &Host| self.processes.state(&host.node.name) == ProcessState::Running;
        self.hosts().into_iter().filter(runs).collect()
    }

    /// Succeeds if no running node still waits to be admitted, and every partition has a leader (leader store) or every running
    /// member sees the other members of its cell as up (quorum store). The error says what is missing.
    pub(super) async fn ready(&self) -> Result<(), String> {
        if let Some(host) = self.running().iter().find(|host| self.processes.must_join(&host.node.name)) {
            return Err(format!(
                "node {} has no data, and its cluster has not admitted it; if too few nodes have theirs, put their directories back, or \
                 remove those of all nodes to start empty",
                host.node.name
            ));
        }
        if self.store.style == Style::Leader {
            let leaders = self.leaders().await;
            return match !leaders.is_empty() && leaders.values().all(Option::is_some) {
                true => Ok(()),
                false => Err(format!("not every partition has a leader: {leaders:?}")),
            };
        }
        let is_member = |node: &StoreNode| node.state == NodeState::Member;
        let mut views = Vec::new();
        for (node, status) in self.statuses().await.into_iter().filter(|(node, _)| is_member(node)) {
            let members = status.map_err(|e| format!("node {}: {e}", node.name))?.members;
            views.push((node, members));
        }
        // The others may have removed a node that was down for long, and ignore it now.
        let is_listed = |peer: &StoreNode| {
            views.iter().all(|(node, members)| node.cell != peer.cell || members.contains_key(&peer.name))
        };
        for (node, members) in views.iter().filter(|(node, _)| is_listed(node)) {
            let mut peers =
                self.roster().filter(|peer| is_member(peer) && peer.cell == node.cell && is_listed(peer));
            if peers.any(|peer| members.get(&peer.name).is_none_or(|state| state != "up")) {
                return Err(format!("node {} cannot reach all its peers: {members:?}", node.name));
            }
        }
        Ok(())
    }

    async fn statuses(&self) -> Vec<(StoreNode, Result<NodeStatus, String>)> {
        let ask = |host: Host| async move { (host.node, self.observer.ask(host.client).await) };
        join_all(self.running().into_iter().map(ask)).await
    }

    fn admin(&self, cell: &Cell) -> AdminClient {
        let hosts = self.running().into_iter().filter(|host| host.node.cluster() == *cell);
        let peers: Vec<_> = hosts.map(|host| (host.node.name, host.peer)).collect();
        AdminClient::new(self.secret.clone(), &peers)
    }

    fn note(&self, cell: &Cell, view: &ClusterView) {
        let mut maps = self.maps.lock();
        if maps.get(cell).is_none_or(|known| known.version <= view.version) {
            maps.insert(cell.clone(), view.clone());
        }
    }

    async fn map(&self, cell: &Cell) -> Result<ClusterView, ClusterError> {
        let view = self.admin(cell).map().await.map_err(|why| error("read the map of", label(cell), why))?;
        self.note(cell, &view);
        Ok(view)
    }

    /// Splits every open partition of a store without cells or regions once, and waits up to 10 s until that is done. Returns
    /// false if that would make more than 16 partitions, or if it fails or times out.
    pub(crate) async fn split_all(self: Arc<Self>) -> bool {
        const PARTITIONS_MAX: usize = 16;
        let open = |view: ClusterView| -> Vec<String> {
            view.partitions
                .into_iter()
                .filter(|partition| partition.state != "closed")
                .map(|partition| partition.name)
                .collect()
        };
        let split = async {
            let parents =
                Some(open(self.map(&None).await.ok()?)).filter(|open| 2 * open.len() <= PARTITIONS_MAX)?;
            for name in &parents {
                self.admin(&None)
                    .change(&AdminRequest::Split { partition: Some(name.clone()) })
                    .await
                    .ok()?;
            }
            while open(self.map(&None).await.ok()?).iter().any(|name| parents.contains(name)) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            Some(())
        };
        growler_clock::timeout(Duration::from_secs(10), split).await.is_ok_and(|done| done.is_some())
    }

    /// Kills a node and erases its data, as a step of a membership change.
    pub(crate) async fn erase(&self, node: &str) -> anyhow::Result<()> {
        self.processes.kill(node).await?;
        let directory = self.layout.lock().directory(node);
        match tokio::fs::remove_dir_all(&directory).await {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            removed => removed.with_context(|| format!("cannot remove {}", directory.display())),
        }
    }

    /// Kills a node and erases its data, so that its next start joins its cell as a new node.
    pub(super) async fn renew(&self, node: &str) -> anyhow::Result<()> {
        self.erase(node).await?;
        let command = self.layout.lock().command(node, true, self.network.as_deref())?;
        self.processes.declare(command, true)
    }
}

#[async_trait]
impl Membership for LocalCluster {
    async fn join(&self, node: &str, _members: &[NodeName]) -> Result<(), ClusterError> {
        self.renew(node).await.map_err(|why| error("add", node, format!("{why:#}")))
    }

    async fn leave(&self, node: &str, _members: &[NodeName]) -> Result<(), ClusterError> {
        let failed = |why: String| error("remove", node, why);
        let cell = self.layout.lock().host(node).map_err(|why| failed(why.to_string()))?.node.cluster();
        let request = AdminRequest::Remove { node: node.to_owned() };
        self.note(&cell, &self.admin(&cell).change(&request).await.map_err(failed)?);
        Ok(())
    }

    fn can_rejoin(&self, _node: &str) -> bool {
        true
    }

    fn can_replace(&self) -> bool {
        true
    }

    async fn replace(&self, node: &str, _members: &[NodeName]) -> Result<(), ClusterError> {
        self.renew(node).await.map_err(|why| error("replace", node, format!("{why:#}")))
    }

    /// Fetches each cell's cluster map, and returns the members of all cells, never `None`. A cell that does not respond
    /// contributes its last known members. Fails if no cell responds, or if one does not and has no known map yet.
    async fn members(&self) -> Result<Option<Vec<NodeName>>, ClusterError> {
        let cells = self.cell_names();
        let responses = join_all(cells.iter().map(|cell| self.map(cell))).await;
        let is_silent = responses.iter().all(Result::is_err);
        let maps = self.maps.lock();
        for (cell, response) in cells.iter().zip(responses) {
            if is_silent || !maps.contains_key(cell) {
                response?;
            }
        }
        Ok(Some(maps.values().flat_map(names_in).collect()))
    }

    fn minimum(&self) -> usize {
        self.store.replicas()
    }

    /// Removes the data of a node that has left, which is never read again.
    fn departed(&self, node: &str) {
        let directory = self.layout.lock().directory(node);
        if let Err(error) = std::fs::remove_dir_all(&directory) {
            tracing::warn!("cannot remove {}: {error}", directory.display());
        }
    }
}

#[async_trait]
impl Splits for LocalCluster {
    async fn split(&self, pick: u64) -> Result<(), ClusterError> {
        let cells = self.cell_names();
        let cell = &cells[(pick % cells.len() as u64) as usize];
        let response = self.admin(cell).change(&AdminRequest::Split { partition: None }).await;
        response.map(drop).map_err(|why| error("split a partition of", label(cell), why))
    }
}

#[async_trait]
impl Placements for LocalCluster {
    async fn placement(&self) -> Result<Vec<Placement>, ClusterError> {
        let mut placements = Vec::new();
        for cell in self.cell_names() {
            // Until a replacement is admitted, the map lists the node that it replaces, and looks settled.
            let is_joining =
                |host: &Host| host.node.cluster() == cell && self.processes.must_join(&host.node.name);
            let awaits_node = self.running().iter().any(is_joining);
            let view = self.map(&cell).await?;
            let open = view.partitions.iter().filter(|partition| partition.state != "closed");
            let partitions = open.map(|partition| PlacedPartition {
                name: partition.name.clone(),
                range: Some(partition.range.into()),
                replicas: partition.replicas.clone(),
            });
            placements.push(Placement {
                cell,
                replication_factor: view.replication_factor as usize,
                is_changing: awaits_node || !view.is_settled,
                nodes: names_in(&view).into_iter().collect(),
                partitions: partitions.collect(),
            });
        }
        Ok(placements)
    }
}

#[async_trait]
impl Roles for LocalCluster {
    /// Each partition's leader: of the replicas that claim to lead it, the one with the highest term. `None` for a partition that
    /// no responding replica claims.
    async fn leaders(&self) -> BTreeMap<String, Option<NodeName>> {
        let mut best: BTreeMap<String, Option<(u64, NodeName)>> = BTreeMap::new();
        for (node, status) in self.statuses().await {
            for replica in status.map(|s| s.partitions).unwrap_or_default() {
                let leader = best.entry(partition_name(&node, &replica.id)).or_default();
                if replica.role == "leader" && leader.as_ref().is_none_or(|(term, _)| *term < replica.term) {
                    *leader = Some((replica.term, node.name.clone()));
                }
            }
        }
        best.into_iter().map(|(partition, leader)| (partition, leader.map(|(_, node)| node))).collect_tree()
    }
}

/// A name for one of this node's partitions that is unique among all cells and regions.
pub(super) fn partition_name(node: &StoreNode, partition: &str) -> String {
    node.cluster().map_or_else(|| partition.to_owned(), |cell| format!("{cell}/{partition}"))
}

/// The names of a map's nodes, without duplicates: a map lists a replaced node beside its replacement for a while.
fn names_in(view: &ClusterView) -> BTreeSet<NodeName> {
    view.nodes.iter().map(|node| node.name.clone()).collect()
}

fn label(cell: &Cell) -> &str {
    cell.as_deref().unwrap_or("the store")
}

fn error(action: &'static str, node: &str, reason: String) -> ClusterError {
    ClusterError { action, node: node.to_owned(), reason }
}
