//! Membership changes: storing and gossiping the roster, and moving rows to their new replicas.

pub(crate) mod reconciler;
pub(crate) mod topology;
pub(crate) mod transfer;
