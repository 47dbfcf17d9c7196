//! The workloads of single items, and the mix of operations that describes each load on items.

use std::ops::Range;

use growler_checker::history::Key;

use super::{BATCH, COLD, GET, Items, NESTED, PUT, QUERY, SCAN, TXN, UPDATE, races};
use crate::descriptor::prelude::*;
use crate::generator::Life;

/// Which generator makes a load.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pattern {
    /// Reads and writes of the items of an epoch.
    Mixed,
    /// Races to create an item.
    Creation,
    /// Transactions that read each version that they replace.
    Versions,
    /// Transactional reads of items that are written once.
    Forks,
}

/// The mix of operations of one workload.
pub(crate) struct Mix {
    pub(crate) pattern: Pattern,
    /// The groups of an epoch, and the items of each.
    pub(crate) groups: usize,
    pub(crate) items: usize,
    /// The weight of each `via` among the writes.
    pub(crate) writes: &'static [(&'static str, u32)],
    /// The same for reads. The server must support the first.
    pub(crate) reads: &'static [(&'static str, u32)],
    /// Whether items are deleted too. If not, each is created before it is updated.
    pub(crate) removes: bool,
    pub(crate) layout: Layout,
    /// The fraction of single writes that go to cold items.
    pub(crate) cold_writes: f64,
}

pub(crate) static ITEM: Descriptor = Descriptor {
    name: "item",
    about: "Updates of several attributes, read by every API call: no read may see half an update",
    stores: &["leader"],
    model: "register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "UpdateItem", "GetItem"],
    lags: false,
    scenario: Scenario { functions: &["write", "read"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Items::new(&ITEM, &ITEM_MIX, shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["BatchGetItem", "Query", "Scan"],
        cost: |load| {
            Cost::new(spending(1.45, 0.58, 0.0, 1.5), ITEM_MIX.items_in(load), spending(4.0, 1.5, 0.0, 3.0))
        },
        contribution: Contribution { ok: 2.5, contended: 0.007 },
        footprint: Footprint { disk_bytes: 380, memory_bytes: 700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 5,
            statement: "an update of several attributes is atomic",
            source: Audited::TRANSACTIONS,
            causes: &[Cause::TornItems],
        }),
    }),
    external: None,
};

pub(super) static ITEM_MIX: Mix = Mix {
    groups: 4,
    items: 4,
    writes: &[(NESTED, 4), (UPDATE, 2)],
    reads: &[(GET, 4), (QUERY, 2), (SCAN, 1), (BATCH, 1), (TXN, 1)],
    removes: false,
    ..Mix::DEFAULT
};

pub(crate) static BATCHES: Descriptor = Descriptor {
    name: "batch",
    about: "BatchWriteItem and BatchGetItem of many items: exactly what is not listed as unprocessed is applied",
    stores: &["leader"],
    model: "register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "GetItem", "BatchWriteItem", "BatchGetItem"],
    lags: false,
    scenario: Scenario { functions: &["write", "read"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Items::new(&BATCHES, &BATCH_MIX, shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["DeleteItem"],
        cost: |load| {
            let items = BATCH_MIX.items_in(load) + (0.58 * load.operations).min(COLD as f64);
            Cost::new(spending(1.0, 2.1, 0.0, 4.2), items, load.final_read(0.1, 1.0))
        },
        contribution: Contribution { ok: 5.0, contended: 0.004 },
        footprint: Footprint { disk_bytes: 340, memory_bytes: 900, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 8,
            statement: "a batch processes exactly the items that it does not list as unprocessed",
            source: "API Reference, BatchWriteItem",
            causes: &[Cause::BatchWrites, Cause::BatchReads],
        }),
    }),
    external: None,
};

pub(super) static BATCH_MIX: Mix = Mix {
    groups: 4,
    items: 25,
    writes: &[(BATCH, 2), (PUT, 5)],
    reads: &[(GET, 3), (BATCH, 2)],
    ..Mix::DEFAULT
};

