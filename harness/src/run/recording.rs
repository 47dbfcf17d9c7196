//! What a run records beside its operations: its description, exchanges, leaders, logs and annotations.

pub(crate) mod description;
pub(crate) mod exchanges;
pub(crate) mod leaders;
pub(crate) mod line_file;
pub(crate) mod live_logs;
mod log_copy;
pub(crate) mod log_times;
pub(crate) mod marks;
pub(crate) mod node_log;
pub(crate) mod outside_cpu;
pub(crate) mod stalls;
pub(crate) mod stops;
