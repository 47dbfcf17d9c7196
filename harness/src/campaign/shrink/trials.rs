//! The search's oracle: candidates as runs of `growler test`.
//!
//! At most two finished runs stay on disk: one of the best candidate, and one of the candidate being tried.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use growler_results::verdict::Verdict;

use super::candidate::Candidate;
use super::original::shows;
use super::search::{Oracle, Tally};
use super::session::{Session, check, remove};
use crate::campaign::suite::outcome::Outcome;
use crate::error::{Blame, CommandError};
use crate::terminal::{say, warn};

/// Shorter candidates gain too little from `--fail-fast`.
const FAIL_FAST_FROM: Duration = Duration::from_secs(10);

/// A run that showed the anomaly.
struct Example {
    /// Its `--out`.
    out: PathBuf,
    run: Option<String>,
}

pub(crate) struct Trials<'a> {
    session: &'a Session,
    anomaly: &'a str,
    began: Instant,
    /// What the last batch took beyond its load.
    overhead: Duration,
    fail_fast: bool,
    measuring: bool,
    latest: Option<Example>,
    best: Option<Example>,
    pub(crate) runs: u32,
    /// How many of them could not be carried out or checked.
    pub(crate) errors: u32,
    /// Why the last of those could not.
    pub(crate) last_error: Option<String>,
    /// What ended the search, if growler could not write its own files.
    pub(crate) failure: Option<CommandError>,
}

impl<'a> Trials<'a> {
    pub(crate) fn new(session: &'a Session, anomaly: &'a str) -> Self {
        Self {
            session,
            anomaly,
            began: Instant::now(),
            overhead: Duration::from_secs(1),
            fail_fast: true,
            measuring: false,
            latest: None,
            best: None,
            runs: 0,
            errors: 0,
            last_error: None,
            failure: None,
        }
    }

    /// Removes every run but a failing one of the best candidate, and returns that one's directory.
    pub(crate) fn example(&mut self) -> Option<String> {
        replace(&mut self.latest, None);
        self.best.as_ref()?.run.clone()
    }

    fn batch(&mut self, candidate: &Candidate, count: u32) -> Result<u32, CommandError> {
        let mut arguments = self.session.prepare(candidate)?;
        if check(&arguments).is_err() {
            // Such as too few keys for the workload.
            return Ok(0);
        }
        let mut early = arguments.clone();
        early.enable("fail-fast");
        let is_long = candidate.time > FAIL_FAST_FROM && !arguments.has("fail-fast");
        let stops_early = self.fail_fast && is_long && check(&early).is_ok();
        if stops_early {
            arguments = early;
        }
        let directory = |n: u32| self.session.directory.join(format!("run-{}", self.runs + n));
        let directories: Vec<PathBuf> = (1..=count).map(directory).collect();
        directories.iter().try_for_each(std::fs::create_dir).environment()?;
        self.runs += count;
        let began = Instant::now();
        let ended = self.session.run_in(&arguments, &directories);
        self.overhead = began.elapsed().saturating_sub(candidate.time);
        let (mut hits, mut masked) = (0, 0);
        for (tested, out) in ended.into_iter().zip(directories) {
            let verdict = tested.verdict;
            if self.record(tested, out) {
                hits += 1;
            } else if stops_early && verdict == Verdict::Violation {
                masked += 1;
            }
        }
        if masked > 0 && !self.session.is_interrupted() {
            // Another anomaly stopped these runs before ours could show.
            self.fail_fast = false;
            hits += self.batch(candidate, masked)?;
        }
        Ok(hits)
    }

    /// Whether the run showed the anomaly. Otherwise it is removed.
    fn record(&mut self, tested: Outcome, out: PathBuf) -> bool {
        if let Some(results) = tested.results.filter(|results| shows(results, self.anomaly)) {
            let slot = if self.measuring { &mut self.best } else { &mut self.latest };
            replace(slot, Some(Example { out, run: results.run }));
            return true;
        }
        if matches!(
            tested.verdict,
            Verdict::Unknown | Verdict::Environment | Verdict::Usage | Verdict::Internal
        ) {
            let why = format!("{}: {}", tested.verdict, tested.reasons.first().map_or("", String::as_str));
            if self.last_error.as_ref() != Some(&why) {
                warn(&format!("warning: a run ended as {why}"));
            }
            (self.errors, self.last_error) = (self.errors + 1, Some(why));
        }
        remove(&out);
        false
    }
}

fn replace(slot: &mut Option<Example>, new: Option<Example>) {
    if let Some(old) = std::mem::replace(slot, new) {
        remove(&old.out);
    }
}

impl Oracle for Trials<'_> {
    fn run(&mut self, candidate: &Candidate, count: u32) -> Option<u32> {
        let hits = self.batch(candidate, count).map_err(|e| self.failure = Some(e)).ok();
        hits.filter(|_| !self.session.is_interrupted())
    }

    fn decided(&mut self, candidate: &Candidate, tally: Tally, accepted: bool) {
        let (seconds, decision) = (self.elapsed().as_secs(), if accepted { "kept" } else { "rejected" });
        let Tally { reproduced, runs } = tally;
        say(&format!("{seconds:>4} s  {decision:<8}  {reproduced}/{runs}  {}", candidate.describe()));
        if accepted {
            replace(&mut self.best, self.latest.take());
        }
        replace(&mut self.latest, None);
    }

    fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    fn cost(&self, candidate: &Candidate) -> Duration {
        candidate.time.saturating_add(self.overhead)
    }

    fn measuring(&mut self, best: &Candidate) {
        // The rate must be that of the printed command.
        (self.measuring, self.fail_fast) = (true, false);
        say(&format!("{:>4} s  measuring {}", self.elapsed().as_secs(), best.describe()));
    }
}
