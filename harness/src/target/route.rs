//! Where clients send their requests, which need not be to every node.

mod leader;

use std::sync::Arc;

use growler_workloads::workload::Service;

pub(crate) use self::leader::Leader;
use crate::spec::LeaderOnly;

#[derive(Debug, Clone, Default)]
pub(crate) enum Route {
    /// Every node serves every request.
    #[default]
    EachNode,
    /// One endpoint leads to any node. A node's index then only selects a client link to it.
    Shared,
    Leader(Arc<Leader>),
}

impl Route {
    pub(crate) fn leader(&self) -> Option<&Arc<Leader>> {
        match self {
            Self::Leader(leader) => Some(leader),
            Self::EachNode | Self::Shared => None,
        }
    }

    /// Whether clients can expect this of each node. If not, only the cluster as a whole owes it.
    pub(crate) fn is_owed_by_each_node(&self, service: Service) -> bool {
        match self {
            Self::EachNode => true,
            Self::Shared => false,
            Self::Leader(leader) => leader.only == LeaderOnly::Writes && service != Service::Write,
        }
    }

    /// The index through which a client of `home` reaches the cluster as a whole.
    pub(crate) fn entry(&self, home: usize) -> usize {
        self.leader().map_or(home, |leader| leader.current())
    }

    /// What the history calls the destination at each node's index.
    pub(crate) fn destinations(&self, nodes: Vec<String>) -> Vec<String> {
        destinations(matches!(self, Self::Shared), nodes)
    }
}

/// As [`Route::destinations`], after the system has stopped.
///
/// The checks compare the last final read of each destination. One name for all links would hide a disagreement, and
/// without names a client's outdated read would stand although a later round agreed.
pub(crate) fn destinations(is_shared: bool, nodes: Vec<String>) -> Vec<String> {
    if is_shared { (1..=nodes.len()).map(|number| format!("link {number}")).collect() } else { nodes }
}
