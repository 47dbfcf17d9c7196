//! The end of a lease: a node that loses contact with the nemesis heals its own faults.

use std::time::Instant;

/// The leases under which nodes apply their faults.
pub trait NodeLeases: Send + Sync {
    /// When the node last confirmed an injection or a heal.
    fn last_change(&self, node: &str) -> Option<Instant>;

    /// The latest expiry of the node's lease. The nemesis then ends the faults that depend on it.
    fn expiry(&self, node: &str) -> Option<LeaseExpiry>;
}

/// When a node's faults ended by themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseExpiry {
    /// When the lease was known to be over.
    pub expired: Instant,
    /// When the node had healed, if it has reported that since.
    pub healed: Option<Instant>,
}

impl LeaseExpiry {
    /// An expiry with these times.
    pub(crate) fn new(expired: Instant, healed: Option<Instant>) -> Self {
        Self { expired, healed }
    }
}
