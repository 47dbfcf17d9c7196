//! Creates and deletes tables with a majority of the nodes.
//!
//! A catalogue drops a table when a later one has its name. That is safe only if a name is reused after a deletion, and by
//! one table, so Paxos chooses each table before any catalogue has it. A deletion needs no ballot: it names a chosen table.
//!
//! The voters change with the ring. A node votes only for a proposer with the same shape of the roster, a move needs a
//! majority of both the old and the new members, and it copies all votes before it ends.
//!
//! Without a majority, a call fails after three request timeouts, with 503 or 500. After a 500, the table may still appear,
//! at the latest when `CreateTable` is next called with its name. A founder with an empty directory cannot tell a new
//! cluster from a lost disk, so it votes only after it has once reached all its peers.
//!
//! To follow a quorum table's creation, read this module, `quorum/paxos.rs`, `quorum/tables.rs`.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use crate::api::backend::BackendError;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::TableSchema;
use crate::quorum::catalogue::{TableEntry, TableId};
use crate::quorum::node::{Outcome, QuorumNode};
use crate::quorum::paxos::{Acceptor, Step, Vote};
use crate::quorum::rebalance::topology::{Message, send};
use crate::world::Mono;

/// The rounds of a creation, each of which may take a request timeout.
const ROUNDS: u32 = 3;

const NO_MAJORITY: &str =
    "a majority of the nodes must agree to create or delete a table, and did not in time";

impl QuorumNode {
    pub(crate) async fn create_table(&self, schema: TableSchema) -> Result<TableEntry, BackendError> {
        let mut proposer = Proposer::new(self, &schema.name);
        let chosen = loop {
            match proposer.choose(&schema).await {
                Some(chosen) => break chosen,
                None => proposer.back_off().await?,
            }
        };
        let is_own = proposer.proposed.contains(&chosen.id);
        let committed = proposer.commit(&chosen).await;
        if is_own { committed.map(|()| chosen) } else { Err(BackendError::TableInUse(schema.name)) }
    }

    /// Deletes a table, and returns what it was.
    pub(crate) async fn delete_table(&self, name: &str) -> Result<TableEntry, BackendError> {
        let mut proposer = Proposer::new(self, name);
        while proposer.poll(Step::Read).await.is_none() {
            proposer.back_off().await?;
        }
        let entry = self.table(name)?;
        proposer.commit(&TableEntry { deleted: true, ..entry.clone() }).await?;
        Ok(entry)
    }

    /// Responds to a proposer whose roster has this shape.
    pub(crate) async fn vote(&self, shape: u64, name: &str, step: &Step) -> io::Result<Vote> {
        self.recover_votes().await.map_err(io::Error::other)?;
        // Held to the end, so that a move copies this vote.
        let view = self.cluster.view();
        if view.shape != shape {
            return Err(io::Error::other("the ring has changed"));
        }
        self.replica.vote(name, step).await
    }

    /// Succeeds if this node may vote: it has lost no votes, or has copied those of all its peers since.
    async fn recover_votes(&self) -> Outcome {
        if self.replica.abstains() { self.copy_votes().await } else { Ok(()) }
    }

    /// Retries until this node may vote.
    pub(crate) async fn run_vote_recovery(&self) {
        while let Err(error) = self.recover_votes().await {
            tracing::debug!(%error, "this node does not vote on tables yet");
            self.world.clock.sleep(self.options.gossip_every).await;
        }
    }

    /// Merges the catalogues and the votes of all peers.
    pub(crate) async fn copy_votes(&self) -> Outcome {
        let (own_shape, abstains) = (self.cluster.view().shape, self.replica.abstains());
        for node in self.cluster.peers.names() {
            let link = self.cluster.peers.link(&node, |links| &links.main)?;
            let (shape, records): (u64, _) = send(&link, &Message::TableRecords).await?;
            // A founder with an empty disk knows only the founders, and the ring may have grown since.
            if abstains && shape != own_shape {
                return Err(io::Error::other("a peer has another ring").into());
            }
            self.replica.merge_table_records(records).await?;
        }
        if abstains {
            self.replica.set_abstains(false).await?;
        }
        Ok(())
    }
}

/// One creation or deletion.
struct Proposer<'a> {
    node: &'a QuorumNode,
    name: &'a str,
    deadline: Mono,
    rng: ChaCha8Rng,
    /// The highest ballot that it has used or heard of.
    ballot: u64,
    /// The tables that it has proposed or committed. Any of them may take effect, even after it has given up.
    proposed: Vec<TableId>,
}

