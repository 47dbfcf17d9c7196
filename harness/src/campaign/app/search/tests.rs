//! The search against simulated suites, with the real survey and matcher.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use growler_results::internal::{AppFailure, AppFile, Coverage, SetAsideTest};
use growler_results::verdict::Verdict;
use growler_workloads::internal::{Applied, CallRecord, Kind, Matcher, Outline, Survey};
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

use super::super::batch::RETRIES_TOLERATED;
use super::super::gate::Gate;
use super::super::roster::Roster;
use super::super::schedule::{Gaps, Schedule};
use super::super::test_report::TestName;
use super::super::verdict::conclude;
use super::*;

const EFFECTS: [Effect; 4] =
    [Effect::ErrorAfterWrite, Effect::NoResponse, Effect::InternalError, Effect::Throttled];
const SEEDS: Range<u64> = 0..4;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Order {
    Fixed,
    Shuffled,
    Parallel,
}

#[derive(Debug, Clone, Copy)]
enum Keys {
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
struct Suite {
    tests: u64,
    calls: u64,
    shapes: u64,
    order: Order,
    keys: Keys,
    has_table_per_test: bool,
    /// A test fails with more retries.
    patience: usize,
    flakiness: f64,
    /// How often the first test fails by itself.
    flakiness_of_first: f64,
    has_junit: bool,
    /// Whether the retry of a faulty call fails, which ends its test.
    is_visible: bool,
    /// Whether the ambiguous writes of these lines fail their test.
    is_broken: fn(&[u64]) -> bool,
}

const SUITE: Suite = Suite {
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
};

struct Outcome {
    findings: Vec<Finding>,
    coverage: Vec<Coverage>,
    set_aside: Vec<SetAsideTest>,
    overloads: usize,
    gaps: Gaps,
    runs: u32,
}

impl Outcome {
    /// The failing tests of each finding, which must be confirmed.
    #[track_caller]
    fn tests(&self) -> Vec<String> {
        assert!(self.findings.iter().all(|finding| finding.status == FindingStatus::Confirmed));
        let tests = self.findings.iter().map(|finding| Vec::from_iter(names(finding)).join(" "));
        Vec::from_iter(tests.collect::<BTreeSet<_>>())
    }

    fn has(&self, status: FindingStatus) -> bool {
        self.findings.iter().any(|finding| finding.status == status)
    }

    fn baseline(&self) -> Gate {
        let known = self.findings.iter().map(|finding| (finding.case.clone().unwrap(), names(finding)));
        Gate { known: known.collect(), ..Gate::default() }
    }
}

fn names(finding: &Finding) -> BTreeSet<String> {
    finding.tests.iter().filter_map(Test::name).map(|name| name.full.clone()).collect()
}

fn word(number: u64) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).collect()
}

impl Suite {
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
                effects: EFFECTS.into(),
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
        for (line, call) in self.calls(number, random) {
            if stopped.contains_key(&(line / self.calls)) {
                continue;
            }
            let Some(hit) = matcher.choose(&call.outline.shape(Some(&survey.names)), &call, false) else {
                continue;
            };
            hits.push((line, hit.rule.effect));
            let is_faulty = hit.rule.effect.is_ambiguous() && (self.is_broken)(&[line]);
            if is_faulty && self.is_visible {
                stopped.insert(line / self.calls, line);
            }
            run.journal.applied.push(Applied {
                hit,
                is_recovered: !(is_faulty && self.is_visible),
                tables: BTreeSet::new(),
                exchanges: Vec::new(),
            });
        }

        for test in 0..self.tests {
            let own: Vec<_> = hits.iter().filter(|(line, _)| line / self.calls == test).collect();
            let ambiguous: Vec<_> =
                own.iter().filter(|(_, effect)| effect.is_ambiguous()).map(|(line, _)| *line).collect();
            let is_unlucky =
                test == 0 && self.flakiness_of_first > 0.0 && random.random_bool(self.flakiness_of_first);
            let name = TestName { full: test.to_string(), short: test.to_string() };
            if own.len() > self.patience || (self.is_broken)(&ambiguous) || is_unlucky {
                let frames = Vec::from_iter(stopped.get(&test).map(u64::to_string));
                run.report.failure_order.push(name.clone());
                run.report.failed.insert(name, AppFailure { frames, ..AppFailure::default() });
            } else {
                run.report.passed.insert(name);
            }
        }

