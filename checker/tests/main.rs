//! The checker's integration tests, in one binary. Declare each new test file here.
#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test may panic")]

mod api;
mod bank;
mod banks;
mod blindness;
mod causes;
mod copies;
mod durability;
mod dynamodb;
mod endings;
mod eventual;
mod evidence;
mod faults;
mod grants;
mod growing;
mod isolation;
mod items;
mod log;
mod models;
mod mutations;
mod naming_share;
mod objects;
mod oracle;
#[path = "../../tools/support/test-modules/oracle_scale.rs"]
mod oracle_scale;
mod provenance;
mod queue_faults;
mod scale;
mod sequential;
mod simulated;
#[path = "../../bench/src/simulation_replicas.rs"]
#[allow(dead_code, unreachable_pub, reason = "the simulation is a module of another crate")]
mod simulation;
mod support;
mod transfers;
mod unordered_queue;
mod verifier;
mod weak;
