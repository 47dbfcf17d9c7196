//! The requests and responses behind each finding.

mod log;
mod ring;

pub use log::{ExchangeLog, RawExchange};
