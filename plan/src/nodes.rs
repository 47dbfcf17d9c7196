//! The names of nodes, their links, and the circumstances of their exits.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

/// The name of a node. [`CLIENTS`] names all workers together, so that client links can be cut like any other.
pub type NodeName = String;

/// The name under which the workers appear in a grudge.
pub const CLIENTS: &str = "clients";

/// The cut links: `grudge[a]` holds the nodes whose traffic to `a` is dropped. A symmetric cut names both directions.
pub type Grudge = BTreeMap<NodeName, BTreeSet<NodeName>>;

/// The circumstances of an exit that growler did not request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExitKind {
    /// The host stayed up, and this run had started or restarted the node.
    OfStartedNode,
    /// The host stayed up, and somebody else had started the node.
    OfForeignNode,
    /// A stop had seemed to fail, and may have taken effect late.
    AfterFailedStop,
    /// The agent was lost too, as when a host is rebooted.
    WithAgent,
    /// No agent can say whether the node runs.
    Unconfirmed,
}

impl ExitKind {
    /// The best estimate of when the node exited: when it was last seen if no agent observed the exit, and otherwise when the
    /// exit was noticed.
    pub fn time<T>(self, last_seen: T, noticed: T) -> T {
        match self {
            Self::WithAgent | Self::Unconfirmed => last_seen,
            Self::OfStartedNode | Self::OfForeignNode | Self::AfterFailedStop => noticed,
        }
    }
}
