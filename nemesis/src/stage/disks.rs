//! Holds on disks, and what a node may do about a bad one.
//!
//! The errors of all faults on one disk add up. While there are any, the node may stop or fail to start. Once the last is
//! healed, a node that stopped or got an error is restarted, since a program may stay wedged after a failed write. From then on
//! it has to work. A corrupted node may fail at any later time, and is then *lost*: it stays down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use growler_plan::NodeName;
use growler_plan::undone::Undone;
use parking_lot::Mutex;

use super::{Capability, FaultId, Stage};
use crate::cluster::{ClusterError, Corruption, DiskErrors, DiskEvent, Disks, ProcessState, Processes};

/// The holds on all disks.
#[derive(Debug, Default)]
pub(super) struct DiskHolds {
    /// A fault keeps its entry, without errors, until its heal is complete.
    errors: tokio::sync::Mutex<BTreeMap<(NodeName, FaultId), DiskErrors>>,
    /// The nodes that `corrupt` has been aimed at.
    victims: Mutex<BTreeSet<NodeName>>,
    power_losses: AtomicUsize,
}

impl DiskHolds {
    pub(super) fn is_free(&self) -> bool {
        self.errors.try_lock().is_ok_and(|errors| errors.is_empty())
    }
}

/// What disk faults have done to one node.
#[derive(Debug, Default)]
pub(super) struct Damage {
    /// The faults that make its disk fail.
    failing: BTreeSet<FaultId>,
    /// How many errors its disk had returned before the first of these.
    errors_before: u64,
    corrupted: bool,
    /// It failed, and waits for its disk to be repaired.
    halted: bool,
    /// It failed on corrupted data.
    lost: bool,
    /// What it has to recover from at its next start.
    pub(super) recovers_from: Option<&'static str>,
}

impl Damage {
    /// Whether the node failed with an excuse and is not to be started now.
    pub(super) fn keeps_down(&self) -> bool {
        self.halted || self.lost
    }

    /// Records a failure of the node, if a disk fault excuses it.
    pub(super) fn excuse_failure(&mut self) -> bool {
        if self.failing.is_empty() {
            self.lost |= self.corrupted;
        } else {
            self.halted = true;
        }
        self.keeps_down()
    }
}

/// The largest minority of this many nodes.
pub(crate) fn minority(nodes: usize) -> usize {
    nodes.saturating_sub(1) / 2
}

fn combine(all: DiskErrors, one: DiskErrors) -> DiskErrors {
    let failing = [all, one].into_iter().filter(|errors| errors.eio_every > 0);
    let calls = failing.clone().map(|errors| errors.eio_call);
    DiskErrors {
        full: all.full || one.full,
        eio_every: failing.map(|errors| errors.eio_every).min().unwrap_or(0),
        eio_call: calls.reduce(|first, second| first.filter(|_| first == second)).flatten(),
        sync_delay: all.sync_delay.max(one.sync_delay),
    }
}

fn errors_returned(disks: &dyn Disks, node: &str) -> u64 {
    let counters = disks.counters(node);
    ["enospc", "eio"].iter().filter_map(|name| counters.get(*name)).sum()
}

impl Stage {
    /// Makes a disk misbehave, until [`Stage::repair_disk`].
    pub(crate) async fn break_disk(
        &self,
        id: FaultId,
        node: &str,
        errors: DiskErrors,
    ) -> Result<(), ClusterError> {
        let (disks, processes) = self.disk_control(node)?;
        let mut life = self.life(node).await?;
        self.disks.errors.lock().await.entry((node.to_owned(), id)).or_default();
        // An earlier crash has no excuse.
        self.note_death(&mut life, node, processes.state(node));
        if life.damage.failing.is_empty() {
            life.damage.errors_before = errors_returned(disks, node);
            processes.note_disk(node, DiskEvent::Failing);
        }
        life.damage.failing.insert(id);
        self.replace_errors(id, node, errors).await.map(drop)
    }

