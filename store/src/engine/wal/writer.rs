//! The writing end of the log: one segment file, batches with one sync each, the change to a new
//! segment, and the removal of old ones.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use super::record::Record;
use super::replay::{Needed, Replayed, note};
use super::segment::{self, SegmentNumber};
use super::{Flushed, GroupId};
use crate::compile_time::collect_tree::CollectTree;
use crate::engine::EngineError;
use crate::world::{Disk, DiskFile, OpenMode};

/// A segment is preallocated with zeros, by this fraction of its size at a time, so that a sync need not update file
/// metadata.
const AHEAD: usize = 64;

/// How many segments a group may hold back, beyond those that its entries fill, before it carries them along.
const MOST_BEHIND: u64 = 3;

/// What gathers while a flush runs.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) records: Vec<(GroupId, Record)>,
    pub(super) done: Vec<Flushed>,
    /// Whether to sync even with the planted bug `no-fsync`.
    pub(super) must_sync: bool,
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.done.is_empty()
    }
}

/// The first records of a new segment, if one is due.
pub(super) type Heads = Option<Vec<(GroupId, Vec<Record>)>>;

pub(super) struct Writer {
    disk: Arc<dyn Disk>,
    file: Arc<dyn DiskFile>,
    number: SegmentNumber,
    length: u32,
    /// Up to where the file has bytes, and by how many more it grows.
    filled: usize,
    ahead: usize,
    /// How much of the segment is known to be on disk.
    durable: u32,
    needed: Needed,
    /// The highest purged entry of each group, as far as it was written.
    purged: BTreeMap<GroupId, u64>,
    buffer: Vec<u8>,
    /// Why nothing more can be written.
    failed: Option<String>,
}

impl Writer {
    /// Continues where `replayed` ended, truncating a torn tail, or creates the first segment of a new log.
    pub(super) fn open(
        disk: Arc<dyn Disk>,
        replayed: &Replayed,
        segment_bytes: u32,
    ) -> Result<Self, EngineError> {
        let (number, file, length) = match replayed.end {
            Some((number, end)) => {
                let path = segment::path(number);
                let cut = || {
                    let file = disk.open(&path, OpenMode::Existing)?;
                    if file.len()? != end {
                        file.set_len(end)?;
                    }
                    // Also when nothing was cut: a killed process may have written what it never synced.
                    file.sync()?;
                    disk.sync_dir(Path::new(segment::FOLDER))?;
                    Ok((file, u32::try_from(end).map_err(io::Error::other)?))
                };
                let (file, length) = cut().map_err(EngineError::io("cut the tail of", &path))?;
                (number, file, length)
            }
            None => {
                let made = segment::create(&*disk, 1, &[]);
                let (file, length) = made.map_err(EngineError::io("create", segment::path(1)))?;
                (1, file, length)
            }
        };
        let mut needed = replayed.needed.clone();
        needed.entry(number).or_default();
        let purged = replayed.groups.iter().filter_map(|(&group, log)| Some((group, log.purged.as_ref()?.0)));
        Ok(Writer {
            file,
            number,
            length,
            filled: length as usize,
            ahead: segment_bytes as usize / AHEAD,
            durable: length,
            needed,
            purged: purged.collect_tree(),
            buffer: Vec::new(),
            failed: None,
            disk,
        })
    }

    /// Whether `group` still needs a segment so old that it should rather carry its entries along. They would fill
    /// `filled` segments.
    pub(super) fn is_behind(&self, group: GroupId, filled: u64) -> bool {
        let oldest = self.needed.iter().find(|(_, groups)| groups.contains_key(&group));
        oldest.is_some_and(|(&number, _)| self.number - number >= MOST_BEHIND + filled)
    }

    /// The length of the current segment in bytes.
    pub(super) fn length(&self) -> usize {
        self.length as usize
    }

    /// Writes `records`, syncs once if `sync`, and begins a new segment with `heads` if there are any.
    ///
    /// # Errors
    /// I/O failed now or earlier. Nothing is written after that.
    pub(super) fn write(
        &mut self,
        records: &[(GroupId, Record)],
        sync: bool,
        heads: Heads,
    ) -> io::Result<()> {
        if let Some(why) = &self.failed {
            return Err(io::Error::other(why.clone()));
        }
        let written = self.try_write(records, sync, heads);
        if let Err(error) = &written {
            self.failed = Some(error.to_string());
        }
        written
    }

    fn try_write(&mut self, records: &[(GroupId, Record)], sync: bool, heads: Heads) -> io::Result<()> {
        self.buffer.clear();
        let mut purges = false;
        for (group, record) in records {
            record.encode(*group, self.durable, &mut self.buffer)?;
            note(&mut self.needed, self.number, *group, record);
            match record {
                Record::Purge { through, .. } => self.purged.insert(*group, *through),
                // The log was cleared: it may need entries below its old purge again.
                Record::Head(_) => self.purged.remove(group),
                _ => continue,
            };
            purges = true;
        }
        let end = self.length as usize + self.buffer.len();
        if end > self.filled {
            self.buffer.resize(self.buffer.len() + self.ahead, 0);
            self.filled = end + self.ahead;
        }
        self.file.write_at(u64::from(self.length), &self.buffer)?;
        self.length = u32::try_from(end).map_err(|_| io::ErrorKind::FileTooLarge)?;
        let rolled = heads.is_some();
        if rolled {
            self.file.set_len(end as u64)?;
        }
        if rolled || (sync && self.durable != self.length) {
            self.file.sync()?;
            self.durable = self.length;
        }
        if let Some(heads) = heads {
            self.begin_segment(&heads)?;
        }
        if (purges || rolled) && self.durable == self.length {
            self.remove_segments()?;
        }
        Ok(())
    }

    fn begin_segment(&mut self, heads: &[(GroupId, Vec<Record>)]) -> io::Result<()> {
        let number = self.number + 1;
        self.needed.insert(number, BTreeMap::new());
        // Not in `buffer`, which would keep the size of the longest log that was ever carried.
        let mut head = Vec::new();
        for (group, records) in heads {
            for record in records {
                record.encode(*group, 0, &mut head)?;
                note(&mut self.needed, number, *group, record);
            }
        }
        let (file, length) = segment::create(&*self.disk, number, &head)?;
        (self.file, self.number, self.length, self.durable) = (file, number, length, length);
        self.filled = length as usize;
        Ok(())
    }

    /// Removes the oldest segments as long as nobody needs them. The order matters: there must never
    /// be a gap that looks like a lost segment.
    fn remove_segments(&mut self) -> io::Result<()> {
        let purged = &self.purged;
        let is_purged =
            |(group, index): (&GroupId, &u64)| purged.get(group).is_some_and(|purged| purged >= index);
        let mut removed = false;
        while let Some((&oldest, groups)) = self.needed.first_key_value()
            && oldest != self.number
            && groups.iter().all(is_purged)
        {
            self.disk.remove(&segment::path(oldest))?;
            self.needed.remove(&oldest);
            removed = true;
        }
        if removed { self.disk.sync_dir(Path::new(segment::FOLDER)) } else { Ok(()) }
    }
}
