//! The state that a disk's server shares with the faults, and the calls that wait for them.

use std::ffi::OsStr;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use fuser::INodeNo;
use growler_plan::NodeName;
use growler_plan::site::{DiskCall, Site};
use nix::errno::Errno;
use parking_lot::{Condvar, Mutex};

use super::device::{Device, OpenSync};
use super::sites::SiteTable;
use super::undo::crosses_sector;

/// How often a held call asks its trap again, whose hold also ends with time.
const LOOK_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) node: NodeName,
    /// The mount point.
    pub(super) path: PathBuf,
    /// `None` once it is unmounted.
    pub(super) device: Mutex<Option<Device>>,
    /// Wakes delayed and held calls when a fault changes the device.
    pub(super) changed: Condvar,
    /// Held during a sync of the whole disk.
    pub(super) syncing: Mutex<()>,
    pub(super) sites: Arc<SiteTable>,
}

impl Shared {
    pub(super) fn with<T>(&self, action: impl FnOnce(&mut Device) -> io::Result<T>) -> io::Result<T> {
        action(self.device.lock().as_mut().ok_or(Errno::ENODEV)?)
    }

    /// Precedes every change that a node asks for: to an inode, or to a `name` in it. A disk has one thread, so while a trap
    /// holds this call, all others wait too.
    pub(super) fn admit(&self, call: DiskCall, node: INodeNo, name: Option<&OsStr>) -> io::Result<()> {
        self.admit_call(call, node, name, false)
    }

    /// The same for a write of these bytes.
    pub(super) fn admit_write(&self, node: INodeNo, bytes: &Range<u64>) -> io::Result<()> {
        self.admit_call(DiskCall::Write, node, None, crosses_sector(bytes))
    }

    fn admit_call(
        &self,
        call: DiskCall,
        node: INodeNo,
        name: Option<&OsStr>,
        can_be_torn: bool,
    ) -> io::Result<()> {
        let mut path = self.with(|device| Ok(device.volume.tree.path(device.resolve(node)?)))?;
        path.extend(name);
        let site = self.sites.note(Site::new(call, &path.to_string_lossy()), &self.node, can_be_torn);

        let mut guard = self.device.lock();
        loop {
            let device = guard.as_mut().ok_or(Errno::ENODEV)?;
            device.require_alive()?;
            if device.trap.as_ref().is_none_or(|trap| !trap.holds(&self.node, &site, can_be_torn)) {
                return Ok(());
            }
            self.changed.wait_for(&mut guard, LOOK_EVERY);
        }
    }

    /// Finishes a sync once its delay has passed or has been healed.
    pub(super) fn finish_sync(&self, sync: OpenSync, began: Instant) -> io::Result<()> {
        let left = sync.delay.saturating_sub(began.elapsed());
        let mut guard = self.device.lock();
        if !left.is_zero() {
            self.changed.wait_while_for(&mut guard, delays_syncs, left);
        }
        guard.as_mut().ok_or(Errno::ENODEV)?.finish_sync(sync)
    }
}

fn delays_syncs(device: &mut Option<Device>) -> bool {
    device.as_ref().is_some_and(|device| !device.errors.sync_delay.is_zero() && !device.is_dying)
}
