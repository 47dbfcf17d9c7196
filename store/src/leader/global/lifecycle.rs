//! Adds and removes the replicas of global tables, and keeps their definitions alike.
//!
//! A request changes only one region's catalogue, that of its [arbiter](ReplicaChange::arbiter). The catalogue's leader then
//! announces each version of the table to the other regions, which merge it and respond with theirs. A region that is announced
//! as new creates its table. Each region advances its own replica: to active once all others have backfilled it and its indexes
//! have those items, and to deleted once it has sent them its last writes.
//!
//! A replica that is being created or deleted responds to requests on its items and its stream with
//! `ResourceNotFoundException`. It expires no items, and rejects backups and changes of its settings. The last replica
//! becomes an ordinary table, and so does one that gets deletion protection while its deletion is on the way. If regions
//! delete each other's replicas at the same time, at least one request gets `ResourceInUseException`, so a replica remains.
//! If two regions change the settings at once, those of one region win; they are not merged.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use serde::Serialize;

use super::regions::{Announcement, RegionRequest, Regions};
use super::replica_service::ReplicaService;
use crate::api::backend::BackendError;
use crate::api::exception::Exception;
use crate::api::features::{self, Conflict};
use crate::item::cursor;
use crate::item::definition::{Settings, TableDefinition};
use crate::item::global::{GlobalTable, ReplicaState};
use crate::item::replicas::{ReplicaChange, delete_for, merge, note_absent, replica_of};
use crate::leader::background::jobs::{POLL, supervise};
use crate::leader::protocol::command::{TableId, TableState};
use crate::leader::protocol::map::PartitionState;
use crate::leader::protocol::operation::{Operation, Query};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::row_format::{conflicts_of, decode};
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::{GroupId, encode};
use crate::leader::route::partitions::{is_drained, rows, unexpected};
use crate::leader::route::{Router, unavailable, unreadable};
use crate::leader::tables::{Tables, unfinished};

/// This region's side of all global tables.
pub(crate) struct GlobalTables {
    router: Arc<Router>,
    tables: Arc<Tables>,
    regions: Arc<Regions>,
    service: Arc<ReplicaService>,
    /// The version of each table that all other regions have acknowledged.
    announced: Mutex<BTreeMap<TableId, u64>>,
}

impl GlobalTables {
    pub(crate) fn new(regions: Arc<Regions>, service: Arc<ReplicaService>) -> Self {
        let (router, tables) = (service.router.clone(), service.tables.clone());
        Self { router, tables, regions, service, announced: Mutex::default() }
    }

    /// Responds to another region.
    pub(crate) async fn respond(&self, request: Result<RegionRequest, BackendError>) -> Option<Bytes> {
        fn encoded<T: Serialize>(response: &Result<T, BackendError>) -> Option<Bytes> {
            encode(response).ok()
        }
        match request {
            Ok(RegionRequest::HasTable(name)) => encoded(&self.has_table(&name).await),
            Ok(RegionRequest::Announce(table)) => encoded(&self.hear(&table).await),
            Ok(RegionRequest::Replicate(target, updates)) => {
                encoded(&self.service.replicate(&target, updates).await)
            }
            Ok(RegionRequest::Paxos(target, key, step)) => {
                encoded(&self.service.paxos(&target, key, step).await)
            }
            Ok(RegionRequest::Heads(target, range)) => encoded(&self.service.heads(&target, &range).await),
            Ok(RegionRequest::IsProtected(name)) => encoded(&self.is_protected(&name).await),
            Ok(RegionRequest::DeleteReplicas(table, regions)) => {
                encoded(&self.arbitrate(&table, &regions).await)
            }
            Err(error) => encoded::<()>(&Err(error)),
        }
    }

    async fn has_table(&self, name: &str) -> Result<bool, BackendError> {
        let entry = self.tables.find(name).await?.filter(|entry| entry.state != TableState::Deleting);
        Ok(entry.is_some_and(|entry| entry.global().is_none_or(|global| !global.is_leaving())))
    }

    async fn is_protected(&self, name: &str) -> Result<bool, BackendError> {
        Ok(self.tables.find(name).await?.is_some_and(|entry| entry.schema.extras.is_protected))
    }

