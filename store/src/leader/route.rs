//! Routes an operation to the leader of a group; a command at most once.
//!
//! An operation goes to the node that this node believes to lead the group. A refusal may name another. Without a leader,
//! the search continues for [`PATIENCE`]. A read may be retried freely. A command is retried only if it was certainly not
//! sent, or not appended; after any other failure its outcome is indeterminate.
//!
//! The router caches the partition map. A stale map leads to a node without the group, or to a sealed partition; neither does
//! anything, and the router then asks its peers for a newer map.
//!
//! To follow a store write, read this module, `raft/log_store.rs`, `raft/pipeline.rs`, `state_machine/machine.rs`,
//! `engine/tables/buffer.rs`.

mod maps;
pub(crate) mod partitions;

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use super::admission::{Admission, Bill, refusal};
use super::options::Options;
use super::protocol::cluster_message::Message;
use super::protocol::command::Command;
use super::protocol::group::{NotLeader, ProposeError, Role};
use super::protocol::map::PartitionMap;
use super::protocol::operation::{Operation, Query};
use super::protocol::outcome::Outcome;
use super::protocol::types::NodeId;
use super::protocol::wire::{GroupId, Refusal};
use super::raft::peers::Peers;
use super::raft::raft_group::RaftGroup;
use super::state_machine::query;
use super::state_machine::state::NoSuchTable;
use crate::api::backend::BackendError;
use crate::bugs::{Bug, Bugs};
use crate::compile_time::erased::Erased;
use crate::peer::{CallError, Connector};
use crate::world::{Clock, Mono};

/// How long an operation may take, the search for a leader included. Clients wait a little longer.
const PATIENCE: Duration = Duration::from_millis(1500);
/// The pause before a retry when no leader is known.
const PAUSE: Duration = Duration::from_millis(25);
/// How long a peer may take to send its map, or to read from its own replica.
const LOOKUP: Duration = Duration::from_millis(400);

/// Values grouped by partition, with their positions in the original list.
pub(crate) type Split<T> = BTreeMap<GroupId, (Vec<usize>, Vec<T>)>;

/// Routes operations to group leaders, and holds this node's replicas.
pub(crate) struct Router {
    pub(crate) me: NodeId,
    pub(crate) clock: Arc<dyn Clock>,
    map: watch::Sender<Arc<PartitionMap>>,
    /// The newest version of the map whose replicas this node has started and removed.
    hosted: AtomicU64,
    groups: Erased<RwLock<BTreeMap<GroupId, Arc<RaftGroup>>>>,
    /// Who last served a group of which this node has no replica.
    leaders: Mutex<BTreeMap<GroupId, NodeId>>,
    /// When a peer may next be asked for its map, and how often one was.
    refresh: Mutex<(Mono, usize)>,
    pub(crate) peers: Arc<Peers>,
    connector: Connector,
    /// None where tables have no limits.
    admission: Option<Admission>,
    pub(crate) bugs: Bugs,
}

impl Router {
    pub(crate) fn new(me: NodeId, map: PartitionMap, connector: Connector, options: &Options) -> Self {
        let clock = connector.world.clock.clone();
        let peers = Arc::new(Peers::new(BTreeMap::new()));
        peers.follow(&map, me, &connector);
        let (map, maps) = watch::channel(Arc::new(map));
        let burst = options.throughput.burst;
        let admission = |units| Admission::new(clock.clone(), maps, units, burst, connector.bugs);
        Self {
            me,
            map,
            hosted: AtomicU64::new(0),
            groups: Erased::default(),
            leaders: Mutex::default(),
            refresh: Mutex::new((clock.now(), 0)),
            peers,
            admission: options.capacity.map(admission),
            bugs: connector.bugs,
            connector,
            clock,
        }
    }

    pub(crate) fn cluster(&self) -> &str {
        &self.connector.identity.cluster
    }

    /// The newest map that this node knows.
    pub(crate) fn map(&self) -> Arc<PartitionMap> {
        self.map.borrow().clone()
    }

    pub(crate) fn watch_map(&self) -> watch::Receiver<Arc<PartitionMap>> {
        self.map.subscribe()
    }

