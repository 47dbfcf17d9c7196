//! The files of a suite or an audit. All of them are written from one verdict.

use std::fs::File;
use std::path::{Path, PathBuf};

use growler_results::audit::Audit;
use growler_results::internal::json_file;
use growler_results::schema::Versioned;
use growler_results::suite::{SuiteFile, SuiteFolder, junit, page, summary};
use growler_results::verdict::Verdict;

pub(crate) struct Reports {
    pub(crate) suite: SuiteFile,
    /// The audit that evaluates the suite, if it is one.
    pub(crate) audit: Option<Audit>,
    pub(crate) folder: SuiteFolder,
    /// Keeps `--resume` out of the directory until the last file is written.
    pub(super) lock: Option<File>,
    /// The files that could not be written, as sentences.
    pub(crate) errors: Vec<String>,
}

impl Reports {
    pub(super) fn new(suite: SuiteFile, folder: SuiteFolder) -> Self {
        Self { suite, audit: None, folder, lock: None, errors: Vec::new() }
    }

    /// Writes the record and the page as they are now.
    pub(super) fn write_progress(&mut self) {
        self.write(&self.folder.suite_json(), self.suite.to_json());
        self.write(&self.folder.index_html(), page::render(&self.suite));
    }

    /// Writes every file and the GitHub step summary, and returns the final verdict. A write error never hides a
    /// violation, but it turns a pass into an environment error.
    pub(crate) fn publish(&mut self) -> Verdict {
        // What an audit's rows allow is not the user's choice.
        if self.audit.is_none() {
            super::allowances::note_unused(&mut self.suite, &self.folder);
        }
        self.write_all();
        if self.count_errors() {
            self.write_all();
        }
        // It cannot be rewritten, so it comes last.
        let step_summary = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
        let appended = growler_results::summary::append_to(step_summary.as_deref(), &self.summary());
        self.errors.extend(appended.err().map(|e| e.to_string()));
        if self.count_errors() {
            self.write_all();
        }
        self.verdict()
    }

    fn verdict(&self) -> Verdict {
        self.suite.verdict.unwrap_or(Verdict::Internal)
    }

    fn summary(&self) -> String {
        self.audit.as_ref().map_or_else(|| summary::render(&self.suite), |audit| audit.summary(&self.suite))
    }

    fn write_all(&mut self) {
        self.write_progress();
        self.write(&self.folder.junit_xml(), junit::render(&self.suite));
        self.write_text(&self.folder.summary_md(), &self.summary());
        if let Some(audit) = &self.audit {
            let (json, page) = (json_file(&Versioned::new(audit)), audit.page());
            self.write(&self.folder.path().join("audit.json"), json);
            self.write(&self.folder.path().join("audit.html"), page);
        }
    }

    fn write(&mut self, path: &Path, rendered: Result<String, impl std::fmt::Display>) {
        match rendered {
            Ok(text) => self.write_text(path, &text),
            Err(e) => self.errors.push(format!("{}: {e}", path.display())),
        }
    }

    pub(super) fn write_text(&mut self, path: &Path, text: &str) {
        self.errors.extend(self.folder.write(path, text.as_bytes()).err().map(|e| e.to_string()));
    }

    /// Adds write errors to the verdict, and returns whether any was new.
    fn count_errors(&mut self) -> bool {
        let (before, verdict) = (self.suite.reasons.len(), self.verdict().combine(Verdict::Environment));
        for error in std::mem::take(&mut self.errors) {
            if self.suite.reasons.contains(&error) {
                continue;
            }
            if let Some(audit) = &mut self.audit {
                audit.table.verdict = verdict;
                audit.reasons.push(error.clone());
            }
            self.suite.verdict = Some(verdict);
            self.suite.reasons.push(error);
        }
        self.suite.reasons.len() > before
    }
}
