//! The durability model: a file system that remembers how to undo what has not been synced.
//!
//! - When a sync of a file returns, the contents and the size that the file had when it began are durable.
//! - Directory operations are atomic and persist in order. Any sync, of a file or a directory, makes all earlier ones durable, as a
//!   commit of ext4's journal does.
//! - Modes, owners and times are durable at once.
//! - Beyond a limit, the oldest changes become durable without a sync, as with a kernel's writeback.
//!
//! A file that replaces another by `rename` can come back empty, unless it was synced first. POSIX allows that, but ext4 by
//! default writes the data before the rename (`auto_da_alloc`).
//!
//! Growler can undo only 32 MiB of overwritten data, 4,096 directory operations and 256 MiB of removed files. Beyond that,
//! changes become durable without a sync. Extended attributes, hole punching and `O_TMPFILE` are not supported, and errors
//! are not injected into writes through `mmap`.
//!
//! If a power loss discarded nothing, a note says so: the node had synced everything, was idle, or writes outside
//! `{{ data }}`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::io;
use std::time::SystemTime;

use nix::errno::Errno;
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use super::backing::{BLOCK, Backing};
use super::tree::{Entry, Inode, Tree};
use super::undo::{Change, Loss, Tear, roll_back};

#[cfg(test)]
mod tests;

/// The memory for undoing changes to files.
const MAX_UNDO_BYTES: usize = 32 << 20;
/// The most directory operations that can be undone.
const MAX_OPERATIONS: usize = 4096;
/// The disk space for removed files that a power loss could bring back.
const MAX_RESTORABLE_BYTES: u64 = 256 << 20;

/// What a sync covers: the changes to one file, and all directory operations, up to a sequence number.
#[derive(Debug, Clone, Copy)]
pub(super) struct SyncScope {
    id: u64,
    last: u64,
}

/// One node's files.
#[derive(Debug)]
pub(super) struct Volume {
    pub(super) tree: Tree,
    pub(super) backing: Backing,
    /// The number of changes and directory operations so far.
    sequence: u64,
    unsynced: BTreeMap<u64, VecDeque<Change>>,
    undo_bytes: usize,
    max_undo_bytes: usize,
    /// Unsynced directory operations: the sequence number of each, and the entries as they were before it.
    journal: Vec<(u64, Vec<Entry>)>,
    restorable_bytes: u64,
}

impl Volume {
    pub(super) fn new(backing: Backing, root: Inode) -> Self {
        Self {
            tree: Tree::new(root),
            backing,
            sequence: 0,
            unsynced: BTreeMap::new(),
            undo_bytes: 0,
            max_undo_bytes: MAX_UNDO_BYTES,
            journal: Vec::new(),
            restorable_bytes: 0,
        }
    }

    pub(super) fn read(&mut self, id: u64, offset: u64, size: u64) -> io::Result<Vec<u8>> {
        let len = self.tree.get(id)?.len;
        self.backing.read(id, offset, offset.saturating_add(size).min(len))
    }

    pub(super) fn write(&mut self, id: u64, offset: u64, bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let (len_before, written) = (self.tree.get(id)?.len, bytes.len() as u64);
        let old = self.read(id, offset, written)?;
        let change = Change { sequence: self.sequence + 1, len_before, offset, old, written };
        if let Err(error) = self.backing.write(id, offset, bytes) {
            // The real disk failed, perhaps halfway. The node gets its error.
            let _ = change.undo(&mut self.backing, id);
            return Err(error);
        }
        self.record(id, change, len_before.max(offset + written))
    }

    pub(super) fn resize(&mut self, id: u64, len: u64) -> io::Result<()> {
        let len_before = self.tree.get(id)?.len;
        let undoable = len_before.saturating_sub(len) <= self.max_undo_bytes as u64 / 2;
        let old = if undoable { self.backing.read(id, len, len_before)? } else { Vec::new() };
        self.backing.set_len(id, len)?;
        if len <= len_before {
            let inode = self.tree.get_mut(id)?;
            inode.reserved = inode.reserved.min(len);
        }
        self.record(
            id,
            Change { sequence: self.sequence + 1, len_before, offset: len, old, written: 0 },
            len,
        )?;
        if !undoable {
            self.sync(id);
        }
        Ok(())
    }

