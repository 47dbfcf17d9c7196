//! The backup operations of DynamoDB's API. The archive is the only record of backups, so a new cluster finds them too.
//!
//! To follow a backup, read this module, `backup/archiver.rs`, `backup/consistent_cut.rs`; `backup/recovery.rs`,
//! `archive/selection.rs`, `backup/restorer.rs`.

use async_trait::async_trait;

use super::archiver::{Archiver, HEARTBEAT};
use super::recovery::{in_gap, not_enabled, not_found};
use crate::api::backend::BackendError;
use crate::api::exception::Exception;
use crate::api::features::{Backup, BackupType, Backups, Recovery, Source, Target};
use crate::item::archiving::{Archiving, Restored, Restoring, Selection};
use crate::item::definition::TableDefinition;
use crate::leader::backup::archive::ArchiveError;
use crate::leader::backup::archive::manifest::{Kind, Manifest, is_series};
use crate::leader::backup::archive::pin::Pin;
use crate::leader::backup::archive::selection::{Point, gap_around, select};
use crate::leader::protocol::table::Table;
use crate::leader::route::unavailable;

/// How many backups of one table may be created at once. Each keeps the change log until it is complete.
const MAX_PENDING: usize = 4;

/// None for a continuous series, until its table is deleted.
fn backup_of(manifest: &Manifest) -> Option<Backup> {
    let (name, kind, created_ms, snapshot) = match &manifest.kind {
        Kind::Backup { name } => {
            (name.clone(), BackupType::User, manifest.earliest_ms(0), manifest.snapshots.first())
        }
        Kind::Continuous { .. } if manifest.is_final => {
            let name = format!("{}$DeletedTableBackup", manifest.schema.name);
            let expires_ms = manifest.expires_ms()?;
            (name, BackupType::System { expires_ms }, manifest.latest_ms, manifest.snapshots.last())
        }
        Kind::Continuous { .. } => return None,
    };
    Some(Backup {
        id: manifest.series.clone(),
        name,
        kind,
        schema: manifest.schema.clone(),
        table_id: manifest.table_id,
        table_created_ms: manifest.table_created_ms,
        created_ms,
        size: snapshot.map(|snapshot| (snapshot.items, snapshot.bytes)),
    })
}

fn backup_not_found(id: &str) -> BackendError {
    Exception::BackupNotFound.error(format!("Backup not found: {id}"))
}

impl Archiver {
    async fn source(&self, table: &str) -> Result<Table, BackendError> {
        match self.tables.find(table).await? {
            None => Err(not_found(table)),
            Some(entry) if entry.serves_items() => Ok(entry),
            Some(_) => Err(Exception::TableInUse.error(format!("Table {table} is being created or deleted"))),
        }
    }

    async fn find_backup(&self, id: &str) -> Result<(Manifest, Backup), BackendError> {
        let manifest = if is_series(id) { self.archive.manifest(id).await? } else { None };
        let found = manifest.and_then(|manifest| backup_of(&manifest).map(|backup| (manifest, backup)));
        found.ok_or_else(|| backup_not_found(id))
    }

    /// Reads the manifest of a restore's series again, since another request may have deleted it.
    async fn reread(&self, source: Source<'_>, series: &str) -> Result<Manifest, BackendError> {
        self.archive.manifest(series).await?.ok_or_else(|| match source {
            Source::Backup(id) => backup_not_found(id),
            Source::Table(table, _) => not_enabled(table),
        })
    }

    /// Creates the table of a restore, if the selected files are still there. From then on the table and a pin protect them.
    async fn start_restore(
        &self,
        source: Source<'_>,
        mut table: TableDefinition,
        selection: Selection,
    ) -> Result<(), BackendError> {
        let _lock = self.archive.lock_restores(&selection.series).await?;
        let manifest = self.reread(source, &selection.series).await?;
        if !manifest.snapshots.contains(&selection.snapshot) {
            return Err(unavailable("the snapshot to restore has just expired"));
        }

        let pin = Pin { series: selection.series.clone(), created_ns: self.router.clock.wall() };
        self.archive.pin(&pin).await?;

        table.settings.restoring = Some(Restoring { selection, attempt: 0 });
        let created = self.tables.create_at(table, pin.created_ns).await;
        if created.as_ref().is_err_and(|error| !matches!(error, BackendError::Unknown(_))) {
            self.archive.unpin(&pin).await;
        }

        match created {
            Err(BackendError::TableInUse(name)) => {
                Err(Exception::TableAlreadyExists.error(format!("Table already exists: {name}")))
            }
            other => Ok(other.map(drop)?),
        }
    }

    /// Begins a series and takes its first cut. `add` names it in the table.
    async fn start(
        &self,
        entry: &Table,
        kind: Kind,
        add: impl Fn(&mut Archiving, String) -> Result<(), BackendError> + Send + Sync,
    ) -> Result<Manifest, BackendError> {
        let add = |archiving: &mut Archiving, series| match archiving.is_closing {
            true => Err(Exception::TableInUse.error(format!("Table {} is being deleted", entry.schema.name))),
            false => add(archiving, series),
        };
        let (entry, series) = self.begin(entry, (kind, None), add).await?;
        let first = match self.cut(&entry, &series, HEARTBEAT).await {
            // The catalogue's leader may have taken the cut, and even have completed the backup.
            Err(error) => {
                self.manifest(&entry, &series).await.ok().filter(|known| known.next > 0).ok_or(error)
            }
            first => first,
        };
        first.map_err(|error| BackendError::Unknown(format!("the backup begins later: {error}")))
    }
}

