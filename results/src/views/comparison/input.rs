//! Reads a run, a suite or an audit as rows of runs, and keeps only what is compared.
//!
//! A *row* is one named test, with its runs. A *side* is one of the two results that are compared. *Figures* are a run's
//! performance measurements.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::file::{Kind, Side};
use crate::analysis::performance::{self, Performance};
use crate::files::audit::{Asked, Audit};
use crate::files::contents::{ReportError, results_of};
use crate::files::directory::ResultDirectory;
use crate::files::run::{RunError, RunFolder, read_json, real};
use crate::files::suite;
use crate::files::suite::SuiteFile;
use crate::files::test_file::TestFile;
use crate::verdict::busy_time::BusyTime;
use crate::verdict::figures::Status;
use crate::verdict::{Results, Verdict};

/// How many periods a row's only run is divided into, to estimate its noise.
const SLICES: usize = 6;

/// The verdicts after which figures do not describe a whole, meaningful run.
const INCOMPLETE: [Verdict; 5] =
    [Verdict::Vacuous, Verdict::Environment, Verdict::Interrupted, Verdict::Usage, Verdict::Internal];

/// Why two paths cannot be compared.
#[derive(Debug, thiserror::Error)]
pub enum InputError {
    /// A file cannot be read.
    #[error(transparent)]
    Read(#[from] RunError),
    /// The path is something else.
    #[error(
        "{} is not a run, a suite or an audit; pass the directory that the command printed on its last line, \
         or <out>/latest", .0.display()
    )]
    Unknown(PathBuf),
    /// The two are of different kinds.
    #[error("cannot compare {0} with {1}; pass two runs, two suites or two audits")]
    Kinds(&'static str, &'static str),
}

impl InputError {
    /// The verdict of a command that ends with this error.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Read(error) => error.verdict(),
            Self::Unknown(_) | Self::Kinds(..) => Verdict::Usage,
        }
    }
}

pub(super) struct Input {
    pub(super) kind: Kind,
    pub(super) side: Side,
    /// For a suite, how many runs it executes concurrently.
    pub(super) parallel: Option<usize>,
    pub(super) rows: Vec<Row>,
    pub(super) guarantees: Vec<Asked>,
}

/// The runs of one test.
#[derive(Default)]
pub(super) struct Row {
    pub(super) name: String,
    pub(super) verdict: Option<Verdict>,
    pub(super) runs: Vec<Run>,
    /// The figures of consecutive periods, if only one run has figures.
    pub(super) slices: Vec<Performance>,
}

#[derive(Default)]
pub(super) struct Run {
    pub(super) seed: u64,
    pub(super) directory: Option<PathBuf>,
    pub(super) test: Option<TestFile>,
    /// Whether it has no readable result, or was interrupted.
    pub(super) is_missing: bool,
    /// Whether the run was checked conclusively, so that not finding an anomaly counts as evidence.
    pub(super) is_conclusive: bool,
    pub(super) anomalies: BTreeMap<String, AnomalySummary>,
    /// The objectives that it missed.
    pub(super) missed: Vec<String>,
    /// Its figures, if they are comparable.
    pub(super) performance: Option<Performance>,
    /// Why its figures are not comparable, if they are not.
    pub(super) excluded: Option<String>,
    /// Why it is vacuous, if many of its requests failed. It then keeps its figures, which show the failures.
    pub(super) failing: Option<String>,
}

/// The anomalies of one name in a run.
pub(super) struct AnomalySummary {
    pub(super) allowed: bool,
    pub(super) example: Option<String>,
}

impl Input {
    /// Reads one side from a result directory, `<out>/latest`, or a file in such a directory. If `is_baseline` is set, the
    /// figures of runs with many failed requests are excluded. If only one run of a row has figures, its history is read to fill
    /// the row's `slices`.
    pub(super) fn read(path: &Path, is_baseline: bool) -> Result<Self, InputError> {
        let mut input = Self::of_path(path)?;
        for row in &mut input.rows {
            // Exclude the baseline's runs with many failed requests, because their poor figures would hide a regression.
            for run in row.runs.iter_mut().filter(|run| is_baseline && run.failing.is_some()) {
                (run.performance, run.excluded) = (None, run.failing.take());
            }
            let mut measured = row.runs.iter_mut().filter(|run| run.performance.is_some());
            if let (Some(only), None) = (measured.next(), measured.next()) {
                row.slices = only.slices();
            }
        }
        Ok(input)
    }

