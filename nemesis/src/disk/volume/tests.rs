//! The durability model against an oracle that keeps a copy of every state. `measured.rs` tests which of them remains.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::File;

use nix::libc::{S_IFDIR, S_IFREG};
use proptest::prelude::*;
use serde_json::json;
use tempfile::TempDir;

use super::super::tree::ROOT;
use super::{Backing, FileSystem, Inode, MAX_OPERATIONS, SyncScope, Volume};

const NAMES: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone)]
enum Step {
    /// Creates the file if there is none.
    Write(usize, usize, usize),
    Append(usize, usize),
    Resize(usize, usize),
    Sync(usize),
    SyncDirectory,
    /// A sync that later steps, a power loss among them, fall into.
    BeginSync(usize),
    FinishSync,
    Link(usize, usize),
    Rename(usize, usize, bool),
    Remove(usize),
    Punch(usize, usize, usize),
    PowerLoss(FileSystem, Option<u64>),
}

fn step() -> impl Strategy<Value = Step> {
    let name = || 0..NAMES.len();
    prop_oneof![
        8 => (name(), 0..2500_usize, 1..1500_usize).prop_map(|(name, at, len)| Step::Write(name, at, len)),
        4 => (name(), 1..1200_usize).prop_map(|(name, len)| Step::Append(name, len)),
        2 => (name(), 0..3000_usize).prop_map(|(name, len)| Step::Resize(name, len)),
        3 => name().prop_map(Step::Sync),
        1 => Just(Step::SyncDirectory),
        3 => name().prop_map(Step::BeginSync),
        2 => Just(Step::FinishSync),
        1 => (name(), name()).prop_map(|(from, to)| Step::Link(from, to)),
        2 => (name(), name(), any::<bool>()).prop_map(|(from, to, swap)| Step::Rename(from, to, swap)),
        1 => name().prop_map(Step::Remove),
        1 => (name(), 0..2500_usize, 1..1500_usize).prop_map(|(name, at, len)| Step::Punch(name, at, len)),
        2 => (0..3_usize, any::<Option<u64>>()).prop_map(|(turn, tear)| {
            let file_system = FileSystem::ALL[turn];
            Step::PowerLoss(file_system, tear.filter(|_| file_system != FileSystem::Btrfs))
        }),
    ]
}

type Names = [Option<u64>; 3];

/// Every state since the last sync of the directory or the file, the synced one first.
struct Oracle {
    names: Vec<Names>,
    /// The names of files that were synced under them, and have kept them since.
    synced_names: Names,
    files: BTreeMap<u64, Vec<Vec<u8>>>,
    /// The files that were resized or punched since their last complete sync.
    reshaped: BTreeSet<u64>,
    open_syncs: Vec<OpenSync>,
}

/// It counts the states that came after its start.
struct OpenSync {
    scope: SyncScope,
    id: u64,
    later_contents: usize,
}

fn keep_last<T>(states: &mut Vec<T>, count: usize) {
    states.drain(..states.len().saturating_sub(count));
}

impl Oracle {
    fn names(&self) -> Names {
        *self.names.last().unwrap()
    }

    fn rename(&mut self, change: impl FnOnce(&mut Names)) {
        let mut names = self.names();
        change(&mut names);
        self.names.push(names);
        for (synced, now) in self.synced_names.iter_mut().zip(names) {
            *synced = synced.filter(|id| Some(*id) == now);
        }
    }

    fn reshape(&mut self, id: u64, content: Vec<u8>) {
        self.reshaped.insert(id);
        self.change(id, content);
    }

    fn change(&mut self, id: u64, content: Vec<u8>) {
        self.files.get_mut(&id).unwrap().push(content);
        self.open_syncs.iter_mut().filter(|sync| sync.id == id).for_each(|sync| sync.later_contents += 1);
    }

