//! Records what the reads show about missed writes, so that the isolation check can tell lag from a loss.
//!
//! An `Absence` describes a write and the reads that missed it. A write *disappeared* if a read missed it and no later read
//! returned it. Reads and writes are indexes into the `ParsedHistory`.

use super::sightings::{Missing, Sightings, read_start, reads_after, write_start};
use super::{lists, registers};
use crate::collections::groups::Groups;
use crate::finding::absence::{Absence, Course};
use crate::history::Operation;
use crate::transactions::observations::ParsedHistory;
use crate::transactions::versions::Versions;

/// A register has recovered if a later read shows one of this many writes after the value that a stale read returned.
const SUCCESSORS: usize = 16;

fn reader<'p, 'h>(parsed: &'p ParsedHistory<'h>, read: u32) -> &'p Operation<'h> {
    parsed.operation(parsed.reads[read as usize].by)
}

fn writer<'p, 'h>(parsed: &'p ParsedHistory<'h>, write: u32) -> &'p Operation<'h> {
    parsed.operation(parsed.writes[write as usize].by)
}

/// Describes how the write in `missing` disappeared, and which reads missed it: those of `reads`, the acknowledged reads of its
/// key, that began after it was last known to exist. `None` if there are none.
pub(super) fn lasting(
    parsed: &ParsedHistory<'_>,
    versions: &Versions,
    missing: &Missing,
    reads: &[u32],
) -> Option<Absence> {
    let misses = reads_after(parsed, reads, missing.since);
    let has_later_append = matches!(versions, Versions::Lists(_))
        && lists::later_append(parsed, *misses.last()?, missing.since).is_some();
    let is_old_state = missing.evidence.is_old_state && missing.successor.is_none() && !has_later_append;

    let course = Course::lasting(is_old_state, missing.last_seen.is_some());
    Absence::lasting(course, writer(parsed, missing.write), misses.iter().map(|&read| reader(parsed, read)))
}

/// Describes the stale read with the longest lag behind an acknowledged write that a later read shows; `None` if no read was
/// stale in this way. `reads` and `writes` are grouped by key. All reads are scanned, because one reported cycle stands for
/// many stale reads.
pub(super) fn longest_lag(
    parsed: &ParsedHistory<'_>,
    versions: &Versions,
    sightings: &Sightings,
    reads: &Groups<u32, u32>,
    writes: &Groups<u32, u32>,
) -> Option<Absence> {
    let absence = |at: u32| {
        let read = &parsed.reads[at as usize];
        let (next_write, last_shown) = match versions {
            Versions::Lists(order) => {
                let next_write = order.write_at(read.key, read.length())?;
                (next_write, sightings.of(next_write).began)
            }
            Versions::Registers(order) => {
                let written = registers::acknowledged_by(parsed, order, read);
                let of_key = writes.of(read.key);
                let later =
                    &of_key[of_key.partition_point(|&write| Some(write_start(parsed, write)) <= written)..];
                let shown = later.iter().take(SUCCESSORS).map(|&write| sightings.of(write).began);
                (*later.first()?, shown.max()?)
            }
        };

        let acknowledged = parsed.acknowledged(parsed.writes[next_write as usize].by)?;
        let began = read_start(parsed, at);
        let has_recovered = acknowledged < began && began < last_shown;
        has_recovered.then(|| Absence::temporary(writer(parsed, next_write), reader(parsed, at)))
    };
    reads.iter().flatten().filter_map(|&read| absence(read)).max_by_key(|absence| absence.lag_ns)
}
