//! Deletes what the archive no longer needs.

use super::archive::RestoreLock;
use super::archive::manifest::{DAY_MS, Kind, Manifest};
use super::archiver::Archiver;
use crate::api::backend::BackendError;
use crate::leader::protocol::table::Table;

impl Archiver {
    /// Whether a table of this cluster writes to a series.
    pub(super) async fn is_written(&self, series: &str) -> Result<bool, BackendError> {
        let tables = self.tables.all().await?;
        Ok(tables.values().any(|table| table.settings().archiving.series().any(|known| known == series)))
    }

    /// Keeps restores from a series from starting, so that its files can be deleted. None if one has started.
    pub(super) async fn exclude_restores(&self, series: &str) -> Result<Option<RestoreLock>, BackendError> {
        let lock = self.archive.lock_restores(series).await?;

        let tables = self.tables.all().await?;
        let mut restores = tables.values().filter_map(|table| table.settings().restoring.as_ref());
        let is_read = restores.any(|restoring| restoring.selection.series == series);
        Ok((!is_read).then_some(lock))
    }

    async fn remove_if_unused(&self, series: &str) -> Result<(), BackendError> {
        if !self.is_written(series).await?
            && let Some(lock) = self.exclude_restores(series).await?
        {
            lock.archive.remove(series).await?;
        }
        Ok(())
    }

    /// Deletes the snapshots and segments that no time within the retention needs.
    pub(super) async fn trim(&self, mut manifest: Manifest) -> Result<(), BackendError> {
        let earliest = manifest.earliest_ms(self.router.wall_ms());
        let expired = manifest.snapshots.iter().skip(1).take_while(|next| next.since_ms <= earliest).count();
        if expired == 0 {
            return Ok(());
        }

        let Some(lock) = self.exclude_restores(&manifest.series).await? else { return Ok(()) };
        if self.archive.is_pinned(&manifest.series).await? {
            return Ok(());
        }

        manifest.snapshots.drain(..expired);
        let kept = format!("{:010}", manifest.snapshots[0].first);
        if let Some(manifest) = lock.archive.commit(manifest, None).await? {
            self.archive.remove_data(&manifest.series, move |name| *name < *kept).await?;
        }
        Ok(())
    }

    /// Deletes the continuous series of deleted tables after their retention, and abandoned backups after a day.
    pub(super) async fn sweep(&self) -> Result<(), BackendError> {
        for manifest in self.archive.manifests().await?.0 {
            let days = match manifest.kind {
                _ if manifest.snapshots.is_empty() => 1,
                Kind::Continuous { days } => u64::from(days),
                Kind::Backup { .. } => continue,
            };
            let has_expired =
                manifest.latest_ms.max(manifest.created_ms) + days * DAY_MS < self.router.wall_ms();
            if has_expired {
                self.remove_if_unused(&manifest.series).await?;
            }
        }
        Ok(self.archive.sweep_pins(self.router.wall_ms()).await?)
    }

    /// Deletes a table's continuous series, and those that it replaced.
    pub(super) async fn remove_recovery(
        &self,
        entry: &Table,
        series: &str,
        lock: RestoreLock,
    ) -> Result<(), BackendError> {
        lock.archive.remove(series).await?;
        let (readable, unreadable) = self.archive.manifests().await?;
        for earlier in readable.into_iter().chain(unreadable.into_iter().filter_map(|series| series.origin)) {
            if (earlier.table_id, earlier.table_created_ms) == (entry.id, entry.created_ms())
                && earlier.is_recovery_of(&entry.schema.name)
                && !earlier.is_final
                && earlier.series.as_str() < series
            {
                self.remove_if_unused(&earlier.series).await?;
            }
        }
        Ok(())
    }
}
