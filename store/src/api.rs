//! DynamoDB's protocol over HTTP, above any replication style.
//!
//! Requests come in through [`server`], are read and checked in DynamoDB's order, and become
//! calls of the [`backend::Backend`] trait: a mutation of one item, a read of one item, a page of a
//! query or scan. What can be said in several ways (expressions, the parameters from before them, PartiQL, one by one or in
//! batches) is one and the same from there on. Headers beyond DynamoDB's API are the matter of [`extension`]. Filters,
//! projections and returned values are worked out here, above the trait, so that a replication style only has to keep
//! items. [`memory`] is the simplest backend.

mod account;
mod alter;
mod arn;
pub mod backend;
mod backups;
mod batch;
mod body;
mod bounds;
mod capacity;
mod collection;
mod constraint;
mod definition;
mod description;
mod draft;
pub mod error;
pub mod extension;
pub(crate) mod features;
mod global_tables;
mod items;
mod legacy;
pub mod memory;
mod on_demand;
mod operations;
mod pages;
mod parameters;
mod record;
mod reply;
mod serialization;
pub mod server;
mod signature;
mod start_key;
mod statements;
mod streams;
mod tables;
mod tags;
pub(crate) mod throttling;
mod time_to_live;
mod transactions;

pub use backend::{Ask, Backend, BackendError, Consistency};
pub use bounds::Bounds;
pub use features::Features;
pub use memory::MemoryBackend;
pub use server::{Service, Status, serve};

#[allow(deprecated)]
pub use crate::deprecated::serve_connection;
