//! Writes tables to the archive, and enforces retention.
//!
//! A series begins with a cut. A scan of the table follows, during writes, and then another cut: the changes between the two
//! repair whatever the scan saw. That completes a backup. A continuous series goes on with a cut per interval, and with a new
//! snapshot whenever its log outgrows the last one. The catalogue's leader does this, but any node may add a cut.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use parking_lot::Mutex;
use rand::Rng as _;
use rand::rngs::ChaCha8Rng;

use super::consistent_cut::{Cutter, size_of};
use crate::api::BackendError;
use crate::api::backend::StoreError;
use crate::item::archiving::{Archiving, Snapshot};
use crate::item::definition::TableDefinition;
use crate::item::size::item_size;
use crate::item::{TableSchema, cursor};
use crate::leader::background::jobs::{POLL, supervise};
use crate::leader::backup::archive::manifest::{DAY_MS, Header, Items, Kind, Manifest, Segment, part_name};
use crate::leader::backup::archive::{Archive, ArchiveError};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::row_format::{Row, decode};
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::CATALOGUE;
use crate::leader::route::partitions::rows;
use crate::leader::route::{Router, unavailable, unreadable};
use crate::leader::tables::Tables;
use crate::world::World;

/// How often the log is archived, unless `archive-interval` says otherwise.
const INTERVAL: Duration = Duration::from_secs(5);

/// The bytes of items in one file of a snapshot, and the least log that causes a new snapshot.
const PART_BYTES: u64 = 4 << 20;

/// How often a table without writes gets a segment, which shows that its series is alive.
const HEARTBEAT_MS: u64 = 3600 * 1000;

/// How often series that belong to no table are checked for expiry.
const SWEEP: Duration = Duration::from_secs(60);

impl From<ArchiveError> for StoreError {
    fn from(error: ArchiveError) -> Self {
        Self::Backend(error.into())
    }
}

impl From<ArchiveError> for BackendError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Io(..) => Self::Unavailable(error.to_string()),
            ArchiveError::Missing(_) | ArchiveError::Damaged(..) => Self::Validation(error.to_string()),
        }
    }
}

/// One node's writer of the archive.
pub(crate) struct Archiver {
    pub(crate) router: Arc<Router>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) archive: Archive,
    interval: Duration,
    rng: Mutex<ChaCha8Rng>,
}

impl Archiver {
    pub(crate) fn new(
        world: &World,
        router: Arc<Router>,
        tables: Arc<Tables>,
        archive: Archive,
        interval: Option<Duration>,
    ) -> Self {
        let (interval, rng) = (interval.unwrap_or(INTERVAL), Mutex::new(world.rng.stream("archive")));
        Self { router, tables, archive, interval, rng }
    }

    /// With the time, since a seed may repeat itself.
    fn random(&self) -> u64 {
        self.rng.lock().next_u64() ^ self.router.clock.wall().cast_unsigned()
    }

    /// Stores the manifest of a new series. Its table must name it next.
    pub(crate) async fn begin(
        &self,
        entry: &Table,
        kind: Kind,
        series: Option<String>,
    ) -> Result<Manifest, BackendError> {
        let now = self.router.wall_ms();
        let manifest = Manifest {
            series: series.unwrap_or_else(|| format!("{now:014}-{:08x}", self.random() as u32)),
            revision: 0,
            kind,
            schema: archived(entry),
            table_id: entry.id,
            table_created_ms: u64::try_from(entry.created_ns / 1_000_000).unwrap_or(0),
            created_ms: now,
            next: 0,
            latest_ms: 0,
            ends_ms: 0,
            gap: (0, 0),
            cut: <_>::default(),
            snapshots: Vec::new(),
            log_bytes: 0,
        };
        self.archive
            .commit(manifest, None)
            .await?
            .ok_or_else(|| unavailable("the archive has this series already"))
    }

    pub(crate) async fn change<E: From<BackendError>>(
        &self,
        entry: &Table,
        change: impl Fn(&mut Archiving) -> Result<(), E> + Send + Sync,
    ) -> Result<Table, E> {
        self.tables.amend(entry, &|table: &mut TableDefinition| change(&mut table.settings.archiving)).await
    }

    async fn manifest(&self, series: &str) -> Result<Manifest, BackendError> {
        self.archive
            .manifest(series)
            .await?
            .ok_or_else(|| ArchiveError::Missing(format!("{series}.manifest")).into())
    }

