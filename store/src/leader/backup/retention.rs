//! Deletes what the archive no longer needs.

use super::archive::manifest::{DAY_MS, Kind, Manifest};
use super::archiver::Archiver;
use crate::api::BackendError;
use crate::leader::protocol::table::Table;

impl Archiver {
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
    pub(super) async fn trim(&self, mut manifest: Manifest) -> Result<(), BackendError> {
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
    pub(super) async fn sweep(&self) -> Result<(), BackendError> {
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

    /// Deletes a table's continuous series, and those that it replaced.
    pub(super) async fn remove_recovery(&self, entry: &Table, series: &str) -> Result<(), BackendError> {
        self.archive.remove(series).await?;
        let (readable, unreadable) = self.archive.manifests().await?;
        for earlier in readable.into_iter().chain(unreadable.into_iter().filter_map(|series| series.origin)) {
            if (earlier.table_id, earlier.table_created_ms) == (entry.id, entry.created_ms())
                && earlier.is_recovery_of(&entry.schema.name)
                && !earlier.is_final
                && earlier.series.as_str() < series
                && self.users_of(&earlier.series).await? == (false, false)
            {
                self.archive.remove(&earlier.series).await?;
            }
        }
        Ok(())
    }
}
