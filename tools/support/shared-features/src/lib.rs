//! Lets `cargo run` and `cargo test` share their dependencies.
//!
//! Cargo enables the features of dev-dependencies only for tests, and a crate with other features is compiled again, with all
//! its dependants. This default member enables them for every command. Nothing depends on it, so `cargo install` and
//! `--package growler` build without them. `harness/tests/builds.rs` names any feature that is missing here.
