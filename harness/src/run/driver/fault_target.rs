//! The nemesis' view of a run: the cluster, and the requests of its DynamoDB clients.
//!
//! A *request fault* (`Mishap`) affects one request between a client and its node, for example by losing its response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use growler_nemesis::cluster::lease::NodeLeases;
use growler_nemesis::cluster::trap::CrashPoints;
use growler_nemesis::cluster::{
    Clocks, Cluster, ClusterError, CustomFaults, Disks, Membership, Mishap, Mishaps, Network, Placements,
    Processes, Requests, Roles, Splits,
};
use growler_plan::NodeName;
use growler_workloads::dynamodb::{ClientFactory, mishaps};

/// What injects request faults: growler's own clients, or the proxies of external ones.
pub(crate) trait Injector: Send + Sync {
    fn mishaps(&self) -> &mishaps::Mishaps;
}

impl Injector for ClientFactory {
    fn mishaps(&self) -> &mishaps::Mishaps {
        Self::mishaps(self)
    }
}

impl Injector for Arc<mishaps::Mishaps> {
    fn mishaps(&self) -> &mishaps::Mishaps {
        self
    }
}

pub(crate) struct WithClients<C> {
    pub(crate) cluster: Arc<dyn Cluster>,
    pub(crate) clients: C,
}

impl<C: Injector> Cluster for WithClients<C> {
    fn nodes(&self) -> Vec<NodeName> {
        self.cluster.nodes()
    }

    fn spares(&self) -> Vec<NodeName> {
        self.cluster.spares()
    }

    fn zones(&self) -> BTreeMap<NodeName, String> {
        self.cluster.zones()
    }

    fn cells(&self) -> BTreeMap<NodeName, String> {
        self.cluster.cells()
    }

    fn regions(&self) -> BTreeMap<NodeName, String> {
        self.cluster.regions()
    }

    fn membership(&self) -> Option<&dyn Membership> {
        self.cluster.membership()
    }

    fn splits(&self) -> Option<&dyn Splits> {
        self.cluster.splits()
    }

    fn placements(&self) -> Option<&dyn Placements> {
        self.cluster.placements()
    }

    fn processes(&self) -> Option<&dyn Processes> {
        self.cluster.processes()
    }

    fn network(&self) -> Option<&dyn Network> {
        self.cluster.network()
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        self.cluster.clocks()
    }

    fn disks(&self) -> Option<&dyn Disks> {
        self.cluster.disks()
    }

    fn roles(&self) -> Option<&dyn Roles> {
        self.cluster.roles()
    }

    fn requests(&self) -> Option<&dyn Requests> {
        Some(self)
    }

    fn custom_faults(&self) -> Option<&dyn CustomFaults> {
        self.cluster.custom_faults()
    }

    fn leases(&self) -> Option<&dyn NodeLeases> {
        self.cluster.leases()
    }

    fn crash_points(&self) -> Option<&dyn CrashPoints> {
        self.cluster.crash_points()
    }
}

#[async_trait]
impl<C: Injector> Requests for WithClients<C> {
    async fn set_mishaps(&self, all: Vec<Mishaps>) -> Result<(), ClusterError> {
        let nodes = self.nodes();
        let rule = |of: &Mishaps| mishaps::Rule {
            nodes: (0..nodes.len()).filter(|at| of.nodes.contains(&nodes[*at])).collect(),
            mishaps: of.mishaps.iter().copied().map(in_client).collect(),
            every: of.every,
            delay: Duration::from_millis(of.delay_ms),
        };
        self.clients.mishaps().set(all.iter().map(rule).collect());
        if all.is_empty() {
            self.clients.mishaps().have_arrived().await;
        }
        Ok(())
    }

    fn met(&self, mishap: Mishap) -> u64 {
        self.clients.mishaps().met(in_client(mishap))
    }
}

/// Converts the nemesis's kind of request fault to the workloads crate's equivalent. That crate does not depend on the nemesis.
fn in_client(mishap: Mishap) -> mishaps::Mishap {
    match mishap {
        Mishap::AnswerLost => mishaps::Mishap::AnswerLost,
        Mishap::Late => mishaps::Mishap::Late,
        Mishap::Twice => mishaps::Mishap::Twice,
        Mishap::Error => mishaps::Mishap::Error,
        Mishap::Throttled => mishaps::Mishap::Throttled,
    }
}
