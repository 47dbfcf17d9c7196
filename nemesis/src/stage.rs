//! Combines the effects of overlapping faults on the cluster.
//!
//! Faults overlap: two partitions at once, a kill of a paused node, a drift during a jump. If each acted on the cluster directly,
//! the first heal would undo the others, or restart a node that must stay dead. So a fault registers *holds* (these links cut, this
//! node down, this clock skewed), and the stage applies the combination of all holds. Releasing a hold that does not exist does
//! nothing, so every heal can be repeated.
//!
//! The stage also detects nodes that died without a hold. It never restarts those, unless a disk fault excuses the crash.

mod clocks;
mod crashes;
mod disks;
mod links;
mod members;
mod processes;
mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use growler_plan::NodeName;
use parking_lot::Mutex;
use serde::Serialize;

use self::clocks::ClockHolds;
pub(crate) use self::clocks::ClockReading;
pub(crate) use self::crashes::ArmedTrap;
use self::disks::DiskHolds;
pub(crate) use self::disks::minority;
use self::links::LinkHolds;
pub(crate) use self::processes::Hold;
use self::processes::ProcessHolds;
use crate::cluster::{Cluster, ClusterError, LoadControl, Membership, Mishaps, Network, Processes};
use crate::roster::Roster;

/// How long a fault waits to learn the leaders, before it continues without.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(1);

/// Time since the run began, in nanoseconds.
pub type RunClock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// A fault's index in the plan.
pub type FaultId = usize;

/// A feature of a cluster that a fault may need.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Capability {
    /// Node processes can be killed, started, stopped and resumed.
    Processes,
    /// Links can be cut and slowed.
    Network,
    /// Clocks can be set.
    Clocks,
    /// Client requests can be dropped, delayed, duplicated or rejected.
    Requests,
    /// Its nodes can be upgraded to another program.
    Upgrades,
    /// It has custom faults.
    Custom,
    /// Single packets can be lost, delayed, reordered and duplicated.
    Packets,
    /// Data directories can lose power, fill up, fail and be corrupted.
    Disks,
    /// Nodes can join and leave.
    Membership,
    /// A node can lose its data and join again.
    Replacement,
    /// Partitions can be split.
    Splits,
    /// Its nodes are in several zones.
    Zones,
    /// Its nodes are in several cells.
    Cells,
    /// The clients' load can be raised.
    Load,
    /// Its nodes are in several regions.
    Regions,
    /// Node processes can be stopped gracefully.
    Shutdown,
}

impl Capability {
    /// Its name, as `growler list faults` shows it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Processes => "processes",
            Self::Network => "network",
            Self::Clocks => "clocks",
            Self::Requests => "requests",
            Self::Upgrades => "upgrades",
            Self::Custom => "custom faults",
            Self::Packets => "packets",
            Self::Disks => "disks",
            Self::Membership => "membership",
            Self::Replacement => "node replacement",
            Self::Splits => "splits",
            Self::Zones => "zones",
            Self::Cells => "cells",
            Self::Load => "load",
            Self::Regions => "regions",
            Self::Shutdown => "shutdown",
        }
    }
}

impl fmt::Display for Capability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A cluster, and the holds of all active faults.
pub struct Stage {
    cluster: Arc<dyn Cluster>,
    clock: RunClock,
    links: tokio::sync::Mutex<LinkHolds>,
    lives: BTreeMap<NodeName, tokio::sync::Mutex<ProcessHolds>>,
    clocks: BTreeMap<NodeName, Arc<tokio::sync::Mutex<ClockHolds>>>,
    requests: tokio::sync::Mutex<BTreeMap<FaultId, Mishaps>>,
    disks: DiskHolds,
    roster: Roster,
    /// Held for the length of a membership change.
    pub(crate) changing: Arc<tokio::sync::Mutex<()>>,
    /// Held for the length of a surge.
    pub(crate) surging: Arc<tokio::sync::Mutex<()>>,
    pub(crate) load: OnceLock<Arc<dyn LoadControl>>,
    /// The targets of each injected fault.
    met: Mutex<BTreeMap<FaultId, Vec<NodeName>>>,
    /// The nodes that have been asked to exit, and are still there.
    shutting_down: Mutex<BTreeSet<NodeName>>,
    /// The nodes that are about to be killed at a crash point.
    crashing: tokio::sync::watch::Sender<BTreeSet<NodeName>>,
    crashed: Mutex<Vec<ClusterError>>,
}

impl fmt::Debug for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stage").field("nodes", &self.lives.keys()).finish_non_exhaustive()
    }
}

