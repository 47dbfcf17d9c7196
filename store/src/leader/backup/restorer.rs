//! Loads the archive into tables that are being restored. The catalogue's leader does it.
//!
//! A table serves nothing until all of it is there, its global indexes included. After any failure a new attempt fences off
//! the earlier one, whose writes may still be on their way, and repeats the files that were not known to be loaded.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};

use crate::api::backend::BackendError;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::Item;
use crate::item::archiving::{Restoring, Selection};
use crate::item::definition::TableDefinition;
use crate::leader::background::jobs::{POLL, supervise};
use crate::leader::backup::archive::manifest::{Items, Segment, part_name, segment_name};
use crate::leader::backup::archive::pin::Pin;
use crate::leader::backup::archive::selection::Window;
use crate::leader::backup::archive::{Archive, ArchiveError};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::control::Import;
use crate::leader::protocol::table::Table;
use crate::leader::route::partitions::{import_all, is_drained};
use crate::leader::route::{Router, unavailable};
use crate::leader::tables::Tables;
use crate::leader::topology::splitter::Splitter;

/// Writes by storage key; none deletes.
type Writes = Vec<(Vec<u8>, Option<Item>)>;

/// How many parts of a snapshot are loaded at once. They have no key in common.
const PARTS_AT_ONCE: usize = 3;

/// Restores tables while this node leads the catalogue.
pub(crate) struct Restorer {
    pub(crate) router: Arc<Router>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) splitter: Arc<Splitter>,
    pub(crate) archive: Archive,
}

impl Restorer {
    /// Runs for as long as it is polled.
    pub(crate) async fn run(&self) {
        let find = || {
            let is_due = |entry: &&Table| entry.serves() && entry.is_restoring();
            self.tables.copy().values().filter(is_due).map(|entry| entry.id).collect()
        };
        supervise(&self.router, find, |table| self.restore(table)).await;
    }

    async fn restore(&self, table: TableId) -> Result<(), BackendError> {
        let Some(entry) = self.tables.copy().get(&table).cloned() else { return Ok(()) };
        self.attempt_until_ended(&entry).await?;

        if let Some(restoring) = &entry.settings().restoring {
            let pin = Pin { series: restoring.selection.series.clone(), created_ns: entry.created_ns };
            self.archive.unpin(&pin).await;
        }
        Ok(())
    }

    async fn attempt_until_ended(&self, entry: &Table) -> Result<(), BackendError> {
        // The last attempt, and how many files it is known to have loaded.
        let mut progress = (0, 0);
        loop {
            match self.attempt(entry, &mut progress).await {
                Ok(()) | Err(BackendError::TableNotFound(_)) => return Ok(()),
                Err(BackendError::Validation(why)) => {
                    tracing::error!("table {} cannot be restored, and is deleted: {why}", entry.schema.name);
                    return self.tables.remove(entry).await;
                }
                Err(error) => tracing::debug!(table = entry.id, %error, "a restore begins another attempt"),
            }
            self.router.clock.sleep(POLL).await;
        }
    }

    /// Changes a table's restore, if that is still under way and `change` agrees.
    async fn change(
        &self,
        entry: &Table,
        change: impl Fn(Restoring) -> Option<Option<Restoring>> + Send + Sync,
    ) -> Result<Table, BackendError> {
        let altered = |table: &mut TableDefinition| {
            let has_ended = || BackendError::TableNotFound(table.schema.name.clone());
            let restoring = table.settings.restoring.take().ok_or_else(has_ended)?;
            table.settings.restoring =
                change(restoring).ok_or_else(|| unavailable("another node has begun an attempt"))?;
            Ok(())
        };
        self.tables.amend(entry, &altered).await
    }

    async fn attempt(&self, entry: &Table, (last, loaded): &mut (u64, usize)) -> Result<(), BackendError> {
        let begin =
            |restoring: Restoring| Some(Some(Restoring { attempt: restoring.attempt + 1, ..restoring }));
        let entry = self.change(entry, begin).await?;
        let Some(Restoring { selection, attempt }) = entry.settings().restoring.clone() else {
            return Ok(());
        };
        // Another node's attempt starts from the first file, and so may have overwritten later ones.
        if std::mem::replace(last, attempt) + 1 != attempt {
            *loaded = 0;
        }
        self.tables.spread(&entry).await?;
        let Selection { series, snapshot, window, end, at_ms } = selection;
        if *loaded == 0 {
            self.splitter.make_room(snapshot.bytes).await;
        }
        let load = |writes| self.load(entry.id, attempt, writes);
        let names: Vec<_> =
            (*loaded as u32..snapshot.files).map(|part| part_name(&series, &snapshot, part)).collect();
        let parts: Vec<_> = names.into_iter().map(|name| self.load_part(entry.id, attempt, name)).collect();
        let mut parts = stream::iter(parts).buffered(PARTS_AT_ONCE);
        while parts.try_next().await?.is_some() {
            *loaded += 1;
        }
        for number in snapshot.first + (*loaded as u64 - u64::from(snapshot.files))..window {
            let segment = self.segment(&series, number).await?;
            load(segment.changes.into_iter().map(|change| (change.key, change.new)).collect()).await?;
            *loaded += 1;
        }
        let mut rest = Window::new(at_ms, self.router.bugs);
        for number in window..end {
            let segment = self.segment(&series, number).await?;
            load(rest.writes(segment.changes)).await?;
        }
        let indexes: Vec<_> = entry.schema.extras.global.iter().map(|index| index.id).collect();
        while !is_drained(&self.router, &entry, &indexes).await? {
            self.router.clock.sleep(POLL / 2).await;
        }
        self.change(&entry, |restoring| (restoring.attempt == attempt).then_some(None)).await?;
        tracing::info!("restored table {} from {series}", entry.schema.name);
        Ok(())
    }

    async fn segment(&self, series: &str, number: u64) -> Result<Segment, BackendError> {
        let name = segment_name(series, number);
        let segment: Segment = self.archive.read(name.clone()).await?;
        // No selection has a gap, so the archive has been replaced since.
        if segment.header.is_gap {
            return Err(ArchiveError::Damaged(name, "is a gap now").into());
        }
        Ok(segment)
    }

    async fn load_part(&self, table: TableId, attempt: u64, name: String) -> Result<(), BackendError> {
        let items: Items = self.archive.read(name).await?;
        self.load(table, attempt, items.into_iter().map(|(key, item)| (key, Some(item))).collect()).await
    }

    async fn load(&self, table: TableId, attempt: u64, writes: Writes) -> Result<(), BackendError> {
        // Only the last write of an item matters.
        let writes: Writes = writes.into_iter().collect_tree::<BTreeMap<_, _>>().into_iter().collect();
        import_all(&self.router, table, writes, Option::as_ref, move |chunk| Import::Restore(attempt, chunk))
            .await
            .map(drop)
    }
}
