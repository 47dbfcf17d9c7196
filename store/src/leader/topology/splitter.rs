//! Splits partitions.
//!
//! ```text
//! map:  Active ─► Splitting ──────────────► Closed, two children ────────────────────► gone
//! log:                      Drain ─► Seal                          Release ─► Prune
//! ```
//!
//! The partition's leader takes each step from what the map and its log say, so a new leader carries on. The map never goes
//! back. A drain that takes too long is undone in the log only, and tried again later; a deposed leader therefore cannot seal a
//! partition that has begun to move. [`crate::leader::state_machine::seal`] applies the steps, and [`crate::leader::state_machine::seeding`] makes the children.
//!
//! A large partition splits at its median by bytes, and a busy one at the median of its recent requests. Items with one
//! partition key stay together. A partition does not split by itself unless each side would get a fifth of the size or load,
//! so a single hot key causes no split. Nor does it split during a backfill.
//!
//! From the seal until the children serve, requests wait, and fail without effect if that takes too long. The parent deletes
//! its items once both children serve. It leaves the map when it has sent all index updates and its stream records have
//! expired. Pagination cursors and idempotency tokens stay valid.
//!
//! To follow a split, read this module, `state_machine/seal.rs`, `state_machine/seeding.rs`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;

use crate::api::backend::BackendError;
use crate::leader::admission::share;
use crate::leader::options::SplitOptions;
use crate::leader::protocol::command::Command;
use crate::leader::protocol::control::{Control, Phase, SplitStep};
use crate::leader::protocol::derived::FINISHED;
use crate::leader::protocol::group::Role;
use crate::leader::protocol::map::{Partition, PartitionMap, PartitionState};
use crate::leader::protocol::operation::Operation;
use crate::leader::protocol::table::{Entries, Table};
use crate::leader::protocol::wire::{GroupId, partition_name};
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::{Router, unavailable, unreadable};
use crate::leader::state_machine::changelog::RETENTION;
use crate::leader::state_machine::seal::{Seal, is_backfilling};
use crate::leader::state_machine::seeding::median_of_bytes;
use crate::leader::tables::Tables;
use crate::leader::transactions::resolution;
use crate::world::{Mono, World};

/// How often a partition's size and load are checked.
const POLL: Duration = Duration::from_secs(1);
/// The same while it is splitting, when requests may be waiting.
const URGENT: Duration = Duration::from_millis(20);
/// How long a drain waits for transactions before it aborts them.
const GRACE: Duration = Duration::from_millis(150);
/// How long a drain may take. Requests wait for longer, so giving up fails none.
const DRAIN: Duration = Duration::from_millis(600);
/// How much later than the one before it each voter of a new partition calls an election.
const STAGGER: Duration = Duration::from_millis(100);

/// How long a bulk load waits for splits.
const PRESPLIT: Duration = Duration::from_secs(10);

/// Splits the partitions that this node leads.
pub(crate) struct Splitter {
    world: World,
    router: Arc<Router>,
    tables: Arc<Tables>,
    options: SplitOptions,
    /// The requests that each local replica has seen in the last [`POLL`].
    loads: Mutex<BTreeMap<GroupId, u64>>,
}

/// What is remembered of one partition between checks. Losing it only delays a split.
struct Watch {
    /// When the current window began, and the request count then.
    window: (Mono, u64),
    /// The same for [`Splitter::loads`].
    poll: (Mono, u64),
    /// The size at which it last could not be divided.
    indivisible: u64,
    /// The split point that a trigger chose.
    at: Option<u64>,
}

impl Splitter {
    pub(crate) fn new(
        world: &World,
        router: Arc<Router>,
        tables: Arc<Tables>,
        options: &SplitOptions,
    ) -> Self {
        Self { world: world.clone(), router, tables, options: *options, loads: Mutex::default() }
    }

    /// Starts a split of the named partition, or of the busiest one that this node has a replica of.
    pub(crate) async fn request(&self, partition: Option<&str>) -> Result<(), String> {
        let map = self.router.map();
        let group = match partition {
            Some(name) => {
                let found = map.partitions.keys().copied().find(|group| partition_name(*group) == name);
                found.ok_or_else(|| format!("there is no partition {name}"))?
            }
            None => {
                let loads = self.loads.lock().clone();
                let free = map.open().filter(|(_, partition)| obstacle(partition).is_none());
                let busiest = free.max_by_key(|(group, Partition { range, .. })| {
                    (loads.get(group).copied().unwrap_or(0), range.1 - range.0)
                });
                busiest.ok_or("every partition is moving or splitting; try again later")?.0
            }
        };
        self.begin(group).await.map_err(|error| match error {
            BackendError::Unavailable(why) => format!("cannot split {}: {why}", partition_name(group)),
            other => other.to_string(),
        })
    }

