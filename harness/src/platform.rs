//! What the harness asks of the operating system, where Linux and macOS differ.
//!
//! Available memory and the CPU of other processes are read from `/proc` where they are used, and are unknown without it.

#![allow(unsafe_code)]

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
pub(crate) mod output_tail;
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
