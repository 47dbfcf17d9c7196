//! What keeps a baseline useful from release to release, and for the people who edit it.

use growler_checker::api::{RULES_REVISION, RuleChange};

use super::*;

/// The same run, in which a revision has changed the primary result of the case `a`.
fn revised(text: &str, change: RuleChange) -> Run {
    let evaluation = cases(text).evaluation;
    let mut outcomes = cases_of(&evaluation).unwrap().clone();
    let CaseStatus::Failed(failure) = &mut outcomes.outcomes[0].status else { panic!("a passed") };
    failure.revised.push((failure.signature.primary.clone(), change));
    run_with("api", evaluation.findings().cloned().collect(), Some(outcomes))
}

fn judged(record: Record, run: Run) -> Results {
    let gate = Gate::new("b.json".to_owned(), "w", Some(record), &SWEEP.into());
    run.against(gate)
}

#[test]
fn a_newer_rule_fails_no_older_baseline() {
    let [added, reworded] = [RuleChange::Added(2), RuleChange::Reworded(2)];
    for (before, revision, now, change, verdict, expected) in [
        ("a b c", None, "a=warning b c", added, Pass, "nothing new, 1 unrecorded, 0 known"),
        ("a b c", None, "a=1 b c", added, Pass, "nothing new, 1 unrecorded, 0 known"),
        ("a b c", Some(2), "a=warning b c", added, Violation, "1 new, 0 known"),
        ("a b c", None, "a=warning b=1 c", added, Violation, "1 new, 1 unrecorded, 0 known"),
        ("a=warning b c", None, "a=warning b c", added, Pass, "nothing new, 1 known"),
        ("a=1 b c", None, "a=2 b c", reworded, Pass, "nothing new, 1 known"),
        ("a=1 b c", Some(2), "a=2 b c", reworded, Violation, "1 new, 0 known"),
        ("a b c", None, "a=2 b c", reworded, Violation, "1 new, 0 known"),
    ] {
        let mut record = record(&cases(before));
        record.revision = revision;
        let results = judged(record, revised(now, change));
        assert_eq!((results.verdict, totals(&results).as_str()), (verdict, expected), "{before} → {now}");
    }
}

#[test]
fn only_an_update_of_every_case_raises_the_revision() {
    for (update, revision) in [("a b", None), ("a b c", Some(RULES_REVISION))] {
        let mut old = record(&cases("a b c"));
        old.revision = None;
        old.absorb(&record(&cases(update)));
        assert_eq!(old.revision, revision, "{update}");
    }
}

#[test]
fn a_note_stays_while_its_case_fails() {
    let mut kept = record(&cases("a=1 b=1 c=1"));
    kept.failures.values_mut().for_each(|failure| failure.note = Some("issue 7".to_owned()));
    kept = serde_json::from_value(json!(kept)).unwrap();

    kept.absorb(&record(&cases("a=1 b=2 c")));
    let stored = json!(kept);
    let notes = Vec::from_iter(
        stored["failures"].as_array().unwrap().iter().map(|entry| (&entry["cases"], &entry["note"])),
    );
    assert_eq!(json!(notes), json!([[["a"], "issue 7"], [["b"], "issue 7"]]));
    assert_eq!(judged(kept, cases("a=1 b=2 c")).verdict, Pass);
}

#[test]
fn within_a_cause_the_cases_that_used_to_pass_come_first() {
    let new = gate(&cases("a=1 b c"), cases("a=2 b=warning c=1"), &SWEEP).baseline.unwrap().new;
    assert_eq!(Vec::from_iter(new.iter().filter_map(|change| change.case.as_deref())), ["c", "a", "b"]);
}

#[test]
fn a_pattern_narrows_the_comparison_but_not_the_file() {
    let mut gate = Gate::new("b.json".to_owned(), "w", Some(record(&cases("a b c"))), &SWEEP.into());
    gate.select(&["a".to_owned()].into(), &[].into());
    for (now, verdict) in [("a", Pass), ("a=1", Violation), ("a=undecided", Unknown)] {
        let results = cases(now).against(gate.clone());
        assert_eq!((results.verdict, results.baseline.unwrap().lacking), (verdict, 0), "{now}");
    }
}

#[test]
fn unknown_keys_are_named() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("b.json");
    let failure = json!({"name": "n", "result": "r", "step": 1, "cases": ["a"], "warning": false, "note": "x", "notes": "y"});
    let api = json!({"failures": [failure], "skipped": ["b"], "skip": []});
    let file = json!({"$schema": "s", "schema": 1, "workloads": {"api": api}, "apps": [{"kind": "k"}]});
    fs::write(&path, file.to_string()).unwrap();

    let unknown = BaselineFile::read(&path).unwrap().unwrap().unknown_keys(&path);
    assert_eq!(unknown, ["apps", "workloads.api.failures.notes", "workloads.api.skipped"]);
}
