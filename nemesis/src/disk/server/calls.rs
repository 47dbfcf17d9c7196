//! Carries out on the device what several FUSE requests share.

use std::ffi::OsStr;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use fuser::{FileAttr, FileHandle, FileType, INodeNo, ReplyEmpty};
use growler_plan::site::DiskCall;

use super::replies::reply_empty;
use super::{Listing, Server};
use crate::disk::device::{Device, OpenSync};
use crate::disk::tree::Inode;

impl Server {
    pub(super) fn with<T>(
        &self,
        node: INodeNo,
        action: impl FnOnce(&mut Device, u64) -> io::Result<T>,
    ) -> io::Result<T> {
        self.shared.with(|device| {
            let id = device.resolve(node)?;
            action(device, id)
        })
    }

    pub(super) fn make(&self, parent: INodeNo, name: &OsStr, inode: Inode) -> io::Result<FileAttr> {
        self.change(DiskCall::Create, parent, Some(name), |device, parent| {
            device.claim_space()?;
            let id = device.volume.create(parent, name, inode)?;
            device.reference(id)
        })
    }

    pub(super) fn open_file(&self, node: INodeNo, flags: i32) -> io::Result<FileHandle> {
        self.shared.with(|device| device.open(node, flags))
    }

    pub(super) fn sync(
        &self,
        node: INodeNo,
        handle: Option<FileHandle>,
        is_data_only: bool,
        reply: ReplyEmpty,
    ) {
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

    pub(super) fn write_file(
        &self,
        node: INodeNo,
        offset: u64,
        bytes: &[u8],
        is_mapped: bool,
    ) -> io::Result<()> {
        // The program has changed these pages already, and a kill must not lose them.
        let range = offset..offset + bytes.len() as u64;
        let admitted = if is_mapped { Ok(()) } else { self.shared.admit_write(node, &range) };
        self.shared.with(|device| {
            let written = admitted.and_then(|()| device.write(node, offset, bytes, is_mapped));
            device.is_cache_stale |= written.is_err();
            written
        })
    }

    /// Runs a call that changes this inode, or a `name` in it.
    pub(super) fn change<T>(
        &self,
        call: DiskCall,
        node: INodeNo,
        name: Option<&OsStr>,
        action: impl FnOnce(&mut Device, u64) -> io::Result<T>,
    ) -> io::Result<T> {
        self.shared.admit(call, node, name)?;
        self.with(node, action)
    }

    pub(super) fn change_inode(
        &self,
        node: INodeNo,
        change: impl FnOnce(&mut Inode) -> io::Result<()>,
    ) -> io::Result<()> {
        self.with(node, |device, id| change(device.volume.change_attributes(id)?))
    }

    pub(super) fn list(&self, node: INodeNo) -> io::Result<Listing> {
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
