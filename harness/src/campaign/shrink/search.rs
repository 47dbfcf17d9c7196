//! The search for a smaller run: cheap guesses, delta debugging of the scenarios and the faults, then time, clients and keys.
//!
//! Failures are probabilistic, so a candidate must reproduce more than once. Selection still favours lucky candidates,
//! so the result's rate is measured on fresh runs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use clap::{Args, value_parser};
use growler_checker::collections::index_sort::IndexSort;
use serde::Serialize;

use super::candidate::{Candidate, time_of};
use crate::spec::duration;

/// Reproductions that a candidate with fewer faults needs.
const HITS_FOR_FAULTS: u32 = 2;
/// Reproductions that a lighter load needs. It gains less, so it should cost less reliability.
const HITS_FOR_LOAD: u32 = 3;
/// Reproductions that a candidate with fewer scenarios needs. One that is less reliable can be repeated instead.
const HITS_FOR_SCENARIOS: u32 = 3;
/// How often such a scenario is repeated in one run.
const REPEAT: u16 = 4;
/// How many single episodes are guessed.
const GUESSES: usize = 3;

pub(crate) trait Oracle {
    /// Runs a candidate `count` times concurrently, and returns how many runs showed the anomaly. None: stop now.
    fn run(&mut self, candidate: &Candidate, count: u32) -> Option<u32>;
    /// Receives the decision on the candidate that ran last.
    fn decided(&mut self, candidate: &Candidate, tally: Tally, accepted: bool);
    /// The time since the search began.
    fn elapsed(&self) -> Duration;
    /// The expected duration of one run.
    fn cost(&self, candidate: &Candidate) -> Duration;
    /// Called when the search is over and the measurement begins.
    fn measuring(&mut self, best: &Candidate);
}

/// The limits on the search's time and runs.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Limits {
    /// Time for the search and the final measurement
    #[arg(long, default_value = "10m", value_parser = duration, value_name = "TIME")]
    pub(crate) budget: Duration,

    /// Most runs of each candidate; raise it for a rare failure
    #[arg(long, default_value_t = 4, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    pub(crate) tries: u32,

    /// Fresh runs that measure how often the result reproduces
    #[arg(long, default_value_t = 10, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    pub(crate) repeat: u32,

    /// Concurrent runs of a candidate; they must not share nodes or ports
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = value_parser!(u32).range(1..=64))]
    pub(crate) parallel: u32,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Tally {
    pub(crate) reproduced: u32,
    pub(crate) runs: u32,
}

impl Tally {
    /// Wilson's 95 % interval of the rate.
    pub(crate) fn interval(self) -> [f64; 2] {
        let (hits, runs, z) = (f64::from(self.reproduced), f64::from(self.runs), 1.96_f64);
        if self.runs == 0 {
            return [0.0, 1.0];
        }
        let half = z * (hits * (runs - hits) / runs + z * z / 4.0).sqrt();
        [-half, half].map(|side| ((hits + z * z / 2.0 + side) / (runs + z * z)).clamp(0.0, 1.0))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Stop {
    /// No candidate was left.
    Finished,
    Budget,
    Interrupted,
}

#[derive(Debug)]
pub(crate) struct Shrunk {
    /// The smallest candidate that reproduced. None if not even the original did.
    pub(crate) best: Option<Candidate>,
    /// Runs of it that played no part in choosing it.
    pub(crate) fresh: Tally,
    pub(crate) stop: Stop,
}

/// Shrinks a run that showed the anomaly at the times `findings`.
pub(crate) fn shrink(
    original: &Candidate,
    findings: &[u64],
    limits: Limits,
    oracle: &mut dyn Oracle,
) -> Shrunk {
    let best = original.clone();
    let mut search = Search {
        oracle,
        limits,
        best,
        reproduced: false,
        packs: false,
        rejected: Vec::new(),
        skipped: false,
    };
    let mut stop = match search.reduce(findings) {
        Ok(()) if search.skipped => Stop::Budget,
        Ok(()) => Stop::Finished,
        Err(Interrupted) => Stop::Interrupted,
    };
    let mut fresh = Tally::default();
    if search.reproduced && stop != Stop::Interrupted && search.measure(&mut fresh).is_err() {
        stop = Stop::Interrupted;
    }
    Shrunk { best: search.reproduced.then_some(search.best), fresh, stop }
}

struct Interrupted;

struct Search<'a> {
    oracle: &'a mut dyn Oracle,
    limits: Limits,
    best: Candidate,
    /// Whether `best` has reproduced.
    reproduced: bool,
    /// Whether the anomaly survived moving the faults to the start.
    packs: bool,
    rejected: Vec<Candidate>,
    /// Whether the budget ruled out a run.
    skipped: bool,
}

impl Search<'_> {
    fn reduce(&mut self, findings: &[u64]) -> Result<(), Interrupted> {
        let has_scenarios = !self.best.scenarios.is_empty();
        let (guesses, hits) = match has_scenarios {
            true => (scenario_guesses(&self.best, findings), HITS_FOR_SCENARIOS),
            false => (guesses(&self.best, findings), HITS_FOR_FAULTS),
        };
        for guess in guesses {
            if self.attempt(guess, hits)? {
                self.packs = !has_scenarios;
                break;
            }
        }
        if !self.reproduced && !self.attempt(self.best.clone(), 1)? {
            return Ok(());
        }

        self.remove(|best| singly(best.scenarios.len()), Self::keep_scenarios)?;
        self.remove(|best| best.episodes().into_iter().map(Vec::from_iter).collect(), Self::keep_faults)?;
        self.remove(|best| singly(best.faults.len()), Self::keep_faults)?;
        // Their steps wait for the load's writes, so a lighter load makes them slower and less reliable.
        if !self.best.scenarios.is_empty() {
            return Ok(());
        }

        let all = Vec::from_iter(0..self.best.faults.len());
        if !self.attempt(self.best.packed(&all), HITS_FOR_FAULTS)? {
            self.attempt(self.best.trimmed(), HITS_FOR_FAULTS)?;
        }
        self.lighten(Candidate::halved)?;
        self.lighten(|best| {
            (best.clients > 1).then(|| Candidate { clients: best.clients / 2, ..best.clone() })
        })?;
        self.lighten(|best| (best.keys > 1).then(|| Candidate { keys: best.keys / 2, ..best.clone() }))
    }

