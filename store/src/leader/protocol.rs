//! The data that nodes log, store and exchange: commands, messages, the partition map and row formats.

pub mod cluster_message;
pub mod command;
pub(crate) mod control;
pub(crate) mod derived;
pub(crate) mod encoding;
pub(crate) mod global_items;
pub mod group;
pub(crate) mod log_encoding;
pub(crate) mod map;
pub mod operation;
pub mod outcome;
pub(crate) mod reconfiguration;
pub(crate) mod row_format;
pub(crate) mod table;
pub mod transaction;
pub mod types;
pub(crate) mod usage;
pub mod wire;
