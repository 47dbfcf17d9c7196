//! Background work that makes replicas converge: anti-entropy, hinted handoff and tombstone collection.

pub(crate) mod anti_entropy;
pub(crate) mod handoff;
pub(crate) mod tombstones;
