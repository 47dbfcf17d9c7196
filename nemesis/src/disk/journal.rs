//! The directory operations that are not yet durable, and which of them a sync commits on ext4, XFS and btrfs.
//!
//! ext4 and XFS write all metadata to one journal, in order. A sync commits the whole journal if its own inode has an
//! uncommitted change there, and otherwise nothing:
//!
//! | the inode's change | ext4 commits at | XFS commits at |
//! |---|---|---|
//! | its creation, its size, or a write to new blocks | `fsync`, `fdatasync` | `fsync`, `fdatasync` |
//! | a rename, link or unlink of it, or its mode | `fsync` | `fsync`, `fdatasync` |
//! | its time, through an overwrite | `fsync` | `fsync` |
//! | none | `fsync` of a directory | |
//!
//! btrfs instead writes the synced inode to a log, and so can keep an operation and lose an earlier one: see [`Journal::sync_log`].
//! Where its real rules are intricate, the model commits everything, as btrfs may at any time.
//!
//! `volume/patterns.txt` has the measurements that these rules must match.

use std::collections::BTreeSet;
use std::ffi::OsString;

use growler_plan::site::DiskCall;
use growler_plan::undone::UndoneChange;

use super::tree::{Entry, Inode, Stamps, Tree};

/// A file system that a power loss imitates, with its default options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileSystem {
    Xfs,
    Ext4,
    Btrfs,
}

impl FileSystem {
    pub(super) const ALL: [Self; 3] = [Self::Xfs, Self::Ext4, Self::Btrfs];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Xfs => "XFS",
            Self::Ext4 => "ext4",
            Self::Btrfs => "btrfs",
        }
    }
}

/// A create, link, rename, unlink, `mkdir` or `rmdir`.
#[derive(Debug)]
pub(super) struct Operation {
    pub(super) sequence: u64,
    /// The inode that gets or loses a name.
    pub(super) subject: u64,
    /// The entries as they were before it. For a rename, those of the new and of the old name.
    pub(super) before: Vec<Entry>,
    pub(super) description: UndoneChange,
    /// The size of the files whose last name it removed.
    pub(super) removed_bytes: u64,
    pub(super) is_exchange: bool,
    pub(super) in_log: InLog,
}

/// Whether an operation is in the log of btrfs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum InLog {
    No,
    /// The next sync that writes the log makes it durable.
    Unwritten,
    /// A rename into a directory that was synced, from one that was not. The file then has both names.
    NewNameOnly,
    Durable,
}

/// A sync of a file or a directory, which covers the changes up to the sequence number `last`.
#[derive(Debug, Clone, Copy)]
pub(super) struct SyncScope {
    pub(super) id: u64,
    pub(super) last: u64,
    /// `fdatasync`, `O_DSYNC` or `msync`.
    pub(super) is_data_only: bool,
}

/// What a sync has to write of its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DirtyData {
    None,
    Overwrites,
    /// New blocks or a new size. These reach the journal only when the data is written.
    Allocations,
}

#[derive(Debug, Default)]
pub(super) struct Journal {
    /// Those that some file system could still lose, in order.
    pub(super) operations: Vec<Operation>,
    /// For each file system, the sequence number up to which all metadata is durable.
    committed: [u64; 3],
}

impl Operation {
    /// The inodes that it gives a name or takes one from.
    pub(super) fn inodes(&self) -> impl Iterator<Item = u64> {
        self.before.iter().filter_map(|entry| entry.inode).chain([self.subject])
    }

    fn directories(&self) -> impl Iterator<Item = u64> {
        self.before.iter().map(|entry| entry.directory)
    }

    fn names(&self) -> impl Iterator<Item = (u64, &OsString)> {
        self.before.iter().map(|entry| (entry.directory, &entry.name))
    }

    fn crosses_directories(&self) -> bool {
        self.directories().min() != self.directories().max()
    }

    fn moves_directory(&self, tree: &Tree) -> bool {
        self.before
            .iter()
            .filter_map(|entry| entry.inode)
            .any(|id| tree.get(id).is_ok_and(Inode::is_directory))
    }

