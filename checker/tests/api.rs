//! The models `api` and `api-concurrent`, on histories in a short notation.

mod cases;
mod concurrent;
mod notation;
mod rules;

use growler_checker::anomaly::catalogue;
use growler_checker::finding::NoteKind;
use growler_checker::history::{Event, History, Names};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

use self::notation::{history, operation, sequential};

const WARNINGS: [&str; 4] =
    ["invalid-request-accepted", "valid-request-rejected", "wrong-error-type", "wrong-response-shape"];

/// Each paragraph is a history. A line `VERDICT: STEP ; STEP` is one of its endings.
const SCENARIOS: [&str; 5] = [
    include_str!("api/items.txt"),
    include_str!("api/searches.txt"),
    include_str!("api/shapes.txt"),
    include_str!("api/streams.txt"),
    include_str!("api/tokens.txt"),
];

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn evaluated(events: &[Event], model: &str, promise: &str) -> Evaluation {
    let mut options = Options::default();
    (options.model, options.promise) = (Some(model.to_owned()), Some(promise.to_owned()));
    let evaluation = evaluate(&History::new(events).unwrap(), &options).unwrap();
    assert!(evaluation.defects.is_empty(), "{:?}", evaluation.defects);
    evaluation
}

/// The names of the findings, or `valid` or `unknown`.
fn verdict(evaluation: &Evaluation) -> String {
    let mut names: Vec<_> = evaluation.findings().map(growler_checker::finding::Finding::name).collect();
    names.sort_unstable();
    match evaluation.validity() {
        Validity::Valid => "valid".to_owned(),
        Validity::Unknown => "unknown".to_owned(),
        Validity::Invalid => names.join(" "),
    }
}

/// Expects this verdict under `dynamodb-exact`. Under `dynamodb-region`, a warning is only a note.
fn expect(steps: &[&str], expected: &str) {
    let events = sequential(steps);
    let [exact, region] =
        ["dynamodb-exact", "dynamodb-region"].map(|promise| evaluated(&events, "api", promise));
    let shown = format!("{}\n{:#?}", steps.join("\n"), exact.reports);
    assert_eq!(verdict(&exact), expected, "{shown}");
    let is_warning = WARNINGS.contains(&expected);
    let violations: Vec<_> = expected.split(' ').filter(|name| !WARNINGS.contains(name)).collect();
    assert_eq!(
        verdict(&region),
        if is_warning { "valid".to_owned() } else { violations.join(" ") },
        "{shown}"
    );
    if region.validity() == Validity::Valid {
        let warnings = region.notes().filter(|note| matches!(note.kind, NoteKind::Remark));
        assert_eq!(warnings.count(), usize::from(is_warning), "{shown}");
    }
}

#[test]
fn every_ending_of_every_scenario_gets_its_verdict() {
    for scenario in SCENARIOS.iter().flat_map(|file| file.split("\n\n")) {
        let (steps, endings): (Vec<_>, Vec<_>) = lines(scenario).partition(|line| line.starts_with('{'));
        assert!(endings.len() > 1, "{scenario}");
        for (expected, ending) in endings.iter().map(|line| line.split_once(": ").unwrap()) {
            expect(&steps.iter().copied().chain(ending.split(" ; ")).collect::<Vec<_>>(), expected);
        }
    }
}

#[test]
fn every_anomaly_has_a_scenario_and_is_in_the_manual() {
    let anomalies: Vec<_> = catalogue().iter().filter(|kind| kind.parent == Some("api-mismatch")).collect();
    assert!(anomalies.len() > WARNINGS.len());
    for name in anomalies.iter().map(|kind| kind.name) {
        let has_case = include_str!("api/cases.rs").contains(&format!("{name}: "));
        assert!(has_case || SCENARIOS.iter().any(|file| file.contains(&format!("{name}: "))), "{name}");
        assert!(
            include_str!("../../docs/guides/generated-requests.md").contains(&format!("| `{name}` |")),
            "{name}"
        );
    }
}

/// The findings of a history, as `results.json` has them.
fn findings(steps: &[&str]) -> Vec<Value> {
    evaluated(&sequential(steps), "api", "dynamodb-region").findings().map(|finding| json!(finding)).collect()
}

