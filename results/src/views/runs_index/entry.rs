//! One row of the listing: what the JSON files of a run, a suite or an audit say about it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use growler_checker::collections::collect_tree::CollectTree;
use growler_plan::{FaultOutcome, Plan, TOLD};
use jiff::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::discovery::search;
use crate::files::app::{AppFile, FindingStatus};
use crate::files::audit::Audit;
pub use crate::files::directory::Kind;
use crate::files::directory::start_in_name;
use crate::files::run::{RunError, read_json};
use crate::files::suite::SuiteFile;
use crate::files::test_file::TestFile;
use crate::text::words::clipped;
use crate::verdict::{Results, Verdict, counts_by_name};

/// Whether an entry's results are complete. If several apply, the order of precedence is `newer`, `damaged`, `unfinished`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// It has a verdict.
    #[default]
    Finished,
    /// It is still running, or was killed.
    Unfinished,
    /// One of its JSON files is missing or unreadable.
    Damaged,
    /// A newer growler wrote it, with a schema version that this one cannot read.
    Newer,
}

/// A run, a suite, an audit or an application's test. A suite or audit has the totals of its runs.
#[derive(Debug, Clone, Default, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Entry {
    /// The kind of result.
    pub kind: Kind,
    /// When it began: UTC, RFC 3339. Null if unknown.
    pub started: Option<String>,
    /// The name of the test or suite, or else of its directory.
    pub name: String,
    /// Whether its results are complete and readable.
    pub status: Status,
    /// Its recorded verdict. Null if it has none.
    pub verdict: Option<Verdict>,
    /// The number of anomalies of each type, including allowed and expected ones.
    pub anomalies: BTreeMap<String, u64>,
    /// The workloads.
    pub workloads: BTreeSet<String>,
    /// The systems under test.
    pub systems: BTreeSet<String>,
    /// The kinds of fault that were planned and not skipped.
    pub faults: BTreeSet<String>,
    /// The number of operations. Null if no run has results, and for `growler app`.
    pub operations: Option<u64>,
    /// The seeds.
    pub seeds: BTreeSet<u64>,
    /// How long it ran, in milliseconds. Null if unknown.
    pub length_ms: Option<u64>,
    /// The path of its directory.
    pub directory: String,
    /// The path of its HTML report. Null if it has none.
    pub report: Option<String>,
    /// What is wrong or unusual about its files.
    pub notes: Vec<String>,
    #[serde(skip)]
    pub(super) start: Option<Timestamp>,
    /// Its directory, relative to the listed one.
    #[serde(skip)]
    pub(super) relative: PathBuf,
    /// The file name of its report.
    #[serde(skip)]
    pub(super) page: Option<&'static str>,
}

impl Entry {
    /// Reads the directory `relative` below `root`. What cannot be read becomes a status and a note.
    pub(super) fn read(root: &Path, relative: PathBuf, kind: Kind) -> Self {
        // Collecting removes the trailing separator that an empty `relative` leaves.
        let path: PathBuf = root.join(&relative).components().collect();
        let mut entry = Self { kind, relative, directory: path.display().to_string(), ..Self::default() };
        match kind {
            Kind::Run => entry.read_run(&path),
            Kind::App => entry.read_app(&path),
            Kind::Suite | Kind::Audit => entry.read_suite(&path),
        }
        let start_in_name = start_in_name(&path);
        entry.start = entry.start.or(start_in_name);
        entry.started = entry.start.map(|start| start.to_string());
        if entry.name.is_empty() {
            let named = path.parent().filter(|_| start_in_name.is_some()).unwrap_or(&path);
            entry.name = named.file_name().unwrap_or(named.as_os_str()).to_string_lossy().into_owned();
        }
        if entry.verdict.is_none() && entry.status == Status::Finished {
            entry.mark(Status::Unfinished, "still running, or killed".to_owned());
        }
        let pages = if kind == Kind::Audit { &["audit.html", "index.html"][..] } else { &["index.html"] };
        entry.page = pages.iter().copied().find(|page| path.join(page).is_file());
        entry.report = entry.page.map(|page| path.join(page).display().to_string());
        entry
    }

