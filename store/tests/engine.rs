//! A node's log and tables, and the world that they stand on.

mod folder;
mod openraft_suite;
mod raft_format;
mod recovery;
mod wal_crashes;
mod world;