    /// The result of some work, unless it takes too long.
    pub(crate) async fn within<T>(&self, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            result = work => Some(result),
            () = self.clock.sleep(limit) => None,
        }
    }

    /// The newest version of the map that this node's replicas follow.
    pub(crate) fn hosted(&self) -> u64 {
        self.hosted.load(Ordering::Acquire)
    }

    pub(crate) fn note_hosted(&self, version: u64) {
        self.hosted.store(version, Ordering::Release);
    }

    pub(crate) fn attach(&self, replica: Arc<RaftGroup>) {
        self.groups.write().insert(replica.id(), replica);
    }

    pub(crate) fn detach(&self, group: GroupId) -> Option<Arc<RaftGroup>> {
        self.groups.write().remove(&group)
    }

    /// This node's wall clock, in milliseconds since the Unix epoch.
    pub(crate) fn wall_ms(&self) -> u64 {
        u64::try_from(self.clock.wall() / 1_000_000).unwrap_or(0)
    }

    /// This node's replicas, the catalogue's first.
    pub(crate) fn groups(&self) -> Vec<Arc<RaftGroup>> {
        self.groups.read().values().cloned().collect()
    }

    /// This node's replica of a group.
    pub(crate) fn member(&self, group: GroupId) -> Option<Arc<RaftGroup>> {
        self.groups.read().get(&group).cloned()
    }

    /// Whether this node believes that it leads a group.
    pub(crate) fn leads(&self, group: GroupId) -> bool {
        self.member(group).is_some_and(|member| member.status().role == Role::Leader)
    }

    /// The partitions that serve.
    pub(crate) fn partitions(&self) -> Vec<GroupId> {
        self.map().open().map(|(group, _)| group).collect()
    }

    /// The partition that serves a hash.
    pub(crate) fn group_of(&self, hash: u64) -> GroupId {
        self.map.borrow().locate(hash).0
    }

    /// Groups values by the partition of their hash.
    pub(crate) fn split<T>(&self, things: Vec<(u64, T)>) -> Split<T> {
        let (mut split, map) = (Split::new(), self.map());
        for (index, (hash, thing)) in things.into_iter().enumerate() {
            let (indexes, of_group): &mut (Vec<usize>, Vec<T>) = split.entry(map.locate(hash).0).or_default();
            indexes.push(index);
            of_group.push(thing);
        }
        split
    }

    /// Runs an operation on a group's leader. A group that has left the map counts as sealed.
    pub(crate) async fn route(&self, group: GroupId, operation: Operation) -> Result<Outcome, BackendError> {
        let clock = &self.clock;
        let deadline = self.deadline();
        let mut hint = None;
        let mut why = String::from("no node leads its partition");
        let (mut attempts, mut turn) = (0, 0);
        if self.bugs.has(Bug::RemovedReplicaReads)
            && matches!(operation, Operation::Get { .. })
            && !self.map().hosted_by(self.me).contains(&group)
            && let Some(outcome) = self.read_here(group, &operation)
        {
            return outcome;
        }
        loop {
            let local = self.member(group).and_then(|member| member.status().leader);
            let target = match hint.take().or(local.filter(|_| attempts % 4 < 3)) {
                Some(node) => Some(node),
                None => {
                    let map = self.map();
                    let Some(replicas) = map.replicas(group) else { return Ok(Outcome::Sealed) };
                    let known = self.leaders.lock().get(&group).copied().filter(|_| attempts == 0);
                    let hosts: Vec<_> = replicas.hosts().collect();
                    turn += 1;
                    let next = || hosts.get(turn % hosts.len().max(1)).copied();
                    // A voter hears of its leader by itself.
                    let is_voter = replicas.target.is_none() && replicas.voters.contains(&self.me);
                    if is_voter && self.has_state(group) { local } else { known.or_else(next) }
                }
            };
            attempts += 1;
            let refusal = match target {
                Some(node) => match self.ask(node, group, &operation, deadline).await {
                    Ok(outcome) => {
                        if local.is_none() {
                            self.leaders.lock().insert(group, node);
                        }
                        return Ok(outcome);
                    }
                    Err(refusal) => refusal,
                },
                None => Refusal::NotLeader { hint: None },
            };
            match refusal {
                Refusal::NotLeader { hint: found } => hint = found.filter(|found| Some(*found) != target),
                Refusal::Unavailable(reason) => why = reason,
                Refusal::Unknown(reason) if operation.is_read() => why = reason,
                Refusal::Unknown(reason) => return Err(BackendError::Unknown(reason)),
            }
            if clock.now() + PAUSE >= deadline {
                return Err(BackendError::Unavailable(why));
            }
            if hint.is_none() && attempts % 4 == 0 {
                Box::pin(self.await_map(deadline)).await?;
            } else if hint.is_none() {
                clock.sleep(PAUSE).await;
            } else if attempts > 2 {
                // During a handover, the old and the new leader name each other.
                clock.sleep(PAUSE / 5).await;
            }
        }
    }

    /// Logs a command in a group.
    pub(crate) async fn propose(&self, group: GroupId, command: Command) -> Result<Outcome, BackendError> {
        self.route(group, Operation::Propose(command)).await
    }

    /// Whether this node's replica has applied anything. One that a split or a move made may still be empty.
    fn has_state(&self, group: GroupId) -> bool {
        self.member(group).is_some_and(|member| member.status().applied.is_some())
    }

    /// Reads from any replica, this node's if it has one.
    pub(crate) async fn read_any(&self, group: GroupId, read: &Operation) -> Result<Outcome, BackendError> {
        let map = self.map();
        let Some(replicas) = map.replicas(group) else { return Ok(Outcome::Sealed) };
        if replicas.voters.contains(&self.me)
            && let Some(outcome) = self.read_here(group, read)
        {
            return outcome;
        }
        let known = self.leaders.lock().get(&group).copied();
        let others =
            replicas.voters.iter().copied().filter(|node| ![Some(self.me), known].contains(&Some(*node)));
        let (message, deadline) = (Message::Read { group, operation: read.clone() }, self.deadline());
        let nodes: Vec<_> = known.into_iter().chain(others).collect();
        for node in nodes {
            if let Ok(outcome) = self.peers.send(node, &message, LOOKUP).await {
                self.leaders.lock().insert(group, node);
                return Ok(outcome);
            }
            if self.clock.now() + LOOKUP >= deadline {
                return Err(unavailable("no replica of its partition responds"));
            }
        }
        // The map may be stale, or the partition new.
        Box::pin(self.route(group, read.clone())).await
    }

    /// Sends an operation to one node, which may be this one.
    async fn ask(
        &self,
        node: NodeId,
        group: GroupId,
        operation: &Operation,
        deadline: Mono,
    ) -> Result<Outcome, Refusal> {
        let within = deadline - self.clock.now();
        if node == self.me {
            return self.serve(group, operation.clone(), within).await;
        }
        let link = self.peers.link(node, false).map_err(Refusal::Unavailable)?;
        let within_ms = u32::try_from(within.as_millis()).unwrap_or(u32::MAX);
        let request = Message::Forward { group, within_ms, operation: operation.clone() };
        let request = request.encode().map_err(Refusal::Unavailable)?;
        match link.call(request, within).await {
            Err(error @ CallError::NotSent { .. }) => Err(Refusal::Unavailable(error.to_string())),
            Err(error @ CallError::Lost { .. }) => Err(Refusal::Unknown(error.to_string())),
            Ok(body) => match postcard::from_bytes::<Result<_, String>>(&body) {
                Ok(response) => response.map_err(Refusal::Unknown)?,
                Err(error) => Err(Refusal::Unknown(format!("an answer that cannot be read: {error}"))),
            },
        }
    }

    /// Runs an operation on this node's replica as the leader, if there is capacity for it.
    pub(crate) async fn serve(
        &self,
        group: GroupId,
        operation: Operation,
        within: Duration,
    ) -> Result<Outcome, Refusal> {
        let Some(member) = &self.member(group) else { return Err(Refusal::NotLeader { hint: None }) };
        let (Some(admission), Some(mut bill)) = (&self.admission, Bill::of(&operation)) else {
            return self.carry_out(member, operation, within).await;
        };
        if let Bill::Transaction { reads, .. } = &mut bill {
            *reads |= is_repeat(member, &operation);
        }
        let tables = member.state().entries();
        if let Some(throttled) = admission.lacks(group, &tables, &bill) {
            let refusal = refusal(&operation, throttled);
            if self.bugs.has(Bug::ThrottledApplied) {
                self.carry_out(member, operation, within).await?;
            }
            return Ok(refusal);
        }
        let outcome = self.carry_out(member, operation, within).await?;
        admission.charge(group, &tables, bill, &outcome, 1.0);
        Ok(outcome)
    }

    /// Reads from this node's own replica, whatever it has, at half the price; none if it has no usable one.
    pub(crate) fn read_here(
        &self,
        group: GroupId,
        read: &Operation,
    ) -> Option<Result<Outcome, BackendError>> {
        let member = self.member(group)?;
        (self.map.borrow().version == 0 || self.has_state(group)).then(|| self.read_replica(&member, read))
    }

    fn read_replica(&self, member: &RaftGroup, read: &Operation) -> Result<Outcome, BackendError> {
        let group = member.id();
        let found = || read_from(member, read).map_err(unreadable);
        let (Some(admission), Some(bill)) = (&self.admission, Bill::of(read)) else { return found() };
        let tables = member.state().entries();
        if let Some(throttled) = admission.lacks(group, &tables, &bill) {
            return Ok(Outcome::Throttled(throttled));
        }
        let outcome = found()?;
        admission.charge(group, &tables, bill, &outcome, 0.5);
        Ok(outcome)
    }

    async fn carry_out(
        &self,
        member: &RaftGroup,
        operation: Operation,
        within: Duration,
    ) -> Result<Outcome, Refusal> {
        // `within` holds its argument twice, so it gets only pointers: the future of every request contains this one.
        let committed = match operation {
            Operation::Propose(command) => self.within(within, pin!(member.propose(command))).await,
            Operation::Control(control) => {
                self.within(within, Box::pin(member.propose_control(&control))).await
            }
            read => {
                let late = || Err(Refusal::Unavailable(String::from("no quorum answered in time")));
                return self
                    .within(within, Box::pin(read_strongly(member, &read)))
                    .await
                    .unwrap_or_else(late);
            }
        };
        match committed {
            Some(Ok(outcome)) => Ok(outcome),
            Some(Err(ProposeError::NotLeader(NotLeader { hint }))) => Err(Refusal::NotLeader { hint }),
            Some(Err(ProposeError::Unknown(reason))) => Err(Refusal::Unknown(reason)),
            None => Err(Refusal::Unknown(String::from("it was not committed in time"))),
        }
    }
}

