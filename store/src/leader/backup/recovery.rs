//! Which times of a table can be restored, and from which series.
//!
//! A name may have several continuous series: those of deleted tables, of a lost cluster, and of the same table before the
//! archive was lost for a while.

use super::archive::ArchiveError;
use super::archive::manifest::Manifest;
use super::archiver::Archiver;
use crate::api::backend::BackendError;
use crate::api::exception::Exception;
use crate::api::features::Recovery;
use crate::leader::protocol::command::TableState;
use crate::leader::protocol::table::Table;
use crate::leader::route::unavailable;

pub(super) fn not_found(table: &str) -> BackendError {
    Exception::TableNotFound.error(format!("Table not found: {table}"))
}

pub(super) fn not_enabled(table: &str) -> BackendError {
    let why = format!("Point in time recovery is not enabled for table '{table}'");
    Exception::PointInTimeRecoveryUnavailable.error(why)
}

/// Rejects a time in a gap, which has no end if no snapshot follows it.
pub(super) fn in_gap(at_ms: u64, (from, to): (u64, Option<u64>)) -> BackendError {
    let to = to.map_or_else(|| String::from("its end"), |to| to.to_string());
    Exception::InvalidRestoreTime.error(format!(
        "The archive has no state for {at_ms}; it has a gap from {from} to {to} (milliseconds since 1970)"
    ))
}

impl Archiver {
    /// Archives a table's changes up to now. If there were none, the manifest's `latest_ms` may be up to an interval ahead of
    /// its file, so that polling does not fill the archive with empty segments.
    async fn caught_up(&self, entry: &Table, series: &str) -> Result<Manifest, BackendError> {
        let now = self.router.wall_ms();
        let manifest = self.cut(entry, series, self.interval).await?;
        let latest_ms = if manifest.is_final { manifest.latest_ms } else { manifest.latest_ms.max(now) };
        Ok(Manifest { latest_ms, ..manifest })
    }

    /// None if point-in-time recovery is disabled.
    pub(super) async fn restorable_times(&self, entry: &Table) -> Result<Option<Recovery>, BackendError> {
        let Some((series, days)) = entry.settings().archiving.continuous.clone() else { return Ok(None) };
        let manifest = match self.caught_up(entry, &series).await {
            Ok(manifest) => manifest,
            Err(_) => self.manifest(entry, &series).await.map_err(|error| interrupted(&error))?,
        };
        let earliest_ms = manifest.earliest_ms(self.router.wall_ms());
        // The changes since a gap are of no use without their snapshot.
        let latest_ms = if manifest.lacks_snapshot() { earliest_ms } else { manifest.latest_ms };
        Ok(Some(Recovery { days, earliest_ms, latest_ms: latest_ms.max(earliest_ms) }))
    }

    /// The series that spans a time of the table with this name, or has its latest state.
    pub(super) async fn series_at(&self, table: &str, at_ms: Option<u64>) -> Result<Manifest, BackendError> {
        let entry = self.tables.find(table).await?.filter(|entry| entry.state != TableState::Deleting);
        let continuous = entry.as_ref().and_then(|entry| entry.settings().archiving.continuous.clone());
        // What to respond unless the archive has the time in another series.
        let rejection = match (&entry, continuous) {
            (Some(entry), Some((series, _))) => match self.manifest(entry, &series).await {
                Ok(own) if at_ms.is_some_and(|at_ms| at_ms < own.earliest_ms(self.router.wall_ms())) => None,
                Ok(own) => return self.own_series_at(entry, own, at_ms).await,
                Err(error) => Some(interrupted(&error)),
            },
            (Some(_), None) => Some(not_enabled(table)),
            (None, _) => None,
        };
        match (rejection, at_ms) {
            (Some(rejection), None) => Err(rejection),
            (Some(rejection), _) => self.any_series_at(table, at_ms).await.map_err(|_| rejection),
            (None, _) => self.any_series_at(table, at_ms).await,
        }
    }

