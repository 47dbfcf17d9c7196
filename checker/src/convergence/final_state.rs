//! The final state of a key, and the writes that produced it.
//!
//! [`responses`] selects the final responses, and [`contents`] compares them. [`replaced`] bounds the versions that writes
//! replaced, and [`superseded`] those that lost by timestamp. [`survivors`] decides whether a missing write is lost.

pub(crate) mod contents;
pub(crate) mod replaced;
pub(crate) mod responses;
pub(crate) mod superseded;
pub(crate) mod survivors;
