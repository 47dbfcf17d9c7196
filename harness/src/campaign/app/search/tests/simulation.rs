//! Simulated suites for the tests of the search, with the real survey and matcher.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use growler_results::files::app::{AppFailure, Coverage, FindingStatus, SetAsideTest};
use growler_workloads::deviation::{Applied, CallRecord, Effect, Kind, Matcher, Outline, Rule, Survey};
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use crate::campaign::app::finding::Finding;
use crate::campaign::app::gate::Gate;
use crate::campaign::app::roster::Roster;
use crate::campaign::app::run::Run;
use crate::campaign::app::runner::Stop;
use crate::campaign::app::schedule::{Gaps, Schedule};
use crate::campaign::app::search::{Experiment, Search};
use crate::campaign::app::test_report::{Test, TestName, TestReport};

const EFFECTS: [Effect; 4] =
    [Effect::ErrorAfterWrite, Effect::NoResponse, Effect::InternalError, Effect::Throttled];

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Order {
    Fixed,
    Shuffled,
    Parallel,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Keys {
    Fixed,
    Random,
    /// From a counter that all tests share.
    Counted,
    /// The same in both clean runs, and then others.
    Drifting,
    /// All tests write one item.
    Shared,
}

/// Tests of the same number of writes. The lines are numbered across the tests.
#[derive(Debug, Clone, Copy)]
pub(super) struct Suite {
    pub(super) tests: u64,
    pub(super) calls: u64,
    pub(super) shapes: u64,
    pub(super) order: Order,
    pub(super) keys: Keys,
    pub(super) has_table_per_test: bool,
    /// A test fails with more retries.
    pub(super) patience: usize,
    pub(super) flakiness: f64,
    /// How often the first test fails by itself.
    pub(super) flakiness_of_first: f64,
    pub(super) has_junit: bool,
    /// Whether the retry of a faulty call fails, which ends its test.
    pub(super) is_visible: bool,
    /// Whether the ambiguous writes of these lines fail their test.
    pub(super) is_broken: fn(&[u64]) -> bool,
    /// The lines that are broken as well, one bit for each.
    pub(super) faulty_lines: u64,
    pub(super) effects: &'static [Effect],
    /// Whether a last test fails whenever another does.
    pub(super) has_summary_test: bool,
    /// A line that allows no effect once the other one has deviated.
    pub(super) dependency: Option<[u64; 2]>,
    /// Whether the first failure ends the run.
    pub(super) bails: bool,
    /// How often the first item of a page is one that the filter rejects. A broken line stops at its first page.
    pub(super) chance_of_empty_page: f64,
    /// How often a failure crashes the command, which then reports no test.
    pub(super) chance_of_crash: f64,
    /// Whether a failure that does not crash it is also reported under some other test, as a late exception is.
    pub(super) fails_late: bool,
}

pub(super) const SUITE: Suite = Suite {
    tests: 30,
    calls: 3,
    shapes: 3,
    order: Order::Fixed,
    keys: Keys::Fixed,
    has_table_per_test: false,
    patience: usize::MAX,
    flakiness: 0.0,
    flakiness_of_first: 0.0,
    has_junit: true,
    is_visible: false,
    is_broken: |_| false,
    faulty_lines: 0,
    effects: &EFFECTS,
    has_summary_test: false,
    dependency: None,
    bails: false,
    chance_of_empty_page: 0.0,
    chance_of_crash: 0.0,
    fails_late: false,
};

pub(super) struct Outcome {
    pub(super) findings: Vec<Finding>,
    pub(super) coverage: Vec<Coverage>,
    pub(super) set_aside: Vec<SetAsideTest>,
    pub(super) overloads: usize,
    pub(super) gaps: Gaps,
    pub(super) not_run: usize,
    pub(super) hidden_tests: usize,
    pub(super) failures_of_first: u32,
    pub(super) unexplained: Vec<String>,
    pub(super) runs: u32,
}

impl Outcome {
    /// The failing tests of each finding, which must be confirmed.
    #[track_caller]
    pub(super) fn tests(&self) -> Vec<String> {
        assert!(self.findings.iter().all(|finding| finding.status == FindingStatus::Confirmed));
        let tests = self.findings.iter().map(|finding| Vec::from_iter(names(finding)).join(" "));
        Vec::from_iter(tests.collect::<BTreeSet<_>>())
    }

    pub(super) fn has(&self, status: FindingStatus) -> bool {
        self.findings.iter().any(|finding| finding.status == status)
    }

    pub(super) fn baseline(&self) -> Gate {
        let known = self.findings.iter().map(|finding| (finding.case.clone().unwrap(), names(finding)));
        Gate { known: known.collect(), ..Gate::default() }
    }
}

pub(super) fn names(finding: &Finding) -> BTreeSet<String> {
    finding.tests.iter().filter_map(Test::name).map(|name| name.full.clone()).collect()
}

pub(super) fn word(number: u64) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).collect()
}

