//! Holds on processes. A node is dead if any fault holds it down, else stopped if any holds it paused, else running.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use growler_plan::NodeName;
use tokio::sync::MutexGuard;

use super::disks::Damage;
use super::{Capability, FaultId, Stage};
use crate::cluster::{ClusterError, DiskEvent, ProcessState, Processes, Shutdown};

/// How a fault holds a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hold {
    /// Dead.
    Down,
    /// Stopped.
    Paused,
}

/// The holds on one node's process, and its state.
#[derive(Debug, Default)]
pub(super) struct ProcessHolds {
    down: BTreeSet<FaultId>,
    paused: BTreeSet<FaultId>,
    /// It is dead because we killed it, or broke its disk.
    pub(super) killed: bool,
    /// A pause or a resume failed, so it may be stopped whatever its state says.
    may_be_stopped: bool,
    /// It was reported dead.
    pub(super) reported: bool,
    pub(super) damage: Damage,
    /// It is a spare, has left, or is being replaced.
    pub(super) absent: bool,
    /// The cluster has been asked to remove it.
    pub(super) leaving: bool,
}

impl ProcessHolds {
    pub(super) fn new(absent: bool) -> Self {
        Self { absent, ..Self::default() }
    }

    pub(super) fn is_free(&self) -> bool {
        self.down.is_empty() && self.paused.is_empty()
    }

    fn holders(&mut self, hold: Hold) -> &mut BTreeSet<FaultId> {
        match hold {
            Hold::Down => &mut self.down,
            Hold::Paused => &mut self.paused,
        }
    }

    fn wanted(&self) -> ProcessState {
        match (self.down.is_empty(), self.paused.is_empty()) {
            (false, _) => ProcessState::Dead,
            (true, false) => ProcessState::Stopped,
            (true, true) => ProcessState::Running,
        }
    }
}

impl Stage {
    /// Holds a process down or paused, until [`Stage::release`].
    pub(crate) async fn hold(&self, id: FaultId, node: &str, hold: Hold) -> Result<(), ClusterError> {
        self.change(node, |life| _ = life.holders(hold).insert(id)).await
    }

    /// Holds a process down like [`Hold::Down`], but stops it gracefully. None if it was not running.
    pub(crate) async fn shut_down(&self, id: FaultId, node: &str) -> Result<Option<Shutdown>, ClusterError> {
        let (processes, mut life) = (self.process_control(node)?, self.life(node).await?);
        life.down.insert(id);
        let state = processes.state(node);
        if self.note_death(&mut life, node, state) || state == ProcessState::Dead {
            return Ok(None);
        }
        if state == ProcessState::Stopped {
            processes.resume(node).await?;
        }
        life.killed = true;
        self.shutting_down.lock().insert(node.to_owned());
        let shutdown = processes.shut_down(node).await;
        self.shutting_down.lock().remove(node);
        shutdown.map(Some)
    }

    /// Whether a graceful stop of the node is under way. Other holds wait for its end.
    pub(crate) fn is_shutting_down(&self, node: &str) -> bool {
        self.shutting_down.lock().contains(node)
    }

    /// Releases the hold. The process runs again unless another fault holds it.
    ///
    /// # Errors
    /// When the process could not be resumed. A node that does not start again is not an error of growler's:
    /// it is noted for [`Stage::take_crashed`].
    pub(crate) async fn release(&self, id: FaultId, node: &str, hold: Hold) -> Result<(), ClusterError> {
        self.change(node, |life| _ = life.holders(hold).remove(&id)).await
    }

