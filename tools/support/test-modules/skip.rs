//! Reports a test that cannot run on this machine. Test binaries include this file with `#[path]`.
//!
//! Stable libtest cannot ignore a test at run time, and counts a skipped one as passed. So each skip prints a line, and the
//! total follows libtest's summary. Both bypass libtest's capture of output.
#![allow(dead_code, reason = "each test binary uses its own part")]

use std::fmt::Display;
use std::io::{Write, stderr};
use std::sync::atomic::{AtomicUsize, Ordering};

/// The prerequisites that the machine lacks, separated by spaces. If it is set, a skip for any other fails the test.
/// `.ci/run` sets it from `.ci/missing`.
const MISSING: &str = "GROWLER_TEST_MISSING";

static SKIPPED: AtomicUsize = AtomicUsize::new(0);

/// Reports that the calling test is skipped. `prerequisite` is the name of a probe in `.ci/missing`.
pub(crate) fn skip(prerequisite: &str, reason: impl Display) {
    skip_named(std::thread::current().name().unwrap_or_default(), prerequisite, reason);
}

/// Like [`skip`], for a test that does not run on a thread of its name.
pub(crate) fn skip_named(test: &str, prerequisite: &str, reason: impl Display) {
    let may_skip = std::env::var(MISSING)
        .map_or(true, |missing| missing.split_whitespace().any(|name| name == prerequisite));
    assert!(may_skip, "{test} may not be skipped, because {MISSING} does not list {prerequisite}: {reason}");
    print(&format!("SKIPPED {test}: needs {prerequisite} ({reason})\n"));
    if SKIPPED.fetch_add(1, Ordering::Relaxed) == 0 {
        atexit(print_total);
    }
}

extern "C" fn print_total() {
    print(&format!(
        "SKIPPED in total: {} (libtest counts them as passed)\n\n",
        SKIPPED.load(Ordering::Relaxed)
    ));
}

/// One write, so that the output of other tests does not split the line.
fn print(line: &str) {
    let _ = stderr().write_all(line.as_bytes());
}

// SAFETY: this is C's signature, and any function without arguments is a valid handler.
#[allow(unsafe_code)]
unsafe extern "C" {
    safe fn atexit(handler: extern "C" fn()) -> std::ffi::c_int;
}
