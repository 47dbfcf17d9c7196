//! Anti-entropy: repairs differences between replicas without any read.
//!
//! A node periodically compares itself with a random peer: the Merkle roots of all partitions that both own, then the inner
//! nodes, leaves and key digests that differ. The two exchange and merge the states of those keys. The node then sends its
//! *strays*, the rows of partitions that it does not own, to their owners, and deletes them once all owners have them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use rand::RngExt;

use crate::bugs::Bug;
use crate::compile_time::collect_tree::CollectTree;
use crate::quorum::catalogue::TableId;
use crate::quorum::hints::Key;
use crate::quorum::merkle::FAN_OUT;
use crate::quorum::node::QuorumNode;
use crate::quorum::peers::{AskError, odd};
use crate::quorum::ring::PartitionId;
use crate::quorum::version::take_batch;
use crate::quorum::wire::{Answer, Keyed, Request};

/// The most states in one request.
const BATCH: usize = 256;

type Result<T> = std::result::Result<T, AskError>;

#[expect(clippy::needless_pass_by_value, reason = "it stands in `map_err`")]
fn unreadable(error: io::Error) -> AskError {
    AskError::Refused(error.to_string())
}

impl QuorumNode {
    /// Compares this node with others, for as long as it is polled.
    pub(crate) async fn run_anti_entropy(&self) {
        let mut rng = self.world.rng.stream("anti-entropy");

        loop {
            self.world.clock.sleep(self.options.anti_entropy_every).await;
            let mut up = self.cluster.peers.names();
            up.retain(|node| self.cluster.is_up(node));
            if up.is_empty() {
                continue;
            }
            let peer = &up[rng.random_range(0..up.len())];
            if let Err(error) = self.compare_with(peer).await {
                tracing::debug!(peer, %error, "a comparison did not come to its end");
            }
            if let Err(error) = self.send_strays_home().await {
                tracing::debug!(%error, "strays wait");
            }
        }
    }

    /// Repairs all differences with one peer.
    async fn compare_with(&self, peer: &str) -> Result<()> {
        let view = self.cluster.view();
        let shared = |partition: PartitionId| {
            let replicas = &view.placement_of(partition).replicas;
            [self.cluster.me(), peer].iter().all(|node| replicas.iter().any(|id| id == node))
        };
        let own = self.replica.roots();
        let known: Vec<TableId> =
            self.replica.tables(|tables| tables.all_live().map(|entry| entry.id).collect());
        let tables: BTreeSet<TableId> = own.keys().map(|(table, _)| *table).chain(known).collect();
        let roots = tables.into_iter().flat_map(|table| {
            let own = &own;
            let partitions = (0..self.cluster.ring.partitions()).filter(move |partition| shared(*partition));
            partitions
                .map(move |partition| (table, partition, own.get(&(table, partition)).copied().unwrap_or(0)))
        });
        let differing =
            match self.cluster.peers.ask_in_background(peer, &Request::Roots(roots.collect())).await? {
                Answer::Differing(differing) => differing,
                answer => return Err(odd(&answer)),
            };
        for (table, partition, inner) in differing {
            // A move waits for the view that this holds.
            if !shared(partition) || self.cluster.view().shape != view.shape {
                continue;
            }
            let mut branches = self.replica.tree(table, partition, |tree| tree.differing_branches(&inner));
            if self.replica.rules().bugs.has(Bug::MerkleRangeSkipped) {
                branches.retain(|branch| *branch < FAN_OUT * 3 / 4);
            }
            let leaves = self.differing_leaves(peer, table, partition, branches).await?;
            self.sync_leaves(peer, table, partition, leaves).await?;
        }
        Ok(())
    }

    async fn differing_leaves(
        &self,
        peer: &str,
        table: TableId,
        partition: PartitionId,
        branches: Vec<usize>,
    ) -> Result<Vec<usize>> {
        if branches.is_empty() {
            return Ok(Vec::new());
        }
        let request = Request::Leaves { table, partition, branches };
        let theirs = match self.cluster.peers.ask_in_background(peer, &request).await? {
            Answer::Leaves(theirs) => theirs,
            answer => return Err(odd(&answer)),
        };
        Ok(self.replica.tree(table, partition, |tree| {
            theirs.iter().flat_map(|(branch, numbers)| tree.differing_leaves(*branch, numbers)).collect()
        }))
    }

    /// Exchanges the states of the keys in some leaves that differ.
    async fn sync_leaves(
        &self,
        peer: &str,
        table: TableId,
        partition: PartitionId,
        leaves: Vec<usize>,
    ) -> Result<()> {
        if leaves.is_empty() {
            return Ok(());
        }
        let ours = self.replica.digests(table, partition, &leaves).map_err(unreadable)?;
        let request = Request::Digests { table, partition, leaves };
        let theirs: BTreeMap<Key, u64> = match self.cluster.peers.ask_in_background(peer, &request).await? {
            Answer::Digests(theirs) => theirs.into_iter().collect_tree(),
            answer => return Err(odd(&answer)),
        };
        let keys: BTreeSet<&Key> = ours.keys().chain(theirs.keys()).collect_tree();
        let differing = keys.into_iter().filter(|key| ours.get(*key) != theirs.get(*key));
        let mut differing = differing.cloned().collect::<Vec<Key>>().into_iter();
        while differing.len() > 0 {
            let rows = differing.by_ref().take(BATCH);
            let rows = rows.map(|key| self.replica.row(table, &key).map(|state| (key, state)));
            let rows = take_batch(rows).map_err(unreadable)?;
            let answer = self.exchange(peer, table, rows).await?;
            for (key, state) in answer {
                self.replica.merge(table, &key, &state).map_err(unreadable)?;
            }
        }
        Ok(())
    }

    /// Has a peer merge states, and returns its results where they differ from these.
    async fn exchange(&self, peer: &str, table: TableId, rows: Vec<Keyed>) -> Result<Vec<Keyed>> {
        match self.cluster.peers.ask_in_background(peer, &Request::Exchange { table, rows }).await? {
            Answer::Rows(rows, _) => Ok(rows),
            answer => Err(odd(&answer)),
        }
    }
}
