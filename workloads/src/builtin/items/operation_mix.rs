//! What each workload of items does, how often, and to how many.

use growler_checker::dynamodb::item::Layout;
use growler_checker::history::Key;

use super::{BATCH, GET, NESTED, PUT, QUERY, SCAN, TXN, UPDATE};
use crate::workload::Description;

/// One of the workloads.
pub(crate) struct Habits {
    pub(crate) description: Description,
    /// Groups of items, and the items of each.
    pub(crate) groups: usize,
    pub(crate) items: usize,
    /// How often it writes in each way.
    pub(crate) writes: &'static [(&'static str, u32)],
    /// How often it reads in each way. The first one is offered by every system that can run it.
    pub(crate) reads: &'static [(&'static str, u32)],
    /// Whether items are also removed. Where they are not, they are there from the start.
    pub(crate) removes: bool,
    pub(crate) layout: Layout,
    /// The fraction of single writes that go to cold items.
    pub(crate) cold_writes: f64,
}

const DESCRIPTION: Description = Description {
    name: "",
    about: "",
    stores: &["leader"],
    model: "register",
    promises: &["linearizable", "dynamodb-region"],
    needs: &[],
    lags: false,
};

/// `growler list workloads`: items of several attributes.
pub(crate) static ITEM: Habits = Habits {
    description: Description {
        name: "item",
        about: "Updates of several attributes, read by every API call: no read may see half an update",
        needs: &["CreateTable", "DescribeTable", "DeleteTable", "PutItem", "UpdateItem", "GetItem"],
        ..DESCRIPTION
    },
    groups: 4,
    items: 4,
    writes: &[(NESTED, 4), (UPDATE, 2)],
    reads: &[(GET, 4), (QUERY, 2), (SCAN, 1), (BATCH, 1), (TXN, 1)],
    removes: false,
    ..Habits::DEFAULT
};

/// `growler list workloads`: batches.
pub(crate) static BATCHES: Habits = Habits {
    description: Description {
        name: "batch",
        about: "BatchWriteItem and BatchGetItem of many items: exactly what is not listed as unprocessed is applied",
        needs: &[
            "CreateTable",
            "DescribeTable",
            "DeleteTable",
            "PutItem",
            "GetItem",
            "BatchWriteItem",
            "BatchGetItem",
        ],
        ..DESCRIPTION
    },
    groups: 4,
    items: 25,
    writes: &[(BATCH, 2), (PUT, 5)],
    reads: &[(GET, 3), (BATCH, 2)],
    ..Habits::DEFAULT
};

/// `growler list workloads`: transactions without effect.
pub(crate) static CANCEL: Habits = Habits {
    description: Description {
        name: "cancel",
        about: "Transactions that always fail a condition, beside plain writers: they must have no effect",
        model: "cas-register",
        needs: &[
            "CreateTable",
            "DescribeTable",
            "DeleteTable",
            "PutItem",
            "DeleteItem",
            "GetItem",
            "TransactWriteItems",
        ],
        ..DESCRIPTION
    },
    groups: 4,
    items: 8,
    writes: &[(PUT, 2), (TXN, 1)],
    reads: &[(GET, 3), (QUERY, 1)],
    ..Habits::DEFAULT
};

/// `growler list workloads`: transactions over registers.
pub(crate) static RW_REGISTER: Habits = Habits {
    description: Description {
        name: "rw-register",
        about: "Transactions of conditional puts and ConditionChecks, beside every kind of read",
        model: "rw-register",
        promises: &[
            "dynamodb-region",
            "read-committed",
            "snapshot-isolation",
            "serializable",
            "strict-serializable",
        ],
        needs: &[
            "CreateTable",
            "DescribeTable",
            "DeleteTable",
            "PutItem",
            "GetItem",
            "TransactWriteItems",
            "TransactGetItems",
        ],
        ..DESCRIPTION
    },
    groups: 8,
    items: 6,
    writes: &[(PUT, 1), (TXN, 4)],
    reads: &[(GET, 1), (TXN, 3), (QUERY, 1), (BATCH, 1)],
    ..Habits::DEFAULT
};

/// `growler list workloads`: writes that all see in one order.
pub(crate) static LONG_FORK: Habits = Habits {
    description: Description {
        name: "long-fork",
        about: "Transactional reads of items that are written once: all must see the writes in the same order",
        needs: &["CreateTable", "DescribeTable", "DeleteTable", "PutItem", "TransactGetItems"],
        ..RW_REGISTER.description
    },
    groups: 0,
    items: 0,
    writes: &[(PUT, 1)],
    reads: &[(TXN, 1)],
    ..Habits::DEFAULT
};

/// `growler list workloads`: creation, if there is nothing.
pub(crate) static UPSERT: Habits = Habits {
    description: Description {
        name: "upsert",
        about: "Clients that race to create the same item, which is then deleted: exactly one succeeds",
        model: "cas-register",
        needs: &[
            "CreateTable",
            "DescribeTable",
            "DeleteTable",
            "PutItem",
            "UpdateItem",
            "DeleteItem",
            "GetItem",
        ],
        ..DESCRIPTION
    },
    groups: 0,
    items: 0,
    writes: &[(PUT, 3), (UPDATE, 2), (TXN, 1), (BATCH, 1)],
    reads: &[(GET, 1)],
    ..Habits::DEFAULT
};

impl Habits {
    pub(crate) const DEFAULT: Self = Self {
        description: DESCRIPTION,
        groups: 4,
        items: 8,
        writes: &[],
        reads: &[],
        removes: true,
        layout: Layout::Composite,
        cold_writes: 0.0,
    };

    /// The key of an item.
    pub(super) fn key(group: usize, item: usize) -> Key {
        Key::from(format!("g{group}/{item:02}"))
    }

    /// All items, group by group.
    pub(super) fn keys(&self) -> impl Iterator<Item = Key> {
        let (groups, items) = (self.groups, self.items);
        (0..groups).flat_map(move |group| (0..items).map(move |item| Self::key(group, item)))
    }
}