    /// Zeller's ddmin over groups of faults or scenarios: tries each chunk alone, then the rest without it, then smaller chunks.
    fn remove(
        &mut self,
        groups_of: fn(&Candidate) -> Vec<Vec<usize>>,
        keep: fn(&mut Self, &[usize]) -> Result<bool, Interrupted>,
    ) -> Result<(), Interrupted> {
        let mut parts = 2;
        'smaller: loop {
            let groups = groups_of(&self.best);
            if groups.is_empty() {
                return Ok(());
            }
            let size = groups.len().div_ceil(parts);
            let chunks: Vec<Vec<usize>> = groups.chunks(size).map(<[_]>::concat).collect();
            for chunk in chunks.iter().filter(|_| chunks.len() > 1) {
                if keep(self, chunk)? {
                    parts = 2;
                    continue 'smaller;
                }
            }
            for chunk in &chunks {
                let rest = Vec::from_iter(groups.concat().into_iter().filter(|index| !chunk.contains(index)));
                if keep(self, &rest)? {
                    parts = (parts - 1).max(2);
                    continue 'smaller;
                }
            }
            if size == 1 {
                return Ok(());
            }
            parts *= 2;
        }
    }

    fn keep_scenarios(&mut self, scenarios: &[usize]) -> Result<bool, Interrupted> {
        self.attempt(self.best.with_scenarios(scenarios, None), HITS_FOR_SCENARIOS)
    }

    fn keep_faults(&mut self, faults: &[usize]) -> Result<bool, Interrupted> {
        let candidate = if self.packs { self.best.packed(faults) } else { self.best.only(faults) };
        self.attempt(candidate, HITS_FOR_FAULTS)
    }

    /// Takes this step for as long as the anomaly shows.
    fn lighten(&mut self, step: fn(&Candidate) -> Option<Candidate>) -> Result<(), Interrupted> {
        while let Some(lighter) = step(&self.best)
            && self.attempt(lighter, HITS_FOR_LOAD)?
        {}
        Ok(())
    }

    /// Runs a candidate until it has enough reproductions, and becomes the best, or can no longer get them.
    fn attempt(&mut self, candidate: Candidate, hits: u32) -> Result<bool, Interrupted> {
        if self.reproduced && (candidate == self.best || self.rejected.contains(&candidate)) {
            return Ok(false);
        }
        let Limits { budget, tries, repeat, parallel } = self.limits;
        let (hits, mut tally) = (hits.min(tries), Tally::default());
        while tally.reproduced < hits && tries - tally.runs >= hits - tally.reproduced {
            let measured = if self.reproduced { &self.best } else { &candidate };
            let reserve =
                self.oracle.cost(measured).saturating_mul(repeat.div_ceil(parallel)).min(budget / 3);
            if !self.fits(&candidate, reserve) {
                self.skipped = true;
                break;
            }
            self.run(&candidate, parallel.min(tries - tally.runs), &mut tally)?;
        }
        let accepted = tally.reproduced >= hits;
        if tally.runs > 0 {
            self.oracle.decided(&candidate, tally, accepted);
        }
        if accepted {
            (self.best, self.reproduced) = (candidate, true);
        } else if tally.runs > 0 {
            self.rejected.push(candidate);
        }
        Ok(accepted)
    }

    /// Runs the best candidate a number of times that does not depend on the outcomes.
    fn measure(&mut self, fresh: &mut Tally) -> Result<(), Interrupted> {
        let (best, Limits { repeat, parallel, .. }) = (self.best.clone(), self.limits);
        self.oracle.measuring(&best);
        while fresh.runs < repeat && self.fits(&best, Duration::ZERO) {
            self.run(&best, parallel.min(repeat - fresh.runs), fresh)?;
        }
        Ok(())
    }

    fn fits(&self, candidate: &Candidate, reserve: Duration) -> bool {
        let left = self.limits.budget.saturating_sub(self.oracle.elapsed());
        self.oracle.cost(candidate).saturating_add(reserve) <= left
    }

    fn run(&mut self, candidate: &Candidate, count: u32, tally: &mut Tally) -> Result<(), Interrupted> {
        tally.reproduced += self.oracle.run(candidate, count).ok_or(Interrupted)?;
        tally.runs += count;
        Ok(())
    }
}

