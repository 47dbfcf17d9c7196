//! A node's process on the host: its world, its memory use and its budget of file descriptors.

use std::sync::Arc;

use nix::sys::resource::{Resource, getrlimit};

use super::{NodeConfig, NodeError};
use crate::api::Bounds;
use crate::compile_time::collect_tree::CollectTree;
use crate::peer::MAX_HANDSHAKES;
use crate::world::{Clock, Disk, HostClock, HostDisk, Rng, TokioNet, TokioSpawn, VolatileDisk, World};

/// The world of a process.
pub(super) fn world(config: NodeConfig) -> Result<World, NodeError> {
    let clock: Arc<dyn Clock> = match &config.clock_page {
        Some(page) => Arc::new(HostClock::with_page(page)?),
        None => Arc::new(HostClock::new()),
    };
    let folder = config.data_dir;
    let disk = HostDisk::open(&folder).map_err(|source| NodeError::Folder { folder, source })?;
    let disk: Arc<dyn Disk> =
        if config.volatile_disk { Arc::new(VolatileDisk::new(Arc::new(disk))) } else { Arc::new(disk) };
    let addresses = config.peers.iter().map(|(name, address)| (name.clone(), address.to_string()));
    let addresses = addresses.chain(config.addresses).collect_tree();
    Ok(World {
        clock,
        disk,
        net: Arc::new(TokioNet::new(addresses)),
        rng: Rng::new(config.seed, &config.name),
        spawn: Arc::new(TokioSpawn::new(tokio::runtime::Handle::current())),
    })
}

/// The resident memory of this process, if the system reports it.
pub(super) fn resident_bytes() -> Option<u64> {
    let pages: u64 = std::fs::read_to_string("/proc/self/statm").ok()?.split(' ').nth(1)?.parse().ok()?;
    let page = nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE).ok()??;
    Some(pages * u64::try_from(page).ok()?)
}

/// Standard streams, the runtime's own, signals.
const PROCESS_FILES: u64 = 32;
/// The log, tables, locks and clock page, and segments of the log that are being replaced.
const DATA_FILES: u64 = 24;
/// Two nodes keep two connections in each direction, and dial a new one before the old one has ended.
const FILES_PER_PEER: u64 = 8;
/// Admitted even if the limit does not cover the node's own worst case.
const MIN_CLIENTS: usize = 8;

/// The most files that a node with this many peers has open beside its clients' connections.
#[must_use]
pub fn besides_clients(peers: usize) -> u64 {
    PROCESS_FILES + DATA_FILES + MAX_HANDSHAKES as u64 + FILES_PER_PEER * peers as u64
}

/// The client limits of a node with this many peers. A node that runs out of file descriptors cannot write its log and
/// exits, so clients get only those that nothing else may need.
pub(super) fn bounds(peers: usize) -> Bounds {
    let bounds = Bounds::default();
    let Ok((limit, _)) = getrlimit(Resource::RLIMIT_NOFILE) else { return bounds };
    let left = usize::try_from(limit.saturating_sub(besides_clients(peers))).unwrap_or(usize::MAX);
    Bounds { connections: left.clamp(MIN_CLIENTS, bounds.connections), ..bounds }
}
