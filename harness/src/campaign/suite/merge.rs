//! `growler merge`: the shards of a suite as one ordinary suite.
//!
//! The shards are only read. Each run of the suite must have a final result in one of them, and of several results the
//! most severe is kept, so that repeating a shard cannot make it pass. Only an environment error yields to a later result.

mod copy;
mod shards;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use growler_results::files::suite::{Merge, Row, Run, SuiteFile, SuiteFolder};
use growler_results::verdict::Verdict;

use self::shards::StoredShard;
use super::outcome::Outcome;
use super::reports::Reports;
use super::{record, salvage};
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::terminal::say;

/// Merges the shards at or below `roots` into a new suite in `out`, whose reports are then to be published.
pub(crate) fn merge(roots: &[PathBuf], out: &Path) -> Result<Reports, CommandError> {
    let all = shards::find(roots).usage()?;
    let first = all.first().context("there is no shard").internal()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().environment()?;
    runtime.block_on(async {
        let interrupt = Interrupt::install().environment()?;
        let folder = SuiteFolder::create(out, &first.suite.name, jiff::Timestamp::now()).environment()?;
        all.iter()
            .for_each(|found| say(&format!("shard {}: {}", found.shard, found.folder.path().display())));
        let problems = shards::problems(&all, first.shard.count);
        let mut merger = Merger { suite: without_results(first, &all), folder, interrupt, problems };
        for row in 0..merger.suite.rows.len() {
            merger.add_row(row, &all).await;
        }
        Ok(merger.finish(first.shard.count))
    })
}

/// The whole suite, before any run has ended.
fn without_results(first: &StoredShard, all: &[StoredShard]) -> SuiteFile {
    let suites = || all.iter().map(|found| &found.suite);
    let runs = || first.suite.seeds.iter().map(|seed| Run { seed: *seed, ..Run::default() }).collect();
    SuiteFile {
        name: first.suite.name.clone(),
        started: suites().map(|suite| suite.started.clone()).min().unwrap_or_default(),
        took_ms: suites().filter_map(|suite| suite.took_ms).max(),
        command: record::without_options(&first.suite.command, &["--shard", "--out"]),
        versions: first.suite.versions.clone(),
        parallel: suites().map(|suite| suite.parallel).max().unwrap_or(1),
        seeds: first.suite.seeds.clone(),
        map: first.suite.map.clone(),
        rows: first.suite.rows.iter().map(|row| Row { verdict: None, runs: runs(), ..row.clone() }).collect(),
        ..SuiteFile::default()
    }
}

struct Merger {
    suite: SuiteFile,
    folder: SuiteFolder,
    interrupt: Interrupt,
    problems: Vec<String>,
}

/// One result of a run.
struct Attempt<'a> {
    found: &'a StoredShard,
    run: Run,
    /// What its files show, if its shard did not record that.
    salvaged: Option<Outcome>,
}

impl Attempt<'_> {
    /// The name of a run's directory is its start time. A resumed shard keeps its own start, and adds to its duration.
    fn is_after(&self, other: &Attempt<'_>) -> bool {
        let start = |run: &Run| Path::new(run.run.as_ref()?).file_name().map(ToOwned::to_owned);
        let (one, another) = (&self.found.suite, &other.found.suite);
        match (start(&self.run), start(&other.run)) {
            (Some(later), Some(earlier)) => later > earlier,
            _ => (&one.started, one.took_ms) > (&another.started, another.took_ms),
        }
    }
}

impl Merger {
    async fn add_row(&mut self, row: usize, all: &[StoredShard]) {
        let mut by_seed: BTreeMap<u64, Vec<Attempt<'_>>> = BTreeMap::new();
        for found in all {
            record::copy_notes(&mut self.suite, row, &found.suite);
            for run in &found.suite.rows[row].runs {
                let recorded = || Attempt { found, run: run.clone(), salvaged: None };
                let attempt = self.salvage(found, row, run).await.unwrap_or_else(recorded);
                by_seed.entry(run.seed).or_default().push(attempt);
            }
        }
        for (at, seed) in self.suite.seeds.clone().into_iter().enumerate() {
            // Signals are handled only while this task waits.
            tokio::task::yield_now().await;
            if self.interrupt.requested() {
                break;
            }
            if let Some(attempt) = self.choose(row, by_seed.remove(&seed).unwrap_or_default()) {
                self.keep(row, at, attempt);
            }
        }
        let row = &mut self.suite.rows[row];
        row.verdict = row.runs.iter().filter_map(|run| run.counts_as).reduce(Verdict::combine);
    }

