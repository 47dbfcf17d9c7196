//! The final state of a key, and the writes that produced it.
//!
//! [`responses`] selects the final responses, and [`contents`] compares them. [`replaced`] bounds the versions that writes
//! replaced, and [`superseded`] those that lost by timestamp. [`survivors`] decides whether a missing write is lost.
//! [`missed_write`] finds the write at which two replicas diverged, and [`times`] how long the others took to converge.
//!
//! The checks of eventual consistency share these modules. The *final* responses of a key are its last reads, after writes
//! have stopped and faults are healed.

pub(crate) mod apart;
pub(crate) mod contents;
pub(crate) mod missed_write;
pub(crate) mod replaced;
pub(crate) mod responses;
pub(crate) mod superseded;
pub(crate) mod survivors;
pub(crate) mod times;
