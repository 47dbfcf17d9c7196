//! The link from a run's report up to the page that lists it.

use std::path::Path;

use serde::Serialize;

use crate::files::companion_folder::WORKLOADS;
use crate::files::directory::{Kind, is_runs_index};
use crate::files::run::{read_json, real};
use crate::files::suite::SuiteFile;

/// How many directories above a run's are searched. A suite's is the third.
const DEPTH_MAX: usize = 3;

#[derive(Debug, Serialize)]
pub(super) struct Parent {
    label: &'static str,
    /// The number of directories between the two pages.
    depth: usize,
}

/// The nearest page above `run`: that of the run in which it is a companion, of its audit or suite, or of `growler runs`.
pub(super) fn parent(run: &Path) -> Option<Parent> {
    let run = real(run);
    let mut steps = run.ancestors().zip(run.ancestors().skip(1)).zip(1..=DEPTH_MAX);
    steps.find_map(|((child, directory), depth)| Some(Parent { label: label(child, directory)?, depth }))
}

/// What the page of `directory` is to the runs in its subdirectory `child`. A run or a suite writes its page only after theirs.
fn label(child: &Path, directory: &Path) -> Option<&'static str> {
    match Kind::of(directory) {
        Some(Kind::Run) if child.ends_with(WORKLOADS) => Some("Whole run"),
        Some(Kind::Suite | Kind::Audit) if child.ends_with("runs") => {
            let suite: SuiteFile = read_json(&directory.join("suite.json")).ok()??;
            let command = suite.command.iter().find(|word| !word.starts_with('-'));
            Some(if command.is_some_and(|name| name == "audit") { "Audit" } else { "Suite" })
        }
        _ => is_runs_index(&directory.join("index.html")).then_some("All runs"),
    }
}
