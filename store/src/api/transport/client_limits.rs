//! How much of a node its clients may hold, and for how long.
//!
//! Whoever reaches a node's port may open connections and say nothing, or half of something. Each of these holds a
//! file and some memory, so there is an end to their number and to the time that each may take.

use std::time::Duration;

/// What clients may hold of a node.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Connections at a time. More wait, unanswered, until one of these ends.
    pub connections: usize,
    /// How long a client may take until the head of its next request has come.
    pub head: Duration,
    /// How long it may take for the body.
    pub body: Duration,
    /// The most bytes that the bodies of all requests hold together, but for the small ones that always find room.
    pub bodies: usize,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            connections: 10_000,
            // Clients keep connections that they do not use for a while, and each that ends costs them a new one.
            head: Duration::from_secs(60),
            body: Duration::from_secs(30),
            bodies: 128 << 20,
        }
    }
}
