//! The files of runs, suites, audits and other tools: where each is, and how it is written and read back.

pub mod app;
pub mod audit;
pub mod baseline_file;
pub(crate) mod companion_folder;
mod compression;
pub(crate) mod contents;
mod details;
pub mod directory;
pub mod exchanges;
pub mod formats;
pub mod former_names;
pub(crate) mod leaders;
pub mod locate;
pub(crate) mod maintenance;
pub mod node_log;
pub mod node_records;
pub(crate) mod outside_cpu;
pub mod phase_kind;
pub mod recording;
pub mod run;
pub(crate) mod run_file;
pub mod schema;
mod shrink_line;
pub mod stored;
pub mod suite;
pub mod test_file;
pub mod write_permit;