    /// Releases the hold. Returns whether that killed or revived the node.
    pub(crate) async fn repair_disk(&self, id: FaultId, node: &str) -> Result<bool, ClusterError> {
        self.kill_before_repair(id, node).await;
        // Before the node's lock: a start that holds it may be waiting for a working disk.
        let Some(before) = self.replace_errors(id, node, DiskErrors::default()).await? else {
            return Ok(false);
        };
        // A delayed sync may still be under way, and may yet make the node fail.
        if before.sync_delay > Duration::ZERO {
            tokio::time::sleep(before.sync_delay).await;
        }
        let restarted = self.end_excuse(id, node).await?;
        self.disks.errors.lock().await.remove(&(node.to_owned(), id));
        Ok(restarted)
    }

    pub(super) async fn release_disks(&self) -> Vec<ClusterError> {
        let held: Vec<_> = self.disks.errors.lock().await.keys().cloned().collect();
        let repairs = held.iter().map(|(node, id)| self.repair_disk(*id, node));
        futures_util::future::join_all(repairs).await.into_iter().filter_map(Result::err).collect()
    }

    /// Lets these disks imitate the same file system in their next power loss. A replica that loses less would hide the loss.
    pub(crate) fn begin_power_loss(&self, nodes: &[NodeName]) {
        let turn = self.disks.power_losses.fetch_add(1, Ordering::Relaxed);
        if let Some(disks) = self.cluster.crash_points() {
            nodes.iter().for_each(|node| disks.set_turn(node, turn));
        }
    }

    /// What the node's disk lost last, if that was anything and has not been taken.
    pub(crate) fn take_undone(&self, node: &str) -> Option<Undone> {
        self.cluster.crash_points()?.take_undone(node).filter(|undone| !undone.changes.is_empty())
    }

    /// Whether the node has stopped because its disk fails.
    pub(crate) async fn has_halted(&self, node: &str) -> bool {
        self.life(node).await.is_ok_and(|life| life.damage.halted)
    }

    /// Discards the unsynced writes of a node that the caller holds down.
    pub(crate) async fn cut_power(&self, node: &str, tear: Option<u64>) -> Result<(), ClusterError> {
        let (disks, processes) = self.disk_control(node)?;
        let mut life = self.life(node).await?;
        require_dead(processes, "cut the power of", node)?;
        life.damage.recovers_from = Some("a power loss");
        disks.lose_unsynced(node, tear).await
    }

    /// Adds these nodes to those that may be corrupted in this run, unless that makes more than a minority.
    pub(crate) fn admit_corruption(&self, nodes: &[NodeName]) -> Result<(), ClusterError> {
        let mut victims = self.disks.victims.lock();
        let all: BTreeSet<_> = victims.iter().chain(nodes).cloned().collect();
        if all.len() > minority(self.lives.len()) {
            let reason = "only one minority of the nodes may be corrupted in a run".to_owned();
            return Err(ClusterError { action: "corrupt", node: nodes.join(", "), reason });
        }
        *victims = all;
        Ok(())
    }

    /// Damages the files of a node that the caller holds down, and lists the changes. Leaves alone one that will not start again.
    pub(crate) async fn corrupt(
        &self,
        node: &str,
        how: Corruption,
        seed: u64,
    ) -> Result<Vec<String>, ClusterError> {
        let (disks, processes) = self.disk_control(node)?;
        let mut life = self.life(node).await?;
        if life.damage.lost || life.reported {
            return Ok(Vec::new());
        }
        require_dead(processes, "corrupt", node)?;
        let changes = disks.corrupt(node, how, seed).await;
        // After an error, some files may have been changed.
        if !changes.as_ref().is_ok_and(Vec::is_empty) {
            life.damage.corrupted = true;
            processes.note_disk(node, DiskEvent::Corrupted);
        }
        changes
    }

