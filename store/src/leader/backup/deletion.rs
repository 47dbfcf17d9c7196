//! Deletes a table that has series in the archive, once they have all its writes.
//!
//! The table is closed first: a new version makes its partitions reject writes. Then its backups are completed, and its
//! continuous series gets a last cut. Only then is it dropped. Any node may repeat a step.
//!
//! If the archive cannot be written when the request arrives, the response is a 503, and the table stays as it is. A replica
//! that another region deletes stays `DELETING` until its own archive can be written.

use std::time::Duration;

use super::archive::selection::{Point, select};
use super::archiver::Archiver;
use crate::api::backend::BackendError;
use crate::leader::background::jobs::{POLL, supervise};
use crate::leader::protocol::command::TableState;
use crate::leader::protocol::table::Table;
use crate::leader::route::unavailable;

/// How long `DeleteTable` waits for the archive. After that it responds, and the table stays `DELETING`.
const PATIENCE: Duration = Duration::from_secs(2);

impl Archiver {
    /// Writes to each of a table's series before it is closed. If the archive is unusable, the table had better stay open.
    pub(crate) async fn flush(&self, entry: &Table) -> Result<(), BackendError> {
        let archiving = &entry.settings().archiving;
        for series in archiving.series() {
            match self.cut(entry, series, Duration::ZERO).await {
                Ok(_) => {}
                // It was completed and deleted, or is lost already.
                Err(BackendError::Validation(_)) if archiving.backups.contains(series) => {}
                Err(
                    BackendError::Unavailable(why)
                    | BackendError::Unknown(why)
                    | BackendError::Validation(why),
                ) => {
                    return Err(unavailable(&format!("the table's last changes cannot be archived: {why}")));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Helps to delete a closed table, for a short while.
    pub(crate) async fn await_deletion(&self, entry: &Table) {
        let delete = async {
            while !matches!(self.delete_if_archived(entry).await, Ok(true)) {
                self.router.clock.sleep(POLL / 2).await;
            }
        };
        self.router.within(PATIENCE, Box::pin(delete)).await;
    }

    /// Deletes closed tables while this node leads the catalogue, for as long as it is polled.
    pub(crate) async fn delete_closed(&self) {
        let find = || {
            let is_due = |entry: &&Table| entry.serves() && entry.is_closing();
            self.tables.copy().values().filter(is_due).map(|entry| entry.id).collect()
        };
        let delete = |table| async move {
            let Some(entry) = self.tables.copy().get(&table).cloned() else { return Ok(()) };
            self.delete_if_archived(&entry).await.map(drop)
        };
        supervise(&self.router, find, delete).await;
    }

    /// False while a series awaits its snapshot.
    async fn delete_if_archived(&self, entry: &Table) -> Result<bool, BackendError> {
        let Some(entry) = self.tables.current(entry).await? else { return Ok(true) };
        if entry.state != TableState::Deleting
            && !(self.finish_series(&entry).await? && self.tables.discard(&entry).await?.is_some())
        {
            return Ok(false);
        }
        self.tables.drop_everywhere(&entry).await.map(|()| true)
    }

    /// Whether the archive has all of a closed table.
    async fn finish_series(&self, entry: &Table) -> Result<bool, BackendError> {
        self.tables.spread(entry).await?;
        let archiving = &entry.settings().archiving;
        let Some((series, _)) = archiving.continuous.as_ref().filter(|_| archiving.backups.is_empty()) else {
            return Ok(archiving.backups.is_empty());
        };
        if self.manifest(entry, series).await?.lacks_snapshot() {
            return Ok(false);
        }
        // A transaction that was prepared before the table closed may still commit.
        self.cutter(entry, series).await_held().await?;
        let last = self.cut(entry, series, Duration::ZERO).await?;
        if last.is_final || last.lacks_snapshot() {
            return Ok(last.is_final);
        }
        let is_whole = select(&self.archive, &last, Point::Latest).await.inspect_err(|error| {
            tracing::warn!("table {} gets a new snapshot before its deletion: {error}", entry.schema.name);
        });
        // That may take long, and other requests may add empty cuts meanwhile.
        loop {
            let mut next = self.manifest(entry, series).await?;
            if next.is_final || (next.gap, next.snapshots.last()) != (last.gap, last.snapshots.last()) {
                return Ok(next.is_final);
            }
            match is_whole {
                Ok(_) => next.is_final = true,
                Err(_) => next = next.wanting_snapshot(),
            }
            if let Some(committed) = self.archive.commit(next, None).await? {
                return Ok(committed.is_final);
            }
        }
    }
}
