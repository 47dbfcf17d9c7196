//! Where clients send their requests, which need not be to every node.
//!
//! The *route* leads to each node, to one *shared endpoint* such as a load balancer, or to the leader. A client's `home` is the
//! index of the node that it uses by default.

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

    /// Whether each node must serve this kind of request, and not just the cluster as a whole. True if clients use each node,
    /// false behind a shared endpoint, and with a leader true only for reads if only writes must go to it.
    pub(crate) fn is_owed_by_each_node(&self, service: Service) -> bool {
        match self {
            Self::EachNode => true,
            Self::Shared => false,
            Self::Leader(leader) => leader.only == LeaderOnly::Writes && service != Service::Write,
        }
    }

    /// The node index to which a client sends requests for the cluster as a whole: the current leader's if the route leads to the
    /// leader, or else `home`.
    pub(crate) fn entry(&self, home: usize) -> usize {
        self.leader().map_or(home, |leader| leader.current())
    }

    /// The names that the history uses for the destinations, by node index: `nodes`, or `link 1`, `link 2`, … behind a shared
    /// endpoint.
    pub(crate) fn destinations(&self, nodes: Vec<String>) -> Vec<String> {
        destinations(matches!(self, Self::Shared), nodes)
    }
}

/// The names that the history uses for the destinations, by node index: `nodes`, or `link 1`, `link 2`, … if `is_shared`, for the
/// client links to a shared endpoint. It needs no `Route`, so it can be used after the system has stopped.
///
/// Each link needs its own name, because the checks compare the last final read of each destination. One name for all
/// would hide a disagreement. Without names, a client's outdated read would count although a later round agreed.
pub(crate) fn destinations(is_shared: bool, nodes: Vec<String>) -> Vec<String> {
    if is_shared { (1..=nodes.len()).map(|number| format!("link {number}")).collect() } else { nodes }
}
