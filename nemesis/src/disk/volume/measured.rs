//! The durability model against measurements of real file systems.

use std::ffi::OsStr;
use std::fs::File;
use std::path::Path;

use nix::libc::{S_IFDIR, S_IFREG};

use super::Volume;
use crate::disk::backing::{BLOCK, Backing};
use crate::disk::journal::FileSystem::{self, Btrfs, Ext4, Xfs};
use crate::disk::tree::{Inode, ROOT};

/// In the order of the table's columns.
const COLUMNS: [FileSystem; 3] = [Ext4, Xfs, Btrfs];

fn find(volume: &Volume, path: &Path) -> u64 {
    let names = path.iter().filter(|name| *name != ".");
    names.fold(ROOT, |directory, name| volume.tree.find(directory, name).unwrap().unwrap())
}

fn entry<'p>(volume: &Volume, path: &'p Path) -> (u64, &'p OsStr) {
    (find(volume, path.parent().unwrap()), path.file_name().unwrap())
}

fn make_call(volume: &mut Volume, words: &[&str], letters: &mut impl Iterator<Item = u8>) {
    let path = Path::new(words[1]);
    let other = Path::new(words[words.len() - 1]);
    if let call @ ("create" | "mkdir") = words[0] {
        let (directory, name) = entry(volume, path);
        volume
            .create(directory, name, Inode::new(if call == "mkdir" { S_IFDIR } else { S_IFREG }, 0, 0))
            .unwrap();
        return;
    }

    let id = find(volume, path);
    let len = volume.tree.get(id).unwrap().len;
    match words[0] {
        "append" => volume.write(id, len, &[letters.next().unwrap(); BLOCK as usize]).unwrap(),
        "overwrite" => volume.write(id, 0, &[letters.next().unwrap(); BLOCK as usize]).unwrap(),
        "rewrite" => {
            volume.resize(id, 0).unwrap();
            volume.write(id, 0, &[letters.next().unwrap(); BLOCK as usize]).unwrap();
        }
        "truncate" => volume.resize(id, 0).unwrap(),
        "fallocate" => volume.resize(id, len + BLOCK).unwrap(),
        "fsync" | "fdatasync" => volume.finish_sync(volume.begin_sync(id, words[0] == "fdatasync")),
        "rename" => volume.rename(entry(volume, path), entry(volume, other), false).unwrap(),
        "link" => {
            let (directory, name) = entry(volume, other);
            volume.link(id, directory, name).unwrap();
        }
        "unlink" | "rmdir" => {
            let (directory, name) = entry(volume, path);
            volume.remove(directory, name).unwrap();
        }
        call => panic!("no such call: {call}"),
    }
    volume.close(id);
}

fn list(volume: &mut Volume, directory: u64, prefix: &str, found: &mut Vec<String>) {
    for (name, id) in volume.tree.get(directory).unwrap().entries.clone() {
        let path = format!("{prefix}{}", name.display());
        if volume.tree.get(id).unwrap().is_directory() {
            found.push(format!("{path}/"));
            list(volume, id, &format!("{path}/"), found);
        } else {
            let blocks = volume.read(id, 0, u64::MAX).unwrap().into_iter().step_by(BLOCK as usize);
            found
                .push(format!("{path}={}", String::from_iter(blocks.map(|byte| char::from(byte.max(b'0'))))));
        }
    }
}

/// The state after the calls and a power loss, as the table writes it.
fn modelled(before: &str, calls: &str, file_system: FileSystem) -> String {
    let directory = tempfile::tempdir().unwrap();
    let backing = Backing::new(File::open(directory.path()).unwrap());
    let mut volume = Volume::new(backing, Inode::new(S_IFDIR, 0, 0));
    let mut letters = b'A'..=b'Z';
    for calls in [before, calls] {
        volume.sync_all();
        for call in calls.split_terminator(',') {
            make_call(&mut volume, &Vec::from_iter(call.split_whitespace()), &mut letters);
        }
    }
    volume.lose_unsynced(file_system, None).unwrap();

    let mut found = Vec::new();
    list(&mut volume, ROOT, "", &mut found);
    found.sort();
    found.join(" ")
}

#[test]
fn a_power_loss_leaves_what_each_real_file_system_left() {
    let other_table = std::env::var_os("DISK_PATTERNS").map(|path| std::fs::read_to_string(path).unwrap());
    let table = other_table.as_deref().unwrap_or(include_str!("patterns.txt"));

    let mut differences = Vec::new();
    for row in table.lines().filter(|row| !row.is_empty() && !row.starts_with('#')) {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let [before, calls, ext4, xfs, btrfs] = cells[..] else { panic!("not five columns: {row}") };
        for (file_system, measured) in COLUMNS.into_iter().zip([ext4, xfs, btrfs]) {
            let state = modelled(before, calls, file_system);
            if state != measured {
                let is_real =
                    if [ext4, xfs, btrfs].contains(&state.as_str()) { "another's" } else { "nobody's" };
                differences.push(format!(
                    "{calls}: {file_system:?} left `{measured}`, the model `{state}`, which is {is_real}"
                ));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
