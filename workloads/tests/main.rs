//! The integration tests of the workloads and the client, in one binary. Declare each new test file here.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod clients;
mod convergence;
#[path = "../../tools/support/test-modules/oracle_scale.rs"]
mod oracle_scale;
#[path = "../../tools/support/test-modules/ports.rs"]
mod ports;