/// A server that takes NULL for a missing attribute. The mismatch has the index 4.
const NULL_IS_MISSING: [&str; 4] = [
    r#"{"put": {"sk": 1, "a": null, "b": 1}} => ok"#,
    r#"{"delete": 1, "if": ["and", ["exists", "$a"], ["eq", "$b", 1]]} => false"#,
    r#"{"delete": 1} => ok"#,
    r#"{"search": []} => {"Pages": [{}]}"#,
];

/// A trial that shows it again, and one that does not.
const TRIALS: [&str; 5] = [
    r#"{"put": {"sk": 1, "a": null}, "trial": {"of": 4, "number": 1, "step": 0}} => ok"#,
    r#"{"delete": 1, "if": ["exists", "$a"], "trial": {"of": 4, "number": 1, "step": 1}} => false"#,
    r#"{"delete": 1} => ok"#,
    r#"{"search": []} => {"Pages": [{}]}"#,
    r#"{"delete": 1, "if": ["exists", "$a"], "trial": {"of": 4, "number": 2, "step": 0}} => false"#,
];

#[test]
fn the_last_trial_that_shows_a_mismatch_is_its_counterexample() {
    let summary = |finding: &Value| json!([finding["ops"], finding["facts"]["reproduced"]]);
    let summaries = |steps: &[&str]| findings(steps).iter().map(summary).collect::<Vec<_>>();
    assert_eq!(summaries(&NULL_IS_MISSING), [json!([[4], false])]);
    assert_eq!(summaries(&[&NULL_IS_MISSING[..], &TRIALS[4..]].concat()), [json!([[4], false])]);
    assert_eq!(summaries(&[&NULL_IS_MISSING[..], &TRIALS].concat()), [json!([[10, 12], true])]);
}

#[test]
fn a_cause_covers_the_mismatches_that_have_its_features_and_no_others() {
    let other_cause =
        [r#"{"put": {"sk": 1, "b": 9}} => ok"#, r#"{"delete": 1, "if": ["lt", "$b", 10]} => false"#];
    let found = findings(&[&NULL_IS_MISSING[..], &TRIALS, &NULL_IS_MISSING, &other_cause].concat());
    let mut counts: Vec<_> =
        found.iter().map(|one| (one["ops"].to_string(), one["count"].as_u64())).collect();
    counts.sort();
    assert_eq!(counts, [("[10,12]".to_owned(), Some(2)), ("[30]".to_owned(), Some(1))]);
}

#[test]
fn a_table_that_the_model_lost_track_of_does_not_pass() {
    let events = sequential(&[r#"{"put": {"sk": 1, "a": {"SS": []}}} => ok"#, r#"{"get": 1} => ok"#]);
    assert_eq!(verdict(&evaluated(&events, "api", "dynamodb-region")), "unknown");
}

#[test]
fn malformed_requests_and_overlaps_are_unknown() {
    let (get, [(_, request), _]) = operation(r#"{"get": 1} => ok"#);
    let no_call = json!({"request": {"call": {"get": {"table": "t"}}}});
    for (f, value) in [(get, json!(1)), (get, no_call), ("PutItem", request.clone())] {
        let events = history([(0, "invoke", f, value.clone()), (0, "ok", f, json!({}))]);
        for model in ["api", "api-concurrent"] {
            assert_eq!(
                verdict(&evaluated(&events, model, "dynamodb-region")),
                "unknown",
                "{model}: {f} {value}"
            );
        }
    }
    let invocations = [0, 1].map(|process| (process, "invoke", get, request.clone()));
    let events =
        history(invocations.into_iter().chain([0, 1].map(|process| (process, "ok", get, json!({})))));
    let verdicts =
        ["api", "api-concurrent"].map(|model| verdict(&evaluated(&events, model, "dynamodb-region")));
    assert_eq!(verdicts, ["unknown", "valid"]);
}

#[test]
fn responses_are_exempt_from_the_limit_on_dense_values() {
    let item: Value = (0..500).map(|n| (format!("a{n}"), json!({"N": "1"}))).collect();
    let is_read = |f: &str| {
        let line = json!({"process": 0, "type": "ok", "f": f, "value": {"Item": item}}).to_string();
        let mut names = Names::default();
        (0..300).all(|_| names.event(line.as_bytes()).is_ok())
    };
    assert_eq!([is_read("GetItem"), is_read("read")], [true, false]);
}
