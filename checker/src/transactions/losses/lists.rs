//! Collects the isolation check's evidence about an append that disappeared from its list: a read missed it, and no later
//! read returned it. `Sightings` records when each write was read. Reads and writes are indexes into the `ParsedHistory`, and
//! events are positions in the history.

use super::sightings::{Missing, Sightings, responses, write_start};
use crate::finding::cause::Persistence;
use crate::transactions::observations::{NONE, ParsedHistory};
use crate::transactions::versions::lists::Lists;

/// The number of elements at the end of a list that are searched for a later append.
const TAIL: usize = 16;

/// Collects the evidence that the append `write` disappeared. `reads` are the acknowledged reads of its key, in invocation
/// order. Returns `None` unless one of them began after it was last known to exist, and certainly lacks it.
pub(super) fn missing(
    parsed: &ParsedHistory<'_>,
    lists: &Lists,
    sightings: &Sightings,
    write: u32,
    reads: &[u32],
) -> Option<Missing> {
    let (mut missing, later) = sightings.first_miss(parsed, write, reads)?;
    let key = parsed.writes[write as usize].key;
    let sighting = sightings.of(write);
    let was_seen = sighting.until.is_some();

    if let Some((_, position)) = sighting.last {
        // Only a read that is too short, or that shows its position, proves that it is gone.
        missing.read = *later.iter().find(|&&read| parsed.reads[read as usize].skipped <= position)?;
    } else if parsed.partial.contains(&key) && (was_seen || !lists.is_clear(key) || lists.has_gaps(key)) {
        // It may be among the elements that the reads omit.
        return None;
    } else if !was_seen && lists.position(write) != NONE {
        // Its own transaction read it too early, which is an anomaly of its own.
        return None;
    }

    missing.successor = later_append(parsed, missing.read, missing.since);
    // A list with a later append but without this one is not an old state. But if this append was read before, either
    // of the two reads may be the wrong one.
    missing.evidence.is_old_state = missing.successor.is_none() || was_seen;
    missing.evidence.persistence = Persistence::without_recovery(responses(parsed, later), false);
    Some(missing)
}

/// The first append that began after `event`, among those of the last `TAIL` elements that other transactions put
/// in a read's list.
pub(super) fn later_append(parsed: &ParsedHistory<'_>, read: u32, event: u32) -> Option<u32> {
    let read = &parsed.reads[read as usize];
    let elements = parsed.others(read);
    elements[elements.len().saturating_sub(TAIL)..]
        .iter()
        .filter_map(|&element| parsed.writer(read.key, element))
        .find(|&append| write_start(parsed, append) > event)
}