    /// Archives the changes up to now, unless the series `is_enough` as it is. Returns its manifest.
    pub(crate) async fn cut(
        &self,
        entry: &Table,
        series: &str,
        is_enough: impl Fn(&Manifest) -> bool + Send,
    ) -> Result<Manifest, BackendError> {
        loop {
            let manifest = self.manifest(series).await?;
            if is_enough(&manifest) {
                return Ok(manifest);
            }
            if let Some(manifest) = self.append(entry, manifest, true).await? {
                return Ok(manifest);
            }
        }
    }

    /// Adds a segment, an empty one only if it `is_forced`. None if another node changed the manifest first.
    async fn append(
        &self,
        entry: &Table,
        mut manifest: Manifest,
        is_forced: bool,
    ) -> Result<Option<Manifest>, BackendError> {
        self.tables.spread(entry).await?;
        let cursor = cursor::of_series(&manifest.series);
        let cutter = Cutter { router: &self.router, table: entry.id, cursor };
        let covers_ms = self.router.wall_ms();
        let increment = cutter.advance((manifest.next > 0).then_some(&manifest.cut)).await?;
        let header = Header { covers_ms, ends_ms: self.router.wall_ms(), is_gap: increment.is_gap };
        let mut schema = manifest.schema.clone();
        if let Some((_, days)) =
            entry.settings().archiving.continuous.clone().filter(|(series, _)| *series == manifest.series)
        {
            (manifest.kind, schema) = (Kind::Continuous { days }, archived(entry));
        }
        let is_due =
            is_forced || covers_ms.abs_diff(manifest.latest_ms) >= HEARTBEAT_MS || schema != manifest.schema;
        if is_due || header.is_gap || increment.cut != manifest.cut {
            if header.is_gap {
                manifest.gap = (manifest.next, header.ends_ms);
            }
            manifest.log_bytes += increment.changes.iter().map(size_of).sum::<u64>();
            (manifest.latest_ms, manifest.ends_ms, manifest.next) =
                (covers_ms, header.ends_ms, manifest.next + 1);
            (manifest.cut, manifest.schema) = (increment.cut, schema);
            let segment = Segment { header, changes: increment.changes };
            let Some(committed) = self.archive.commit(manifest, Some(segment)).await? else {
                return Ok(None);
            };
            manifest = committed;
        }
        cutter.release(increment.notes).await;
        Ok(Some(manifest))
    }

    /// Runs for as long as it is polled.
    pub(crate) async fn run(&self) {
        let find = || {
            let of_table = |entry: &Table| {
                Vec::from_iter(entry.settings().archiving.series().map(|series| (entry.id, series.clone())))
            };
            self.tables.copy().values().filter(|entry| entry.serves()).flat_map(of_table).collect()
        };
        let sweep = async {
            loop {
                self.router.clock.sleep(SWEEP).await;
                if self.router.leads(CATALOGUE)
                    && let Err(error) = self.sweep().await
                {
                    tracing::info!("expired backups stay for now: {error}");
                }
            }
        };
        join(supervise(&self.router, find, |(table, series)| self.step(table, series)), sweep).await;
    }

    async fn step(&self, table: TableId, series: String) -> Result<(), BackendError> {
        let Some(entry) = self.tables.copy().get(&table).cloned() else { return Ok(()) };
        let continuous = entry.settings().archiving.continuous.clone().filter(|(known, _)| *known == series);
        let manifest = match (self.archive.manifest(&series).await?, continuous) {
            (Some(manifest), _) if manifest.snapshots.is_empty() => manifest,
            (Some(manifest), Some(_)) => manifest,
            (None, Some((_, days))) => {
                // This node's catalogue may be behind a request that has just disabled it.
                if self.tables.looked_up(&entry.schema.name).await?.version == entry.version {
                    tracing::warn!(
                        "the archive has lost the series {series}; point-in-time recovery begins anew"
                    );
                    self.begin(&entry, Kind::Continuous { days }, Some(series)).await?;
                }
                return Ok(());
            }
            // The backup is complete, or has been deleted.
            (_, None) => {
                let finish = |archiving: &mut Archiving| {
                    archiving.backups.remove(&series);
                    Ok(())
                };
                return self.change(&entry, finish).await.map(drop);
            }
        };
        let Some(manifest) = self.append(&entry, manifest, false).await? else { return Ok(()) };
        let is_outgrown = manifest.snapshots.last().is_some_and(|last| {
            manifest.log_bytes > last.bytes.max(PART_BYTES)
                || manifest.ends_ms.saturating_sub(last.since_ms) > DAY_MS
        });
        if manifest.lacks_snapshot() || is_outgrown {
            return self.snapshot(&entry, &manifest).await;
        }
        self.trim(manifest).await?;
        self.router.clock.sleep(self.interval.saturating_sub(POLL)).await;
        Ok(())
    }