    fn of_path(path: &Path) -> Result<Self, InputError> {
        if let Some(directory) = ResultDirectory::suite(&real(path))
            && let Some(suite) = read_json::<SuiteFile>(&directory.join("suite.json"))?
        {
            return Self::of_suite(&directory, suite);
        }
        let folder = RunFolder::open(path).map_err(|error| match error {
            RunError::NotARun { path } => InputError::Unknown(path),
            other => other.into(),
        })?;
        let test: TestFile =
            read_json(&folder.test_json())?.ok_or_else(|| InputError::Unknown(path.to_owned()))?;
        let results: Option<Results> = read_json(&folder.results_json())?;
        let side = Side {
            path: folder.path().display().to_string(),
            name: test.name.clone(),
            started: test.timings.started.clone(),
            verdict: results.as_ref().map(|results| results.verdict),
            shard: None,
        };
        let run = match results {
            Some(results) => Run::new(&folder, test, results, false),
            None => Run::missing(test.seed, "it did not finish".to_owned()),
        };
        let rows = vec![Row::new("run".to_owned(), side.verdict, vec![run])];
        Ok(Self { kind: Kind::Run, side, parallel: None, rows, guarantees: Vec::new() })
    }

    fn of_suite(directory: &Path, suite: SuiteFile) -> Result<Self, InputError> {
        let audit = read_json::<Audit>(&directory.join("audit.json"))?;
        let side = Side {
            path: directory.display().to_string(),
            name: audit.as_ref().map_or(suite.name, |audit| audit.target.clone()),
            started: suite.started,
            verdict: audit.as_ref().map(|audit| audit.verdict).or(suite.verdict),
            shard: suite.shard,
        };
        let row = |row: suite::Row| {
            let runs = row.runs.iter().map(|run| Run::of_suite(directory, run)).collect();
            Row::new(row.name, row.verdict, runs)
        };
        Ok(Self {
            kind: if audit.is_some() { Kind::Audit } else { Kind::Suite },
            side,
            parallel: Some(suite.parallel),
            rows: suite.rows.into_iter().map(row).collect(),
            guarantees: audit.map(|audit| audit.promises).unwrap_or_default(),
        })
    }
}

impl Row {
    fn new(name: String, verdict: Option<Verdict>, runs: Vec<Run>) -> Self {
        Self { name, verdict, runs, slices: Vec::new() }
    }

    pub(super) fn is_conclusive(&self) -> bool {
        self.runs.iter().any(|run| run.is_conclusive)
    }

    /// Whether one of its runs has anomalies, and may have others that no check reached.
    pub(super) fn may_hide_anomalies(&self) -> bool {
        self.runs.iter().any(|run| !run.is_conclusive && !run.anomalies.is_empty())
    }

    /// The workloads of this row and of `other`, if they differ.
    pub(super) fn other_workload(&self, other: &Self) -> Option<[String; 2]> {
        let workload = |row: &Self| {
            let mut tests = row.runs.iter().filter_map(|run| run.test.as_ref());
            let test = tests.find(|test| !test.workload.is_empty())?;
            Some([std::slice::from_ref(&test.workload), &test.other_workloads].concat().join(","))
        };
        Some([workload(self)?, workload(other)?]).filter(|[a, b]| a != b)
    }

    /// The seeds and figures of the runs that are comparable.
    pub(super) fn measured(&self) -> impl Iterator<Item = (u64, &Performance)> {
        self.runs.iter().filter_map(|run| Some((run.seed, run.performance.as_ref()?)))
    }
}

impl Run {
    fn missing(seed: u64, why: String) -> Self {
        Self { seed, is_missing: true, excluded: Some(why), ..Self::default() }
    }