    fn finish_oldest_sync(&mut self, volume: &mut Volume) {
        if self.open_syncs.is_empty() {
            return;
        }
        let sync = self.open_syncs.remove(0);
        volume.finish_sync(sync.scope);

        if let Some(contents) = self.files.get_mut(&sync.id) {
            keep_last(contents, sync.later_contents + 1);
        }
    }

    fn content(&self, id: u64) -> Vec<u8> {
        self.files[&id].last().unwrap().clone()
    }
}

fn volume() -> (Volume, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let backing = Backing::new(File::open(directory.path()).unwrap());
    (Volume::new(backing, Inode::new(S_IFDIR | 0o700, 0, 0)), directory)
}

fn name(at: usize) -> &'static OsStr {
    OsStr::new(NAMES[at])
}

fn create(volume: &mut Volume, name: &OsStr) -> u64 {
    volume.create(ROOT, name, Inode::new(S_IFREG | 0o600, 0, 0)).unwrap()
}

fn names(volume: &Volume) -> Names {
    [0, 1, 2].map(|at| volume.tree.find(ROOT, name(at)).unwrap())
}

fn content(volume: &mut Volume, id: u64) -> Vec<u8> {
    volume.read(id, 0, u64::MAX).unwrap()
}

fn write(volume: &mut Volume, oracle: &mut Oracle, file: usize, offset: Option<usize>, bytes: &[u8]) {
    let id = oracle.names()[file].unwrap_or_else(|| {
        let id = create(volume, name(file));
        oracle.rename(|names| names[file] = Some(id));
        oracle.files.insert(id, vec![Vec::new()]);
        id
    });
    let mut content = oracle.content(id);
    let offset = offset.unwrap_or(content.len());
    volume.write(id, offset as u64, bytes).unwrap();
    content.resize(content.len().max(offset + bytes.len()), 0);
    content[offset..offset + bytes.len()].copy_from_slice(bytes);
    oracle.change(id, content);
}

fn sync(volume: &mut Volume, id: u64) {
    volume.finish_sync(volume.begin_sync(id, false));
}

fn lose_power(volume: &mut Volume, oracle: &mut Oracle, file_system: FileSystem, tear: Option<u64>) {
    volume.lose_unsynced(file_system, tear).unwrap();
    let names = names(volume);
    assert!(file_system == FileSystem::Btrfs || oracle.names.contains(&names));
    for (at, id) in names.into_iter().enumerate() {
        assert!(oracle.names.iter().any(|state| state[at] == id));
        assert!(oracle.synced_names[at].is_none_or(|synced| id == Some(synced)));
    }

    let mut files = BTreeMap::new();
    for id in names.into_iter().flatten() {
        let (found, versions) = (content(volume, id), &oracle.files[&id]);
        let len = found.len();
        let ends_in_an_append =
            len % 512 == 0 && versions.windows(2).any(|pair| (pair[0].len()..pair[1].len()).contains(&len));
        assert!(ends_in_an_append || versions.iter().any(|version| version.len() == len));

        // A truncation or a hole can survive without the writes before it, and so mix versions within a sector.
        let is_reshaped = oracle.reshaped.contains(&id);
        assert!(tear.is_some() || is_reshaped || versions.contains(&found));
        let unit = if is_reshaped { 1 } else { 512 };
        for (at, part) in found.chunks(unit).enumerate() {
            let held = |version: &Vec<u8>| {
                let padded = version.iter().skip(at * unit).chain(std::iter::repeat(&0));
                (is_reshaped || version.len() > at * unit)
                    && part.iter().zip(padded).all(|(found, held)| found == held)
            };
            assert!(versions.iter().any(held), "part {at} never held this");
        }
        files.insert(id, vec![found]);
    }
    assert_eq!(volume.tree.inodes.len(), files.len() + 1);
    oracle.reshaped.clear();
    (oracle.names, oracle.files) = (vec![names], files);
}