    fn record(&mut self, id: u64, change: Change, len: u64) -> io::Result<()> {
        let inode = self.tree.get_mut(id)?;
        (inode.len, inode.modified) = (len, SystemTime::now());
        self.sequence = change.sequence;
        self.undo_bytes += change.cost();
        self.unsynced.entry(id).or_default().push_back(change);
        while self.undo_bytes > self.max_undo_bytes {
            let oldest = self.unsynced.values().filter_map(|changes| Some(changes.front()?.sequence)).min();
            self.write_back(oldest.unwrap_or(0).midpoint(self.sequence));
        }
        Ok(())
    }

    /// Makes the changes up to `last` durable, and all directory operations.
    fn write_back(&mut self, last: u64) {
        for id in Vec::from_iter(self.unsynced.keys().copied()) {
            self.drop_changes(id, last);
        }
        self.commit(self.sequence);
    }

    /// Whether a write from `start` to `end` needs space that the file does not have.
    pub(super) fn needs_space(&mut self, id: u64, start: u64, end: u64) -> io::Result<bool> {
        let reserved = self.tree.get(id)?.reserved.next_multiple_of(BLOCK);
        Ok(end > reserved && !self.backing.is_allocated(id, start.max(reserved), end)?)
    }

    /// The start of an `fsync` of a file or a directory.
    pub(super) fn begin_sync(&self, id: u64) -> SyncScope {
        SyncScope { id, last: self.sequence }
    }

    pub(super) fn finish_sync(&mut self, SyncScope { id, last }: SyncScope) {
        self.drop_changes(id, last);
        self.commit(last);
    }

    fn sync(&mut self, id: u64) {
        self.finish_sync(self.begin_sync(id));
    }

    pub(super) fn sync_all(&mut self) {
        self.write_back(self.sequence);
    }

    /// Forgets how to undo a file's changes up to `last`.
    fn drop_changes(&mut self, id: u64, last: u64) {
        let Some(changes) = self.unsynced.get_mut(&id) else { return };
        let count = changes.partition_point(|change| change.sequence <= last);
        self.undo_bytes -= changes.drain(..count).map(|change| change.cost()).sum::<usize>();

        if changes.is_empty() {
            self.unsynced.remove(&id);
        } else {
            changes.shrink_to_fit();
        }
    }

    pub(super) fn create(&mut self, directory: u64, name: &OsStr, inode: Inode) -> io::Result<u64> {
        let id = self.tree.add(inode);
        self.link(id, directory, name).inspect_err(|_| self.collect(id))?;
        Ok(id)
    }

    pub(super) fn link(&mut self, id: u64, directory: u64, name: &OsStr) -> io::Result<()> {
        if self.tree.find(directory, name)?.is_some() {
            return Err(Errno::EEXIST.into());
        }
        // Writes through the first name keep their site.
        let first = self.tree.get(id)?.place.clone();
        self.operate(&[(directory, name, Some(id))])?;
        if first.is_some() {
            self.tree.get_mut(id)?.place = first;
        }
        Ok(())
    }

    /// `unlink` or `rmdir`. The kernel has checked the type.
    pub(super) fn remove(&mut self, directory: u64, name: &OsStr) -> io::Result<()> {
        self.check_empty(self.tree.find(directory, name)?.ok_or(Errno::ENOENT)?)?;
        self.operate(&[(directory, name, None)])
    }

    /// Moves an entry, or with `exchange` swaps two. The kernel has checked the types, and that no directory moves into itself.
    pub(super) fn rename(
        &mut self,
        from: (u64, &OsStr),
        to: (u64, &OsStr),
        exchange: bool,
    ) -> io::Result<()> {
        let moved = self.tree.find(from.0, from.1)?.ok_or(Errno::ENOENT)?;
        let replaced = self.tree.find(to.0, to.1)?;
        match replaced {
            Some(id) if id == moved => return Ok(()),
            Some(id) if !exchange => self.check_empty(id)?,
            _ => {}
        }
        self.operate(&[(to.0, to.1, Some(moved)), (from.0, from.1, replaced.filter(|_| exchange))])
    }

