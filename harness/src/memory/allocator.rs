//! The program's allocator: mimalloc, and what happens when the kernel refuses it memory.
//!
//! Rust aborts the process then, and stable Rust has no hook for it. So while a thread watches, any other thread that is
//! refused stops for good, and the watcher reports it.
//!
//! At growler's own limit, those threads are throttled to a megabyte a second instead. That leaves the watcher the memory for
//! its verdict, and still lets a thread release a lock that the watcher needs, such as that of standard error.
#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use mimalloc::MiMalloc;

/// A throttled thread waits a millisecond for so many bytes.
const BYTES_PER_MILLISECOND: usize = 1_000;

static IS_THROTTLED: AtomicBool = AtomicBool::new(false);
static IS_WATCHED: AtomicBool = AtomicBool::new(false);
static WAS_REFUSED: AtomicBool = AtomicBool::new(false);

thread_local! {
    static IS_WATCHER: Cell<bool> = const { Cell::new(false) };
    /// What this thread has allocated under throttling, and not yet waited for.
    static OWED_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// The global allocator of the `growler` binary.
#[derive(Debug)]
pub struct Allocator;

// SAFETY: each method passes its arguments to mimalloc, and returns what that returned or never. None unwinds.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        admit(layout.size());
        // SAFETY: the caller keeps the same contract.
        granted(unsafe { MiMalloc.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        admit(layout.size());
        // SAFETY: the caller keeps the same contract.
        granted(unsafe { MiMalloc.alloc_zeroed(layout) })
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        admit(size);
        // SAFETY: the caller keeps the same contract, and every block is mimalloc's.
        granted(unsafe { MiMalloc.realloc(block, layout, size) })
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the same contract, and every block is mimalloc's.
        unsafe { MiMalloc.dealloc(block, layout) }
    }
}

#[inline]
fn admit(bytes: usize) {
    if IS_THROTTLED.load(Ordering::Relaxed) {
        wait_for(bytes);
    }
}

#[cold]
fn wait_for(bytes: usize) {
    if IS_WATCHER.get() {
        return;
    }

    let mut owed = OWED_BYTES.get() + bytes;
    while owed >= BYTES_PER_MILLISECOND && IS_THROTTLED.load(Ordering::Relaxed) {
        std::thread::sleep(Duration::from_millis(1));
        owed -= BYTES_PER_MILLISECOND;
    }
    OWED_BYTES.set(owed % BYTES_PER_MILLISECOND);
}

/// Throttles all threads but the watchers.
pub(super) fn throttle() {
    IS_THROTTLED.store(true, Ordering::Relaxed);
}

pub(crate) fn end_throttling() {
    IS_THROTTLED.store(false, Ordering::Relaxed);
}

#[inline]
fn granted(block: *mut u8) -> *mut u8 {
    if block.is_null() {
        refused();
    }
    block
}

#[cold]
fn refused() {
    if IS_WATCHED.load(Ordering::Relaxed) && !IS_WATCHER.get() {
        WAS_REFUSED.store(true, Ordering::Relaxed);
        loop {
            std::thread::sleep(Duration::from_secs(3_600));
        }
    }
}

/// Returns freed memory to the kernel now. The allocator would keep it for a second, and does not always reuse it meanwhile.
pub(super) fn return_freed_memory() {
    unsafe extern "C" {
        fn mi_collect(force: bool);
    }

    // SAFETY: this is mimalloc's signature, and any thread may call it at any time.
    unsafe { mi_collect(true) }
}

/// Turns huge pages off if this input is small. They speed up the check of a long history, but add 20 MB to a short one.
pub(crate) fn suit_pages_to(input: &Path) {
    const SMALL: u64 = 2 << 20;
    if input.metadata().is_ok_and(|found| found.is_file() && found.len() < SMALL) {
        crate::platform::disable_huge_pages();
    }
}

/// From now on the calling thread must poll [`was_refused`] whenever it waits for another.
pub(super) fn watch() {
    // The C library would otherwise reserve 64 MiB of address space for each thread, which counts towards `ulimit -v`.
    #[cfg(target_env = "gnu")]
    // SAFETY: it only sets a number, under the library's own lock.
    unsafe {
        nix::libc::mallopt(nix::libc::M_ARENA_MAX, 1);
    }
    IS_WATCHER.set(true);
    IS_WATCHED.store(true, Ordering::Relaxed);
}

/// For the threads of a runtime, which drive the watcher's timer.
pub(crate) fn never_stop_this_thread() {
    IS_WATCHER.set(true);
}

/// Whether a thread has stopped because it got no memory.
pub(super) fn was_refused() -> bool {
    WAS_REFUSED.load(Ordering::Relaxed)
}