    fn read_run(&mut self, path: &Path) {
        let test: Option<TestFile> = self.file(path, "test.json");
        if let Some(plan) = self.file::<Plan>(path, "plan.json") {
            let faults = plan.faults.into_iter().filter(|fault| fault.outcome != Some(FaultOutcome::Skipped));
            self.faults = faults.map(|fault| fault.fault).filter(|kind| kind != TOLD).collect_tree();
        }
        if let Some(results) = self.file::<Results>(path, "results.json") {
            self.verdict = Some(results.verdict);
            self.operations = Some(results.of_each_workload().map(|one| one.stats.ops).sum());
            let checks = results.of_each_workload().flat_map(|one| one.checks.values());
            for (kind, count) in checks.flat_map(counts_by_name) {
                self.add_anomalies(kind.to_owned(), count);
            }
        }
        let Some(test) = test else {
            if self.verdict.is_some() && self.status == Status::Finished {
                self.mark(Status::Damaged, "test.json is missing".to_owned());
            }
            return;
        };
        match (&test.end, self.verdict) {
            (Some(_), None) if self.status == Status::Finished => {
                self.mark(Status::Damaged, "results.json is missing".to_owned());
            }
            (None, Some(_)) => self.notes.push("recorded by an older release".to_owned()),
            _ => {}
        }
        self.name = test.name;
        self.start = test.timings.started.parse().ok();
        self.length_ms = test.timings.phases.iter().map(|phase| phase.end_ns / 1_000_000).max();
        self.seeds.insert(test.seed);
        self.workloads.extend(Some(test.workload).filter(|name| !name.is_empty()));
        self.workloads.extend(test.other_workloads);
        self.systems.extend(Some(test.system.description).filter(|name| !name.is_empty()));
    }

    fn read_app(&mut self, path: &Path) {
        let Some(app) = self.file::<AppFile>(path, "app.json") else { return };
        (self.name, self.verdict) = (clipped(&app.command.join(" ")), app.verdict);
        self.start = app.started.parse().ok();
        self.length_ms = app.verdict.map(|_| app.took_ms);
        self.seeds.insert(app.seed);
        let confirmed = app.findings.into_iter().filter(|finding| finding.status == FindingStatus::Confirmed);
        for deviation in confirmed.filter_map(|mut finding| finding.deviations.pop()) {
            self.add_anomalies(deviation.kind, 1);
        }
    }

    fn add_anomalies(&mut self, kind: String, count: u64) {
        let total = self.anomalies.entry(kind).or_default();
        *total = total.saturating_add(count);
    }

    fn read_suite(&mut self, path: &Path) {
        if let Some(suite) = self.file::<SuiteFile>(path, "suite.json") {
            (self.name, self.verdict, self.length_ms) = (suite.title(), suite.verdict, suite.took_ms);
            self.start = suite.started.parse().ok();
            self.seeds.extend(suite.seeds);
        }
        if let Some(audit) = self.file::<Audit>(path, "audit.json") {
            self.verdict = self.verdict.or(Some(audit.verdict));
            self.start = self.start.or(audit.started.parse().ok());
        }
        let runs = path.join("runs");
        if !runs.exists() {
            return;
        }
        match search(&runs) {
            Ok(found) => {
                self.notes.extend(found.notes);
                // Suites do not nest, and following one that does could loop through links.
                for (relative, _) in found.directories.into_iter().filter(|(_, kind)| *kind == Kind::Run) {
                    self.add_run(Self::read(&runs, relative, Kind::Run));
                }
            }
            Err(error) => self.notes.push(error.to_string()),
        }
    }

    fn add_run(&mut self, run: Self) {
        if run.status >= Status::Damaged {
            self.notes.push(format!("its totals may be incomplete: cannot read all of {}", run.directory));
        }
        for (kind, count) in run.anomalies {
            self.add_anomalies(kind, count);
        }
        self.workloads.extend(run.workloads);
        self.systems.extend(run.systems);
        self.faults.extend(run.faults);
        if let Some(operations) = run.operations {
            self.operations = Some(operations.saturating_add(self.operations.unwrap_or(0)));
        }
    }

    /// Reads one JSON file. Returns `None` if it is absent or unreadable. An unreadable file also sets the entry's
    /// status and adds a note.
    fn file<T: DeserializeOwned>(&mut self, directory: &Path, name: &str) -> Option<T> {
        let path = directory.join(name);
        // Opening a named pipe would block.
        if path.metadata().is_ok_and(|found| !found.is_file()) {
            self.mark(Status::Damaged, format!("{name} is not a regular file"));
            return None;
        }
        let (status, note) = match read_json(&path) {
            Ok(read) => return read,
            Err(RunError::Newer { schema, .. }) => {
                (Status::Newer, format!("{name} has schema {schema}: update growler"))
            }
            Err(RunError::Malformed { reason, .. }) => {
                (Status::Damaged, format!("{name} is malformed: {reason}"))
            }
            Err(error) => (Status::Damaged, error.to_string()),
        };
        self.mark(status, note);
        None
    }

    fn mark(&mut self, status: Status, note: String) {
        self.status = self.status.max(status);
        self.notes.push(note);
    }
}