    /// Whether the node has failed on corrupted data. Not while it is being started or stopped.
    pub(crate) fn is_lost(&self, node: &str) -> bool {
        let (Some(life), Some(processes)) = (self.lives.get(node), self.cluster.processes()) else {
            return false;
        };
        life.try_lock().is_ok_and(|mut life| {
            if life.damage.corrupted {
                self.note_death(&mut life, node, processes.state(node));
            }
            life.damage.lost
        })
    }

    /// Replaces the errors of one hold and returns the old ones; `None` if there is no such hold.
    async fn replace_errors(
        &self,
        id: FaultId,
        node: &str,
        errors: DiskErrors,
    ) -> Result<Option<DiskErrors>, ClusterError> {
        let mut holds = self.disks.errors.lock().await;
        let Some(held) = holds.get_mut(&(node.to_owned(), id)) else { return Ok(None) };
        let before = std::mem::replace(held, errors);
        let of_node = holds.iter().filter(|((name, _), _)| name == node).map(|(_, errors)| *errors);
        let together = of_node.fold(DiskErrors::default(), combine);
        self.disk_control(node)?.0.set_errors(node, together).await?;
        Ok(Some(before))
    }

    /// Kills a node that [`Self::end_excuse`] would restart, while its disk still fails. Otherwise one more sync could write the
    /// failed pages again, and hide their loss. That function also handles a node that is busy now, and repeats a kill that fails.
    async fn kill_before_repair(&self, id: FaultId, node: &str) {
        let Ok((disks, processes)) = self.disk_control(node) else { return };
        let Some(mut life) = self.lives.get(node).and_then(|life| life.try_lock().ok()) else { return };

        let is_last_fault = life.damage.failing.iter().eq([&id]);
        let got_errors = errors_returned(disks, node) > life.damage.errors_before;
        let runs = !life.reported && !life.damage.lost && processes.state(node) != ProcessState::Dead;
        if is_last_fault && got_errors && runs {
            life.killed = true;
            let _ = processes.kill(node).await;
        }
    }

    /// Ends one fault's excuse. The last one restarts the node, if it stopped or got an error.
    async fn end_excuse(&self, id: FaultId, node: &str) -> Result<bool, ClusterError> {
        let (disks, processes) = self.disk_control(node)?;
        let mut life = self.life(node).await?;
        self.note_death(&mut life, node, processes.state(node));
        if life.damage.failing.iter().any(|other| *other != id) {
            life.damage.failing.remove(&id);
            return Ok(false);
        }
        let affected = life.damage.halted || errors_returned(disks, node) > life.damage.errors_before;
        let restart = affected && !life.reported && !life.damage.lost;
        if restart {
            life.killed = true;
            life.damage.recovers_from.get_or_insert("disk errors");
            if processes.state(node) != ProcessState::Dead {
                processes.kill(node).await?;
            }
        }
        // Another fault may delay the start, but the loss belongs to this one.
        self.discard_failed_writes(node, processes);
        life.damage.failing.clear();
        life.damage.halted = false;
        processes.note_disk(node, DiskEvent::Repaired);
        self.reconcile(&mut life, node, processes).await?;
        Ok(restart)
    }

    fn disk_control(&self, node: &str) -> Result<(&dyn Disks, &dyn Processes), ClusterError> {
        let missing = |what: Capability| Self::missing("break the disk of", node, what.name());
        let disks = self.cluster.disks().ok_or_else(|| missing(Capability::Disks))?;
        Ok((disks, self.cluster.processes().ok_or_else(|| missing(Capability::Processes))?))
    }
}

/// Files are changed only under a dead process.
fn require_dead(processes: &dyn Processes, action: &'static str, node: &str) -> Result<(), ClusterError> {
    if processes.state(node) == ProcessState::Dead {
        return Ok(());
    }
    Err(ClusterError::new(action, node, "its process is still alive"))
}