impl Suite {
    pub(super) fn is_failed_by(&self, lines: &[u64]) -> bool {
        (self.is_broken)(lines) || lines.iter().any(|&line| line < 64 && self.faulty_lines >> line & 1 == 1)
    }

    fn lines(&self, random: &mut ChaCha8Rng) -> Vec<u64> {
        let mut tests = Vec::from_iter(0..self.tests);
        if self.order == Order::Shuffled {
            tests.shuffle(random);
        }

        let mut pending: Vec<_> =
            tests.iter().map(|test| test * self.calls..(test + 1) * self.calls).collect();
        let workers = if self.order == Order::Parallel { 4 } else { 1 };
        let mut lines = Vec::new();
        while !pending.is_empty() {
            let worker = random.random_range(0..pending.len().min(workers));
            lines.extend(pending[worker].next());
            pending.retain(|rest| !rest.is_empty());
        }
        lines
    }

    fn calls(&self, run: u32, random: &mut ChaCha8Rng) -> Vec<(u64, CallRecord)> {
        let mut calls = Vec::new();
        for line in self.lines(random) {
            let table = if self.has_table_per_test { line / self.calls } else { 0 };
            let name = if self.has_table_per_test { format!("t{run}-{table}") } else { "shop".to_owned() };
            let outline = Arc::new(Outline::bare(&word(line % self.shapes), [name].into()));
            let key = match self.keys {
                Keys::Fixed => word(line),
                Keys::Shared => word(0),
                Keys::Random => word(random.random()),
                Keys::Counted => format!("user{}", calls.len()),
                Keys::Drifting => format!("{} {}", word(line), run > 2),
            };

            let mut call = CallRecord {
                outline,
                table,
                written: vec![if matches!(self.keys, Keys::Shared) { 0 } else { line }],
                effects: self.effects.into(),
                ..CallRecord::default()
            };
            call.values.add("pk", &key);
            // A real suite has some call that shows its order.
            if line % self.shapes == 0 {
                call.values.add("name", &word(line));
            }
            calls.push((line, call));
        }
        calls
    }

    fn run(&self, survey: &Survey, plan: &[Rule], number: u32, random: &mut ChaCha8Rng) -> Run {
        let mut run = Run::default();
        let mut matcher = Matcher::new(plan);
        let mut hits = Vec::new();
        let mut stopped = BTreeMap::new();
        for (line, mut call) in self.calls(number, random) {
            if stopped.contains_key(&(line / self.calls)) || (self.bails && !stopped.is_empty()) {
                continue;
            }
            if let Some([dependent, other]) = self.dependency
                && line == dependent
                && hits.iter().any(|(earlier, _)| *earlier == other)
            {
                call.effects.clear();
            }
            let Some(hit) = matcher.choose(&call.outline.shape(Some(&survey.names)), &call, false) else {
                continue;
            };
            let effect = hit.rule.effect;
            let is_empty_page = effect.is_blanket() && random.random_bool(self.chance_of_empty_page);
            if effect == Effect::EmptyFirstPage && !is_empty_page {
                continue;
            }

            hits.push((line, effect.is_ambiguous() || is_empty_page));
            let is_faulty = (effect.is_ambiguous() || effect.is_blanket()) && self.is_failed_by(&[line]);
            if is_faulty && self.is_visible && (effect.is_ambiguous() || is_empty_page) {
                stopped.insert(line / self.calls, line);
            }
            run.journal.applied.push(Applied {
                hit,
                is_recovered: !(is_faulty && self.is_visible),
                is_empty_page,
                tables: BTreeSet::new(),
                exchanges: Vec::new(),
            });
        }

        run.journal.equivalent_calls = matcher.equivalent_calls();
        self.judge(&mut run, &hits, &stopped, random);
        run
    }

