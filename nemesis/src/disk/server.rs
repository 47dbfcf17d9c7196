//! Answers the kernel's FUSE requests.
//!
//! The kernel does the rest: permissions, locks, FIFOs and sockets. It sends each `write` at once, and an `fsync` request for
//! `fdatasync`, `msync`, `O_SYNC` and `O_DSYNC` too.

mod replies;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use fuser::{
    BsdFileFlags, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, INodeNo, LockOwner,
    OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry,
    ReplyOpen, ReplyStatfs, ReplyWrite, Request, TimeOrNow, WriteFlags,
};
use growler_plan::site::DiskCall;
use nix::libc::{EINVAL, ENOENT, S_IFDIR, S_IFLNK, S_IFMT};
use parking_lot::Mutex;

use self::replies::{
    OPEN, reply_attributes, reply_created, reply_data, reply_empty, reply_entry, reply_space,
};
use super::device::{Device, OpenSync};
use super::shared::Shared;
use super::tree::Inode;

type Listing = Vec<(INodeNo, FileType, OsString)>;

/// The file system of one mount.
#[derive(Debug)]
pub(super) struct Server {
    shared: Arc<Shared>,
    /// By handle, the entries of each open directory when reading began. Offsets stay valid while entries are removed.
    listings: Mutex<BTreeMap<u64, Listing>>,
}

fn error(code: i32) -> io::Error {
    io::Error::from_raw_os_error(code)
}

impl Server {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, listings: Mutex::default() }
    }

    fn with<T>(
        &self,
        node: INodeNo,
        action: impl FnOnce(&mut Device, u64) -> io::Result<T>,
    ) -> io::Result<T> {
        self.shared.with(|device| {
            let id = device.resolve(node)?;
            action(device, id)
        })
    }

    fn make(&self, parent: INodeNo, name: &OsStr, inode: Inode) -> io::Result<FileAttr> {
        self.change(DiskCall::Create, parent, Some(name), |device, parent| {
            device.claim_space()?;
            let id = device.volume.create(parent, name, inode)?;
            device.reference(id)
        })
    }

    fn open_file(&self, node: INodeNo, flags: i32) -> io::Result<FileHandle> {
        self.shared.with(|device| device.open(node, flags))
    }

    fn sync(&self, node: INodeNo, handle: Option<FileHandle>, is_data_only: bool, reply: ReplyEmpty) {
        let sync = match self.begin_sync(node, handle, is_data_only) {
            Ok(sync) => sync,
            Err(error) => return reply.error(error.into()),
        };

        let shared = Arc::clone(&self.shared);
        let began = Instant::now();
        let finish = move || reply_empty(reply, shared.finish_sync(sync, began));
        if sync.delay.is_zero() {
            return finish();
        }
        // One for each of the node's waiting threads. If it cannot start, the dropped reply is an `EIO`.
        let _ = std::thread::Builder::new().name("slow-sync".to_owned()).spawn(finish);
    }

    fn begin_sync(
        &self,
        node: INodeNo,
        handle: Option<FileHandle>,
        is_data_only: bool,
    ) -> io::Result<OpenSync> {
        if let Some(own) = self.shared.with(|device| device.begin_awaited_sync(node, handle))? {
            return Ok(own);
        }
        self.shared.admit(DiskCall::Sync, node, None)?;
        self.shared.with(|device| device.begin_sync(node, handle, is_data_only))
    }

    fn write_file(&self, node: INodeNo, offset: u64, bytes: &[u8], is_mapped: bool) -> io::Result<()> {
        // The program has changed these pages already, and a kill must not lose them.
        let admitted = if is_mapped { Ok(()) } else { self.shared.admit(DiskCall::Write, node, None) };
        self.shared.with(|device| {
            let written = admitted.and_then(|()| device.write(node, offset, bytes, is_mapped));
            device.is_cache_stale |= written.is_err();
            written
        })
    }

    /// Runs a call that changes this inode, or a `name` in it.
    fn change<T>(
        &self,
        call: DiskCall,
        node: INodeNo,
        name: Option<&OsStr>,
        action: impl FnOnce(&mut Device, u64) -> io::Result<T>,
    ) -> io::Result<T> {
        self.shared.admit(call, node, name)?;
        self.with(node, action)
    }

    fn list(&self, node: INodeNo) -> io::Result<Listing> {
        self.with(node, |device, id| {
            let mut listing = Vec::from([".", ".."].map(|name| (node, FileType::Directory, name.into())));
            for (name, id) in &device.volume.tree.get(id)?.entries {
                let attributes = device.attributes(*id)?;
                listing.push((attributes.ino, attributes.kind, name.clone()));
            }
            Ok(listing)
        })
    }
}

