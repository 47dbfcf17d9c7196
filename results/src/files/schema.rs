//! The schema version of a run's JSON files (`docs/reference/interface.md#versions`).
//!
//! All files share one version, because they are read together. It is raised only when an older growler would misread a
//! file. Adding a field does not raise it: readers ignore unknown fields, and every added field has a default.
//!
//! A file without a version reads like version 1 with some fields missing.
//!
//! Machines that build the same sources with the same profile agree on `versions.growler-build`.

use serde::{Deserialize, Serialize};

/// The version that this growler writes, and the highest that it reads.
pub const SCHEMA: u64 = 1;

/// The contents of a file, preceded by the schema version.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Versioned<T> {
    /// The version of a run's JSON files. A reader rejects a version that is higher than its own.
    schema: u64,
    #[serde(flatten)]
    content: T,
}

impl<T> Versioned<T> {
    /// Wraps the contents of a file for writing.
    pub fn new(content: T) -> Self {
        Self { schema: SCHEMA, content }
    }
}

/// The part of a file that is parsed first. The oldest files have no version.
#[derive(Deserialize)]
struct Header {
    #[serde(default)]
    schema: u64,
}

/// The file's version, if it is too new to be read.
pub(crate) fn too_new(json: &[u8]) -> Result<Option<u64>, serde_json::Error> {
    let Header { schema } = serde_json::from_slice(json)?;
    Ok((schema > SCHEMA).then_some(schema))
}
