//! The places in a program's use of its disk at which it can be crashed.

use std::fmt;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

/// Stands for the numbers and random parts of a path.
pub const ANY: &str = "*";

static MASK: OnceLock<fn(&str) -> String> = OnceLock::new();

/// Sets the function that removes secrets from the nodes' paths. It must come first, since a secret with `*` in place of its
/// digits would no longer be recognised.
pub fn mask_paths_with(mask: fn(&str) -> String) {
    MASK.get_or_init(|| mask);
}

/// The path without its secrets.
pub fn masked(path: &str) -> String {
    MASK.get().map_or_else(|| path.to_owned(), |mask| mask(path))
}

/// A kind of call that changes a disk. Those that usually commit something come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DiskCall {
    /// Its path is the new name.
    Rename,
    /// Of a file or a directory.
    Sync,
    /// Of a file or a directory.
    Unlink,
    /// Any change of size, also by `fallocate`.
    Truncate,
    /// Of a file, a directory or a link.
    Create,
    /// Not through `mmap`.
    Write,
}

/// A kind of call on similar paths.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Site {
    /// The kind of call.
    pub call: DiskCall,
    /// Relative to the node's data directory, with `*` for numbers and random parts.
    pub path: String,
}

/// Whether the call at a site takes effect before the crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    Before,
    /// Of a write that crosses a sector. A power loss leaves only its first sectors.
    Within,
    After,
}

/// Where a crash strikes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashPoint {
    pub moment: Moment,
    pub call: DiskCall,
    pub path: String,
}

impl Site {
    /// The site of a call on this path, which may have been generalised already.
    #[must_use]
    pub fn new(call: DiskCall, path: &str) -> Self {
        let path = masked(path);
        let names = path.split('/').filter(|name| !matches!(*name, "" | "."));
        let names: Vec<_> = names.map(generalise).collect();
        let path = if names.is_empty() { ".".to_owned() } else { names.join("/") };
        Self { call, path }
    }

    /// The same with `*` for its extension, if that may be a word or not: `db`, or six random letters from `mkstemp`.
    pub fn with_any_extension(&self) -> Option<Self> {
        let (stem, extension) =
            self.path.rsplit_once('.').filter(|(_, extension)| !extension.contains('/'))?;
        let is_doubtful = is_hexadecimal(extension) || extension.len() >= 6 || extension.contains(ANY);
        is_doubtful.then(|| Self { call: self.call, path: format!("{stem}.{ANY}") })
    }

    /// The point of its next crash, after so many. The moments alternate.
    pub fn point(&self, strikes: u32) -> CrashPoint {
        // Before a create, nothing has happened yet.
        let is_after = (self.call == DiskCall::Create) == strikes.is_multiple_of(2);
        let moment = if is_after { Moment::After } else { Moment::Before };
        CrashPoint { moment, call: self.call, path: self.path.clone() }
    }
}

impl CrashPoint {
    /// Whether a power loss at this point would undo the call.
    pub fn follows_unsynced_call(&self) -> bool {
        self.moment == Moment::After && self.call != DiskCall::Sync
    }

    pub fn site(&self) -> Site {
        Site::new(self.call, &self.path)
    }
}

/// Its name in a plan.
impl fmt::Display for DiskCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Its name in a plan.
impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// `sync wal/*.log`.
impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.call, self.path)
    }
}

/// A file's name without what differs between its kind of files, or between runs.
fn generalise(name: &str) -> String {
    let mut general = String::new();
    let mut rest = name;
    while !rest.is_empty() {
        let token_end = rest.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(rest.len());
        let (token, tail) = rest.split_at(token_end);
        let separator_end = tail.find(|c: char| c.is_ascii_alphanumeric()).unwrap_or(tail.len());
        let (separator, tail) = tail.split_at(separator_end);

        general += &generalise_token(token);
        general += separator;
        rest = tail;
    }

    // One mark stands for a whole UUID or date.
    while let Some(run) = ["**", "*-*", "*_*"].into_iter().find(|run| general.contains(run)) {
        general = general.replace(run, ANY);
    }
    general
}

fn generalise_token(token: &str) -> String {
    let stem = token.trim_end_matches(|c: char| c.is_ascii_digit());
    let is_numbered = stem.len() < token.len();
    match (is_numbered, is_word(stem)) {
        (false, true) => token.to_owned(),
        (true, true) if stem.len() >= 3 && !is_hexadecimal(stem) => format!("{stem}{ANY}"),
        _ => ANY.to_owned(),
    }
}

/// Whether a person may have chosen it: `wal`, `LOCK`, `currentEpoch`.
fn is_word(token: &str) -> bool {
    if token.contains(|c: char| c.is_ascii_digit()) || (token.len() >= 4 && is_hexadecimal(token)) {
        return false;
    }
    let is_upper_case = token.chars().all(|c| c.is_ascii_uppercase());
    let mut after_capitals = token.split(|c: char| c.is_ascii_uppercase()).skip(1);
    is_upper_case || after_capitals.all(|letters| letters.len() >= 2)
}

fn is_hexadecimal(token: &str) -> bool {
    token.chars().all(|c| c.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_has_no_numbers_or_random_parts() {
        for (path, general) in [
            ("", "."),
            ("./member//snap/db", "member/snap/db"),
            ("member/wal/0000000000000000-000000000000abcd.wal", "member/wal/*.wal"),
            ("db.tmp.1234567", "db.tmp.*"),
            ("version-2/log.10000000a", "version-*/log.*"),
            ("version-2/currentEpoch.tmp", "version-*/currentEpoch.tmp"),
            ("MANIFEST-000005", "MANIFEST-*"),
            ("base/16384/2619_fsm", "base/*/*_fsm"),
            ("segment12", "segment*"),
            ("abc123", "*"),
            (".tmpXkQzPw", ".*"),
            ("123e4567-e89b-dead-a456-426614174000.sst", "*.sst"),
            ("données-7", "données-*"),
        ] {
            let site = Site::new(DiskCall::Write, path);
            assert_eq!(site.path, general, "{path}");
            assert_eq!(Site::new(DiskCall::Write, general), site, "a recorded site must match itself");
        }
    }
}
