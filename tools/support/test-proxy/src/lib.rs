//! A test proxy for a correct DynamoDB-compatible server, on loopback.
//!
//! ```text
//! client → modes (--mode) → injected error (--breaks) → server
//! ```
//!
//! An injected error breaks a guarantee, so growler should find it (`tools/support/test-proxy/run.py` measures how often). A mode does only what
//! the documentation of Amazon DynamoDB or ScyllaDB Alternator allows, so a violation that it causes is a false alarm.
//!
//! The proxy assumes growler's tables: the keys are `pk` and `sk`, and a local index is sorted by `x`.

mod chain;
mod injector;
mod lies;
mod modes;
mod request;
mod server;
mod upstream;

pub use server::{Options, Proxy};
