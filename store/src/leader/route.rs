//! Finding the leader of a group, and giving it an operation at most once.
//!
//! An operation goes to the node that this node believes to lead the group. A refusal names, perhaps,
//! another; where nobody leads, the search goes on until [`PATIENCE`] has passed. A read may be asked
//! any number of times. A command is given away again only after an answer that says that it was
//! certainly not appended, or when it certainly was not sent: after everything else its outcome is
//! unknown, and stays so.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use super::admission::{Admission, Bill, refusal};
use super::command::Command;
use super::group::ProposeError;
use super::options::Options;
use super::raft_group::RaftGroup;
use super::state::NoSuchTable;
use super::types::NodeId;
use super::wire::{Answer, GroupId, Operation, Outcome, Refusal, Request, encode};
use crate::api::BackendError;
use crate::bugs::{Bug, Bugs};
use crate::peer::{CallError, Links};
use crate::world::{Clock, Mono};

/// How long an operation may take, the search for a leader included. Clients wait a little longer.
const PATIENCE: Duration = Duration::from_millis(1500);
/// How long to wait before a node is asked again that could not say who leads.
const PAUSE: Duration = Duration::from_millis(25);

impl Operation {
    /// Whether it may be asked a second time, whatever became of the first.
    fn is_read(&self) -> bool {
        !matches!(self, Self::Propose(_))
    }
}

/// Things by the partition that they are of, with their places among all.
pub(super) type Split<T> = BTreeMap<GroupId, (Vec<usize>, Vec<T>)>;

/// The way to the leader of each group, and this node's own member of it.
pub struct Router {
    me: NodeId,
    clock: Arc<dyn Clock>,
    /// By group number: the catalogue's first.
    groups: Vec<Arc<RaftGroup>>,
    peers: Arc<BTreeMap<NodeId, Links>>,
    /// None where tables have no limits.
    admission: Option<Admission>,
    bugs: Bugs,
}

impl Router {
    pub(super) fn new(
        me: NodeId,
        clock: Arc<dyn Clock>,
        groups: Vec<Arc<RaftGroup>>,
        peers: Arc<BTreeMap<NodeId, Links>>,
        options: &Options,
        bugs: Bugs,
    ) -> Self {
        let admission = |capacity| Admission::new(clock.clone(), capacity, options.partitions);
        let admission = options.capacity.map(admission);
        Self { me, clock, groups, peers, admission, bugs }
    }

    /// This node's wall clock, in milliseconds since the Unix epoch.
    pub(super) fn wall_ms(&self) -> u64 {
        u64::try_from(self.clock.wall() / 1_000_000).unwrap_or(0)
    }

    /// This node's members, the catalogue's first.
    pub(crate) fn groups(&self) -> &[Arc<RaftGroup>] {
        &self.groups
    }

    /// This node's member of a group that there is.
    pub(super) fn member(&self, group: GroupId) -> &RaftGroup {
        &self.groups[group as usize]
    }

    /// The groups of all partitions.
    pub(super) fn partitions(&self) -> RangeInclusive<GroupId> {
        1..=u32::try_from(self.groups.len().saturating_sub(1)).unwrap_or(u32::MAX)
    }

    /// The group of a place in the hash space: the partitions are equal parts of it, in order.
    pub(super) fn group_of(&self, hash: u64) -> GroupId {
        let place = (u128::from(hash) * u128::from(*self.partitions().end())) >> 64;
        1 + u32::try_from(place).unwrap_or(0)
    }

    /// Puts things together that are of one partition, by their places in the hash space.
    pub(super) fn split<T>(&self, things: Vec<(u64, T)>) -> Split<T> {
        let mut split = Split::new();
        for (place, (hash, thing)) in things.into_iter().enumerate() {
            let (places, of_group): &mut (Vec<usize>, Vec<T>) = split.entry(self.group_of(hash)).or_default();
            places.push(place);
            of_group.push(thing);
        }
        split
    }