    /// Releases this hold on all these nodes concurrently, and returns the errors.
    pub(crate) async fn release_each<'n>(
        &self,
        id: FaultId,
        nodes: impl IntoIterator<Item = &'n NodeName>,
        hold: Hold,
    ) -> Vec<ClusterError> {
        let releases: Vec<_> = nodes.into_iter().map(|node| self.release(id, node, hold)).collect();
        join_all(releases).await.into_iter().filter_map(Result::err).collect()
    }

    pub(super) async fn release_life(&self, node: &str) -> Result<(), ClusterError> {
        match self.lives.get(node) {
            Some(life) if !life.lock().await.is_free() => {
                self.change(node, |life| {
                    life.down.clear();
                    life.paused.clear();
                })
                .await
            }
            _ => Ok(()),
        }
    }

    /// Records the nodes that have crashed.
    pub async fn look_for_deaths(&self) {
        let Some(processes) = self.cluster.processes() else { return };
        for (node, life) in &self.lives {
            self.note_death(&mut *life.lock().await, node, processes.state(node));
        }
    }

    async fn change(&self, node: &str, change: impl FnOnce(&mut ProcessHolds)) -> Result<(), ClusterError> {
        let processes = self.process_control(node)?;
        let mut life = self.life(node).await?;
        change(&mut life);
        self.reconcile(&mut life, node, processes).await
    }

    pub(super) fn process_control(&self, node: &str) -> Result<&dyn Processes, ClusterError> {
        self.cluster.processes().ok_or_else(|| Self::missing("hold", node, Capability::Processes.name()))
    }

    pub(super) async fn life(&self, node: &str) -> Result<MutexGuard<'_, ProcessHolds>, ClusterError> {
        Ok(self.lives.get(node).ok_or_else(|| Self::missing("hold", node, "such node"))?.lock().await)
    }

    /// Brings the process to the state that its holds require.
    pub(super) async fn reconcile(
        &self,
        life: &mut ProcessHolds,
        node: &str,
        processes: &dyn Processes,
    ) -> Result<(), ClusterError> {
        let state = processes.state(node);
        if self.note_death(life, node, state) {
            return Ok(());
        }
        let wanted = life.wanted();
        if wanted == ProcessState::Dead {
            // Recorded first, so that a cancelled kill does not count as a crash.
            life.killed = true;
            return if state == ProcessState::Dead { Ok(()) } else { self.kill(node, processes).await };
        }
        if life.killed {
            let Some(started) = self.start(node, processes).await else { return Ok(()) };
            match started {
                Ok(()) => (life.killed, life.damage.recovers_from) = (false, None),
                // A removed node may refuse to start.
                Err(_) if life.leaving => return processes.kill(node).await,
                Err(e) if !processes.is_ours(node) => return Err(e),
                Err(e) if life.damage.excuse_failure() => {
                    processes.note_disk(node, DiskEvent::StartFailed(e.reason));
                    // It may be running without being ready.
                    return processes.kill(node).await;
                }
                Err(mut e) => {
                    if let Some(cause) = life.damage.recovers_from {
                        e.reason = format!("no recovery after {cause}: {}", e.reason);
                    }
                    life.reported = true;
                    self.crashed.lock().push(e);
                    return Ok(());
                }
            }
        }
        let signalled = match (wanted, processes.state(node)) {
            (ProcessState::Stopped, ProcessState::Running) => processes.pause(node).await,
            (ProcessState::Running, ProcessState::Stopped) => processes.resume(node).await,
            (ProcessState::Running, ProcessState::Running) if life.may_be_stopped => {
                processes.resume(node).await
            }
            _ => Ok(()),
        };
        life.may_be_stopped = signalled.is_err();
        signalled
    }

    /// Whether the node has failed and is to be left alone. Reports that once, unless a disk fault excuses it.
    pub(super) fn note_death(&self, life: &mut ProcessHolds, node: &str, state: ProcessState) -> bool {
        if life.absent || (life.leaving && state == ProcessState::Dead && !life.killed) {
            return true;
        }
        if state != ProcessState::Dead || life.killed {
            return life.reported || life.damage.keeps_down();
        }
        if !life.reported && life.damage.excuse_failure() {
            life.killed = true;
            return true;
        }
        if !life.reported {
            life.reported = true;
            self.crashed.lock().push(ClusterError::new("watch", node, "its process crashed"));
        }
        true
    }
}
