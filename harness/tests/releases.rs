//! Compatibility with every release: its command line still works, and what it stored still opens.
//!
//! `tools/release/fixtures.py` records the fixtures with a release's own binary. Never edit them to make a test pass.

mod application;
mod archive;
mod baselines;
mod data;
mod faults;
mod interface;
mod migration;
mod node;
mod runs;
mod sentences;
mod user_files;
