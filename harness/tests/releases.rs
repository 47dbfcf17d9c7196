//! What every release stored still opens.
//!
//! `tools/release/fixtures.py` records the fixtures with a release's own binary. Never edit them to make a test pass.

mod application;
mod archive;
mod baselines;
mod data;
mod faults;
mod migration;
mod node;
mod runs;
mod sentences;
mod version;