    /// Decides another region's request to delete replicas. Returns the changed table, or none to reject the request.
    async fn arbitrate(
        &self,
        requester: &TableDefinition,
        regions: &[String],
    ) -> Result<Option<TableDefinition>, BackendError> {
        let name = &requester.schema.name;
        let delete = |own: &mut TableDefinition| {
            delete_for(own, requester, regions)
                .then_some(())
                .ok_or_else(|| BackendError::TableInUse(name.clone()))
        };
        match self.tables.alter(name, &delete).await {
            Ok(entry) => Ok(Some(entry.definition())),
            Err(
                BackendError::TableInUse(_)
                | BackendError::TableNotFound(_)
                | BackendError::TableBeingCreated(_),
            ) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Has another region decide a deletion of replicas.
    async fn delete_through(
        &self,
        arbiter: &str,
        entry: Table,
        regions: &[String],
    ) -> Result<(), BackendError> {
        let request = RegionRequest::DeleteReplicas(Box::new(entry.definition()), regions.to_vec());
        let response = self.regions.call::<Option<TableDefinition>>(arbiter, &request).await;
        let Some(decided) = response.map_err(unfinished)? else {
            // This region is behind, or the arbiter has lost its replica. Announcing the table again finds out which.
            if let Err(error) = self.reconcile(entry.schema.name.clone()).await {
                tracing::debug!(%error, "not every region responded to an announcement");
            }
            return Err(not_active(&entry.schema.name));
        };

        // The arbiter will announce it too, but the client must see its own change at once.
        self.change(entry, |own| merge(own, &decided)).await.map_err(unfinished)?;
        Ok(())
    }

    async fn hear(&self, table: &TableDefinition) -> Result<Option<Announcement>, BackendError> {
        let Some(theirs) = &table.settings.global else { return Ok(None) };
        let is_new = theirs.state_of(&self.regions.own) == ReplicaState::Creating;
        let entry = match self.tables.find(&table.schema.name).await? {
            Some(entry) => entry,
            None if is_new => self.tables.create(replica_of(table, &self.regions.own)).await?,
            None => return Ok(None),
        };
        let global = entry.global();
        let is_going = entry.state == TableState::Deleting || global.is_some_and(GlobalTable::is_leaving);
        let is_same = global.is_some_and(|global| global.own_id() == theirs.id_of(&self.regions.own));
        if is_new && is_going && !is_same {
            return Err(unavailable("an earlier table of this name is still being deleted"));
        }
        if entry.state == TableState::Deleting || global.is_none_or(|global| global.id != theirs.id) {
            return Ok(None);
        }
        let entry = self.change(entry, |own| merge(own, table)).await?;
        if entry.global().is_none() {
            return Ok(None);
        }
        let has_backfilled =
            theirs.state() == ReplicaState::Creating && self.has_backfilled(&entry, &theirs.region).await?;
        Ok(Some(Announcement { table: entry.definition(), has_backfilled }))
    }

    /// Alters a table only if that changes it, since every new version is announced again.
    async fn change(
        &self,
        entry: Table,
        change: impl Fn(&mut TableDefinition) + Send + Sync,
    ) -> Result<Table, BackendError> {
        let mut changed = entry.definition();
        change(&mut changed);
        if changed == entry.definition() {
            return Ok(entry);
        }
        let change = |table: &mut TableDefinition| {
            change(table);
            Ok(())
        };
        self.tables.amend(&entry, &change).await
    }

    /// Moves this region's replica on to a state. Fails if the table is no longer that replica.
    async fn advance(&self, entry: &Table, state: ReplicaState) -> Result<Table, BackendError> {
        let id = entry.global().map(GlobalTable::own_id);
        let advanced = |table: &mut TableDefinition| -> Result<(), BackendError> {
            let global = table.settings.global.as_mut().filter(|global| Some(global.own_id()) == id);
            let global = global.ok_or_else(|| unavailable("the table's replicas have just changed"))?;
            global.advance(&self.regions.own, state);
            Ok(())
        };
        self.tables.amend(entry, &advanced).await
    }

    async fn has_backfilled(&self, entry: &Table, region: &str) -> Result<bool, BackendError> {
        let global = entry.global();
        let Some(cursor) = global.and_then(|global| cursor::of_region(global, region)) else {
            return Ok(false);
        };
        let is_filled = |part: &Table| part.derived.feeds.get(&cursor).is_some_and(|feed| feed.is_filled);
        Ok(self.parts(entry).await?.iter().all(|part| part.as_ref().is_some_and(is_filled)))
    }

    /// What each open partition has of a table.
    async fn parts(&self, entry: &Table) -> Result<Vec<Option<Table>>, BackendError> {
        let asked =
            self.router.partitions().into_iter().map(|group| self.router.route(group, Operation::Tables));
        let part = |outcome| {
            if let Outcome::Tables(tables) = outcome { tables.get(&entry.id).cloned() } else { None }
        };
        join_all(asked).await.into_iter().map(|outcome| outcome.map(part)).collect()
    }

    /// Waits until the global indexes have the changes made so far. They need not drain, since other regions keep writing.
    async fn await_indexes(&self, entry: &Table) -> Result<(), BackendError> {
        let mut waits = Vec::new();
        for (group, partition) in &self.router.map().partitions {
            for index in &entry.schema.extras.global {
                let log = Query::Log { table: entry.id, cursor: index.id, after: None };
                waits.push(self.await_cursor(*group, partition.state == PartitionState::Closed, log));
            }
        }
        try_join_all(waits).await.map(drop)
    }

    /// Waits until the records that `log` returns all follow the present end of a partition's log.
    async fn await_cursor(&self, group: GroupId, is_closed: bool, log: Query) -> Result<(), BackendError> {
        let mut first_end = None;
        loop {
            let page = match self.router.route(group, Operation::Query(log.clone())).await? {
                Outcome::Log(page) if page.is_sealed == is_closed => page,
                Outcome::Log(_) => return Err(unavailable("a partition is being split")),
                Outcome::NoSuchTable | Outcome::Sealed if is_closed => return Ok(()),
                other => return Err(unexpected(&other)),
            };
            let end = *first_end.get_or_insert(page.end);
            if page.records.first().is_none_or(|(at, _)| *at > end) {
                return Ok(());
            }
            self.router.clock.sleep(POLL).await;
        }
    }

    /// Begins to remove this region's replica.
    pub(crate) async fn leave(&self, entry: Table) -> Result<Table, BackendError> {
        if entry.global().is_some_and(GlobalTable::is_leaving) {
            return Ok(entry);
        }
        if entry.is_strong() {
            return Err(BackendError::Validation(String::from(
                "A table with MultiRegionConsistency STRONG cannot be deleted while it has replicas: delete both with UpdateTable",
            )));
        }
        self.advance(&entry, ReplicaState::Deleting).await
    }

    /// Runs for as long as it is polled.
    pub(crate) async fn run(&self) {
        let find = || {
            let (tables, mut announced) = (self.tables.copy(), self.announced.lock());
            announced.retain(|table, _| tables.contains_key(table));
            let is_due = |entry: &&Table| {
                entry.serves()
                    && entry.global().is_some_and(|global| {
                        global.state() != ReplicaState::Active
                            || announced.get(&entry.id) != Some(&entry.version)
                    })
            };
            tables.values().filter(is_due).map(|entry| entry.schema.name.clone()).collect()
        };
        supervise(&self.router, find, |name| self.reconcile(name)).await;
    }

    async fn reconcile(&self, name: String) -> Result<(), BackendError> {
        let mut entry = self.tables.looked_up(&name).await?;
        let Some(global) = entry.global().cloned() else { return Ok(()) };
        self.tables.spread(&entry).await?;
        let (version, request) = (entry.version, RegionRequest::Announce(Box::new(entry.definition())));
        let others: Vec<_> = global.others().map(|(region, _)| region).collect();
        let asked: Vec<_> =
            others.iter().map(|region| self.regions.call::<Option<Announcement>>(region, &request)).collect();
        let (mut is_backfilled, mut outcome) = (true, Ok(()));
        for (region, response) in others.iter().zip(join_all(asked).await) {
            match response {
                Ok(Some(Announcement { table, has_backfilled })) => {
                    is_backfilled &= has_backfilled;
                    entry = self.change(entry, |own| merge(own, &table)).await?;
                }
                // Of the replica that was announced: an earlier response may have named a newer one.
                Ok(None) => {
                    entry = self.change(entry, |own| note_absent(own, region, global.id_of(region))).await?;
                }
                Err(error) => outcome = Err(error),
            }
        }
        outcome?;
        if entry.version != version {
            return Ok(());
        }
        let next = match global.state() {
            // It was protected after the request had checked that, and before the request took effect here.
            ReplicaState::Deleted if entry.schema.extras.is_protected => return self.detach(entry).await,
            ReplicaState::Deleted => return self.tables.remove(&entry).await,
            ReplicaState::Creating if is_backfilled => {
                self.await_indexes(&entry).await?;
                ReplicaState::Active
            }
            ReplicaState::Active if others.is_empty() => return self.dissolve(entry).await,
            ReplicaState::Deleting => {
                let cursors: Vec<_> =
                    others.iter().filter_map(|region| cursor::of_region(&global, region)).collect();
                if !is_drained(&self.router, &entry, &cursors).await? {
                    return Ok(());
                }
                ReplicaState::Deleted
            }
            _ => {
                self.announced.lock().insert(entry.id, version);
                return Ok(());
            }
        };
        tracing::info!("the replica of table {name} in {} is now {next:?}", global.region);
        self.advance(&entry, next).await.map(drop)
    }

    /// Makes the last replica an ordinary table.
    async fn dissolve(&self, entry: Table) -> Result<(), BackendError> {
        let ordinary = |table: &mut TableDefinition| {
            table.settings.global.take_if(|global| !global.is_leaving() && global.others().count() == 0);
        };
        self.change(entry, ordinary).await.map(drop)
    }

    /// Makes a replica that has left an ordinary table.
    async fn detach(&self, entry: Table) -> Result<(), BackendError> {
        let ordinary = |table: &mut TableDefinition| {
            table.settings.global.take_if(|global| global.state() == ReplicaState::Deleted);
        };
        self.change(entry, ordinary).await.map(drop)
    }

    async fn check(&self, entry: &Table, change: &ReplicaChange) -> Result<(), BackendError> {
        let (name, invalid) = (&entry.schema.name, |why| Err(BackendError::Validation(why)));
        for region in &change.create {
            if self.regions.others().all(|other| other != region) {
                let others = Vec::from_iter(self.regions.others()).join(", ");
                return invalid(format!("{region} is not another region of this store, which has: {others}"));
            }
            if self.regions.call(region, &RegionRequest::HasTable(name.clone())).await? {
                return invalid(format!("A table named {name} already exists in {region}"));
            }
        }
        for region in &change.delete {
            if self.regions.call(region, &RegionRequest::IsProtected(name.clone())).await? {
                return invalid(format!(
                    "The replica in {region} is protected against deletion. Disable deletion protection there first."
                ));
            }
        }
        let converts = change.is_strong == Some(true) && !change.create.is_empty();
        if converts && self.parts(entry).await?.iter().flatten().any(|part| part.items > 0) {
            return invalid(String::from("Only an empty table can get MultiRegionConsistency STRONG"));
        }
        Ok(())
    }
}

fn not_active(table: &str) -> BackendError {
    Exception::ResourceInUse.error(format!("Table {table} or one of its replicas is not ACTIVE"))
}

#[async_trait]
impl features::GlobalTables for GlobalTables {
    async fn update_replicas(&self, table: &str, change: &ReplicaChange) -> Result<(), BackendError> {
        let entry = self.tables.looked_up(table).await?;
        let id = self.router.clock.wall().cast_unsigned();
        let changed = |definition: &mut TableDefinition| {
            let Settings { global, .. } = &definition.settings;
            if !definition.settings.serves_items()
                || global.as_ref().is_some_and(|global| !global.is_settled())
            {
                return Err(not_active(table));
            }
            change.apply(definition, &self.regions.own, id).map_err(BackendError::Validation)
        };
        changed(&mut entry.definition())?;
        self.check(&entry, change).await?;

        let arbiter = change.arbiter(&self.regions.own);
        if arbiter != self.regions.own {
            return self.delete_through(arbiter, entry, &change.delete).await;
        }
        self.tables.amend(&entry, &changed).await.map(drop)
    }

    async fn conflicts(
        &self,
        table: &str,
        from: Vec<u8>,
    ) -> Result<(Vec<Conflict>, Option<Vec<u8>>), BackendError> {
        let (table, mut conflicts, mut next) =
            (self.tables.number(table, true).await?, Vec::new(), Some(from));
        while let Some(from) = next.take_if(|_| conflicts.is_empty()) {
            let found;
            (found, next) =
                rows(&self.router, (table, conflicts_of(table)), &(Bound::Included(from), Bound::Unbounded))
                    .await?;
            for (_, row) in found {
                conflicts.extend(decode::<Vec<Conflict>>(&row).map_err(unreadable)?);
            }
        }
        Ok((conflicts, next))
    }
}
