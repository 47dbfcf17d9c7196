//! The durability model: a file system that remembers how to undo what has not been synced.
//!
//! - When a sync of a file returns, the contents and the size that the file had when it began are durable.
//! - Directory operations are atomic. Which of them a sync makes durable depends on the file system: see [`super::journal`].
//!   Each power loss [imitates one](power_loss) of ext4, XFS and btrfs.
//! - A failed sync [loses its writes](super::failed_pages).
//! - Modes, owners, times and extended attributes are durable at once.
//! - Time makes nothing durable. Beyond 32 MiB of overwritten data, 4,096 directory operations or 256 MiB of removed files,
//!   the oldest changes become durable without a sync, as with a kernel's writeback.
//!
//! Extended attributes exist only in the namespace `user`, and errors are not injected into writes through `mmap`.

#[cfg(test)]
mod measured;
mod power_loss;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::io;
use std::ops::Range;
use std::time::SystemTime;

use growler_plan::site::{DiskCall, masked};
use growler_plan::undone::UndoneChange;
use nix::errno::Errno;

use super::backing::{BLOCK, Backing};
use super::failed_pages::FailedPages;
use super::journal::{DirtyData, FileSystem, InLog, Journal, Operation, SyncScope};
use super::tree::{Entry, Inode, Tree};
use super::undo::{Change, ChangeKind};

/// The memory for undoing changes to files.
const MAX_UNDO_BYTES: usize = 32 << 20;
/// The most directory operations that can be undone.
const MAX_OPERATIONS: usize = 4096;
/// The disk space for removed files that a power loss could bring back.
const MAX_RESTORABLE_BYTES: u64 = 256 << 20;

