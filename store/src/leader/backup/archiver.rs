//! Writes tables to the archive.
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

use super::consistent_cut::{Cutter, Gap, size_of};
use crate::api::backend::BackendError;
use crate::item::archiving::{Archiving, Snapshot};
use crate::item::definition::TableDefinition;
use crate::item::size::item_size;
use crate::item::{TableSchema, cursor};
use crate::leader::background::jobs::{POLL, supervise};
use crate::leader::backup::archive::manifest::{
    DAY_MS, Header, Items, Kind, Manifest, Segment, beginning_of, part_name, segment_name,
};
use crate::leader::backup::archive::{Archive, ArchiveError};
use crate::leader::protocol::row_format::{Row, decode};
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::CATALOGUE;
use crate::leader::route::partitions::rows;
use crate::leader::route::{Router, unavailable, unreadable};
use crate::leader::tables::Tables;
use crate::world::{Seldom, World};

/// The bytes of items in one file of a snapshot, and the least log that causes a new snapshot.
const PART_BYTES: u64 = 4 << 20;

/// How often a table without writes gets a segment, which shows that its series is alive.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(3600);

/// How soon a job that failed runs again. It may read a long backlog each time.
const RETRY: Duration = Duration::from_millis(400);

/// How often series that belong to no table are checked for expiry.
const SWEEP: Duration = Duration::from_secs(60);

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
    pub(super) interval: Duration,
    rng: Mutex<ChaCha8Rng>,
}

impl Archiver {
    pub(crate) fn new(
        world: &World,
        router: Arc<Router>,
        tables: Arc<Tables>,
        archive: Archive,
        interval: Duration,
    ) -> Self {
        let rng = Mutex::new(world.rng.stream("archive"));
        Self { router, tables, archive, interval, rng }
    }

    /// With the time, since a seed may repeat itself.
    fn random(&self) -> u64 {
        self.rng.lock().next_u64() ^ self.router.clock.wall().cast_unsigned()
    }

    /// Begins a series, and has `add` name it in the table. Returns both.
    pub(crate) async fn begin(
        &self,
        entry: &Table,
        (kind, lost_since_ms): (Kind, Option<u64>),
        add: impl Fn(&mut Archiving, String) -> Result<(), BackendError> + Send + Sync,
    ) -> Result<(Table, String), BackendError> {
        let now = self.router.wall_ms();
        // The order of names decides which table of a name is the newest, so it must not depend on clocks.
        let last = self.archive.series().await?.last().and_then(|last| beginning_of(last));
        let series = format!("{:014}-{:08x}", now.max(last.map_or(0, |last| last + 1)), self.random() as u32);
        let manifest = Manifest {
            series: series.clone(),
            revision: 0,
            kind,
            schema: archived(entry),
            table_id: entry.id,
            table_created_ms: entry.created_ms(),
            created_ms: now,
            next: 0,
            latest_ms: 0,
            ends_ms: 0,
            gap: (0, 0),
            cut: <_>::default(),
            snapshots: Vec::new(),
            log_bytes: 0,
            marks: <_>::default(),
            lost_since_ms,
            is_final: false,
        };
        if self.archive.commit(manifest, None).await?.is_none() {
            return Err(unavailable("the archive has this series already"));
        }
        match self.change(entry, |archiving| add(archiving, series.clone())).await {
            Ok(entry) => Ok((entry, series)),
            Err(error @ BackendError::Unknown(_)) => Err(error),
            Err(error) => self.archive.remove(&series).await.map_err(BackendError::from).and(Err(error)),
        }
    }

    pub(crate) async fn change<E: From<BackendError>>(
        &self,
        entry: &Table,
        change: impl Fn(&mut Archiving) -> Result<(), E> + Send + Sync,
    ) -> Result<Table, E> {
        self.tables.amend(entry, &|table: &mut TableDefinition| change(&mut table.settings.archiving)).await
    }

    /// The manifest of one of a table's series.
    pub(crate) async fn manifest(&self, entry: &Table, series: &str) -> Result<Manifest, ArchiveError> {
        // A table outlives its deletion if the data directories are put back from a copy. The series is then no longer its own.
        let is_own = |manifest: &Manifest| !manifest.is_final || entry.is_closing();
        let manifest = self.archive.manifest(series).await?.filter(is_own);
        manifest.ok_or_else(|| ArchiveError::Missing(format!("{series}.manifest")))
    }

