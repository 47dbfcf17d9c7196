//! What a baseline lets pass, and its file.

mod attempts;
mod file;
mod frequencies;
mod lossy_server;
mod maintenance;
mod regressions;
mod timeouts;
mod unproven_losses;

use std::collections::BTreeSet;
use std::fs;

use growler_checker::Evaluation;
use growler_checker::api::{FailureSignature, StepResult};
use growler_checker::evaluation::{Finished, Progress, cases_of};
use growler_checker::finding::{BaselineStatus, Facts, Finding};
use growler_checker::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus, Cases};
use growler_checker::verdict::features::{FeatureStatus, FeatureSupport};
use growler_checker::verdict::{Anomaly, Report, Validity};
use growler_results::Verdict::{Pass, Unknown, Vacuous, Violation};
use growler_results::baseline::{Digest, Gate, Occurrences, Record};
use growler_results::files::baseline_file::BaselineFile;
use growler_results::judge::Checked;
use growler_results::verdict::{Expectations, OpCounts, RunEnd};
use growler_results::views::render::junit;
use growler_results::views::summary::data::Summary;
use growler_results::{Results, TestFile};
use proptest::prelude::*;
use serde_json::json;

use crate::support::verdicts::results_of_run;

const SWEEP: [&str; 3] = ["a", "b", "c"];

fn finding(check: &str, name: &str, op: u64) -> Finding {
    let mut finding = Finding::of(Anomaly::claim(name, &[op]), Facts::Unstated);
    check.clone_into(&mut finding.check);
    finding
}

/// A run with one `ok` operation.
#[derive(Clone, Default)]
struct Run {
    evaluation: Evaluation,
    occurrences: Occurrences,
    expectations: Expectations,
    features: FeatureSupport,
    baseline: Option<Gate>,
    end: RunEnd,
}

impl Run {
    fn results(&self) -> Results {
        let Self { evaluation, occurrences, expectations, features, baseline, end } = self.clone();
        let Evaluation { model, promise, .. } = evaluation.clone();
        let outcomes = OpCounts { ops: 1, ok: 1, ..OpCounts::default() }.into();
        let test = TestFile { model, promise, features, baseline, ..TestFile::default() };
        results_of_run(
            &Checked { evaluation, occurrences, outcomes, expectations, ..Checked::default() },
            &test,
            end,
        )
    }

    fn against(self, gate: Gate) -> Results {
        Self { baseline: Some(gate), ..self }.results()
    }
}

fn run_with(check: &'static str, findings: Vec<Finding>, cases: Option<Cases>) -> Run {
    let valid = if findings.is_empty() { Validity::Valid } else { Validity::Invalid };
    let mut input = Run::default();
    input
        .evaluation
        .finished(check, Finished { cases, ..Report { valid, findings, ..Report::valid() }.into() });
    input
}

/// A run of `api`, written as `ID` for a pass and `ID=RESULT` otherwise, with `?` if partial. All violations share one finding.
fn cases(text: &str) -> Run {
    let mut findings = Vec::new();
    let mut outcomes = Vec::new();
    for (op, word) in (1..).zip(text.split_whitespace()) {
        let (id, result) = word.split_once('=').unwrap_or((word, ""));
        let status = status(result, op);
        if matches!(&status, CaseStatus::Failed(failure) if failure.is_violation) {
            findings = vec![finding("api", "wrong-item", 0)];
        }
        outcomes.push(CaseOutcome { id: id.to_owned(), is_random: id == "random", status });
    }
    run_with("api", findings, Some(Cases { sweep_size: SWEEP.len(), outcomes, ..Cases::default() }))
}

fn status(result: &str, op: u64) -> CaseStatus {
    let name = match result {
        "" => return CaseStatus::Passed,
        "undecided" => return CaseStatus::Undecided,
        "withheld" => return CaseStatus::Skipped,
        "unsupported" => return CaseStatus::Unsupported,
        "warning" => "valid-request-rejected",
        "crash" => "server-crash",
        _ => "wrong-item",
    };
    let is_violation = result != "warning";
    CaseStatus::Failed(Box::new(CaseFailure {
        signature: FailureSignature {
            primary: StepResult { name: name.to_owned(), result: result.replace('?', ""), step: 2 },
            other_steps: Vec::new(),
            steps_without_result: BTreeSet::new(),
        },
        expected: None,
        revised: Vec::new(),
        is_violation,
        is_partial: result.ends_with('?'),
        group: if is_violation { vec![0] } else { Vec::new() },
        finding: Some(finding("api", name, op)),
    }))
}

