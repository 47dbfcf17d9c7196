//! What is computed from a recorded run: performance, availability, objectives and the context of a finding.

pub(crate) mod activity;
pub mod availability;
mod failed_heal;
pub(crate) mod finding_context;
mod limit;
pub mod objective;
pub mod performance;
