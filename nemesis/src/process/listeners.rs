//! Where a node that growler starts must listen before it counts as started.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use futures_util::future::select_all;
use growler_plan::NodeName;

use super::{LocalProcesses, NodeCommand};

/// Replaces [`NodeCommand::ready`] of these nodes: any of the addresses will do, and without one a start does not wait.
pub fn expect_listeners(processes: &mut LocalProcesses, addresses: BTreeMap<NodeName, Vec<SocketAddr>>) {
    processes.listeners = addresses;
}

impl LocalProcesses {
    pub(super) async fn await_listener(&self, command: &NodeCommand) {
        match self.listeners.get(&command.node).map(Vec::as_slice) {
            None => self.listens(command.ready).await,
            Some([]) => (),
            Some(all) => _ = select_all(all.iter().map(|address| Box::pin(self.listens(*address)))).await,
        }
    }
}