fn singly(count: usize) -> Vec<Vec<usize>> {
    (0..count).map(|index| vec![index]).collect()
}

/// The scenarios that findings followed, the earliest first: later findings may only repeat a loss. Each is tried once, then
/// repeated, and then the first with its predecessors.
fn scenario_guesses(original: &Candidate, findings: &[u64]) -> Vec<Candidate> {
    let starts: Vec<_> = original.scenarios.iter().map(|one| one.actual.unwrap_or_default()[0]).collect();
    let mut begun: Vec<_> = findings.iter().map(|at| starts.partition_point(|start| start <= at)).collect();
    begun.sort_unstable();
    begun.dedup();

    let mut guesses = Vec::new();
    if begun.first() == Some(&0) {
        guesses.push(Candidate { time: time_of(&[]), ..original.with_scenarios(&[], None).only(&[]) });
    }
    let suspects = begun.iter().filter_map(|count| count.checked_sub(1)).take(GUESSES);
    for repeat in [None, Some(REPEAT)] {
        guesses.extend(suspects.clone().map(|index| original.with_scenarios(&[index], repeat)));
    }

    let end = begun.first().copied().unwrap_or(0);
    for count in [2, 4, end].into_iter().filter(|count| (2..=end).contains(count)) {
        guesses.push(original.with_scenarios(&Vec::from_iter(end - count..end), None));
    }
    guesses.dedup();
    guesses
}

/// Short runs that are likely to reproduce: each episode that many findings followed, then more and more of the episodes
/// before the first finding.
fn guesses(original: &Candidate, findings: &[u64]) -> Vec<Candidate> {
    let episodes = original.episodes();
    let begun = |at: u64| episodes.partition_point(|episode| original.faults[episode.start].due()[0] <= at);
    let first = findings.iter().min().copied();
    let mut guesses = Vec::new();
    if let Some(at) = first.filter(|at| begun(*at) == 0) {
        let time = Duration::from_secs(Duration::from_nanos(at).as_secs() + 5).min(original.time);
        guesses.push(Candidate { time, ..original.only(&[]) });
    }
    let mut votes: BTreeMap<usize, usize> = BTreeMap::new();
    for episode in findings.iter().filter_map(|at| begun(*at).checked_sub(1)) {
        *votes.entry(episode).or_default() += 1;
    }
    let mut likely = Vec::from_iter(votes);
    likely.index_sort_by_key(|&(_, votes)| Reverse(votes));
    let mut spans: Vec<_> = likely.iter().take(GUESSES).map(|&(episode, _)| (episode, episode + 1)).collect();
    let end = first.map_or(episodes.len(), begun);
    spans.extend([2, 4, end].map(|count| (end.saturating_sub(count), end)));
    for (from, to) in spans.into_iter().filter(|(from, to)| from < to) {
        let guess = original.packed(&Vec::from_iter(episodes[from].start..episodes[to - 1].end));
        if !guesses.contains(&guess) {
            guesses.push(guess);
        }
    }
    guesses.retain(|guess| guess != original);
    guesses
}

#[cfg(test)]
mod tests;
