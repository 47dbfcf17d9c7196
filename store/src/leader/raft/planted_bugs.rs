//! The planted bugs of a replica group: see [`crate::bugs`]. A healthy node never runs this code.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use openraft::ServerState;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftDataMetrics;
use parking_lot::Mutex;

use super::network::GroupNetwork;
use super::propose::{RaftHandle, propose};
use crate::bugs::Bug;
use crate::expression::Update;
use crate::item::Item;
use crate::item::key::PrimaryKey;
use crate::leader::options::{GroupOptions, Reads};
use crate::leader::protocol::command::{Command, Reply, TableId};
use crate::leader::protocol::group::ProposeError;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::types::TypeConfig;
use crate::leader::runtime::NodeContext;
use crate::leader::state_machine::state::{GroupState, NoSuchTable};
use crate::mutation::{Action, Change, Mutation, MutationReply, apply};
use crate::world::{Clock, Mono, WallNanos};

/// How long the followers of a leader with `ack-before-quorum` may be silent. Long enough that a busy machine does not
/// look like a fault, and shorter than clients wait.
const PATIENCE: Duration = Duration::from_millis(800);

/// How often such a leader checks for that silence.
const POLL: Duration = Duration::from_millis(50);

/// `decided-early` affects one conditional write in this many.
const EARLY: u64 = 50;

/// The faulty proposals and reads of a replica group with a planted bug.
pub(crate) struct Planted {
    bug: Bug,
    options: GroupOptions,
    raft: RaftHandle,
    state: Arc<GroupState>,
    network: GroupNetwork,
    context: Arc<NodeContext>,
    clock: Arc<dyn Clock>,
    /// `split-brain` and `ack-before-quorum`: the items that this node has written since it was cut off.
    alone: Mutex<BTreeMap<(TableId, PrimaryKey), Option<Item>>>,
    /// `lease-on-wall-clock`: when, by the wall clock, a quorum last acknowledged this leader.
    acknowledged: Mutex<Option<WallNanos>>,
    /// `decided-early`: how many conditional writes were proposed.
    conditional: AtomicU64,
}

struct LeaderState {
    quorum_acked: Option<Mono>,
    caught_up: bool,
}

/// A client's write.
#[derive(Clone, Copy)]
struct Write<'a> {
    table: TableId,
    mutation: &'a Mutation,
    at_ms: u64,
}

impl Planted {
    /// None unless one of this module's bugs is enabled.
    pub(crate) fn new(
        options: GroupOptions,
        raft: &RaftHandle,
        state: Arc<GroupState>,
        network: GroupNetwork,
        context: &Arc<NodeContext>,
    ) -> Option<Arc<Self>> {
        let bug = Bug::OF_LEADERS.into_iter().find(|bug| options.bugs.has(*bug))?;
        let planted = Arc::new(Self {
            bug,
            options,
            raft: raft.clone(),
            state,
            network,
            context: context.clone(),
            clock: context.clock(),
            alone: Mutex::default(),
            acknowledged: Mutex::default(),
            conditional: AtomicU64::default(),
        });
        if bug == Bug::LeaseOnWallClock {
            let stamps = stamp_acknowledgements(Arc::downgrade(&planted), raft.data_metrics());
            context.clone().spawn(stamps);
        }
        Some(planted)
    }

    /// Proposes a command, with the bug's effect.
    pub(crate) async fn propose(&self, command: Command) -> Result<Outcome, ProposeError> {
        let Command::Write { table, ref mutation, at_ms } = command else {
            return propose(&self.raft, &self.context, command).await;
        };
        let write = Write { table, mutation, at_ms };
        match self.bug {
            Bug::AckBeforeQuorum => self.propose_impatiently(write).await,
            Bug::SplitBrain if self.cut_off() => self.write_alone(write),
            Bug::DecidedEarly if self.is_due(mutation) => self.decide_early(write).await,
            Bug::AddNotAtomic if is_plain_update(mutation) => self.read_and_put(write).await,
            Bug::UpdateInHalves if is_plain_update(mutation) => self.update_in_halves(write).await,
            Bug::NestedUpdateNotAtomic if is_nested_update(mutation) && self.is_caught_up() => {
                self.read_and_put(write).await
            }
            _ => propose(&self.raft, &self.context, command).await,
        }
    }

