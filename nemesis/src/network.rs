//! Links between nodes, and between clients and nodes.
//!
//! [`grudge`] says what shapes a partition can have; [`proxy`] is the backend that works for any user on any
//! system: our own TCP proxies. Backends inside the kernel stand behind the same
//! trait, [`crate::cluster::Network`].

pub mod grudge;
#[doc(hidden)]
pub mod proxy;
#[cfg(target_os = "linux")]
pub mod switch;

pub use proxy::{Link, ProxyError, ProxyNetwork};