#[async_trait]
impl Backups for Archiver {
    async fn create(&self, table: &str, name: String) -> Result<Backup, BackendError> {
        let add = |archiving: &mut Archiving, series| {
            if archiving.backups.len() >= MAX_PENDING {
                let why = format!("{MAX_PENDING} backups of this table are being created");
                return Err(BackendError::LimitExceeded(why));
            }
            archiving.backups.insert(series);
            Ok(())
        };
        let manifest = self.start(&self.source(table).await?, Kind::Backup { name }, add).await?;
        backup_of(&manifest).ok_or_else(|| unavailable("the series is no backup"))
    }

    async fn describe(&self, id: &str) -> Result<Backup, BackendError> {
        Ok(self.find_backup(id).await?.1)
    }

    async fn delete(&self, id: &str) -> Result<Backup, BackendError> {
        let (_, backup) = self.find_backup(id).await?;
        if backup.size.is_none() && self.is_written(id).await? {
            return Err(Exception::BackupInUse.error(format!("Backup {id} is being created")));
        }

        let Some(lock) = self.exclude_restores(id).await? else {
            return Err(Exception::BackupInUse.error(format!("Backup {id} is being restored")));
        };
        lock.archive.remove(id).await.map_err(|error| BackendError::Unknown(error.to_string()))?;
        Ok(backup)
    }

    async fn list(&self) -> Result<Vec<Backup>, BackendError> {
        let (manifests, unreadable) = self.archive.manifests().await?;
        for series in unreadable {
            match series.error {
                // The backup may be intact, so a list without it would mislead.
                error @ ArchiveError::Io(..) => return Err(error.into()),
                error => tracing::warn!("{error}"),
            }
        }
        Ok(manifests.iter().filter_map(backup_of).collect())
    }

    async fn set_recovery(&self, table: &str, days: Option<u32>) -> Result<(), BackendError> {
        let entry = self.source(table).await?;
        let known = entry.settings().archiving.continuous.clone().map(|(series, _)| series);
        let set = |archiving: &mut Archiving, series: String| {
            if archiving.is_closing
                || archiving.continuous.as_ref().map(|(series, _)| series) != known.as_ref()
            {
                return Err(Exception::ContinuousBackupsUnavailable
                    .error("Another request has just changed the setting"));
            }
            archiving.continuous = days.map(|days| (series, days));
            Ok(())
        };
        match (&known, days) {
            (None, None) => Ok(()),
            (None, Some(days)) => self.start(&entry, Kind::Continuous { days }, set).await.map(drop),
            (Some(series), _) => {
                let lock = if days.is_none() { self.exclude_restores(series).await? } else { None };
                if days.is_none() && lock.is_none() {
                    return Err(Exception::ContinuousBackupsUnavailable
                        .error("A restore of this table is in progress"));
                }
                let entry = self.change(&entry, |archiving| set(archiving, series.clone())).await?;
                let stored = match lock {
                    Some(lock) => self.remove_recovery(&entry, series, lock).await,
                    None => self.cut(&entry, series, HEARTBEAT).await.map(drop),
                };
                stored.map_err(|error| {
                    BackendError::Unknown(format!("the setting has changed, the archive not yet: {error}"))
                })
            }
        }
    }

    async fn recovery(&self, table: &str) -> Result<Option<Recovery>, BackendError> {
        let entry = self.tables.find(table).await?.ok_or_else(|| not_found(table))?;
        Ok(self.restorable_times(&entry).await?)
    }

    async fn restore(&self, source: Source<'_>, target: &Target<'_>) -> Result<(), BackendError> {
        let (manifest, point, at_ms) = match source {
            Source::Backup(id) => match self.find_backup(id).await? {
                (_, Backup { size: None, .. }) => {
                    return Err(Exception::BackupInUse.error(format!("Backup {id} is being created")));
                }
                (manifest, backup) if manifest.is_final => (manifest, Point::Latest, backup.created_ms),
                (manifest, backup) => (manifest, Point::First, backup.created_ms),
            },
            Source::Table(table, at_ms) => {
                let manifest = self.series_at(table, at_ms).await?;
                let latest = manifest.latest_ms;
                (manifest, at_ms.map_or(Point::Latest, Point::At), at_ms.unwrap_or(latest))
            }
        };
        let mut table = TableDefinition::of(&manifest.schema)?;
        target(&mut table)?;
        let selected = select(&self.archive, &manifest, point).await;
        if selected.is_err() {
            // Files that went with their series are no damage.
            self.reread(source, &manifest.series).await?;
        }
        if let (Err(error), Source::Table(..)) = (&selected, source) {
            self.repair(&manifest, at_ms, error).await;
        }
        let Some(selection) = selected? else {
            return Err(in_gap(at_ms, gap_around(&self.archive, &manifest, at_ms).await));
        };
        let backup = matches!(source, Source::Backup(_)).then_some(manifest.series);
        table.settings.restored = Some(Restored { table: manifest.schema.name, backup, at_ms });
        self.start_restore(source, table, selection).await
    }
}
