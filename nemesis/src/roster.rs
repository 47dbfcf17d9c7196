//! Which nodes are members now. The nemesis changes the roster; clients, probes and other faults follow it.

use std::collections::BTreeMap;
use std::sync::Arc;

use growler_plan::NodeName;
use tokio::sync::watch;

use crate::cluster::Cluster;

/// A node's place in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It has never been a member.
    Spare,
    /// It is being added or replaced, or that did not finish.
    Joining,
    /// It is a member.
    Member,
    /// It is being removed, or that did not finish.
    Leaving,
    /// It has been removed.
    Left,
}

/// The standing of every node. Clones share it.
#[derive(Debug, Clone)]
pub struct Roster {
    order: Arc<[NodeName]>,
    backends: Arc<[NodeName]>,
    standings: watch::Sender<BTreeMap<NodeName, Standing>>,
    abandoned: watch::Sender<bool>,
}

impl Roster {
    /// The roster of a cluster that has just started.
    #[must_use]
    pub fn of(cluster: &dyn Cluster) -> Self {
        let (nodes, spares) = (cluster.nodes(), cluster.spares());
        let standing = |node| if spares.contains(node) { Standing::Spare } else { Standing::Member };
        let standings = watch::Sender::new(nodes.iter().map(|node| (node.clone(), standing(node))).collect());
        Self { order: nodes.into(), backends: [].into(), standings, abandoned: watch::Sender::new(false) }
    }

    /// Marks the nodes that get faults like any member, but no requests.
    #[must_use]
    pub fn with_backends(self, backends: Vec<NodeName>) -> Self {
        Self { backends: backends.into(), ..self }
    }

    /// Whether clients never send requests to this node.
    #[must_use]
    pub fn is_backend(&self, node: &str) -> bool {
        self.backends.iter().any(|backend| backend == node)
    }

    /// A node's standing; `None` if the cluster has no such node.
    #[must_use]
    pub fn standing(&self, node: &str) -> Option<Standing> {
        self.standings.borrow().get(node).copied()
    }

    /// The nodes with one of these standings, in the cluster's order.
    #[must_use]
    pub fn with(&self, wanted: &[Standing]) -> Vec<NodeName> {
        let standings = self.standings.borrow();
        self.order.iter().filter(|node| wanted.contains(&standings[*node])).cloned().collect()
    }

    /// The nodes that faults target and, apart from backends, clients use. A leaving node is among them: it must not serve stale
    /// data.
    #[must_use]
    pub fn serving(&self) -> Vec<NodeName> {
        self.with(&[Standing::Member, Standing::Leaving])
    }

    /// Marked as changed whenever a standing changes.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<BTreeMap<NodeName, Standing>> {
        self.standings.subscribe()
    }

    /// Makes the nemesis stop waiting for membership changes, which otherwise outlast the end of its plan.
    pub fn abandon_changes(&self) {
        self.abandoned.send_replace(true);
    }

    pub(crate) async fn abandoned(&self) {
        // The sender is our own, so this cannot fail.
        let _ = self.abandoned.subscribe().wait_for(|abandoned| *abandoned).await;
    }

    pub(crate) fn set(&self, node: &str, standing: Standing) {
        self.standings.send_modify(|all| all.get_mut(node).into_iter().for_each(|old| *old = standing));
    }
}
