//! Admits clients' requests at the node that receives them, before they are forwarded or logged.
//!
//! With `--set capacity=table`, a request first needs units in this node's [`buckets`]. Nodes report their use to the
//! [`allocator`] and get new rates in return; [`scaling`] works from the same reports. With any setting, a request then needs a
//! slot from the [`queue`].
//!
//! A transaction is admitted as a whole. A write needs capacity in its table and in every global index. Failed conditions
//! consume capacity; rejections do not. Transactional writes are priced by their request: an update or deletion costs two
//! units of the table. A transaction that is repeated with its `ClientRequestToken` is priced as a read of the same size, so
//! the node first asks the partition of its first item whether it has committed.
//!
//! The limit is an average: an overdraft of a second or two is repaid afterwards. A table starts with one second's worth of
//! burst capacity, also when the catalogue's leader changes. A node without a recent grant admits an equal part of each
//! partition's share.

mod allocator;
mod buckets;
mod queue;
mod scaling;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use parking_lot::Mutex;

use self::allocator::Allocator;
use self::buckets::Buckets;
use self::queue::{Queue, Slot};
use super::admission::{Bill, put, share, throttled, write_costs};
use super::protocol::cluster_message::Message;
use super::protocol::command::TableId;
use super::protocol::operation::{Operation, Query};
use super::protocol::outcome::Outcome;
use super::protocol::table::Entries;
use super::protocol::usage::{Account, Grants, Report, Resource};
use super::protocol::wire::{CATALOGUE, GroupId};
use super::route::{Router, unavailable};
use super::state_machine::catalogue::by_name;
use super::tables::Tables;
use crate::api::backend::{BackendError, Consistency, Limit, Together, Transaction};
use crate::bugs::Bug;
use crate::item::Billing;
use crate::item::definition::TableDefinition;
use crate::item::key::PrimaryKey;
use crate::item::size::{item_size, read_units};
use crate::leader::options::{CapacityOptions, Scaling};
use crate::mutation::Throttled;

/// How often a node reports its use.
const ROUND: Duration = Duration::from_millis(250);

/// A node's admission control.
pub(crate) struct Capacity {
    router: Arc<Router>,
    tables: Arc<Tables>,
    options: CapacityOptions,
    queue: Queue,
    buckets: Mutex<Buckets>,
    allocator: Mutex<Allocator>,
}

/// An admitted request. It has paid the least that it can cost, and holds a slot until it is dropped.
pub(crate) struct Ticket<'a> {
    capacity: &'a Capacity,
    _slot: Slot<'a>,
    prepaid: Vec<(Account, f64)>,
    /// What is still to be priced by the outcome: the bill, its partition, and the price of a unit.
    open: Option<(Bill, GroupId, f64)>,
}

impl Capacity {
    pub(crate) fn new(router: Arc<Router>, tables: Arc<Tables>, options: &CapacityOptions) -> Self {
        Self {
            queue: Queue::new(router.clock.clone(), options.max_requests, options.queue_timeout),
            buckets: Mutex::default(),
            allocator: Mutex::new(Allocator::new(options.burst)),
            options: *options,
            router,
            tables,
        }
    }

    /// The tables, if their throughput is enforced.
    fn enforced(&self) -> Option<Arc<Entries>> {
        self.options.per_table.then(|| self.tables.copy())
    }

