//! This node's view of the cluster: each key's owners (replicas) and stand-ins (fallback nodes), and who is reachable.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, RwLock};

use super::membership::Membership;
use super::options::Quorum;
use super::peers::Peers;
use super::placement::roster::name_of;
use super::placement::view::{Placement, View};
use super::ring::{Ring, partition_name};

/// The ring, the failure detector, and the links to the peers.
pub(crate) struct Cluster {
    me: String,
    /// The founders' ring, which fixes the partitions' ranges. Their owners are in the [`View`].
    pub(crate) ring: Arc<Ring>,
    view: RwLock<Arc<View>>,
    /// Earlier views, which requests may still use.
    retired: Mutex<Vec<Weak<View>>>,
    /// Whether this node has been removed. The others' failure detectors ignore it then.
    is_removed: AtomicBool,
    quorum: Quorum,
    pub(crate) membership: Membership,
    pub(crate) peers: Arc<Peers>,
}

impl Cluster {
    pub(crate) fn new(
        me: &str,
        ring: Arc<Ring>,
        view: View,
        quorum: Quorum,
        membership: Membership,
        peers: Arc<Peers>,
    ) -> Self {
        let (view, retired, is_removed) = (RwLock::new(Arc::new(view)), Mutex::default(), false.into());
        Self { me: me.to_owned(), ring, view, retired, is_removed, quorum, membership, peers }
    }

    /// This node's id.
    pub(crate) fn me(&self) -> &str {
        &self.me
    }

    /// The current view. Hold it while acting on it: a move waits until older views are dropped.
    pub(crate) fn view(&self) -> Arc<View> {
        self.view.read().clone()
    }

    pub(crate) fn install(&self, view: View) {
        let mut retired = self.retired.lock();
        let old = std::mem::replace(&mut *self.view.write(), Arc::new(view));
        retired.push(Arc::downgrade(&old));
    }

    /// Whether nothing uses an earlier view any more.
    pub(crate) fn is_drained(&self) -> bool {
        let mut retired = self.retired.lock();
        retired.retain(|view| view.strong_count() > 0);
        retired.is_empty()
    }

    pub(crate) fn set_removed(&self, is_removed: bool) {
        self.is_removed.store(is_removed, Ordering::Relaxed);
    }

    /// The names of the nodes with a full replica of a position in the hash space.
    pub(crate) fn owners_of(&self, hash: u64) -> Vec<String> {
        self.view().placement(hash).replicas.iter().map(|id| name_of(id).to_owned()).collect()
    }

    /// Whether this node is an owner there, old or new.
    pub(crate) fn owns(&self, placement: &Placement) -> bool {
        placement.owners.contains(&self.me)
    }

    /// Whether this node may coordinate writes there.
    pub(crate) fn may_coordinate(&self, placement: &Placement) -> bool {
        self.owns(placement) || placement.stand_ins.contains(&self.me)
    }

    /// The names of the partitions that this node has a full replica of.
    pub(crate) fn owned(&self) -> Vec<String> {
        let view = self.view();
        let owned = view.placements().iter().filter(|placement| placement.replicas.contains(&self.me));
        owned.map(|placement| partition_name(placement.partition)).collect()
    }

    pub(crate) fn is_up(&self, node: &str) -> bool {
        self.membership.is_up(node) || self.is_removed.load(Ordering::Relaxed)
    }

    /// Whether `quorum` nodes of each group of a moving partition have responded. A sloppy quorum does not wait for
    /// those that are down.
    pub(crate) fn has_groups(
        &self,
        placement: &Placement,
        quorum: usize,
        responded: impl Fn(&str) -> bool,
    ) -> bool {
        let counts = |node: &&String| responded(node) || (self.quorum == Quorum::Sloppy && !self.is_up(node));
        placement.groups.iter().all(|group| group.iter().filter(counts).count() >= quorum.min(group.len()))
    }

    /// The nodes to read from, and the spares for those that do not respond. A stand-in replaces each owner that is down.
    pub(crate) fn readers(&self, placement: &Placement) -> (Vec<String>, Vec<String>) {
        let up = placement.owners.iter().chain(&placement.stand_ins).filter(|node| self.is_up(node));
        let mut readers: Vec<String> = up.cloned().collect();
        let spares = readers.split_off(placement.owners.len().min(readers.len()));
        (readers, spares)
    }
}
