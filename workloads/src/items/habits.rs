//! What each workload of items does, how often, and to how many.

use growler_checker::history::Key;

use super::{BATCH, GET, GSI, LSI, NESTED, PUT, QUERY, SCAN, TXN, UPDATE};
use crate::workload::Description;

/// One of the workloads.
pub(crate) struct Habits {
    pub(crate) description: Description,
    /// Groups of items, and the items of each.
    pub(super) groups: usize,
    pub(super) items: usize,
    /// How often it writes in each way.
    pub(super) writes: &'static [(&'static str, u32)],
    /// How often it reads in each way. The first one is offered by every system that can run it.
    pub(super) reads: &'static [(&'static str, u32)],
    /// Whether items are also removed. Where they are not, they are there from the start.
    pub(super) removes: bool,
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
        about: "Items whose attributes are all updated at once, and read in every way: nobody may see half an update",
        needs: &["CreateTable", "DescribeTable", "DeleteTable", "PutItem", "UpdateItem", "GetItem"],
        ..DESCRIPTION
    },
    groups: 4,
    items: 4,
    writes: &[(NESTED, 4), (UPDATE, 2)],
    reads: &[(GET, 4), (QUERY, 2), (SCAN, 1), (BATCH, 1), (TXN, 1)],
    removes: false,
};

/// `growler list workloads`: pages.
pub(crate) static SCAN_PAGES: Habits = Habits {
    description: Description {
        name: "scan",
        about: "Items that are put and deleted while Query and Scan read them in pages: none may be skipped or shown twice",
        needs: &["CreateTable", "DescribeTable", "DeleteTable", "PutItem", "DeleteItem", "GetItem", "Query"],
        ..DESCRIPTION
    },
    groups: 4,
    items: 8,
    writes: &[(PUT, 8), (UPDATE, 2)],
    reads: &[(QUERY, 4), (GET, 2), (SCAN, 1)],
    removes: true,
};

/// `growler list workloads`: batches.
pub(crate) static BATCHES: Habits = Habits {
    description: Description {
        name: "batch",
        about: "BatchWriteItem and BatchGetItem of many items: what is not named as unprocessed was done",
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
    removes: true,
};

/// `growler list workloads`: indexes.
pub(crate) static INDEX: Habits = Habits {
    description: Description {
        name: "index",
        about: "Items that move within a local and a global index: the one shows what the table has, the other comes to, and so does one that is added meanwhile",
        needs: &[
            "CreateTable",
            "DescribeTable",
            "DeleteTable",
            "PutItem",
            "DeleteItem",
            "UpdateItem",
            "GetItem",
            "Query",
            "UpdateTable",
        ],
        lags: true,
        ..DESCRIPTION
    },
    groups: 4,
    items: 8,
    writes: &[(PUT, 6), (UPDATE, 4)],
    reads: &[(LSI, 4), (GET, 3), (GSI, 1)],
    removes: true,
};

/// `growler list workloads`: transactions without effect.
pub(crate) static CANCEL: Habits = Habits {
    description: Description {
        name: "cancel",
        about: "Transactions that always fail a condition, beside plain writers: they leave no trace, and take nothing away",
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
    removes: true,
};

/// `growler list workloads`: transactions over registers.
pub(crate) static RW_REGISTER: Habits = Habits {
    description: Description {
        name: "rw-register",
        about: "Transactions that change items as they were last seen, or only check them, beside every kind of reader",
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
    removes: true,
};

/// `growler list workloads`: writes that all see in one order.
pub(crate) static LONG_FORK: Habits = Habits {
    description: Description {
        name: "long-fork",
        about: "Items that are written once each, while everybody reads the newest at one moment: all must see the same order",
        needs: &["CreateTable", "DescribeTable", "DeleteTable", "PutItem", "TransactGetItems"],
        ..RW_REGISTER.description
    },
    groups: 0,
    items: 0,
    writes: &[(PUT, 1)],
    reads: &[(TXN, 1)],
    removes: true,
};

/// `growler list workloads`: creation, if there is nothing.
pub(crate) static UPSERT: Habits = Habits {
    description: Description {
        name: "upsert",
        about: "Clients that race to create the same item, which is then deleted: one of them may succeed, and one does",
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
    removes: true,
};

impl Habits {
    pub(super) fn is_indexed(&self) -> bool {
        self.reads.iter().any(|(way, _)| *way == GSI)
    }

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
