//! Real namespaces, sockets and processes. Each case runs in a process of its own; as root, also as an ordinary user.

#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr, reason = "tests, and their runner")]

#[cfg(target_os = "linux")]
mod links;
#[cfg(target_os = "linux")]
mod processes;
#[cfg(target_os = "linux")]
mod rig;
#[cfg(target_os = "linux")]
mod runner;
#[cfg(target_os = "linux")]
#[path = "../../../tools/support/test-modules/skip.rs"]
mod skip;

fn main() {
    #[cfg(target_os = "linux")]
    runner::main();
}