    /// Splits partitions ahead of a bulk load of so many bytes, while that is still cheap. It gives up after a while.
    pub(crate) async fn make_room(&self, bytes: u64) {
        let (Some(limit), deadline) = (self.options.size, self.world.clock.now() + PRESPLIT) else { return };
        loop {
            let map = self.router.map();
            let is_too_wide = |group: &GroupId| share(&map, *group) * bytes as f64 > limit as f64;
            let wide: Vec<_> = map.open().map(|(group, _)| group).filter(is_too_wide).collect();
            if wide.is_empty() || !self.has_room(&map) || self.world.clock.now() >= deadline {
                return;
            }
            for group in wide {
                if let Err(error) = self.begin(group).await {
                    tracing::debug!(group, %error, "a partition is not split ahead of a load");
                }
            }
            self.world.clock.sleep(URGENT).await;
        }
    }

    fn has_room(&self, map: &PartitionMap) -> bool {
        let count = |(_, part): (_, &Partition)| 1 + u32::from(part.state == PartitionState::Splitting);
        map.open().map(count).sum::<u32>() < self.options.max_partitions
    }

    /// Marks a partition as splitting, unless it is.
    async fn begin(&self, group: GroupId) -> Result<(), BackendError> {
        let mark = |map: &mut PartitionMap| {
            let is_full = !self.has_room(map);
            let why = match map.partitions.get_mut(&group) {
                Some(partition) if partition.state == PartitionState::Splitting => return Ok(()),
                Some(partition) => match obstacle(partition) {
                    Some(why) => why,
                    None if is_full => "the cluster has as many partitions as max-partitions allows",
                    None => {
                        partition.state = PartitionState::Splitting;
                        return Ok(());
                    }
                },
                None => "it has been split already",
            };
            Err(BackendError::Unavailable(why.to_owned()))
        };
        self.router.change_map(mark).await.map(drop)
    }

    /// Looks after one partition whenever this node leads it, for as long as it is polled.
    pub(crate) async fn watch(&self, member: &RaftGroup) {
        self.elect_first_leader(member).await;
        let (group, clock, heat) = (member.id(), &self.world.clock, member.state().heat());
        let (mut maps, start) = (self.router.watch_map(), (clock.now(), heat.requests()));
        let mut watch = Watch { window: start, poll: start, indivisible: 0, at: None };
        loop {
            let partition = maps.borrow_and_update().partitions.get(&group).cloned();
            let now = (clock.now(), heat.requests());
            if now.0 - watch.poll.0 >= POLL {
                self.loads.lock().insert(group, now.1 - watch.poll.1);
                watch.poll = now;
            }
            match &partition {
                Some(partition) if member.status().role == Role::Leader => {
                    if let Err(error) = self.advance(member, partition, &mut watch).await {
                        tracing::debug!(group, %error, "a split has to wait");
                    }
                }
                _ => watch.window = now,
            }
            let is_urgent = partition.is_some_and(|part| part.state == PartitionState::Splitting);
            tokio::select! {
                biased;
                _ = maps.changed() => {}
                () = clock.sleep(if is_urgent { URGENT } else { POLL }) => {}
            }
        }
    }

    /// Spares a new child the election timeout. Siblings begin with different leaders.
    async fn elect_first_leader(&self, member: &RaftGroup) {
        let (group, clock, map) = (member.id(), &self.world.clock, self.router.map());
        let Some(child) = map.partitions.get(&group).filter(|part| part.parent.is_some()) else { return };
        let voters = &child.replicas.voters;
        let mut turns = voters.iter().cycle().skip(group as usize).take(voters.len());
        let Some(turn) = turns.position(|node| *node == member.member()) else { return };
        clock.sleep(STAGGER * turn as u32).await;
        let deadline = clock.now() + POLL;
        while member.status().term == 0 && clock.now() < deadline {
            member.campaign().await;
            clock.sleep(URGENT).await;
        }
    }

    /// Takes the next step, as the leader.
    async fn advance(
        &self,
        member: &RaftGroup,
        partition: &Partition,
        watch: &mut Watch,
    ) -> Result<(), BackendError> {
        match (partition.state, member.state().position().phase) {
            (PartitionState::Closed, _) => self.retire(member).await,
            (PartitionState::Active, Phase::Open) => {
                watch.at = self.trigger(member, partition, watch).await?;
                if watch.at.is_some() { self.begin(member.id()).await } else { Ok(()) }
            }
            (_, Phase::Open | Phase::Draining) => {
                let at = match watch.at {
                    Some(at) => at,
                    None => *watch.at.insert(self.split_point(member, partition.range).await?),
                };
                self.seal(member, at).await
            }
            _ => self.publish(member).await,
        }
    }

