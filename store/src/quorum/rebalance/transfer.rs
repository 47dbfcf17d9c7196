//! Moves rows between nodes, one page at a time.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::topology::{Message, send};
use crate::quorum::catalogue::TableId;
use crate::quorum::node::{Outcome, QuorumNode};
use crate::quorum::peers::odd;
use crate::quorum::replica::Limits;
use crate::quorum::ring::PartitionId;
use crate::quorum::wire::{Answer, Request};

const PAGE: Limits = Limits { forward: true, rows: 256, bytes: 1 << 20 };

impl QuorumNode {
    /// Copies the partitions that this node gains from all their replicas, since each may lack some writes.
    /// Ranges with equal Merkle roots are skipped, so an interrupted transfer resumes.
    pub(crate) async fn fill_partitions(&self, shape: u64) -> Outcome {
        let mut sources: BTreeMap<String, Vec<PartitionId>> = BTreeMap::new();
        for placement in self.cluster.view().placements() {
            if self.cluster.owns(placement) && !placement.replicas.iter().any(|id| id == self.cluster.me()) {
                for source in &placement.replicas {
                    sources.entry(source.clone()).or_default().push(placement.partition);
                }
            }
        }
        for (source, partitions) in sources {
            let link = self.cluster.peers.link(&source, |links| &links.bulk)?;
            let roots: BTreeMap<(TableId, PartitionId), u64> = send(&link, &Message::Roots).await?;
            for ((table, partition), root) in roots {
                if partitions.contains(&partition)
                    && self.replica.tree(table, partition, |tree| tree.root() != root)
                {
                    self.pull(&source, table, partition, shape).await?;
                }
            }
        }
        // Merkle trees include rows that are still on their way to the disk.
        Ok(self.replica.draw_epoch()?.1.wait().await?)
    }

    async fn pull(&self, source: &str, table: TableId, partition: PartitionId, shape: u64) -> Outcome {
        let mut range = self.replica.range_of(partition);
        while self.cluster.view().shape == shape {
            let Limits { forward, rows, bytes } = PAGE;
            let request = Request::Page { table, range: range.clone(), forward, rows, bytes };
            let (rows, more) = match self.cluster.peers.ask_in_background(source, &request).await? {
                Answer::Rows(rows, more) => (rows, more),
                other => return Err(odd(&other).into()),
            };
            let mut writes = Vec::new();
            for (key, state) in rows {
                writes.push(self.replica.merge(table, &key, &state)?.1);
                range.0 = Bound::Excluded(key);
            }
            for write in writes {
                write.wait().await?;
            }
            if !more {
                return Ok(());
            }
        }
        Err("the ring changed".into())
    }

    /// Gives rows of partitions that this node does not own to the owners, and drops those that all have on disk.
    pub(crate) async fn send_strays_home(&self) -> Outcome {
        for (table, partition) in self.replica.roots().into_keys() {
            let mut range = self.replica.range_of(partition);
            loop {
                let view = self.cluster.view();
                let placement = view.placement_of(partition);
                let is_ready =
                    !placement.owners.is_empty() && placement.owners.iter().all(|id| self.cluster.is_up(id));
                if self.cluster.owns(placement) || !is_ready {
                    break;
                }
                let (rows, _) = self.replica.page(table, &range, PAGE)?;
                let Some((last, _)) = rows.last() else { break };
                range.0 = Bound::Excluded(last.clone());
                let digests: Vec<_> = rows.iter().map(|(key, state)| (key.clone(), state.digest())).collect();
                let request = Request::Exchange { table, rows };
                for owner in &placement.owners {
                    self.cluster.peers.ask_in_background(owner, &request).await?;
                }
                for (key, digest) in digests {
                    self.replica.remove(table, &key, digest, false)?;
                }
            }
        }
        Ok(())
    }

    /// The planted bug `range-dropped-early`: drops the rows of partitions that are to move away.
    pub(crate) fn drop_outgoing(&self) -> Outcome {
        let view = self.cluster.view();
        let Some(target) = &view.target else { return Ok(()) };
        for (table, partition) in self.replica.roots().into_keys() {
            if !target.owners[partition as usize].iter().any(|id| id == self.cluster.me()) {
                for (key, state) in self.replica.page(table, &self.replica.range_of(partition), PAGE)?.0 {
                    self.replica.remove(table, &key, state.digest(), false)?;
                }
            }
        }
        Ok(())
    }
}
