//! The FUSE disks, through real mounts.
#![cfg(target_os = "linux")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use growler_nemesis::cluster::file_patterns::FilePatterns;
use growler_nemesis::cluster::trap::CrashPoints;
use growler_nemesis::cluster::{Corruption, DiskErrors, Disks};
use growler_nemesis::disk::{FuseDisks, probe};
use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, AtFlags, FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;
use nix::unistd::linkat;
use tempfile::TempDir;

use crate::skip::skip;

const INSIDE: &str = "GROWLER_TEST_IN_NAMESPACE";

/// Whether this process has a mount namespace of its own. If not, runs the calling test in one that has.
fn in_namespace() -> bool {
    if std::env::var_os(INSIDE).is_some() {
        return true;
    }
    let allowed = Command::new("unshare").args(["-Urm", "sh", "-c", ": <> /dev/fuse"]).output();
    if !fs::exists("/dev/fuse").unwrap() || !allowed.is_ok_and(|output| output.status.success()) {
        skip("fuse", "cannot open /dev/fuse in a user namespace");
        return false;
    }
    let test = std::thread::current().name().unwrap().to_owned();
    let mut command = Command::new("unshare");
    command.arg("-Urm").arg(std::env::current_exe().unwrap()).args(["--exact", &test]).env(INSIDE, "1");
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("ok. 1 passed"), "{text}{}", String::from_utf8_lossy(&output.stderr));
    false
}

struct Disk {
    disks: FuseDisks,
    directory: TempDir,
}

impl Disk {
    fn mount() -> Option<Self> {
        in_namespace().then(|| {
            let directory = tempfile::tempdir().unwrap();
            let disks = FuseDisks::mount(&BTreeMap::from([("n1".to_owned(), directory.path().to_owned())]));
            Self { disks: disks.unwrap(), directory }
        })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn open(&self, name: &str) -> File {
        File::options().read(true).write(true).create(true).truncate(false).open(self.path(name)).unwrap()
    }

    fn synced(&self, name: &str, bytes: &[u8]) -> File {
        let file = self.open(name);
        file.write_all_at(bytes, 0).unwrap();
        file.sync_data().unwrap();
        file
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).unwrap()
    }

    fn counter(&self, name: &str) -> u64 {
        self.disks.counters("n1")[name]
    }

    async fn lose_power(&self) {
        self.disks.lose_unsynced("n1", None).await.unwrap();
    }

    async fn set_errors(&self, set: impl FnOnce(&mut DiskErrors)) {
        let mut errors = DiskErrors::default();
        set(&mut errors);
        self.disks.set_errors("n1", errors).await.unwrap();
    }
}

fn errno<T: std::fmt::Debug>(result: std::io::Result<T>) -> Errno {
    Errno::from_raw(result.unwrap_err().raw_os_error().unwrap())
}

#[tokio::test]
async fn the_probe_loses_a_write() {
    if in_namespace() {
        assert!(probe().await.unwrap().contains("lost an unsynced one"));
    }
}

#[tokio::test]
async fn a_power_loss_keeps_what_was_synced_and_no_cache_shows_the_rest() {
    let Some(disk) = Disk::mount() else { return };
    fs::create_dir_all(disk.path("a/b")).unwrap();
    let old = disk.synced("a/b/log", b"synced");
    disk.synced("removed", b"back");
    disk.synced("truncated", b"whole").set_len(1).unwrap();
    let mut dsync = File::options();
    dsync.write(true).create(true).custom_flags(nix::libc::O_DSYNC);
    dsync.open(disk.path("dsync")).unwrap().write_all(b"durable").unwrap();
    old.write_all_at(b"LOST, and longer", 2).unwrap();
    assert_eq!(disk.read("a/b/log"), b"syLOST, and longer");
    fs::remove_file(disk.path("removed")).unwrap();
    fs::write(disk.path("new"), b"lost").unwrap();
    fs::rename(disk.path("a"), disk.path("moved")).unwrap();
    assert!(!disk.path("removed").exists() && disk.path("moved/b/log").exists());

    disk.lose_power().await;
    assert_eq!(fs::metadata(disk.path("a/b/log")).unwrap().len(), 6);
    for (name, bytes) in
        [("a/b/log", "synced"), ("removed", "back"), ("truncated", "whole"), ("dsync", "durable")]
    {
        assert_eq!(disk.read(name), bytes.as_bytes());
    }
    assert!(!disk.path("new").exists() && !disk.path("moved").exists());
    assert_eq!((disk.counter("bytes_lost"), disk.counter("entries_lost")), (20, 3));
    assert_eq!(errno(old.write_at(b"late", 0)), Errno::ESTALE);
    assert!(old.sync_all().is_err());
}

