//! The cluster as this node sees it: who owns a key, who stands in for an owner, who can be reached, and the way there.

use std::sync::Arc;

use super::membership::Membership;
use super::options::{Options, Quorum};
use super::peers::Peers;
use super::ring::{PartitionId, Ring, partition_name};

/// The nodes that answer for a key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Placement<'a> {
    /// The ring partition.
    pub(super) partition: PartitionId,
    /// The N nodes that should have it.
    pub(crate) owners: &'a [String],
    /// Those that may stand in for them, in that order: none in a strict quorum.
    pub(super) stand_ins: &'a [String],
}

/// The ring, what this node believes of those on it, and links to them.
pub(crate) struct Cluster {
    me: String,
    ring: Arc<Ring>,
    /// The preference list of each partition.
    lists: Vec<Vec<String>>,
    copies: usize,
    quorum: Quorum,
    membership: Membership,
    peers: Arc<Peers>,
}

impl Cluster {
    pub(super) fn new(
        me: &str,
        ring: Arc<Ring>,
        options: &Options,
        membership: Membership,
        peers: Arc<Peers>,
    ) -> Self {
        let list = |partition| ring.preference(partition).map(str::to_owned).collect();
        let lists = (0..ring.partitions()).map(list).collect();
        let (copies, quorum) = (options.n as usize, options.quorum);
        Self { me: me.to_owned(), ring, lists, copies, quorum, membership, peers }
    }

    /// This node's name.
    pub(super) fn me(&self) -> &str {
        &self.me
    }

    pub(super) fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Who is up, as this node believes.
    pub(crate) fn membership(&self) -> &Membership {
        &self.membership
    }

    /// The other nodes, to be asked.
    pub(super) fn peers(&self) -> &Peers {
        &self.peers
    }

    /// The placement of a place in the hash space.
    pub(crate) fn placement(&self, hash: u64) -> Placement<'_> {
        self.placement_of(self.ring.partition_of(hash))
    }

    /// The placement of a storage key, which begins with its hash.
    pub(super) fn placement_of_key(&self, key: &[u8]) -> Placement<'_> {
        self.placement(key.first_chunk().map_or(0, |hash| u64::from_be_bytes(*hash)))
    }

    /// The placement of a partition.
    pub(super) fn placement_of(&self, partition: PartitionId) -> Placement<'_> {
        let list = &self.lists[partition as usize % self.lists.len()];
        let (owners, others) = list.split_at(self.copies.min(list.len()));
        let stand_ins = if self.quorum == Quorum::Sloppy { others } else { &[] };
        Placement { partition, owners, stand_ins }
    }

    /// Whether this node is an owner there.
    pub(super) fn owns(&self, place: Placement<'_>) -> bool {
        place.owners.contains(&self.me)
    }

    /// The names of the partitions that this node is an owner of.
    pub(crate) fn owned(&self) -> Vec<String> {
        let all = 0..self.ring.partitions();
        all.filter(|partition| self.owns(self.placement_of(*partition))).map(partition_name).collect()
    }

    pub(super) fn is_up(&self, node: &str) -> bool {
        self.membership.is_up(node)
    }

    /// The nodes to be asked for a key, and those to be asked when one of them does not answer: owners that are up,
    /// and stand-ins in the places of the others.
    pub(super) fn readers(&self, place: Placement<'_>) -> (Vec<String>, Vec<String>) {
        let up = place.owners.iter().chain(place.stand_ins).filter(|node| self.is_up(node));
        let mut readers: Vec<String> = up.cloned().collect();
        let spares = readers.split_off(place.owners.len().min(readers.len()));
        (readers, spares)
    }
}
