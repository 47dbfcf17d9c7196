//! Hinted handoff: delivers hints to their owners once these are reachable.
//!
//! A hint is deleted once its owner has the state on disk, and only if it has not changed meanwhile. An undelivered hint
//! expires. A hint for a node that no longer owns the key goes to all of the key's owners instead.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::bugs::Bug;
use crate::quorum::catalogue::TableId;
use crate::quorum::hints::HintKey;
use crate::quorum::node::{Outcome, QuorumNode};
use crate::quorum::peers::odd;
use crate::quorum::version::State;
use crate::quorum::wire::{Answer, Request};
use crate::world::Seldom;

/// How often delivery is attempted.
const EVERY: Duration = Duration::from_millis(200);

/// The most hints in one request.
const BATCH: usize = 128;

impl QuorumNode {
    /// Hands hints over, for as long as it is polled.
    pub(crate) async fn run_handoff(&self) {
        // Hints handed off since the last summary, by their owner.
        let (mut handed, summaries) = (BTreeMap::new(), Seldom::default());
        loop {
            self.world.clock.sleep(EVERY).await;
            for node in self.replica.hint_counts().into_keys() {
                if let Err(error) = self.hand_over_to(&node, &mut handed).await {
                    tracing::debug!(node, reason = error.to_string(), "hints wait");
                }
            }
            if !handed.is_empty() && summaries.is_due() {
                for (node, count) in std::mem::take(&mut handed) {
                    tracing::info!("handed off hints for {node}: {count}");
                }
            }
            if let Err(error) = self.expire_hints() {
                tracing::warn!(%error, "old hints stay");
            }
        }
    }

    async fn hand_over_to(&self, node: &str, handed: &mut BTreeMap<String, usize>) -> Outcome {
        let bugs = self.replica.rules().bugs;
        if bugs.has(Bug::NeverHandsBack) {
            return Ok(());
        }
        let wrong = bugs.has(Bug::HintToWrongNode).then(|| self.anybody_but(node));
        while self.cluster.is_up(node) {
            let hints = self.replica.hints_for(node, BATCH)?;
            if hints.is_empty() {
                return Ok(());
            }
            let view = self.cluster.view();
            let mut batches: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for (hint, state) in hints {
                let owners = &view.placement_of_key(&hint.key).owners;
                let owner = wrong.as_ref().or_else(|| owners.iter().find(|id| *id == node));
                let receivers = owner.map_or(owners.as_slice(), std::slice::from_ref);
                batches.entry((hint.table, receivers)).or_default().push((hint, state));
            }
            for ((table, receivers), hints) in batches {
                for receiver in receivers {
                    self.deliver_hints(receiver, table, &hints).await?;
                }
                let delivered: Vec<_> =
                    hints.into_iter().map(|(hint, state)| (hint, state.digest())).collect();
                self.replica.drop_hints(&delivered)?;
                *handed.entry(node.to_owned()).or_default() += delivered.len();
            }
        }
        Ok(())
    }

    /// Returns when the receiver has the hints' states on disk.
    async fn deliver_hints(&self, receiver: &str, table: TableId, hints: &[(HintKey, State)]) -> Outcome {
        if receiver == self.cluster.me() {
            let merged = hints.iter().map(|(hint, state)| self.replica.merge(table, &hint.key, state));
            for (_, durable) in merged.collect::<Result<Vec<_>, _>>()? {
                durable.wait().await?;
            }
            return Ok(());
        }
        let rows = hints.iter().map(|(hint, state)| (hint.key.clone(), state.clone())).collect();
        match self.cluster.peers.ask_in_background(receiver, &Request::Exchange { table, rows }).await? {
            Answer::Rows(..) => Ok(()),
            other => Err(odd(&other).into()),
        }
    }

    /// The planted bug `hint-to-wrong-node`: the next node by name, if there is one.
    fn anybody_but(&self, node: &str) -> String {
        let mut others = self.cluster.peers.names();
        others.retain(|other| other != node);
        others
            .iter()
            .find(|other| other.as_str() > node)
            .or(others.first())
            .map_or(node, String::as_str)
            .to_owned()
    }

    fn expire_hints(&self) -> std::io::Result<()> {
        let expired = self.replica.expired_hints(self.options.hint_expiry)?;
        if !expired.is_empty() {
            tracing::warn!(hints = expired.len(), "hints were given up: their owners stayed away too long");
            self.replica.drop_hints(&expired)?;
        }
        Ok(())
    }
}