    /// Admits an operation on one partition.
    pub(crate) async fn admit(
        &self,
        table: &str,
        hash: u64,
        consistency: Consistency,
        operation: impl Fn(TableId) -> Operation,
    ) -> Result<Ticket<'_>, BackendError> {
        let (mut prepaid, mut open) = (Vec::new(), None);
        if let Some(tables) = self.enforced()
            && let Some(entry) = by_name(&tables, table)
            && let Some(mut bill) = Bill::of(&operation(entry.id))
        {
            if let Bill::Read(_, index) = &mut bill {
                // A local index uses its table's capacity.
                *index = index.filter(|id| entry.schema.extras.global.iter().any(|index| index.id == *id));
            }
            let group = self.router.group_of(hash);
            let price = if consistency == Consistency::Strong { 1.0 } else { 0.5 };
            // A write may leave the indexes as they are.
            let least = std::iter::once(price).chain(std::iter::repeat(0.0));
            prepaid.extend(bill.resources(&tables).into_iter().map(|resource| (resource, group)).zip(least));
            open = Some((bill, group, price));
        }
        self.enter(table, prepaid, open).await
    }

    /// Admits a whole transaction. It is priced by its request, since its outcome need not show the items. One that repeats a
    /// committed transaction is priced as a read.
    pub(crate) async fn admit_writes(&self, transaction: &Transaction) -> Result<Ticket<'_>, BackendError> {
        let mut prepaid = Vec::new();
        if let Some(tables) = self.enforced() {
            let is_repeat = Box::pin(self.is_repeat(transaction)).await?;
            for mutation in &transaction.mutations {
                let Some(entry) = by_name(&tables, &mutation.table) else { continue };
                let group = self.router.group_of(mutation.key.partition_hash());
                if is_repeat {
                    let resource = Resource { table: entry.id, index: None, reads: true };
                    prepaid.push(((resource, group), 2.0 * read_units(put(mutation).map_or(0, item_size))));
                    continue;
                }
                for (resource, units) in write_costs(&tables, entry.id, None, put(mutation)) {
                    let price = if resource.index.is_none() { 2.0 } else { 1.0 };
                    prepaid.push(((resource, group), price * units));
                }
            }
        }
        let table = transaction.mutations.first().map_or("", |mutation| &mutation.table);
        self.enter(table, prepaid, None).await
    }

    /// Whether a transaction has committed with its token. The partition of its first item knows.
    async fn is_repeat(&self, transaction: &Transaction) -> Result<bool, BackendError> {
        let (Some(token), Some(first)) = (&transaction.token, transaction.mutations.first()) else {
            return Ok(false);
        };
        let query = Query::Committed { token: token.clone(), fingerprint: transaction.fingerprint() };
        let deadline = self.router.deadline();
        loop {
            let home = self.router.group_of(first.key.partition_hash());
            match self.router.route(home, Operation::Query(query.clone())).await? {
                Outcome::Sealed => self.router.await_map(deadline).await?,
                outcome => return Ok(matches!(outcome, Outcome::Committed(true))),
            }
        }
    }

    /// Admits a transaction that reads.
    pub(crate) async fn admit_reads(
        &self,
        keys: &[(String, PrimaryKey)],
    ) -> Result<Ticket<'_>, BackendError> {
        let mut prepaid = Vec::new();
        if let Some(tables) = self.enforced() {
            for (table, key) in keys {
                // No table has the number 0, so one that is unknown here has no limit.
                let table = by_name(&tables, table).map_or(0, |entry| entry.id);
                let resource = Resource { table, index: None, reads: true };
                prepaid.push(((resource, self.router.group_of(key.partition_hash())), 2.0));
            }
        }
        self.enter(keys.first().map_or("", |(table, _)| table), prepaid, None).await
    }

    async fn enter(
        &self,
        table: &str,
        prepaid: Vec<(Account, f64)>,
        open: Option<(Bill, GroupId, f64)>,
    ) -> Result<Ticket<'_>, BackendError> {
        if !prepaid.is_empty() {
            self.prepay(&prepaid)?;
        }
        let Some(slot) = self.queue.enter(table).await else {
            self.pay(refund(&prepaid));
            let what = Throttled { table: table.to_owned(), index: None, reads: false };
            return Err(BackendError::Throttled(Limit::Queue, what));
        };
        Ok(Ticket { capacity: self, _slot: slot, prepaid, open })
    }

    /// Pays into all accounts, or into none if one of them is empty.
    fn prepay(&self, costs: &[(Account, f64)]) -> Result<(), BackendError> {
        let (tables, map, now) = (self.tables.copy(), self.router.map(), self.router.clock.now());
        let mut buckets = self.buckets.lock();
        for &(account @ (resource, group), units) in costs {
            let Some(entry) = tables.get(&resource.table) else { continue };
            let index = entry.schema.extras.global.iter().find(|index| Some(index.id) == resource.index);
            let rate = entry.limit(index, resource.reads).map(|limit| limit as f64 * share(&map, group));
            let is_empty = rate.is_some_and(|rate| !buckets.has_units(now, account, rate, map.nodes.len()));
            if is_empty
                || self.router.bugs.has(Bug::ThrottlesAllTables) && buckets.is_partition_throttled(account)
            {
                if self.router.bugs.has(Bug::RejectionsCharged) {
                    buckets.pay(account, units);
                }
                let on_demand = entry.schema.billing == Billing::PayPerRequest;
                let limit = if on_demand { Limit::OnDemand } else { Limit::Provisioned };
                return Err(BackendError::Throttled(limit, throttled(entry, resource)));
            }
        }
        costs.iter().for_each(|(account, units)| buckets.pay(*account, *units));
        Ok(())
    }

    fn pay(&self, costs: impl Iterator<Item = (Account, f64)>) {
        let mut buckets = self.buckets.lock();
        costs.for_each(|(account, units)| buckets.pay(account, units));
    }

    /// Responds to a node's report, as the catalogue's leader.
    pub(crate) fn allocate(&self, report: Report) -> Result<Grants, BackendError> {
        if !self.router.leads(CATALOGUE) {
            return Err(unavailable("this node does not lead the catalogue"));
        }
        let mut limits = BTreeMap::new();
        for entry in self.tables.copy().values() {
            let indexes = std::iter::once(None).chain(entry.schema.extras.global.iter().map(Some));
            for (index, reads) in indexes.flat_map(|index| [(index, true), (index, false)]) {
                let resource = Resource { table: entry.id, index: index.map(|index| index.id), reads };
                limits.extend(entry.limit(index, reads).map(|limit| (resource, limit)));
            }
        }
        Ok(self.allocator.lock().allocate(self.router.clock.now(), report, &limits, &self.router.map()))
    }

    /// Reports use and scales tables, as far as the settings ask for it, for as long as it is polled.
    pub(crate) async fn run(&self) {
        match &self.options.scaling {
            Some(bounds) => join(self.report(), self.scale(bounds)).await.0,
            None if self.options.per_table => self.report().await,
            None => {}
        }
    }

    async fn report(&self) {
        let (node, mut last) = (self.router.me, self.router.clock.now());
        loop {
            self.router.clock.sleep(ROUND).await;
            let leader = self.router.member(CATALOGUE).and_then(|catalogue| catalogue.status().leader);
            let Some(leader) = leader else { continue };
            let now = self.router.clock.now();
            let report = Report { node, usage: self.buckets.lock().report((now - last).max(ROUND)) };
            last = now;
            let grants = if leader == node {
                self.allocate(report).ok()
            } else {
                self.router.peers.send(leader, &Message::Usage(report), 4 * ROUND).await.ok()
            };
            if let Some(grants) = grants {
                self.buckets.lock().grant(self.router.clock.now(), grants);
            }
        }
    }

    async fn scale(&self, bounds: &Scaling) {
        loop {
            self.router.clock.sleep(ROUND).await;
            if !self.router.leads(CATALOGUE) {
                continue;
            }
            let used = self.allocator.lock().utilization(self.router.clock.now(), bounds.window);
            let mut changes = BTreeMap::<TableId, Vec<_>>::new();
            for (resource, from, utilization) in used {
                let to = scaling::scaled(from, utilization, bounds);
                if to != from {
                    changes.entry(resource.table).or_default().push((resource, from, to));
                }
            }
            join_all(changes.into_iter().map(|(table, changes)| self.rescale(table, changes))).await;
        }
    }

    async fn rescale(&self, table: TableId, changes: Vec<(Resource, u64, u64)>) {
        let tables = self.tables.copy();
        let Some(entry) = tables.get(&table).filter(|entry| entry.schema.billing != Billing::PayPerRequest)
        else {
            return;
        };
        let change = |table: &mut TableDefinition| {
            for &(resource, from, to) in &changes {
                scaling::rescale(&mut table.schema, resource, from, to);
            }
            Ok::<_, BackendError>(())
        };
        let table = entry.schema.name.as_str();
        match self.tables.alter(table, &change).await {
            Ok(entry) => {
                tracing::info!(table, capacity = ?entry.schema.billing, "auto scaling changed a table");
            }
            Err(error) => tracing::debug!(table, %error, "auto scaling waits for the next window"),
        }
    }
}

fn refund(paid: &[(Account, f64)]) -> impl Iterator<Item = (Account, f64)> {
    paid.iter().map(|(account, units)| (*account, -units))
}

impl Ticket<'_> {
    /// Pays the rest of what an operation took.
    pub(crate) fn settle(self, outcome: &Outcome) {
        let Some((bill, group, price)) = self.open else { return };
        let costs = bill.costs(&self.capacity.tables.copy(), outcome).into_iter();
        let costs = costs.map(|(resource, units)| ((resource, group), units * price));
        self.capacity.pay(costs.chain(refund(&self.prepaid)));
    }

    /// Pays the rest of what a transaction read.
    pub(crate) fn settle_reads(self, read: &Together) {
        if let Together::Items(items) = read
            && !self.prepaid.is_empty()
        {
            let units = items.iter().map(|item| 2.0 * read_units(item.as_ref().map_or(0, item_size)));
            self.capacity
                .pay(self.prepaid.iter().zip(units).map(|((account, paid), units)| (*account, units - paid)));
        }
    }
}
