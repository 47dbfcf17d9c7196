//! Keeps a series' data for the restores that read it.
//!
//! A cluster rejects a deletion while its catalogue has a restore. But it sees neither another cluster's restore, nor one whose
//! table is not committed yet. So every restore also leaves a pin in the archive. A deleted series loses its manifest at once,
//! and its data with its last pin.

use std::path::{Path, PathBuf};

use super::manifest::{DAY_MS, is_series};
use super::{Archive, ArchiveError, DELETED, exists, failed, list, manifest_path, remove};
use crate::world::{Disk, OpenMode, is_read_only};

/// An older pin belongs to a restore that never began, or whose node stopped before it could remove the pin.
const LIFETIME_MS: u64 = 7 * DAY_MS;

/// One restore's claim on a series.
pub(crate) struct Pin {
    pub(crate) series: String,
    /// When the restored table was created.
    pub(crate) created_ns: i64,
}

impl Pin {
    fn path(&self) -> PathBuf {
        PathBuf::from(format!("{}.{}.pin", self.series, self.created_ns))
    }

    fn parse(name: &str) -> Option<Self> {
        let (series, created_ns) = name.strip_suffix(".pin")?.split_once('.')?;
        let created_ns = created_ns.parse().ok()?;
        is_series(series).then(|| Self { series: series.to_owned(), created_ns })
    }

    fn has_expired(&self, now_ms: u64) -> bool {
        u64::try_from(self.created_ns / 1_000_000).unwrap_or(0) + LIFETIME_MS < now_ms
    }
}

fn pins(disk: &dyn Disk) -> Result<Vec<Pin>, ArchiveError> {
    Ok(list(disk, Path::new(""))?.iter().filter_map(|name| Pin::parse(name)).collect())
}

impl Archive {
    /// Call it under the series' [`RestoreLock`](super::RestoreLock).
    pub(crate) async fn pin(&self, pin: &Pin) -> Result<(), ArchiveError> {
        let path = pin.path();
        self.blocking(move |disk| match disk.open(&path, OpenMode::Create) {
            Err(error) if is_read_only(&error) => Ok(()),
            created => created.and_then(|_| disk.sync_dir(Path::new(""))).map_err(failed(&path)),
        })
        .await
    }

    /// A pin that cannot be removed only keeps files until it expires.
    pub(crate) async fn unpin(&self, pin: &Pin) {
        let path = pin.path();
        let removed = self.blocking(move |disk| remove(disk, &path)).await;
        let purged = self.purge_if_deleted(&pin.series).await;

        if let Err(error) = removed.and(purged) {
            tracing::debug!("the files of a restore stay for now: {error}");
        }
    }

    pub(crate) async fn is_pinned(&self, series: &str) -> Result<bool, ArchiveError> {
        Ok(self.blocking(pins).await?.iter().any(|pin| pin.series == series))
    }

    /// Removes expired pins, and finishes the deletions that no pin holds back.
    pub(crate) async fn sweep_pins(&self, now_ms: u64) -> Result<(), ArchiveError> {
        for pin in self.blocking(pins).await? {
            if pin.has_expired(now_ms) {
                self.unpin(&pin).await;
            }
        }

        for name in self.blocking(|disk| list(disk, Path::new(""))).await? {
            if let Some((series, DELETED)) = name.split_once('.')
                && is_series(series)
            {
                self.purge_if_deleted(series).await?;
            }
        }
        Ok(())
    }

    async fn purge_if_deleted(&self, series: &str) -> Result<(), ArchiveError> {
        let manifest = manifest_path(series);
        let tombstone = manifest.with_extension(DELETED);

        // The manifest may have been put back from a copy.
        let is_deleted =
            self.blocking(move |disk| Ok(exists(disk, &tombstone)? && !exists(disk, &manifest)?));
        if is_deleted.await? { self.purge(series).await } else { Ok(()) }
    }

    /// Removes the data of a deleted series, unless it is pinned.
    pub(super) async fn purge(&self, series: &str) -> Result<(), ArchiveError> {
        if self.is_pinned(series).await? {
            return Ok(());
        }

        self.remove_data(series, |_| true).await?;
        let tombstone = manifest_path(series).with_extension(DELETED);
        self.blocking(move |disk| remove(disk, &tombstone)).await
    }
}
