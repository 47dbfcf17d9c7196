//! What a power loss leaves of a volume: a state that one of the three file systems could have.

use std::collections::BTreeSet;
use std::io;

use growler_plan::site::DiskCall;
use growler_plan::undone::{Undone, UndoneChange};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::Volume;
use crate::disk::journal::{FileSystem, Operation};
use crate::disk::undo::{Change, ChangeKind, Loss, SECTOR, Tear, crosses_sector, roll_back};

/// What is lost of one file, which had this path.
struct FileLoss {
    id: u64,
    path: String,
    had_name: bool,
    sync_failed: bool,
    loss: Loss,
}

impl Volume {
    /// The file system that a power loss imitates. They take turns, but one that would lose only what followed the last
    /// sync yields to one that would lose more. btrfs never overwrites data in place, and so tears nothing.
    pub(in crate::disk) fn choose_file_system(&self, turn: usize, tears: bool) -> FileSystem {
        let mut order = FileSystem::ALL.to_vec();
        order.retain(|one| !tears || *one != FileSystem::Btrfs);
        let first = turn % order.len();
        order.rotate_left(first);

        let loses_old_change =
            |one: &&FileSystem| self.losses(**one).first().is_some_and(|oldest| *oldest <= self.last_sync);
        *order.iter().find(loses_old_change).unwrap_or(&order[0])
    }

    /// The sequence numbers of the operations and changes that this file system has not made durable.
    fn losses(&self, file_system: FileSystem) -> BTreeSet<u64> {
        let operations = self.journal.operations.iter().filter(|one| !self.journal.keeps(file_system, one));
        let mut losses = BTreeSet::from_iter(operations.map(|operation| operation.sequence));
        for (id, changes) in &self.unsynced {
            let written = self.written_until(file_system, *id);
            let unwritten = changes.iter().filter(|change| change.sequence > written);
            losses.extend(
                unwritten
                    .filter(|change| !self.is_committed(file_system, change))
                    .map(|change| change.sequence),
            );
        }
        losses
    }

    fn is_committed(&self, file_system: FileSystem, change: &Change) -> bool {
        change.is_metadata() && change.sequence <= self.journal.committed(file_system)
    }

    /// The sequence number up to which the file system has written a file's pages without a sync.
    fn written_until(&self, file_system: FileSystem, id: u64) -> u64 {
        let committed = self.journal.committed(file_system);
        let mut changes =
            self.unsynced.get(&id).into_iter().flatten().filter(|change| change.sequence <= committed);
        let closed =
            changes.clone().rfind(|change| change.flushed.is_some_and(|flushed| flushed <= committed));
        let by_own_rule = match file_system {
            // It writes a file that replaces another, if that needs new blocks (`auto_da_alloc`).
            FileSystem::Ext4 => {
                let replaced = self.tree.get(id).map_or(0, |inode| inode.stamps.replaced_another);
                let allocates =
                    changes.any(|change| change.kind == ChangeKind::Allocation && change.sequence < replaced);
                if allocates && replaced <= committed { replaced } else { 0 }
            }
            // It writes what was appended before it extends the file further.
            FileSystem::Xfs => {
                let after_append = changes
                    .skip_while(|change| change.bytes().end <= change.len_before || change.is_metadata());
                let extensions =
                    after_append.filter(|change| change.kind == ChangeKind::Resize && change.old.is_empty());
                extensions.last().map_or(0, |change| change.sequence)
            }
            FileSystem::Btrfs => 0,
        };
        by_own_rule.max(closed.map_or(0, |change| change.sequence))
    }

    /// Undoes what this file system has not made durable; with the seed `tear`, only some of it. What remains is durable.
    pub(in crate::disk) fn lose_unsynced(
        &mut self,
        file_system: FileSystem,
        tear: Option<u64>,
    ) -> io::Result<(Loss, Undone)> {
        let losses = self.losses(file_system);
        let is_alike =
            |one: &FileSystem| (tear.is_none() || *one != FileSystem::Btrfs) && self.losses(*one) == losses;
        let file_systems =
            FileSystem::ALL.into_iter().filter(is_alike).map(|system| system.name().to_owned()).collect();
        let tears_latest = std::mem::take(&mut self.tears_latest_write);
        let mut tear = tear.and_then(|seed| self.draw_tear(&losses, tears_latest, seed));

        let named =
            BTreeSet::from_iter(self.tree.inodes.keys().copied().filter(|id| self.tree.has_name(*id)));
        let files = self.roll_back_files(file_system, tear.as_mut())?;
        let last_kept = tear.map_or(0, |tear| tear.last);
        let operations = self.roll_back_operations(file_system, |sequence| {
            sequence > last_kept && losses.contains(&sequence)
        })?;

        let mut total = Loss { entries: operations.len() as u64, ..Loss::default() };
        files.iter().for_each(|file| total.add(file.loss));
        // A temporary file that neither was there nor came back has lost nothing that a program could miss.
        let operations = operations
            .into_iter()
            .filter(|one| one.inodes().any(|id| named.contains(&id) || self.tree.has_name(id)));
        let changes =
            operations.map(|operation| operation.into_loss(file_system)).chain(self.describe(files));
        let undone = Undone::new(file_systems, changes.collect());

        self.close_files();
        Ok((total, undone))
    }