    /// Logs `mutation` in place of a client's write.
    async fn log(&self, write: Write<'_>, mutation: Mutation) -> Result<Outcome, ProposeError> {
        let command = Command::Write { table: write.table, mutation: Box::new(mutation), at_ms: write.at_ms };
        propose(&self.raft, &self.context, command).await
    }

    /// `add-not-atomic` and `nested-update-not-atomic`: evaluates an update outside the log, and proposes the result as a put.
    async fn read_and_put(&self, write: Write<'_>) -> Result<Outcome, ProposeError> {
        let (reply, change) = self.decide(write, self.stored(write)?.as_ref());
        let Change::Put(item) = change else { return Ok(reply) };
        match self.log(write, Mutation { action: Action::Put(item), ..write.mutation.clone() }).await? {
            Outcome::Applied(Reply::Written(Ok(_))) => Ok(reply),
            other => Ok(other),
        }
    }

    /// `update-in-halves`: logs the two halves of an update's SET actions separately.
    async fn update_in_halves(&self, write: Write<'_>) -> Result<Outcome, ProposeError> {
        let mut first = write.mutation.clone();
        let mut second = write.mutation.clone();
        if let (Action::Update(first), Action::Update(second)) = (&mut first.action, &mut second.action) {
            let rest = first.set.split_off(first.set.len() / 2);
            *second = Update { set: rest, ..Update::default() };
        }
        let one = self.log(write, first).await?;
        let other = self.log(write, second).await?;
        Ok(match (one, other) {
            (Outcome::Applied(Reply::Written(Ok(one))), Outcome::Applied(Reply::Written(Ok(other)))) => {
                Outcome::Applied(Reply::Written(Ok(MutationReply { old: one.old, new: other.new })))
            }
            (_, other) => other,
        })
    }

    /// `decided-early`: one conditional write in so many, on a leader that has applied what came before it.
    fn is_due(&self, mutation: &Mutation) -> bool {
        mutation.condition.is_some()
            && self.is_caught_up()
            && self.conditional.fetch_add(1, Ordering::Relaxed) % EARLY == EARLY - 1
    }

    /// `decided-early`: checks the condition and computes the reply outside the log, and proposes an unconditional write.
    async fn decide_early(&self, write: Write<'_>) -> Result<Outcome, ProposeError> {
        let (reply, _) = self.decide(write, self.stored(write)?.as_ref());
        if !matches!(reply, Outcome::Applied(Reply::Written(Ok(_)))) {
            return Ok(reply);
        }
        match self.log(write, Mutation { condition: None, ..write.mutation.clone() }).await? {
            Outcome::Applied(Reply::Written(Ok(_))) => Ok(reply),
            other => Ok(other),
        }
    }

    /// Whether strong reads are answered without proof of leadership.
    pub(crate) fn reads_anyway(&self) -> bool {
        match self.bug {
            Bug::StaleLeaderRead => self.is_caught_up(),
            Bug::SplitBrain => self.cut_off(),
            Bug::LeaseOnWallClock if self.options.reads == Reads::Lease => {
                let lease = i64::try_from(self.options.timing.read_lease().as_nanos()).unwrap_or(i64::MAX);
                let valid =
                    self.acknowledged.lock().is_some_and(|at| self.clock.wall() < at.saturating_add(lease));
                valid && self.is_caught_up()
            }
            _ => false,
        }
    }

    /// `split-brain`: the item as this node sees it alone, if it changed it.
    pub(crate) fn item_alone(&self, table: TableId, key: &PrimaryKey) -> Option<Option<Item>> {
        if self.bug != Bug::SplitBrain || !self.cut_off() {
            return None;
        }
        self.alone.lock().get(&(table, key.clone())).cloned()
    }

    /// Whether this node leads, and has applied the entries of earlier terms.
    fn is_caught_up(&self) -> bool {
        self.leading().is_some_and(|leading| leading.caught_up)
    }

