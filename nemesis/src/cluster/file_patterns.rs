//! Patterns for the files that `corrupt` may damage.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use serde::Deserialize;

/// Patterns for paths relative to a data directory, in which `*` matches any text, `/` included. The default matches every file.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub struct FilePatterns(Vec<String>);

impl Default for FilePatterns {
    fn default() -> Self {
        Self(vec!["*".to_owned()])
    }
}

impl TryFrom<Vec<String>> for FilePatterns {
    type Error = String;

    fn try_from(patterns: Vec<String>) -> Result<Self, String> {
        if patterns.is_empty() {
            return Err("expected at least one pattern, such as \"wal/*\"".to_owned());
        }
        for pattern in &patterns {
            if pattern.split('/').any(|name| matches!(name, "" | "." | "..")) || pattern.contains("{{") {
                return Err(format!(
                    "{pattern:?} matches no file: use a path relative to the data directory, such as \"wal/*\""
                ));
            }
            if pattern.contains(['?', '[', '{']) {
                return Err(format!("{pattern:?}: the only wildcard is `*`"));
            }
        }
        Ok(Self(patterns))
    }
}

impl FilePatterns {
    /// Whether any pattern matches.
    #[must_use]
    pub fn matches(&self, path: &Path) -> bool {
        self.0.iter().any(|pattern| matches(pattern, path.as_os_str().as_bytes()))
    }
}

fn matches(pattern: &str, path: &[u8]) -> bool {
    let mut parts = pattern.split('*').map(str::as_bytes);
    let Some(rest) = parts.next().and_then(|first| path.strip_prefix(first)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    let Some(rest) = rest.strip_suffix(last) else { return false };
    // The earliest occurrence of a part leaves the most room for the others.
    let skip_part = |from: usize, part: &[u8]| {
        rest[from..].windows(part.len()).position(|window| window == part).map(|at| from + at + part.len())
    };
    parts.filter(|part| !part.is_empty()).try_fold(0, skip_part).is_some()
}