        let has_failed = !run.report.failed.is_empty() || random.random_bool(self.flakiness);
        if !self.has_junit {
            run.report = Default::default();
        }
        run.result.exit_code = Some(has_failed.into());
        run.journal.twins = matcher.twins();
        run
    }

    /// Searches for at most `limit` runs.
    fn search_with(&self, gate: &Gate, seed: u64, limit: u32) -> Outcome {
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
        let set_aside = roster.set_aside_tests(gate.is_update);
        Outcome {
            coverage,
            set_aside,
            overloads: search.overloads,
            gaps: schedule.gaps(),
            findings: search.findings,
            runs: runs.get(),
        }
    }

    fn search(&self, seed: u64) -> Outcome {
        let outcome = self.search_with(&Gate::default(), seed, 1_000);
        assert!(outcome.runs < 1_000, "{self:?}");
        outcome
    }

    fn variants(self) -> Vec<Self> {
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

const TWO_BUGS: Suite = Suite { is_broken: |lines| lines.contains(&31) || lines.contains(&77), ..SUITE };

#[test]
fn one_faulty_call_among_those_of_its_shape_is_found_in_any_order() {
    for suite in TWO_BUGS.variants() {
        for seed in SEEDS {
            assert_eq!(suite.search(seed).tests(), ["10", "25"], "{suite:?}, seed {seed}");
        }
    }
}

#[test]
fn two_bugs_among_200_calls_take_at_most_40_runs() {
    for shapes in [10, 200] {
        for seed in SEEDS {
            let outcome = Suite { tests: 50, calls: 4, shapes, ..TWO_BUGS }.search(seed);
            assert_eq!(outcome.tests(), ["19", "7"]);
            assert!(outcome.runs <= 40, "{} runs with {shapes} shapes and seed {seed}", outcome.runs);
        }
    }
}

#[test]
fn a_call_whose_values_change_after_the_clean_runs_is_still_tried() {
    assert_eq!(Suite { keys: Keys::Drifting, ..TWO_BUGS }.search(1).tests(), ["10", "25"]);
}

#[test]
fn a_correct_suite_gets_every_effect_on_every_call() {
    for suite in SUITE.variants() {
        let outcome = suite.search(1);
        assert!(outcome.findings.is_empty() && outcome.runs <= 18, "{suite:?}: {} runs", outcome.runs);
        assert!(
            outcome.coverage[..2].iter().all(|kind| kind.possible == 180 && kind.passed == 180),
            "{suite:?}"
        );
    }
}

#[test]
fn retries_that_add_up_are_no_finding_and_hide_none() {
    for suite in (Suite { tests: 4, calls: 15, patience: RETRIES_TOLERATED, ..SUITE }).variants() {
        for seed in 0..3 {
            let outcome = suite.search(seed);
            assert!(outcome.findings.is_empty(), "{suite:?}, seed {seed}");
            assert!(
                outcome.coverage[..2].iter().all(|kind| kind.untried == 0 && kind.passed >= 120),
                "{suite:?}"
            );
        }
    }
    assert_eq!(
        Suite { tests: 4, calls: 15, patience: RETRIES_TOLERATED, ..TWO_BUGS }.search(1).tests(),
        ["2"]
    );
}

#[test]
fn a_failure_that_needs_two_rules_names_both() {
    let suite = Suite {
        tests: 1,
        calls: 6,
        shapes: 6,
        is_broken: |lines| lines.contains(&1) && lines.contains(&4),
        ..SUITE
    };
    let outcome = suite.search(1);

    assert_eq!(outcome.tests(), ["0"]);
    let rules = outcome.findings[0].run.rules();
    assert_eq!(Vec::from_iter(rules.iter().map(|rule| rule.shape.operation.clone())), [word(1), word(4)]);
}

#[test]
fn a_flaky_program_is_hardly_ever_blamed_on_a_deviation() {
    for (tests, flakiness) in [(1, 0.3), (1, 0.5), (10, 0.1), (10, 0.3), (10, 0.5)] {
        let suite = Suite { tests, flakiness, ..SUITE };
        let outcomes = Vec::from_iter((0..300).map(|seed| suite.search(seed)));

        let [blamed, flaky] = [FindingStatus::Confirmed, FindingStatus::Flaky]
            .map(|status| outcomes.iter().filter(|outcome| outcome.has(status)).count());
        let overloads = outcomes.iter().filter(|outcome| outcome.overloads > 0).count();
        assert!(blamed <= 1 && flaky + overloads >= 100, "{suite:?}: {blamed} blamed, {flaky} flaky");
    }
}

#[test]
fn a_bug_stays_confirmed_if_the_command_later_proves_flaky() {
    let suite = Suite { tests: 1, flakiness: 0.1, is_broken: |lines| lines.contains(&1), ..SUITE };
    let outcomes = (0..40).map(|seed| suite.search(seed));
    let findings =
        outcomes.filter(|outcome| outcome.has(FindingStatus::Flaky)).flat_map(|outcome| outcome.findings);
    let confirmed = Vec::from_iter(findings.filter(|finding| finding.status == FindingStatus::Confirmed));

    assert!(!confirmed.is_empty());
    assert!(confirmed.iter().all(|finding| finding.with.failed > 10 && !finding.tests.is_empty()));
}

#[test]
fn a_faulty_call_does_not_slip_between_runs_in_random_order() {
    let shuffled =
        Suite { order: Order::Shuffled, calls: 2, shapes: 2, is_broken: |lines| lines.contains(&3), ..SUITE };
    let many_twins = Suite { tests: 200, keys: Keys::Random, ..shuffled };
    let one_item = Suite { tests: 8, keys: Keys::Shared, ..shuffled };

    for (suite, seeds) in [(many_twins, 0..20), (one_item, 0..40)] {
        for seed in seeds {
            let outcome = suite.search_with(&Gate::default(), seed, 200);
            assert!(!outcome.findings.is_empty() || !outcome.set_aside.is_empty(), "{suite:?}, seed {seed}");
        }
    }
}

#[test]
fn the_runs_hardly_grow_with_the_number_of_failing_tests() {
    for is_visible in [true, false] {
        let suite = Suite {
            tests: 40,
            shapes: 120,
            is_visible,
            is_broken: |lines| lines.iter().any(|line| line % 3 == 0),
            ..SUITE
        };
        for seed in SEEDS {
            let outcome = suite.search(seed);
            assert_eq!(outcome.tests().len(), 40);
            assert!(outcome.findings.iter().all(|finding| names(finding).len() == 1));
            assert!(outcome.runs <= 40, "{} runs with seed {seed}", outcome.runs);
        }
    }
}

#[test]
fn a_test_with_many_causes_takes_about_two_runs_for_each() {
    let is_broken = |lines: &[u64]| lines.iter().any(|&line| line < 10 || line % 7 == 0);
    let suite = Suite { tests: 15, calls: 10, shapes: 150, is_visible: true, is_broken, ..SUITE };
    for seed in SEEDS {
        let outcome = suite.search(seed);
        assert_eq!(outcome.findings.len(), 30);
        assert!(outcome.runs <= 40, "{} runs with seed {seed}", outcome.runs);
    }
}

/// The oracle is the suite's own rule, on each line and test.
#[test]
fn each_rule_is_blamed_for_exactly_the_tests_that_it_fails() {
    let is_broken = |lines: &[u64]| lines.iter().any(|line| line * line % 7 == 2);
    for (is_visible, has_junit) in [(true, true), (false, true), (true, false), (false, false)] {
        let suite = Suite { tests: 8, calls: 5, shapes: 40, is_visible, has_junit, is_broken, ..SUITE };
        let faulty = (0..40).filter(|&line| is_broken(&[line]));
        let expected: BTreeSet<_> = faulty
            .map(|line| (word(line), BTreeSet::from_iter(has_junit.then(|| (line / 5).to_string()))))
            .collect();

        for seed in SEEDS {
            let outcome = suite.search(seed);
            let found = outcome
                .findings
                .iter()
                .map(|finding| (finding.run.rules()[0].shape.operation.clone(), names(finding)));
            assert_eq!(found.collect::<BTreeSet<_>>(), expected, "{suite:?}, seed {seed}");
        }
    }
}

#[test]
fn a_flaky_test_is_set_aside_and_hides_no_finding() {
    for flakiness_of_first in [0.1, 0.3, 0.6] {
        let suite = Suite { flakiness_of_first, shapes: 90, is_visible: true, ..TWO_BUGS };
        let outcomes = Vec::from_iter((0..50).map(|seed| suite.search(seed)));
        for outcome in &outcomes {
            let tests: BTreeSet<_> = outcome.findings.iter().flat_map(names).collect();
            assert!(tests.contains("10") && tests.contains("25"), "{flakiness_of_first}: {tests:?}");
            assert!(outcome.set_aside.iter().all(|test| test.name == "0" && !test.allowed));
        }

        // A rare failure may not show at all, or coincide with all the repeats of a finding.
        let blamed = outcomes.iter().filter(|outcome| outcome.tests() != ["10", "25"]).count();
        let set_aside = outcomes.iter().filter(|outcome| !outcome.set_aside.is_empty()).count();
        assert!(
            blamed <= 1 && set_aside >= 20,
            "{flakiness_of_first}: {blamed} blamed, {set_aside} set aside"
        );
    }
}

#[test]
fn a_failure_that_the_time_cuts_short_is_not_confirmed() {
    let outcome = Suite { is_broken: |lines| !lines.is_empty(), ..SUITE }.search_with(&Gate::default(), 1, 4);
    assert_eq!(
        Vec::from_iter(outcome.findings.iter().map(|finding| finding.status)),
        [FindingStatus::Unfinished]
    );
}

#[test]
fn untested_shapes_are_no_pass_and_the_proposed_time_tests_them() {
    let suite = Suite { shapes: 90, ..SUITE };
    for (minutes, expected) in [(4, Verdict::Unknown), (8, Verdict::Pass)] {
        let Outcome { coverage, gaps, runs, .. } = suite.search_with(&Gate::default(), 1, minutes);
        let mut file = AppFile { coverage, runs, ..AppFile::default() };

        let verdict = conclude(&mut file, Some(Stop::Time(None)), &gaps, Duration::from_secs(60) * minutes);
        assert_eq!(verdict, expected);
        assert!(file.reasons.iter().all(|reason| reason.contains("--time 8m")), "{:?}", file.reasons);
    }
}

#[test]
fn a_new_bug_is_found_before_30_known_ones_are_tried() {
    let before = Suite { shapes: 90, is_broken: |lines| lines.iter().any(|line| line % 3 == 0), ..SUITE };
    let gate = before.search_with(&Gate { is_update: true, ..Gate::default() }, 1, 1_000).baseline();
    assert_eq!(gate.known.len(), 30);

    let after = Suite { is_broken: |lines| lines.iter().any(|&line| line % 3 == 0 || line == 31), ..before };
    for seed in SEEDS {
        assert!(before.search_with(&gate, seed, 1_000).findings.is_empty());
        assert_eq!(after.search_with(&gate, seed, 18).tests(), ["10"]);
    }
}

#[test]
fn a_crash_under_a_known_rule_is_new() {
    let outcome = TWO_BUGS.search(1);
    let gate = outcome.baseline();
    let finding = &outcome.findings[0];
    let rule = &finding.run.rules()[0];

    assert!(finding.tests.iter().all(|test| gate.lists(rule, test)));
    assert!(!gate.lists(rule, &Test::Command));
}

#[test]
fn another_failing_test_of_a_known_shape_is_new() {
    for before in
        (Suite { is_broken: |lines| lines.contains(&31) || lines.contains(&61), ..SUITE }).variants()
    {
        let recorded = before.search_with(&Gate { is_update: true, ..Gate::default() }, 1, 1_000);
        assert_eq!(recorded.tests(), ["10 20"], "{before:?}");

        let gate = recorded.baseline();
        assert!(before.search_with(&gate, 2, 1_000).findings.is_empty(), "{before:?}");

        let after =
            Suite { is_broken: |lines| [31, 61, 76].iter().any(|line| lines.contains(line)), ..before };
        let findings = after.search_with(&gate, 2, 1_000).findings;
        assert!(
            matches!(&findings[..], [new] if names(new).contains("25") && !new.is_allowed(&gate)),
            "{after:?}"
        );
    }
}
