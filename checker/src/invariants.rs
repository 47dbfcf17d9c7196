//! Invariants that every response must satisfy, whatever the order of the operations.

pub mod bank;
pub mod transfers;
