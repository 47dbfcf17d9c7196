//! Global tables: the lifecycle of their replicas, and eventual and strong replication between regions.
//!
//! In eventual mode, each region has its own indexes and stream. The stream is always on and ordered per item, but omits
//! writes that arrived superseded. A TTL deletion replicates like any other, and has its `userIdentity` only where it was
//! made. In strong mode, a write takes two round trips to the nearest region, and a strong read usually one. A strong
//! `Query` or `Scan` first compares its range with another region.

pub(crate) mod lifecycle;
pub(crate) mod paxos;
pub(crate) mod regions;
pub(crate) mod replica_service;
pub(crate) mod replicator;
pub(crate) mod strong;
