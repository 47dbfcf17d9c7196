//! The parts of a node that exist only with regions or an archive, and their effect on table operations.

use std::sync::Arc;

use futures_util::future::{OptionFuture, join4};

use super::backup::archiver::Archiver;
use super::backup::restorer::Restorer;
use super::global::lifecycle::GlobalTables;
use super::global::regions::Regions;
use super::global::replica_service::ReplicaService;
use super::global::replicator::Replicator;
use super::global::strong::StrongTables;
use super::protocol::command::TableState;
use super::protocol::table::Table;
use super::route::{Router, unavailable};
use super::tables::Tables;
use super::topology::splitter::Splitter;
use crate::api::Features;
use crate::api::backend::{BackendError, TableStatus};
use crate::item::global::ReplicaState;
use crate::leader::backup::archive::Archive;
use crate::leader::options::Options;
use crate::member::Plan;
use crate::peer::Connector;

/// Global tables and backups on one node.
#[derive(Default)]
pub(crate) struct Extensions {
    region: Option<Arc<str>>,
    pub(crate) global_tables: Option<Arc<GlobalTables>>,
    pub(crate) replicator: Option<Replicator>,
    pub(crate) strong: Option<StrongTables>,
    archiver: Option<Arc<Archiver>>,
    restorer: Option<Restorer>,
}

impl Extensions {
    pub(crate) fn new(
        plan: &Plan<Options>,
        connector: &Connector,
        (router, tables, splitter): (&Arc<Router>, &Arc<Tables>, &Arc<Splitter>),
    ) -> Self {
        let (world, mut all) = (&connector.world, Self::default());

        if let Some(regions) = Regions::new(&plan.name, &plan.place.regions, connector).map(Arc::new) {
            let service = Arc::new(ReplicaService { router: router.clone(), tables: tables.clone() });
            all.region = Some(regions.own.as_str().into());
            all.strong = Some(StrongTables::new(world, regions.clone(), service.clone()));
            all.global_tables = Some(Arc::new(GlobalTables::new(regions.clone(), service)));
            all.replicator = Some(Replicator { router: router.clone(), regions });
        }
        if let Some(disk) = &plan.place.archive {
            let (router, tables, splitter) = (router.clone(), tables.clone(), splitter.clone());
            let archive = Archive::new(world.clone(), disk.clone());
            let interval = plan.options.archive_interval;
            let archiver = Archiver::new(world, router.clone(), tables.clone(), archive.clone(), interval);
            all.archiver = Some(Arc::new(archiver));
            all.restorer = Some(Restorer { router, tables, splitter, archive });
        }
        all
    }

    pub(crate) fn features(&self) -> Features {
        Features {
            region: self.region.clone(),
            global_tables: self.global_tables.clone().map(|all| all as _),
            backups: self.archiver.clone().map(|all| all as _),
        }
    }

    /// Does the work of the catalogue's leader, for as long as it is polled.
    pub(crate) async fn run(&self) {
        let global_tables = OptionFuture::from(self.global_tables.as_deref().map(GlobalTables::run));
        let archiver = OptionFuture::from(self.archiver.as_deref().map(Archiver::run));
        let deletions = OptionFuture::from(self.archiver.as_deref().map(Archiver::delete_closed));
        let restorer = OptionFuture::from(self.restorer.as_ref().map(Restorer::run));
        join4(global_tables, archiver, deletions, restorer).await;
    }

    /// Prepares the deletion of a table. Returns it if it is a replica, which deletes itself once its writes have been sent.
    pub(crate) async fn before_deletion(&self, entry: &Table) -> Result<Option<Table>, BackendError> {
        if entry.serves_items() && entry.settings().archiving.series().next().is_some() {
            let none =
                || unavailable("the table is being archived, and this node has no archive (--archive)");
            self.archiver.as_ref().ok_or_else(none)?.flush(entry).await?;
        }
        match self.global_tables.as_ref().filter(|_| entry.serves() && entry.global().is_some()) {
            Some(global_tables) => global_tables.leave(entry.clone()).await.map(Some),
            None => Ok(None),
        }
    }

    /// Waits briefly until a closing table is gone, so that its name is usually free when `DeleteTable` responds.
    pub(crate) async fn await_deletion(&self, entry: &Table) {
        if let Some(archiver) = &self.archiver {
            archiver.await_deletion(entry).await;
        }
    }
}

/// A table's status, which a restore or a change of replicas also decides.
pub(crate) fn status_of(entry: &Table) -> TableStatus {
    match (entry.state, entry.global()) {
        (TableState::Creating, _) => TableStatus::Creating,
        (TableState::Deleting, _) => TableStatus::Deleting,
        _ if entry.is_closing() => TableStatus::Deleting,
        _ if entry.is_restoring() => TableStatus::Creating,
        (_, Some(global)) if global.is_leaving() => TableStatus::Deleting,
        (_, Some(global)) if global.state() == ReplicaState::Creating => TableStatus::Creating,
        (_, Some(global)) if !global.is_settled() || global.others().count() == 0 => TableStatus::Updating,
        (TableState::Updating, _) => TableStatus::Updating,
        (TableState::Active, _) => TableStatus::Active,
    }
}
