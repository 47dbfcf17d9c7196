//! What is computed from a recorded run: performance, availability, objectives and the context of a finding.

pub(crate) mod activity;
pub mod availability;
pub(crate) mod bare_history;
pub(crate) mod common_traits;
pub(crate) mod element_reads;
mod expected_rejections;
pub mod finding_context;
pub(crate) mod incidents;
mod limit;
pub(crate) mod meaning;
pub mod objective;
pub mod performance;
pub(crate) mod time_to_converge;
