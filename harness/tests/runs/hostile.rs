//! Servers that lie, each in one way, and runs against them: red, vacuous or an environment that failed, and never
//! green. Beside each lie stands what the run must say of it.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;
use std::time::Duration;

use crate::support::hostile::{Habit, Hostile, Since};
use crate::support::{TestRun, code, json, latest, stdout};
use serde_json::Value;

/// A run against this server, with these further options, whose folder is under `out`.
fn test(server: &Hostile, out: &Path, more: &[&str]) -> TestRun {
    let time = if more.contains(&"--fail-fast") { "120s" } else { "3s" };
    let options = "--seed 1 --recovery 2s --concurrency 8 --keys 8 --min-ok 50";
    TestRun::new(out).endpoint(server.url()).options(options).args(more).or_default("--time", time)
}

/// The exit code and the results of a run against a server with this habit.
fn outcome(habit: Habit, versions: bool, more: &[&str]) -> (i32, Value) {
    let out = tempfile::tempdir().unwrap();
    let finished = test(&Hostile::start(habit, versions), out.path(), more).output();
    let results = results(out.path());
    eprintln!("{habit:?} {more:?}: {}", stdout(&finished));
    (code(finished.status), results)
}

/// The results of a run that must pass at full speed, with growler's own values for these minimums.
fn must_pass(server: &Hostile, more: &[&str], minimums: &'static str) -> Value {
    let out = tempfile::tempdir().unwrap();
    let finished = test(server, out.path(), more).unthrottled().without(minimums).output();
    let results = results(out.path());
    assert_eq!(code(finished.status), 0, "{more:?} {minimums}: {results:#}");
    results
}

fn results(out: &Path) -> Value {
    json(&latest(out).join("results.json"))
}

/// What a run must come to: one of these exit codes, and one of its reasons holds these words.
fn must_end(habit: Habit, versions: bool, more: &[&str], codes: &[i32], words: &str) {
    let (code, results) = outcome(habit, versions, more);
    assert!(codes.contains(&code), "{habit:?} {more:?} ended with {code}: {results:#}");
    let reasons = results["reasons"].to_string();
    assert!(reasons.contains(words), "{habit:?} {more:?}: `{words}` is not in {reasons}");
}

/// The run must end in a violation, with one of these anomalies.
fn must_find(habit: Habit, more: &[&str], names: &[&str]) {
    let (code, results) = outcome(habit, false, more);
    assert_eq!(code, 1, "{habit:?} {more:?}: {results:#}");
    let mut anomalies = results["checks"]["linearizable"]["anomalies"].as_array().into_iter().flatten();
    let found = anomalies.any(|anomaly| names.iter().any(|name| anomaly["type"] == *name));
    assert!(found, "{habit:?} {more:?} shows none of {names:?}: {results:#}");
}

const CAS: &[&str] = &["--workload", "cas-register"];
const EVENTUAL: &[&str] = &["--promise", "eventual"];

#[test]
#[ignore = "long"]
fn a_server_without_a_bad_habit_passes() {
    for (versions, more) in [(false, &[][..]), (false, CAS), (false, EVENTUAL), (true, EVENTUAL)] {
        must_pass(&Hostile::start(Habit::Honest, versions), more, "--min-exposure");
    }
}

/// A register that is not there is `{}` here, which is no item without a value.
#[test]
#[ignore = "long"]
fn odd_shapes_that_can_only_mean_one_thing_are_told_and_judged_as_that() {
    for more in [&[][..], CAS] {
        let (code, results) = outcome(Habit::WritesOddly, false, more);
        assert_eq!(code, 0, "{more:?}: {results:#}");
        let notes = results["notes"].to_string();
        for odd in [
            "nonstandard but harmless responses",
            "an empty item instead of none",
            "a number that is not a string",
        ] {
            assert!(notes.contains(odd), "{odd}: {notes}");
        }
    }
}

/// What was refused is no outcome, and so many refusals leave nothing proven. The table stands wherever a verdict does.
#[test]
#[ignore = "long"]
fn refusals_under_load_are_told_by_reason_and_prove_nothing() {
    let server = Hostile::start(Habit::KnowsNoConditionsOf("UpdateItem", Since::Load), false);
    let out = tempfile::tempdir().unwrap();
    let finished = test(&server, out.path(), CAS).output();
    let results = results(out.path());
    assert_eq!(code(finished.status), 3, "{results:#}");
    let said = "ValidationException (unsupported ConditionExpression)";
    let reasons = results["reasons"].to_string();
    assert!(reasons.contains(&format!("were rejected as invalid requests: {said}")), "{reasons}");
    let is_refusal = |row: &&Value| row["error"] == "ValidationException";
    let row = results["failures"].as_array().unwrap().iter().find(is_refusal).unwrap();
    let (f, kind, message) = (&row["f"], &row["type"], &row["message"]);
    assert_eq!(
        (f, kind, message),
        (&"cas".into(), &"fail".into(), &"unsupported ConditionExpression".into())
    );
    assert!(stdout(&finished).contains(&format!("{} {said}", row["count"])), "{}", stdout(&finished));
    let summary = std::fs::read_to_string(latest(out.path()).join("summary.md")).unwrap();
    assert!(summary.contains("<br>cas fail: "), "{summary}");
}

