//! What a cluster file can put around its nodes: network namespaces, clocks and disks.
//!
//! Each of these is a *mechanism*, and the *sandbox* is all that one run uses. They let faults cut a node's packets, shift its
//! time, and fail its disk.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, anyhow};
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::clock::process::ProcessClocks;
use growler_nemesis::disk::FuseDisks;
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_nemesis::network::switch::SwitchNetwork;
use growler_nemesis::process::listeners::expect_listeners;
use growler_nemesis::process::{LocalProcesses, NodeCommand};
use growler_plan::NodeName;
use growler_plan::site::mask_paths_with;
use growler_results::text::secrets::redacted_name;

use crate::mechanism::Mechanism;
use crate::platform::standby::Standby;
use crate::terminal::say;

const NO_START: &str = "the cluster did not start on growler's disks";

#[derive(Debug, Default)]
pub(super) struct Sandbox {
    pub(super) switch: Option<Arc<SwitchNetwork>>,
    pub(super) clocks: Option<ProcessClocks>,
    pub(super) disks: Option<FuseDisks>,
}

/// Moves this process into the namespaces that these mechanisms need. It must not have started a thread yet.
pub(crate) fn enter_namespaces(mechanisms: &[Mechanism]) -> anyhow::Result<()> {
    let mut needing = [Mechanism::Namespaces, Mechanism::Disks].into_iter();
    let Some(mechanism) = needing.find(|mechanism| mechanisms.contains(mechanism)) else { return Ok(()) };
    let entered = growler_nemesis::namespace::enter(mechanism == Mechanism::Namespaces);
    entered.with_context(|| unusable(mechanism))
}

/// The process that starts a cluster again without its default disks, if the first start fails.
#[derive(Debug, Default)]
pub(crate) struct Fallback(Option<Standby>);

impl Fallback {
    /// Call it before [`enter_namespaces`]. It fails, with a clause that says why, in a process that must go on without the disks.
    pub(crate) fn prepare(are_disks_optional: bool, mechanisms: &[Mechanism]) -> Result<Self, String> {
        (are_disks_optional && mechanisms.contains(&Mechanism::Disks))
            .then(Standby::start)
            .transpose()
            .map(Self)
    }

    pub(crate) fn is_possible(&self) -> bool {
        self.0.is_some()
    }

    /// Runs the command again without the disks, and exits as that does. It returns only if the disks are not optional. `error` is
    /// why the cluster did not start. No runtime may be running on this thread.
    pub(crate) fn take(&mut self, error: &str) {
        if let Some(standby) = self.0.take() {
            say(&format!("{NO_START}, so it starts again without them: {error}"));
            standby.take_over(NO_START);
        }
    }
}

fn unusable(mechanism: Mechanism) -> anyhow::Error {
    anyhow!("`{}` does not work on this machine", mechanism.setting())
}

impl Sandbox {
    /// Sets `mechanisms` up for `nodes`. Each node must already have an empty directory of its name in `data`, where its disk is
    /// mounted. `seed` decides which packets a network fault hits.
    pub(super) async fn create(
        mechanisms: &[Mechanism],
        nodes: &[NodeName],
        data: &Path,
        seed: u64,
    ) -> anyhow::Result<Self> {
        let mut sandbox = Self::default();
        for mechanism in mechanisms {
            let created = match mechanism {
                Mechanism::Namespaces => {
                    let switch = SwitchNetwork::create(nodes, seed).await;
                    switch.map(|switch| sandbox.switch = Some(Arc::new(switch)))
                }
                Mechanism::Clocks => ProcessClocks::create(nodes).map(|clocks| sandbox.clocks = Some(clocks)),
                Mechanism::Disks => {
                    // Not as output: a replay finds its crash points by these paths, so a password such as `wal` must stay.
                    mask_paths_with(redacted_name);
                    let directories: BTreeMap<_, _> =
                        nodes.iter().map(|node| (node.clone(), data.join(node))).collect_tree();
                    FuseDisks::mount(&directories).map(|disks| sandbox.disks = Some(disks))
                }
            };
            created.with_context(|| unusable(*mechanism))?;
        }
        Ok(sandbox)
    }

    /// Prepares the nodes' processes inside the sandbox, without starting them. `listeners` are the addresses at which each node
    /// may listen. `proxies` are notified when a node goes down or comes up, unless the nodes have network namespaces.
    pub(super) fn processes(
        &self,
        commands: Vec<NodeCommand>,
        listeners: BTreeMap<NodeName, Vec<SocketAddr>>,
        proxies: Option<Arc<ProxyNetwork>>,
    ) -> anyhow::Result<Arc<LocalProcesses>> {
        let mut processes = match &self.switch {
            Some(switch) => LocalProcesses::in_namespaces(commands, switch)?,
            None => LocalProcesses::followed_by(commands, proxies)?,
        };
        expect_listeners(&mut processes, listeners);

        let processes = Arc::new(processes);
        if let Some(clocks) = &self.clocks {
            clocks.follow(&processes);
        }
        Ok(processes)
    }
}
