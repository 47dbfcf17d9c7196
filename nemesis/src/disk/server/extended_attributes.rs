//! The extended attributes of an inode. Only the namespace `user` exists, since the others need the file system to enforce them.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;

use nix::errno::Errno;
use nix::libc::{XATTR_CREATE, XATTR_REPLACE};

use crate::disk::tree::Inode;

pub(super) fn get(inode: &Inode, name: &OsStr) -> io::Result<Vec<u8>> {
    Ok(inode.extended_attributes.get(name).ok_or(Errno::ENODATA)?.clone())
}

/// The names, each followed by a zero byte.
pub(super) fn list(inode: &Inode) -> Vec<u8> {
    inode.extended_attributes.keys().flat_map(|name| [name.as_bytes(), &[0]].concat()).collect()
}

pub(super) fn set(inode: &mut Inode, name: &OsStr, value: &[u8], flags: i32) -> io::Result<()> {
    match inode.extended_attributes.contains_key(name) {
        _ if !name.as_bytes().starts_with(b"user.") => return Err(Errno::EOPNOTSUPP.into()),
        true if flags & XATTR_CREATE != 0 => return Err(Errno::EEXIST.into()),
        false if flags & XATTR_REPLACE != 0 => return Err(Errno::ENODATA.into()),
        _ => inode.extended_attributes.insert(name.to_owned(), value.to_vec()),
    };
    Ok(())
}

pub(super) fn remove(inode: &mut Inode, name: &OsStr) -> io::Result<()> {
    Ok(inode.extended_attributes.remove(name).map(drop).ok_or(Errno::ENODATA)?)
}
