//! Answers the kernel's FUSE requests.
//!
//! The kernel does the rest: permissions, locks, FIFOs and sockets. It sends each `write` at once, and an `fsync` request for
//! `fdatasync`, `msync`, `O_SYNC` and `O_DSYNC` too.

mod calls;
mod extended_attributes;
mod replies;

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use fuser::{
    BsdFileFlags, Errno, FileHandle, FileType, Filesystem, FopenFlags, INodeNo, InitFlags, KernelConfig,
    LockOwner, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty,
    ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, Request, TimeOrNow, WriteFlags,
};
use growler_plan::site::DiskCall;
use nix::libc::{EINVAL, ENOENT, S_IFDIR, S_IFLNK, S_IFMT};
use parking_lot::Mutex;

use self::replies::{
    OPEN, reply_attributes, reply_created, reply_data, reply_empty, reply_entry, reply_sized, reply_space,
};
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
}

impl Filesystem for Server {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // Without it, the kernel asks for the file's capabilities before each write. The mount ignores those, and setuid bits.
        let _ = config.add_capabilities(InitFlags::FUSE_HANDLE_KILLPRIV_V2);
        Ok(())
    }

    fn getxattr(&self, _: &Request, node: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        let value = self.with(node, |device, id| extended_attributes::get(device.volume.tree.get(id)?, name));
        reply_sized(reply, size, value);
    }

    fn listxattr(&self, _: &Request, node: INodeNo, size: u32, reply: ReplyXattr) {
        let names = self.with(node, |device, id| Ok(extended_attributes::list(device.volume.tree.get(id)?)));
        reply_sized(reply, size, names);
    }

    fn setxattr(
        &self,
        _: &Request,
        node: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: i32,
        _: u32,
        reply: ReplyEmpty,
    ) {
        reply_empty(
            reply,
            self.change_inode(node, |inode| extended_attributes::set(inode, name, value, flags)),
        );
    }

    fn removexattr(&self, _: &Request, node: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(reply, self.change_inode(node, |inode| extended_attributes::remove(inode, name)));
    }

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