#[test]
#[ignore = "long"]
fn who_answers_with_a_web_page_is_told_once_with_its_beginning() {
    must_end(Habit::WebPage, false, &[], &[4], "Welcome to your new router");
}

/// One that has too much to do is there: it did not go away.
#[test]
#[ignore = "long"]
fn a_server_that_cannot_keep_up_is_told_as_that_with_what_its_answers_were() {
    let (code, results) =
        outcome(Habit::RefusesAllAfter(Duration::from_secs(1), 503, "ServiceUnavailable"), false, &[]);
    assert_eq!(code, 4, "{results:#}");
    let told = results["reasons"].to_string();
    assert!(told.contains("the endpoint is overloaded") && told.contains("error was http-503"), "{told}");
    assert_eq!(results["valid"], true, "{results:#}");
}

#[test]
#[ignore = "long"]
fn reads_that_are_refused_after_a_while_are_no_pass() {
    let refuses = Habit::RefusesReadsAfter(Duration::from_secs(2));
    must_end(refuses, false, EVENTUAL, &[4], "no eventual read was served by n1");
    must_end(refuses, false, &["--faults", "partition"], &[1], "not-recovered: n1 ");
}

#[test]
#[ignore = "long"]
fn final_reads_that_are_refused_leave_a_run_without_meaning() {
    for more in [&[][..], EVENTUAL] {
        must_end(Habit::RefusesFinalReads, false, more, &[2, 3], "final read");
    }
}

#[test]
fn a_mirror_that_stores_nothing_is_found() {
    must_end(Habit::StoresNothing, false, &[], &[1], "lost");
    must_end(Habit::StoresNothing, false, EVENTUAL, &[1], "lost-write");
}

#[test]
#[ignore = "long"]
fn values_that_nobody_wrote_and_versions_of_other_writes_are_found() {
    must_end(Habit::RandomReads, false, EVENTUAL, &[1], "phantom-value");
    must_end(Habit::RandomReads, true, EVENTUAL, &[1], "phantom-value");
    must_end(Habit::VersionsOfOthers, true, EVENTUAL, &[1], "wrong-version");
}

#[test]
#[ignore = "long"]
fn a_server_that_shows_the_first_value_for_ever_is_found() {
    must_find(Habit::ShowsTheFirst, &[], &["stale-read", "lost-write", "resurrected"]);
    must_end(Habit::ShowsTheFirst, false, &[EVENTUAL, &["--ordered-writes"]].concat(), &[1], "lost-write");

    // Without that option, only a value that had settled must give way.
    let (code, results) = outcome(Habit::ShowsTheFirst, false, &[EVENTUAL, &["--time", "8s"]].concat());
    assert_eq!(code, 1, "{results:#}");
    assert!(results["reasons"].to_string().contains("every node had returned that value"), "{results:#}");
    assert!(results["notes"].to_string().contains("to fail on these, pass --ordered-writes"), "{results:#}");
}

#[test]
#[ignore = "long"]
fn conditions_that_are_always_refused_or_never_looked_at_are_found() {
    must_end(Habit::RefusesConditions, false, CAS, &[1], "condition-failed-though-it-held");
    let (code, results) = outcome(Habit::IgnoresConditions, false, CAS);
    assert_eq!(code, 1, "{results:#}");
    assert!(results["reasons"].to_string().contains("condition-held-though-it-failed"), "{results:#}");
    let notes = results["notes"].to_string();
    assert!(notes.contains("this server seems to ignore ConditionExpression"), "{notes}");
}