    /// Where to split, if the partition is too large or too hot and a split would help.
    async fn trigger(
        &self,
        member: &RaftGroup,
        partition: &Partition,
        watch: &mut Watch,
    ) -> Result<Option<u64>, BackendError> {
        let (state, now) = (member.state(), self.world.clock.now());
        let (elapsed, mut is_hot) = (now - watch.window.0, false);
        if elapsed >= self.options.window {
            let requests = state.heat().requests();
            let rate = (requests - watch.window.1) as f64 / elapsed.as_secs_f64();
            is_hot = self.options.heat.is_some_and(|limit| rate > limit as f64);
            watch.window = (now, requests);
        }
        if obstacle(partition).is_some() || !self.has_room(&self.router.map()) {
            return Ok(None);
        }
        if is_hot && let Some(at) = state.heat().median(partition.range) {
            return Ok(Some(at));
        }
        let size: u64 = state.entries().values().map(size_of_table).sum();
        // Finding the median reads every row, so a failure is not repeated until the size has changed by a tenth.
        let has_changed = size.abs_diff(watch.indivisible) > watch.indivisible / 10;
        if self.options.size.is_none_or(|limit| size <= limit) || !has_changed {
            return Ok(None);
        }
        let at = self.median_of_bytes(member, partition.range).await?;
        if at.is_none() {
            watch.indivisible = size;
        }
        Ok(at)
    }

    /// Where to split when somebody else began it: by load, else by bytes, else in the middle.
    async fn split_point(&self, member: &RaftGroup, range: (u64, u64)) -> Result<u64, BackendError> {
        let at = match member.state().heat().median(range) {
            Some(at) => Some(at),
            None => self.median_of_bytes(member, range).await?,
        };
        Ok(at.unwrap_or(range.0 + (range.1 - range.0).div_ceil(2)))
    }

    async fn median_of_bytes(
        &self,
        member: &RaftGroup,
        range: (u64, u64),
    ) -> Result<Option<u64>, BackendError> {
        let (rows, tables) = (member.state().rows(), member.state().entries());
        let median = self.world.blocking(move || median_of_bytes(&rows, &tables, range)).await;
        median.ok_or_else(|| unavailable("the node is shutting down"))?.map_err(unreadable)
    }

    async fn log(&self, member: &RaftGroup, step: SplitStep) -> Result<bool, BackendError> {
        self.router.control(member.id(), Control::Split(step)).await
    }

    /// Drains and seals the partition, or lets it serve as before for a while.
    async fn seal(&self, member: &RaftGroup, at: u64) -> Result<(), BackendError> {
        let clock = &self.world.clock;
        // A sealed partition serves nothing until the catalogue has its children.
        if !is_backfilling(&member.state().position())
            && self.tables.all().await.is_ok()
            && let Some(Ok(())) = self.router.within(DRAIN, self.drain(member, at)).await
        {
            return self.publish(member).await;
        }
        if member.state().position().phase == Phase::Open || self.log(member, SplitStep::Resume).await? {
            clock.sleep(POLL).await;
        }
        Ok(())
    }

    /// Finishes the partition's transactions, and seals it.
    async fn drain(&self, member: &RaftGroup, at: u64) -> Result<(), BackendError> {
        let (router, group, clock) = (&*self.router, member.id(), &self.world.clock);
        let aborts_from = clock.now() + GRACE;
        self.log(member, SplitStep::Drain).await?;
        loop {
            let unfinished = member.state().unfinished().map_err(unreadable)?;
            if unfinished.is_empty() && self.log(member, SplitStep::Seal { at }).await? {
                return Ok(());
            }
            if clock.now() >= aborts_from {
                let held = unfinished.held.iter();
                try_join_all(held.map(|(id, home)| resolution::end(router, group, *id, *home))).await?;
            }
            if unfinished.committed.is_empty() {
                clock.sleep(URGENT / 4).await;
                continue;
            }
            let committed = unfinished.committed.iter();
            try_join_all(committed.map(|(id, guests)| resolution::settle(router, *id, guests, true))).await?;
            let settled = unfinished.committed.iter().map(|(id, _)| *id).collect();
            router.propose(group, Command::Forget(settled)).await?;
        }
    }

