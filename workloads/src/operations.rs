//! Parts of operations that several workloads use: the creation of items, expiry events, old images, replica reads and request tokens.

pub(crate) mod creation;
pub(crate) mod expiry;
pub(crate) mod old_images;
pub(crate) mod removal;
pub(crate) mod replicas;
pub(crate) mod request_tokens;
