//! Holds on requests. The first fault that matches a request decides what happens to it.

use super::{Capability, FaultId, Stage};
use crate::cluster::{ClusterError, Mishap, Mishaps, Requests};

impl Stage {
    fn requests(&self) -> Result<&dyn Requests, ClusterError> {
        let missing = || Self::missing("spoil", "requests", Capability::Requests.name());
        self.cluster.requests().ok_or_else(missing)
    }

    /// Injects request faults, until [`Stage::let_pass`].
    ///
    /// # Errors
    /// When the cluster has no control of them.
    pub(crate) async fn interfere(&self, id: FaultId, how: Mishaps) -> Result<(), ClusterError> {
        let requests = self.requests()?;
        let mut held = self.requests.lock().await;
        held.insert(id, how);
        requests.set_mishaps(held.values().cloned().collect()).await
    }

    /// Releases this fault's hold on requests.
    ///
    /// # Errors
    /// When a delayed request has not arrived yet.
    pub(crate) async fn let_pass(&self, id: FaultId) -> Result<(), ClusterError> {
        let mut held = self.requests.lock().await;
        match held.remove(&id) {
            Some(_) => self.requests()?.set_mishaps(held.values().cloned().collect()).await,
            None => Ok(()),
        }
    }

    pub(super) async fn release_requests(&self) -> Result<(), ClusterError> {
        let mut held = self.requests.lock().await;
        if held.is_empty() {
            return Ok(());
        }
        held.clear();
        self.requests()?.set_mishaps(Vec::new()).await
    }

    /// How many requests this mishap has affected so far.
    #[must_use]
    pub(crate) fn mishaps(&self, mishap: Mishap) -> u64 {
        self.cluster.requests().map_or(0, |requests| requests.met(mishap))
    }
}
