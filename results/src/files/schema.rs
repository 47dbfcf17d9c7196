//! The version of a run's JSON files (`docs/contract.md#versions`).
//!
//! One number for all of them, since a run's files are read together. It is raised when a growler from before would
//! misread a file, and only then: a field that is added needs no new one, because readers pass over what they do not
//! know, and every field that came later has a default for the files from before it.

use serde::{Deserialize, Serialize};

/// What this growler writes, and the greatest that it reads.
pub const SCHEMA: u64 = 1;

/// What a file holds, with the version before it.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Versioned<T> {
    /// The version of a run's JSON files. A reader refuses a greater one than it knows.
    schema: u64,
    #[serde(flatten)]
    content: T,
}

impl<T> Versioned<T> {
    /// The content of a file that is about to be written.
    pub fn new(content: T) -> Self {
        Self { schema: SCHEMA, content }
    }
}

/// What is looked at before anything else of a file is. Files from before there was a version have none.
#[derive(Deserialize)]
struct Head {
    #[serde(default)]
    schema: u64,
}

/// The version of a file that is too new to be read; none where it can be.
pub(crate) fn too_new(json: &[u8]) -> Result<Option<u64>, serde_json::Error> {
    let Head { schema } = serde_json::from_slice(json)?;
    Ok((schema > SCHEMA).then_some(schema))
}
