//! Global tables: the lifecycle of their replicas, and eventual and strong replication between regions.

pub(crate) mod lifecycle;
pub(crate) mod paxos;
pub(crate) mod regions;
pub(crate) mod replica_service;
pub(crate) mod replicator;
pub(crate) mod strong;
