//! The client and the workloads against a server that is made up.
//!
//! They are one program, since each program of tests takes its time to be linked, and then waits for its slowest test alone.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod aws_settings;
mod connections;
mod eventual_workloads;
mod global_tables;
mod mishaps;
mod outcomes;
mod probes;
mod restores;
mod shapes;
mod support;
mod waiting;
mod workloads;