    async fn snapshot(&self, entry: &Table, manifest: &Manifest) -> Result<(), BackendError> {
        let (before, since_ms) =
            if manifest.lacks_snapshot() { manifest.gap } else { (manifest.next - 1, manifest.ends_ms) };
        let (series, nonce) = (&manifest.series, self.random());
        let mut snapshot =
            Snapshot { first: before + 1, ready: 0, since_ms, nonce, files: 0, items: 0, bytes: 0 };
        if let Err(error) = self.scan(entry, series, &mut snapshot).await {
            self.archive.remove_data(series, move |name| name.contains(&format!("{nonce:016x}"))).await?;
            return Err(error);
        }
        snapshot.ready = self.cut(entry, series, |_| false).await?.next - 1;
        loop {
            let mut manifest = self.manifest(series).await?;
            if manifest.gap.0 >= snapshot.first
                || manifest.snapshots.last().is_some_and(|last| last.first >= snapshot.first)
            {
                return Ok(());
            }
            manifest.snapshots.push(snapshot.clone());
            if self.archive.commit(Manifest { log_bytes: 0, ..manifest }, None).await?.is_some() {
                tracing::info!(
                    "archived a snapshot of table {} with {} items",
                    entry.schema.name,
                    snapshot.items
                );
                return Ok(());
            }
        }
    }

    async fn scan(&self, entry: &Table, series: &str, snapshot: &mut Snapshot) -> Result<(), BackendError> {
        let (mut next, mut part, mut written, mut last_cut) =
            (Some(Vec::new()), Items::new(), 0, self.router.clock.now());
        while let Some(from) = next {
            let found;
            (found, next) =
                rows(&self.router, (entry.id, entry.id), &(Bound::Included(from), Bound::Unbounded)).await?;
            for (key, row) in found {
                let (_, item): Row = decode(&row).map_err(unreadable)?;
                (snapshot.items, snapshot.bytes) =
                    (snapshot.items + 1, snapshot.bytes + item_size(&item) as u64);
                part.push((key, item));
            }
            if snapshot.bytes - written >= PART_BYTES || next.is_none() {
                self.archive
                    .write(part_name(series, snapshot, snapshot.files), std::mem::take(&mut part))
                    .await?;
                (snapshot.files, written) = (snapshot.files + 1, snapshot.bytes);
            }
            // A long scan must not hold up the log.
            if self.router.clock.now() - last_cut >= self.interval {
                self.cut(entry, series, |_| false).await?;
                last_cut = self.router.clock.now();
            }
        }
        Ok(())
    }

    /// Whether a table of this cluster writes to a series, and whether one is being restored from it.
    pub(crate) async fn users_of(&self, series: &str) -> Result<(bool, bool), BackendError> {
        let tables = self.tables.all().await?;
        let all = || tables.values().map(Table::settings);
        let reads = all()
            .filter_map(|settings| settings.restoring.as_ref())
            .any(|restoring| restoring.selection.series == series);
        Ok((all().any(|settings| settings.archiving.series().any(|known| known == series)), reads))
    }

    /// Deletes the snapshots and segments that no time within the retention needs.
    async fn trim(&self, mut manifest: Manifest) -> Result<(), BackendError> {
        let earliest = manifest.earliest_ms(self.router.wall_ms());
        let expired = manifest.snapshots.iter().skip(1).take_while(|next| next.since_ms <= earliest).count();
        if expired == 0 || self.users_of(&manifest.series).await?.1 {
            return Ok(());
        }
        manifest.snapshots.drain(..expired);
        let kept = format!("{:010}", manifest.snapshots[0].first);
        if let Some(manifest) = self.archive.commit(manifest, None).await? {
            self.archive.remove_data(&manifest.series, move |name| *name < *kept).await?;
        }
        Ok(())
    }

    /// Deletes the continuous series of deleted tables after their retention, and abandoned backups after a day.
    async fn sweep(&self) -> Result<(), BackendError> {
        for manifest in self.archive.manifests().await?.0 {
            let days = match manifest.kind {
                _ if manifest.snapshots.is_empty() => 1,
                Kind::Continuous { days } => u64::from(days),
                Kind::Backup { .. } => continue,
            };
            let has_expired =
                manifest.latest_ms.max(manifest.created_ms) + days * DAY_MS < self.router.wall_ms();
            if has_expired && self.users_of(&manifest.series).await? == (false, false) {
                self.archive.remove(&manifest.series).await?;
            }
        }
        Ok(())
    }
}

/// What a restore gets of a table's definition.
fn archived(entry: &Table) -> TableSchema {
    entry.definition().for_copy().into_stored()
}
