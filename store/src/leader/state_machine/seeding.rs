//! Makes a replica of a split's child from this node's replica of the sealed parent.
//!
//! Every replica derives the same state, so it serves as the child's first snapshot. It stands at the index of the seal, which
//! keeps row versions and sequence numbers above the parent's, and in term 0, as nobody has voted in the child yet. A replica
//! that cannot be seeded starts empty, and gets a snapshot from the leader.

use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use super::index_entries::marks_of;
use super::load::median;
use super::seal::{Seal, hashed_tables};
use super::state::{POSITION, Position};
use crate::bugs::{Bug, Bugs};
use crate::compile_time::collect_tree::CollectTree;
use crate::engine::{
    Direction, Engine, GroupRead, GroupRows, KeyRange, Seeded, Seeder, TableId as EngineTable,
};
use crate::leader::protocol::control::Phase;
use crate::leader::protocol::derived::{Derived, Feed, Shard, Tally};
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::row_format::{
    Row, TOKENS, TOKENS_BY_END, decode, encode, entries_of, hash_of, sequence_number, side_tables,
};
use crate::leader::protocol::table::Entries;
use crate::leader::protocol::types::{NodeId, StoredMembership};
use crate::leader::protocol::wire::{GroupId, partition_name};
use crate::world::World;

/// How long the map may be ahead of the local parent before the child is left for later.
const WAIT: Duration = Duration::from_millis(200);

/// Into how many slices a range is cut to find its median.
const SLICES: usize = 1024;

/// Seeds a group, if it is a child that this node has nothing of. Says whether its replica may start.
///
/// It may not while the local parent has yet to apply the seal: if every replica started empty, none could lead.
pub(crate) async fn prepare(
    world: &World,
    engine: &Engine,
    map: &PartitionMap,
    (me, group): (NodeId, GroupId),
    bugs: Bugs,
) -> io::Result<bool> {
    let Some(child) = map.partitions.get(&group) else { return Ok(true) };
    let is_new = engine.read(group).applied().is_none() && engine.log(group).vote().is_none();
    let Some(parent) = child.parent.filter(|_| is_new && child.replicas.voters.contains(&me)) else {
        return Ok(true);
    };
    let follows_parent = map.replicas(parent).is_some_and(|replicas| replicas.voters.contains(&me));
    let deadline = world.clock.now() + WAIT;
    loop {
        let rows = engine.read(parent);
        match (Phase::of(&rows)?, Seal::of(&rows)?) {
            (Phase::Sealed, Some(Seal { position, .. })) => {
                let tables = position.tables.values().flat_map(hashed_tables);
                let tallies = tables.map(|table| (table, Tally::default())).collect_tree();
                engine
                    .seed_group(group, rows, Inheritance { range: child.range, position, tallies, bugs })
                    .await?;
                tracing::info!("{}: seeded from {}", partition_name(group), partition_name(parent));
                return Ok(true);
            }
            (phase, _) if phase.is_sealed() || !follows_parent => return Ok(true),
            _ if world.clock.now() >= deadline => return Ok(false),
            _ => world.clock.sleep(WAIT / 50).await,
        }
    }
}

/// What a child takes from its parent.
struct Inheritance {
    range: (u64, u64),
    /// The parent's, as of the seal.
    position: Position,
    /// What has been taken of each table and index.
    tallies: BTreeMap<EngineTable, Tally>,
    bugs: Bugs,
}

impl Seeder for Inheritance {
    fn keeps(&mut self, table: EngineTable, key: &[u8], value: &[u8]) -> io::Result<bool> {
        let is_in_range = (self.range.0..=self.range.1).contains(&hash_of(key));
        match self.tallies.get_mut(&table) {
            Some(tally) if is_in_range => {
                let (_, item): Row = decode(value)?;
                tally.change(None, Some(&item));
                Ok(true)
            }
            None if self.position.tables.keys().any(|id| side_tables(*id).contains(&table)) => {
                Ok(is_in_range)
            }
            // A token does not say which items its request had, so both children get all of them.
            _ => Ok([TOKENS, TOKENS_BY_END].contains(&table) && !self.bugs.has(Bug::SplitForgetsTokens)),
        }
    }

    fn finish(self, parent: &GroupRead) -> io::Result<Seeded> {
        let Self { mut position, tallies, .. } = self;
        let mut applied = position.applied.ok_or_else(|| io::Error::other("the seal has no log position"))?;
        (applied.leader_id.term, applied.leader_id.node_id) = (0, 0);
        position.applied = Some(applied);
        position.membership = StoredMembership::new(Some(applied), position.membership.membership().clone());
        let (first, mut metas) = (sequence_number(applied.index + 1, 0), Vec::new());
        let tally = |table| tallies.get(&table).copied().unwrap_or_default();
        for entry in Arc::make_mut(&mut position.tables).values_mut() {
            let (extras, fed) = (&entry.schema.extras, Feed { through: first - 1, is_filled: true });
            for index in &extras.global {
                metas.extend(parent.metas(&marks_of(index.id))?);
            }
            entry.derived = Arc::new(Derived {
                tallies: extras.indexes().map(|index| (index.id, tally(entries_of(index.id)))).collect_tree(),
                feeds: entry.cursors().iter().map(|cursor| (cursor.id, fed)).collect_tree(),
                shards: extras
                    .stream()
                    .iter()
                    .map(|stream| (stream.id, Shard { first, last: None }))
                    .collect_tree(),
                trimmed: 0,
            });
            let Tally { items, bytes } = tally(entry.id);
            (entry.items, entry.bytes) = (items, bytes);
        }
        metas.push((POSITION.to_owned(), encode(&position)?));
        Ok(Seeded { metas, applied: (applied.index, encode(&applied)?) })
    }
}

/// The [`median`] of a partition's items and index entries, by size. It reads them all.
pub(crate) fn median_of_bytes(
    rows: &GroupRead,
    tables: &Entries,
    (first, last): (u64, u64),
) -> io::Result<Option<u64>> {
    let width = (last - first) / SLICES as u64 + 1;
    // The lowest hash in each slice, and the slice's size.
    let mut slices = vec![(u64::MAX, 0); SLICES];
    for table in tables.values().flat_map(hashed_tables) {
        rows.scan(table, KeyRange::ALL, Direction::Forward, &mut |key, value| {
            let hash = hash_of(key).clamp(first, last);
            let (lowest, size) = &mut slices[((hash - first) / width) as usize];
            (*lowest, *size) = (hash.min(*lowest), *size + value.len() as u64);
            ControlFlow::Continue(())
        })?;
    }
    slices.retain(|(_, size)| *size > 0);
    Ok(median(slices))
}