    /// A failure that the shard was killed too early to record, or that a killed run's history holds.
    async fn salvage<'a>(&self, found: &'a StoredShard, row: usize, recorded: &Run) -> Option<Attempt<'a>> {
        let (planned, stem) = (&self.suite.rows[row], record::stem(&self.suite, row, recorded.seed));
        if record::is_settled(planned, recorded) || self.interrupt.requested() {
            return None;
        }
        let relative = salvage::last_attempt(&found.folder, &stem)?;
        let (directory, log) = (found.folder.directory(&relative)?, salvage::log_of(&self.folder, "merge"));
        let outcome = salvage::examine(&directory, &log, &self.interrupt).await?;
        if record::is_final(planned, recorded) && !salvage::is_settled(planned, &outcome) {
            return None;
        }
        let log = Some(format!("logs/{stem}.log"));
        let mut run = Run { run: Some(relative), log, ..outcome.to_run(recorded.seed) };
        run.counts_as = record::counts_as(planned, &run);
        let is_failure = record::is_final(planned, &run) && run.counts_as != Some(Verdict::Pass);
        is_failure.then_some(Attempt { found, run, salvaged: Some(outcome) })
    }

    /// Drops the environment errors that a later result replaces, with a note.
    fn without_repeated<'a>(&mut self, row: usize, attempts: Vec<Attempt<'a>>) -> Vec<Attempt<'a>> {
        let planned = &self.suite.rows[row];
        let is_replaced = |attempt: &Attempt<'_>| {
            record::is_repeatable(planned, &attempt.run)
                && attempt.salvaged.as_ref().is_none_or(|outcome| !salvage::is_settled(planned, outcome))
                && attempts
                    .iter()
                    .any(|other| record::is_final(planned, &other.run) && other.is_after(attempt))
        };
        let replaced: Vec<bool> = attempts.iter().map(is_replaced).collect();
        let mut kept = Vec::new();
        for (attempt, is_replaced) in attempts.into_iter().zip(replaced) {
            if is_replaced {
                let note = format!("seed {}: a later result replaces an environment error", attempt.run.seed);
                record::add_note(&mut self.suite, row, note);
            } else {
                kept.push(attempt);
            }
        }
        kept
    }

    /// The most severe final result of a run; without any, one that says how far the run came.
    fn choose<'a>(&mut self, row: usize, attempts: Vec<Attempt<'a>>) -> Option<Attempt<'a>> {
        let mut attempts = self.without_repeated(row, attempts);
        let planned = &self.suite.rows[row];
        let is_final = |attempt: &Attempt<'_>| record::is_final(planned, &attempt.run);
        attempts.sort_by_cached_key(|attempt| {
            let Attempt { found, run, salvaged } = attempt;
            let has_files = run.run.as_ref().is_some_and(|path| found.folder.directory(path).is_some());
            (is_final(attempt), severity(run.counts_as), severity(run.verdict), salvaged.is_none(), has_files)
        });
        let kept = attempts.pop()?;
        // A copy of the same directory, such as `latest` in an artifact, is no second result.
        let is_other = |other: &&Attempt<'_>| {
            is_final(other) && (&other.run.run, other.run.verdict) != (&kept.run.run, kept.run.verdict)
        };
        let others = attempts.iter().filter(is_other).filter_map(|other| other.run.verdict);
        let mut others: Vec<&str> = others.map(Verdict::name).collect();
        others.dedup();
        if !others.is_empty() {
            let (seed, shard, others) = (kept.run.seed, kept.found.shard, others.join(", "));
            let note = format!(
                "seed {seed} ran more than once in shard {shard}: the most severe result counts (not kept: {others})"
            );
            record::add_note(&mut self.suite, row, note);
        }
        Some(kept)
    }

    /// Records a result, and copies its files.
    fn keep(&mut self, row: usize, at: usize, attempt: Attempt<'_>) {
        let Attempt { found, mut run, salvaged } = attempt;
        match copy::run(&mut run, &found.folder, &self.folder) {
            Ok(false) => (),
            Ok(true) => {
                let note =
                    format!("seed {} has no report: shard {} lacks its directory", run.seed, found.shard);
                record::add_note(&mut self.suite, row, note);
            }
            Err(e) => self.problems.push(format!("shard {}: {e:#}", found.shard)),
        }
        if let (Some(outcome), Some(relative)) = (&salvaged, &run.run)
            && let Err(e) = salvage::complete(&self.folder.path().join(relative), outcome)
        {
            record::add_note(&mut self.suite, row, format!("seed {} has no report: {e:#}", run.seed));
        }
        let seed = run.seed;
        self.suite.rows[row].runs[at] = run;
        if let Some(outcome) = salvaged {
            record::add_results(&mut self.suite, row, seed, outcome.results.as_ref());
            self.suite.note_end(row, at);
        } else {
            self.suite.baselines.copy(&self.suite.rows[row].name, seed, &found.suite.baselines);
        }
    }

    fn finish(mut self, shards: u32) -> Reports {
        let absent = self.suite.rows.iter().find_map(|row| {
            let run = row.runs.iter().find(|run| run.verdict.is_none())?;
            Some(format!("no shard has a result for row `{}`, seed {}", row.name, run.seed))
        });
        if self.problems.is_empty() && !self.interrupt.requested() {
            self.problems.extend(absent);
        }
        let mut merge = Merge::default();
        (merge.shards, merge.problems) = (shards, self.problems);
        self.suite.merge = Some(merge);
        self.suite.conclude();
        Reports::new(self.suite, self.folder)
    }
}

/// Greater for a verdict that outranks more others, and least for none.
fn severity(verdict: Option<Verdict>) -> usize {
    let outranked = |verdict: Verdict| {
        Verdict::ALL.into_iter().filter(|other| verdict.combine(*other) == verdict).count()
    };
    verdict.map_or(0, outranked)
}
