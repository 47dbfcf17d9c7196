//! What a user does with growler, from the command line to the files that are left.
//!
//! They are one program, since each program of tests takes its time to be linked, and then waits for its slowest test alone.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod action;
mod audit;
mod bad_input;
mod bursts;
mod cases;
mod clean;
mod clusters;
mod compare;
mod completions;
mod credentials;
mod disk_faults;
mod endpoints;
mod existing_table;
mod external_clients;
mod fail_fast;
mod faults;
mod findings;
mod foresight;
mod formats;
mod guarantees;
mod hostile;
mod hostile_files;
mod listing;
mod main_job;
mod membership;
mod memory_limit;
mod mutated_responses;
mod namespaces;
mod node_logs;
mod objectives;
mod observations;
mod quorum_store;
mod recheck;
mod recipes;
mod recorder;
mod regions;
mod repro;
mod resharding;
mod schemas;
mod services;
mod shards;
mod shortages;
mod shrink;
mod spending;
mod store;
mod suite;
#[path = "../support/mod.rs"]
mod support;
mod surge;
mod systems;
mod waiting;
mod watch;
mod watch_alarms;