    fn of_suite(directory: &Path, listed: &suite::Run) -> Self {
        let (verdict, path) = match (listed.verdict, &listed.run) {
            (None, _) => return Self::missing(listed.seed, "it did not finish".to_owned()),
            (Some(verdict), path) => (verdict, path),
        };
        // The suite does not count this run as a violation: the row is only measured, or expects this verdict, or an audit lists
        // the anomalies as known.
        let is_excused = listed.counts_as.is_some_and(|verdict| verdict != Verdict::Violation);
        let read = |path: &String| -> Result<Self, ReportError> {
            let folder = RunFolder::open(&directory.join(path))?;
            let test = read_json(&folder.test_json())?.unwrap_or_default();
            Ok(Self::new(&folder, test, results_of(&folder)?, is_excused))
        };
        let mut run = match path.as_ref().map(read) {
            Some(Ok(run)) => run,
            Some(Err(error)) => Self::missing(listed.seed, error.to_string()),
            // An audit excuses a workload that the target does not offer.
            None => Self {
                is_missing: listed.counts_as != Some(Verdict::Pass),
                excluded: Some(explain(verdict, &listed.reasons)),
                ..Self::default()
            },
        };
        run.seed = listed.seed;
        for (model, measured) in &listed.measured {
            let found = |name| (format!("{name} ({model})"), AnomalySummary { allowed: true, example: None });
            run.anomalies.extend(measured.anomalies.keys().map(found));
        }
        run
    }

    fn new(folder: &RunFolder, test: TestFile, mut results: Results, is_excused: bool) -> Self {
        let mut anomalies = BTreeMap::new();
        for anomaly in results.all_findings().into_iter().map(|(_, finding)| &finding.anomaly) {
            anomalies.entry(anomaly.kind.clone()).or_insert_with(|| AnomalySummary {
                allowed: is_excused || results.allowed.contains(&anomaly.kind),
                example: Some(anomaly.explanation.clone()),
            });
        }
        let incomplete = INCOMPLETE.into_iter().find(|verdict| results.applies(*verdict));
        let failing = results.failed_requests.as_ref().filter(|_| results.applies(Verdict::Vacuous));
        let failing = failing.map(|failed| format!("{} ({failed})", Verdict::Vacuous));
        let excludes = |verdict: &Verdict| {
            results.applies(*verdict) && (*verdict != Verdict::Vacuous || failing.is_none())
        };
        let figures = match INCOMPLETE.into_iter().find(excludes) {
            Some(verdict) if verdict == results.verdict => Err(explain(verdict, &results.reason_texts())),
            Some(outranked) => Err(explain(outranked, &[])),
            None => figures(folder, results.performance.take()),
        };
        let missed = results.objectives.iter().filter(|evaluation| evaluation.status == Status::Missed);
        Self {
            seed: test.seed,
            directory: Some(folder.path().to_owned()),
            test: Some(test),
            is_missing: results.applies(Verdict::Interrupted),
            is_conclusive: incomplete.is_none() && !results.applies(Verdict::Unknown),
            anomalies,
            missed: missed.map(|evaluation| evaluation.objective.clone()).collect(),
            excluded: figures.as_ref().err().cloned(),
            performance: figures.ok(),
            failing,
        }
    }

    fn slices(&mut self) -> Vec<Performance> {
        let (Some(directory), Some(whole)) = (&self.directory, &mut self.performance) else {
            return Vec::new();
        };
        performance::slices(&RunFolder::at(directory.clone()), SLICES).unwrap_or_else(|error| {
            whole.notes.push(format!("its noise cannot be estimated from slices: {error}"));
            Vec::new()
        })
    }

    /// Notes, each prefixed with the run's seed, on why its figures are not comparable or what affects them: failed requests,
    /// deviations from the requested load, or a busy machine.
    pub(super) fn notes(&self) -> Vec<String> {
        let excluded = self.excluded.iter().map(|why| format!("not comparable: {why}"));
        let notes = self.performance.iter().flat_map(|figures| figures.notes.clone());
        let all = excluded.chain(self.failing.clone()).chain(notes).chain(self.competition());
        all.map(|note| format!("seed {}: {note}", self.seed)).collect()
    }

    /// A clause that says how much CPU other processes took, if that affected the main phase.
    pub(super) fn competition(&self) -> Option<String> {
        let test = self.test.as_ref()?;
        Some(BusyTime::of(test)).filter(|busy| busy.affects_main_phase(test))?.describe()
    }
}

fn explain(verdict: Verdict, reasons: &[String]) -> String {
    reasons.first().map_or_else(|| verdict.to_string(), |reason| format!("{verdict} ({reason})"))
}

/// A run's figures: the stored ones or, if they are absent, those computed from its history. Fails with the reason if they
/// cannot be compared, as when growler was short of CPU.
fn figures(folder: &RunFolder, stored: Option<Performance>) -> Result<Performance, String> {
    let figures = match stored {
        Some(stored) => stored,
        None => performance::slices(folder, 1).map_err(|e| e.to_string())?.pop().ok_or("no load ran")?,
    };
    figures.starved.clone().map_or(Ok(figures), Err)
}