    /// Replaces a sealed partition by its children in the map.
    async fn publish(&self, member: &RaftGroup) -> Result<(), BackendError> {
        let group = member.id();
        let Some(Seal { at, .. }) = seal_of(member)? else { return Ok(()) };
        let close = |map: &mut PartitionMap| {
            let open = map.partitions.get_mut(&group).filter(|part| part.state != PartitionState::Closed);
            let Some(parent) = open else { return Ok(()) };
            parent.state = PartitionState::Closed;
            let (replicas, (first, last)) = (parent.replicas.clone(), parent.range);
            for range in [(first, at - 1), (at, last)] {
                let (replicas, state) = (replicas.clone(), PartitionState::Active);
                map.partitions
                    .insert(map.next_group, Partition { range, replicas, parent: Some(group), state });
                map.next_group += 1;
            }
            Ok(())
        };
        let map = self.router.change_map(close).await?;
        let children: Vec<_> = children(&map, group).map(partition_name).collect();
        tracing::info!("{}: split into {} at {at:#018x}", partition_name(group), children.join(" and "));
        Ok(())
    }

    /// Releases a closed partition's rows, and removes it from the map once nobody needs its records.
    async fn retire(&self, member: &RaftGroup) -> Result<(), BackendError> {
        let (group, map) = (member.id(), self.router.map());
        let Some(seal) = seal_of(member)? else { return Ok(()) };
        if member.state().position().phase != Phase::Released {
            // A child serves a strong read only after a majority has its state.
            let reads = children(&map, group).map(|child| self.router.route(child, Operation::Tables));
            join_all(reads).await.into_iter().try_for_each(|read| read.map(drop))?;
            // A replica that is slow to seed would otherwise need a snapshot.
            self.world.clock.sleep(POLL).await;
            while !self.log(member, SplitStep::Release).await? {}
        }
        self.prune(member).await?;
        let position = member.state().position();
        let has_expired = Duration::from_millis(position.age_ms - seal.position.age_ms) >= RETENTION;
        let is_needed = |entry: &Table| {
            entry.derived.feeds.values().any(|feed| feed.through != FINISHED)
                || (!entry.derived.shards.is_empty() && !has_expired)
        };
        if position.tables.values().any(is_needed) {
            return Ok(());
        }
        let remove = |map: &mut PartitionMap| {
            map.partitions.remove(&group);
            Ok(())
        };
        self.router.change_map(remove).await.map(drop)
    }

    /// Tells a closed partition of deleted tables, indexes and streams.
    async fn prune(&self, member: &RaftGroup) -> Result<(), BackendError> {
        let tables = member.state().entries();

        // The local copy may lack a table because it is behind, so it only says when to ask.
        if deletions(&tables, &self.tables.copy()).is_empty() {
            return Ok(());
        }
        for step in deletions(&tables, &*self.tables.all().await?) {
            self.log(member, step).await?;
        }
        Ok(())
    }
}

/// Why a partition cannot start a split.
fn obstacle(partition: &Partition) -> Option<&'static str> {
    match partition.state {
        PartitionState::Closed => Some("it has been split already"),
        PartitionState::Splitting => Some("it is splitting"),
        PartitionState::Active if partition.replicas.target.is_some() => {
            Some("it is moving; try again later")
        }
        PartitionState::Active => (partition.range.0 == partition.range.1).then_some("it has a single hash"),
    }
}

fn children(map: &PartitionMap, parent: GroupId) -> impl Iterator<Item = GroupId> + '_ {
    map.partitions.iter().filter(move |(_, part)| part.parent == Some(parent)).map(|(group, _)| *group)
}

fn seal_of(member: &RaftGroup) -> Result<Option<Seal>, BackendError> {
    Seal::of(&member.state().rows()).map_err(unreadable)
}

fn size_of_table(entry: &Table) -> u64 {
    entry.bytes + entry.derived.tallies.values().map(|tally| tally.bytes).sum::<u64>()
}

/// The steps that remove the feeds and shards which the catalogue no longer has.
fn deletions(tables: &Entries, catalogue: &Entries) -> Vec<SplitStep> {
    let step = |entry: &Table| {
        let mut keep = Vec::new();
        if let Some(current) = catalogue.get(&entry.id) {
            keep.extend(current.cursors().iter().map(|cursor| cursor.id));
            keep.extend(current.schema.extras.streams.iter().map(|stream| stream.id));
        }
        let mut own = entry.derived.feeds.keys().chain(entry.derived.shards.keys());
        own.any(|id| !keep.contains(id)).then_some(SplitStep::Prune { table: entry.id, keep })
    };
    tables.values().filter_map(step).collect()
}
