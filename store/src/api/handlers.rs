//! The handlers of DynamoDB's operations, one module for each group of related operations.

pub(crate) mod account;
pub(crate) mod backups;
pub(crate) mod batch;
pub(crate) mod global_tables;
pub(crate) mod items;
pub(crate) mod query_scan;
pub(crate) mod statements;
pub(crate) mod streams;
pub(crate) mod tables;
pub(crate) mod tags;
pub(crate) mod time_to_live;
pub(crate) mod transactions;
pub(crate) mod update_table;
