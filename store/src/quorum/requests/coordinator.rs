//! Coordinates a write: it is decided here, and acknowledged once W nodes have stored it.
//!
//! The node that mints a version must store it, so the coordinator is one of the key's owners or, in a sloppy quorum with no
//! reachable owner, a stand-in. Any other node forwards the write, and tries a second node only if the first certainly did
//! not act.
//!
//! The new state is sent to the other owners while this node's disk still writes it, since a crash here cannot reuse its dot
//! ([`crate::quorum::replica`]). If an owner is down, or silent for a third of the timeout, the next node on the ring stores
//! a hint for it; without one, this node does. The write is acknowledged when W *different nodes* have it on disk: another
//! node's hint counts, but this node's second copy does not. If fewer respond in time, the outcome is indeterminate. If too
//! few are reachable at the start, nothing is stored and the write fails definitely.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use super::extension::extension;
use crate::api::backend::{Ask, BackendError, Written};
use crate::bugs::Bug;
use crate::item::Item;
use crate::mutation::{Action, Change, Mutation, MutationRefused, MutationReply, apply};
use crate::quorum::catalogue::{TableEntry, TableId};
use crate::quorum::hints::Key;
use crate::quorum::node::QuorumNode;
use crate::quorum::peers::{AskError, encoded, odd};
use crate::quorum::placement::view::View;
use crate::quorum::replica::{Decision, Durable, Updated};
use crate::quorum::ring::{PartitionId, partition_name};
use crate::quorum::version::{Context, State};
use crate::quorum::wire::{Answer, Request};
use crate::world::Mono;

type Reply = Result<MutationReply, MutationRefused>;

/// Planted bug `acknowledged-before-w`: how much later a write goes to the other owners.
const WRITE_BEHIND: Duration = Duration::from_millis(50);

impl QuorumNode {
    /// Coordinates a write here if this node may, else forwards it to the first reachable node that may.
    pub(crate) async fn route_write(
        self: &Arc<Self>,
        entry: &TableEntry,
        mutation: Mutation,
        ask: &Ask,
    ) -> Result<Written, BackendError> {
        let view = self.cluster.view();
        let placement = view.placement(mutation.key.partition_hash());
        let within = self.options.request_timeout;
        if self.cluster.owns(placement) {
            return self.coordinate(entry, mutation, ask, within).await;
        }
        let deadline = self.world.clock.now() + within;
        let mut why = String::from("no owner of the item is believed to be up");
        for node in placement.owners.iter().chain(&placement.stand_ins) {
            let left = deadline.saturating_since(self.world.clock.now());
            if node == self.cluster.me() {
                return self.coordinate(entry, mutation, ask, left).await;
            }
            if !self.cluster.is_up(node) {
                continue;
            }
            let request = Request::Coordinate {
                within_ms: u32::try_from(left.as_millis()).unwrap_or(u32::MAX),
                entry: entry.clone(),
                mutation: Box::new(mutation.clone()),
                ask: ask.clone(),
            };
            match self.cluster.peers.ask(node, &request, left).await {
                Ok(Answer::Coordinated(outcome)) => return *outcome,
                Ok(other) => return Err(BackendError::Unknown(odd(&other).to_string())),
                Err(AskError::Refused(reason)) => why = reason,
                Err(AskError::Lost(reason)) => return Err(BackendError::Unknown(reason)),
            }
        }
        Err(BackendError::Unavailable(why))
    }

    pub(crate) async fn coordinate(
        self: &Arc<Self>,
        entry: &TableEntry,
        mutation: Mutation,
        ask: &Ask,
        within: Duration,
    ) -> Result<Written, BackendError> {
        if !self.replica.tables(|tables| tables.keeps(entry.id)) {
            return Err(BackendError::TableNotFound(entry.schema.name.clone()));
        }
        let deadline = self.world.clock.now() + within;
        let (_, w) = self.options.quorum(ask)?;
        let context = ask.context.as_deref().map(Context::from_token).transpose();
        let context = context.map_err(|error| BackendError::Validation(error.to_string()))?;
        let key = mutation.key.storage_key();
        let view = self.cluster.view();
        let placement = view.placement(mutation.key.partition_hash());
        let plan = self.plan_write(&view, placement.partition, w)?;
        let seen = if needs_to_read(&mutation, ask) {
            self.gather(&view, entry.id, &key, self.options.strong(), deadline).await?
        } else {
            State::default()
        };
        let decide = |state: &State| decision(entry, &mutation, context, state);
        let updated = self.replica.update(entry.id, &key, &seen, &plan.hinted_here, decide);
        let updated = updated.map_err(|error| BackendError::Unavailable(error.to_string()))?;
        let Updated { told: reply, state, minted, durable, early } = updated;
        let partition = partition_name(placement.partition);
        let Some(minted) = minted else {
            let extension = extension(&state, String::new(), None, ask.siblings);
            return Ok(Written { reply, partition, extension: Some(extension) });
        };
        let durable = if early { durable } else { self.await_durable(durable, deadline).await? };
        let extension = extension(&state, minted.dot.to_string(), Some(minted.timestamp), ask.siblings);
        self.replicate(entry.id, key, state, durable, plan, w, deadline).await?;
        Ok(Written { reply, partition, extension: Some(extension) })
    }