fn races(names: &str) -> Run {
    let findings = names.split_whitespace().zip(0..).map(|(name, op)| finding("linearizable", name, op));
    run_with("linearizable", findings.collect(), None)
}

fn record(run: &Run) -> Record {
    run.results().observed
}

fn gate(before: &Run, now: Run, sweep: &[&str]) -> Results {
    let gate = Gate::new("b.json".to_owned(), "w", Some(record(before)), &sweep.iter().copied().collect());
    now.against(gate)
}

fn totals(results: &Results) -> String {
    Digest::of(results.baseline.as_slice()).unwrap().headline.replace("baseline b.json: ", "")
}

#[test]
fn a_gate_fails_only_if_a_case_got_worse() {
    for (before, now, verdict, expected) in [
        ("a=1 b c", "a=1 b c", Pass, "nothing new, 1 known"),
        ("a=1 b c", "a b c", Pass, "nothing new, 1 fixed, 0 known"),
        ("a=1 b c", "a=2 b c", Violation, "1 new, 0 known"),
        ("a=1 b c", "a=1 b=1 c", Violation, "1 new, 1 known"),
        ("a=1 b c", "a b=1 c", Violation, "1 new, 1 fixed, 0 known"),
        ("a b c", "a=warning b c", Violation, "1 new, 0 known"),
        ("a=warning b c", "a=warning b c", Pass, "nothing new, 1 known"),
        ("a b c", "a=unsupported b c", Violation, "1 new, 0 known"),
        ("a=1 b c", "a=undecided b", Unknown, "nothing new, 2 undecided, 0 known"),
        ("a=1 b c", "a=1? b c", Unknown, "nothing new, 1 undecided, 0 known"),
        ("a b c", "a=1? b c", Violation, "1 new, 1 undecided, 0 known"),
        ("a=1? b c", "a=2 b c", Pass, "nothing new, 1 unrecorded, 0 known"),
        ("a b", "a b c=undecided", Pass, "nothing new, 0 known"),
        ("a=crash b c", "b c random=1", Pass, "nothing new, 1 unrecorded, 0 known"),
        ("a b c retired=1", "a b c", Pass, "nothing new, 0 known"),
        ("retired", "a b c=1", Vacuous, "nothing new, 1 unrecorded, 0 known"),
        // A hazard that the run withholds is not owed, and does not change how strict the baseline is.
        ("a b c", "a b c=withheld", Pass, "nothing new, 0 known"),
        ("a b c=1", "a b c=withheld random=1", Pass, "nothing new, 1 unrecorded, 0 known"),
        ("a b c", "a b c=withheld random=1", Violation, "nothing new, 1 unrecorded, 0 known"),
        ("c", "a b c=withheld", Vacuous, "nothing new, 0 known"),
        // Unrecorded violations count only against the whole sweep without a violation.
        ("a b", "a b c=1 random=1", Pass, "nothing new, 2 unrecorded, 0 known"),
        ("a=1 b c", "a=1 b c random=2", Pass, "nothing new, 1 unrecorded, 1 known"),
        ("a b c", "a b c random=warning", Pass, "nothing new, 1 unrecorded, 0 known"),
        (
            "a=warning b c=unsupported",
            "a=warning b random=1",
            Violation,
            "nothing new, 1 unrecorded, 1 known",
        ),
    ] {
        let results = gate(&cases(before), cases(now), &SWEEP);
        assert_eq!((results.verdict, totals(&results).as_str()), (verdict, expected), "{before} → {now}");

        let xml = junit::render(&results, &TestFile::default()).unwrap();
        assert_eq!(xml.contains("<failure"), verdict == Violation, "{xml}");
        assert_eq!(xml.contains("<error"), matches!(verdict, Unknown | Vacuous), "{xml}");
    }
}

const WARNING: (usize, &str, &str) = (2, "valid-request-rejected", "warning");
const SHAPE: &str = "wrong-response-shape";

