//! The error that ended a bundled node, which the node writes to a file for the growler that started it.

use std::path::{Path, PathBuf};

use growler_store::member::{MemberError, NotAdmitted};
use growler_store::node::NodeError;
use serde::{Deserialize, Serialize};

use crate::error::CommandError;

/// The contents of `store node --error-file`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FatalError {
    pub(super) message: String,
    /// Whether it timed out waiting for its cluster to admit it. Another attempt may then succeed.
    pub(super) not_admitted: bool,
}

impl FatalError {
    /// The error file of the node whose log is `log`.
    pub(super) fn file_beside(log: &Path) -> PathBuf {
        log.with_file_name("error.json")
    }

    pub(crate) fn of(error: &CommandError) -> Self {
        let not_admitted = match error {
            CommandError::Environment(error) => matches!(
                error.downcast_ref(),
                Some(NodeError::Member(MemberError::Io(cause))) if NotAdmitted::caused(cause)
            ),
            CommandError::Usage(_) | CommandError::Internal(_) => false,
        };
        Self { message: error.describe(), not_admitted }
    }

    pub(crate) fn write(&self, path: &Path) -> std::io::Result<()> {
        std::fs::write(path, serde_json::to_vec(self)?)
    }

    /// Reads and removes the file, so that the next start does not inherit the error. `None` if it is missing or malformed.
    pub(super) fn take(path: &Path) -> Option<Self> {
        let json = std::fs::read(path).ok()?;
        let _ = std::fs::remove_file(path);
        serde_json::from_slice(&json).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn the_type_of_the_error_decides_and_not_its_text() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let refusal = NotAdmitted::error("no peer is given".to_owned());
        let lookalike = io::Error::other(refusal.to_string());
        for (cause, expected) in [(refusal, true), (lookalike, false)] {
            let error = CommandError::Environment(NodeError::Member(cause.into()).into());
            FatalError::of(&error).write(file.path()).unwrap();
            let read = FatalError::take(file.path()).unwrap();
            assert!(read.message.contains("cannot join the cluster: no peer is given"), "{read:?}");
            assert_eq!(read.not_admitted, expected);
            assert!(FatalError::take(file.path()).is_none());
        }
    }
}
