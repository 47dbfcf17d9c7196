//! The errors of a data directory.

use std::io;
use std::path::PathBuf;

/// Why a data directory cannot be opened or used.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    #[error(
        "the data directory is used by another node process; stop that process or choose another directory"
    )]
    InUse,
    #[error("the data directory belongs to node {found}, not to {wanted}; give each node its own directory")]
    OtherNode { found: String, wanted: String },
    #[error(
        "{file} was written by a newer version of the store (format {found}; this version reads up to {known}); upgrade growler, or use an empty directory"
    )]
    Newer { file: PathBuf, found: u32, known: u32 },
    #[error(
        "{file} was written by an older version of the store (format {found}) and was not migrated to format {known}; use that version, or an empty directory"
    )]
    Older { file: PathBuf, found: u32, known: u32 },
    /// Bytes that were once durable have changed or are missing.
    #[error(
        "{file} is damaged at byte {offset}: {what}; a crash cannot cause this: restore the directory, or empty it and let the node catch up from its peers"
    )]
    Damaged { file: PathBuf, offset: u64, what: String },
    #[error("the tables in {file} cannot be used: {what}")]
    Tables { file: PathBuf, what: String },
    /// A purge would forget entries that are nowhere else. This is a defect of the caller.
    #[error("cannot purge group {group} up to entry {through}: the tables have {applied:?}")]
    NotApplied {
        group: u32,
        through: u64,
        /// The last entry that the tables on disk cover.
        applied: Option<u64>,
    },
    #[error("snapshot rejected: {0}; the sender must create a new one")]
    Snapshot(String),
    #[error("cannot {doing} {file}: {source}")]
    Io { doing: &'static str, file: PathBuf, source: io::Error },
}

impl EngineError {
    /// For `map_err`: an I/O error while `doing` something to `file`.
    pub(super) fn io(doing: &'static str, file: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> EngineError {
        let file = file.into();
        move |source| EngineError::Io { doing, file, source }
    }
}

impl From<EngineError> for io::Error {
    fn from(error: EngineError) -> Self {
        match error {
            EngineError::Io { ref source, .. } => io::Error::new(source.kind(), error),
            error => io::Error::other(error),
        }
    }
}
