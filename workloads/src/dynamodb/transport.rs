//! How a request reaches a server: endpoints, regions, connections, proxies and TLS.

pub mod aws_host;
pub(crate) mod connection;
pub(crate) mod endpoint;
pub(crate) mod proxy;
pub(crate) mod region;
pub(crate) mod tls;