#[tokio::test]
async fn syncfs_in_a_child_makes_everything_durable() {
    let Some(disk) = Disk::mount() else { return };
    fs::write(disk.path("before"), b"kept").unwrap();
    assert!(Command::new("sync").arg("-f").arg(disk.directory.path()).status().unwrap().success());
    fs::write(disk.path("after"), b"lost").unwrap();
    disk.lose_power().await;
    assert_eq!(disk.read("before"), b"kept");
    assert!(!disk.path("after").exists());
}

/// A process that has mapped a file as `view`, has run the Python statement `first`, and runs `then` when its input is closed.
/// This process must not do that: `munmap` would wait for the file system, holding a lock that its threads need to allocate.
fn mapping_process(file: &Path, first: &str, then: &str) -> Child {
    let script = format!(
        "import mmap, os, sys\nfile = os.open(sys.argv[1], os.O_RDWR)\nview = mmap.mmap(file, 0)\n\
         {first}\nprint(flush=True)\nsys.stdin.read()\n{then}"
    );
    let mut command = Command::new("python3");
    command.args(["-c", &script]).arg(file).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    child
}

#[tokio::test]
async fn mapped_pages_are_durable_after_msync_only() {
    let Some(disk) = Disk::mount() else { return };
    disk.synced("mapped", &[0; 4096]);
    let mut child = mapping_process(&disk.path("mapped"), "view[0] = 1; view.flush(); view[0] = 2", "");
    disk.lose_power().await;
    assert!(child.wait().unwrap().success());
    assert_eq!(disk.read("mapped")[0], 1);
}

#[tokio::test]
async fn a_sync_of_the_disk_keeps_the_pages_changed_before_it_and_no_others() {
    let Some(disk) = Disk::mount() else { return };
    for how in ["growler", "syncfs"] {
        disk.synced(how, &[0; 8192]);
        let mut child = mapping_process(&disk.path(how), "view[0] = 1", "view[0] = view[4096] = 2");
        disk.set_errors(|errors| errors.eio_every = 1).await;
        if how == "growler" {
            disk.disks.sync("n1").await.unwrap();
        } else {
            assert!(Command::new("sync").arg("-f").arg(disk.directory.path()).status().unwrap().success());
        }
        disk.set_errors(|_| {}).await;
        // Its exit writes the pages back.
        assert!(child.wait().unwrap().success());
        disk.lose_power().await;
        let bytes = disk.read(how);
        assert_eq!((bytes[0], bytes[4096], disk.counter("eio")), (1, 0, 0), "{how}");
    }
}

#[tokio::test]
async fn a_lost_truncation_counts_as_a_loss() {
    let Some(disk) = Disk::mount() else { return };
    let file = disk.synced("file", b"whole");
    file.set_len(5).unwrap();
    file.set_len(1).unwrap();
    disk.lose_power().await;
    assert_eq!((disk.counter("bytes_lost"), disk.counter("resizes_lost")), (0, 1));
}

#[tokio::test]
async fn corruption_hits_exactly_the_files_that_match() {
    let Some(disk) = Disk::mount() else { return };
    fs::create_dir_all(disk.path("wal/old")).unwrap();
    for name in ["a", "a.log", "wal/1.log", "wal/old/2.log.gz"] {
        disk.synced(name, &[7; 2000]);
    }
    let cases: [(&[&str], &[&str]); 6] = [
        (&["a"], &["a"]),
        (&["*.log"], &["a.log", "wal/1.log"]),
        (&["wal/*"], &["wal/1.log", "wal/old/2.log.gz"]),
        (&["**/*/*", "a.*"], &["a.log", "wal/old/2.log.gz"]),
        (&["a*a", "wal", "1.log"], &[]),
        (&["*"], &["a", "a.log", "wal/1.log", "wal/old/2.log.gz"]),
    ];
    for (patterns, expected) in cases {
        serde_json::from_value::<FilePatterns>(patterns.into()).unwrap().apply_to(&disk.disks);
        let mut hit = BTreeSet::new();
        for seed in 0..40 {
            let lines = disk.disks.corrupt("n1", Corruption::BitFlip, seed).await.unwrap();
            hit.extend(lines.iter().map(|line| line.split_once(':').unwrap().0.to_owned()));
        }
        assert_eq!(Vec::from_iter(hit), expected, "{patterns:?}");
    }
}

