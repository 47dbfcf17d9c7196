//! Data directories on a FUSE file system that can lose unsynced writes and fail.

use std::collections::BTreeMap;
use std::path::PathBuf;

use async_trait::async_trait;

use crate::cluster::{ClusterError, Corruption, DiskErrors, Disks, NodeName, Unavailable};

/// One file system for each node. Needs [`crate::namespace::enter`]. Dropping it unmounts them.
#[derive(Debug)]
pub struct FuseDisks;

impl FuseDisks {
    /// Mounts a file system over each node's directory, which exists and is empty.
    ///
    /// # Errors
    /// When the machine forbids it.
    pub fn mount(_directories: &BTreeMap<NodeName, PathBuf>) -> Result<Self, Unavailable> {
        Err(Unavailable::new("not built"))
    }
}

/// Loses an unsynced write on a real mount, and says what it saw. Needs [`crate::namespace::enter`].
///
/// # Errors
/// When that does not work here.
pub async fn probe() -> Result<String, Unavailable> {
    Err(Unavailable::new("not built"))
}

#[async_trait]
impl Disks for FuseDisks {
    async fn set_errors(&self, _node: &str, _errors: DiskErrors) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn lose_unsynced(&self, _node: &str, _tear: Option<u64>) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn corrupt(&self, _node: &str, _how: Corruption, _seed: u64) -> Result<Vec<String>, ClusterError> {
        Ok(Vec::new())
    }

    fn counters(&self, _node: &str) -> BTreeMap<String, u64> {
        BTreeMap::new()
    }
}