/// The name in the sites of a file that was opened with `O_TMPFILE`.
const UNNAMED: &str = "(unnamed)";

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
    journal: Journal,
    failed_pages: FailedPages,
    /// The sequence number at which the latest successful sync began.
    last_sync: u64,
    /// Whether the next power loss that tears does so within the latest write that crosses a sector.
    pub(super) tears_latest_write: bool,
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
            journal: Journal::default(),
            failed_pages: FailedPages::default(),
            last_sync: 0,
            tears_latest_write: false,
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
        let inode = self.tree.get(id)?;
        let len_before = inode.len;
        let written = bytes.len() as u64;
        let end = offset + written;
        let allocates = end > len_before || !inode.extents.contains(offset..end);
        let kind = if allocates { ChangeKind::Allocation } else { ChangeKind::Overwrite };
        let old = self.read(id, offset, written)?;
        let sequence = self.sequence + 1;
        let change =
            Change { sequence, len_before, offset, old, written, kind, has_failed: false, flushed: None };
        if let Err(error) = self.backing.write(id, offset, bytes) {
            // The real disk failed, perhaps halfway. The node gets its error.
            let _ = change.undo(&mut self.backing, id);
            return Err(error);
        }

        let inode = self.tree.get_mut(id)?;
        inode.len = len_before.max(end);
        inode.extents.insert(offset..end);
        self.record(id, change)
    }

    pub(super) fn resize(&mut self, id: u64, len: u64) -> io::Result<()> {
        let len_before = self.tree.get(id)?.len;
        self.change_metadata(id, ChangeKind::Resize, len..len_before, |backing, inode| {
            backing.set_len(id, len)?;
            inode.flushes_on_close |= len == 0 && len_before > 0;
            if len <= len_before {
                inode.set_len(len);
            } else {
                inode.len = len;
            }
            Ok(())
        })
    }

    /// Punches a hole, which does not change the size.
    pub(super) fn zero(&mut self, id: u64, bytes: Range<u64>) -> io::Result<()> {
        let bytes = bytes.start..bytes.end.min(self.tree.get(id)?.len);
        if bytes.is_empty() {
            return Ok(());
        }
        self.change_metadata(id, ChangeKind::Hole, bytes.clone(), |backing, inode| {
            inode.extents.remove(bytes.clone());
            backing.zero(id, bytes)
        })
    }

    /// Applies a change that discards these bytes. If they are too many to remember, it is durable at once.
    fn change_metadata(
        &mut self,
        id: u64,
        kind: ChangeKind,
        discarded: Range<u64>,
        apply: impl FnOnce(&mut Backing, &mut Inode) -> io::Result<()>,
    ) -> io::Result<()> {
        let Range { start: offset, end } = discarded;
        let is_undoable = end.saturating_sub(offset) <= self.max_undo_bytes as u64 / 2;
        let old = if is_undoable { self.backing.read(id, offset, end)? } else { Vec::new() };
        let sequence = self.sequence + 1;
        let inode = self.tree.get_mut(id)?;
        let len_before = inode.len;
        apply(&mut self.backing, inode)?;

        inode.stamps.note_size(sequence);
        self.record(
            id,
            Change { sequence, len_before, offset, old, written: 0, kind, has_failed: false, flushed: None },
        )?;
        if !is_undoable {
            self.failed_pages.forget_file(id);
            self.finish_sync(self.begin_sync(id, false));
        }
        Ok(())
    }

    fn record(&mut self, id: u64, change: Change) -> io::Result<()> {
        let inode = self.tree.get_mut(id)?;
        inode.modified = SystemTime::now();
        inode.stamps.any = change.sequence;
        self.sequence = change.sequence;
        self.undo_bytes += change.cost();
        self.unsynced.entry(id).or_default().push_back(change);
        while self.undo_bytes > self.max_undo_bytes {
            let oldest = self.unsynced.values().filter_map(|changes| Some(changes.front()?.sequence)).min();
            self.write_back(oldest.unwrap_or(0).midpoint(self.sequence));
        }
        Ok(())
    }

    /// The inode, for a change of its mode, owner or time. Its next sync then commits metadata.
    pub(super) fn change_attributes(&mut self, id: u64) -> io::Result<&mut Inode> {
        self.sequence += 1;
        let inode = self.tree.get_mut(id)?;
        inode.stamps.note_attributes(self.sequence);
        Ok(inode)
    }

    /// A descriptor of this file is closed.
    pub(super) fn close(&mut self, id: u64) {
        let flushes = self.tree.get_mut(id).is_ok_and(|inode| std::mem::take(&mut inode.flushes_on_close));
        if let Some(latest) = self.unsynced.get_mut(&id).and_then(VecDeque::back_mut).filter(|_| flushes) {
            self.sequence += 1;
            latest.flushed = Some(self.sequence);
        }
    }

    /// Promises space up to this offset.
    pub(super) fn reserve(&mut self, id: u64, end: u64) -> io::Result<()> {
        self.sequence += 1;
        let inode = self.tree.get_mut(id)?;
        if end > inode.reserved {
            inode.reserved = end;
            inode.stamps.note_size(self.sequence);
        }
        Ok(())
    }

    /// Makes the changes up to `last` durable, and all metadata.
    fn write_back(&mut self, last: u64) {
        for id in Vec::from_iter(self.unsynced.keys().copied()) {
            self.drop_changes(id, last);
        }
        self.commit();
    }

    /// Whether a write from `start` to `end` needs space that the file does not have.
    pub(super) fn needs_space(&self, id: u64, start: u64, end: u64) -> io::Result<bool> {
        let inode = self.tree.get(id)?;
        let reserved = inode.reserved.next_multiple_of(BLOCK);
        Ok(end > reserved && !inode.extents.contains(start.max(reserved)..end))
    }

    /// The start of a sync of a file or a directory.
    pub(super) fn begin_sync(&self, id: u64, is_data_only: bool) -> SyncScope {
        SyncScope { id, last: self.sequence, is_data_only }
    }

    pub(super) fn finish_sync(&mut self, scope: SyncScope) {
        let changes = self.unsynced.get(&scope.id).into_iter().flatten();
        let writes = changes.filter(|change| change.sequence <= scope.last && !change.is_metadata());
        let dirty = writes.map(|write| {
            if write.kind == ChangeKind::Allocation { DirtyData::Allocations } else { DirtyData::Overwrites }
        });
        self.journal.sync(scope, dirty.max().unwrap_or(DirtyData::None), &mut self.tree);

        self.last_sync = self.last_sync.max(scope.last);
        self.drop_changes(scope.id, scope.last);
        self.drop_operations();
    }

    /// A sync of this file has failed.
    pub(super) fn fail_sync(&mut self, id: u64) -> io::Result<()> {
        let inode = self.tree.get_mut(id)?;
        inode.failed_syncs += 1;
        let len = inode.len;
        let Some(changes) = self.unsynced.get_mut(&id) else { return Ok(()) };
        self.failed_pages.add(&mut self.backing, (id, len), changes)?;

        // What the disk holds of the pages assumes the file's truncations and holes.
        if changes.iter().any(Change::is_metadata) {
            self.commit();
        }
        Ok(())
    }

    pub(super) fn sync_all(&mut self) {
        self.write_back(self.sequence);
    }

    /// Makes a file's changes up to `last` durable.
    fn drop_changes(&mut self, id: u64, last: u64) {
        for change in self.take_changes(id, last) {
            self.failed_pages.rewrite(id, &change);
        }
    }

    /// Removes and returns a file's unsynced changes up to `last`.
    fn take_changes(&mut self, id: u64, last: u64) -> VecDeque<Change> {
        let Some(mut changes) = self.unsynced.remove(&id) else { return VecDeque::new() };
        let later = changes.split_off(changes.partition_point(|change| change.sequence <= last));
        if !later.is_empty() {
            self.unsynced.insert(id, later);
        }
        self.undo_bytes -= changes.iter().map(Change::cost).sum::<usize>();
        changes
    }

    pub(super) fn create(&mut self, directory: u64, name: &OsStr, inode: Inode) -> io::Result<u64> {
        let id = self.add(inode);
        self.link(id, directory, name).inspect_err(|_| self.collect(id))?;
        Ok(id)
    }

    /// `O_TMPFILE`.
    pub(super) fn create_unnamed(&mut self, directory: u64, inode: Inode) -> u64 {
        self.add(Inode { location: Some((directory, UNNAMED.into())), ..inode })
    }

    fn add(&mut self, mut inode: Inode) -> u64 {
        self.sequence += 1;
        inode.stamps.created = self.sequence;
        inode.stamps.note_size(self.sequence);
        self.tree.add(inode)
    }

    pub(super) fn link(&mut self, id: u64, directory: u64, name: &OsStr) -> io::Result<()> {
        if self.tree.find(directory, name)?.is_some() {
            return Err(Errno::EEXIST.into());
        }
        // Writes through the first name keep their site.
        let first = self.tree.get(id)?.location.clone().filter(|_| self.tree.has_name(id));
        self.operate(DiskCall::Create, id, &[(directory, name, Some(id))])?;
        if first.is_some() {
            self.tree.get_mut(id)?.location = first;
        }
        Ok(())
    }

    /// `unlink` or `rmdir`. The kernel has checked the type.
    pub(super) fn remove(&mut self, directory: u64, name: &OsStr) -> io::Result<()> {
        let id = self.tree.find(directory, name)?.ok_or(Errno::ENOENT)?;
        self.check_empty(id)?;
        self.operate(DiskCall::Unlink, id, &[(directory, name, None)])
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
            Some(id) if !exchange => {
                self.check_empty(id)?;
                self.tree.get_mut(moved)?.stamps.replaced_another = self.sequence + 1;
            }
            _ => {}
        }
        let entries = [(to.0, to.1, Some(moved)), (from.0, from.1, replaced.filter(|_| exchange))];
        self.operate(DiskCall::Rename, moved, &entries)
    }

    fn check_empty(&self, id: u64) -> io::Result<()> {
        if self.tree.get(id)?.entries.is_empty() { Ok(()) } else { Err(Errno::ENOTEMPTY.into()) }
    }

    /// Sets entries as one atomic operation on the inode `subject`.
    fn operate(
        &mut self,
        call: DiskCall,
        subject: u64,
        entries: &[(u64, &OsStr, Option<u64>)],
    ) -> io::Result<()> {
        let mut paths = entries
            .iter()
            .map(|(directory, name, _)| self.tree.path(*directory).join(name).to_string_lossy().into_owned());
        let mut description = UndoneChange::new(call, &paths.next().unwrap_or_default());
        description.from = paths.next().as_deref().map(masked);

        let mut before = Vec::new();
        let mut removed_bytes = 0;
        for &(directory, name, inode) in entries {
            let entry = self.tree.set(Entry { directory, name: name.to_owned(), inode })?;
            if let Some(id) = entry.inode {
                let inode = self.tree.get_mut(id)?;
                inode.restorable = true;
                removed_bytes += if inode.links == 0 { inode.len } else { 0 };
            }
            before.push(entry);
        }
        self.sequence += 1;
        let sequence = self.sequence;
        let is_exchange = matches!(entries, [_, (_, _, Some(_))]);
        let operation = Operation {
            sequence,
            subject,
            before,
            description,
            removed_bytes,
            is_exchange,
            in_log: InLog::No,
        };
        self.journal.append(operation, &mut self.tree);

        let pending = &self.journal.operations;
        let restorable_bytes = pending.iter().fold(0, |sum, one| one.removed_bytes.saturating_add(sum));
        if pending.len() > MAX_OPERATIONS || restorable_bytes > MAX_RESTORABLE_BYTES {
            self.commit();
        }
        Ok(())
    }

    /// Makes all metadata durable.
    fn commit(&mut self) {
        for file_system in FileSystem::ALL {
            self.journal.commit(file_system, self.sequence);
        }
        self.drop_operations();
    }

    /// Forgets how to undo the operations that all file systems keep.
    fn drop_operations(&mut self) {
        let durable = self.journal.take_durable();
        if durable.is_empty() {
            return;
        }
        for id in &unlinked_by(&durable) - &unlinked_by(&self.journal.operations) {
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
            self.take_changes(id, u64::MAX);
            self.failed_pages.forget_file(id);
            self.backing.remove(id);
        }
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
fn unlinked_by(operations: &[Operation]) -> BTreeSet<u64> {
    let entries = operations.iter().flat_map(|operation| &operation.before);
    entries.filter_map(|entry| entry.inode).collect()
}
