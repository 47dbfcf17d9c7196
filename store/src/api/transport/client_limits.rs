//! Limits on the resources that clients may hold.
//!
//! Any client can open connections and stall. Each holds a file descriptor and memory, so their number and duration are
//! bounded.

use std::time::Duration;

/// The limits on a node's clients.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Concurrent connections. Further ones wait until one closes.
    pub connections: usize,
    /// How long a client may take until the head of its next request has come.
    pub head: Duration,
    /// How long it may take for the body.
    pub body: Duration,
    /// The total size of all request bodies. Small ones do not count.
    pub bodies: usize,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            connections: 10_000,
            // Clients keep idle connections, and must replace each one that is closed.
            head: Duration::from_secs(60),
            body: Duration::from_secs(30),
            bodies: 128 << 20,
        }
    }
}