/// A run in which these steps of the case `a` are wrong, each with its name and result.
fn wrong_steps(steps: &[(usize, &str, &str)]) -> Run {
    let mut outcomes = cases_of(&cases("a=warning b c").evaluation).unwrap().clone();
    let CaseStatus::Failed(failure) = &mut outcomes.outcomes[0].status else { panic!("a passed") };
    let mut steps = steps.iter().map(|&(step, name, result)| StepResult {
        name: name.to_owned(),
        result: result.to_owned(),
        step,
    });
    failure.signature.primary = steps.next().unwrap();
    failure.signature.other_steps = steps.collect();
    run_with("api", Vec::new(), Some(outcomes))
}

fn after_warning(steps: &[(usize, &str)]) -> Run {
    let mut all = vec![WARNING];
    all.extend(steps.iter().map(|&(step, result)| (step, SHAPE, result)));
    wrong_steps(&all)
}

#[test]
fn a_case_with_fewer_wrong_steps_is_fixed_in_part() {
    let later = (3, SHAPE, "count: 2");
    let before = wrong_steps(&[WARNING, later]);
    for (left, fixed) in [
        (WARNING, "wrong-response-shape at step 3: count: 2"),
        (later, "valid-request-rejected at step 2: warning"),
    ] {
        let results = gate(&before, wrong_steps(&[left]), &SWEEP);
        assert_eq!(results.verdict, Pass);
        let details = Digest::of(results.baseline.as_slice()).unwrap().details();
        assert_eq!(details[0], format!("fixed: a: in part (was {fixed})"));
    }

    let renamed = wrong_steps(&[(3, "wrong-read-result", "count: 2")]);
    assert_eq!(gate(&before, renamed, &SWEEP).verdict, Violation);
}

#[test]
fn an_allowed_name_excuses_only_its_own_steps() {
    for (allowed, verdict) in [(SHAPE, Pass), (WARNING.1, Violation)] {
        let mut now = after_warning(&[(3, "count: 2")]);
        now.expectations.allow = vec![allowed.to_owned()];
        assert_eq!(gate(&after_warning(&[]), now, &SWEEP).verdict, verdict, "{allowed}");
    }
}

#[test]
fn a_case_that_differs_only_in_a_later_step_names_that_step() {
    let before = after_warning(&[(3, "count: 2")]);
    for (steps, difference) in [
        (&[(3, "count: 2"), (5, "count: 0")][..], "step 5: count: 0"),
        (&[(3, "count: 1")], "step 3: count: 1 (was count: 2)"),
        (&[(5, "count: 0")], "step 5: count: 0"),
    ] {
        let results = gate(&before, after_warning(steps), &SWEEP);

        assert_eq!(results.verdict, Violation);
        assert_eq!(
            results.reason_texts(),
            [format!(
                "new: a: {SHAPE} at {difference}, beside the recorded valid-request-rejected at step 2"
            )]
        );
        assert_eq!(results.baseline.as_ref().unwrap().new[0].name, SHAPE);
        assert!(results.findings.is_empty(), "it would show the recorded step as new");
        assert!(junit::render(&results, &TestFile::default()).unwrap().contains("<failure"));
    }
}

#[test]
fn a_case_that_newly_fails_names_all_its_wrong_steps() {
    let results = gate(&cases("a b c"), after_warning(&[(5, "count: 0")]), &SWEEP);
    let details = Digest::of(results.baseline.as_slice()).unwrap().details();
    assert_eq!(
        details,
        ["new: A valid request was rejected, or an option of it ignored \
          (case a: valid-request-rejected at step 2: warning; wrong-response-shape at step 5: count: 0)."]
    );
}

#[test]
fn only_an_update_that_was_written_adds_cases() {
    for (is_written, expected) in
        [(true, "nothing new, 1 added, 0 known"), (false, "nothing new, 1 unrecorded, 0 known")]
    {
        let mut gate = Gate::new("b.json".to_owned(), "w", None, &SWEEP.into());
        gate.update = true;
        gate.written = is_written;
        let results = cases("a=1 b c").against(gate);
        assert!(totals(&results).ends_with(expected), "{}", totals(&results));
    }
}

