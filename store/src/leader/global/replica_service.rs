//! What a node does for requests about the items of this region's replicas.

use std::sync::Arc;

use super::regions::{Heads, Target};
use crate::api::backend::BackendError;
use crate::item::key::KeyRange;
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::control::Import;
use crate::leader::protocol::global_items::register::{Register, Step};
use crate::leader::protocol::global_items::update::Update;
use crate::leader::protocol::operation::{Operation, Query};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::row_format::{decode, hash_of, versions_of};
use crate::leader::route::partitions::{at_hash, import_all, importing, rows, unexpected};
use crate::leader::route::{Router, unavailable, unreadable};
use crate::leader::tables::Tables;

/// Serves other regions, and this region's own proposers.
pub(crate) struct ReplicaService {
    pub(crate) router: Arc<Router>,
    pub(crate) tables: Arc<Tables>,
}

impl ReplicaService {
    /// Partitions check the replica's id again, in their logs.
    async fn number(&self, target: &Target) -> Result<TableId, BackendError> {
        let entry = self.tables.entry(&target.table).await?;
        let is_it = entry.global().is_some_and(|global| global.own_id() == target.id);
        is_it.then_some(entry.id).ok_or_else(|| unavailable("the region does not have this replica"))
    }

    pub(crate) async fn replicate(
        &self,
        target: &Target,
        updates: Vec<(Vec<u8>, Update)>,
    ) -> Result<bool, BackendError> {
        let (table, id) = (self.number(target).await?, target.id);
        import_all(&self.router, table, updates, Update::item, move |chunk| Import::Updates(id, chunk)).await
    }

    /// Takes a step of Paxos, or without one only reads.
    pub(crate) async fn paxos(
        &self,
        target: &Target,
        key: Vec<u8>,
        step: Option<Step>,
    ) -> Result<Register, BackendError> {
        let (table, id, hash) = (self.number(target).await?, target.id, hash_of(&key));
        let operation = match step {
            Some(step) => importing(&self.router, table, Import::Paxos(id, key, step)),
            None => Operation::Query(Query::Register { table, id, key }),
        };
        match at_hash(&self.router, hash, operation).await?.0 {
            Outcome::Register(register) => Ok(*register),
            other => Err(unexpected(&other)),
        }
    }

    pub(crate) async fn heads(&self, target: &Target, range: &KeyRange) -> Result<Heads, BackendError> {
        let table = self.number(target).await?;
        let (found, next) = rows(&self.router, (table, versions_of(table)), range).await?;
        let head = |(key, row): (Vec<u8>, Vec<u8>)| {
            let register: Register = decode(&row).map_err(unreadable)?;
            Ok((key, (register.decided.number, register.accepted.is_some())))
        };
        Ok((found.into_iter().map(head).collect::<Result<_, BackendError>>()?, next))
    }
}
