//! Reading the segments after a start.
//!
//! Every segment but the last was synced before its successor was created, so any error in it is corruption. The last may
//! end in a torn tail: a crash keeps any part of what was written since the last sync. The first bad record therefore ends
//! the log, unless a later record's durable mark proves that the bad bytes had been on disk. That is corruption, and
//! truncating there would lose acknowledged entries. The zeros after the last segment's records count as a torn tail.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::GroupId;
use super::group::GroupLog;
use super::record::{HEADER, Invalid, Record, durable_mark};
use super::segment::{self, SegmentNumber};
use crate::engine::EngineError;
use crate::world::{Disk, OpenMode};

/// Of each segment, the highest entry of each group that may still be needed from it.
pub(super) type Needed = BTreeMap<SegmentNumber, BTreeMap<GroupId, u64>>;

/// Keeps `needed` right while `record` goes into segment `number`.
pub(super) fn note(needed: &mut Needed, number: SegmentNumber, group: GroupId, record: &Record) {
    match record {
        Record::Entry { index, .. } => {
            let highest = needed.entry(number).or_default().entry(group).or_insert(*index);
            *highest = (*index).max(*highest);
        }
        // All entries that count follow this head: nothing older is needed.
        Record::Head(head) if head.first == head.next => {
            for (_, groups) in needed.range_mut(..number) {
                groups.remove(&group);
            }
        }
        _ => {}
    }
}

/// The result of replay.
#[derive(Debug, Default)]
pub(super) struct Replayed {
    pub(super) groups: BTreeMap<GroupId, GroupLog>,
    pub(super) needed: Needed,
    /// The last segment and its length without the torn tail; none when there is no segment.
    pub(super) end: Option<(SegmentNumber, u64)>,
    /// The length of the torn tail, in bytes.
    torn: usize,
}

/// Reads all segments of `disk`. Its only change is to remove a partly created segment.
pub(super) fn replay(disk: &dyn Disk) -> Result<Replayed, EngineError> {
    let numbers = segment::list(disk)?;
    let mut replayed = Replayed::default();
    let Some(&last) = numbers.last() else { return Ok(replayed) };
    // Segments are removed from the oldest on; what a crash left before a gap is no longer needed.
    let gap = numbers.windows(2).rposition(|pair| pair[0] + 1 != pair[1]).map_or(0, |at| at + 1);
    replayed.needed.extend(numbers[..gap].iter().map(|&number| (number, BTreeMap::new())));
    for &number in &numbers[gap..] {
        let bytes = read(disk, number)?;
        let end = replayed.segment(number, &bytes, number == last)?;
        replayed.end = Some((number, end as u64));
    }
    for (group, log) in &replayed.groups {
        if !log.is_whole() {
            let what = format!("the oldest segment lacks entries of group {group} that were not purged");
            return Err(EngineError::Damaged { file: segment::path(numbers[gap]), offset: 0, what });
        }
    }
    Ok(replayed)
}

pub(super) fn read(disk: &dyn Disk, number: SegmentNumber) -> Result<Bytes, EngineError> {
    let path = segment::path(number);
    let read = || disk.open(&path, OpenMode::Existing)?.read_all();
    read().map(Bytes::from).map_err(EngineError::io("read", &path))
}

impl Replayed {
    pub(super) fn log(&self) {
        let Some((last, end)) = self.end else {
            return tracing::info!("created an empty write-ahead log");
        };
        let entries: u64 = self.groups.values().map(|log| log.next().saturating_sub(log.range().start)).sum();
        let tail = match self.torn {
            0 => "no torn tail".to_owned(),
            torn => format!("cut a torn tail of {torn} bytes at offset {end} of segment {last}"),
        };
        tracing::info!(
            "recovered the write-ahead log (segments: {}, entries: {entries}); {tail}",
            self.needed.len()
        );
    }

    /// Replays one segment, and returns the offset at which its records end.
    fn segment(&mut self, number: SegmentNumber, bytes: &Bytes, last: bool) -> Result<usize, EngineError> {
        let damaged = |offset: usize, what: String| EngineError::Damaged {
            file: segment::path(number),
            offset: offset as u64,
            what,
        };
        let head = segment::check(number, bytes)?;
        self.needed.entry(number).or_default();
        let mut at = segment::HEADER;
        while at < bytes.len() {
            let decoded = match Record::decode(&bytes.slice(at..)) {
                Ok(decoded) => decoded,
                Err(Invalid::Content(what)) => return Err(damaged(at, what.to_owned())),
                Err(Invalid::Short | Invalid::Checksum) if last && at >= head && !was_durable(bytes, at) => {
                    self.torn = written(&bytes[at..]).len();
                    return Ok(at);
                }
                Err(_) => {
                    return Err(damaged(at, "a record that had been durable does not match".to_owned()));
                }
            };
            note(&mut self.needed, number, decoded.group, &decoded.record);
            let log = self.groups.entry(decoded.group).or_default();
            log.take(&decoded.record)
                .map_err(|error| damaged(at, format!("group {}: {error}", decoded.group)))?;
            at += decoded.length;
        }
        Ok(at)
    }
}

/// The rest of a segment without its preallocated zeros.
fn written(bytes: &[u8]) -> &[u8] {
    &bytes[..bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)]
}

/// Whether a record after `bad` says that the bytes at `bad` were on disk when it was written.
fn was_durable(bytes: &[u8], bad: usize) -> bool {
    // A record may end with zeros of its own.
    let end = bytes.len().min(written(bytes).len() + HEADER);
    (bad + 1..end).any(|at| durable_mark(&bytes[at..]).is_some_and(|mark| mark as usize > bad))
}