#[test]
fn a_check_is_excused_only_by_a_gate_that_passes() {
    let directory = tempfile::tempdir().unwrap();
    for (now, is_excused) in [("a=1 b c", true), ("a=1 b=unsupported c", false)] {
        let results = gate(&cases("a=1 b c"), cases(now), &SWEEP);
        let summary = Summary::of_run(directory.path(), &results).markdown();
        assert_eq!(summary.contains("without failing the gate"), is_excused, "{summary}");
    }
}

#[test]
fn recorded_other_steps_are_stored_and_known() {
    let steps = [(3, "count: 2"), (10, "count: 0")];
    let recorded = record(&after_warning(&steps));
    let stored = serde_json::to_string(&recorded).unwrap();

    assert_eq!(serde_json::from_str::<Record>(&stored).unwrap(), recorded);
    assert_eq!(gate(&after_warning(&steps), after_warning(&steps), &SWEEP).verdict, Pass);
}

#[test]
fn a_workload_that_the_baseline_lacks_gets_a_note() {
    let gate = Gate::new("b.json".to_owned(), "w", None, &[].into());
    let results = races("").against(gate);
    let details = Digest::of(results.baseline.as_slice()).unwrap().details();
    assert_eq!(details, ["the baseline has no results of w; record them with --baseline-update"]);
}

/// A clean run that probed these features. The server lacks those that begin with `-`, and `?` is undecided.
fn probed(names: &str) -> Run {
    let support = |name: &str| match name.split_at(1) {
        ("-", name) => (name.to_owned(), FeatureStatus::Missing),
        ("?", name) => (name.to_owned(), FeatureStatus::Undecided),
        _ => (name.to_owned(), FeatureStatus::Supported),
    };
    Run { features: names.split_whitespace().map(support).collect(), ..races("") }
}

#[test]
fn a_feature_fails_the_gate_only_if_the_server_had_it_and_lacks_it() {
    for (before, now, verdict, expected) in [
        ("a", "a", Pass, "nothing new, 0 known"),
        ("-a", "-a", Pass, "nothing new, 0 known"),
        ("a", "-a", Violation, "1 new, 0 known"),
        ("-a b", "-a -b", Violation, "1 new, 0 known"),
        // `b` is probed only once the server has `a`.
        ("-a", "a -b", Pass, "nothing new, 1 fixed, 0 known"),
        // One of the runs had other options, and probed nothing.
        ("", "-a", Pass, "nothing new, 0 known"),
        ("a", "", Pass, "nothing new, 0 known"),
    ] {
        let results = gate(&probed(before), probed(now), &[]);
        assert_eq!((results.verdict, totals(&results).as_str()), (verdict, expected), "{before} → {now}");

        let xml = junit::render(&results, &TestFile::default()).unwrap();
        assert_eq!(xml.contains("<failure"), verdict == Violation, "{xml}");
    }
}

#[test]
fn a_feature_whose_requests_fail_is_undecided_only_if_the_server_had_it() {
    let results = gate(&probed("a"), probed("?a"), &[]);
    assert_eq!((results.verdict, totals(&results).as_str()), (Unknown, "nothing new, 1 undecided, 0 known"));
    for (before, now) in [("-a", "?a"), ("", "?a"), ("?a", "-a")] {
        assert_eq!(gate(&probed(before), probed(now), &[]).verdict, Pass, "{before} → {now}");
    }
}

#[test]
fn an_update_replaces_the_features_that_it_decided() {
    let mut updated = record(&probed("a b -c"));
    updated.absorb(&record(&probed("?a -b c")));
    assert_eq!(json!(updated), json!({"features": {"a": true, "b": false, "c": true}}));
}

#[test]
fn several_runs_of_a_workload_count_each_difference_once() {
    let runs = ["G0 lost-write", "G1a lost-write"].map(|now| gate(&races("G0 G1a"), races(now), &[]));
    let digest = Digest::of(&runs.map(|results| results.baseline.unwrap())).unwrap();
    assert_eq!(
        digest.lines(),
        [
            "baseline b.json: 1 new, 2 known",
            "  new: An acknowledged or observed write disappeared permanently (lost-write in w)."
        ]
    );
}

