//! The backup operations of DynamoDB's API. The archive is the only record of backups, so a new cluster finds them too.

use async_trait::async_trait;

use super::archiver::Archiver;
use crate::api::BackendError;
use crate::api::backend::StoreError;
use crate::api::exception::Exception;
use crate::api::features::{Backup, BackupType, Backups, Recovery, Source, Target};
use crate::item::archiving::{Archiving, Restored, Restoring};
use crate::item::definition::TableDefinition;
use crate::leader::backup::archive::manifest::{Kind, Manifest, is_series};
use crate::leader::backup::archive::selection::{Point, select};
use crate::leader::protocol::table::Table;
use crate::leader::route::unavailable;

/// How many backups of one table may be created at once. Each keeps the change log until it is complete.
const MAX_PENDING: usize = 4;

/// None for a continuous series.
fn backup_of(manifest: &Manifest) -> Option<Backup> {
    let Kind::Backup { name } = &manifest.kind else { return None };
    Some(Backup {
        id: manifest.series.clone(),
        name: name.clone(),
        kind: BackupType::User,
        schema: manifest.schema.clone(),
        table_id: manifest.table_id,
        table_created_ms: manifest.table_created_ms,
        created_ms: manifest.earliest_ms(0),
        size: manifest.snapshots.first().map(|snapshot| (snapshot.items, snapshot.bytes)),
    })
}

fn not_found(table: &str) -> StoreError {
    Exception::TableNotFound.error(format!("Table not found: {table}"))
}

impl Archiver {
    async fn source(&self, table: &str) -> Result<Table, StoreError> {
        match self.tables.find(table).await? {
            None => Err(not_found(table)),
            Some(entry) if entry.serves_items() => Ok(entry),
            Some(_) => Err(Exception::TableInUse.error(format!("Table {table} is being created or deleted"))),
        }
    }

    async fn find_backup(&self, id: &str) -> Result<(Manifest, Backup), StoreError> {
        let manifest = if is_series(id) { self.archive.manifest(id).await? } else { None };
        let found = manifest.and_then(|manifest| backup_of(&manifest).map(|backup| (manifest, backup)));
        found.ok_or_else(|| Exception::BackupNotFound.error(format!("Backup not found: {id}")))
    }

    /// Begins a series and takes its first cut. `add` names it in the table.
    async fn start(
        &self,
        entry: &Table,
        kind: Kind,
        add: impl Fn(&mut Archiving, String) -> Result<(), StoreError> + Send + Sync,
    ) -> Result<Manifest, StoreError> {
        let series = self.begin(entry, kind, None).await?.series;
        let entry = match self.change(entry, |archiving| add(archiving, series.clone())).await {
            Ok(entry) => entry,
            Err(error @ StoreError::Backend(BackendError::Unknown(_))) => return Err(error),
            Err(error) => {
                return self.archive.remove(&series).await.map_err(StoreError::from).and(Err(error));
            }
        };
        let first = self.cut(&entry, &series, |manifest| manifest.next > 0).await;
        first.map_err(|error| BackendError::Unknown(format!("the backup begins later: {error}")).into())
    }

    /// The continuous series of a table, archived up to a time or to now; or that of a table that this cluster does not have.
    async fn continuous(&self, table: &str, at_ms: Option<u64>) -> Result<Manifest, StoreError> {
        let Some(entry) = self.tables.find(table).await? else {
            let (all, mut errors) = self.archive.manifests().await?;
            let is_it = |manifest: &Manifest| {
                manifest.schema.name == table
                    && matches!(manifest.kind, Kind::Continuous { .. })
                    && !manifest.snapshots.is_empty()
            };
            // A manifest that cannot be read may be of a newer table of this name.
            return match (errors.pop(), all.into_iter().rfind(is_it)) {
                (Some(error), _) => Err(error.into()),
                (None, Some(manifest)) => Ok(manifest),
                (None, None) => Err(not_found(table)),
            };
        };
        let Some((series, _)) = entry.settings().archiving.continuous.clone() else {
            let why = format!("Point in time recovery is not enabled for table '{table}'");
            return Err(Exception::PointInTimeRecoveryUnavailable.error(why));
        };
        let is_future = at_ms > Some(self.router.wall_ms());
        let manifest = self
            .cut(&entry, &series, |known| is_future || at_ms.is_some_and(|at| at <= known.latest_ms))
            .await?;
        if manifest.lacks_snapshot() && !is_future && at_ms.is_none_or(|at_ms| at_ms >= manifest.gap.1) {
            return Err(unavailable("the table's snapshot is not complete yet").into());
        }
        Ok(manifest)
    }

    /// Archives a table's last changes before it is deleted, as far as it can.
    pub(crate) async fn flush(&self, entry: &Table) {
        if let Some((series, _)) = entry.settings().archiving.continuous.clone()
            && let Err(error) = self.cut(entry, &series, |_| false).await
        {
            tracing::warn!("the last changes of table {} are not archived: {error}", entry.schema.name);
        }
    }
}

