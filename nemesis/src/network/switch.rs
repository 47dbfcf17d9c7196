//! A network namespace for each node, joined by a switch in user space.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::process::Command;

use async_trait::async_trait;

use crate::cluster::{ClusterError, Grudge, Network, NodeName, Unavailable};

/// The switch and its namespaces. Needs [`crate::namespace::enter`] with a network.
#[derive(Debug)]
pub struct SwitchNetwork;

impl SwitchNetwork {
    /// A source address of this process whose packets no fault touches: for readiness and leadership probes.
    pub const CONTROL: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 253);

    /// The most nodes that a switch can have.
    pub const MAX_NODES: usize = 200;

    /// The address of the node with this number, from 1.
    #[must_use]
    pub fn address(index: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, 0, index as u8)
    }

    /// Creates the namespaces and links. The seed decides which packets a fault hits.
    ///
    /// # Errors
    /// When the machine forbids it.
    pub async fn create(_nodes: &[NodeName], _seed: u64) -> Result<Self, Unavailable> {
        Err(Unavailable::new("not built"))
    }

    /// Makes the command run in the node's network namespace.
    pub fn run_on(&self, _node: &str, _command: &mut Command) {}
}

/// Cuts a real link between namespaces of its own, and says what it saw. Needs [`crate::namespace::enter`] with a network.
///
/// # Errors
/// When that does not work here.
pub async fn probe() -> Result<String, Unavailable> {
    Err(Unavailable::new("not built"))
}

#[async_trait]
impl Network for SwitchNetwork {
    async fn set_grudge(&self, _grudge: &Grudge) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn set_delay(&self, _on: &Grudge, _delay_ms: u64) -> Result<(), ClusterError> {
        Ok(())
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        BTreeMap::new()
    }
}
