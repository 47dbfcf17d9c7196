//! DynamoDB's protocol over HTTP, above any replication style.
//!
//! Requests come in through [`server`], are read and checked in DynamoDB's order, and become
//! calls of the [`backend::Backend`] trait: a mutation of one item, a read of one item, a page of a
//! query or scan. What can be said in several ways (expressions, the parameters from before them, PartiQL, one by one or in
//! batches) is one and the same from there on. Headers beyond DynamoDB's API are the matter of [`extension`]. Filters,
//! projections and returned values are worked out here, above the trait, so that a replication style only has to keep
//! items. [`memory`] is the simplest backend.

pub(crate) mod api_error;
mod arn;
pub mod backend;
pub(crate) mod exception;
pub mod extension;
pub(crate) mod features;
pub(crate) mod handlers;
pub mod memory;
mod operations;
pub(crate) mod request;
pub(crate) mod response;
pub mod server;
pub(crate) mod transport;

pub use backend::{Ask, Backend, BackendError, Consistency};
pub use features::Features;
pub use memory::MemoryBackend;
pub use server::{Service, Status, serve};
pub use transport::client_limits::Bounds;

#[allow(deprecated)]
pub use crate::compat::deprecated::serve_connection;
#[doc(hidden)]
pub use crate::compat::error;
