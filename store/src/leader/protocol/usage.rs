//! What nodes report of their use of capacity, and the rates that they are granted in return.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::command::TableId;
use super::types::NodeId;
use super::wire::GroupId;
use crate::item::index::IndexId;

/// The read or the write capacity of a table or of one of its indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Resource {
    pub(crate) table: TableId,
    pub(crate) index: Option<IndexId>,
    pub(crate) reads: bool,
}

/// A resource in one partition.
pub(crate) type Account = (Resource, GroupId);

/// A node's use of an account.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Usage {
    /// Units since its last report.
    pub(crate) consumed: f64,
    /// Units a second that its clients ask for, throttled or not.
    pub(crate) demand: f64,
}

/// The accounts that a node has used lately.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) node: NodeId,
    pub(crate) usage: BTreeMap<Account, Usage>,
}

/// The units a second that a node may admit, for every account with a limit.
pub(crate) type Grants = BTreeMap<Account, f64>;