impl Stage {
    /// A stage on which nothing is held yet. `clock` gives nanoseconds since the run began.
    #[must_use]
    pub fn new(cluster: Arc<dyn Cluster>, roster: Roster, clock: RunClock) -> Self {
        let (nodes, serving) = (cluster.nodes(), roster.serving());
        let life = |node| tokio::sync::Mutex::new(ProcessHolds::new(!serving.contains(node)));
        Self {
            cluster,
            clock,
            links: tokio::sync::Mutex::default(),
            lives: nodes.iter().map(|n| (n.clone(), life(n))).collect(),
            clocks: nodes.iter().map(|n| (n.clone(), Arc::default())).collect(),
            requests: tokio::sync::Mutex::default(),
            disks: DiskHolds::default(),
            roster,
            changing: Arc::default(),
            surging: Arc::default(),
            load: OnceLock::new(),
            met: Mutex::default(),
            shutting_down: Mutex::default(),
            crashing: tokio::sync::watch::Sender::default(),
            crashed: Mutex::default(),
        }
    }

    /// The cluster.
    #[must_use]
    pub(crate) fn cluster(&self) -> &dyn Cluster {
        &*self.cluster
    }

    /// Nanoseconds since the run began.
    #[must_use]
    pub(crate) fn now(&self) -> u64 {
        (self.clock)()
    }

    /// The first of these capabilities that the cluster lacks.
    #[must_use]
    pub(crate) fn lacks(&self, needed: &[Capability]) -> Option<Capability> {
        needed.iter().copied().find(|capability| match capability {
            Capability::Processes => self.cluster.processes().is_none(),
            Capability::Network => self.cluster.network().is_none(),
            Capability::Clocks => self.cluster.clocks().is_none(),
            Capability::Requests => self.cluster.requests().is_none(),
            Capability::Upgrades => !self.cluster.processes().is_some_and(Processes::can_upgrade),
            Capability::Shutdown => !self.cluster.processes().is_some_and(Processes::can_shut_down),
            Capability::Custom => self.cluster.custom_faults().is_none(),
            Capability::Packets => !self.cluster.network().is_some_and(Network::sees_packets),
            Capability::Disks => self.cluster.disks().is_none(),
            Capability::Membership => self.cluster.membership().is_none(),
            Capability::Replacement => !self.cluster.membership().is_some_and(Membership::can_replace),
            Capability::Splits => self.cluster.splits().is_none(),
            Capability::Zones => self.cluster.zones().is_empty(),
            Capability::Cells => self.cluster.cells().is_empty(),
            Capability::Load => self.load.get().is_none(),
            Capability::Regions => self.cluster.regions().is_empty(),
        })
    }

    /// Records the targets of an injected fault.
    pub(crate) fn record_targets(&self, id: FaultId, nodes: &[NodeName]) {
        self.met.lock().insert(id, nodes.to_vec());
    }

    /// The targets of a fault, if it has been injected.
    #[must_use]
    pub(crate) fn met(&self, id: FaultId) -> Option<Vec<NodeName>> {
        self.met.lock().get(&id).cloned()
    }

    /// The known leaders of all partitions, sorted.
    pub(crate) async fn leaders(&self) -> Vec<NodeName> {
        let Some(roles) = self.cluster.roles() else { return Vec::new() };
        let leaders = growler_clock::timeout(LEADERS_TIMEOUT, roles.leaders()).await.unwrap_or_default();
        let leaders: BTreeSet<NodeName> = leaders.into_values().flatten().collect();
        // A removed node may still believe that it leads.
        let serving = self.roster.serving();
        leaders.into_iter().filter(|leader| serving.contains(leader)).collect()
    }

    /// The leader that `pick` selects, if any is known.
    pub(crate) async fn leader(&self, pick: u64) -> Option<NodeName> {
        let leaders = self.leaders().await;
        let count = u64::try_from(leaders.len()).unwrap_or(1).max(1);
        leaders.into_iter().nth(usize::try_from(pick % count).unwrap_or(0))
    }

    /// The nodes that crashed or did not restart since the last call.
    #[must_use]
    pub fn take_crashed(&self) -> Vec<ClusterError> {
        std::mem::take(&mut self.crashed.lock())
    }

    /// Whether a fault holds anything. True also while another thread is changing something.
    #[must_use]
    pub fn holds_anything(&self) -> bool {
        self.links.try_lock().map_or(true, |links| !links.is_free())
            || !self.disks.is_free()
            || self.lives.values().any(|life| life.try_lock().map_or(true, |life| !life.is_free()))
            || self.requests.try_lock().map_or(true, |requests| !requests.is_empty())
            || self.clocks.values().any(|clock| clock.try_lock().map_or(true, |clock| !clock.is_free()))
    }

    /// Releases all remaining holds.
    pub async fn release_all(&self) -> Vec<ClusterError> {
        let mut errors = Vec::new();
        if let Some(load) = self.load.get() {
            load.set_factor(1);
        }
        errors.extend(self.release_links().await.err());
        errors.extend(self.release_requests().await.err());
        errors.extend(self.release_disks().await);
        for node in self.lives.keys() {
            errors.extend(self.release_life(node).await.err());
            errors.extend(self.release_clock(node).await.err());
        }
        errors
    }

    pub(crate) fn missing(action: &'static str, node: &str, what: &str) -> ClusterError {
        ClusterError::new(action, node, format!("the cluster has no {what}"))
    }
}