/// Who allows what is known of a server is told of the rest: that it is right, or that nothing is known of it.
#[test]
#[ignore = "long"]
fn what_is_allowed_hides_nothing_and_proves_nothing() {
    let stale = ["--allow", "stale-image"];
    let sensitivity = |results: &Value| results["sensitivity"]["stale-read"].as_f64().unwrap();
    let (code, honest) = outcome(Habit::Honest, false, &["--min-sensitivity", "0.1"]);
    assert_eq!(code, 0, "{honest:#}");
    let (code, results) = outcome(Habit::ReturnsStaleImages, false, &stale);
    assert_eq!(code, 0, "nothing but its images is wrong: {results:#}");
    assert!(sensitivity(&results) > sensitivity(&honest) - 0.2, "{results:#}");
    let notes = results["notes"].to_string();
    assert!(notes.contains("images are wrong on") && notes.contains("; reads are right"), "{notes}");
    assert!(notes.contains("stale-image on"), "{notes}");
    // Every read shows the first value: with that allowed, nothing is left that was tested.
    // A hot key, because the reads of one that is seldom written are right.
    let (code, results) =
        outcome(Habit::ShowsTheFirst, false, &["--allow", "nonlinearizable", "--key-popularity", "hot:0.9"]);
    assert_eq!(code, 3, "{results:#}");
    assert!(results["reasons"].to_string().contains("remain to be checked"), "{results:#}");
}

#[test]
#[ignore = "long"]
fn writes_that_are_dropped_and_deletes_that_are_undone_are_found() {
    // An old value returns. The name depends on which operations meet it, and on what overlaps them.
    let old_value = [
        "lost-write",
        "resurrected",
        "stale-read",
        "stale-image",
        "lost-update",
        "double-apply",
        "nonlinearizable",
    ];
    // A condition may meet it too, and a rejected delete may explain an absence.
    let conditions = ["condition-failed-though-it-held", "condition-held-though-it-failed", "aborted-read"];
    // Few operations show these habits, so the load goes on until one has.
    let until_found = ["--fail-fast"];
    must_find(Habit::DropsOneIn(50), &until_found, &old_value);
    must_find(Habit::DropsOneIn(50), &[CAS, &until_found].concat(), &[&old_value[..], &conditions].concat());
    must_find(Habit::ForgetsDeletes, &until_found, &old_value);
}

#[test]
#[ignore = "long"]
fn answers_that_are_none_leave_a_run_without_meaning() {
    must_end(Habit::AnswersGarbage, false, &[], &[3, 4], "read");
}

/// Half of all answers is an error: slow, and harmless, if what is answered is right.
#[test]
#[ignore = "long"]
fn a_server_that_fails_every_second_time_is_judged_by_what_it_answers() {
    let (code, results) = outcome(Habit::FailsEverySecond, false, &[]);
    assert!([0, 3, 4].contains(&code), "{results:#}");
    assert_eq!(results["valid"], true, "{results:#}");
}

/// What the tries before the load find out is judged, or told: nothing of it goes by in silence.
#[test]
#[ignore = "long"]
fn wrong_old_images_are_findings_and_missing_ones_are_told() {
    for habit in [Habit::ReturnsNewImages, Habit::ReturnsStaleImages] {
        for more in [&[][..], CAS] {
            let (code, results) = outcome(habit, false, more);
            assert_eq!(code, 1, "{habit:?} {more:?}: {results:#}");
            let anomalies = results["checks"]["linearizable"]["anomalies"].as_array().unwrap();
            let on = |probe: bool| {
                let is_probe = |key: &Value| key.as_str().is_some_and(|key| key.starts_with("probe-"));
                anomalies.iter().any(|anomaly| is_probe(&anomaly["key"]) == probe)
            };
            assert!(on(true), "the tries themselves show it: {anomalies:#?}");
            assert!(on(false), "images go on being asked for and recorded: {anomalies:#?}");
        }
    }
    for more in [&[][..], CAS] {
        let results = must_pass(&Hostile::start(Habit::ReturnsNoImages, false), more, "--min-sensitivity");
        let notes = results["notes"].to_string();
        assert!(notes.contains("not tested: ReturnValues") && notes.contains("PutItem"), "{notes}");
    }
}

/// Another try would end the same, so that it is a mistake of usage, with the server's own reason.
#[test]
#[ignore = "long"]
fn a_server_that_refuses_conditions_from_the_start_cannot_run_a_workload_that_needs_them() {
    for operation in ["PutItem", "UpdateItem", "DeleteItem"] {
        let refuses = Habit::KnowsNoConditionsOf(operation, Since::Ever);
        let said = format!("it rejects {operation} on the condition that");
        must_end(refuses, false, CAS, &[254], &said);
        must_end(refuses, false, CAS, &[254], "ValidationException: unsupported ConditionExpression");
    }
    let refuses = Habit::KnowsNoConditionsOf("PutItem", Since::Ever);
    let (code, results) = outcome(refuses, false, &[]);
    assert_eq!(code, 0, "registers need no conditions: {results:#}");
}
