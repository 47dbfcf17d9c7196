//! Upgrades a node's data directory from an earlier format.
//!
//! To change what is stored: raise the format in `engine/folder.rs`, copy the types that change into the module of the
//! last step so that it still writes its own target format, and append a step to [`STEPS`].
//!
//! Formats 1, 3 and 4 are upgraded to format 5. Newer or damaged data, and format 2, are rejected with the reason. A backup
//! archive needs no migration: files of its format 2 are added beside those of its format 1.
//!
//! # Format 4
//!
//! Every byte of format 3 keeps its meaning, so the step only raises the version. That keeps out a node of format 3, which would
//! ignore the partition map and serve replicas that have moved. New state (the map, a node's replicas, splits, the ring) is
//! under new metadata names, and data without them has the shape of its founders. New log commands are `Control` values
//! (`leader/protocol/log_encoding.rs`). A log may be cleared by a head record in the middle of a segment. The directory may hold `CELLS` and
//! `*.spool` files.
//!
//! Global tables and backups add the following, for those tables only.
//!
//! - Their settings are tags with reserved keys (`item/schema_encoding.rs`), and their cursors are feeds with reserved numbers.
//! - A change record is followed by a `Trailer`. Decoding must ignore whatever follows a value.
//! - The engine tables `0xfffc << 48 | table` hold the items' versions and tombstones, `0xfffb << 48 | table` the conflict log.
//!
//! # Format 5
//!
//! Again only the version changes. A node of format 4 would skip the new `Control` values, serve a table that is closed for its
//! deletion (`Archiving::is_closing`), and fail on the votes on table names in a quorum node's log. Such a node also has
//! the metadata `acceptor/NAME` and `dropped/NUMBER`, and a new founder has `abstains` until it has copied its peers' votes.

mod format1;

use crate::engine::{self, EngineError, Upgrade};
use crate::member::MemberError;
use crate::world::{Disk, World};

/// Oldest first. No user has data of format 2.
const STEPS: &[Upgrade] = &[
    Upgrade { from: 1, to: 3, converter: Some(format1::converter) },
    Upgrade { from: 3, to: 4, converter: None },
    Upgrade { from: 4, to: 5, converter: None },
];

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
    world.blocking(move || migrate(&*disk, &node)).await.ok_or(MemberError::GivenUp)??;
    Ok(())
}
