//! Parts of operations that several workloads use: expiry events, old images, replica reads and request tokens.

pub(crate) mod expiry;
pub(crate) mod old_images;
pub(crate) mod replicas;
pub(crate) mod request_tokens;