#[test]
fn patterns_that_cannot_match_are_rejected() {
    let wrong: [&[&str]; 7] =
        [&[], &[""], &["/wal/*"], &["./a"], &["wal/"], &["{{ data }}/a"], &["a", "[0-9].log"]];
    for patterns in wrong {
        assert!(serde_json::from_value::<FilePatterns>(patterns.into()).is_err(), "{patterns:?}");
    }
}

#[tokio::test]
async fn it_behaves_as_a_file_system() {
    let Some(disk) = Disk::mount() else { return };
    let file = disk.synced("file", b"data");
    file.set_permissions(fs::Permissions::from_mode(0o640)).unwrap();
    fs::hard_link(disk.path("file"), disk.path("hard")).unwrap();
    std::os::unix::fs::symlink("hard", disk.path("soft")).unwrap();
    let metadata = fs::metadata(disk.path("soft")).unwrap();
    assert_eq!((metadata.nlink(), metadata.mode(), metadata.len()), (2, 0o100_640, 4));
    file.lock().unwrap();
    assert!(disk.open("hard").try_lock().is_err());

    fs::remove_file(disk.path("file")).unwrap();
    fs::remove_file(disk.path("hard")).unwrap();
    File::open(disk.path("")).unwrap().sync_all().unwrap();
    file.write_all_at(b"more", 4).unwrap();
    assert_eq!(std::io::read_to_string(&file).unwrap(), "datamore");

    let _listener = UnixListener::bind(disk.path("socket")).unwrap();
    UnixStream::connect(disk.path("socket")).unwrap();

    let descriptors = || fs::read_dir("/proc/self/fd").unwrap().count();
    let before = descriptors();
    fs::create_dir(disk.path("many")).unwrap();
    for number in 0..300 {
        fs::write(disk.path(&format!("many/{number:0100}")), b"x").unwrap();
    }
    assert!(descriptors() <= before + 16);
    assert_eq!(fs::read_dir(disk.path("many")).unwrap().count(), 300);
    assert_eq!(errno(fs::remove_dir(disk.path("many"))), Errno::ENOTEMPTY);
    fs::remove_dir_all(disk.path("many")).unwrap();

    // A file is still open.
    drop(disk.disks);
    assert_eq!(fs::read_dir(disk.directory.path()).unwrap().count(), 0);
}

#[tokio::test]
async fn a_full_disk_refuses_only_what_needs_space() {
    let Some(disk) = Disk::mount() else { return };
    let (log, allocated, sparse) =
        (disk.synced("log", &[1; 100]), disk.open("allocated"), disk.open("sparse"));
    fallocate(&allocated, FallocateFlags::empty(), 0, 64 << 20).unwrap();
    sparse.set_len(1 << 20).unwrap();
    disk.set_errors(|errors| errors.full = true).await;
    assert_eq!(statvfs(disk.directory.path()).unwrap().blocks_available(), 0);
    log.write_all_at(&[2; 4096], 0).unwrap();
    allocated.write_all_at(b"reserved", 1 << 20).unwrap();
    assert_eq!(errno(log.write_at(b"x", 4096)), Errno::ENOSPC);
    assert_eq!(errno(sparse.write_at(b"x", 1 << 20)), Errno::ENOSPC);
    assert_eq!(errno(fs::create_dir(disk.path("new"))), Errno::ENOSPC);
    assert_eq!(fallocate(&log, FallocateFlags::empty(), 0, 8192), Err(Errno::ENOSPC));
    fs::remove_file(disk.path("sparse")).unwrap();
    assert_eq!(disk.counter("enospc"), 4);
    disk.set_errors(|_| {}).await;
    log.write_all_at(b"x", 4096).unwrap();
}

