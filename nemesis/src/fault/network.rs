//! Faults of links, connections, packets and requests.

pub(crate) mod connection;
pub(crate) mod degraded_links;
pub(crate) mod delay;
pub(crate) mod packet;
pub(crate) mod partition;
pub(crate) mod request;
pub(crate) mod traffic;