    /// Waits until this node has a write on disk.
    async fn await_durable(&self, durable: Durable, deadline: Mono) -> Result<Durable, BackendError> {
        let kept = tokio::select! {
            biased;
            kept = durable.wait() => kept.map_err(|error| error.to_string()),
            () = self.world.clock.sleep_until(deadline) => Err(String::from("the disk took too long")),
        };
        kept.map(|()| Durable::Now).map_err(BackendError::Unknown)
    }

    /// Chooses a write's replicas. Fails, before anything is stored, if too few nodes are believed to be up.
    fn plan_write(&self, view: &Arc<View>, partition: PartitionId, w: usize) -> Result<Plan, BackendError> {
        let placement = view.placement_of(partition);
        let me = self.cluster.me();
        let owns = self.cluster.owns(placement);
        if !self.cluster.may_coordinate(placement) {
            return Err(BackendError::Unavailable(format!("{me} is no owner of the item")));
        }
        let spares: VecDeque<String> = placement
            .stand_ins
            .iter()
            .filter(|node| node.as_str() != me && self.cluster.is_up(node))
            .cloned()
            .collect();
        let owners: Vec<String> =
            placement.owners.iter().filter(|node| node.as_str() != me).cloned().collect();
        let up = owners.iter().filter(|owner| self.cluster.is_up(owner)).count();
        if 1 + up + spares.len() < w {
            let reachable = 1 + up + spares.len();
            return Err(BackendError::Unavailable(format!(
                "{w} nodes must have it and {reachable} can be reached"
            )));
        }
        if !self.cluster.has_groups(placement, w, |node| self.cluster.is_up(node)) {
            let reason =
                format!("the item is moving, and fewer than {w} of its old or new owners can be reached");
            return Err(BackendError::Unavailable(reason));
        }
        // A node that stands in takes the place of the first owner that is away.
        let away = owners.iter().find(|owner| !self.cluster.is_up(owner)).or(owners.first());
        let hinted_here = if owns || !self.options.hints { None } else { away.cloned() };
        let owners = owners
            .into_iter()
            .filter(|owner| self.cluster.is_up(owner) || hinted_here.as_ref() != Some(owner));
        Ok(Plan {
            view: view.clone(),
            partition,
            owners: owners.collect(),
            spares,
            hinted_here: hinted_here.into_iter().collect(),
        })
    }

    /// Sends a state to the other owners, and returns when W nodes have it. This node counts once it is `durable`.
    #[allow(clippy::too_many_arguments, reason = "a write, where it goes, and how many must have it by when")]
    async fn replicate(
        self: &Arc<Self>,
        table: TableId,
        key: Key,
        state: State,
        durable: Durable,
        plan: Plan,
        w: usize,
        deadline: Mono,
    ) -> Result<(), BackendError> {
        let (kept, mut news) = mpsc::unbounded_channel();
        let request = Request::Keep { table, key: key.clone(), state: state.clone(), hint_for: None };
        let request = encoded(&request).map_err(|error| BackendError::Unknown(error.to_string()))?;
        let (owners, spares) = (plan.owners, Mutex::new(plan.spares));
        let delivery = Delivery { coordinator: self.clone(), table, key, state, request, spares, kept };
        let (view, placement) = (plan.view.clone(), plan.view.placement_of(plan.partition));
        self.world.spawn.task(Box::pin(async move {
            let all: FuturesUnordered<_> = owners.iter().map(|owner| delivery.to_owner(owner)).collect();
            futures_util::future::join(delivery.to_disk(durable), all.collect::<()>()).await;
            // A move waits for this.
            drop(view);
        }));
        let w = if self.replica.rules().bugs.has(Bug::AcknowledgedBeforeW) { 1 } else { w };
        let mut nodes = BTreeSet::<String>::new();
        let (mut counted, all) = (0, self.replica.rules().bugs.has(Bug::DuplicatesCounted));
        let enough = async {
            while counted < w || !self.cluster.has_groups(placement, w, |node| nodes.contains(node)) {
                let Some(node) = news.recv().await else { return false };
                counted += usize::from(nodes.insert(node) || all);
            }
            true
        };
        let enough = tokio::select! {
            biased;
            enough = enough => enough,
            () = self.world.clock.sleep_until(deadline) => false,
        };
        if enough {
            return Ok(());
        }
        if counted >= w {
            return Err(BackendError::Unknown(format!("fewer than {w} old or new owners responded in time")));
        }
        Err(BackendError::Unknown(format!("{counted} of {w} nodes said in time that they have it")))
    }
}