    fn check_empty(&self, id: u64) -> io::Result<()> {
        if self.tree.get(id)?.entries.is_empty() { Ok(()) } else { Err(Errno::ENOTEMPTY.into()) }
    }

    /// Sets entries as one atomic operation.
    fn operate(&mut self, entries: &[(u64, &OsStr, Option<u64>)]) -> io::Result<()> {
        let mut before = Vec::new();
        for &(directory, name, inode) in entries {
            let entry = self.tree.set(Entry { directory, name: name.to_owned(), inode })?;
            if let Some(id) = entry.inode {
                let inode = self.tree.get_mut(id)?;
                inode.restorable = true;
                if inode.links == 0 {
                    self.restorable_bytes = self.restorable_bytes.saturating_add(inode.len);
                }
            }
            before.push(entry);
        }
        self.sequence += 1;
        self.journal.push((self.sequence, before));
        if self.journal.len() > MAX_OPERATIONS || self.restorable_bytes > MAX_RESTORABLE_BYTES {
            self.commit(self.sequence);
        }
        Ok(())
    }

    /// Makes the directory operations up to `last` durable.
    fn commit(&mut self, last: u64) {
        let count = self.journal.partition_point(|(sequence, _)| *sequence <= last);
        let (committed, pending) = self.journal.split_at(count);
        let settled = &unlinked_by(committed) - &unlinked_by(pending);
        self.journal.drain(..count);
        if self.journal.is_empty() {
            self.restorable_bytes = 0;
        }

        for id in settled {
            if let Ok(inode) = self.tree.get_mut(id) {
                inode.restorable = false;
                self.collect(id);
            }
        }
    }

    /// Frees an inode if nothing can reach it again.
    pub(super) fn collect(&mut self, id: u64) {
        if self.tree.get(id).is_ok_and(|inode| inode.links == 0 && inode.references == 0 && !inode.restorable)
        {
            self.tree.inodes.remove(&id);
            self.drop_changes(id, self.sequence);
            self.backing.remove(id);
        }
    }

    /// Undoes what was not synced; with the seed `tear`, only some of it. What remains is durable.
    pub(super) fn lose_unsynced(&mut self, tear: Option<u64>) -> io::Result<Loss> {
        let mut tear = tear.and_then(|seed| {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let changes = self.unsynced.values().flatten().map(|change| change.sequence);
            let pending: Vec<u64> =
                changes.chain(self.journal.iter().map(|(sequence, _)| *sequence)).collect();
            Some(Tear { last: *pending.choose(&mut rng)?, rng })
        });
        let mut loss = Loss::default();
        for (&id, changes) in &self.unsynced {
            if let Some(len) = roll_back(&mut self.backing, id, changes, tear.as_mut(), &mut loss)? {
                let inode = self.tree.get_mut(id)?;
                (inode.len, inode.reserved) = (len, inode.reserved.min(len));
            }
        }
        let last = tear.map_or(0, |tear| tear.last);
        while let Some((_, entries)) = self.journal.pop_if(|(sequence, _)| *sequence > last) {
            loss.entries += 1;
            for entry in entries.into_iter().rev() {
                self.tree.set(entry)?;
            }
        }
        self.close_files();
        Ok(loss)
    }

    /// Makes everything durable and drops the references to all but directories, as a restart of the machine does.
    pub(super) fn close_files(&mut self) {
        self.sync_all();
        let mut unlinked = Vec::new();
        for (id, inode) in &mut self.tree.inodes {
            inode.restorable = false;
            if !inode.is_directory() || inode.links == 0 {
                inode.references = 0;
            }
            if inode.links == 0 {
                unlinked.push(*id);
            }
        }
        for id in unlinked {
            self.collect(id);
        }
    }
}

/// The inodes that lost a name through these directory operations.
fn unlinked_by(operations: &[(u64, Vec<Entry>)]) -> BTreeSet<u64> {
    let entries = operations.iter().flat_map(|(_, entries)| entries);
    entries.filter_map(|entry| entry.inode).collect()
}
