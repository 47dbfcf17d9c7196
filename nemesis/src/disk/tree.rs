//! A volume's inodes and directory entries, which live in memory.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::PathBuf;
use std::time::SystemTime;

use nix::errno::Errno;
use nix::libc::{S_IFDIR, S_IFMT, S_IFREG};

use super::extents::Extents;

/// The number of the root directory.
pub(super) const ROOT: u64 = 1;

/// A file of any type.
#[derive(Debug)]
pub(super) struct Inode {
    /// Type and permissions, as in `st_mode`.
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) modified: SystemTime,
    pub(super) len: u64,
    /// The offset up to which `fallocate` has promised space.
    pub(super) reserved: u64,
    pub(super) extents: Extents,
    pub(super) stamps: Stamps,
    /// Whether it was emptied and has not been closed since. All three file systems start its writeback at that close.
    pub(super) flushes_on_close: bool,
    pub(super) failed_syncs: u64,
    /// Entries that name it.
    pub(super) links: u32,
    /// References that the kernel holds. They keep a file that is unlinked but open.
    pub(super) references: u64,
    /// Whether a power loss could give it a name back.
    pub(super) restorable: bool,
    /// The directory and the name that it was created with, or renamed to.
    pub(super) location: Option<(u64, OsString)>,
    pub(super) extended_attributes: BTreeMap<OsString, Vec<u8>>,
    /// Of a directory.
    pub(super) entries: BTreeMap<OsString, u64>,
    /// Of a symbolic link.
    pub(super) target: OsString,
}

impl Inode {
    pub(super) fn new(mode: u32, uid: u32, gid: u32) -> Self {
        Self {
            mode,
            uid,
            gid,
            modified: SystemTime::now(),
            len: 0,
            reserved: 0,
            extents: Extents::default(),
            stamps: Stamps::default(),
            flushes_on_close: false,
            failed_syncs: 0,
            links: 0,
            references: 0,
            restorable: false,
            location: None,
            extended_attributes: BTreeMap::new(),
            entries: BTreeMap::new(),
            target: OsString::new(),
        }
    }

    pub(super) fn is_directory(&self) -> bool {
        self.mode & S_IFMT == S_IFDIR
    }

    /// Sets its size, and frees the space beyond that.
    pub(super) fn set_len(&mut self, len: u64) {
        self.len = len;
        self.reserved = self.reserved.min(len);
        self.extents.remove(len..u64::MAX);
    }
}

/// The sequence numbers of an inode's latest events, which decide what its sync commits: see [`super::journal`].
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Stamps {
    /// Any change, also of its time alone.
    pub(super) any: u64,
    /// A change of its names, entries, mode or size.
    pub(super) attributes: u64,
    /// Its creation, or a change of its size or space other than by a write.
    pub(super) size: u64,
    pub(super) created: u64,
    /// It lost a name.
    pub(super) unlinked: u64,
    /// It was renamed over another file.
    pub(super) replaced_another: u64,
    /// btrfs wrote its name to the log.
    pub(super) logged: u64,
    /// btrfs wrote all of it to the log.
    pub(super) synced: u64,
}

impl Stamps {
    /// Whether it was created or renamed after this.
    pub(super) fn has_name_since(self, sequence: u64) -> bool {
        self.created.max(self.unlinked) > sequence
    }

    pub(super) fn note_attributes(&mut self, sequence: u64) {
        self.any = sequence;
        self.attributes = sequence;
    }

    pub(super) fn note_size(&mut self, sequence: u64) {
        self.note_attributes(sequence);
        self.size = sequence;
    }
}

/// A name in a directory, and its inode, if any.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) directory: u64,
    pub(super) name: OsString,
    pub(super) inode: Option<u64>,
}

/// Inodes by number. Numbers are never reused.
#[derive(Debug)]
pub(super) struct Tree {
    pub(super) inodes: BTreeMap<u64, Inode>,
    last: u64,
}

impl Tree {
    pub(super) fn new(root: Inode) -> Self {
        Self { inodes: BTreeMap::from([(ROOT, Inode { links: 1, ..root })]), last: ROOT }
    }

    pub(super) fn get(&self, id: u64) -> io::Result<&Inode> {
        self.inodes.get(&id).ok_or_else(|| Errno::ESTALE.into())
    }

    pub(super) fn get_mut(&mut self, id: u64) -> io::Result<&mut Inode> {
        self.inodes.get_mut(&id).ok_or_else(|| Errno::ESTALE.into())
    }

    pub(super) fn find(&self, directory: u64, name: &OsStr) -> io::Result<Option<u64>> {
        if name.len() > 255 {
            return Err(Errno::ENAMETOOLONG.into());
        }
        Ok(self.get(directory)?.entries.get(name).copied())
    }

    pub(super) fn add(&mut self, inode: Inode) -> u64 {
        self.last += 1;
        self.inodes.insert(self.last, inode);
        self.last
    }

    /// Sets or removes an entry, and returns it as it was.
    pub(super) fn set(&mut self, entry: Entry) -> io::Result<Entry> {
        let directory = self.get_mut(entry.directory)?;
        directory.modified = SystemTime::now();
        let before = match entry.inode {
            Some(id) => directory.entries.insert(entry.name.clone(), id),
            None => directory.entries.remove(&entry.name),
        };
        if let Some(id) = entry.inode {
            let inode = self.get_mut(id)?;
            inode.links += 1;
            inode.location = Some((entry.directory, entry.name.clone()));
        }
        if let Some(id) = before {
            let inode = self.get_mut(id)?;
            inode.links -= 1;
            let was_its_location = inode
                .location
                .as_ref()
                .is_some_and(|(directory, name)| (*directory, name) == (entry.directory, &entry.name));
            if was_its_location && inode.links > 0 {
                self.get_mut(id)?.location = self.find_name(id);
            }
        }
        Ok(Entry { inode: before, ..entry })
    }

    /// Searches all directories for a name of this inode.
    fn find_name(&self, id: u64) -> Option<(u64, OsString)> {
        self.inodes.iter().find_map(|(directory, inode)| {
            let (name, _) = inode.entries.iter().find(|(_, named)| **named == id)?;
            Some((*directory, name.clone()))
        })
    }

    pub(super) fn has_name(&self, id: u64) -> bool {
        self.get(id).is_ok_and(|inode| inode.links > 0)
    }

    pub(super) fn note_logged(&mut self, id: u64, sequence: u64) {
        if let Ok(inode) = self.get_mut(id) {
            inode.stamps.logged = sequence;
        }
    }

    /// An inode, and the directories above the name that it has, or had last.
    pub(super) fn ancestry(&self, id: u64) -> impl Iterator<Item = u64> {
        std::iter::successors(Some(id), |id| Some(self.inodes.get(id)?.location.as_ref()?.0))
    }

    /// The path that an inode has, or had last.
    pub(super) fn path(&self, id: u64) -> PathBuf {
        let locations = self.ancestry(id).filter_map(|id| self.inodes.get(&id)?.location.as_ref());
        Vec::from_iter(locations.map(|(_, name)| name)).into_iter().rev().collect()
    }

    /// Every name of a regular file.
    pub(super) fn files(&self) -> Vec<(PathBuf, u64, &Inode)> {
        let mut files = Vec::new();
        let mut pending = vec![(PathBuf::new(), ROOT)];
        while let Some((path, id)) = pending.pop() {
            let Some(inode) = self.inodes.get(&id) else { continue };
            pending.extend(inode.entries.iter().map(|(name, id)| (path.join(name), *id)));
            if inode.mode & S_IFMT == S_IFREG {
                files.push((path, id, inode));
            }
        }
        files
    }
}
