//! Makes a new group from some of the rows of another, as a split does.

use std::io;
use std::ops::ControlFlow;

use super::buffer::Direction;
use super::read_view::FileTables;
use super::rows::GroupRead;
use super::{FILE, keys, refused};
use crate::engine::{EngineError, GroupId, TableId};

/// Chooses what a new group inherits. It runs in a blocking job.
pub(crate) trait Seeder: Send + 'static {
    /// Whether the new group gets this row. Rows come ordered by table, then by key.
    fn keeps(&mut self, table: TableId, key: &[u8], value: &[u8]) -> io::Result<bool>;

    /// The rest of the new group's state, after the last row of `source`.
    fn finish(self, source: &GroupRead) -> io::Result<Seeded>;
}

/// What a new group has besides its rows.
pub(crate) struct Seeded {
    /// All its metadata, by name. None is inherited.
    pub(crate) metas: Vec<(String, Vec<u8>)>,
    /// The index and the encoded log id that it counts as applied.
    pub(crate) applied: (u64, Vec<u8>),
}

/// Replaces `group` by what `seeder` takes from `source`.
pub(super) fn seed(
    file: &mut FileTables<'_>,
    group: GroupId,
    source: &GroupRead,
    mut seeder: impl Seeder,
) -> Result<(), EngineError> {
    let failed = |error| EngineError::io("seed a group in", FILE)(error);
    file.clear(group)?;
    let mut copy = |whole: &[u8], value: &[u8]| -> Result<(), EngineError> {
        if let Some((table, key)) = keys::split_item(whole)
            && seeder.keeps(table, key, value).map_err(failed)?
        {
            file.items.insert(&*keys::item(group, table, key), value).map_err(refused)?;
        }
        Ok(())
    };
    let (all, mut outcome) = (keys::with_prefix(&source.group.to_be_bytes()), Ok(()));
    source.moment.items.scan(&all, Direction::Forward, &mut |whole, value| {
        outcome = copy(whole, value);
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    outcome?;
    let Seeded { metas, applied: (index, log_id) } = seeder.finish(source).map_err(failed)?;
    for (name, value) in metas {
        file.meta.insert(&*keys::meta(group, &name), &*value).map_err(refused)?;
    }
    file.applied.insert(group, (index, &*log_id)).map(drop).map_err(refused)
}
