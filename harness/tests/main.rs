//! The end-to-end tests and the checks of the repository, in one binary. Declare each new test file here.
#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test may panic")]

mod blindness;
mod builds;
mod clues;
mod interruption;
mod library;
mod mistakes;
mod reference;
mod releases;
mod runs;
mod structure;
mod summaries;
mod support;
mod tidy;
mod two_users;
mod words;
