//! Serves the peer requests of the quorum mode.
//!
//! A write is acknowledged only when it is on disk, and a read returns only durable states.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

use super::catalogue::TableId;
use super::hints::Key;
use super::node::QuorumNode;
use super::rebalance::topology::{MARKER, Topology};
use super::replica::Limits;
use super::ring::PartitionId;
use super::version::{State, take_batch};
use super::wire::{Answer, Keyed, Request, encode};
use crate::peer::Service;

/// Serves this node's peers.
pub(crate) struct PeerService {
    pub(crate) node: Arc<QuorumNode>,
    pub(crate) topology: Arc<Topology>,
}

#[async_trait]
impl Service for PeerService {
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes> {
        if let Some((&MARKER, body)) = request.split_first() {
            return self.topology.answer(body).await;
        }
        let answer = match postcard::from_bytes(&request) {
            Ok(request) => self
                .node
                .answer_request(from, request)
                .await
                .unwrap_or_else(|error| Answer::Failed(error.to_string())),
            Err(error) => Answer::Refused(format!("a request that cannot be read: {error}")),
        };
        encode(&answer).inspect_err(|error| tracing::error!(%error, "an answer that cannot be written")).ok()
    }
}

impl QuorumNode {
    async fn answer_request(self: &Arc<Self>, from: &str, request: Request) -> io::Result<Answer> {
        let Self { cluster, replica, .. } = &**self;
        Ok(match request {
            Request::Gossip(message) => {
                // A removed node gets no responses, and so would report everyone as down.
                if cluster.peers.contains(from) {
                    cluster.membership.hear(&message);
                }
                Answer::Done
            }
            // Its rows may be older than tombstones that have been collected since.
            Request::Keep { .. } | Request::Exchange { .. } | Request::Repair { .. }
                if cluster.view().gone.contains(from) =>
            {
                Answer::Refused(format!("{from} has been removed from the cluster"))
            }
            // The sender has missed a deletion. This node must not count towards its quorum.
            Request::Keep { table, .. } | Request::Fetch { table, .. } | Request::Page { table, .. }
                if !replica.tables(|tables| tables.keeps(table)) =>
            {
                Answer::Refused(String::from("the table has been deleted"))
            }
            Request::Coordinate { ref mutation, .. }
                if !cluster.may_coordinate(cluster.view().placement(mutation.key.partition_hash())) =>
            {
                Answer::Refused(format!("{} is no owner of the item", replica.node()))
            }
            Request::Keep { table, key, state, hint_for } => {
                self.keep(table, &key, &state, hint_for.as_deref()).await?;
                Answer::Done
            }
            Request::Fetch { table, key } => Answer::State(replica.look(table, &key)?),
            Request::Coordinate { within_ms, entry, mutation, ask } => {
                let within = Duration::from_millis(u64::from(within_ms));
                replica.merge_table(entry.clone())?;
                let coordinated = self.coordinate(&entry, *mutation, &ask, within).await;
                Answer::Coordinated(Box::new(coordinated))
            }
            Request::Tables(entries) => Answer::Tables(self.merge_tables(entries).await?),
            Request::Page { table, range, forward, rows, bytes } => {
                let (rows, more) = replica.page(table, &range, Limits { forward, rows, bytes })?;
                Answer::Rows(rows, more)
            }
            Request::Roots(roots) => Answer::Differing(self.differing(&roots)),
            Request::Leaves { table, partition, branches } => {
                Answer::Leaves(replica.tree(table, partition, |tree| {
                    branches.into_iter().map(|branch| (branch, tree.leaves(branch).to_vec())).collect()
                }))
            }
            Request::Digests { table, partition, leaves } => {
                Answer::Digests(replica.digests(table, partition, &leaves)?.into_iter().collect())
            }
            Request::Exchange { table, rows } => Answer::Rows(self.exchange_rows(table, rows).await?, false),
            Request::Confirm(graves) => Answer::Confirmed(self.confirm_graves(&graves)?),
            Request::Bury(graves) => {
                tracing::debug!(from, keys = graves.len(), "tombstones go");
                self.bury(&graves)?;
                Answer::Done
            }
            Request::Repair { table, key, state } => {
                replica.repair(table, &key, &state)?.wait().await?;
                Answer::Done
            }
        })
    }

    /// Merges a state into a row or a hint, and returns when it is on disk.
    async fn keep(
        &self,
        table: TableId,
        key: &[u8],
        state: &State,
        hint_for: Option<&str>,
    ) -> io::Result<()> {
        let durable = match hint_for {
            // A hint for this node goes to its own row.
            Some(node) if node != self.cluster.me() => self.replica.hint(node, table, key, state)?,
            _ => self.replica.merge(table, key, state)?.1,
        };
        durable.wait().await
    }

    /// The inner hashes of the trees whose roots differ from the sender's.
    fn differing(&self, roots: &[(TableId, PartitionId, u64)]) -> Vec<(TableId, PartitionId, Vec<u64>)> {
        let own = self.replica.roots();
        let differ = roots
            .iter()
            .filter(|(table, partition, root)| own.get(&(*table, *partition)).copied().unwrap_or(0) != *root);
        let inner = |table, partition| self.replica.tree(table, partition, |tree| tree.inner().to_vec());
        differ.map(|(table, partition, _)| (*table, *partition, inner(*table, *partition))).collect()
    }

    /// Merges states durably, and returns a batch of the results that differ from what was sent. A later comparison finds the rest.
    async fn exchange_rows(&self, table: TableId, rows: Vec<Keyed>) -> io::Result<Vec<Keyed>> {
        let mut durable = Vec::new();
        let mut sent: Vec<(Key, u64)> = Vec::new();
        for (key, state) in rows {
            durable.push(self.replica.merge(table, &key, &state)?.1);
            sent.push((key, state.digest()));
        }
        for durable in durable {
            durable.wait().await?;
        }
        let differing = sent.into_iter().filter_map(|(key, digest)| {
            let state = self.replica.row(table, &key);
            state.map(|state| (state.digest() != digest).then_some((key, state))).transpose()
        });
        take_batch(differing)
    }
}
