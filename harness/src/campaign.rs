//! Commands that consist of many runs: suites, audits, replaying and shrinking, and the endless watch.

pub(crate) mod audit;
pub(crate) mod shrink;
pub(crate) mod suite;
pub(crate) mod watch;