#[tokio::test]
async fn a_failed_sync_makes_nothing_durable() {
    let Some(disk) = Disk::mount() else { return };
    let file = disk.synced("file", b"old");
    file.write_all_at(b"new", 0).unwrap();
    disk.set_errors(|errors| errors.eio_every = 1).await;
    assert_eq!(errno(file.sync_all()), Errno::EIO);
    assert_eq!(errno(file.write_at(b"bad", 0)), Errno::EIO);
    assert_eq!(disk.counter("eio"), 2);
    disk.lose_power().await;
    assert_eq!(errno(fs::read(disk.path("file"))), Errno::EIO);
    disk.set_errors(|_| {}).await;
    assert_eq!(disk.read("file"), b"old");
}

#[tokio::test]
async fn a_repeated_sync_succeeds_and_a_new_process_reads_what_the_disk_holds() {
    let Some(disk) = Disk::mount() else { return };
    let file = disk.synced("file", b"old");
    let other = disk.open("file");
    other.write_all_at(b"new", 0).unwrap();
    disk.set_errors(|errors| errors.eio_every = 1).await;
    assert_eq!(errno(file.sync_all()), Errno::EIO);
    disk.set_errors(|_| {}).await;
    file.sync_all().unwrap();
    assert_eq!(errno(other.sync_all()), Errno::EIO, "each description learns of the failure");
    other.sync_all().unwrap();
    disk.open("file").sync_all().unwrap();
    assert_eq!(disk.read("file"), b"new");

    disk.disks.discard_failed_writes("n1");
    assert_eq!(disk.read("file"), b"old");
}

#[tokio::test]
async fn holes_zeroed_ranges_and_unnamed_files_are_durable_after_a_sync() {
    let Some(disk) = Disk::mount() else { return };
    let punch = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    let file = disk.synced("file", b"abcdef");
    fallocate(&file, punch, 1, 2).unwrap();
    fallocate(&file, FallocateFlags::FALLOC_FL_ZERO_RANGE, 5, 2).unwrap();
    file.sync_data().unwrap();

    let mut unnamed =
        File::options().write(true).custom_flags(nix::libc::O_TMPFILE).open(disk.path("")).unwrap();
    unnamed.write_all(b"whole").unwrap();
    let descriptor = format!("/proc/self/fd/{}", unnamed.as_raw_fd());
    linkat(AT_FDCWD, descriptor.as_str(), AT_FDCWD, &disk.path("named"), AtFlags::AT_SYMLINK_FOLLOW).unwrap();
    unnamed.sync_all().unwrap();

    fallocate(&file, punch, 0, 100).unwrap();
    assert_eq!(disk.read("file"), [0; 7]);
    disk.lose_power().await;
    assert_eq!(disk.read("file"), b"a\0\0de\0\0");
    assert_eq!(disk.read("named"), b"whole");
}

#[tokio::test]
async fn a_delayed_sync_blocks_nothing_else_and_ends_with_the_fault() {
    let Some(disk) = Disk::mount() else { return };
    let file = disk.open("slow");
    disk.set_errors(|errors| errors.sync_delay = Duration::from_millis(20)).await;
    let start = std::time::Instant::now();
    file.sync_all().unwrap();
    assert!(start.elapsed() >= Duration::from_millis(20));

    disk.set_errors(|errors| errors.sync_delay = Duration::from_secs(3600)).await;
    let syncing = std::thread::spawn(move || file.sync_all());
    while disk.counter("syncs_delayed") < 2 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    fs::write(disk.path("other"), b"served").unwrap();
    assert!(!syncing.is_finished());
    disk.set_errors(|_| {}).await;
    syncing.join().unwrap().unwrap();
}

#[tokio::test]
async fn a_sync_that_its_process_does_not_outlive_makes_nothing_durable() {
    let Some(disk) = Disk::mount() else { return };
    let file = disk.synced("log", b"old");
    file.write_all_at(b"new", 0).unwrap();

    disk.set_errors(|errors| errors.sync_delay = Duration::from_secs(3600)).await;
    let syncing = std::thread::spawn(move || file.sync_all());
    while disk.counter("syncs_delayed") < 1 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    disk.disks.set_dying("n1", true);
    assert_eq!(errno(syncing.join().unwrap()), Errno::EIO);
    disk.disks.set_dying("n1", false);

    assert_eq!(disk.read("log"), b"new");
    disk.lose_power().await;
    assert_eq!(disk.read("log"), b"old");
}

