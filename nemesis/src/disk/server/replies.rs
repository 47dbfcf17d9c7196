//! Turns results into FUSE replies.

use std::io;
use std::time::Duration;

use fuser::{
    Errno, FileAttr, FileHandle, FopenFlags, Generation, ReplyAttr, ReplyCreate, ReplyData, ReplyEmpty,
    ReplyEntry, ReplyStatfs, ReplyXattr,
};
use nix::sys::statvfs::Statvfs;

/// How long the kernel keeps attributes. Every lookup renews them.
const ATTRIBUTES_TTL: Duration = Duration::from_secs(3600);
/// Names are not cached: see [`crate::disk::device`].
const NAMES_TTL: Duration = Duration::ZERO;
pub(super) const OPEN: FopenFlags = FopenFlags::FOPEN_KEEP_CACHE.union(FopenFlags::FOPEN_NOFLUSH);

pub(super) fn reply_empty(reply: ReplyEmpty, result: io::Result<()>) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(error.into()),
    }
}

pub(super) fn reply_entry(reply: ReplyEntry, result: io::Result<FileAttr>) {
    match result {
        Ok(attributes) => reply.entry_with_ttls(&ATTRIBUTES_TTL, &NAMES_TTL, &attributes, Generation(0)),
        Err(error) => reply.error(error.into()),
    }
}

pub(super) fn reply_attributes(reply: ReplyAttr, result: io::Result<FileAttr>) {
    match result {
        Ok(attributes) => reply.attr(&ATTRIBUTES_TTL, &attributes),
        Err(error) => reply.error(error.into()),
    }
}

pub(super) fn reply_data(reply: ReplyData, result: io::Result<Vec<u8>>) {
    match result {
        Ok(bytes) => reply.data(&bytes),
        Err(error) => reply.error(error.into()),
    }
}

/// `size` is that of the caller's buffer. With none, it asks for the size that it needs.
pub(super) fn reply_sized(reply: ReplyXattr, size: u32, result: io::Result<Vec<u8>>) {
    match result {
        Ok(bytes) if size == 0 => reply.size(bytes.len() as u32),
        Ok(bytes) if bytes.len() > size as usize => reply.error(Errno::ERANGE),
        Ok(bytes) => reply.data(&bytes),
        Err(error) => reply.error(error.into()),
    }
}

pub(super) fn reply_created(reply: ReplyCreate, result: io::Result<(FileAttr, FileHandle)>) {
    match result {
        Ok((file, handle)) => {
            reply.created_with_ttls(&ATTRIBUTES_TTL, &NAMES_TTL, &file, Generation(0), handle, OPEN);
        }
        Err(error) => reply.error(error.into()),
    }
}

/// The result is the space of the real disk, and whether a fault has filled it.
pub(super) fn reply_space(reply: ReplyStatfs, result: io::Result<(Statvfs, bool)>) {
    match result {
        Ok((real, is_full)) => {
            let free = if is_full { 0 } else { real.blocks_available() };
            let (block, fragment) = (real.block_size() as u32, real.fragment_size() as u32);
            reply.statfs(real.blocks(), free, free, real.files(), real.files_free(), block, 255, fragment);
        }
        Err(error) => reply.error(error.into()),
    }
}
