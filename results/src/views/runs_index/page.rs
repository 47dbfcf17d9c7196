//! The `index.html` of `growler runs`: one self-contained, sortable table of runs, with a relative link to each report.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use minijinja::value::Serde;
use minijinja::{Value, context};

use super::entry::{Entry, Status};
use super::table::{COLUMNS, Column};
use crate::files::contents::ReportError;
use crate::files::directory::{RUNS_INDEX, is_runs_index};
use crate::files::run::{RunError, replace_file};
use crate::text::escape::relative_url;
use crate::text::words::displayed;
use crate::verdict::Verdict;
use crate::views::report::{STYLE, render_template};

const TEMPLATE: &str = include_str!("index.html");

/// The most characters in a cell or a note.
const TEXT_CHARS_MAX: usize = 1_000;

/// Why the index page was not written.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// The page was skipped, because `index.html` is some other file or the directory is read-only.
    #[error("{} was not written: {reason}", path.display())]
    Skipped {
        /// The page.
        path: PathBuf,
        /// Why not.
        reason: &'static str,
    },
    /// The file system failed, for example because the disk is full.
    #[error("cannot write {}", path.display())]
    Io {
        /// The page.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// Rendering failed.
    #[error(transparent)]
    Failed(#[from] ReportError),
}

/// Writes `index.html` in `directory` and returns its path. `None` if there are no entries and no earlier index to
/// update. Fails with `PageError::Skipped` if `directory` is itself a run or a suite, is not writable, or has an
/// `index.html` that is not such an index.
pub(super) fn write(
    directory: &Path,
    entries: &[Entry],
    notes: &[String],
) -> Result<Option<PathBuf>, PageError> {
    let path = directory.join("index.html");
    let skipped = |reason| Err(PageError::Skipped { path: path.clone(), reason });
    if entries.iter().any(|entry| entry.relative.as_os_str().is_empty()) {
        return skipped("the directory is itself a run or a suite, whose report has that name");
    }
    match path.symlink_metadata() {
        Ok(found) if found.is_file() && is_runs_index(&path) => {}
        _ if entries.is_empty() => return Ok(None),
        Ok(_) => return skipped("it exists and is not an index of runs"),
        Err(_) => {}
    }
    match replace_file(&path, render(entries, notes)?.as_bytes()) {
        Ok(()) => Ok(Some(path)),
        Err(RunError::Io { source, .. })
            if matches!(source.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) =>
        {
            skipped("the directory is not writable")
        }
        Err(RunError::Io { path, source, .. }) => Err(PageError::Io { path, source }),
        Err(error) => Err(ReportError::from(error).into()),
    }
}

fn shown(text: &str) -> String {
    displayed(text, TEXT_CHARS_MAX)
}

fn row(entry: &Entry) -> Value {
    // A cell is sorted by its `key`, or else by its text.
    let cell = |column: &Column| {
        context! { text => shown(&(column.text)(entry)), key => column.number.and_then(|number| number(entry)) }
    };
    // Damaged files must not look like a clean pass.
    let verdict =
        entry.verdict.filter(|&verdict| entry.status == Status::Finished || verdict != Verdict::Pass);
    context! {
        cells => COLUMNS.iter().map(cell).collect::<Value>(),
        link => entry.page.map(|page| relative_url(&entry.relative.join(page))),
        tone => verdict.map_or("none", Verdict::name),
        sign => verdict.map_or("?", Verdict::sign),
        notes => entry.notes.iter().map(|note| shown(note)).collect::<Value>(),
    }
}

/// Counts the entries by verdict: `3 pass, 1 violation, 1 without a verdict`.
fn tally(entries: &[Entry]) -> String {
    let counts = Verdict::ALL.into_iter().map(Some).chain([None]).filter_map(|verdict| {
        let count = entries.iter().filter(|entry| entry.verdict == verdict).count();
        (count > 0).then(|| format!("{count} {}", verdict.map_or("without a verdict", Verdict::name)))
    });
    counts.collect::<Vec<_>>().join(", ")
}

fn render(entries: &[Entry], notes: &[String]) -> Result<String, ReportError> {
    // The page may be moved or published with its directory, so it shows relative paths.
    let relative = |entry: &Entry| Entry { directory: entry.relative.display().to_string(), ..entry.clone() };
    let columns: Vec<_> = COLUMNS.iter().map(|column| (column.title, column.number.is_some())).collect();
    let page = context! {
        signature => Value::from_safe_string(RUNS_INDEX.to_owned()),
        style => Value::from_safe_string([STYLE, include_str!("index.css")].concat()),
        script => Value::from_safe_string(include_str!("sort.js").to_owned()),
        tally => tally(entries),
        columns => Value::from(Serde(columns)),
        rows => entries.iter().map(|entry| row(&relative(entry))).collect::<Value>(),
        notes => notes.iter().map(|note| shown(note)).collect::<Vec<_>>(),
    };
    render_template("index.html", &[("index.html", TEMPLATE)], page)
}
