//! A node's log and tables, and the world that they stand on.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod folder;
mod openraft_suite;
mod recovery;
mod wal_crashes;
mod world;
