//! What an audit knows about DynamoDB: its guarantees, the workload that tests each, and which anomaly breaks which.
//!
//! Workloads share API calls, so one defect shows in many of them. [`classification`] finds the [`Cause`] that a finding
//! suggests by itself, and [`attribution`] weighs the findings of all runs together. [`request_defect`] decides which of
//! them a defect that shows with one client explains.

mod attribution;
mod cause;
mod classification;
mod guarantee;
mod request_defect;

pub use attribution::{Attribution, attribute};
pub use cause::Cause;
pub use classification::Evidence;
pub use guarantee::Guarantee;
