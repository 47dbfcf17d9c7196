//! The search against simulated suites.

use std::ops::Range;
use std::time::Duration;

use growler_results::files::app::AppFile;
use growler_results::verdict::Verdict;
use growler_workloads::deviation::Effect;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use self::simulation::{Keys, Order, Outcome, SUITE, Suite, names, word};
use super::super::batch::RETRIES_TOLERATED;
use super::super::gate::Gate;
use super::super::verdict::conclude;
use super::*;

mod simulation;

const SEEDS: Range<u64> = 0..4;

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
    let many_equivalent_calls = Suite { tests: 200, keys: Keys::Random, ..shuffled };
    let one_item = Suite { tests: 8, keys: Keys::Shared, ..shuffled };

    for (suite, seeds) in [(many_equivalent_calls, 0..20), (one_item, 0..40)] {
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
fn a_flaky_test_is_named_among_many_findings() {
    let is_broken = |lines: &[u64]| lines.iter().any(|&line| line > 2 && line % 4 == 0);
    for (shapes, flakiness_of_first) in [(3, 0.05), (3, 0.25), (12, 0.05), (12, 0.25), (90, 0.25)] {
        let suite = Suite { flakiness_of_first, shapes, is_visible: true, is_broken, ..SUITE };
        let mut set_aside = 0;
        for seed in 0..20 {
            let outcome = suite.search(seed);
            let is_blamed = outcome.findings.iter().any(|finding| names(finding).contains("0"));
            let is_set_aside = outcome.set_aside.iter().any(|test| test.name == "0");
            let is_named = is_blamed || is_set_aside || outcome.unexplained.contains(&"0".to_owned());
            assert_eq!(is_named, outcome.failures_of_first > 0, "{suite:?}, seed {seed}");
            set_aside += usize::from(is_set_aside);
        }
        assert!(flakiness_of_first < 0.1 || set_aside >= 15, "{suite:?}: {set_aside} set aside");
    }
}

/// The oracle is the suite's own rule. A page that was never empty cannot have failed its test.
#[test]
fn a_page_that_is_only_sometimes_empty_is_blamed_for_its_test() {
    const FIRST: &[Effect] = &[Effect::EmptyFirstPage, Effect::Throttled];
    const EACH: &[Effect] = &[Effect::EmptyPages, Effect::Throttled];
    let is_broken = |lines: &[u64]| lines.contains(&1) || lines.contains(&31);

    let mut statuses = Vec::new();
    for (effects, chance_of_empty_page) in [(FIRST, 0.2), (FIRST, 0.6), (EACH, 0.2), (EACH, 0.6)] {
        let suite = Suite { shapes: 90, is_visible: true, effects, chance_of_empty_page, is_broken, ..SUITE };
        for seed in 0..30 {
            let outcome = suite.search(seed);
            let context = format!("{suite:?}, seed {seed}");
            assert!(outcome.set_aside.is_empty() && outcome.unexplained.is_empty(), "{context}");
            assert_eq!(outcome.overloads, 0, "{context}");

            for finding in &outcome.findings {
                let line = if names(finding).contains("0") { 1 } else { 31 };
                assert_eq!(Vec::from_iter(names(finding)), [(line / 3).to_string()], "{context}");

                let rules = finding.run.rules();
                assert!(rules.iter().any(|rule| rule.shape.operation == word(line)), "{context}");
                assert_eq!(finding.has_cause(), rules.len() == 1, "{context}");
                statuses.push(finding.status);
            }
        }
    }
    assert!(statuses.contains(&FindingStatus::Rare) && statuses.contains(&FindingStatus::Confirmed));
}

#[test]
fn a_flaky_test_is_hardly_ever_blamed_on_the_empty_page_of_another() {
    let suite = Suite {
        shapes: 90,
        is_visible: true,
        effects: &[Effect::EmptyFirstPage, Effect::Throttled],
        chance_of_empty_page: 0.5,
        flakiness_of_first: 0.25,
        ..TWO_BUGS
    };
    let findings = (0..100).flat_map(|seed| suite.search(seed).findings);
    let blamed = findings.filter(|finding| names(finding).contains("0")).count();
    assert!(blamed <= 3, "{blamed}");
}

#[test]
fn a_finding_that_sometimes_crashes_the_command_names_its_test() {
    let is_broken = |lines: &[u64]| lines.contains(&1);
    let suite = Suite { shapes: 90, is_visible: true, chance_of_crash: 0.7, is_broken, ..SUITE };
    for seed in 0..50 {
        let outcome = suite.search(seed);
        let is_named = outcome.findings.iter().any(|finding| names(finding).contains("0"));
        assert_eq!(is_named, outcome.failures_of_first > 0, "seed {seed}");
    }
}

#[test]
fn the_tests_that_a_crashing_exception_hits_late_are_not_set_aside() {
    let is_broken = |lines: &[u64]| lines.contains(&1);
    let suite =
        Suite { shapes: 90, is_visible: true, chance_of_crash: 0.6, fails_late: true, is_broken, ..SUITE };
    let outcomes = (0..50).map(|seed| (seed, suite.search(seed)));

    let mut crashes = 0;
    for (seed, outcome) in outcomes {
        if outcome
            .findings
            .iter()
            .any(|finding| finding.has_cause() && finding.tests.contains(&Test::Command))
        {
            assert!(outcome.set_aside.is_empty() && outcome.unexplained.is_empty(), "seed {seed}");
            crashes += 1;
        }
    }
    assert!(crashes >= 25, "{crashes}");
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
fn no_finding_is_confirmed_before_its_test_has_passed_twelve_times() {
    let suite = Suite { tests: 1, calls: 1, is_broken: |lines| !lines.is_empty(), ..SUITE };
    let whole = suite.search(1);
    assert!(whole.has(FindingStatus::Confirmed));

    // Twelve passes and three failures take 15 runs.
    let outcomes = Vec::from_iter((3..15).map(|limit| suite.search_with(&Gate::default(), 1, limit)));
    assert!(outcomes.iter().all(|outcome| !outcome.has(FindingStatus::Confirmed)));
    assert!(outcomes.last().unwrap().has(FindingStatus::Unfinished));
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
        assert_eq!(after.search_with(&gate, seed, 29).tests(), ["10"]);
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

#[test]
fn a_baseline_lists_a_test_under_each_of_its_causes() {
    for is_visible in [true, false] {
        let is_broken = |lines: &[u64]| lines.iter().any(|line| line % 3 == 0);
        let suite = Suite { tests: 6, shapes: 18, is_visible, has_summary_test: true, is_broken, ..SUITE };
        for seed in SEEDS {
            let recorded = suite.search_with(&Gate { is_update: true, ..Gate::default() }, seed, 1_000);
            let expected = Vec::from_iter((0..6).map(|test| format!("{test} all")));
            assert_eq!(recorded.tests(), expected, "{is_visible}, seed {seed}");
        }
    }
}

/// Test 0 is listed under the shape of line 2, and test 1 under that of line 4, which line 1 has too.
#[test]
fn a_listed_test_that_another_known_case_now_fails_is_new() {
    for (is_visible, bails) in [(true, false), (false, false), (true, true)] {
        let is_broken = |lines: &[u64]| [2, 4, 9].iter().any(|line| lines.contains(line));
        let before = Suite { tests: 6, is_visible, bails, is_broken, ..SUITE };
        let after =
            Suite { is_broken: |lines| [1, 2, 4, 9].iter().any(|line| lines.contains(line)), ..before };
        let gate = before.search_with(&Gate { is_update: true, ..Gate::default() }, 1, 1_000).baseline();

        for seed in 0..10 {
            let unchanged = before.search_with(&gate, seed, 1_000);
            assert!(unchanged.findings.is_empty(), "{before:?}, seed {seed}");
            assert_eq!(unchanged.not_run, if bails { 5 } else { 0 });

            let findings = after.search_with(&gate, seed, 1_000).findings;
            assert!(
                matches!(&findings[..], [new] if names(new).contains("0") && !new.is_allowed(&gate)),
                "{after:?}, seed {seed}: {findings:?}"
            );
        }
    }
}

/// The oracle is the suite's own rule. Equivalent calls change their numbers when a test stops early, and one call can
/// be spared.
#[test]
fn an_update_lists_every_failing_test_and_its_gate_passes() {
    for seed in 0..1_000 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let dependent = random.random_range(2..12);
        let suite = Suite {
            tests: 4,
            shapes: random.random_range(3..6),
            keys: if random.random() { Keys::Random } else { Keys::Fixed },
            is_visible: true,
            faulty_lines: random.random(),
            effects: &[Effect::ErrorAfterWrite],
            dependency: Some([dependent, random.random_range(0..dependent)]),
            ..SUITE
        };
        let faulty = (0..12).filter(|&line| suite.is_failed_by(&[line]));
        let expected: BTreeSet<_> =
            faulty.map(|line| (word(line % suite.shapes), (line / 3).to_string())).collect();

        let recorded = suite.search_with(&Gate { is_update: true, ..Gate::default() }, seed, 1_000);
        assert_eq!(recorded.hidden_tests, 0, "{suite:?}");

        let gate = recorded.baseline();
        let mut listed = BTreeSet::new();
        for (case, tests) in &gate.known {
            listed.extend(tests.iter().map(|test| (case.shape.operation.clone(), test.clone())));
        }

        assert_eq!(listed, expected, "{suite:?}");
        assert!(suite.search_with(&gate, seed + 1, 1_000).findings.is_empty(), "{suite:?}");
    }
}
