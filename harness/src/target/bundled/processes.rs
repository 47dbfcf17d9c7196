//! The bundled nodes' processes. Nodes can be added, and a node's command changes when it rejoins.
//!
//! A joining node listens only once its cluster has admitted it, and exits if that takes too long. Since a fault may be
//! the cause, it is started again in the background, and counts as running meanwhile.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_checker::collections::index_sort::IndexSort;
use growler_clock::timeout;
use growler_nemesis::cluster::{ClusterError, ProcessState, Processes, Shutdown};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_nemesis::process::{Exit, LocalProcesses, NodeCommand};
use growler_plan::NodeName;
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::sleep;

use super::node_error::FatalError;
use crate::target::shortage::StartShortage;

/// How long a start waits for a node to join, before it leaves that to the background.
const JOIN_WAIT: Duration = Duration::from_secs(2);
/// Pause between two attempts to join, or to kill a node that joins.
const RETRY: Duration = Duration::from_millis(20);

pub(crate) struct NodeProcesses {
    nodes: Mutex<BTreeMap<NodeName, Arc<Node>>>,
    /// The crashes of processes whose node has since been declared again with another command.
    earlier_exits: Mutex<Vec<Exit>>,
    network: Option<Arc<ProxyNetwork>>,
    pub(in crate::target) shortage: Arc<StartShortage>,
}

struct Node {
    name: NodeName,
    error_file: PathBuf,
    process: LocalProcesses,
    /// While the node is joining, the state that the nemesis wants it in. `None` once it has joined.
    joining: Mutex<Option<ProcessState>>,
    /// Locked by the background task that retries the join.
    attempts: Arc<AsyncMutex<()>>,
}

impl NodeProcesses {
    pub(super) fn new(network: Option<Arc<ProxyNetwork>>) -> Self {
        Self { nodes: Mutex::default(), earlier_exits: Mutex::default(), network, shortage: Arc::default() }
    }

    /// Sets the command of a node that is new or dead, without starting it. `must_join` says that it has no data yet, so that its
    /// cluster must admit it.
    pub(super) fn declare(&self, command: NodeCommand, must_join: bool) -> anyhow::Result<()> {
        let error_file = FatalError::file_beside(&command.log);
        // Remove any error file that an earlier start on the same data left.
        FatalError::take(&error_file);
        let node = Node {
            name: command.node.clone(),
            error_file,
            process: LocalProcesses::followed_by(vec![command], self.network.clone())?,
            joining: Mutex::new(must_join.then_some(ProcessState::Dead)),
            attempts: Arc::default(),
        };
        let earlier = self.nodes.lock().insert(node.name.clone(), Arc::new(node));
        self.earlier_exits.lock().extend(earlier.iter().flat_map(|node| node.process.unexpected_exits()));
        Ok(())
    }

    /// Whether the node has yet to be admitted by its cluster.
    pub(crate) fn must_join(&self, node: &str) -> bool {
        self.node(node, "join").is_ok_and(|node| node.joining.lock().is_some())
    }

    /// The process exits that growler did not cause, in order of time, including those of nodes that were since declared again.
    pub(crate) fn unexpected_exits(&self) -> Vec<Exit> {
        let mut exits = self.earlier_exits.lock().clone();
        exits.extend(self.all().iter().flat_map(|node| node.process.unexpected_exits()));
        exits.index_sort_by_key(|exit| exit.time);
        exits
    }

    pub(crate) fn own_exit_time(&self, name: &str) -> Option<std::time::Instant> {
        self.all().iter().find_map(|node| node.process.latest_own_exit(name)).map(|exit| exit.time)
    }

    /// The name and error message of the first node that has left an error file, which is removed.
    pub(super) fn fatal_error(&self) -> Option<(NodeName, String)> {
        self.all()
            .iter()
            .find_map(|node| Some((node.name.clone(), FatalError::take(&node.error_file)?.message)))
    }

    pub(super) async fn shutdown(&self) -> Result<(), ClusterError> {
        let nodes = self.all();
        for node in &nodes {
            node.want(ProcessState::Dead);
        }
        join_all(nodes.iter().map(|node| node.process.shutdown())).await.into_iter().collect()
    }

    fn all(&self) -> Vec<Arc<Node>> {
        self.nodes.lock().values().cloned().collect()
    }

