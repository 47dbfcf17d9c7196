//! Sends a partition's writes to the other regions of its global tables.
//!
//! The partition's leader reads the change log through one cursor per region, a page at a time, so a backlog stays on disk. A
//! new cursor first gets the items and tombstones that are there, and is filled once it also has the writes made meanwhile.
//! Progress is noted in the partition's log now and then; the next leader resumes there, and what it sends twice changes
//! nothing.

use std::collections::BTreeMap;
use std::io;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::regions::{RegionRequest, Regions, Target};
use crate::api::backend::BackendError;
use crate::bugs::Bug;
use crate::engine::GroupRows;
use crate::item::cursor;
use crate::item::global::{GlobalTable, Mode};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::derived::{FINISHED, Feed};
use crate::leader::protocol::global_items::register::Register;
use crate::leader::protocol::global_items::update::Update;
use crate::leader::protocol::global_items::versions::Versions;
use crate::leader::protocol::group::Role;
use crate::leader::protocol::row_format::{item, sequence_number, versions_of};
use crate::leader::protocol::table::Table;
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::partitions::note;
use crate::leader::route::{Router, unavailable, unreadable};
use crate::leader::state_machine::changelog;
use crate::leader::state_machine::query::page;
use crate::world::Mono;

/// How long a leader waits without news before it checks for new cursors.
const IDLE: Duration = Duration::from_millis(100);

/// How often progress is noted.
const NOTES: Duration = Duration::from_millis(500);

/// Replicates the partitions that this node leads.
pub(crate) struct Replicator {
    pub(crate) router: Arc<Router>,
    pub(crate) regions: Arc<Regions>,
}

/// How far one table has been sent to one region.
struct Progress {
    feed: Feed,
    /// During the backfill: whether it has reached the tombstones, and the last key sent.
    backfill: (bool, Option<Vec<u8>>),
    /// The end of the log when the backfill read its last page.
    backfill_end: Option<u64>,
    noted: (Feed, Mono),
}

impl Replicator {
    /// Replicates a partition whenever this node leads it, for as long as it is polled. No region waits for another.
    pub(crate) async fn run(&self, member: &RaftGroup) {
        let regions: Vec<_> = self.regions.others().map(|region| self.feed(member, region)).collect();
        join_all(regions).await;
    }

    async fn feed(&self, member: &RaftGroup, region: &str) {
        let (mut cursors, mut log) =
            (BTreeMap::<(TableId, u64), Progress>::new(), member.state().watch_log());
        let mut takes_over = false;
        loop {
            log.mark_unchanged();
            let (tables, status) = (member.state().entries(), member.status());
            let mut wanted = BTreeMap::new();
            for entry in tables.values() {
                if let Some(global) = entry.global()
                    && let Some(id) = cursor::of_region(global, region)
                    && let Some(feed) = entry.derived.feeds.get(&id).filter(|feed| feed.through != FINISHED)
                {
                    wanted.insert((entry.id, id), (entry, global, *feed));
                }
            }
            if status.role != Role::Leader {
                takes_over = !wanted.is_empty();
                cursors.clear();
                self.router.clock.sleep(IDLE).await;
                continue;
            }
            cursors.retain(|id, _| wanted.contains_key(id));
            let skips = std::mem::take(&mut takes_over) && self.router.bugs.has(Bug::ReplicationCursorSkips);
            let (mut has_more, mut has_failed) = (false, false);
            for (id, (entry, global, mut feed)) in wanted {
                if skips {
                    feed.through = sequence_number(status.last_log.unwrap_or(0) + 1, 0);
                }
                let noted = (feed, self.router.clock.now());
                let begin = Progress { feed, backfill: (false, None), backfill_end: None, noted };
                let progress = cursors.entry(id).or_insert(begin);
                match self.step(member, entry, (global, region, id.1), progress).await {
                    Ok(is_busy) => has_more |= is_busy,
                    Err(error) => {
                        tracing::debug!(group = member.id(), region, %error, "replication waits");
                        has_failed = true;
                    }
                }
            }
            if has_failed {
                self.router.clock.sleep(IDLE / 2).await;
            } else if !has_more {
                self.router.within(IDLE, log.changed()).await;
            }
        }
    }

