//! Links between nodes, and between clients and nodes.
//!
//! [`grudge`] builds the shapes of partitions. Two backends implement [`crate::cluster::Network`]: [`proxy::ProxyNetwork`], whose TCP
//! proxies need no privileges, and the packet switch between Linux namespaces.

pub mod grudge;
pub mod proxy;
#[cfg(target_os = "linux")]
pub mod switch;

#[cfg(target_os = "macos")]
pub use crate::platform::stand_ins::switch;