    /// The entries that a power loss restores, if the file system does not keep it.
    pub(super) fn lost_entries(&self, file_system: FileSystem) -> &[Entry] {
        &self.before[usize::from(self.keeps_new_name(file_system))..]
    }

    /// What a power loss that does not keep it has undone.
    pub(super) fn into_loss(self, file_system: FileSystem) -> UndoneChange {
        match self.description.from.clone().filter(|_| self.keeps_new_name(file_system)) {
            Some(old_name) => UndoneChange::new(DiskCall::Unlink, &old_name),
            None => self.description,
        }
    }

    fn keeps_new_name(&self, file_system: FileSystem) -> bool {
        file_system == FileSystem::Btrfs && self.in_log == InLog::NewNameOnly
    }
}

impl Journal {
    pub(super) fn committed(&self, file_system: FileSystem) -> u64 {
        self.committed[file_system as usize]
    }

    pub(super) fn keeps(&self, file_system: FileSystem, operation: &Operation) -> bool {
        let is_logged = file_system == FileSystem::Btrfs && operation.in_log == InLog::Durable;
        is_logged || operation.sequence <= self.committed(file_system)
    }

    pub(super) fn commit(&mut self, file_system: FileSystem, last: u64) {
        self.committed[file_system as usize] = last.max(self.committed(file_system));
    }

    /// Adds an operation that the tree has just undergone.
    pub(super) fn append(&mut self, mut operation: Operation, tree: &mut Tree) {
        let sequence = operation.sequence;
        let call = operation.description.call;
        let committed = self.committed(FileSystem::Btrfs);
        let stamps = |id| tree.get(id).map(|inode| inode.stamps).unwrap_or_default();
        let is_logged = |id| stamps(id).logged > committed;
        // btrfs keeps the names of an inode up to date once that is in its log. Replaying the log removes no older file.
        let joins_log = match call {
            DiskCall::Rename => {
                is_logged(operation.subject) || operation.directories().skip(1).any(is_logged)
            }
            DiskCall::Unlink => {
                is_logged(operation.subject) && stamps(operation.subject).has_name_since(committed)
            }
            _ => is_logged(operation.subject),
        };
        if joins_log {
            operation.in_log = InLog::Unwritten;
        }

        for id in operation.inodes().chain(operation.directories()) {
            if let Ok(inode) = tree.get_mut(id) {
                inode.stamps.note_attributes(sequence);
            }
        }
        for id in operation.before.iter().filter_map(|entry| entry.inode) {
            if let Ok(inode) = tree.get_mut(id) {
                inode.stamps.unlinked = sequence;
            }
        }
        self.operations.push(operation);
    }

    /// Commits what each file system commits at this sync.
    pub(super) fn sync(&mut self, scope: SyncScope, dirty: DirtyData, tree: &mut Tree) {
        let Ok(inode) = tree.get(scope.id) else { return };
        let stamps = inode.stamps;
        let allocates = dirty == DirtyData::Allocations;
        let [on_ext4, on_xfs] =
            if scope.is_data_only { [stamps.size, stamps.attributes] } else { [stamps.any; 2] };

        if allocates || inode.is_directory() || on_ext4 > self.committed(FileSystem::Ext4) {
            self.commit(FileSystem::Ext4, scope.last);
        }
        if allocates || on_xfs > self.committed(FileSystem::Xfs) {
            self.commit(FileSystem::Xfs, scope.last);
        }
        if dirty != DirtyData::None || stamps.any > stamps.synced.max(self.committed(FileSystem::Btrfs)) {
            self.sync_log(scope, tree);
        }
    }

    /// A sync on btrfs. It keeps the operations on the synced inode, those in a synced directory, those that are in the log
    /// already, and all that these depend on.
    fn sync_log(&mut self, scope: SyncScope, tree: &mut Tree) {
        let directories = self.logged_directories(scope.id, tree);
        let Some(logged) = self.logged_operations(scope, &directories, tree) else {
            return self.commit(FileSystem::Btrfs, scope.last);
        };

        for (index, in_log) in logged {
            self.operations[index].in_log = in_log;
            tree.note_logged(self.operations[index].subject, scope.last);
        }
        for id in directories.into_iter().chain([scope.id]) {
            tree.note_logged(id, scope.last);
        }
        if let Ok(inode) = tree.get_mut(scope.id) {
            inode.stamps.synced = scope.last;
        }
    }

