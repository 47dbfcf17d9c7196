//! The `growler` command: consistency and chaos tests for DynamoDB-compatible stores.

use std::process::ExitCode;

/// A history of a million operations takes tens of millions of small allocations. Reading and checking one takes a
/// sixth less time with mimalloc than with the system's allocator. The benchmarks use the same allocator.
#[global_allocator]
static ALLOCATOR: growler::Allocator = growler::Allocator;

/// Runs before mimalloc reads its options, which is before `main`.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
#[used]
#[unsafe(link_section = ".init_array.00100")]
static BEFORE_ALLOCATOR: extern "C" fn() = reserve_nothing_under_an_rlimit;

/// Turns off mimalloc's arenas if an rlimit bounds the address space or the data segment. Mimalloc reserves arenas of
/// 128 MiB or 1 GiB, and one that only just fits under the limit would leave no room for a thread's stack.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
extern "C" fn reserve_nothing_under_an_rlimit() {
    use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
    let is_limited = |resource| getrlimit(resource).is_ok_and(|(soft, _)| soft != RLIM_INFINITY);
    if is_limited(Resource::RLIMIT_AS) || is_limited(Resource::RLIMIT_DATA) {
        // SAFETY: both are C strings, and no other thread exists yet.
        unsafe { nix::libc::setenv(c"MIMALLOC_ARENA_RESERVE".as_ptr(), c"0".as_ptr(), 0) };
    }
}

fn main() -> ExitCode {
    growler::main()
}
