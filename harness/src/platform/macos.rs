//! The harness on macOS, which has no `/proc`. `linux.rs` says what each item is for.
//!
//! The default test is meant to work, and so are cluster files whose links are proxies. System faults need Linux, and
//! `growler doctor` says so. These things differ too:
//!
//! - `check` has no default memory limit, so give `--memory-limit`. A run does not compare its size with the available
//!   memory.
//! - A busy machine is not detected, and a store node does not report its memory.
//! - After `kill -9` of a suite, an audit or `shrink`, its current runs go on to their end.
//! - Growler may not end one of Apple's own programs, such as `sleep`, if it has left its process group.
//! - The store syncs with `F_FULLFSYNC`, which is slow, and does not disconnect a client that stops reading.
//! - Do not replace the binary while `growler watch` runs.

use std::io;
use std::path::{Path, PathBuf};

use nix::libc::{self, c_int};

/// `ps` lists arguments too, so name and value stay apart in those of the shell and of `awk`. It shows no environment for
/// Apple's own programs, such as `sleep`.
pub(crate) const KILL_MARKED: &str = r#"kill -s KILL $(/bin/ps -xEww -o pid= -o command= |
  LC_ALL=C /usr/bin/awk -v name="$1" -v value="$2" 'index($0, name "=" value) { print $1 }')"#;

pub(crate) fn own_executable() -> io::Result<PathBuf> {
    std::env::current_exe()
}

/// A long path is reached through a link in a private directory. `TMPDIR` is itself half of what fits.
pub(crate) fn with_socket<T>(
    directory: &Path,
    name: &str,
    open: impl FnOnce(PathBuf) -> io::Result<T>,
) -> io::Result<T> {
    let path = directory.join(name);
    if std::os::unix::net::SocketAddr::from_pathname(&path).is_ok() {
        return open(path);
    }
    let (directory, private) =
        (directory.canonicalize()?, nix::unistd::mkdtemp("/tmp/growler-socket-XXXXXX")?);
    let link = private.join("link");
    let opened = std::os::unix::fs::symlink(directory, &link).and_then(|()| open(link.join(name)));
    let _ = std::fs::remove_file(link);
    let _ = std::fs::remove_dir(private);
    opened
}

/// The hard limit is usually infinite. The kernel has one of its own, and some versions reject a soft limit above that.
pub(crate) fn most_open_files(hard_limit: u64) -> u64 {
    // The kernel's default, `OPEN_MAX`, stays if the call fails.
    let (mut most, mut size): (c_int, _) = (10_240, size_of::<c_int>());
    let name = c"kern.maxfilesperproc".as_ptr();
    // SAFETY: the name is a C string, the size is that of the value, and both outlive the call.
    unsafe { libc::sysctlbyname(name, (&raw mut most).cast(), &raw mut size, std::ptr::null_mut(), 0) };
    hard_limit.min(most.unsigned_abs().into())
}

pub(crate) fn disable_huge_pages() {}

/// The footprint, as in Activity Monitor. The resident size would leave out compressed memory.
pub(crate) struct ResidentSize;

impl ResidentSize {
    pub(crate) fn open() -> Self {
        Self
    }

    pub(crate) fn bytes(&self) -> Option<u64> {
        // SAFETY: zeros are a valid `rusage_info_v0`, which is what this flavour writes, and it outlives the call.
        unsafe {
            let mut usage: libc::rusage_info_v0 = std::mem::zeroed();
            let failed = libc::proc_pid_rusage(libc::getpid(), libc::RUSAGE_INFO_V0, (&raw mut usage).cast());
            (failed == 0).then_some(usage.ri_phys_footprint)
        }
    }
}
