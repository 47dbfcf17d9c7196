//! Executes the runs of a suite, some concurrently, and records their results.
//!
//! Everything happens on the main thread, because children die with the thread that started them. The record is rewritten
//! after every run, so a killed suite keeps its results. After an interruption the active runs end gracefully, and no
//! other starts.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::time::Instant;

use futures_util::future::join_all;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::verdict::Validity;
use growler_results::Results;
use growler_results::files::suite::{Measured, Row, Run, SuiteFile, SuiteFolder};
use growler_results::verdict::Verdict;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::child::{self, Ended};
use super::outcome::Outcome;
use super::reports::Reports;
use super::resume::{Earlier, find, lock};
use super::{Ready, record, salvage};
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::spec::Arguments;
use crate::terminal::{counted, say};

/// Runs a suite, whose reports are then to be published. With `resume`, it continues the newest such suite in `out`, if that is
/// unfinished. It returns an error only before the first run starts.
pub(crate) fn run(ready: Ready, out: &Path, resume: bool) -> Result<Reports, CommandError> {
    let earlier = if resume { find(out, &ready.suite)? } else { None };
    if resume && earlier.is_none() {
        say(&format!("nothing to resume in {}: starting afresh", out.display()));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().environment()?;
    runtime.block_on(async {
        let interrupt = Interrupt::install().environment()?;
        let is_resumed = earlier.is_some();
        let (suite, folder, lock) = match earlier {
            Some(Earlier { suite, folder, lock }) => (suite, folder, Some(lock)),
            None => {
                let now = jiff::Timestamp::now();
                let folder = SuiteFolder::create(out, &ready.suite.name, now).environment()?;
                // A file system without locks can run a suite, though not resume it.
                let lock = lock(&folder).ok();
                let started = now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
                (SuiteFile { started, ..ready.suite }, folder, lock)
            }
        };
        let (jobs, parallel) = (jobs(&suite), suite.parallel);
        announce(&suite, &folder, is_resumed.then_some(jobs.len()));
        let (last, jobs): (VecDeque<_>, _) = jobs.into_iter().partition(|job| Some(job.row) == ready.last);
        let (beside, jobs): (VecDeque<_>, _) =
            jobs.into_iter().partition(|job| Some(job.row) == ready.beside);
        let (beside, jobs) = (RefCell::new(beside), RefCell::new(jobs));
        let earlier_ms = earlier_ms(&suite);
        let suite = SuiteFile { verdict: None, reasons: Vec::new(), took_ms: None, ..suite };
        let mut reports = Reports::new(suite, folder.clone());
        reports.lock = lock;
        reports.write_progress();
        let runner = Runner {
            folder,
            interrupt,
            began: Instant::now(),
            earlier_ms,
            is_resumed,
            arguments: ready.arguments,
            label: ready.label,
            fails_fast: ready.fails_fast,
            reports: RefCell::new(reports),
        };
        let queues = std::iter::repeat_n(&jobs, parallel).chain([&beside]);
        join_all(queues.map(|queue| runner.work(queue))).await;
        runner.work(&RefCell::new(last)).await;
        Ok(runner.finish())
    })
}

struct Runner {
    folder: SuiteFolder,
    interrupt: Interrupt,
    began: Instant,
    /// The time that it took before it was resumed.
    earlier_ms: u64,
    is_resumed: bool,
    arguments: Vec<Arguments>,
    label: fn(&Results) -> Option<&'static str>,
    fails_fast: bool,
    reports: RefCell<Reports>,
}

/// A pending run: its position in the record, and what to measure.
struct Job {
    row: usize,
    at: usize,
    seed: u64,
    /// For progress lines: `3/12  n=3 r=1, seed 2`.
    title: String,
    measure: Vec<String>,
    all_reads: bool,
    /// The beginning of the names of its files.
    stem: String,
}

/// The runs that have no result, or whose result or measurement was interrupted or met an environment error.
fn jobs(suite: &SuiteFile) -> VecDeque<Job> {
    let rows = suite.rows.iter().enumerate();
    let all: Vec<_> =
        rows.flat_map(|(row, planned)| (0..planned.runs.len()).map(move |at| (row, at))).collect();
    let job = |(index, &(row, at)): (usize, &(usize, usize))| {
        let planned = &suite.rows[row];
        let Run { seed, counts_as, .. } = planned.runs[at];
        matches!(counts_as, None | Some(Verdict::Interrupted | Verdict::Environment)).then(|| Job {
            row,
            at,
            seed,
            title: format!("{}/{}  {}, seed {seed}", index + 1, all.len(), planned.name),
            measure: planned.measure.clone(),
            all_reads: planned.all_reads,
            stem: record::stem(suite, row, seed),
        })
    };
    all.iter().enumerate().filter_map(job).collect()
}

/// Says what is about to run. `left` is the number of runs that a resumed suite has left.
fn announce(suite: &SuiteFile, folder: &SuiteFolder, left: Option<usize>) {
    let runs: usize = suite.rows.iter().map(|row| row.runs.len()).sum();
    let shard =
        suite.shard.map_or_else(String::new, |shard| format!("; shard {shard} has {runs} of the runs"));
    let path = folder.path().display();
    let rows = counted(suite.rows.len(), "row");
    let seeds = counted(suite.seeds.len(), "seed");
    say(&format!("suite {path}: {rows} × {seeds}, {} at a time{shard}", suite.parallel));
    if let Some(left) = left {
        let (kept, started) = (runs - left, &suite.started);
        say(&format!(
            "resumed: {kept} of {runs} runs have a recorded result to keep, from the suite started at {started}"
        ));
    }
}

/// The time that a suite has taken so far. A killed one did not record it, so its runs give an estimate.
fn earlier_ms(suite: &SuiteFile) -> u64 {
    let times = suite.rows.iter().flat_map(|row| &row.runs).filter_map(|run| run.took_ms);
    suite.took_ms.unwrap_or_else(|| times.fold(0, u64::saturating_add) / suite.parallel.max(1) as u64)
}

impl Runner {
    /// Runs the jobs of a queue one at a time, until none is left or the suite is interrupted.
    async fn work(&self, queue: &RefCell<VecDeque<Job>>) {
        while !self.interrupt.requested() {
            let Some(job) = queue.borrow_mut().pop_front() else { return };
            if self.is_resumed && (self.keep_earlier(&job).await || self.interrupt.requested()) {
                continue;
            }
            say(&format!("begin {}", job.title));
            self.run_job(&job).await;
        }
    }

    fn label(&self, outcome: &Outcome) -> &'static str {
        outcome.results.as_ref().and_then(self.label).unwrap_or(outcome.verdict.name())
    }

    fn store(&self, job: &Job, run: Run) {
        // The summary shows the findings.
        let first_reason = run.reasons.first().filter(|_| run.verdict != Some(Verdict::Violation));
        first_reason.into_iter().for_each(|why| say(&format!("        {why}")));
        let mut reports = self.reports.borrow_mut();
        reports.suite.rows[job.row].runs[job.at] = run;
        reports.suite.note_end(job.row, job.at);
        reports.write_progress();
    }

    /// Keeps the result of an earlier attempt if that is settled, and returns whether it was.
    async fn keep_earlier(&self, job: &Job) -> bool {
        let row = self.reports.borrow().suite.rows[job.row].clone();
        let (recorded, log) = (&row.runs[job.at], salvage::log_of(&self.folder, &job.stem));
        let attempt = salvage::last_attempt(&self.folder, &job.stem);
        let Some(directory) = attempt.map(|relative| self.folder.path().join(relative)) else {
            self.note_repeat(job, &row, recorded, false);
            return record::is_settled(&row, recorded);
        };
        let outcome = salvage::examine(&directory, &log, &self.interrupt).await;
        let found = outcome.as_ref().map(|outcome| outcome.to_run(job.seed));
        let Some(outcome) = outcome.filter(|outcome| salvage::is_settled(&row, outcome)) else {
            let failed = found.as_ref().filter(|found| record::is_repeatable(&row, found));
            self.note_repeat(job, &row, failed.unwrap_or(recorded), true);
            return record::is_settled(&row, recorded);
        };
        if let Err(e) = salvage::complete(&directory, &outcome) {
            self.add_notes(job.row, [format!("seed {} has no report: {e:#}", job.seed)]);
        }
        let label = self.label(&outcome);
        let run = Run { took_ms: recorded.took_ms, ..self.recorded(job, outcome, Some(directory)).await };
        say(&format!("kept  {}: {label}", job.title));
        self.store(job, run);
        true
    }

    /// Notes why a run is about to be repeated, if it is.
    fn note_repeat(&self, job: &Job, row: &Row, earlier: &Run, has_begun: bool) {
        if self.interrupt.requested() || record::is_settled(row, &row.runs[job.at]) {
            return;
        }
        if record::is_repeatable(row, earlier) {
            let why = earlier.reasons.first().map_or_else(String::new, |why| format!(": {why}"));
            self.add_notes(
                job.row,
                [format!("seed {} was run again after an environment error{why}", job.seed)],
            );
        } else if has_begun {
            self.add_notes(job.row, [format!("seed {} was cut short, and was run again", job.seed)]);
        }
    }

    /// Runs a job and its measurements, and stores the result.
    async fn run_job(&self, job: &Job) {
        let log = salvage::log_of(&self.folder, &job.stem);
        let mut arguments = self.arguments[job.row].clone();
        arguments.set("seed", &job.seed);
        arguments.set("out", &self.folder.runs().display());
        arguments.enable("json");
        let Ended { outcome, took, .. } =
            child::run(&arguments.words(), &log, &self.interrupt, Signal::SIGINT).await;
        let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        let directory = outcome.results.as_ref().and_then(|results| results.run.as_ref().map(PathBuf::from));
        let label = self.label(&outcome);
        let run = Run { took_ms: Some(took_ms), ..self.recorded(job, outcome, directory).await };
        say(&format!("end   {}: {label} ({:.1} s)", job.title, took_ms as f64 / 1000.0));
        if self.fails_fast && run.verdict == Some(Verdict::Violation) {
            self.interrupt.halt("--fail-fast".to_owned());
        }
        self.store(job, run);
    }

    /// The record of a run that has ended, with its measurements and figures.
    async fn recorded(&self, job: &Job, outcome: Outcome, directory: Option<PathBuf>) -> Run {
        let log = salvage::log_of(&self.folder, &job.stem);
        record::add_results(
            &mut self.reports.borrow_mut().suite,
            job.row,
            job.seed,
            outcome.results.as_ref(),
        );
        self.add_notes(job.row, child::warnings(&log));
        let mut run = Run { log: Some(self.folder.relative(&log)), ..outcome.to_run(job.seed) };
        let Outcome { results: Some(results), mut document, .. } = outcome else { return run };

        run.run = directory.as_ref().map(|directory| self.folder.relative(directory));
        let was_checked = matches!(
            results.verdict,
            Verdict::Pass | Verdict::Violation | Verdict::Unknown | Verdict::Vacuous
        );
        if let Some(directory) = directory.filter(|_| was_checked) {
            document["measured"] = self.measured(job, &directory.to_string_lossy(), &log, &mut run).await;
        }
        run.figures = self.figures(&document);
        run
    }

    fn add_notes(&self, row: usize, notes: impl IntoIterator<Item = String>) {
        let suite = &mut self.reports.borrow_mut().suite;
        notes.into_iter().for_each(|note| record::add_note(suite, row, note));
    }

    /// Checks a run's history against each consistency model in `measure`, and records the results in the run.
    async fn measured(&self, job: &Job, folder: &str, log: &Path, run: &mut Run) -> Value {
        let mut document = json!({});
        for promise in &job.measure {
            if self.interrupt.requested() {
                record_failure(run, Verdict::Interrupted, promise, "interrupted before it was checked");
                break;
            }
            let all_reads = job.all_reads.then_some("--all-reads");
            let arguments = ["check", "--json", "--promise", promise, folder].into_iter().chain(all_reads);
            let arguments: Vec<String> = arguments.map(str::to_owned).collect();
            let outcome = child::run(&arguments, log, &self.interrupt, Signal::SIGKILL).await.outcome;
            let Some(results) = outcome.results else {
                let why = outcome.reasons.first().map_or("it printed no result", String::as_str);
                record_failure(run, outcome.verdict, promise, why);
                continue;
            };
            for verdict in [results.verdict].iter().chain(&results.also) {
                if matches!(verdict, Verdict::Internal | Verdict::Environment) {
                    let why = results.reasons.last().map_or("it failed", |reason| &reason.text);
                    record_failure(run, *verdict, promise, why);
                }
            }
            let file = self.folder.measured().join(format!("{}-{promise}.json", job.stem));
            self.reports.borrow_mut().write_text(&file, &outcome.document.to_string());
            let results = results.of_lead();
            // Checks that found nothing in too little evidence do not show that the promise held.
            let is_inconclusive = matches!(results.verdict, Verdict::Vacuous | Verdict::Unknown);
            let mut measured = Measured {
                valid: if is_inconclusive { results.valid.max(Validity::Unknown) } else { results.valid },
                anomalies: Default::default(),
                reasons: results.reason_texts(),
                file: self.folder.relative(&file),
            };
            for finding in results.findings_of_all_checks() {
                *measured.anomalies.entry(finding.name().to_owned()).or_default() += 1;
            }
            run.measured.insert(promise.clone(), measured);
            document[promise] = outcome.document;
        }
        document
    }

    /// What the map shows of a run.
    fn figures(&self, document: &Value) -> std::collections::BTreeMap<String, Value> {
        let suite = &self.reports.borrow().suite;
        let figures = suite.map.iter().flat_map(|map| &map.figures);
        figures.filter_map(|figure| Some((figure.label.clone(), figure.of_run(document)?))).collect_tree()
    }

    fn finish(self) -> Reports {
        let mut reports = self.reports.into_inner();
        let took_ms = u64::try_from(self.began.elapsed().as_millis()).ok();
        reports.suite.took_ms = took_ms.map(|took_ms| took_ms.saturating_add(self.earlier_ms));
        reports.suite.conclude();
        reports
    }
}

/// Records a failed measurement, which counts whatever the run's own verdict is.
fn record_failure(run: &mut Run, verdict: Verdict, promise: &str, why: &str) {
    if !run.also.contains(&verdict) {
        run.also.push(verdict);
    }
    run.reasons.push(format!("measuring {promise}: {why}"));
}
