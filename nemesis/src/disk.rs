//! Data directories on a FUSE file system that can lose unsynced writes and fail.
//!
//! ```text
//! node ──► kernel ──► server ──► device ──► volume ──► tree, journal, undo, failed_pages, backing
//! ```
//!
//! [`volume`] is the durability model. Threads of this process serve the mounts, so only other processes should use them: a thread that
//! is killed while it waits for its own process's reply can never exit.
//!
//! A kill may cut a `write` short at a page boundary. A process may read the bytes of a failed write back from the kernel's
//! cache, until the file is opened again. A program that preallocates its files may need more load before `disk-full`
//! touches it. `examples/clusters/mmap.toml` is a small server that loses writes without `msync`, and passes with it.

mod backing;
mod corruption;
mod device;
mod extents;
mod failed_pages;
mod journal;
mod mount;
mod server;
mod shared;
mod sites;
mod syncfs;
mod tree;
mod undo;
mod volume;
mod writeback;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use growler_plan::NodeName;
use growler_plan::undone::Undone;
use nix::unistd::mkdtemp;
use tokio::process::Command;

use self::device::Device;
use self::mount::Mount;
use self::shared::Shared;
use self::sites::SiteTable;
use crate::cluster::file_patterns::FilePatterns;
use crate::cluster::trap::{CrashPoints, SiteUse, Trap};
use crate::cluster::{ClusterError, Corruption, DiskErrors, Disks, Unavailable};

/// How long a command of the probe may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// One file system for each node. Needs [`crate::namespace::enter`]. Dropping it unmounts them and removes their data.
#[derive(Debug)]
pub struct FuseDisks {
    mounts: BTreeMap<NodeName, Mount>,
    sites: Arc<SiteTable>,
}

impl FuseDisks {
    /// Mounts a file system over each node's directory, which exists and is empty.
    ///
    /// # Errors
    /// When the machine forbids it.
    pub fn mount(directories: &BTreeMap<NodeName, PathBuf>) -> Result<Self, Unavailable> {
        let sites = Arc::default();
        let mounts = directories
            .iter()
            .zip(0..)
            .map(|((node, path), seed)| Ok((node.clone(), Mount::new(node, path, seed, &sites)?)));
        Ok(Self { mounts: mounts.collect::<Result<_, Unavailable>>()?, sites })
    }

    /// Changes what becomes of the node's calls, those that wait included.
    fn redirect(&self, node: &str, change: impl FnOnce(&mut Device)) {
        let Some(Mount { shared }) = self.mounts.get(node) else { return };
        if let Some(device) = shared.device.lock().as_mut() {
            change(device);
        }
        shared.changed.notify_all();
    }

    async fn change<T: Send + 'static>(
        &self,
        action: &'static str,
        node: &str,
        change: impl FnOnce(&mut Device) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ClusterError> {
        self.on_disk(action, node, |shared| shared.with(change)).await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        action: &'static str,
        node: &str,
        work: impl FnOnce(&Shared) -> io::Result<T> + Send + 'static,
    ) -> Result<T, ClusterError> {
        let failed = |reason: String| ClusterError::new(action, node, reason);
        let shared = self.mounts.get(node).ok_or_else(|| failed("it has no disk".to_owned()))?.shared.clone();
        let changed = tokio::task::spawn_blocking(move || {
            let result = work(&shared);
            shared.changed.notify_all();
            result
        });
        changed.await.map_err(|error| failed(error.to_string()))?.map_err(|error| failed(error.to_string()))
    }
}

impl FilePatterns {
    /// Limits the corruption of these disks to the files that match.
    pub fn apply_to(&self, disks: &FuseDisks) {
        for mount in disks.mounts.values() {
            if let Some(device) = mount.shared.device.lock().as_mut() {
                device.corruptible = self.clone();
            }
        }
    }
}

#[async_trait]
impl Disks for FuseDisks {
    async fn set_errors(&self, node: &str, errors: DiskErrors) -> Result<(), ClusterError> {
        let set = move |device: &mut Device| {
            device.errors = errors;
            Ok(())
        };
        self.change("set the disk errors of", node, set).await
    }

