//! The store's integration tests, in one binary. Declare each new test file here.
#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test may panic")]

mod api;
mod clusters;
mod engine;
mod quorum;
mod transactions_model;