fn run(steps: Vec<Step>, limit: Option<usize>) {
    let (mut volume, directory) = volume();
    volume.max_undo_bytes = limit.unwrap_or(volume.max_undo_bytes);
    let mut oracle = Oracle {
        names: vec![[None; 3]],
        synced_names: [None; 3],
        files: BTreeMap::new(),
        reshaped: BTreeSet::new(),
        open_syncs: Vec::new(),
    };
    for (step, byte) in steps.into_iter().zip(1..) {
        let now = oracle.names();
        match step {
            Step::Write(file, at, len) => write(&mut volume, &mut oracle, file, Some(at), &vec![byte; len]),
            Step::Append(file, len) => write(&mut volume, &mut oracle, file, None, &vec![byte; len]),
            Step::Resize(file, len) => {
                let Some(id) = now[file] else { continue };
                volume.resize(id, len as u64).unwrap();
                let mut content = oracle.content(id);
                content.resize(len, 0);
                oracle.reshape(id, content);
            }
            Step::Sync(file) => {
                let Some(id) = now[file] else { continue };
                sync(&mut volume, id);
                oracle.files.insert(id, vec![oracle.content(id)]);
                oracle.reshaped.remove(&id);
                oracle.synced_names[file] = Some(id);
            }
            Step::Punch(file, at, len) => {
                let Some(id) = now[file] else { continue };
                volume.zero(id, at as u64..(at + len) as u64).unwrap();
                let mut content = oracle.content(id);
                content.iter_mut().skip(at).take(len).for_each(|byte| *byte = 0);
                oracle.reshape(id, content);
            }
            Step::SyncDirectory => {
                sync(&mut volume, ROOT);
                oracle.names = vec![now];
            }
            Step::BeginSync(file) => {
                let Some(id) = now[file] else { continue };
                let scope = volume.begin_sync(id, false);
                oracle.open_syncs.push(OpenSync { scope, id, later_contents: 0 });
            }
            Step::FinishSync => oracle.finish_oldest_sync(&mut volume),
            Step::Link(from, to) => {
                let Some(id) = now[from] else { continue };
                assert_eq!(volume.link(id, ROOT, name(to)).is_ok(), now[to].is_none());
                oracle.rename(|names| names[to] = names[to].or(Some(id)));
            }
            Step::Rename(from, to, swap) => {
                assert_eq!(
                    volume.rename((ROOT, name(from)), (ROOT, name(to)), swap).is_ok(),
                    now[from].is_some()
                );
                if now[from].is_some() && now[from] != now[to] {
                    oracle.rename(|names| (names[from], names[to]) = (now[to].filter(|_| swap), now[from]));
                }
            }
            Step::Remove(file) => {
                assert_eq!(volume.remove(ROOT, name(file)).is_ok(), now[file].is_some());
                oracle.rename(|names| names[file] = None);
            }
            Step::PowerLoss(file_system, tear) => lose_power(&mut volume, &mut oracle, file_system, tear),
        }
        assert_eq!(names(&volume), oracle.names());
        for id in oracle.names().into_iter().flatten() {
            assert!(content(&mut volume, id) == oracle.content(id));
        }
        let held: usize = volume.unsynced.values().flatten().map(super::Change::cost).sum();
        assert!(held == volume.undo_bytes && held <= volume.max_undo_bytes);
    }
    lose_power(&mut volume, &mut oracle, FileSystem::Btrfs, None);
    drop(volume);
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_power_loss_leaves_what_the_oracle_allows(steps in prop::collection::vec(step(), 0..60)) {
        run(steps, None);
    }

    #[test]
    fn writeback_bounds_memory_and_loses_nothing_synced(steps in prop::collection::vec(step(), 0..60)) {
        run(steps, Some(2000));
    }
}

