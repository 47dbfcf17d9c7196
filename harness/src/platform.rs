//! What the harness asks of the operating system, where Linux and macOS differ.
//!
//! Available memory and the CPU of other processes are read from `/proc` where they are used, and are unknown without it.
//!
//! - Nodes die with growler: on Linux, the parent-death signal, and a pipe that signals their group; on macOS, a shell
//!   that waits on a pipe, and kills their group.
//! - The runs of a suite die with it: on Linux, the parent-death signal; on macOS, none: they run to their end.
//! - A node's descendants: on Linux, `/proc`; on macOS, libproc.
//! - An application's detached processes: on Linux, `/proc/PID/environ`; on macOS, `ps -E`.
//! - A socket in a directory with a long path: on Linux, `/proc/self/fd`; on macOS, a temporary link in `/tmp`.
//! - Memory for `--memory-limit`: on Linux, the resident size; on macOS, the footprint.
//!
//! Outside the `platform` modules, `cfg(target_os)` only selects modules, and the allocator's start-up hook in `main.rs`.

#![allow(unsafe_code)]

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
pub(crate) mod output_tail;
pub(crate) mod standby;
pub(crate) mod supervisor;

use nix::libc;

#[cfg(target_os = "linux")]
pub(crate) use self::linux::*;
#[cfg(target_os = "macos")]
pub(crate) use self::macos::*;

/// Whether this process was started with SIGHUP ignored.
pub(crate) fn is_hangup_ignored() -> bool {
    // SAFETY: zeros are a valid `sigaction`, and it outlives the call. Without a new action, the call changes nothing.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGHUP, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}