impl<'a> Proposer<'a> {
    fn new(node: &'a QuorumNode, name: &'a str) -> Self {
        let deadline = node.world.clock.now() + node.options.request_timeout * ROUNDS;
        Self { node, name, deadline, rng: node.world.rng.stream("ballots"), ballot: 0, proposed: Vec::new() }
    }

    /// One attempt to give the name to a new table. Returns the table that has it, which may be another.
    async fn choose(&mut self, schema: &TableSchema) -> Option<TableEntry> {
        let QuorumNode { world, cluster, replica, .. } = self.node;
        let ballot = self.ballot.max(replica.promised(self.name)) + 1;
        self.ballot = ballot;
        let accepted = self.poll(Step::Prepare(ballot)).await?.accepted;
        let after = match replica.tables(|tables| tables.entry(self.name).cloned()) {
            Some(known) if !known.deleted || self.proposed.contains(&known.id) => return Some(known),
            Some(deleted) => deleted.created_ns.saturating_add(1),
            None => i64::MIN,
        };
        let entry = match accepted {
            // It may have been chosen, and have items.
            Some((_, entry)) if entry.created_ns >= after => entry,
            _ => {
                // The time alone may repeat itself.
                let creator = format!("{} {ballot}", cluster.me());
                let entry = TableEntry::new(schema.clone(), world.clock.wall().max(after), &creator);
                self.proposed.push(entry.id);
                entry
            }
        };
        self.poll(Step::Accept(ballot, entry.clone())).await.map(|_| entry)
    }

    /// Stores an entry on a majority, and sends it to all nodes that are up.
    async fn commit(&mut self, entry: &TableEntry) -> Result<(), BackendError> {
        self.proposed.push(entry.id);
        self.node
            .replica
            .merge_table(entry.clone())
            .map_err(|error| BackendError::Unknown(error.to_string()))?;
        while self.poll(Step::Commit(entry.clone())).await.is_none() {
            self.back_off().await?;
        }
        self.node.exchange_tables_with_all().await;
        Ok(())
    }

    /// Asks all voters, and merges their catalogue entries. Returns their merged state once a majority has granted the step.
    async fn poll(&mut self, step: Step) -> Option<Acceptor> {
        let (node, name, step) = (self.node, self.name, &step);
        let view = node.cluster.view();
        let (mut asked, shape) = (FuturesUnordered::new(), view.shape);
        for voter in view.voters.iter().flatten().collect_tree::<BTreeSet<_>>() {
            asked.push(async move { (voter, ask(node, voter, shape, name, step).await) });
        }
        let (mut granted, mut merged) = (BTreeSet::new(), Acceptor::default());
        while !view.has_majority(&granted) {
            let (voter, vote) = tokio::select! {
                biased;
                next = asked.next() => next?,
                () = node.world.clock.sleep_until(self.deadline) => return None,
            };
            let Some(Vote { is_granted, acceptor, entry }) = vote else { continue };
            self.ballot = self.ballot.max(acceptor.promised);
            if let Some(entry) = entry {
                node.replica.merge_table(entry).ok()?;
            }
            if !is_granted {
                return None;
            }
            merged.merge(acceptor);
            granted.insert(voter.clone());
        }
        Some(merged)
    }

    /// Waits for a random time, so that one of several proposers gets through. Fails at the deadline.
    async fn back_off(&mut self) -> Result<(), BackendError> {
        let clock = &self.node.world.clock;
        clock.sleep(Duration::from_millis(self.rng.random_range(5..100))).await;
        if clock.now() < self.deadline {
            Ok(())
        } else if self.proposed.is_empty() {
            Err(BackendError::Unavailable(NO_MAJORITY.to_owned()))
        } else {
            Err(BackendError::Unknown(NO_MAJORITY.to_owned()))
        }
    }
}

/// A node's vote; none if it abstains or does not respond.
async fn ask(node: &QuorumNode, voter: &str, shape: u64, name: &str, step: &Step) -> Option<Vote> {
    if voter == node.cluster.me() {
        return node.vote(shape, name, step).await.ok();
    }
    let link = node.cluster.peers.link(voter, |links| &links.main).ok()?;
    send(&link, &Message::Vote { shape, name: name.to_owned(), step: step.clone() }).await.ok()
}
