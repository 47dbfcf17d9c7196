//! Keeps a node's cells the same for as long as it has data: with other cells, tables would be looked for where they are not.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use crate::compile_time::collect_tree::CollectTree;
use crate::engine::Engine;
use crate::member::MemberError;
use crate::world::{Disk, OpenMode, World};

/// Describes the node's cell and names all cells. A node without cells has no such file.
const FILE: &str = "CELLS";
const NO_CELLS: &str = "no cells";

/// Records the cells in a new data directory, or checks them against the record.
pub(crate) async fn keep_layout(
    node: &str,
    nodes: &BTreeMap<String, String>,
    world: &World,
) -> Result<(), MemberError> {
    let cells = Vec::from_iter(nodes.values().map(String::as_str).collect_tree::<BTreeSet<_>>());
    let wanted = match nodes.get(node) {
        Some(own) => format!("cell {own} of {}", cells.join(", ")),
        None if cells.is_empty() => NO_CELLS.to_owned(),
        None => {
            return Err(io::Error::other(format!("node {node} is in no cell; add --cell {node}=CELL")).into());
        }
    };
    let disk = world.disk.clone();
    world.blocking(move || keep(&*disk, &wanted)).await.ok_or(MemberError::GivenUp)?
}

fn keep(disk: &dyn Disk, wanted: &str) -> Result<(), MemberError> {
    let found = match disk.open(Path::new(FILE), OpenMode::Existing) {
        Ok(file) => {
            let mut bytes = vec![0; usize::try_from(file.len()?).map_err(io::Error::other)?];
            file.read_at(0, &mut bytes)?;
            String::from_utf8_lossy(&bytes).into_owned()
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => NO_CELLS.to_owned(),
        Err(error) => return Err(error.into()),
    };
    if Engine::exists(disk)? {
        let other = || MemberError::Layout(format!("it has {found}, but the options specify {wanted}"));
        return if found == wanted { Ok(()) } else { Err(other()) };
    }
    if found == NO_CELLS && wanted == NO_CELLS {
        return Ok(());
    }
    // A crash cannot tear this for good: there is no data yet, so the next start writes it again.
    let file = disk.open(Path::new(FILE), OpenMode::Create)?;
    file.set_len(0)?;
    file.write_at(0, wanted.as_bytes())?;
    file.sync()?;
    Ok(disk.sync_dir(Path::new(""))?)
}
