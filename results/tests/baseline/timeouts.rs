//! Cases in which a step has no result, in the run or in its baseline.

use super::*;

/// A run in which the case `a` has these steps. It ends at a violation, which is any other word than those below.
fn attempt(text: &str) -> VerdictInput {
    let mut wrong = Vec::new();
    let mut steps_without_result = BTreeSet::new();
    for (step, word) in (1..).zip(text.split(' ')) {
        let result = word.to_owned();
        match word {
            "ok" => {}
            "timeout" => _ = steps_without_result.insert(step),
            "warning" => wrong.push(StepResult { name: SHAPE.to_owned(), result, step }),
            _ => wrong.insert(0, StepResult { name: "wrong-item".to_owned(), result, step }),
        }
    }

    let primary = wrong.remove(0);
    let evaluation = cases(&format!("a={} b c", primary.result)).evaluation;
    let mut outcomes = cases_of(&evaluation).unwrap().clone();
    let CaseStatus::Failed(failure) = &mut outcomes.outcomes[0].status else { panic!("a passed") };
    failure.signature = FailureSignature { primary, other_steps: wrong, steps_without_result };
    run_with("api", evaluation.findings().cloned().collect(), Some(outcomes))
}

#[test]
fn a_timeout_is_neither_a_regression_nor_a_fix() {
    for (before, now, verdict, expected) in [
        ("timeout x", "timeout x", Pass, "0 new, 1 known"),
        ("timeout x", "timeout y", Violation, "1 new, 0 known"),
        ("timeout ok x", "timeout warning x", Violation, "1 new, 0 known"),
        // The run has the timeout.
        ("ok x", "timeout x", Unknown, "0 new, 1 undecided, 0 known"),
        ("warning x", "timeout x", Unknown, "0 new, 1 undecided, 0 known"),
        ("ok x", "timeout y", Unknown, "0 new, 1 undecided, 0 known"),
        ("ok x", "ok timeout y", Unknown, "0 new, 1 undecided, 0 known"),
        ("ok x", "ok timeout y?", Unknown, "0 new, 1 undecided, 0 known"),
        ("ok ok x", "timeout y", Violation, "1 new, 1 undecided, 0 known"),
        ("warning ok ok", "warning timeout y", Violation, "1 new, 1 undecided, 0 known"),
        // The baseline has it.
        ("timeout x", "ok x", Pass, "0 new, 1 known"),
        ("timeout x", "warning x", Pass, "0 new, 1 unrecorded, 0 known"),
        ("timeout x", "y", Pass, "0 new, 1 unrecorded, 0 known"),
        ("timeout ok x", "ok y", Pass, "0 new, 1 unrecorded, 0 known"),
        ("ok timeout x", "y", Violation, "1 new, 0 known"),
        ("ok timeout x", "warning ok x", Violation, "1 new, 0 known"),
    ] {
        let results = gate(&attempt(before), attempt(now), &SWEEP);
        assert_eq!((results.verdict, totals(&results).as_str()), (verdict, expected), "{before} → {now}");
    }
}

#[test]
fn an_allowed_name_excuses_no_timeout() {
    let mut now = attempt("timeout x");
    now.expectations.allow = vec!["wrong-item".to_owned()];
    assert_eq!(gate(&attempt("ok x"), now, &SWEEP).verdict, Unknown);
}

#[test]
fn an_update_may_gain_a_result_but_not_lose_one() {
    for (before, now, verdict) in [("timeout x", "warning x", Pass), ("warning x", "timeout x", Unknown)] {
        let mut gate = Gate::new("b.json".to_owned(), "w", Some(record(&attempt(before))), &SWEEP.into());
        gate.update = true;
        let results = Results::decide(&VerdictInput { baseline: Some(gate), ..attempt(now) }, &admits);
        assert_eq!(results.verdict, verdict, "{before} → {now}");
    }
}

#[test]
fn steps_without_a_result_are_stored() {
    let recorded = record(&attempt("ok timeout x"));
    let stored = json!(recorded);
    assert_eq!(stored["failures"][0]["steps_without_result"], json!([2]));
    assert_eq!(serde_json::from_value::<Record>(stored).unwrap(), recorded);
}
