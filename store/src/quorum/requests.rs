//! The coordination of clients' writes, reads, queries and scans across replicas.

pub(crate) mod coordinator;
pub(crate) mod extension;
pub(crate) mod pager;
mod proposer;
pub(crate) mod reader;
