//! A bug report and a standalone boto3 script for one finding (`docs/guides/debugging.md#bug-reports`).
//!
//! [`case`] turns the finding's *exchanges*, the recorded requests and responses, into a table, its items and a
//! sequence of requests. [`script`] prints them as Python, followed by the modules of `repro/python/` that replay and
//! check them. The script computes what to expect from the requests alone, so a badly chosen case can miss an anomaly
//! but cannot invent one.
//!
//! A finding of the check `api` brings its own counterexample, which [`sequence`] turns into a case.

mod bug_report;
mod case;
mod initial_items;
mod request;
mod script;
mod sequence;
pub mod suite;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use growler_checker::finding::Finding;
use growler_checker::verdict::Anomaly;

use self::bug_report::BugReport;
use self::case::ReproCase;
use crate::files::contents::{Contents, ReportError, open, results_of};
use crate::files::exchanges::{ExchangesFile, FindingExchanges, of_finding};
use crate::files::run::{RunError, RunFolder, io_error, replace_file};
use crate::files::test_file::TestFile;
use crate::text::narrative::api::{ApiStory, counterexample};
use crate::verdict::Results;

/// Why there is no bug report.
#[derive(Debug, thiserror::Error)]
pub enum ReproError {
    /// A file of the run cannot be read.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The run has no verdict.
    #[error(transparent)]
    Results(#[from] ReportError),
    /// There is nothing to reproduce.
    #[error("the run has no findings")]
    NoFindings,
    /// The baseline accepts every finding.
    #[error("the run has no new findings; --include-known also covers those that its baseline accepts")]
    NothingNew,
    /// The number is out of range.
    #[error("there is no finding {0}: the run's findings are numbered 1 to {1}")]
    NoSuchFinding(usize, usize),
    /// Growler did not send the requests.
    #[error("the run used an external client, so growler has no requests to repeat; see the run's report")]
    ExternalClient,
}

/// Which findings get a bug report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Those that no baseline accepts.
    New,
    /// Also those that a baseline accepts.
    All,
}

impl Scope {
    fn covers(self, finding: &Finding) -> bool {
        self == Self::All || !finding.passes_baseline()
    }
}

/// The bug report and script of one finding.
#[derive(Debug)]
pub struct Repro {
    /// The finding's number.
    pub number: usize,
    /// How many findings the run has.
    pub findings: usize,
    /// The anomaly's name and key.
    pub title: String,
    /// The bug report, in Markdown.
    pub bug_report: String,
    /// The script, or why none can be derived.
    pub script: Result<String, String>,
    /// Whether a fault had begun by the time of the finding. The script injects no faults, so it may then fail to
    /// reproduce it.
    pub may_need_fault: bool,
}

impl Repro {
    /// Builds the bug report and the script for finding `number`, counted from 1.
    ///
    /// # Errors
    /// When the run's files cannot be read, or it has no such finding.
    pub fn of(run: &RunFolder, number: usize) -> Result<Self, ReproError> {
        Source::read(run)?.repro(number)
    }

    /// Builds those of the most severe finding of all workloads of `run`. Also returns the directory of that workload.
    ///
    /// # Errors
    /// When the run's files cannot be read, or it has no finding in `scope`.
    pub fn of_first(run: &RunFolder, scope: Scope) -> Result<(Self, RunFolder), ReproError> {
        let results = results_of(run)?;
        let folder = match results.all_findings().first() {
            Some((_, finding)) if !scope.covers(finding) => return Err(ReproError::NothingNew),
            Some((Some(companion), _)) => run.of_companion(&companion.workload)?,
            _ => run.clone(),
        };
        Ok((Self::of(&folder, 1)?, folder))
    }

    /// Writes `finding-N.md` and, if there is a script, `finding-N.py`. Returns the path of the first.
    ///
    /// # Errors
    /// When the directory or a file cannot be written.
    pub fn write(&self, directory: &Path) -> Result<PathBuf, RunError> {
        std::fs::create_dir_all(directory).map_err(io_error("create", directory))?;
        let path = directory.join(format!("finding-{}.md", self.number));
        if let Ok(script) = &self.script {
            replace_file(&path.with_extension("py"), script.as_bytes())?;
        }
        replace_file(&path, self.bug_report.as_bytes())?;
        Ok(path)
    }
}

/// The files of a run that its bug reports come from.
struct Source<'r> {
    run: &'r RunFolder,
    results: Results,
    test: TestFile,
    exchanges: Option<ExchangesFile>,
}

impl<'r> Source<'r> {
    fn read(run: &'r RunFolder) -> Result<Self, ReproError> {
        let results = results_of(run)?;
        let test: TestFile = run.read_json(&run.test_json())?.unwrap_or_default();
        if test.has_external_client() {
            return Err(ReproError::ExternalClient);
        }
        Ok(Self { run, results, test, exchanges: run.read_json(&run.exchanges_json())? })
    }

    fn exchanges_of(&self, number: usize, anomaly: &Anomaly) -> Result<&FindingExchanges, &'static str> {
        of_finding(self.exchanges.as_ref(), &self.results, number, anomaly)
    }

    fn case(&self, number: usize, anomaly: &Anomaly) -> Result<ReproCase, &'static str> {
        let set_up = self.exchanges.as_ref().map_or(&[][..], |file| &file.set_up);
        ReproCase::derive(anomaly, self.exchanges_of(number, anomaly)?, set_up, &self.test)
    }

    /// The Python script that reproduces `finding`, which has this `number`, or the reason why none can be derived.
    fn script(&self, number: usize, finding: &Finding) -> Result<String, &'static str> {
        let anomaly = &finding.anomaly;
        Ok(match counterexample(&finding.facts) {
            Some(counterexample) => {
                script::render_sequence(&sequence::derive(counterexample)?, anomaly, number)
            }
            None => script::render(&self.case(number, anomaly)?, anomaly, number),
        })
    }

    fn repro(&self, number: usize) -> Result<Repro, ReproError> {
        let findings = self.results.numbered().count();
        if !(1..=findings).contains(&number) {
            return Err(match findings {
                0 => ReproError::NoFindings,
                count => ReproError::NoSuchFinding(number, count),
            });
        }
        // The finding comes from `contents`, where it has its facts even if none were stored.
        let repro = open(self.run, |contents| {
            let finding = contents.results.iter().flat_map(Results::numbered).nth(number - 1);
            Ok(finding.map(|finding| self.describe(contents, finding, number, findings)))
        })?;
        repro.ok_or(ReproError::NoSuchFinding(number, findings))
    }

    /// The bug report and script of `finding`, which has this `number` among the run's `findings`.
    fn describe(&self, contents: &Contents<'_>, finding: &Finding, number: usize, findings: usize) -> Repro {
        let anomaly = &finding.anomaly;
        let (exchanges, case) = (self.exchanges_of(number, anomaly), self.case(number, anomaly).ok());
        let (script, story) = (self.script(number, finding), ApiStory::of(&finding.facts));
        let report = BugReport { number, finding, test: &self.test, exchanges, case, story };
        let (bug_report, may_need_fault) = report.render(contents, script.as_ref().err().copied());
        let script = script.map_err(str::to_owned);
        Repro { number, findings, title: report.title(), bug_report, script, may_need_fault }
    }
}
