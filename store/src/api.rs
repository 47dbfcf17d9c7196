//! DynamoDB's HTTP protocol, over any backend.
//!
//! [`server`] receives requests, which are validated in DynamoDB's order and become calls of [`backend::Backend`].
//! Expressions, legacy parameters, PartiQL and batches all map to the same calls. Filters, projections and return values are
//! computed here, so a backend only has to store items. [`extension`] defines headers beyond DynamoDB's API, and [`memory`]
//! is the simplest backend.

pub(crate) mod api_error;
mod arn;
pub mod backend;
pub(crate) mod exception;
pub(crate) mod extension;
pub(crate) mod features;
pub(crate) mod handlers;
pub(crate) mod memory;
mod operations;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod server;
pub(crate) mod transport;

pub use features::Features;
pub use memory::MemoryBackend;
pub use server::{Service, Status, serve};
pub use transport::client_limits::Bounds;