    async fn own_series_at(
        &self,
        entry: &Table,
        mut own: Manifest,
        at_ms: Option<u64>,
    ) -> Result<Manifest, BackendError> {
        if at_ms.is_none_or(|at_ms| at_ms > own.latest_ms) {
            own = self.caught_up(entry, &own.series).await?;
        }
        match at_ms {
            Some(at_ms) if at_ms > own.latest_ms => Err(self.outside(at_ms, &[own])),
            _ if own.lacks_snapshot() && at_ms.is_none_or(|at_ms| at_ms >= own.gap.1) => {
                Err(unavailable("the table's snapshot is not complete yet"))
            }
            _ => Ok(own),
        }
    }

    async fn any_series_at(&self, table: &str, at_ms: Option<u64>) -> Result<Manifest, BackendError> {
        let ((mut all, mut unreadable), now) = (self.archive.manifests().await?, self.router.wall_ms());
        all.retain(|manifest| manifest.is_recovery_of(table));
        unreadable.retain(|series| series.origin.as_ref().is_none_or(|origin| origin.is_recovery_of(table)));
        let has_time = |manifest: &&Manifest| match at_ms {
            _ if manifest.snapshots.is_empty() => false,
            Some(at_ms) => (manifest.earliest_ms(now)..=manifest.latest_ms).contains(&at_ms),
            // Its first and last times may come from different clocks, and so be in either order.
            None => manifest.expires_ms() >= Some(now),
        };
        match (all.iter().rfind(has_time), unreadable.pop(), at_ms) {
            // The latest state may be in a newer series.
            (Some(found), Some(newer), None) if newer.series > found.series => Err(newer.error.into()),
            (Some(found), ..) => Ok(found.clone()),
            (None, Some(series), _) => Err(series.error.into()),
            (None, None, Some(at_ms)) if !all.is_empty() => Err(self.outside(at_ms, &all)),
            (None, None, _) => Err(not_found(table)),
        }
    }

    /// Asks for a new snapshot of a live table, if a restore has found that its latest state needs an unusable file.
    pub(super) async fn repair(&self, manifest: &Manifest, at_ms: u64, error: &ArchiveError) {
        let is_recent = manifest.snapshots.last().is_some_and(|last| last.since_ms <= at_ms);
        if is_recent
            && !manifest.is_final
            && !matches!(error, ArchiveError::Io(..))
            && matches!(self.is_written(&manifest.series).await, Ok(true))
            && let Ok(Some(stored)) = self.archive.manifest(&manifest.series).await
            && stored.snapshots == manifest.snapshots
            && let Ok(Some(_)) = self.archive.commit(stored.wanting_snapshot(), None).await
        {
            tracing::warn!("table {} gets a new snapshot: {error}", manifest.schema.name);
        }
    }

    /// Rejects a time that none of these series spans.
    fn outside(&self, at_ms: u64, series: &[Manifest]) -> BackendError {
        let now = self.router.wall_ms();
        let span = |manifest: &Manifest| {
            let earliest = manifest.earliest_ms(now);
            (earliest, manifest.latest_ms.max(earliest))
        };
        for manifest in series {
            let Some(lost_ms) = manifest.lost_since_ms else { continue };
            // An earlier series of the table may have come back.
            let earlier = series.iter().filter(|other| other.table_id == manifest.table_id);
            let last_ms =
                earlier.map(|other| other.latest_ms).filter(|latest| (1..at_ms).contains(latest)).max();
            let (from, to) = (last_ms.unwrap_or(lost_ms), manifest.earliest_ms(0));
            if (from..to).contains(&at_ms) {
                return in_gap(at_ms, (from, Some(to)));
            }
        }
        let spans: Vec<_> = series.iter().map(span).map(|(from, to)| format!("{from} to {to}")).collect();
        Exception::InvalidRestoreTime.error(format!(
            "The archive has no state for {at_ms}; it spans {} (milliseconds since 1970)",
            spans.join(", and ")
        ))
    }
}

/// The error for a table whose own series cannot be read. The archiver replaces one that is missing or damaged.
fn interrupted(error: &ArchiveError) -> BackendError {
    unavailable(&format!("point-in-time recovery is interrupted: {error}"))
}
