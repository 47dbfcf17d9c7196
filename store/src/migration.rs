//! Upgrades a node's data directory from the format of an earlier release.
//!
//! To change what is stored: raise the format in `engine/folder.rs`, copy the types that change into the module of the
//! last step so that it still writes its own target format, and append a step to [`STEPS`].

mod format1;

use crate::engine::{self, EngineError, Step};
use crate::world::Disk;

/// Oldest first. Format 2 was never released.
const STEPS: &[Step] = &[Step { from: 1, to: 3, converter: format1::converter }];

/// Brings the data directory of `node` to the current format, and returns the format it had if that was an older one.
/// Nodes call this when they start. After a crash or an error no data is lost, and it can be called again.
///
/// # Errors
/// The directory is in use, belongs to another node, is damaged or has an unsupported format, or the disk fails.
pub fn migrate(disk: &dyn Disk, node: &str) -> Result<Option<u32>, EngineError> {
    engine::migrate(disk, node, STEPS)
}