    pub(crate) fn cutter(&self, entry: &Table, series: &str) -> Cutter<'_> {
        Cutter { router: &self.router, table: entry.id, cursor: cursor::of_series(series) }
    }

    /// Archives the changes up to now, and returns the manifest. Without changes, it writes a segment only if the last one
    /// has reached `max_age`.
    pub(crate) async fn cut(
        &self,
        entry: &Table,
        series: &str,
        max_age: Duration,
    ) -> Result<Manifest, BackendError> {
        loop {
            if let Some(manifest) = self.append(entry, self.manifest(entry, series).await?, max_age).await? {
                return Ok(manifest);
            }
        }
    }

    /// One attempt at a [`cut`](Self::cut). None if another node changed the manifest first.
    async fn append(
        &self,
        entry: &Table,
        mut manifest: Manifest,
        max_age: Duration,
    ) -> Result<Option<Manifest>, BackendError> {
        if manifest.is_final {
            return Ok(Some(manifest));
        }
        self.tables.spread(entry).await?;
        let (cutter, covers_ms) = (self.cutter(entry, &manifest.series), self.router.wall_ms());
        let increment = if manifest.next == 0 {
            cutter.skip(Gap::Beginning).await?
        } else if self.has_latest_files(&manifest).await? {
            cutter.advance(&manifest).await?
        } else {
            self.forget_missing_snapshots(&mut manifest).await?;
            cutter.skip(Gap::MissingFiles).await?
        };
        let header = Header { covers_ms, ends_ms: self.router.wall_ms(), is_gap: increment.gap.is_some() };
        let (kind, schema) = match &entry.settings().archiving.continuous {
            Some((series, days)) if *series == manifest.series => {
                (Kind::Continuous { days: *days }, archived(entry))
            }
            _ => (manifest.kind.clone(), manifest.schema.clone()),
        };
        let has_changed = (&kind, &schema, &increment.cut, &increment.marks)
            != (&manifest.kind, &manifest.schema, &manifest.cut, &manifest.marks);
        let archived_ms = manifest.latest_ms;
        if has_changed || header.is_gap || Duration::from_millis(covers_ms.abs_diff(archived_ms)) >= max_age {
            if header.is_gap {
                manifest.gap = (manifest.next, header.ends_ms);
            }
            manifest.log_bytes += increment.changes.iter().map(size_of).sum::<u64>();
            (manifest.latest_ms, manifest.ends_ms, manifest.next) =
                (covers_ms, header.ends_ms, manifest.next + 1);
            (manifest.kind, manifest.schema, manifest.cut, manifest.marks) =
                (kind, schema, increment.cut, increment.marks);
            let segment = Segment { header, changes: increment.changes };
            let Some(committed) = self.archive.commit(manifest, Some(segment)).await? else {
                return Ok(None);
            };
            manifest = committed;
        }
        if let Some(why) = increment.gap.filter(|gap| *gap != Gap::Beginning) {
            tracing::warn!(
                "the series {} of table {} has a gap from {archived_ms} to {}, and gets a new snapshot: {why}",
                manifest.series,
                entry.schema.name,
                header.ends_ms
            );
        }
        match cutter.release(increment.notes).await {
            // After a gap, only the notes show that the logs continue the archive. So its snapshot waits for them.
            Err(error) if manifest.lacks_snapshot() => return Err(error),
            Err(error) => tracing::debug!(%error, "archived records stay in the change log for now"),
            Ok(()) => {}
        }
        Ok(Some(manifest))
    }

    /// A cheap probe of the last segment and the last snapshot.
    async fn has_latest_files(&self, manifest: &Manifest) -> Result<bool, ArchiveError> {
        let snapshot = manifest.snapshots.last().filter(|_| !manifest.lacks_snapshot());
        let part = snapshot.map(|snapshot| part_name(&manifest.series, snapshot, 0));
        for name in part.into_iter().chain([segment_name(&manifest.series, manifest.next - 1)]) {
            if !self.archive.has(name).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn forget_missing_snapshots(&self, manifest: &mut Manifest) -> Result<(), ArchiveError> {
        for snapshot in std::mem::take(&mut manifest.snapshots) {
            if self.archive.has(part_name(&manifest.series, &snapshot, 0)).await? {
                manifest.snapshots.push(snapshot);
            } else if manifest.snapshots.is_empty() {
                manifest.lost_since_ms.get_or_insert(snapshot.since_ms);
            }
        }
        Ok(())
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
        let trouble = &Seldom::default();
        let step = |(table, series)| async move {
            let Some(entry) = self.tables.copy().get(&table).cloned() else { return Ok(()) };
            if let Err(error) = self.step(&entry, series).await {
                if trouble.is_due() {
                    tracing::warn!("table {} cannot be archived for now: {error}", entry.schema.name);
                }
                self.router.clock.sleep(RETRY).await;
            }
            Ok(())
        };
        join(supervise(&self.router, find, step), sweep).await;
    }

    async fn step(&self, entry: &Table, series: String) -> Result<(), BackendError> {
        let continuous = entry.settings().archiving.continuous.clone().filter(|(known, _)| *known == series);
        let manifest = match (self.manifest(entry, &series).await, continuous) {
            (Err(error @ ArchiveError::Io(..)), _) => return Err(error.into()),
            (Ok(manifest), _) if manifest.is_final => return Ok(()),
            (Ok(manifest), _) if manifest.snapshots.is_empty() => manifest,
            (Ok(manifest), Some(_)) => manifest,
            (Err(lost), Some((_, days))) => return self.replace(entry, (&series, days), &lost).await,
            // The backup is complete, or can never be.
            (outcome, None) => {
                if let Err(lost) = outcome {
                    tracing::warn!("a backup of table {} is abandoned: {lost}", entry.schema.name);
                }
                let finish = |archiving: &mut Archiving| {
                    archiving.backups.remove(&series);
                    Ok(())
                };
                return self.change(entry, finish).await.map(drop);
            }
        };
        let Some(manifest) = self.append(entry, manifest, HEARTBEAT).await? else { return Ok(()) };
        let is_outgrown = manifest.snapshots.last().is_some_and(|last| {
            manifest.log_bytes > last.bytes.max(PART_BYTES)
                || manifest.ends_ms.saturating_sub(last.since_ms) > DAY_MS
        });
        if manifest.lacks_snapshot() || is_outgrown {
            return self.snapshot(entry, &manifest).await;
        }
        self.trim(manifest).await?;
        self.router.clock.sleep(self.interval.saturating_sub(POLL)).await;
        Ok(())
    }

    /// Gives a table a new continuous series. It has a new name, since the lost one may come back.
    async fn replace(
        &self,
        entry: &Table,
        (lost, days): (&str, u32),
        why: &ArchiveError,
    ) -> Result<(), BackendError> {
        // This node's catalogue may be behind a request that has just disabled or closed the series.
        if self.tables.current(entry).await?.is_none_or(|current| current.version != entry.version) {
            return Ok(());
        }
        let swap = |archiving: &mut Archiving, series| match &mut archiving.continuous {
            Some((known, _)) if known == lost => {
                *known = series;
                Ok(())
            }
            _ => Err(unavailable("the setting has changed")),
        };
        let begun = self.begin(entry, (Kind::Continuous { days }, beginning_of(lost)), swap).await;
        begun.map_err(|error| unavailable(&error.to_string()))?;
        tracing::warn!(
            "point-in-time recovery of table {} has a gap until now, and gets a new snapshot: {why}",
            entry.schema.name
        );
        Ok(())
    }

    async fn snapshot(&self, entry: &Table, manifest: &Manifest) -> Result<(), BackendError> {
        let (before, since_ms) =
            if manifest.lacks_snapshot() { manifest.gap } else { (manifest.next - 1, manifest.ends_ms) };
        let (series, nonce) = (&manifest.series, self.random());
        let mut snapshot =
            Snapshot { first: before + 1, ready: 0, since_ms, nonce, files: 0, items: 0, bytes: 0 };
        let scanned = self.scan(entry, series, &mut snapshot).await;
        // If the commit fails, the manifest may refer to the files all the same.
        if scanned.is_ok() && self.add_snapshot(series, &snapshot).await? {
            let (table, items) = (&entry.schema.name, snapshot.items);
            tracing::info!("archived a snapshot of table {table} with {items} items");
            return Ok(());
        }
        self.archive.remove_data(series, move |name| name.contains(&format!("{nonce:016x}"))).await?;
        scanned
    }

    /// False if the series no longer needs it.
    async fn add_snapshot(&self, series: &str, new: &Snapshot) -> Result<bool, ArchiveError> {
        loop {
            let Some(mut manifest) = self.archive.manifest(series).await? else { return Ok(false) };
            if manifest.is_final
                || manifest.gap.0 >= new.first
                || manifest.snapshots.last().is_some_and(|last| last.first >= new.first)
            {
                return Ok(false);
            }
            manifest.snapshots.push(new.clone());
            if self.archive.commit(Manifest { log_bytes: 0, ..manifest }, None).await?.is_some() {
                return Ok(true);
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
                self.cut(entry, series, HEARTBEAT).await?;
                last_cut = self.router.clock.now();
            }
        }
        snapshot.ready = self.cut(entry, series, Duration::ZERO).await?.next - 1;
        Ok(())
    }
}

/// What a restore gets of a table's definition.
fn archived(entry: &Table) -> TableSchema {
    entry.definition().for_copy().into_stored()
}
