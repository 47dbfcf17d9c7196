//! The harness on Linux, mostly through `/proc`.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// A shell command that kills the processes whose variable `$1` has the value `$2`. It fails if there are none.
/// Their descendants and the groups that they lead go too, since those may have cleared their environment.
pub(crate) const KILL_MARKED: &str = r#"files=$(grep -lsF "$1=$2" /proc/[0-9]*/environ)
  tree() { echo "$1 -$1"; for child in $(cat /proc/$1/task/*/children); do tree "$child"; done; }
  for file in $files; do file=${file%/*}; kill -s KILL -- $(tree "${file##*/}"); done; test -n "$files""#;

/// This link still works after an upgrade has replaced the file.
pub(crate) fn own_executable() -> io::Result<PathBuf> {
    Ok("/proc/self/exe".into())
}

/// Calls `open` with a path to the socket that fits a socket address, however long the directory's own is.
pub(crate) fn with_socket<T>(
    directory: &Path,
    name: &str,
    open: impl FnOnce(PathBuf) -> io::Result<T>,
) -> io::Result<T> {
    let directory = File::open(directory)?;
    open(format!("/proc/self/fd/{}/{name}", directory.as_raw_fd()).into())
}

/// How many files a process with this hard limit can open.
pub(crate) fn most_open_files(hard_limit: u64) -> u64 {
    hard_limit
}

pub(crate) fn disable_huge_pages() {
    // Older kernels refuse it, which costs only some memory.
    let _ = nix::sys::prctl::set_thp_disable(true);
}

/// Measures the memory of this process. The file stays open, so that a measurement needs no memory.
pub(crate) struct ResidentSize(Option<File>);

impl ResidentSize {
    pub(crate) fn open() -> Self {
        Self(File::open("/proc/self/status").ok())
    }

    pub(crate) fn bytes(&self) -> Option<u64> {
        let mut text = [0; 16 << 10];
        let length = self.0.as_ref()?.read_at(&mut text, 0).ok()?;
        let line =
            text[..length].split(|&byte| byte == b'\n').find_map(|line| line.strip_prefix(b"VmRSS:"))?;
        let kilobytes: u64 = str::from_utf8(line).ok()?.split_ascii_whitespace().next()?.parse().ok()?;
        Some(kilobytes.saturating_mul(1024))
    }
}
