//! Looks up tables, and gossips the catalogue.
//!
//! Each node stores the catalogue ([`super::replica`]). A change is sent to all nodes at once. Periodic exchanges with a
//! random peer bring it to those that were away.
//!
//! Until then they return `ResourceNotFoundException` for a new table. If `w` nodes have all missed a deletion, they still
//! acknowledge writes to the deleted table, even if a new table has its name. Those writes go with the deleted table. A
//! joining node responds with status 503 until it has learned which tables exist.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use rand::RngExt;

use super::catalogue::TableEntry;
use super::node::QuorumNode;
use super::wire::{Answer, Request};
use crate::api::backend::BackendError;

/// How often a node exchanges catalogues with a random peer.
const EVERY: Duration = Duration::from_millis(500);

impl QuorumNode {
    /// The names of the tables that there are, in order.
    pub(crate) fn table_names(&self) -> Vec<String> {
        self.replica.tables(|tables| tables.all_live().map(|entry| entry.schema.name.clone()).collect())
    }

    pub(crate) fn table(&self, name: &str) -> Result<TableEntry, BackendError> {
        self.require_catalogue()?;

        let found = self.replica.tables(|tables| tables.live(name).cloned());
        found.ok_or_else(|| BackendError::TableNotFound(name.to_owned()))
    }

    /// Fails on a joining node that knows of no table only because no peer has responded yet.
    pub(crate) fn require_catalogue(&self) -> Result<(), BackendError> {
        if self.awaits_catalogue.load(Ordering::Acquire)
            && self.replica.tables(|tables| tables.entries().next().is_none())
            && !self.has_partitions(self.cluster.me())
        {
            let why = String::from("this node is joining, and does not know the tables yet");
            return Err(BackendError::Unavailable(why));
        }
        Ok(())
    }

    /// A node that joins copies the catalogue before it gets partitions.
    fn has_partitions(&self, node: &str) -> bool {
        let view = self.cluster.view();
        view.placements().iter().flat_map(|placement| &placement.replicas).any(|replica| replica == node)
    }

    /// Exchanges catalogues with all nodes that are up.
    pub(crate) async fn exchange_tables_with_all(&self) {
        let all = self.cluster.peers.names();
        join_all(all.iter().filter(|node| self.cluster.is_up(node)).map(|node| self.exchange_tables(node)))
            .await;
    }

    /// Sends a peer this node's catalogue, and merges the peer's.
    async fn exchange_tables(&self, node: &str) {
        let entries = self.replica.tables(|tables| tables.entries().cloned().collect());
        let answer =
            self.cluster.peers.ask(node, &Request::Tables(entries), self.options.request_timeout).await;
        let Ok(Answer::Tables(theirs)) = answer else { return };
        for entry in theirs {
            if let Err(error) = self.replica.merge_table(entry) {
                tracing::warn!(%error, "a table could not be noted");
            }
        }

        // Another joining node may know as little as this one.
        if self.has_partitions(node) {
            self.awaits_catalogue.store(false, Ordering::Release);
        }
    }

    /// Merges a peer's catalogue durably, and returns the result.
    pub(crate) async fn merge_tables(&self, theirs: Vec<TableEntry>) -> io::Result<Vec<TableEntry>> {
        let merged: io::Result<Vec<_>> =
            theirs.into_iter().map(|entry| Ok(self.replica.merge_table(entry)?.1)).collect();
        for durable in merged? {
            durable.wait().await?;
        }
        Ok(self.replica.tables(|tables| tables.entries().cloned().collect()))
    }

    /// Exchanges catalogues with all peers once, and then with random ones, for as long as it is polled.
    pub(crate) async fn gossip_tables(&self) {
        self.exchange_tables_with_all().await;
        let mut rng = self.world.rng.stream("tables");
        loop {
            self.world.clock.sleep(EVERY).await;
            let all = self.cluster.peers.names();
            if !all.is_empty() {
                self.exchange_tables(&all[rng.random_range(0..all.len())]).await;
            }
        }
    }
}