/// What is left of four sectors written at `offset` after four synced ones, as the first byte of each sector.
fn torn(offset: u64, seed: u64) -> Vec<u8> {
    let (mut volume, _directory) = volume();
    let id = create(&mut volume, name(0));
    volume.write(id, 0, &[1; 2048]).unwrap();
    sync(&mut volume, id);
    volume.write(id, offset, &[2; 2048]).unwrap();
    let (loss, _) = volume.lose_unsynced(FileSystem::Xfs, Some(seed)).unwrap();
    let sectors: Vec<u8> = content(&mut volume, id).into_iter().step_by(512).collect();
    let kept = sectors.iter().filter(|byte| **byte == 2).count() as u64;
    assert_eq!((loss.bytes, loss.writes_torn), (2048 - kept * 512, u64::from(!kept.is_multiple_of(4))));
    sectors
}

#[test]
fn an_overwrite_tears_into_any_subset_and_an_append_into_any_prefix() {
    let outcomes = |offset| (0..150).map(|seed| torn(offset, seed)).collect::<BTreeSet<_>>();
    assert_eq!(outcomes(0).len(), 16);
    let prefixes = (0..=4).map(|kept| [vec![1; 4], vec![2; kept]].concat());
    assert_eq!(outcomes(2048), prefixes.collect());
    assert_eq!(torn(0, 7), torn(0, 7));
}

#[test]
fn a_power_loss_inside_a_sync_keeps_all_part_or_none() {
    let kept = |tear| {
        let (mut volume, _directory) = volume();
        let id = create(&mut volume, name(0));
        sync(&mut volume, id);
        volume.write(id, 0, &[1; 1024]).unwrap();
        let scope = volume.begin_sync(id, false);
        volume.lose_unsynced(FileSystem::Xfs, tear).unwrap();
        volume.finish_sync(scope);
        content(&mut volume, id).len()
    };
    assert_eq!(kept(None), 0);
    assert_eq!(BTreeSet::from_iter((0..40).map(Some).map(kept)), [0, 512, 1024].into());
}

#[test]
fn an_aimed_tear_cuts_the_latest_write_that_crosses_a_sector() {
    for seed in 0..20 {
        let (mut volume, _directory) = volume();
        let id = create(&mut volume, name(0));
        sync(&mut volume, id);
        // The 15th and the 30th record cross a sector.
        for record in 0..31 {
            volume.write(id, record * 35, &[1; 35]).unwrap();
        }
        volume.tears_latest_write = true;
        volume.lose_unsynced(FileSystem::Xfs, Some(seed)).unwrap();
        assert_eq!(content(&mut volume, id), [1; 1024]);
    }
}

#[test]
fn a_truncation_never_survives_without_the_rename_before_it() {
    let mut outcomes = BTreeSet::new();
    for seed in 0..40 {
        let (mut volume, _directory) = volume();
        let log = create(&mut volume, name(0));
        volume.write(log, 0, b"log").unwrap();
        sync(&mut volume, log);
        create(&mut volume, name(1));
        volume.rename((ROOT, name(1)), (ROOT, name(2)), false).unwrap();
        volume.resize(log, 0).unwrap();
        volume.lose_unsynced(FileSystem::Xfs, Some(seed)).unwrap();
        outcomes.insert((names(&volume)[2].is_some(), content(&mut volume, log).is_empty()));
    }
    assert_eq!(outcomes, [(false, false), (true, false), (true, true)].into());
}

#[test]
fn removed_files_do_not_pile_up_without_syncs() {
    let (mut volume, _directory) = volume();
    for _ in 0..MAX_OPERATIONS {
        create(&mut volume, name(0));
        volume.remove(ROOT, name(0)).unwrap();
    }
    assert!(volume.tree.inodes.len() <= MAX_OPERATIONS / 2 + 1);
}

