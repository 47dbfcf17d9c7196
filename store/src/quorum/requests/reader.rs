//! Quorum reads and read repair.
//!
//! All N nodes are asked at once, and the result is the merge of the first R responses from different nodes. The others are
//! awaited in the background. Each stale owner is then sent the merge of all responses; it merges that, so a repair never
//! loses a version.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::oneshot;

use crate::api::backend::BackendError;
use crate::quorum::catalogue::TableId;
use crate::quorum::hints::Key;
use crate::quorum::node::QuorumNode;
use crate::quorum::placement::roster::name_of;
use crate::quorum::placement::view::View;
use crate::quorum::version::State;
use crate::quorum::wire::{Answer, Request};
use crate::world::Mono;

type Outcome = Result<State, BackendError>;

impl QuorumNode {
    /// This node's own row of a key. Fails if the node is not a replica of it.
    pub(crate) fn read_local(&self, table: TableId, key: &[u8]) -> Outcome {
        let view = self.cluster.view();
        let replicas = &view.placement_of_key(key).replicas;
        if !replicas.iter().any(|id| id == self.cluster.me()) {
            let owners: Vec<&str> = replicas.iter().map(|id| name_of(id)).collect();
            let (me, owners) = (self.replica.node(), owners.join(", "));
            let what = format!("{me} has no copy of this item: its owners are {owners}");
            return Err(BackendError::Validation(what));
        }
        self.replica.row(table, key).map_err(|error| BackendError::Unavailable(error.to_string()))
    }

    /// The merged state of a key on `r` different nodes, within the request timeout.
    pub(crate) async fn read(self: &Arc<Self>, table: TableId, key: &[u8], r: usize) -> Outcome {
        let deadline = self.world.clock.now() + self.options.request_timeout;
        self.gather(&self.cluster.view(), table, key, r, deadline).await
    }

    /// The same until a deadline.
    pub(crate) async fn gather(
        self: &Arc<Self>,
        view: &Arc<View>,
        table: TableId,
        key: &[u8],
        r: usize,
        deadline: Mono,
    ) -> Outcome {
        let (readers, spares) = self.cluster.readers(view.placement_of_key(key));
        let reachable = readers.len() + spares.len();
        if reachable < r {
            return Err(BackendError::Unavailable(format!(
                "{r} nodes must answer and {reachable} can be reached"
            )));
        }
        let (answer, answered) = oneshot::channel();
        let reading = Reading {
            local: self.clone(),
            table,
            key: key.to_vec(),
            view: view.clone(),
            r,
            answers: BTreeMap::new(),
            answer: Some(answer),
        };
        self.world.spawn.task(Box::pin(reading.run(readers, spares, deadline)));
        answered
            .await
            .unwrap_or_else(|_| Err(BackendError::Unavailable(String::from("the node is shutting down"))))
    }

    /// One node's state of a key; none if it does not respond.
    async fn fetch(self: Arc<Self>, node: String, table: TableId, key: Key) -> (String, Option<State>) {
        if node == self.cluster.me() {
            let state = self.replica.look(table, &key);
            return (node, state.ok());
        }
        let request = Request::Fetch { table, key };
        match self.cluster.peers.ask(&node, &request, self.options.request_timeout).await {
            Ok(Answer::State(state)) => (node, Some(state)),
            _ => (node, None),
        }
    }

    /// Has a node merge a state into its row.
    async fn send_repair(&self, node: &str, table: TableId, key: &[u8], state: &State) -> Result<(), String> {
        if node == self.cluster.me() {
            return self.replica.repair(table, key, state).map(drop).map_err(|error| error.to_string());
        }
        let request = Request::Repair { table, key: key.to_vec(), state: state.clone() };
        let answer = self.cluster.peers.ask(node, &request, self.options.request_timeout).await;
        answer.map(drop).map_err(|error| error.to_string())
    }
}

/// A quorum read in progress.
struct Reading {
    local: Arc<QuorumNode>,
    table: TableId,
    key: Key,
    view: Arc<View>,
    r: usize,
    answers: BTreeMap<String, State>,
    answer: Option<oneshot::Sender<Outcome>>,
}

impl Reading {
    async fn run(mut self, readers: Vec<String>, spares: Vec<String>, deadline: Mono) {
        let (local, table, key) = (self.local.clone(), self.table, self.key.clone());
        let ask = |node| local.clone().fetch(node, table, key.clone());
        let mut spares = spares.into_iter();
        let mut asked: FuturesUnordered<_> = readers.into_iter().map(ask).collect();
        let patience = local.world.clock.sleep(local.options.impatience());
        let end = local.world.clock.sleep_until(deadline);
        tokio::pin!(patience, end);
        let mut impatient = false;
        loop {
            let more = tokio::select! {
                biased;
                answer = asked.next() => match answer {
                    Some((node, Some(state))) => {
                        self.take(node, state);
                        false
                    }
                    Some((_, None)) => true,
                    None => break,
                },
                () = &mut patience, if !impatient => {
                    impatient = true;
                    true
                }
                () = &mut end => break,
            };
            // A spare replaces a node that does not respond.
            if more
                && self.answer.is_some()
                && let Some(node) = spares.next()
            {
                asked.push(ask(node));
            }
        }
        self.end().await;
    }

    fn take(&mut self, node: String, state: State) {
        self.answers.insert(node, state);
        let placement = self.view.placement_of_key(&self.key);
        if self.answers.len() >= self.r
            && self.local.cluster.has_groups(placement, self.r, |node| self.answers.contains_key(node))
            && let Some(answer) = self.answer.take()
        {
            // The client may be gone.
            let _ = answer.send(Ok(self.merged()));
        }
    }

    fn merged(&self) -> State {
        let rules = self.local.replica.rules();
        self.answers.values().fold(State::default(), |merged, state| rules.sync(&merged, state))
    }

    /// Fails the read if it has no quorum, and repairs the replicas that responded.
    async fn end(mut self) {
        if let Some(answer) = self.answer.take() {
            let reason = if self.answers.len() < self.r {
                format!("{} of {} nodes answered in time", self.answers.len(), self.r)
            } else {
                format!("fewer than {} old or new owners responded in time", self.r)
            };
            let _ = answer.send(Err(BackendError::Unavailable(reason)));
        }
        if self.local.options.read_repair {
            self.repair().await;
        }
    }

    /// Sends the merged state to the owners whose responses were stale.
    async fn repair(&self) {
        let merged = self.merged();
        let digest = merged.digest();
        let owners = &self.view.placement_of_key(&self.key).owners;
        let behind =
            self.answers.iter().filter(|(node, state)| owners.contains(node) && state.digest() != digest);
        for (node, _) in behind {
            if let Err(reason) = self.local.send_repair(node, self.table, &self.key, &merged).await {
                tracing::debug!(node, reason, "a read repair did not succeed");
            }
        }
    }
}
