//! Recognises a file that was given to the wrong command or option, and names the right one.
//!
//! A *suite* file lists tests with their options, and a *cluster* file describes the nodes of a system under test.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use growler_results::files::directory::ResultDirectory;
use growler_results::files::test_file::command_line;
use toml::de::{DeTable, DeValue};

/// A larger file is not read for a hint.
const BYTES_MAX: u64 = 1 << 20;

/// A kind of TOML file that users write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileKind {
    Suite,
    Cluster,
}

impl FileKind {
    /// Recognizes a file's kind by its required section: `[[test]]` for a suite, and `[nodes]` for a cluster.
    pub(crate) fn of_text(text: &str) -> Option<Self> {
        let table = DeTable::parse(text).ok()?.into_inner();
        let has_tests = table.get("test").is_some_and(|tests| matches!(tests.get_ref(), DeValue::Array(_)));
        let has_nodes = table.get("nodes").is_some_and(|nodes| matches!(nodes.get_ref(), DeValue::Table(_)));
        match (has_tests, has_nodes) {
            (true, false) => Some(Self::Suite),
            (false, true) => Some(Self::Cluster),
            _ => None,
        }
    }

    pub(crate) fn of_file(path: &Path) -> Option<Self> {
        // Reading a pipe could block.
        path.metadata().ok().filter(|file| file.is_file() && file.len() <= BYTES_MAX)?;
        Self::of_text(&std::fs::read_to_string(path).ok()?)
    }

    /// A sentence that says that the file `name` is of this kind, and gives the command that takes it.
    pub(crate) fn advice(self, name: &str) -> String {
        let (kind, verb, command): (_, _, &[&str]) = match self {
            Self::Suite => ("suite", "run", &["suite", name]),
            Self::Cluster => ("cluster", "test", &["test", "--cluster", name]),
        };
        let arguments: Vec<String> = command.iter().map(ToString::to_string).collect();
        format!("{name} is a {kind} file: {verb} it with `{}`", command_line(&arguments))
    }
}

/// The error to report for a `path` that could not be read as a history: advice if it is a suite file, a cluster file or another
/// file of a result directory, and otherwise `error` itself.
pub(crate) fn with_advice_on_history(path: &Path, error: impl Into<anyhow::Error>) -> anyhow::Error {
    let name = path.display().to_string();
    if let Some(kind) = FileKind::of_file(path) {
        return anyhow!(kind.advice(&name));
    }
    match result_directory(path) {
        Some(directory) => anyhow!("{name} is not a history: pass its directory, {}", directory.display()),
        None => error.into(),
    }
}

/// The `error` of a cluster file or a plan that could not be read, with advice if its name is that of a history.
pub(crate) fn with_advice_if_history(path: &Path, error: anyhow::Error) -> anyhow::Error {
    let is_history = path.extension().is_some_and(|end| end == "jsonl" || end == "edn" || end == "zst");
    if !(is_history && path.is_file()) {
        return error;
    }
    let command = command_line(&["check".to_owned(), path.display().to_string()]);
    anyhow!("{error:#}; if it is a history, check it with `{command}`")
}

/// If `path` is a file of a run or suite other than its history, returns that run's or suite's directory.
fn result_directory(path: &Path) -> Option<PathBuf> {
    let is_history = path.file_name()?.to_string_lossy().starts_with("history.jsonl");
    // A history of another tool may itself be called test.json, so the name is not enough.
    let is_other_result = path.is_file() && !is_history && ResultDirectory::owns(path);
    ResultDirectory::named(path).filter(|_| is_other_result).map(|directory| directory.path)
}
