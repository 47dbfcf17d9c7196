//! Upgrades a node's data directory from the format of an earlier release.
//!
//! To change what is stored: raise the format in `engine/folder.rs`, copy the types that change into the module of the
//! last step so that it still writes its own target format, and append a step to [`STEPS`].

mod format1;

use crate::engine::{self, EngineError, Step};
use crate::member::MemberError;
use crate::world::{Disk, World};

/// Oldest first. Format 2 was never released.
const STEPS: &[Step] = &[Step { from: 1, to: 3, converter: format1::converter }];

/// Brings the data directory of `node` to the current format, and returns the format it had if that was an older one.
/// A `Node` calls this as it starts. After a crash or an error no data is lost, and it can be called again.
///
/// # Errors
/// The directory is in use, belongs to another node, is damaged or has an unsupported format, or the disk fails.
pub fn migrate(disk: &dyn Disk, node: &str) -> Result<Option<u32>, EngineError> {
    engine::migrate(disk, node, STEPS)
}

/// Runs [`migrate`] as a blocking job of a node that is starting.
pub(crate) async fn before_start(world: &World, node: &str) -> Result<(), MemberError> {
    let (disk, node) = (world.disk.clone(), node.to_owned());
    let (sender, receiver) = tokio::sync::oneshot::channel();
    world.spawn.blocking(Box::new(move || drop(sender.send(migrate(&*disk, &node)))));
    receiver.await.map_err(|_| MemberError::GivenUp)??;
    Ok(())
}
