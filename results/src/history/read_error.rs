//! The error of all readers of histories.

use std::path::PathBuf;

/// Why a history cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{}: {reason}", file.display(), line.map(|n| format!(":{n}")).unwrap_or_default())]
pub struct ReadError {
    /// The file.
    pub file: PathBuf,
    /// The line, from 1. `None` if no single line is at fault.
    pub line: Option<u64>,
    /// What is wrong, and what to do.
    pub reason: String,
}
