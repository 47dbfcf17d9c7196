//! Collects (*buries*) keys that have only tombstones (*graves*), once no node can resurrect them.
//!
//! A tombstone may be collected when every owner has the same state, no node has a hint or a stray row for the key, and this
//! has held for longer than a message can be in flight. A partition's first owner asks *all* nodes, and keeps the tombstone
//! unless each confirms. It then tells the owners to bury it; each checks again that it has that state, and remembers the
//! key for a while. Nothing is collected during a move, or while a removed node may return with old rows.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use crate::bugs::Bug;
use crate::quorum::node::{Outcome, QuorumNode};
use crate::quorum::placement::view::View;
use crate::quorum::wire::{Answer, Grave, Request};

/// How many keys are asked about at once.
const BATCH: usize = 512;

/// For how many request timeouts a buried key is remembered.
const MEMORY: u32 = 60;

impl QuorumNode {
    /// Collects tombstones, for as long as it is polled.
    pub(crate) async fn collect_tombstones(&self) {
        loop {
            self.world.clock.sleep(self.options.tombstones_every).await;
            self.replica.forget_buried(self.options.request_timeout * MEMORY);
            if let Err(error) = self.collect_once().await {
                tracing::debug!(reason = error.to_string(), "tombstones stay");
            }
        }
    }

    /// How long a tombstone must be unchanged, so that no earlier request is still in flight.
    fn settling_time(&self) -> Duration {
        self.options.request_timeout * 2
    }

    async fn collect_once(&self) -> Outcome {
        // Held to the end, so that no move starts between the question and the burial.
        let view = self.cluster.view();
        if view.keeps_tombstones {
            return Ok(());
        }
        let graves = self.own_graves(&view)?;
        for part in graves.chunks(BATCH).take_while(|_| self.cluster.view().shape == view.shape) {
            let mut agreed = self.confirm_graves(part)?;
            for node in &self.cluster.peers.names() {
                if self.replica.rules().bugs.has(Bug::TombstoneCollectedEarly) && !self.cluster.is_up(node) {
                    continue;
                }
                match self.cluster.peers.ask_in_background(node, &Request::Confirm(part.to_vec())).await? {
                    Answer::Confirmed(theirs) if theirs.len() == part.len() => {
                        agreed.iter_mut().zip(theirs).for_each(|(agreed, theirs)| *agreed &= theirs);
                    }
                    _ => return Err(format!("{node} gave an odd answer").into()),
                }
            }
            let settled =
                part.iter().zip(agreed).filter(|(_, agreed)| *agreed).map(|(grave, _)| grave.clone());
            self.bury_everywhere(&view, settled.collect()).await?;
        }
        Ok(())
    }

    /// The old graves in partitions of which this node is the first owner.
    fn own_graves(&self, view: &View) -> io::Result<Vec<Grave>> {
        let graves = self.replica.graves(self.settling_time()).into_iter();
        let first = |key: &[u8]| {
            view.placement_of_key(key).owners.first().is_some_and(|node| node == self.cluster.me())
        };
        let own = graves.filter(|(_, key)| first(key)).map(|(table, key)| {
            let digest = self.replica.row(table, &key)?.digest();
            Ok((table, key, digest))
        });
        own.collect()
    }

    /// Tells the owners to bury keys. One that misses this keeps its tombstone, and replicates it again.
    async fn bury_everywhere(&self, view: &View, graves: Vec<Grave>) -> Outcome {
        let mut by_node: BTreeMap<&str, Vec<Grave>> = BTreeMap::new();
        for grave in &graves {
            for owner in &view.placement_of_key(&grave.1).owners {
                by_node.entry(owner).or_default().push(grave.clone());
            }
        }
        for (node, graves) in by_node {
            if node == self.cluster.me() {
                self.bury(&graves)?;
            } else if let Err(error) =
                self.cluster.peers.ask_in_background(node, &Request::Bury(graves)).await
            {
                tracing::debug!(node, %error, "a node may not have heard of a burial");
            }
        }
        Ok(())
    }

    /// Whether this node agrees to bury each key: an owner must have exactly that state, and any other node nothing.
    pub(crate) fn confirm_graves(&self, graves: &[Grave]) -> io::Result<Vec<bool>> {
        let view = self.cluster.view();
        let confirmed = graves.iter().map(|(table, key, digest)| {
            if view.keeps_tombstones {
                Ok(false)
            } else if self.cluster.owns(view.placement_of_key(key)) {
                self.replica.is_settled(*table, key, *digest, self.settling_time())
            } else {
                self.replica.has_nothing(*table, key)
            }
        });
        confirmed.collect()
    }

    /// Buries keys that everybody confirmed.
    pub(crate) fn bury(&self, graves: &[Grave]) -> io::Result<()> {
        for (table, key, digest) in graves {
            self.replica.remove(*table, key, *digest, true)?;
        }
        Ok(())
    }
}
