//! Where and why an application's command failed.

use serde::{Deserialize, Serialize};

/// A failed test, or a failure of the command that names no test.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppFailure {
    /// The test's name. Null if neither the JUnit file nor the output has one.
    pub test: Option<String>,
    /// The first lines of the error message.
    pub message: Vec<String>,
    /// Stack frames such as `shop.py:12 in register`, innermost first. Those of libraries appear only if there are no others.
    pub frames: Vec<String>,
}

impl AppFailure {
    /// Every string of the failure, so that the caller can redact secrets in it.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.test.iter_mut().chain(&mut self.message).chain(&mut self.frames)
    }
}
