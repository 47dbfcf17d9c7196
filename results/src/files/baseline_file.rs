//! The file of `--baseline`: how it is read, and how it is updated safely while other runs use it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::run::{RunError, io_error, json_text, parse_json, read_json, real, replace_file};
use super::schema::Versioned;
use crate::baseline::{Record, check_patterns};

/// A baseline: the recorded results of one system, including its known failures.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct BaselineFile {
    /// The recorded results, by workload.
    // `audit.json` holds the same under the other name.
    #[serde(alias = "baseline")]
    pub workloads: BTreeMap<String, Record>,
    /// The known findings of `growler app`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub app: Vec<KnownFinding>,
    /// The tests that `growler app` ignores, because they fail without deviations.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub app_set_aside: BTreeSet<String>,
    /// The exit codes of the commands in which the tests of `app_set_aside` failed. Any other exit code is a new failure.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub app_exit_codes: BTreeSet<i32>,
    /// The tests that the findings in `app` prevent from running. If any other test does not run, the verdict is `unknown`. If
    /// this key is absent, that is not checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app_not_run: Option<BTreeSet<String>>,
    /// The revision of growler's list of deviations at the last update with `all`; 1 if absent. With this baseline, `all`
    /// excludes the kinds that later revisions added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app_revision: Option<u32>,
    /// The sections of other commands and later releases, which an update keeps.
    #[serde(flatten)]
    others: BTreeMap<String, Value>,
}

/// A known finding of `growler app`: a kind of deviation that makes the application fail on one shape of request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KnownFinding {
    /// The kind of deviation, as in `growler list deviations`.
    pub kind: String,
    /// The request's operation, such as `PutItem`.
    pub operation: String,
    /// The request's tables. `*` replaces a random name.
    pub tables: Vec<String>,
    /// The request's shape: its index, expressions and attribute names.
    pub shape: String,
    /// The tests that are known to fail. If absent, the failure of any test is accepted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub tests: BTreeSet<String>,
}

impl BaselineFile {
    /// Reads a baseline, or the one in an `audit.json`. None if there is no such file.
    ///
    /// # Errors
    /// Those of [`read_json`]. [`RunError::TooLarge`] also if it names too many cases.
    pub fn read(path: &Path) -> Result<Option<Self>, RunError> {
        let Some(text) = json_text(path)? else { return Ok(None) };
        check_patterns(&parse_json(path, &text)?)
            .map_err(|reason| RunError::TooLarge { path: path.to_owned(), reason })?;

        let mut file: Self = parse_json(path, &text)?;
        file.others.remove("schema");
        Ok(Some(file))
    }

    /// Whether the file is an `audit.json`, which must not be updated.
    #[must_use]
    pub fn is_audit(&self) -> bool {
        self.others.contains_key("promises")
    }

    /// The outermost keys in the file at `path`, from which `self` was read, that this release does not know, such as
    /// `workloads.api.skipped`. Keys that have empty values or begin with `$` are ignored. Empty for an `audit.json` or an
    /// unreadable file.
    #[must_use]
    pub fn unknown_keys(&self, path: &Path) -> Vec<String> {
        let written: Option<Value> = read_json(path).ok().flatten().filter(|_| !self.is_audit());
        let understood = Self { others: BTreeMap::new(), ..self.clone() };

        let [mut present, mut known] = [BTreeSet::new(), BTreeSet::new()];
        collect_keys(&written.unwrap_or_default(), "", &mut present);
        collect_keys(&serde_json::to_value(Versioned::new(&understood)).unwrap_or_default(), "", &mut known);

        let unknown = present.difference(&known).filter(|key| !key.starts_with('$') && !is_retired(key));
        // Report only the outermost unknown key, not the keys nested in it.
        let outermost =
            unknown.filter(|key| key.rsplit_once('.').is_none_or(|(parent, _)| known.contains(parent)));
        outermost.cloned().collect()
    }

    /// Applies `change` to the file's current contents, and creates the file if necessary. A lock serializes concurrent updates,
    /// and readers see either the old or the new file.
    ///
    /// # Errors
    /// If it cannot be read or written. It is then unchanged.
    pub fn update(path: &Path, change: impl FnOnce(&mut Self)) -> Result<(), RunError> {
        let path = real(path);
        let _lock = lock_directory(&path)?;

        let before = Self::read(&path)?;
        let mut after = before.clone().unwrap_or_default();
        change(&mut after);
        if before.as_ref() == Some(&after) {
            return Ok(());
        }

        let json = serde_json::to_string_pretty(&Versioned::new(&after)).map_err(io::Error::from);
        let mut text = json.map_err(io_error("write", &path))? + "\n";
        // Keep CRLF line endings, or every line would appear in the user's diff.
        if fs::read_to_string(&path).is_ok_and(|old| old.contains("\r\n")) {
            text = text.replace('\n', "\r\n");
        }
        replace_file(&path, text.as_bytes())
    }
}

/// Whether a stored file may have this key, which has no effect.
fn is_retired(key: &str) -> bool {
    key.starts_with("workloads.") && key.ends_with(".planner")
}

/// Adds the dotted path of each key in `value` to `keys`, after the prefix `parent` and without array indexes. Keys with empty
/// values are skipped, as they are when a file is written.
fn collect_keys(value: &Value, parent: &str, keys: &mut BTreeSet<String>) {
    for element in value.as_array().into_iter().flatten() {
        collect_keys(element, parent, keys);
    }
    for (name, inner) in value.as_object().into_iter().flatten().filter(|(_, inner)| !is_empty(inner)) {
        let key = if parent.is_empty() { name.clone() } else { format!("{parent}.{name}") };
        collect_keys(inner, &key, keys);
        keys.insert(key);
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Array(elements) => elements.is_empty(),
        Value::Object(members) => members.values().all(is_empty),
        _ => false,
    }
}

/// Waits for an exclusive lock on the directory that contains `file`, and holds it until the result is dropped. The file itself
/// cannot be locked because it is replaced, and a lock file would litter the user's repository.
fn lock_directory(file: &Path) -> Result<File, RunError> {
    let path = real(file.parent().unwrap_or(file));
    let locked = File::open(&path).and_then(|directory| -> io::Result<File> {
        directory.lock()?;
        Ok(directory)
    });
    locked.map_err(io_error("lock", &path))
}