#[test]
fn a_new_case_leads_even_if_it_is_grouped_with_known_ones() {
    let results = gate(&cases("a=1 b c=1"), cases("a=1 b=1 c=1"), &SWEEP);

    let findings = results.findings.iter().map(|one| (one.baseline.unwrap(), one.anomaly.ops[0], one.count));
    assert_eq!(Vec::from_iter(findings), [(BaselineStatus::New, 2, 1), (BaselineStatus::Known, 1, 2)]);
    assert_eq!(results.reasons[0].text, "new: b: wrong-item at step 2: 1");
}

#[test]
fn allow_still_applies_and_an_unfinished_check_names_nothing_as_new() {
    let mut allowing = cases("a=1 b c");
    allowing.expectations.allow.push("wrong-item".to_owned());
    assert_eq!(gate(&cases("a b c"), allowing, &SWEEP).verdict, Pass);

    let unfinished = run_with("api", vec![finding("api", "wrong-item", 0)], None);
    let results = gate(&cases("a=1 b c"), unfinished, &SWEEP);
    assert_eq!((results.verdict, totals(&results).as_str()), (Unknown, "nothing new, 3 undecided, 0 known"));
}

#[test]
fn only_a_lost_server_leaves_a_run_undecided_whose_recorded_cases_are_decided() {
    for (crash_suspects, verdict) in [(vec![], Pass), (vec!["b".to_owned()], Unknown)] {
        let outcomes = vec![CaseOutcome { id: "a".to_owned(), is_random: false, status: CaseStatus::Passed }];
        let mut run = run_with(
            "api",
            Vec::new(),
            Some(Cases { sweep_size: 3, outcomes, crash_suspects, ..Cases::default() }),
        );
        run.evaluation.add_report("api", Report::undecided("another case did not finish"));
        assert_eq!(gate(&cases("a"), run, &SWEEP).verdict, verdict);
    }
}

#[test]
fn a_race_is_known_by_its_own_name_and_never_fixed() {
    for (before, now, verdict, expected) in [
        ("stale-read", "stale-read", Pass, "nothing new, 1 known"),
        ("stale-read", "", Pass, "nothing new, 1 not seen, 0 known"),
        ("stale-read", "stale-read lost-write", Violation, "1 new, 1 known"),
        ("nonlinearizable", "lost-write", Violation, "1 new, 1 not seen, 0 known"),
        ("slo-missed", "slo-missed", Violation, "nothing new, 0 known"),
    ] {
        let results = gate(&races(before), races(now), &[]);
        assert_eq!((results.verdict, totals(&results).as_str()), (verdict, expected), "{before} → {now}");
    }

    let mut short = races("stale-read");
    short.end.coverage.min_ok = 2;
    assert_eq!(gate(&races("stale-read"), short, &[]).verdict, Vacuous);
}

#[test]
fn an_update_replaces_cases_and_accumulates_races() {
    let mut stored = record(&cases("a=1 b=1 c=1"));
    for later in [races("stale-read"), races("lost-write"), cases("a b=undecided c=unsupported random=1")] {
        stored.absorb(&record(&later));
    }

    let expected = json!({
        "anomalies": ["lost-write", "stale-read"],
        "failures": [{"name": "wrong-item", "result": "1", "step": 2, "cases": ["b"]}],
        "recorded": ["a", "b"],
        "revision": 3,
        "unsupported": ["c"],
    });
    assert_eq!(json!(stored), expected);
}

#[test]
fn an_update_names_the_cases_that_it_could_not_decide() {
    let mut update = Gate::new("b.json".to_owned(), "w", None, &SWEEP.into());
    update.update = true;
    update.written = true;
    let run = Run { baseline: Some(update), ..cases("a b=undecided c=1? random=undecided") };

    let details = Digest::of(run.results().baseline.as_slice()).unwrap().details();
    let note = "not recorded: timeouts, errors or a cap left 2 cases undecided, such as b";
    assert!(details.contains(&note.to_owned()), "{details:?}");
}

#[test]
fn a_case_that_began_is_named_before_one_that_was_not_reached() {
    let results = gate(&cases("a b c"), cases("b c=undecided"), &SWEEP);
    assert_eq!(results.baseline.unwrap().undecided, ["c", "a"]);
}