    /// Chooses how far the `losses` survive: into the latest write that can be torn, or else up to any of them.
    fn draw_tear(&self, losses: &BTreeSet<u64>, tears_latest: bool, seed: u64) -> Option<Tear> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let writes = self.unsynced.values().flatten().filter(|change| {
            change.is_dirty_write() && losses.contains(&change.sequence) && crosses_sector(&change.bytes())
        });
        let Some(write) = writes.max_by_key(|change| change.sequence).filter(|_| tears_latest) else {
            return Some(Tear { last: **Vec::from_iter(losses).choose(&mut rng)?, cut: None, rng });
        };
        let sector = rng.random_range(write.offset / SECTOR + 1..write.bytes().end.div_ceil(SECTOR));
        Some(Tear { last: write.sequence, cut: Some(sector * SECTOR), rng })
    }

    /// Discards the pages whose writeback has failed, as the kernel may once no process uses them. None if there were none.
    pub(in crate::disk) fn discard_failed_pages(&mut self) -> io::Result<Option<Undone>> {
        let mut files = Vec::new();
        for id in self.failed_pages.files() {
            let undone = self.undo_failed_writes(id)?;
            let len = self.tree.get(id)?.len;
            let unsynced = self.unsynced.get(&id).into_iter().flatten();
            let bytes = undone + self.failed_pages.discard(&mut self.backing, (id, len), unsynced)?;
            files.push(self.file_loss(id, Loss { bytes, ..Loss::default() }, true));
        }
        Ok((!files.is_empty()).then(|| Undone::new(Vec::new(), self.describe(files))))
    }

    /// Undoes a file's latest writes, if their sync has failed and none has succeeded since, and returns their bytes. What
    /// they appended then leaves no zeros behind, since no sync has committed the new size.
    fn undo_failed_writes(&mut self, id: u64) -> io::Result<u64> {
        let Some(changes) = self.unsynced.get_mut(&id) else { return Ok(0) };
        let mut bytes = 0;
        let kept = changes.iter().rposition(|change| !change.has_failed || change.is_metadata());
        for write in changes.drain(kept.map_or(0, |index| index + 1)..).rev() {
            self.undo_bytes -= write.cost();
            write.undo(&mut self.backing, id)?;
            bytes += write.written;

            let inode = self.tree.get_mut(id)?;
            if write.len_before != inode.len {
                inode.set_len(write.len_before);
            }
        }
        Ok(bytes)
    }

    fn roll_back_files(
        &mut self,
        file_system: FileSystem,
        mut tear: Option<&mut Tear>,
    ) -> io::Result<Vec<FileLoss>> {
        let mut ids = self.failed_pages.files();
        ids.extend(self.unsynced.keys());

        ids.into_iter().map(|id| self.roll_back_file(id, file_system, tear.as_deref_mut())).collect()
    }

    fn roll_back_file(
        &mut self,
        id: u64,
        file_system: FileSystem,
        tear: Option<&mut Tear>,
    ) -> io::Result<FileLoss> {
        self.drop_changes(id, self.written_until(file_system, id));
        let changes = self.take_changes(id, u64::MAX);
        let last_kept = tear.as_ref().map_or(0, |tear| tear.last);
        let mut loss = Loss::default();
        let len_before = self.tree.get(id)?.len;
        let mut len = roll_back(&mut self.backing, id, &changes, tear, &mut loss)?.unwrap_or(len_before);

        // The journal keeps a truncation although the writes around it are lost.
        for change in changes.iter().filter(|change| change.is_metadata()) {
            if change.sequence <= last_kept {
                self.failed_pages.rewrite(id, change);
            } else if self.is_committed(file_system, change) {
                len = change.redo(&mut self.backing, id, len)?;
                self.failed_pages.rewrite(id, change);
            } else {
                loss.resizes += u64::from(change.offset != change.len_before);
            }
        }
        let failed_bytes = self.failed_pages.discard(&mut self.backing, (id, len), [].iter())?;
        loss.bytes += failed_bytes;
        let sync_failed = failed_bytes > 0 || changes.iter().any(|change| change.has_failed);

        let inode = self.tree.get_mut(id)?;
        if len != len_before {
            inode.set_len(len);
        }
        for change in changes.iter().filter(|change| change.kind == ChangeKind::Allocation) {
            inode.extents.remove(change.bytes());
        }
        Ok(self.file_loss(id, loss, sync_failed))
    }

    /// Undoes the operations with these sequence numbers, the newest first, and returns them.
    fn roll_back_operations(
        &mut self,
        file_system: FileSystem,
        is_lost: impl Fn(u64) -> bool,
    ) -> io::Result<Vec<Operation>> {
        let mut lost = std::mem::take(&mut self.journal.operations);
        lost.retain(|operation| is_lost(operation.sequence));
        for entry in lost.iter().flat_map(|operation| operation.lost_entries(file_system)).rev() {
            self.tree.set(entry.clone())?;
        }
        Ok(lost)
    }

    fn file_loss(&self, id: u64, loss: Loss, sync_failed: bool) -> FileLoss {
        let path = self.tree.path(id).to_string_lossy().into_owned();
        FileLoss { id, path, had_name: self.tree.has_name(id), sync_failed, loss }
    }

    fn describe(&self, files: Vec<FileLoss>) -> Vec<UndoneChange> {
        let mut changes = Vec::new();
        for FileLoss { path, sync_failed, loss, .. } in
            files.into_iter().filter(|file| file.had_name || self.tree.has_name(file.id))
        {
            if loss.bytes > 0 {
                let write = UndoneChange::new(DiskCall::Write, &path);
                changes.push(UndoneChange {
                    bytes: Some(loss.bytes),
                    sync_failed,
                    calls: loss.writes.max(1),
                    ..write
                });
            }
            if loss.resizes > 0 {
                changes.push(UndoneChange {
                    calls: loss.resizes,
                    ..UndoneChange::new(DiskCall::Truncate, &path)
                });
            }
        }
        changes
    }
}