    /// Sends one page, and says whether there may be another.
    async fn step(
        &self,
        member: &RaftGroup,
        entry: &Table,
        (global, region, cursor): (&GlobalTable, &str, u64),
        progress: &mut Progress,
    ) -> Result<bool, BackendError> {
        // Before the records are read, so that none can follow them.
        let is_sealed = member.state().position().phase.is_sealed();
        let (mut feed, mut backfill, mut has_more) = (progress.feed, progress.backfill.clone(), true);
        let mut backfill_end = progress.backfill_end;
        let updates = if feed.is_filled || backfill_end.is_some() {
            let records = changelog::exported(&member.state().rows(), entry.id, feed.through);
            let records = records.map_err(unreadable)?;
            has_more = !records.is_empty();
            feed.through =
                records.last().map_or(if is_sealed { FINISHED } else { feed.through }, |(at, _)| *at);
            feed.is_filled |= !has_more || Some(feed.through) >= backfill_end;
            let updates = records.into_iter().map(|(_, both)| both);
            updates
                .filter_map(|(record, trailer)| Some((trailer.key, trailer.update?.with_item(record.new))))
                .collect()
        } else if global.mode == Mode::Strong && entry.held > 0 {
            // Its changes would have no version.
            return Err(unavailable("a transaction from before the table was global has not ended"));
        } else {
            let rows = member.state().rows();
            let page = next_backfill(&rows, entry.id, &global.mode, &mut backfill);
            let (updates, is_last) = page.map_err(unreadable)?;
            let applied = member.state().position().applied.map_or(0, |id| id.index);
            backfill_end = is_last.then(|| sequence_number(applied + 1, 0));
            updates
        };
        if !updates.is_empty() {
            let request = RegionRequest::Replicate(Target::new(&entry.schema.name, global, region), updates);
            if !self.regions.call::<bool>(region, &request).await? {
                return Err(unavailable("the region cannot take some of the writes yet"));
            }
        }
        (progress.feed, progress.backfill, progress.backfill_end) = (feed, backfill, backfill_end);
        let (noted, at) = progress.noted;
        if noted != feed && (noted.is_filled != feed.is_filled || self.router.clock.now() - at >= NOTES) {
            note(&self.router, member.id(), entry.id, cursor, feed).await?;
            progress.noted = (feed, self.router.clock.now());
        }
        Ok(has_more)
    }
}

type Updates = Vec<(Vec<u8>, Update)>;

/// The next page of a backfill, and whether it is the last.
fn next_backfill(
    rows: &impl GroupRows,
    table: TableId,
    mode: &Mode,
    (at_tombstones, after): &mut (bool, Option<Vec<u8>>),
) -> io::Result<(Updates, bool)> {
    let range = (after.take().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
    let (found, is_full) = page(rows, if *at_tombstones { versions_of(table) } else { table }, &range)?;
    let mut updates = Vec::new();
    for (key, _) in &found {
        let current = item(rows, table, key)?;
        match mode {
            _ if *at_tombstones && current.is_some() => {}
            Mode::Strong => {
                updates.push((key.clone(), Update::Strong(Register::load(rows, table, key)?.decided)));
            }
            Mode::Eventual(_) => {
                let Versions(versions) = Versions::load(rows, table, key, current.as_ref())?;
                updates.extend(versions.into_iter().map(|version| (key.clone(), Update::Eventual(version))));
            }
        }
    }
    let is_last = !is_full && *at_tombstones;
    *after = found.last().filter(|_| is_full).map(|(key, _)| key.clone());
    *at_tombstones |= !is_full;
    Ok((updates, is_last))
}
