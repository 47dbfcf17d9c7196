//! HTTP handling before a request is parsed: client limits, bodies and signatures.

pub(crate) mod body;
pub(crate) mod client_limits;
pub(crate) mod signature;
