//! What requests cost, and the same capacity for every table (`--set capacity=N`).
//!
//! Each table and each index has N read units and N write units a second. A partition gets its range's fraction of them, in
//! a token bucket on the node that serves it; the bucket holds at most the burst window's worth. A request is admitted while
//! the balance is positive, and is charged afterwards, which may overdraw it. A rejected request never reaches the log.
//!
//! [`super::capacity`] enforces each table's own throughput instead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::protocol::command::{Command, Reply, TableId};
use super::protocol::map::PartitionMap;
use super::protocol::operation::Operation;
use super::protocol::outcome::Outcome;
use super::protocol::table::{Entries, Table};
use super::protocol::transaction::{Part, Prepared};
use super::protocol::usage::{Account, Resource};
use super::protocol::wire::GroupId;
use crate::bugs::{Bug, Bugs};
use crate::item::index::IndexId;
use crate::item::size::{item_size, read_units, write_units};
use crate::item::{Index, Item};
use crate::mutation::{Action, Mutation, MutationRefused, Throttled};
use crate::world::{Clock, Mono};

/// The buckets of the partitions that a node serves.
pub(crate) struct Admission {
    clock: Arc<dyn Clock>,
    map: watch::Receiver<Arc<PartitionMap>>,
    /// The units a second of each table and index.
    capacity: f64,
    burst: Duration,
    /// The units in each bucket, and when that was.
    buckets: Mutex<BTreeMap<Account, (f64, Mono)>>,
    bugs: Bugs,
}

/// What a request is charged for.
pub(crate) enum Bill {
    Read(TableId, Option<IndexId>),
    /// With the item, if it is a put.
    Write(TableId, Option<Item>),
    /// One partition's part of a transaction, at twice the price.
    Transaction {
        reads: bool,
        items: Vec<(TableId, usize)>,
    },
}

impl Admission {
    pub(crate) fn new(
        clock: Arc<dyn Clock>,
        map: watch::Receiver<Arc<PartitionMap>>,
        capacity: u32,
        burst: Duration,
        bugs: Bugs,
    ) -> Self {
        Self { clock, map, capacity: capacity.into(), burst, buckets: Mutex::default(), bugs }
    }

    /// Adds units to a bucket, and returns its balance.
    fn change(&self, account: Account, by: f64) -> f64 {
        let rate = self.capacity * share(&self.map.borrow(), account.1);
        let now = self.clock.now();
        let mut buckets = self.buckets.lock();
        // A new bucket holds one second's units.
        let (units, since) = buckets.entry(account).or_insert((rate, now));
        *units = (*units + (now - *since).as_secs_f64() * rate).min(self.burst.as_secs_f64() * rate) + by;
        *since = now;
        *units
    }

    /// The first resource of a request that has no capacity left.
    pub(crate) fn lacks(&self, group: GroupId, tables: &Entries, bill: &Bill) -> Option<Throttled> {
        let is_empty = |resource: &Resource| self.change((*resource, group), 0.0) <= 0.0;
        let resource = bill.resources(tables).into_iter().find(is_empty)?;
        if self.bugs.has(Bug::RejectionsCharged) {
            self.change((resource, group), -1.0);
        }
        Some(throttled(tables.get(&resource.table)?, resource))
    }

    /// Charges a request for the units that it consumed, times `price`.
    pub(crate) fn charge(&self, group: GroupId, tables: &Entries, bill: Bill, outcome: &Outcome, price: f64) {
        for (resource, units) in bill.costs(tables, outcome) {
            self.change((resource, group), -units * price);
        }
    }
}

/// A partition's part of the hash space. One that this node has not heard of yet counts as an average one.
pub(crate) fn share(map: &PartitionMap, group: GroupId) -> f64 {
    match map.partitions.get(&group) {
        Some(partition) => ((partition.range.1 - partition.range.0) as f64 + 1.0) / u64::MAX as f64,
        None => 1.0 / map.open().count() as f64,
    }
}

/// The error for a resource that has no capacity left.
pub(crate) fn throttled(table: &Table, resource: Resource) -> Throttled {
    let index = table.schema.extras.indexes().find(|index| Some(index.id) == resource.index);
    Throttled {
        table: table.schema.name.clone(),
        index: index.map(|index| index.name.clone()),
        reads: resource.reads,
    }
}