#[test]
fn file_systems_take_turns_among_those_that_lose_more_than_the_last_calls() {
    let (mut volume, _directory) = volume();
    let log = create(&mut volume, name(0));
    volume.write(log, 0, b"zeros").unwrap();
    volume.sync_all();
    let choices = |volume: &Volume, tears| [0, 1, 2].map(|turn| volume.choose_file_system(turn, tears));
    assert_eq!(choices(&volume, false), FileSystem::ALL);
    assert!(!choices(&volume, true).contains(&FileSystem::Btrfs));

    volume.rename((ROOT, name(0)), (ROOT, name(1)), false).unwrap();
    volume.write(log, 0, b"acked").unwrap();
    volume.finish_sync(volume.begin_sync(log, true));
    volume.write(log, 0, b"later").unwrap();
    assert_eq!(choices(&volume, false), [FileSystem::Ext4; 3]);

    let (_, undone) = volume.lose_unsynced(FileSystem::Ext4, None).unwrap();
    let rename = json!({"call": "rename", "path": "b", "site": "b", "from": "a"});
    let write = json!({"call": "write", "path": "b", "site": "b", "bytes": 5});
    assert_eq!(json!(undone), json!({"file_systems": ["ext4"], "changes": [rename, write], "omitted": 0}));
}

/// Takes these steps on a synced file of two pages of `a`, and returns the first byte of each page. A digit and a letter
/// write that letter to the start of that page, or with `+` to its second byte.
fn pages_after(steps: &str) -> String {
    let (mut volume, _directory) = volume();
    let id = create(&mut volume, name(0));
    volume.write(id, 0, &[b'a'; 8192]).unwrap();
    volume.sync_all();

    for step in steps.split(' ') {
        match step.as_bytes() {
            b"sync" => sync(&mut volume, id),
            b"fail" => volume.fail_sync(id).unwrap(),
            b"empty" => volume.resize(id, 0).unwrap(),
            b"exit" => drop(volume.discard_failed_pages().unwrap()),
            b"cut" => drop(volume.lose_unsynced(FileSystem::Ext4, None).unwrap()),
            [page, letter] => {
                let offset = u64::from(page - b'0') * 4096 + u64::from(*letter == b'+');
                volume.write(id, offset, &[*letter]).unwrap();
            }
            _ => panic!("no such step: {step}"),
        }
    }
    content(&mut volume, id).into_iter().step_by(4096).map(|byte| char::from(byte.max(b'0'))).collect()
}

#[test]
fn a_failed_sync_loses_its_pages_unless_they_are_written_again() {
    for (steps, expected) in [
        ("0b fail sync", "ba"),
        ("0b fail sync cut", "aa"),
        ("0b fail sync exit", "aa"),
        ("0b fail 1c sync cut", "ac"),
        ("0b fail 0b sync cut", "ba"),
        ("0b fail 0+ sync cut", "ba"),
        ("0b fail sync 0c cut", "aa"),
        ("0b fail 0c exit", "ca"),
        ("0b fail 0c fail sync exit", "aa"),
        ("0b sync fail cut", "ba"),
        ("0b exit", "ba"),
        ("2b fail cut", "aa"),
        ("2b fail exit", "aa"),
        ("2b fail sync exit", "aa0"),
        ("2b fail exit 2c sync cut", "aac"),
        ("2b fail 3c sync cut", "aa0c"),
        ("empty 0b fail sync cut", "0"),
        ("empty 0b fail cut", ""),
        ("0b fail empty 0c fail sync cut", "0"),
        ("0b fail empty 0c sync cut", "c"),
        ("0b fail exit 0c sync cut", "ca"),
    ] {
        assert_eq!(pages_after(steps), expected, "{steps}");
    }
}

#[test]
fn a_file_that_was_published_by_a_link_is_known_by_its_remaining_name() {
    let (mut volume, _directory) = volume();
    let id = create(&mut volume, name(0));
    volume.link(id, ROOT, name(1)).unwrap();
    volume.remove(ROOT, name(0)).unwrap();
    assert_eq!(volume.tree.path(id), name(1));
}
