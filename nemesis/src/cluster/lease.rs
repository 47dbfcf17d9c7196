//! The end of a lease: a node that loses contact with the nemesis heals its own faults.

use std::time::Instant;

/// When a node's faults ended by themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct LeaseExpiry {
    /// When the lease was known to be over.
    pub expired: Instant,
    /// When the node had healed, if it has reported that since.
    pub healed: Option<Instant>,
}

impl LeaseExpiry {
    /// An expiry with these times.
    #[must_use]
    pub fn new(expired: Instant, healed: Option<Instant>) -> Self {
        Self { expired, healed }
    }
}
