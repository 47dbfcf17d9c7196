//! The run directory: where each file is, and how it is written and read back.

pub(crate) mod baseline_file;
pub(crate) mod contents;
mod details;
pub(crate) mod directory;
pub mod exchanges;
pub(crate) mod leaders;
pub(crate) mod maintenance;
pub(crate) mod node_log;
pub(crate) mod node_records;
pub(crate) mod outside_cpu;
pub(crate) mod phase_kind;
pub(crate) mod recording;
pub mod run;
pub(crate) mod run_file;
pub mod schema;
mod shrink_line;
pub mod test_file;
pub(crate) mod write_permit;