    fn node(&self, node: &str, action: &'static str) -> Result<Arc<Node>, ClusterError> {
        let found = self.nodes.lock().get(node).cloned();
        found.ok_or_else(|| ClusterError {
            action,
            node: node.to_owned(),
            reason: "there is no such node".into(),
        })
    }
}

impl Node {
    /// Records the state that a joining node should be in. Returns false, and does nothing, if the node is not joining.
    fn want(&self, state: ProcessState) -> bool {
        self.joining.lock().as_mut().map(|wanted| *wanted = state).is_some()
    }

    /// Restarts the process until it has joined, is killed, or fails for another reason than not being admitted.
    async fn join(&self, shortage: &StartShortage) -> Result<(), ClusterError> {
        loop {
            let wanted = *self.joining.lock();
            match wanted {
                None | Some(ProcessState::Dead) => return Ok(()),
                Some(ProcessState::Stopped) => {}
                Some(ProcessState::Running) => {
                    let Err(failure) = self.process.try_start(&self.name).await else {
                        *self.joining.lock() = None;
                        return Ok(());
                    };
                    let was_killed = *self.joining.lock() == Some(ProcessState::Dead);
                    let fatal = FatalError::take(&self.error_file);
                    let was_not_admitted = failure.timed_out || fatal.is_some_and(|fatal| fatal.not_admitted);
                    if !was_killed && !was_not_admitted {
                        let error = shortage.note_local(failure);
                        tracing::warn!("{error}");
                        self.want(ProcessState::Dead);
                        return Err(error);
                    }
                }
            }
            sleep(RETRY).await;
        }
    }
}

#[async_trait]
impl Processes for NodeProcesses {
    async fn kill(&self, name: &str) -> Result<(), ClusterError> {
        let node = self.node(name, "kill")?;
        node.want(ProcessState::Dead);
        loop {
            // An attempt to join may be about to start a process.
            let is_idle = node.attempts.try_lock().is_ok();
            node.process.kill(name).await?;
            if is_idle {
                return Ok(());
            }
            sleep(RETRY).await;
        }
    }

    async fn start(&self, name: &str) -> Result<(), ClusterError> {
        let node = self.node(name, "start")?;
        if !node.want(ProcessState::Running) {
            return node.process.try_start(name).await.map_err(|failure| self.shortage.note_local(failure));
        }
        let Ok(attempts) = Arc::clone(&node.attempts).try_lock_owned() else { return Ok(()) };
        let shortage = Arc::clone(&self.shortage);
        let joining = tokio::spawn(async move {
            let _attempts = attempts;
            node.join(&shortage).await
        });
        timeout(JOIN_WAIT, joining).await.ok().and_then(Result::ok).unwrap_or(Ok(()))
    }

    fn can_shut_down(&self) -> bool {
        true
    }

    async fn shut_down(&self, name: &str) -> Result<Shutdown, ClusterError> {
        // A node handles signals only once it has joined.
        if self.must_join(name) {
            self.kill(name).await?;
            return Ok(Shutdown { killed: Some(true), ..Shutdown::default() });
        }
        self.node(name, "shut down")?.process.shut_down(name).await
    }

    async fn pause(&self, name: &str) -> Result<(), ClusterError> {
        let node = self.node(name, "pause")?;
        let is_joining = node.want(ProcessState::Stopped);
        // There is no process between two attempts to join.
        node.process.pause(name).await.or_else(|error| if is_joining { Ok(()) } else { Err(error) })
    }

    async fn resume(&self, name: &str) -> Result<(), ClusterError> {
        let node = self.node(name, "resume")?;
        let is_joining = node.want(ProcessState::Running);
        node.process.resume(name).await.or_else(|error| if is_joining { Ok(()) } else { Err(error) })
    }

    fn state(&self, name: &str) -> ProcessState {
        let Ok(node) = self.node(name, "watch") else { return ProcessState::Dead };
        let wanted = *node.joining.lock();
        wanted.unwrap_or_else(|| node.process.state(name))
    }

    fn pid(&self, name: &str) -> Option<u32> {
        self.node(name, "watch").ok()?.process.pid(name)
    }

    fn log(&self, name: &str) -> Option<PathBuf> {
        self.node(name, "watch").ok()?.process.log(name)
    }
}
