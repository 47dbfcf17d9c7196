//! Unsynced changes to a file, and what a power loss leaves of them.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::ops::Range;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use super::backing::Backing;

/// The unit that a disk writes atomically.
pub(super) const SECTOR: u64 = 512;

/// Whether a power loss can leave only a part of a write of these bytes.
pub(super) fn crosses_sector(bytes: &Range<u64>) -> bool {
    (bytes.start + 1).next_multiple_of(SECTOR) < bytes.end
}

/// A write, a change of size or a hole, with what it takes to undo it.
#[derive(Debug)]
pub(super) struct Change {
    /// Its position among all changes to the volume.
    pub(super) sequence: u64,
    pub(super) len_before: u64,
    pub(super) offset: u64,
    /// The bytes from `offset` on that it overwrote or cut off.
    pub(super) old: Vec<u8>,
    /// The length of the write; 0 for a change of size or a hole.
    pub(super) written: u64,
    pub(super) kind: ChangeKind,
    /// Whether a sync that covered it has failed: see [`super::failed_pages`].
    pub(super) has_failed: bool,
    /// The sequence number at which a close started the writeback of the file, if this was its latest change then.
    pub(super) flushed: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangeKind {
    Overwrite,
    /// A write that needs new blocks or extends the file.
    Allocation,
    /// To the size `offset`.
    Resize,
    Hole,
}

/// Chooses which unsynced changes survive.
#[derive(Debug)]
pub(super) struct Tear {
    /// The last change of which anything survives.
    pub(super) last: u64,
    /// If set, exactly the bytes of that change before this offset survive. It is the start of a sector.
    pub(super) cut: Option<u64>,
    pub(super) rng: ChaCha8Rng,
}

/// What a power loss took.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct Loss {
    pub(super) bytes: u64,
    /// The writes that it took wholly or in part.
    pub(super) writes: u64,
    pub(super) writes_torn: u64,
    pub(super) entries: u64,
    /// Changes of a file's size by `truncate` or `fallocate`.
    pub(super) resizes: u64,
}

impl Loss {
    pub(super) fn add(&mut self, other: Self) {
        self.bytes += other.bytes;
        self.writes += other.writes;
        self.writes_torn += other.writes_torn;
        self.entries += other.entries;
        self.resizes += other.resizes;
    }
}

impl Change {
    /// Whether a journal makes it durable, rather than the writeback of pages.
    pub(super) fn is_metadata(&self) -> bool {
        matches!(self.kind, ChangeKind::Resize | ChangeKind::Hole)
    }

    /// Whether the next sync of its file writes it.
    pub(super) fn is_dirty_write(&self) -> bool {
        !self.is_metadata() && !self.has_failed
    }

    /// The bytes that it wrote, cut off or zeroed.
    pub(super) fn bytes(&self) -> Range<u64> {
        self.offset..self.offset + self.written.max(self.old.len() as u64)
    }

    /// The memory that it takes.
    pub(super) fn cost(&self) -> usize {
        size_of::<Self>() + self.old.len()
    }

    pub(super) fn undo(&self, backing: &mut Backing, id: u64) -> io::Result<()> {
        backing.set_len(id, self.len_before)?;
        backing.write(id, self.offset, &self.old)
    }

    /// Applies a change of metadata again, to a file of this size. Returns the new size.
    pub(super) fn redo(&self, backing: &mut Backing, id: u64, len: u64) -> io::Result<u64> {
        match self.kind {
            ChangeKind::Resize => backing.set_len(id, self.offset).map(|()| self.offset),
            ChangeKind::Hole => backing.zero(id, self.offset..self.bytes().end.min(len)).map(|()| len),
            ChangeKind::Overwrite | ChangeKind::Allocation => Ok(len),
        }
    }
}

/// Undoes a file's changes, the newest first. Returns its length, if that changed.
///
/// With `tear`, the file grows and shrinks as it did up to [`Tear::last`], whose appended bytes may end at any sector: ext4 and XFS
/// record a size after the data. Overwritten sectors survive independently. Each holds a version that it once had, because the page
/// cache cannot write a later change to a sector without the earlier ones.
pub(super) fn roll_back(
    backing: &mut Backing,
    id: u64,
    changes: &VecDeque<Change>,
    mut tear: Option<&mut Tear>,
    loss: &mut Loss,
) -> io::Result<Option<u64>> {
    let mut len = None;
    let mut survivors = BTreeSet::new();
    for change in changes.iter().rev() {
        let Some(tear) = tear.as_deref_mut().filter(|tear| change.sequence <= tear.last) else {
            change.undo(backing, id)?;
            len = Some(change.len_before);
            loss.bytes += change.written;
            loss.writes += u64::from(!change.is_metadata());
            continue;
        };
        if change.is_metadata() {
            // A change of size that survives keeps everything before it.
            break;
        }
        let (overwritten, end) = (change.offset + change.old.len() as u64, change.offset + change.written);
        let cut = tear.cut.filter(|_| change.sequence == tear.last);
        let mut kept = end;
        if overwritten < end && change.sequence == tear.last {
            let sector = tear.rng.random_range(overwritten / SECTOR..=end.div_ceil(SECTOR));
            kept = cut.unwrap_or(sector * SECTOR).clamp(overwritten, end);
            let new_len = if kept == overwritten { change.len_before } else { kept };
            backing.set_len(id, new_len)?;
            len = Some(new_len);
        }
        if kept > overwritten {
            // No earlier write reaches beyond this sector.
            survivors.insert(overwritten / SECTOR);
        }
        let mut lost = end - kept;
        let mut start = change.offset;
        while start < overwritten {
            let (sector, stop) = (start / SECTOR, (start + 1).next_multiple_of(SECTOR).min(overwritten));
            if survivors.contains(&sector) || cut.map_or_else(|| tear.rng.random_bool(0.5), |cut| start < cut)
            {
                survivors.insert(sector);
            } else {
                let old = &change.old[(start - change.offset) as usize..(stop - change.offset) as usize];
                backing.write(id, start, old)?;
                lost += stop - start;
            }
            start = stop;
        }
        loss.bytes += lost;
        loss.writes += u64::from(lost > 0);
        loss.writes_torn += u64::from(0 < lost && lost < change.written);
    }
    Ok(len)
}