impl Filesystem for Server {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let found = self.with(parent, |device, parent| {
            let id = device.volume.tree.find(parent, name)?.ok_or_else(|| error(ENOENT))?;
            device.reference(id)
        });
        reply_entry(reply, found);
    }

    fn forget(&self, _: &Request, node: INodeNo, count: u64) {
        // References from before a power loss have been dropped already.
        let _ = self.with(node, |device, id| {
            let inode = device.volume.tree.get_mut(id)?;
            inode.references = inode.references.saturating_sub(count);
            device.volume.collect(id);
            Ok(())
        });
    }

    fn getattr(&self, _: &Request, node: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply_attributes(reply, self.with(node, |device, id| device.attributes(id)));
    }

    fn setattr(
        &self,
        _: &Request,
        node: INodeNo,
        mode: Option<u32>,
        uid: Option<u32>,
        gid: Option<u32>,
        size: Option<u64>,
        _: Option<TimeOrNow>,
        modified: Option<TimeOrNow>,
        _: Option<SystemTime>,
        _: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        _: bool,
        reply: ReplyAttr,
    ) {
        if let Some(size) = size
            && let Err(error) =
                self.change(DiskCall::Truncate, node, None, |device, id| device.volume.resize(id, size))
        {
            return reply.error(error.into());
        }

        let changed = self.with(node, |device, id| {
            let inode = device.volume.change_attributes(id)?;
            inode.mode = mode.map_or(inode.mode, |mode| (inode.mode & S_IFMT) | (mode & !S_IFMT));
            inode.uid = uid.unwrap_or(inode.uid);
            inode.gid = gid.unwrap_or(inode.gid);
            inode.modified = match modified {
                Some(TimeOrNow::SpecificTime(time)) => time,
                Some(TimeOrNow::Now) => SystemTime::now(),
                None => inode.modified,
            };
            device.attributes(id)
        });
        reply_attributes(reply, changed);
    }

    fn readlink(&self, _: &Request, node: INodeNo, reply: ReplyData) {
        reply_data(
            reply,
            self.with(node, |device, id| Ok(device.volume.tree.get(id)?.target.as_bytes().to_vec())),
        );
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: u32,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        reply_entry(reply, self.make(parent, name, Inode::new(mode, owner.uid, owner.gid)));
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        reply_entry(reply, self.make(parent, name, Inode::new(S_IFDIR | mode, owner.uid, owner.gid)));
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        let (link, target) =
            (Inode::new(S_IFLNK | 0o777, owner.uid, owner.gid), target.as_os_str().to_owned());
        reply_entry(reply, self.make(parent, name, Inode { len: target.len() as u64, target, ..link }));
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        flags: i32,
        _: bool,
        owner: Owner,
        reply: ReplyCreate,
    ) {
        let made = self.make(parent, name, Inode::new(mode, owner.uid, owner.gid));
        reply_created(reply, made.and_then(|file| Ok((file, self.open_file(file.ino, flags)?))));
    }

    fn tmpfile(
        &self,
        _: &Request,
        parent: INodeNo,
        mode: u32,
        _: u32,
        flags: i32,
        _: bool,
        owner: Owner,
        reply: ReplyCreate,
    ) {
        let made = self.with(parent, |device, parent| {
            device.claim_space()?;
            let id = device.volume.create_unnamed(parent, Inode::new(mode, owner.uid, owner.gid));
            device.reference(id)
        });
        reply_created(reply, made.and_then(|file| Ok((file, self.open_file(file.ino, flags)?))));
    }

    fn link(&self, _: &Request, node: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let linked = self.change(DiskCall::Create, parent, Some(name), |device, parent| {
            let id = device.resolve(node)?;
            device.volume.link(id, parent, name)?;
            device.reference(id)
        });
        reply_entry(reply, linked);
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let removed = self.change(DiskCall::Unlink, parent, Some(name), |device, parent| {
            device.volume.remove(parent, name)
        });
        reply_empty(reply, removed);
    }

    fn rmdir(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.unlink(request, parent, name, reply);
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        // The kernel enforces `RENAME_NOREPLACE`.
        let renamed = self.change(DiskCall::Rename, new_parent, Some(new_name), |device, new_parent| {
            if flags.contains(RenameFlags::RENAME_WHITEOUT) {
                return Err(error(EINVAL));
            }
            let from = (device.resolve(parent)?, name);
            device.volume.rename(from, (new_parent, new_name), flags.contains(RenameFlags::RENAME_EXCHANGE))
        });
        reply_empty(reply, renamed);
    }

    fn open(&self, _: &Request, node: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let is_cache_stale = self.shared.with(|device| Ok(device.is_cache_stale)).unwrap_or(true);
        match self.open_file(node, flags.0) {
            Ok(handle) if is_cache_stale => {
                reply.opened(handle, OPEN.difference(FopenFlags::FOPEN_KEEP_CACHE));
            }
            Ok(handle) => reply.opened(handle, OPEN),
            Err(error) => reply.error(error.into()),
        }
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        if let Some(device) = self.shared.device.lock().as_mut() {
            device.release(handle);
        }
        reply.ok();
    }

    fn read(
        &self,
        _: &Request,
        node: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        reply_data(reply, self.shared.with(|device| device.read(node, offset, size)));
    }

    fn write(
        &self,
        _: &Request,
        node: INodeNo,
        _: FileHandle,
        offset: u64,
        bytes: &[u8],
        flags: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        match self.write_file(node, offset, bytes, flags.contains(WriteFlags::FUSE_WRITE_CACHE)) {
            Ok(()) => reply.written(bytes.len() as u32),
            Err(error) => reply.error(error.into()),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        node: INodeNo,
        _: FileHandle,
        offset: u64,
        len: u64,
        mode: i32,
        reply: ReplyEmpty,
    ) {
        let allocated = self.change(DiskCall::Truncate, node, None, |device, _| {
            device.allocate(node, offset..offset + len, mode)
        });
        reply_empty(reply, allocated);
    }

    fn fsync(&self, _: &Request, node: INodeNo, handle: FileHandle, is_data_only: bool, reply: ReplyEmpty) {
        self.sync(node, Some(handle), is_data_only, reply);
    }

    fn fsyncdir(&self, _: &Request, node: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(node, None, false, reply);
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut listings = self.listings.lock();
        let handle = listings.last_key_value().map_or(0, |(last, _)| last + 1);
        listings.insert(handle, Listing::new());
        reply.opened(FileHandle(handle), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &Request,
        node: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let mut listings = self.listings.lock();
        let Some(listing) = listings.get_mut(&handle.0) else { return reply.error(Errno::EBADF) };
        if offset == 0 || listing.is_empty() {
            match self.list(node) {
                Ok(entries) => *listing = entries,
                Err(error) => return reply.error(error.into()),
            }
        }
        for (at, (node, kind, name)) in listing.iter().enumerate().skip(offset as usize) {
            if reply.add(*node, at as u64 + 1, *kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(&self, _: &Request, _: INodeNo, handle: FileHandle, _: OpenFlags, reply: ReplyEmpty) {
        self.listings.lock().remove(&handle.0);
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        reply_space(
            reply,
            self.shared.with(|device| Ok((device.volume.backing.space()?, device.errors.full))),
        );
    }
}