#[tokio::test]
async fn every_change_has_a_site_and_none_reaches_the_disk_of_a_dying_node() {
    let Some(disk) = Disk::mount() else { return };
    fs::create_dir(disk.path("wal")).unwrap();
    let file = disk.synced("wal/01.tmp", b"bytes");
    fs::rename(disk.path("wal/01.tmp"), disk.path("wal/01.log")).unwrap();
    file.set_len(4).unwrap();
    fs::hard_link(disk.path("wal/01.log"), disk.path("link")).unwrap();
    fs::remove_file(disk.path("link")).unwrap();

    let sites = Vec::from_iter(disk.disks.take_sites().iter().map(|used| used.site.to_string()));
    assert_eq!(
        sites.join(", "),
        "rename wal/*.log, sync wal/*.tmp, unlink link, truncate wal/*.log, create link, create wal, create wal/*.tmp, \
         write wal/*.tmp"
    );

    disk.disks.set_dying("n1", true);
    let log = disk.path("wal/01.log");
    let calls = [
        file.write_all_at(b"x", 0),
        file.set_len(0),
        file.sync_all(),
        fs::rename(&log, disk.path("moved")),
        fs::remove_file(&log),
        fs::create_dir(disk.path("new")),
    ];
    assert_eq!(calls.map(errno), [Errno::EIO; 6]);
    disk.disks.set_dying("n1", false);
    assert_eq!(disk.read("wal/01.log"), b"byte");
}

#[tokio::test]
async fn corruption_hits_data_and_is_durable() {
    let Some(disk) = Disk::mount() else { return };
    disk.synced("zeros", &[0; 5000]);
    assert!(disk.disks.corrupt("n1", Corruption::BitFlip, 0).await.unwrap().is_empty());
    disk.synced("wal", &[7; 2000]).set_len(100_000).unwrap();
    let before = disk.read("wal");

    let lines = disk.disks.corrupt("n1", Corruption::BitFlip, 1).await.unwrap();
    disk.lose_power().await;
    let after = disk.read("wal");
    let flipped: Vec<_> = (0..before.len()).filter(|at| before[*at] != after[*at]).collect();
    assert!(flipped.iter().all(|at| *at < 2000 && (before[*at] ^ after[*at]).count_ones() == 1));
    assert_eq!(lines, [format!("wal: flipped a bit at byte {}, {}, {}", flipped[0], flipped[1], flipped[2])]);

    let lines = disk.disks.corrupt("n1", Corruption::Truncate, 2).await.unwrap();
    let len = disk.read("wal").len();
    assert!(len < 2000);
    assert_eq!(lines, [format!("wal: truncated from 100000 to {len} bytes")]);
    assert!(disk.disks.corrupt("n2", Corruption::Truncate, 2).await.is_err());
}

#[test]
fn a_missing_device_is_reported_with_a_remedy() {
    if in_namespace() {
        nix::mount::mount(Some("none"), "/dev", Some("tmpfs"), nix::mount::MsFlags::empty(), None::<&str>)
            .unwrap();
        let directory = tempfile::tempdir().unwrap();
        let error =
            FuseDisks::mount(&BTreeMap::from([("n1".to_owned(), directory.path().to_owned())])).unwrap_err();
        assert!(
            error.reason.starts_with("cannot open /dev/fuse") && error.remedy.unwrap().contains("modprobe")
        );
    }
}

#[tokio::test]
async fn a_failed_write_is_not_read_back_from_the_cache() {
    let Some(disk) = Disk::mount() else { return };
    let faults: [fn(&mut DiskErrors); 2] = [|errors| errors.full = true, |errors| errors.eio_every = 1];
    for (fault, offset) in faults.into_iter().flat_map(|fault| [0, 8_100, 8_192, 8_300].map(|at| (fault, at)))
    {
        for length in [8_000, 300_000] {
            let file = disk.synced("log", &[0; 8_500]);
            file.write_all_at(&vec![1; offset], 0).unwrap();
            disk.read("log");
            disk.set_errors(fault).await;
            file.write_all_at(&vec![2; 8_500 + length], offset as u64).unwrap_err();
            disk.set_errors(|_| ()).await;
            let cached = disk.read("log");
            file.sync_all().unwrap();
            disk.lose_power().await;
            assert!(disk.read("log") == cached, "{length} bytes at {offset}");
            fs::remove_file(disk.path("log")).unwrap();
        }
    }
}
