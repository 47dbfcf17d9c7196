//! The requests and responses behind each finding (`docs/repro.md`).
//!
//! During a run every exchange goes to the [`ExchangeLog`]. After the checks, [`collect()`] copies those of the findings
//! to `exchanges.json`, and the log is discarded.

pub(crate) mod body;
mod collect;
mod file;
pub(crate) mod items;
mod log;
mod ring;
#[cfg(test)]
mod tests;

pub use collect::collect;
pub use file::ExchangesFile;
pub(crate) use file::{Exchange, FindingExchanges, Role, of_finding};
pub use log::{ExchangeLog, RawExchange};