/// A write's replicas, other than this node.
struct Plan {
    view: Arc<View>,
    partition: PartitionId,
    owners: Vec<String>,
    /// Who may stand in, in order.
    spares: VecDeque<String>,
    /// The owners that this node stands in for.
    hinted_here: Vec<String>,
}

/// The replication of one state to its key's owners.
struct Delivery {
    coordinator: Arc<QuorumNode>,
    table: TableId,
    key: Key,
    state: State,
    /// The request for an owner, encoded once.
    request: Bytes,
    spares: Mutex<VecDeque<String>>,
    /// Receives the name of each node that has the state on disk.
    kept: mpsc::UnboundedSender<String>,
}

impl Delivery {
    fn kept_by(&self, node: &str) {
        // The coordinator may have its quorum already.
        let _ = self.kept.send(node.to_owned());
    }

    /// Waits until this node has the state itself.
    async fn to_disk(&self, durable: Durable) {
        match durable.wait().await {
            Ok(()) => self.kept_by(self.coordinator.cluster.me()),
            Err(error) => tracing::warn!(%error, "a write could not be kept"),
        }
    }

    /// Delivers the state to an owner, directly or by a hint.
    async fn to_owner(&self, owner: &str) {
        let QuorumNode { world, options, cluster, replica, .. } = &*self.coordinator;
        if replica.rules().bugs.has(Bug::AcknowledgedBeforeW) {
            world.clock.sleep(WRITE_BEHIND).await;
        }
        if !cluster.is_up(owner) {
            return self.stand_in(owner).await;
        }
        let call = cluster.peers.ask_encoded(owner, self.request.clone(), options.request_timeout);
        tokio::pin!(call);
        let in_time = tokio::select! {
            biased;
            answer = &mut call => Some(answer),
            () = world.clock.sleep(options.impatience()) => None,
        };
        match in_time {
            Some(Ok(Answer::Done)) => self.kept_by(owner),
            Some(_) => self.stand_in(owner).await,
            None => {
                let late = async {
                    if let Ok(Answer::Done) = call.await {
                        self.kept_by(owner);
                    }
                };
                futures_util::future::join(late, self.stand_in(owner)).await;
            }
        }
    }

    /// Stores the state on a stand-in for an owner, or else as a local hint.
    async fn stand_in(&self, owner: &str) {
        let QuorumNode { options, cluster, replica, .. } = &*self.coordinator;
        loop {
            let Some(node) = self.spares.lock().pop_front() else { break };
            let hint_for = options.hints.then(|| owner.to_owned());
            let (key, state) = (self.key.clone(), self.state.clone());
            let request = Request::Keep { table: self.table, key, state, hint_for };
            if let Ok(Answer::Done) = cluster.peers.ask(&node, &request, options.impatience()).await {
                return self.kept_by(&node);
            }
        }
        if options.hints {
            match replica.hint(owner, self.table, &self.key, &self.state) {
                // This node still counts only once.
                Ok(durable) => {
                    if durable.wait().await.is_ok() {
                        self.kept_by(cluster.me());
                    }
                }
                Err(error) => tracing::warn!(owner, %error, "a hint could not be kept"),
            }
        }
    }
}

/// Whether a write needs the current item.
fn needs_to_read(mutation: &Mutation, ask: &Ask) -> bool {
    mutation.condition.is_some() || ask.old_image || matches!(mutation.action, Action::Update(_))
}

/// What a mutation makes of a key.
fn decision(
    entry: &TableEntry,
    mutation: &Mutation,
    context: Option<Context>,
    state: &State,
) -> Decision<Reply> {
    let shown: Option<&Item> = state.shown().and_then(|version| version.value.as_ref());
    let applied = apply(mutation, &entry.schema, shown);
    let reply = applied.reply;
    match applied.change {
        Change::Put(item) => Decision::Put { context, value: Some(item), told: reply },
        Change::Delete => Decision::Put { context, value: None, told: reply },
        // Other replicas may have an item that is absent here.
        Change::Keep if reply.is_ok() && mutation.action == Action::Delete => {
            Decision::Put { context, value: None, told: reply }
        }
        Change::Keep => Decision::Keep(reply),
    }
}
