//! The result of an audit: `audit.json`, and the same as an HTML report and as text.

mod file;
mod report;

pub use file::{Answer, Asked, Audit, AuditFile, CauseGroup, FindingCount};
