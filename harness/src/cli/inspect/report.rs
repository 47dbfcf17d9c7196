//! `growler report`: builds the HTML report of a run, a suite, an audit or an application's test again.

use std::path::PathBuf;

use clap::Args;
use growler_results::TestFile;
use growler_results::files::directory::ResultDirectory;
use growler_results::files::recording::Reading;
use growler_results::files::run::{RunFolder, read_json};
use growler_results::files::suite::{SuiteFile, SuiteFolder};
use growler_results::history::limits::Limits;
use growler_results::verdict::Verdict;
use growler_results::views::app::AppFolder;
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::summary::data::Summary;

use crate::checking::reading_progress;
use crate::error::{Blame, CommandError};
use crate::memory::MemoryLimit;
use crate::terminal::say;

/// Options of `growler report`.
#[derive(Debug, Args)]
pub(crate) struct ReportCommand {
    /// The directory of a run, a suite or an application's test, for example runs/latest
    #[arg(value_name = "RUN")]
    run: PathBuf,
}

impl ReportCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        if let Some((folder, file)) = AppFolder::open(&self.run).usage()? {
            crate::cli::print(&folder.write_page(&file).environment()?.display().to_string());
            return Ok(Verdict::Pass);
        }
        if let Some(folder) = ResultDirectory::suite(&self.run).as_deref().map(SuiteFolder::at)
            && let Some(suite) = folder.read().usage()?
        {
            folder.write(&folder.index_html(), page_of(&folder, &suite)?.as_bytes()).environment()?;
            crate::cli::print(&folder.index_html().display().to_string());
            return Ok(Verdict::Pass);
        }
        let folder = RunFolder::open(&self.run).usage()?;
        let memory = MemoryLimit::watch(None);
        let limits = Limits::within(memory.room());
        let test: Option<TestFile> = folder.read_json(&folder.test_json()).unwrap_or_default();
        let build = move || {
            let reading = Reading { limits, progress: &reading_progress(say), ..Reading::default() };
            for workload in test.iter().flat_map(|test| &test.other_workloads) {
                reading.build_report(&folder.of_companion(workload)?)?;
            }
            reading.build_report(&folder)
        };
        let page = memory.run(build).map_err(anyhow::Error::msg).environment()?.usage()?;
        crate::cli::print(&page.display().to_string());
        Ok(Verdict::Pass)
    }
}

/// Renders the HTML report of a suite, or that of an audit if the directory has `audit.json`.
fn page_of(folder: &SuiteFolder, suite: &SuiteFile) -> Result<String, CommandError> {
    let runs = SuiteRuns::read(folder, suite);
    let audit = folder.file("audit.json").map(|path| read_json(&path)).transpose().usage()?;
    match audit.flatten() {
        Some(audit) => Summary::of_audit(&audit, &runs).audit_page(&audit, &runs).internal(),
        None => Summary::of_suite(suite, &runs).suite_page(suite).internal(),
    }
}
