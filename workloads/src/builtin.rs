//! The built-in workloads, one module for each workload or family of workloads.

pub(crate) mod append;
pub(crate) mod bank;
pub(crate) mod cart;
pub(crate) mod counter;
pub(crate) mod global_table;
pub(crate) mod indexes;
pub(crate) mod items;
pub(crate) mod mutex;
pub(crate) mod pagination;
pub(crate) mod register;
pub(crate) mod restore;
pub(crate) mod set;
pub(crate) mod stream;
pub(crate) mod ttl;