#[async_trait]
impl Backups for Archiver {
    async fn create(&self, table: &str, name: String) -> Result<Backup, StoreError> {
        let add = |archiving: &mut Archiving, series| {
            if archiving.backups.len() >= MAX_PENDING {
                let why = format!("{MAX_PENDING} backups of this table are being created");
                return Err(BackendError::LimitExceeded(why).into());
            }
            archiving.backups.insert(series);
            Ok(())
        };
        let manifest = self.start(&self.source(table).await?, Kind::Backup { name }, add).await?;
        backup_of(&manifest).ok_or_else(|| unavailable("the series is no backup").into())
    }

    async fn describe(&self, id: &str) -> Result<Backup, StoreError> {
        Ok(self.find_backup(id).await?.1)
    }

    async fn delete(&self, id: &str) -> Result<Backup, StoreError> {
        let (_, backup) = self.find_backup(id).await?;
        let (is_written, is_read) = self.users_of(id).await?;
        if is_read || (is_written && backup.size.is_none()) {
            return Err(Exception::BackupInUse.error(format!("Backup {id} is being created or restored")));
        }
        self.archive.remove(id).await.map_err(|error| BackendError::Unknown(error.to_string()))?;
        Ok(backup)
    }

    async fn list(&self) -> Result<Vec<Backup>, StoreError> {
        let (manifests, errors) = self.archive.manifests().await?;
        errors.iter().for_each(|error| tracing::warn!("{error}"));
        Ok(manifests.iter().filter_map(backup_of).collect())
    }

    async fn set_recovery(&self, table: &str, days: Option<u32>) -> Result<(), StoreError> {
        let entry = self.source(table).await?;
        let known = entry.settings().archiving.continuous.clone().map(|(series, _)| series);
        let set = |archiving: &mut Archiving, series: String| {
            if archiving.continuous.as_ref().map(|(series, _)| series) != known.as_ref() {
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
                if days.is_none() && self.users_of(series).await?.1 {
                    return Err(Exception::ContinuousBackupsUnavailable
                        .error("A restore of this table is in progress"));
                }
                let entry = self.change(&entry, |archiving| set(archiving, series.clone())).await?;
                let stored = match days {
                    Some(_) => self.cut(&entry, series, |_| false).await.map(drop),
                    None => self.archive.remove(series).await.map_err(BackendError::from),
                };
                stored.map_err(|error| {
                    BackendError::Unknown(format!("the setting has changed, the archive not yet: {error}"))
                        .into()
                })
            }
        }
    }

    async fn recovery(&self, table: &str) -> Result<Option<Recovery>, StoreError> {
        let entry = self.tables.find(table).await?.ok_or_else(|| not_found(table))?;
        let Some((series, days)) = entry.settings().archiving.continuous.clone() else { return Ok(None) };
        let now = self.router.wall_ms();
        let earliest_ms =
            self.archive.manifest(&series).await?.map_or(now, |manifest| manifest.earliest_ms(now));
        // A restore archives what it still needs.
        Ok(Some(Recovery { days, earliest_ms, latest_ms: now.max(earliest_ms) }))
    }

    async fn restore(&self, source: Source<'_>, target: &Target<'_>) -> Result<(), StoreError> {
        let (manifest, point, at_ms) = match source {
            Source::Backup(id) => match self.find_backup(id).await? {
                (_, Backup { size: None, .. }) => {
                    return Err(Exception::BackupInUse.error(format!("Backup {id} is being created")));
                }
                (manifest, backup) => (manifest, Point::First, backup.created_ms),
            },
            Source::Table(table, at_ms) => {
                let manifest = self.continuous(table, at_ms).await?;
                let latest = manifest.latest_ms;
                (manifest, at_ms.map_or(Point::Latest, Point::At), at_ms.unwrap_or(latest))
            }
        };
        let mut table = TableDefinition::of(&manifest.schema)?;
        target(&mut table)?;
        let (earliest, latest) = (manifest.earliest_ms(self.router.wall_ms()), manifest.latest_ms);
        let is_within = matches!(point, Point::First) || (earliest..=latest).contains(&at_ms);
        let selection = if is_within { select(&self.archive, &manifest, point).await? } else { None };
        let selection = selection.ok_or_else(|| {
            Exception::InvalidRestoreTime.error(format!(
                "The archive has no state for {at_ms}; it spans {earliest} to {latest} (milliseconds since 1970)"
            ))
        })?;
        let backup = matches!(point, Point::First).then_some(manifest.series);
        table.settings.restored = Some(Restored { table: manifest.schema.name, backup, at_ms });
        table.settings.restoring = Some(Restoring { selection, attempt: 0 });
        match self.tables.create(table).await {
            Err(BackendError::TableInUse(name)) => {
                Err(Exception::TableAlreadyExists.error(format!("Table already exists: {name}")))
            }
            // The table may be in the catalogue, and then the restore goes on.
            Err(BackendError::Unavailable(why)) => Err(BackendError::Unknown(why).into()),
            other => Ok(other.map(drop)?),
        }
    }
}
