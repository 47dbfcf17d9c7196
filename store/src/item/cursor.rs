//! The readers of a table's change log: global indexes, other regions, and series in the archive.
//!
//! Each has a number under which a partition notes how far it has read. Those of regions and series lie above all of indexes.

use super::definition::Settings;
use super::extras::Extras;
use super::global::{GlobalTable, Mode, ReplicaState};

/// A reader of the change log.
pub(crate) struct Cursor {
    pub(crate) id: u64,
    /// Whether the partition first sends it the items that are there already.
    pub(crate) needs_backfill: bool,
}

fn number(kind: u64, name: &str) -> u64 {
    kind << 48 | u64::from(crc32fast::hash(name.as_bytes()))
}

pub(crate) fn of_series(series: &str) -> u64 {
    number(0xfff1, series)
}

/// None if nothing is sent to that region.
pub(crate) fn of_region(global: &GlobalTable, region: &str) -> Option<u64> {
    let target = global.replicas.get(region).filter(|target| target.state <= ReplicaState::Active)?;
    // A replica that left may not have known of this one, and nobody forwards its last writes. So every departure begins a
    // new backfill. Strong mode forwards everything.
    let departed = global
        .replicas
        .values()
        .map(|replica| replica.epoch + u32::from(replica.state == ReplicaState::Deleted));
    let departed: u32 = if global.mode == Mode::Strong { 0 } else { departed.sum() };
    (region != global.region)
        .then(|| number(0xfff0, &format!("{} {region} {} {departed}", global.id, target.epoch)))
}

/// All cursors of a table.
pub(crate) fn all(extras: &Extras, settings: &Settings) -> Vec<Cursor> {
    let mut ids: Vec<_> = extras.global.iter().map(|index| index.id).collect();
    if let Some(global) = &settings.global {
        ids.extend(global.replicas.keys().filter_map(|region| of_region(global, region)));
    }
    let series =
        settings.archiving.series().map(|series| Cursor { id: of_series(series), needs_backfill: false });
    ids.into_iter().map(|id| Cursor { id, needs_backfill: true }).chain(series).collect()
}