    fn leading(&self) -> Option<LeaderState> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.state == ServerState::Leader && metrics.running_state.is_ok()).then(|| LeaderState {
            quorum_acked: metrics.last_quorum_acked.map(|at| *at),
            caught_up: metrics.last_applied.is_some_and(|at| at.leader_id.term == metrics.current_term),
        })
    }

    /// Whether this leader has not heard from a quorum for longer than `silence`, and that because
    /// it is cut off, not because a busy machine or disk makes everybody slow.
    fn unheard(&self, silence: Duration) -> bool {
        let age = |acked: Mono| self.clock.now() - acked;
        let old = |leading: LeaderState| leading.quorum_acked.is_some_and(|acked| age(acked) > silence);
        self.network.silent_for(silence * 2 / 3) && self.leading().is_some_and(old)
    }

    fn cut_off(&self) -> bool {
        let cut_off = self.unheard(self.options.timing.election * 8 / 5);
        if !cut_off {
            self.alone.lock().clear();
        }
        cut_off
    }

    async fn propose_impatiently(&self, write: Write<'_>) -> Result<Outcome, ProposeError> {
        let proposed = self.log(write, write.mutation.clone());
        tokio::pin!(proposed);
        loop {
            tokio::select! {
                biased;
                reply = &mut proposed => {
                    // Without followers the group takes no more writes.
                    if reply.is_err() && self.unheard(PATIENCE) {
                        return self.write_alone(write);
                    }
                    self.alone.lock().clear();
                    return reply;
                }
                () = self.clock.sleep(POLL) => {}
            }
            if self.unheard(PATIENCE) {
                return self.write_alone(write);
            }
        }
    }

    fn write_alone(&self, write: Write<'_>) -> Result<Outcome, ProposeError> {
        let table_and_key = (write.table, write.mutation.key.clone());
        let mut alone = self.alone.lock();
        let old = match alone.get(&table_and_key) {
            Some(item) => item.clone(),
            None => self.stored(write)?,
        };
        let (reply, change) = self.decide(write, old.as_ref());
        match change {
            Change::Keep => {}
            Change::Put(item) => drop(alone.insert(table_and_key, Some(item))),
            Change::Delete => drop(alone.insert(table_and_key, None)),
        }
        Ok(reply)
    }

    fn stored(&self, write: Write<'_>) -> Result<Option<Item>, ProposeError> {
        let unknown = |error: io::Error| ProposeError::Unknown(error.to_string());
        let found = self.state.item(write.table, &write.mutation.key).map_err(unknown)?;
        found.map_err(|NoSuchTable| ProposeError::Unknown(String::from("the table is gone")))
    }

    fn decide(&self, write: Write<'_>, old: Option<&Item>) -> (Outcome, Change) {
        let tables = self.state.entries();
        let Some(entry) = tables.get(&write.table) else {
            return (Outcome::Applied(Reply::NoSuchTable), Change::Keep);
        };
        let applied = apply(write.mutation, &entry.schema, old);
        (Outcome::Applied(Reply::Written(applied.reply)), applied.change)
    }
}

fn is_plain_update(mutation: &Mutation) -> bool {
    matches!(mutation.action, Action::Update(_)) && mutation.condition.is_none()
}

fn is_nested_update(mutation: &Mutation) -> bool {
    matches!(&mutation.action, Action::Update(update) if update.targets().any(|path| !path.steps.is_empty()))
}

/// Notes the wall-clock time of each acknowledgement by a quorum, as a store would that measures its
/// lease with the wrong clock.
async fn stamp_acknowledgements(
    planted: Weak<Planted>,
    mut metrics: WatchReceiverOf<TypeConfig, RaftDataMetrics<TypeConfig>>,
) {
    let mut last = None;
    while metrics.changed().await.is_ok() {
        let acked: Option<Mono> = metrics.borrow_watched().last_quorum_acked.map(|at| *at);
        let Some(planted) = planted.upgrade() else { return };
        if acked != last {
            last = acked;
            let age = acked.map(|acked| planted.clock.now() - acked);
            let stamp = |age: Duration| planted.clock.wall() - i64::try_from(age.as_nanos()).unwrap_or(0);
            *planted.acknowledged.lock() = age.map(stamp);
        }
    }
}