pub(crate) static CANCEL: Descriptor = Descriptor {
    name: "cancel",
    about: "Transactions that always fail a condition, beside plain writers: they must have no effect",
    stores: &["leader"],
    model: "cas-register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "DeleteItem", "GetItem", "TransactWriteItems"],
    lags: false,
    scenario: Scenario { functions: &["write", "read"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Items::new(&CANCEL, &CANCEL_MIX, shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["Query"],
        cost: |load| {
            Cost::new(spending(1.33, 0.4, 0.68, 0.9), CANCEL_MIX.items_in(load), load.final_read(1.4, 1.4))
        },
        contribution: Contribution { ok: 1.7, contended: 0.005 },
        footprint: Footprint { disk_bytes: 370, memory_bytes: 700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 15,
            statement: "a cancelled transaction has no effect, and undoes no other write",
            source: Audited::TRANSACTIONS,
            causes: &[Cause::Cancellation],
        }),
    }),
    external: None,
};

pub(super) static CANCEL_MIX: Mix = Mix {
    groups: 4,
    items: 8,
    writes: &[(PUT, 2), (TXN, 1)],
    reads: &[(GET, 3), (QUERY, 1)],
    ..Mix::DEFAULT
};

pub(crate) static UPSERT: Descriptor = Descriptor {
    name: "upsert",
    about: "Clients that race to create the same item, which is then deleted: exactly one succeeds",
    stores: &["leader"],
    model: "cas-register",
    promises: &["linearizable", "dynamodb-region"],
    needs: table_and!["PutItem", "UpdateItem", "DeleteItem", "GetItem"],
    lags: false,
    scenario: Scenario { functions: &["write", "read", "cas"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Items::new(&UPSERT, &UPSERT_MIX, shape).with_races(shape)),
        promised: promised::ITEMS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["BatchWriteItem", "PartiQLInsert", "PartiQLUpdate"],
        cost: |load| {
            Cost::new(
                spending(1.0, 0.45, 0.95, 0.13),
                load.pool(f64::MAX) + races::count(load.operations),
                load.final_read(1.0, 1.0),
            )
        },
        contribution: Contribution { ok: 0.33, contended: 0.11 },
        footprint: Footprint { disk_bytes: 340, memory_bytes: 700, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 2,
            statement: "when clients race to create or replace an item under a condition, exactly one succeeds",
            source: Audited::CONDITIONS,
            causes: &[Cause::Conditions],
        }),
    }),
    external: None,
};

pub(super) static UPSERT_MIX: Mix = Mix {
    pattern: Pattern::Creation,
    groups: 0,
    items: 0,
    writes: &[(PUT, 3), (UPDATE, 2), (TXN, 1), (BATCH, 1)],
    reads: &[(GET, 1)],
    ..Mix::DEFAULT
};

impl Mix {
    pub(crate) const DEFAULT: Self = Self {
        pattern: Pattern::Mixed,
        groups: 4,
        items: 8,
        writes: &[],
        reads: &[],
        removes: true,
        layout: Layout::Composite,
        cold_writes: 0.0,
    };

    pub(crate) fn key(group: usize, item: usize) -> Key {
        Key::from(format!("g{group}/{item:02}"))
    }

    /// The group of a key. Groups are numbered through all epochs.
    pub(crate) fn group_of(key: &str) -> Option<usize> {
        key.strip_prefix('g')?.split_once('/')?.0.parse().ok()
    }

    pub(crate) fn groups_of(&self, epoch: usize) -> Range<usize> {
        epoch * self.groups..(epoch + 1) * self.groups
    }

    /// The items of these groups, in order.
    pub(crate) fn keys(&self, groups: Range<usize>) -> impl Iterator<Item = Key> {
        let items = self.items;
        groups.flat_map(move |group| (0..items).map(move |item| Self::key(group, item)))
    }

    /// Retired items stay in the table, so epochs are longer where some reads cover all of it.
    pub(super) fn life(&self) -> Life {
        let usual = Life::of_keys(self.groups * self.items);
        match self.layout {
            // The check of indexes needs the whole history anyway, so only indeterminate writes end an epoch.
            Layout::Indexed => Life { operations: u64::MAX, indeterminate: 2 * usual.indeterminate },
            _ if self.reads.iter().any(|(way, _)| *way == SCAN) => {
                Life { operations: 4 * usual.operations, ..usual }
            }
            _ => usual,
        }
    }

    /// The items of all epochs of a load.
    pub(crate) fn items_in(&self, load: &Load) -> f64 {
        (self.groups * self.items) as f64 * load.epochs(self.life())
    }
}
