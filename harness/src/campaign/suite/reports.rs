//! The files of a suite or an audit. All of them are written from one verdict.
//!
//! The summary is also appended to `$GITHUB_STEP_SUMMARY`.

use std::fs::File;
use std::path::{Path, PathBuf};

use growler_results::files::audit::Audit;
use growler_results::files::schema::Versioned;
use growler_results::files::suite::{SuiteFile, SuiteFolder};
use growler_results::text::escape::json_file;
use growler_results::verdict::Verdict;
use growler_results::views::suite::page;
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::summary::data::Summary;

pub(crate) struct Reports {
    pub(crate) suite: SuiteFile,
    /// The audit that evaluates the suite, if it is one.
    pub(crate) audit: Option<Audit>,
    pub(crate) folder: SuiteFolder,
    /// That of the published files.
    pub(crate) summary: Summary,
    /// Keeps `--resume` out of the directory until the last file is written.
    pub(super) lock: Option<File>,
    /// The files that could not be written, as sentences.
    pub(crate) errors: Vec<String>,
}

impl Reports {
    pub(super) fn new(suite: SuiteFile, folder: SuiteFolder) -> Self {
        Self { suite, audit: None, folder, summary: Summary::default(), lock: None, errors: Vec::new() }
    }

    /// Writes the record and the page as they are now.
    pub(super) fn write_progress(&mut self) {
        self.write(&self.folder.suite_json(), self.suite.to_json());
        self.write(&self.folder.index_html(), page::render(&self.suite));
    }

    /// Writes every file and the GitHub step summary, and returns the final verdict. A write error never hides a
    /// violation, but it turns a pass into an environment error.
    pub(crate) fn publish(&mut self) -> Verdict {
        let runs = SuiteRuns::read(&self.folder, &self.suite);
        // What an audit's rows allow is not the user's choice.
        if self.audit.is_none() {
            super::allowances::note_unused(&mut self.suite, &self.folder);
        }
        self.write_all(&runs);
        if self.count_errors() {
            self.write_all(&runs);
        }
        // It cannot be rewritten, so it comes last.
        let step_summary = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
        let appended =
            growler_results::views::summary::append_to(step_summary.as_deref(), &self.summary.markdown());
        self.errors.extend(appended.err().map(|e| e.to_string()));
        if self.count_errors() {
            self.write_all(&runs);
        }
        self.verdict()
    }

    fn verdict(&self) -> Verdict {
        self.suite.verdict.unwrap_or(Verdict::Internal)
    }

    fn write_all(&mut self, runs: &SuiteRuns) {
        self.summary = match &self.audit {
            Some(audit) => Summary::of_audit(audit, runs),
            None => Summary::of_suite(&self.suite, runs),
        };
        self.write(&self.folder.suite_json(), self.suite.to_json());
        self.write(&self.folder.junit_xml(), self.summary.suite_junit(&self.suite, runs));
        self.write_text(&self.folder.summary_md(), &self.summary.markdown());

        let Some(audit) = &self.audit else {
            return self.write(&self.folder.index_html(), self.summary.suite_page(&self.suite));
        };
        let page = self.summary.audit_page(audit, runs).map_err(|error| error.to_string());
        self.write(&self.folder.path().join("audit.json"), json_file(&Versioned::new(audit)));
        // The manual promises audit.html too, and programs link to it.
        for path in [self.folder.index_html(), self.folder.path().join("audit.html")] {
            self.write(&path, page.clone());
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
                audit.verdict = verdict;
                audit.reasons.push(error.clone());
            }
            self.suite.verdict = Some(verdict);
            self.suite.reasons.push(error);
        }
        self.suite.reasons.len() > before
    }
}