    async fn sync(&self, node: &str) -> Result<(), ClusterError> {
        self.on_disk("sync the disk of", node, writeback::sync_all).await
    }

    async fn lose_unsynced(&self, node: &str, tear: Option<u64>) -> Result<(), ClusterError> {
        self.change("discard the unsynced writes of", node, move |device| device.lose_unsynced(tear)).await
    }

    async fn corrupt(&self, node: &str, how: Corruption, seed: u64) -> Result<Vec<String>, ClusterError> {
        self.change("corrupt", node, move |device| device.corrupt(how, seed)).await.map(Vec::from_iter)
    }

    fn counters(&self, node: &str) -> BTreeMap<String, u64> {
        let counters = self
            .mounts
            .get(node)
            .and_then(|mount| mount.shared.with(|device| Ok(device.counters.clone())).ok());
        counters.into_iter().flatten().map(|(name, count)| (name.to_owned(), count)).collect()
    }
}

impl CrashPoints for FuseDisks {
    fn take_sites(&self) -> Vec<SiteUse> {
        self.sites.take_used()
    }

    fn arm(&self, node: &str, trap: &Arc<Trap>) {
        self.redirect(node, |device| device.trap = Some(Arc::clone(trap)));
    }

    fn disarm(&self, node: &str, trap: &Arc<Trap>) {
        self.redirect(node, |device| _ = device.trap.take_if(|armed| Arc::ptr_eq(armed, trap)));
    }

    fn set_dying(&self, node: &str, is_dying: bool) {
        self.redirect(node, |device| device.is_dying = is_dying);
    }

    fn discard_failed_writes(&self, node: &str) {
        self.redirect(node, |device| {
            if let Err(error) = device.discard_failed_pages() {
                tracing::warn!("cannot discard the failed writes of {node}: {error}");
            }
        });
    }

    fn set_turn(&self, node: &str, turn: usize) {
        self.redirect(node, |device| device.turn = turn);
    }

    fn tear_latest_write(&self, node: &str) {
        self.redirect(node, |device| device.volume.tears_latest_write = true);
    }

    fn take_undone(&self, node: &str) -> Option<Undone> {
        self.mounts.get(node)?.shared.device.lock().as_mut()?.undone.take()
    }
}

/// Loses an unsynced write on a real mount, and says what it saw. Needs [`crate::namespace::enter`].
pub async fn probe() -> Result<String, Unavailable> {
    let directory = mkdtemp(&std::env::temp_dir().join("growler-doctor-XXXXXX"))
        .map_err(|error| Unavailable::new(format!("cannot create a temporary directory: {error}")))?;
    let seen = lose_a_write(&directory).await;
    let _ = std::fs::remove_dir(&directory);
    seen
}

async fn lose_a_write(directory: &Path) -> Result<String, Unavailable> {
    let disks = FuseDisks::mount(&BTreeMap::from([("probe".to_owned(), directory.to_owned())]))?;
    let before =
        shell(directory, "printf synced | dd of=file conv=fsync && printf ' unsynced' >> file && cat file")
            .await?;
    disks.lose_unsynced("probe", None).await.map_err(|error| Unavailable::new(error.to_string()))?;
    let after = shell(directory, "cat file").await?;
    if before != "synced unsynced" || after != "synced" {
        return Err(Unavailable::new(format!(
            "a file held {before:?} before a power loss and {after:?} after it"
        )));
    }
    Ok("a FUSE mount kept a synced write and lost an unsynced one".to_owned())
}

/// What a script prints when it runs in `directory`.
async fn shell(directory: &Path, script: &str) -> Result<String, Unavailable> {
    let failed = |reason: &str| Unavailable::new(format!("cannot use a FUSE mount: {reason}"));
    let mut command = Command::new("sh");
    command
        .args(["-c", &format!("cd \"$0\" && {script}")])
        .arg(directory)
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = tokio::time::timeout(PROBE_TIMEOUT, command.output())
        .await
        .map_err(|_| failed("timed out"))?
        .map_err(|error| failed(&format!("sh: {error}")))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