    /// The indexes of the operations that the sync makes durable, and how far. None where the real rules are intricate: for
    /// moves of directories, most moves between directories, files with several names, and other files' sizes.
    fn logged_operations(
        &self,
        scope: SyncScope,
        directories: &BTreeSet<u64>,
        tree: &Tree,
    ) -> Option<Vec<(usize, InLog)>> {
        let is_pending = |one: &Operation| one.sequence <= scope.last && !self.keeps(FileSystem::Btrfs, one);
        let pending = self.operations.iter().enumerate().filter(|(_, operation)| is_pending(operation));
        let mut inodes = BTreeSet::from_iter(tree.ancestry(scope.id));
        let mut names = BTreeSet::new();
        let committed = self.committed(FileSystem::Btrfs);
        let mut logged = Vec::new();

        // From the newest to the oldest, since an operation depends only on earlier ones.
        for (index, operation) in pending.rev() {
            let is_needed = operation.in_log == InLog::Unwritten
                || operation.inodes().any(|id| inodes.contains(&id))
                || operation.names().any(|name| names.contains(&name));
            let is_synced = Vec::from_iter(operation.directories().map(|id| directories.contains(&id)));
            if !is_needed && !is_synced.contains(&true) {
                continue;
            }
            let is_old_file =
                tree.get(operation.subject).is_ok_and(|inode| inode.stamps.created <= committed);
            let in_log = match is_synced[..] {
                _ if operation.moves_directory(tree) => return None,
                _ if !operation.crosses_directories() => InLog::Durable,
                [true, false] if is_old_file && !is_needed && !operation.is_exchange => InLog::NewNameOnly,
                _ => return None,
            };

            inodes.extend(operation.inodes());
            inodes.extend(operation.directories().flat_map(|id| tree.ancestry(id)));
            names.extend(operation.names());
            logged.push((index, in_log));
        }

        let is_resized = |stamps: Stamps| stamps.size > committed.max(stamps.created).max(stamps.synced);
        let is_intricate = |id: u64| {
            tree.get(id).is_ok_and(|inode| inode.links > 1 || (id != scope.id && is_resized(inode.stamps)))
        };
        (!inodes.into_iter().any(is_intricate)).then_some(logged)
    }

    /// The directories of which a sync of this inode logs all entries: the directory itself, those of a file which has lost
    /// a name, and the new ones below these.
    fn logged_directories(&self, id: u64, tree: &Tree) -> BTreeSet<u64> {
        let committed = self.committed(FileSystem::Btrfs);
        let mut directories = BTreeSet::new();
        match tree.get(id) {
            Ok(inode) if inode.is_directory() => directories.extend([id]),
            Ok(inode) if inode.stamps.unlinked > committed => directories.extend(tree.ancestry(id).nth(1)),
            _ => return directories,
        }
        let own = self.operations.iter().filter(|one| one.sequence > committed && one.subject == id);
        directories.extend(
            own.filter(|one| one.description.call != DiskCall::Create).flat_map(Operation::directories),
        );

        for operation in self.operations.iter().filter(|operation| operation.sequence > committed) {
            let is_below = operation.directories().any(|id| directories.contains(&id));
            if is_below && tree.get(operation.subject).is_ok_and(Inode::is_directory) {
                directories.insert(operation.subject);
            }
        }
        directories
    }

    /// Removes and returns the operations that all file systems keep.
    pub(super) fn take_durable(&mut self) -> Vec<Operation> {
        let mut operations = std::mem::take(&mut self.operations);
        let is_durable =
            |operation: &mut Operation| FileSystem::ALL.iter().all(|one| self.keeps(*one, operation));
        let durable = operations.extract_if(.., is_durable).collect();
        self.operations = operations;
        durable
    }
}