    /// Writes a run's results. Each of the `hits` is a line, and whether its deviation fails a broken one.
    fn judge(
        &self,
        run: &mut Run,
        hits: &[(u64, bool)],
        stopped: &BTreeMap<u64, u64>,
        random: &mut ChaCha8Rng,
    ) {
        for test in 0..self.tests {
            if self.bails && !run.report.failed.is_empty() {
                break;
            }

            let own: Vec<_> = hits.iter().filter(|(line, _)| line / self.calls == test).collect();
            let harmed: Vec<_> =
                own.iter().filter(|(_, is_harmful)| *is_harmful).map(|(line, _)| *line).collect();
            let is_unlucky =
                test == 0 && self.flakiness_of_first > 0.0 && random.random_bool(self.flakiness_of_first);
            let name = TestName { full: test.to_string(), short: test.to_string() };
            if own.len() > self.patience || self.is_failed_by(&harmed) || is_unlucky {
                let frames = Vec::from_iter(stopped.get(&test).map(u64::to_string));
                run.report.failure_order.push(name.clone());
                run.report.failed.insert(name, AppFailure { frames, ..AppFailure::default() });
            } else {
                run.report.passed.insert(name);
            }
        }

        if self.fails_late && !run.report.failed.is_empty() {
            let other = random.random_range(1..4).to_string();
            let name = TestName { full: other.clone(), short: other };
            run.report.passed.remove(&name);
            run.report.failed.insert(name, AppFailure::default());
        }

        let summary = TestName { full: "all".to_owned(), short: "all".to_owned() };
        if self.has_summary_test && run.report.failed.is_empty() {
            run.report.passed.insert(summary);
        } else if self.has_summary_test {
            run.report.failed.insert(summary, AppFailure::default());
        }

        let has_failed = !run.report.failed.is_empty() || random.random_bool(self.flakiness);
        let has_crashed =
            has_failed && self.chance_of_crash > 0.0 && random.random_bool(self.chance_of_crash);
        if !self.has_junit || has_crashed {
            run.report = TestReport::default();
        }
        run.result.exit_code = Some(has_failed.into());
    }

    /// Searches for at most `limit` runs.
    pub(super) fn search_with(&self, gate: &Gate, seed: u64, limit: u32) -> Outcome {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let clean =
            [1, 2].map(|run| Vec::from_iter(self.calls(run, &mut random).into_iter().map(|(_, call)| call)));
        let survey = Survey::of([&clean[0], &clean[1]], &[], &|_| false);

        let runs = Cell::new(2);
        let mut oracle = |plan: &[Rule]| {
            if runs.get() == limit {
                return Err(Stop::Time(None));
            }
            runs.set(runs.get() + 1);
            Ok(self.run(&survey, plan, runs.get(), &mut random))
        };

        let passing = Self { flakiness: 0.0, flakiness_of_first: 0.0, ..*self };
        let clean = passing.run(&survey, &[], 1, &mut ChaCha8Rng::seed_from_u64(seed));
        let roster = Roster::new(&[&clean, &clean], gate.set_aside.clone());
        let mut search =
            Search::new(Experiment::new(Schedule::new(&survey, gate, seed), roster, gate, &mut oracle), 0);
        let _ = search.run();

        let Experiment { schedule, roster, .. } = &search.experiment;
        let coverage = Kind::ALL.map(|kind| schedule.coverage(kind)).into();
        let set_aside = roster.set_aside_tests();
        let first = TestName { full: "0".to_owned(), short: "0".to_owned() };
        Outcome {
            failures_of_first: roster.failure_count(&Test::Named(first)),
            unexplained: search.unexplained_tests().iter().map(|name| name.full.clone()).collect(),
            coverage,
            set_aside,
            overloads: search.overloads,
            gaps: schedule.gaps(),
            hidden_tests: search.hidden_tests.len(),
            not_run: search.experiment.not_run.len(),
            findings: search.findings,
            runs: runs.get(),
        }
    }

    pub(super) fn search(&self, seed: u64) -> Outcome {
        let outcome = self.search_with(&Gate::default(), seed, 1_000);
        assert!(outcome.runs < 1_000, "{self:?}");
        outcome
    }

    pub(super) fn variants(self) -> Vec<Self> {
        let mut variants = Vec::new();
        for order in [Order::Fixed, Order::Shuffled, Order::Parallel] {
            for keys in [Keys::Fixed, Keys::Random, Keys::Counted] {
                variants.extend([false, true].map(|has_table_per_test| Self {
                    order,
                    keys,
                    has_table_per_test,
                    ..self
                }));
            }
        }
        variants
    }
}