/// The units of a write, for the table first and then for each global index.
pub(crate) fn write_costs(
    tables: &Entries,
    table: TableId,
    old: Option<&Item>,
    new: Option<&Item>,
) -> Vec<(Resource, f64)> {
    let size = old.map_or(0, item_size).max(new.map_or(0, item_size));
    let mut costs = vec![(Resource { table, index: None, reads: false }, write_units(size))];
    let Some(entry) = tables.get(&table) else { return costs };
    for index in &entry.schema.extras.global {
        let changes = entry.schema.entry_changes(index, old, new);
        let size = |item: &Item| write_units(item_size(item));
        let units = changes.iter().map(|change| change.item.as_ref().map_or(1.0, size)).sum();
        costs.push((Resource { table, index: Some(index.id), reads: false }, units));
    }
    costs
}

/// The item of a put.
pub(crate) fn put(mutation: &Mutation) -> Option<&Item> {
    match &mutation.action {
        Action::Put(item) => Some(item),
        _ => None,
    }
}

impl Bill {
    /// None for an operation that is not a client's.
    pub(crate) fn of(operation: &Operation) -> Option<Self> {
        match operation {
            Operation::Get { table, .. } => Some(Self::Read(*table, None)),
            Operation::Range { read, .. } => Some(Self::Read(read.table, read.index)),
            Operation::Look(look) if look.shows_items => {
                let items = look.keys.iter().map(|(table, _)| (*table, 0)).collect();
                Some(Self::Transaction { reads: true, items })
            }
            Operation::Propose(Command::Write { table, mutation, .. }) => {
                Some(Self::Write(*table, put(mutation).cloned()))
            }
            Operation::Propose(Command::Prepare(part)) => {
                let size = |mutation| put(mutation).map_or(0, item_size);
                let items = part.steps.iter().map(|step| (step.table, size(&step.mutation))).collect();
                Some(Self::Transaction { reads: false, items })
            }
            _ => None,
        }
    }

    /// The resources that must have capacity left. A write needs its table, and then each global index.
    pub(crate) fn resources(&self, tables: &Entries) -> Vec<Resource> {
        let read = |table, index| Resource { table, index, reads: true };
        let write = |table: TableId| {
            let indexes = tables.get(&table).into_iter().flat_map(|entry| &entry.schema.extras.global);
            let all = std::iter::once(None).chain(indexes.map(|index: &Index| Some(index.id)));
            all.map(move |index| Resource { table, index, reads: false })
        };
        match self {
            Self::Read(table, index) => vec![read(*table, *index)],
            Self::Write(table, _) => write(*table).collect(),
            Self::Transaction { reads: true, items } => items.iter().map(|item| read(item.0, None)).collect(),
            Self::Transaction { reads: false, items } => {
                items.iter().flat_map(|item| write(item.0)).collect()
            }
        }
    }

    /// The units that the request took.
    pub(crate) fn costs(self, tables: &Entries, outcome: &Outcome) -> Vec<(Resource, f64)> {
        let read = |table, index, bytes| vec![(Resource { table, index, reads: true }, read_units(bytes))];
        match (self, outcome) {
            (Self::Read(table, index), Outcome::Item(item)) => {
                read(table, index, item.as_ref().map_or(0, item_size))
            }
            (Self::Read(table, index), Outcome::Page(items, _)) => {
                read(table, index, items.iter().map(item_size).sum())
            }
            (Self::Write(table, put), Outcome::Applied(Reply::Written(Ok(done)))) => {
                write_costs(tables, table, done.old.as_ref(), done.new.as_ref().or(put.as_ref()))
            }
            (Self::Write(table, _), Outcome::Applied(Reply::Written(Err(_)))) => {
                vec![(Resource { table, index: None, reads: false }, 1.0)]
            }
            (Self::Transaction { reads, items }, _) => {
                let units = |bytes| 2.0 * if reads { read_units(bytes) } else { write_units(bytes) };
                let cost = |(table, bytes)| (Resource { table, index: None, reads }, units(bytes));
                items.into_iter().map(cost).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// The response to an operation for which there is no capacity.
pub(crate) fn refusal(operation: &Operation, throttled: Throttled) -> Outcome {
    match operation {
        Operation::Propose(Command::Write { .. }) => {
            Outcome::Applied(Reply::Written(Err(MutationRefused::Throttled(throttled))))
        }
        // One that reads repeats a committed transaction, which must not be reported as cancelled.
        Operation::Propose(Command::Prepare(part)) if !throttled.reads => {
            let Part { steps, .. } = part.as_ref();
            let refusals = steps.iter().map(|_| Some(MutationRefused::Throttled(throttled.clone())));
            Outcome::Applied(Reply::Prepared(Prepared::Refused(refusals.collect())))
        }
        _ => Outcome::Throttled(throttled),
    }
}
