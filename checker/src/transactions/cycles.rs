//! The isolation check's search for dependency cycles, its real-time edges, and the exclusion of cycles already reported.

pub(crate) mod exclusion;
pub(crate) mod real_time;
pub(crate) mod search;
