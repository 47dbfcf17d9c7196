//! Set-up and tear-down of a workload: errors, retries, and detection of the optional features of a server.

pub mod error;
pub(crate) mod features;
pub(crate) mod retry;
