//! The integration tests of the faults, in one binary. Declare each new test file here.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod conformance;
mod disk_faults;
mod disks;
mod fake;
mod leader_pauses;
mod nemesis;
mod partition_evidence;
mod plans;
#[path = "../../tools/support/test-modules/ports.rs"]
mod ports;
mod processes;
mod proxy_network;
#[path = "../../tools/support/test-modules/skip.rs"]
mod skip;
mod skip_reports;
mod targets;