/// Whether an operation repeats a committed transaction with its token, and so only reads.
fn is_repeat(member: &RaftGroup, operation: &Operation) -> bool {
    let Operation::Propose(Command::Prepare(part)) = operation else { return false };
    let Some(token) = &part.token else { return false };
    let committed = Query::Committed { token: token.text.clone(), fingerprint: token.fingerprint };
    matches!(query::respond(member.state(), &committed), Ok(Outcome::Committed(true)))
}

/// Reads between a barrier and its confirmation.
async fn read_strongly(member: &RaftGroup, read: &Operation) -> Result<Outcome, Refusal> {
    member.read_barrier().await.map_err(|NotLeader { hint }| Refusal::NotLeader { hint })?;
    let found = read_from(member, read).map_err(|error| Refusal::Unavailable(error.to_string()))?;
    if query::bypasses_consensus(member.state(), read) {
        return Err(Refusal::Unavailable(String::from("the table has become a global table")));
    }
    if member.confirm().await { Ok(found) } else { Err(Refusal::NotLeader { hint: None }) }
}

/// Reads from a member's state as it is.
fn read_from(member: &RaftGroup, read: &Operation) -> io::Result<Outcome> {
    let state = member.state();
    let outcome = match read {
        Operation::Query(query) => return query::respond(state, query),
        Operation::Get { table, key } => outcome_of(member.item(*table, key), Outcome::Item),
        Operation::Range { read, .. } => {
            outcome_of(state.page(read), |(items, more)| Outcome::Page(items, more))
        }
        Operation::Tables => Ok(Outcome::Tables(state.entries())),
        Operation::Shard(table, read) => outcome_of(state.shard(*table, read), Outcome::Shard),
        Operation::Look(look) => outcome_of(state.look(look), Outcome::Seen),
        Operation::Propose(_) | Operation::Control(_) => Err(io::Error::other("a command is not a read")),
    };
    // After the read, so that it cannot have seen rows that a sealed partition has released.
    let is_of_items = !matches!(read, Operation::Tables | Operation::Shard(..));
    if is_of_items && state.is_sealed()? { Ok(Outcome::Sealed) } else { outcome }
}

/// The error for an outcome that does not belong to its operation, or is a refusal. A write may have happened.
pub(crate) fn odd(outcome: &Outcome) -> BackendError {
    match outcome {
        Outcome::Throttled(throttled) => throttled.clone().into(),
        Outcome::Sealed => unavailable("its partition is being split"),
        Outcome::NeedsConsensus => unavailable("the table has become a global table"),
        _ => BackendError::Unknown(format!(
            "a node gave an answer that does not belong to the question: {outcome:?}"
        )),
    }
}

pub(crate) fn unavailable(why: &str) -> BackendError {
    BackendError::Unavailable(why.to_owned())
}

/// The error for a failed read of this node's own state.
#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
pub(crate) fn unreadable(error: io::Error) -> BackendError {
    BackendError::Unavailable(error.to_string())
}

fn outcome_of<T>(read: io::Result<Result<T, NoSuchTable>>, found: fn(T) -> Outcome) -> io::Result<Outcome> {
    Ok(read?.map_or(Outcome::NoSuchTable, found))
}
