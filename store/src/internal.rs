//! What growler's other crates need beyond the public API. It may change in any release.

use std::path::Path;

use crate::engine::Engine;
use crate::quorum::replica::Replica;
use crate::world::HostDisk;

/// Whether a node has stored anything in this directory. One that cannot be read may hold data, and counts as such.
#[must_use]
pub fn has_data(directory: &Path) -> bool {
    // Opening would create it.
    directory.try_exists().unwrap_or(true)
        && HostDisk::open(directory).map_or(true, |disk| Engine::exists(&disk).unwrap_or(true))
}

/// Whether a quorum node does not vote on tables yet.
#[must_use]
pub fn abstains(replica: &Replica) -> bool {
    replica.abstains()
}