    /// Has an operation done by the leader of a group, wherever that is.
    pub(super) async fn route(&self, group: GroupId, operation: Operation) -> Result<Outcome, BackendError> {
        let clock = &self.clock;
        let deadline = clock.now() + PATIENCE;
        let mut hint = None;
        let mut why = String::from("no node leads its partition");
        loop {
            let target = hint.take().or_else(|| self.member(group).status().leader);
            let refusal = match target {
                Some(node) => match self.ask(node, group, &operation, deadline).await {
                    Ok(outcome) => return Ok(outcome),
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
            if hint.is_none() {
                clock.sleep(PAUSE).await;
            }
        }
    }

    /// Gives an operation to one node.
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
        let Some(links) = self.peers.get(&node) else {
            return Err(Refusal::Unavailable(format!(
                "node {node} leads and is not among this node's peers"
            )));
        };
        let within_ms = u32::try_from(within.as_millis()).unwrap_or(u32::MAX);
        let request = encode(&Request::Forward { group, within_ms, operation: operation.clone() });
        let request = request.map_err(|error| Refusal::Unavailable(error.to_string()))?;
        match links.main.call(request, within).await {
            Err(error @ CallError::NotSent { .. }) => Err(Refusal::Unavailable(error.to_string())),
            Err(error @ CallError::Lost { .. }) => Err(Refusal::Unknown(error.to_string())),
            Ok(body) => match postcard::from_bytes(&body) {
                Ok(Answer::Forwarded(outcome)) => outcome,
                Ok(other) => Err(Refusal::Unknown(format!("an answer that does not fit: {other:?}"))),
                Err(error) => Err(Refusal::Unknown(format!("an answer that cannot be read: {error}"))),
            },
        }
    }

    /// Does an operation on this node's member of a group, as its leader, if there is capacity for it.
    pub(super) async fn serve(
        &self,
        group: GroupId,
        operation: Operation,
        within: Duration,
    ) -> Result<Outcome, Refusal> {
        let Some(member) = self.groups.get(group as usize) else {
            return Err(Refusal::Unavailable(format!("this node has no group {group}")));
        };
        let (Some(admission), Some(bill)) = (&self.admission, Bill::of(&operation)) else {
            return self.carry_out(member, operation, within).await;
        };
        let tables = member.state().tables();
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

    /// Reads from this node's own replica, whatever it has, at half the price.
    pub(super) fn read_here(&self, group: GroupId, read: &Operation) -> Result<Outcome, BackendError> {
        let member = self.member(group);
        let found = || read_from(member, read).map_err(|error| unreadable(&error));
        let (Some(admission), Some(bill)) = (&self.admission, Bill::of(read)) else { return found() };
        let tables = member.state().tables();
        if let Some(throttled) = admission.lacks(group, &tables, &bill) {
            return Err(throttled.into());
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
        let clock = self.clock.as_ref();
        match operation {
            Operation::Propose(command) => propose(member, clock, command, within).await,
            read => tokio::select! {
                biased;
                outcome = read_strongly(member, &read) => outcome,
                () = clock.sleep(within) => Err(Refusal::Unavailable(String::from("no quorum answered in time"))),
            },
        }
    }
}

async fn propose(
    member: &RaftGroup,
    clock: &dyn Clock,
    command: Command,
    within: Duration,
) -> Result<Outcome, Refusal> {
    tokio::select! {
        biased;
        reply = member.propose(command) => match reply {
            Ok(reply) => Ok(Outcome::Applied(reply)),
            Err(ProposeError::NotLeader(not_leader)) => Err(Refusal::NotLeader { hint: not_leader.hint }),
            Err(ProposeError::Unknown(reason)) => Err(Refusal::Unknown(reason)),
        },
        () = clock.sleep(within) => Err(Refusal::Unknown(String::from("it was not committed in time"))),
    }
}

/// Reads between a barrier and its confirmation.
async fn read_strongly(member: &RaftGroup, read: &Operation) -> Result<Outcome, Refusal> {
    if let Err(not_leader) = member.read_barrier().await {
        return Err(Refusal::NotLeader { hint: not_leader.hint });
    }
    let found = read_from(member, read);
    let found = found.map_err(|error| Refusal::Unavailable(error.to_string()))?;
    if member.confirm().await { Ok(found) } else { Err(Refusal::NotLeader { hint: None }) }
}

/// Reads from a member's state as it is.
fn read_from(member: &RaftGroup, read: &Operation) -> io::Result<Outcome> {
    match read {
        Operation::Get { table, key } => {
            member.item(*table, key).map(|found| found.map_or_else(no_such_table, Outcome::Item))
        }
        Operation::Range(range) => {
            let found = member.state().page(range);
            found.map(|found| found.map_or_else(no_such_table, |(items, more)| Outcome::Page(items, more)))
        }
        Operation::Tables => Ok(Outcome::Tables(member.state().tables())),
        Operation::Shard(table, read) => {
            member.state().shard(*table, read).map(|found| found.map_or_else(no_such_table, Outcome::Shard))
        }
        Operation::Look(look) => {
            member.state().look(look).map(|found| found.map_or_else(no_such_table, Outcome::Seen))
        }
        Operation::Propose(_) => Err(io::Error::other("a command is not a read")),
    }
}

/// The error for an outcome that does not belong to its operation, or is a refusal. A write may have happened.
pub(super) fn odd(outcome: &Outcome) -> BackendError {
    if let Outcome::Throttled(throttled) = outcome {
        return throttled.clone().into();
    }
    BackendError::Unknown(format!("a node gave an answer that does not belong to the question: {outcome:?}"))
}

/// The error for a read that this node's own state refused.
pub(super) fn unreadable(error: &io::Error) -> BackendError {
    BackendError::Unavailable(error.to_string())
}

fn no_such_table(_: NoSuchTable) -> Outcome {
    Outcome::NoSuchTable
}
