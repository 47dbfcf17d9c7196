//! Cases in which a step has no result, in the run or in its baseline.

use super::*;

/// A run in which the case `a` has these steps. It ends at a violation, which is any other word than those below.
fn attempt(text: &str) -> Run {
    let mut wrong = Vec::new();
    let mut steps_without_result = BTreeSet::new();
    for (step, word) in (1..).zip(text.split(' ')) {
        let result = word.to_owned();
        match word {
            "ok" => {}
            "timeout" => _ = steps_without_result.insert(step),
            "warning" => wrong.push(StepResult { name: SHAPE.to_owned(), result, step }),
            "crash" => wrong.insert(0, StepResult { name: "server-crash".to_owned(), result, step }),
            _ => wrong.insert(0, StepResult { name: "wrong-item".to_owned(), result, step }),
        }
    }

    if wrong.is_empty() {
        return cases("a b c");
    }

    let primary = wrong.remove(0);
    let evaluation = cases(&format!("a={} b c", primary.result)).evaluation;
    let mut outcomes = cases_of(&evaluation).unwrap().clone();
    let CaseStatus::Failed(failure) = &mut outcomes.outcomes[0].status else { panic!("a passed") };
    failure.signature = FailureSignature { primary, other_steps: wrong, steps_without_result };
    run_with("api", evaluation.findings().cloned().collect(), Some(outcomes))
}

#[test]
fn a_timeout_in_one_run_is_no_regression() {
    for (before, now, verdict, expected) in [
        ("timeout x", "timeout x", Pass, "nothing new, 1 known"),
        ("timeout x", "timeout y", Violation, "1 new, 0 known"),
        ("timeout ok x", "timeout warning x", Violation, "1 new, 0 known"),
        // The run has the timeout.
        ("ok x", "timeout x", Unknown, "nothing new, 1 undecided, 0 known"),
        ("warning x", "timeout x", Unknown, "nothing new, 1 undecided, 0 known"),
        ("ok x", "timeout y", Unknown, "nothing new, 1 undecided, 0 known"),
        ("ok x", "ok timeout y", Unknown, "nothing new, 1 undecided, 0 known"),
        ("ok x", "ok timeout y?", Unknown, "nothing new, 1 undecided, 0 known"),
        ("ok ok x", "timeout y", Violation, "1 new, 1 undecided, 0 known"),
        ("warning ok ok", "warning timeout y", Violation, "1 new, 1 undecided, 0 known"),
        ("ok ok x", "warning timeout x", Violation, "1 new, 1 undecided, 0 known"),
        ("ok ok x", "timeout warning x", Unknown, "nothing new, 1 undecided, 0 known"),
        ("ok ok", "timeout x", Violation, "1 new, 1 undecided, 0 known"),
        ("x", "ok timeout y", Violation, "1 new, 0 known"),
        // The baseline has it.
        ("timeout x", "ok x", Pass, "nothing new, 1 fixed, 0 known"),
        ("timeout x", "crash", Violation, "1 new, 0 known"),
        ("timeout x", "warning x", Unknown, "nothing new, 1 unrecorded, 0 known"),
        ("timeout x", "y", Unknown, "nothing new, 1 unrecorded, 0 known"),
        ("timeout ok x", "ok y", Unknown, "nothing new, 1 unrecorded, 0 known"),
        ("ok timeout x", "y", Violation, "1 new, 0 known"),
        ("ok timeout x", "warning ok x", Violation, "1 new, 0 known"),
    ] {
        let results = gate(&attempt(before), attempt(now), &SWEEP);
        assert_eq!((results.verdict, totals(&results).as_str()), (verdict, expected), "{before} → {now}");

        let xml = junit::render(&results, &TestFile::default()).unwrap();
        assert_eq!(xml.contains("<failure"), verdict == Violation, "{xml}");
        assert_eq!(xml.contains("<error"), verdict == Unknown, "{xml}");
    }
}

#[test]
fn an_allowed_name_excuses_no_timeout() {
    for before in ["ok x", "ok ok"] {
        let mut now = attempt("timeout x");
        now.expectations.allow = vec!["wrong-item".to_owned()];
        assert_eq!(gate(&attempt(before), now, &SWEEP).verdict, Unknown, "{before}");
    }
}

#[test]
fn an_update_may_gain_a_result_but_not_lose_one() {
    for (before, now, verdict) in
        [("timeout x", "warning x", Pass), ("x", "ok timeout y", Pass), ("warning x", "timeout x", Unknown)]
    {
        let mut gate = Gate::new("b.json".to_owned(), "w", Some(record(&attempt(before))), &SWEEP.into());
        gate.update = true;
        let results = attempt(now).against(gate);
        assert_eq!(results.verdict, verdict, "{before} → {now}");
        assert_eq!(
            results.observed.recorded.contains("a"),
            verdict == Pass,
            "an audit stores it: {before} → {now}"
        );
    }
}

#[test]
fn steps_without_a_result_are_stored() {
    let recorded = record(&attempt("ok timeout x"));
    let stored = json!(recorded);
    assert_eq!(stored["failures"][0]["steps_without_result"], json!([2]));
    assert_eq!(serde_json::from_value::<Record>(stored).unwrap(), recorded);
}

#[test]
fn a_timeout_beside_an_overdue_stream_is_no_violation_of_a_strict_gate() {
    for (before, now) in [("ok x", "timeout y"), ("timeout x", "ok y")] {
        let mut recorded = record(&attempt(before));
        recorded.failures.get_mut("a").unwrap().warning = true;

        let gate = Gate::new("b.json".to_owned(), "w", Some(recorded), &SWEEP.into());
        let results = attempt(now).against(gate);
        assert_eq!(results.verdict, Unknown, "{before} → {now}");
    }
}

#[test]
fn an_unrecorded_step_is_listed_under_its_own_name() {
    let mut now = attempt("warning x");
    now.expectations.allow = vec!["wrong-item".to_owned()];
    let change = gate(&attempt("timeout x"), now, &SWEEP).baseline.unwrap().unrecorded.remove(0);
    assert_eq!((change.name.as_str(), change.warning), (SHAPE, true));
}

#[test]
fn an_allowed_step_does_not_decide_those_after_a_timeout() {
    for (before, steps) in [("ok ok x", "warning timeout y"), ("ok timeout x", "warning y")] {
        let mut now = attempt(steps);
        now.expectations.allow = vec![SHAPE.to_owned()];
        assert_eq!(gate(&attempt(before), now, &SWEEP).verdict, Unknown, "{before} → {steps}");
    }
}
