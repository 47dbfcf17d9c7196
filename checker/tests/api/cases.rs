//! Histories of cases: their outcomes, counterexamples and groups.

use growler_checker::Evaluation;
use growler_checker::api::StepResult;
use growler_checker::evaluation::cases_of;
use growler_checker::history::Names;
use growler_checker::verdict::cases::CaseStatus;
use serde_json::{Value, json};

use super::notation::{history, operation};
use super::{evaluated, verdict};

const PUT: &str = r#"{"put": {"sk": 1, "a": 1}} => ok"#;
const READ: &str = r#"{"get": 1} => {"Item": {"sk": 1, "a": 1}}"#;
const WRONG_READ: &str = r#"{"get": 1} => {"Item": {"sk": 1, "a": 2}}"#;
const WRONG_CONDITION: &str = r#"{"delete": 1, "if": ["exists", "$a"]} => false"#;
const BROKEN_PUT: &str = r#"{"put": {"sk": 1, "a": 1}} => info ! http-500"#;

/// A history in the making. A step may end with `! ERROR`.
struct Run {
    lines: Vec<Value>,
    attempts: u64,
}

impl Run {
    fn new() -> Self {
        let mut lines: Vec<Value> = history([]).iter().map(|event| json!(event)).collect();
        lines[0]["value"]["role"] = json!({"start": {"sweep_size": 100}});
        Self { lines, attempts: 0 }
    }

    fn prefix(&self) -> String {
        (100_000_000 + self.attempts).to_string()
    }

    /// It uses the partition of the last attempt.
    fn send(mut self, role: Value, step: &str) -> Self {
        let (step, error) = step.split_once(" ! ").map_or((step, None), |(step, error)| (step, Some(error)));
        let (f, mut events) = operation(step);
        events[0].1["role"] = role;

        let process = self.lines.len();
        for (kind, value) in events {
            let value = value.to_string().replace(r#""S":"p""#, &format!(r#""S":"{}p""#, self.prefix()));
            let mut line =
                json!({"process": process, "type": kind, "f": f, "value": value.parse::<Value>().unwrap()});
            if let Some(error) = error.filter(|_| kind != "invoke") {
                line["error"] = error.into();
            }
            self.lines.push(line);
        }
        self
    }

    fn attempt(mut self, mut attempt: Value, steps: &[&str]) -> Self {
        self.attempts += 1;
        attempt["number"] = self.attempts.into();
        attempt["steps"] = steps.len().into();
        attempt["prefix"] = self.prefix().into();
        steps
            .iter()
            .enumerate()
            .fold(self, |run, (at, step)| run.send(json!({"step": {"attempt": attempt, "step": at}}), step))
    }

    fn case(self, id: &str, steps: &[&str]) -> Self {
        self.attempt(json!({"case": id}), steps)
    }

    fn fault(mut self) -> Self {
        self.lines.push(json!({"process": "nemesis", "type": "info", "f": "kill", "value": null}));
        self
    }

    fn evaluation(&self) -> Evaluation {
        let mut names = Names::default();
        let events = self.lines.iter().cloned().enumerate().map(|(index, mut line)| {
            line["index"] = index.into();
            line["time"] = index.into();
            names.event(line.to_string().as_bytes()).unwrap()
        });
        evaluated(&Vec::from_iter(events), "api", "dynamodb-region")
    }

    fn status(&self, id: &str) -> CaseStatus {
        let evaluation = self.evaluation();
        cases_of(&evaluation).unwrap().outcomes.iter().find(|case| case.id == id).unwrap().status.clone()
    }

    fn outcome(&self, id: &str) -> String {
        match self.status(id) {
            CaseStatus::Failed(failure) => {
                let StepResult { name, result, step } = failure.signature.primary;
                format!("{step} {name}: {result}")
            }
            status => format!("{status:?}"),
        }
    }

    fn findings(&self) -> Vec<Value> {
        self.evaluation().findings().map(|finding| json!(finding)).collect()
    }
}

#[test]
fn an_outcome_depends_on_neither_its_prefix_nor_earlier_cases() {
    let run = Run::new().case("a", &[PUT, WRONG_READ]).case("b", &[PUT, READ]).case("c", &[PUT, WRONG_READ]);
    let wrong = r#"2 wrong-item: item: {"a":{"N":"2"},"pk":{"S":"p"},"sk":{"N":"1"}}"#;
    assert_eq!(["a", "b", "c"].map(|id| run.outcome(id)), [wrong, "Passed", wrong]);
}

#[test]
fn neither_a_warning_nor_a_server_error_hides_a_later_violation() {
    for first in [r#"{"get": 2} => invalid"#, r#"{"get": 2} => fail ! http-500"#] {
        assert!(Run::new().case("a", &[first, PUT, WRONG_READ]).outcome("a").starts_with("3 wrong-item"));
    }
}

#[test]
fn a_warning_carries_the_wrong_results_of_other_steps() {
    let rejected = r#"{"get": 2} => invalid"#;
    let status = Run::new().case("a", &[rejected, PUT, rejected]).status("a");
    let CaseStatus::Failed(failure) = status else { panic!("{status:?}") };

    let expected =
        [1, 3].map(|step| format!("valid-request-rejected at step {step}: outcome: ValidationException"));
    assert_eq!(failure.signature.to_string(), expected.join("; "));
    let sentence = failure.finding.unwrap().anomaly.explanation;
    assert!(sentence.contains(&format!("also has {}.", expected[1])), "{sentence}");
}

/// A request of an attempt that follows `PUT`.
fn step_of(word: &str) -> &'static str {
    match word {
        "right" => READ,
        "wrong" => WRONG_READ,
        "other" => WRONG_CONDITION,
        "rejected" => r#"{"get": 1} => invalid"#,
        "lost" => r#"{"get": 1} => fail ! timeout"#,
        "500" => r#"{"get": 1} => fail ! http-500"#,
        _ => panic!("{word}"),
    }
}

#[test]
fn a_violation_is_partial_until_the_steps_before_it_are_decided() {
    for (attempts, wrong_steps, is_partial) in [
        ("rejected wrong", &[3, 2][..], false),
        ("lost wrong", &[3], true),
        ("lost wrong, rejected wrong", &[3, 2], false),
        ("lost wrong, wrong", &[2], false),
        ("lost wrong, right other", &[3], true),
        ("lost wrong, rejected right", &[3, 2], false),
        ("lost wrong, right rejected rejected", &[3], false),
        ("500 wrong, right right", &[3], false),
        ("500 wrong, right wrong", &[3], false),
        ("500 wrong, 500 wrong", &[3, 2], true),
        ("500 wrong, 500 wrong, 500 wrong", &[3, 2], false),
        ("lost right wrong, 500 other, 500 other, right right wrong", &[4], false),
        ("500 lost wrong, 500 wrong, 500 wrong, 500 wrong", &[3, 2], false),
    ] {
        let mut run = Run::new();
        for attempt in attempts.split(", ") {
            let steps: Vec<_> = [PUT].into_iter().chain(attempt.split(' ').map(step_of)).collect();
            run = run.case("a", &steps);
        }
        let CaseStatus::Failed(failure) = run.status("a") else { panic!("{attempts}") };

        let steps: Vec<_> = failure.signature.steps().map(|wrong| wrong.step).collect();
        assert_eq!((&steps[..], failure.is_partial), (wrong_steps, is_partial), "{attempts}");
        assert_eq!(failure.signature.primary.name, "wrong-item", "{attempts}");
        assert!(is_partial || failure.signature.steps_without_result.is_empty(), "{attempts}");
    }
}

#[test]
fn a_step_that_always_times_out_before_a_violation_is_part_of_the_outcome() {
    let steps = [PUT, r#"{"delete": 2} => info ! timeout"#, WRONG_READ];
    let repeated = |run: Run, times| (0..times).fold(run, |run, _| run.case("a", &steps));
    let erring = Run::new().case("a", &[PUT, r#"{"delete": 2} => info ! http-500"#, WRONG_READ]);

    for (run, is_partial) in [
        (repeated(Run::new(), 5), true),
        (repeated(Run::new(), 6), false),
        (repeated(erring, 6), false),
        (repeated(Run::new().fault(), 6).fault(), true),
    ] {
        let CaseStatus::Failed(failure) = run.status("a") else { panic!("no failure") };
        assert_eq!(failure.is_partial, is_partial);
        assert_eq!(failure.signature.steps_without_result, [2].into());
        assert!(failure.signature.other_steps.is_empty());
        assert!(
            failure
                .finding
                .unwrap()
                .anomaly
                .explanation
                .contains("also has no result at step 2. Such a step")
        );

        let counts = &run.evaluation().reports["api"].stats["cases"];
        assert_eq!(
            [&counts["undecided"], &counts["run"]],
            [u8::from(is_partial), u8::from(!is_partial)].map(Value::from).each_ref()
        );
    }
}

#[test]
fn a_repeated_record_is_blamed_only_on_an_iterator_that_the_case_opened() {
    let poll = |iterator: Value| {
        format!(r#"{{"poll": true}} => {}"#, json!({"Records": [[1, null, {"sk": 1, "a": 1}, iterator]]}))
    };
    let opened = poll(json!("AFTER_SEQUENCE_NUMBER"));

    for (second, is_blamed) in [(&poll(Value::Null), false), (&opened, true)] {
        let findings = Run::new().case("a", &[PUT, &opened, second]).findings();
        let features = findings[0]["facts"]["features"].to_string();
        assert_eq!(features.contains("AFTER_SEQUENCE_NUMBER"), is_blamed, "{features}");
    }
}

#[test]
fn a_request_that_the_server_declined_does_not_pass() {
    for step in [
        r#"{"transact_write": [{"delete": 1}]} => {"Error": "TransactionCanceledException", "CancellationReasons": [{"Code": "TransactionConflict"}]}"#,
        r#"{"batch_get": [{"get": 1}]} => {"UnprocessedKeys": {"t": {"Keys": [1]}}}"#,
    ] {
        assert_eq!(Run::new().case("a", &[step]).outcome("a"), "Undecided", "{step}");
    }
}

#[test]
fn a_server_error_fails_a_case_only_if_it_recurs_without_a_fault() {
    let erring = |run: Run, times| (0..times).fold(run, |run, _| run.case("a", &[BROKEN_PUT]));
    let failed = "1 valid-request-rejected: outcome: http-500";

    assert_eq!(erring(Run::new(), 2).outcome("a"), "Undecided");
    assert_eq!(erring(Run::new(), 3).outcome("a"), failed);
    assert_eq!(erring(Run::new(), 3).case("a", &[PUT]).outcome("a"), "Passed");
    assert_eq!(erring(Run::new().fault(), 3).fault().outcome("a"), "Undecided");
    assert_eq!(erring(erring(Run::new().fault(), 3).fault(), 1).outcome("a"), failed);

    let recovering = |run: Run, id| run.case(id, &[BROKEN_PUT]).case(id, &[PUT]);
    assert_eq!(erring(recovering(Run::new(), "b"), 3).outcome("a"), failed);
    let flaky = ["b", "c", "d", "e", "f"].into_iter().fold(Run::new(), recovering);
    assert_eq!(erring(flaky, 3).outcome("a"), "Undecided");
}

#[test]
fn only_a_confirmation_on_fresh_keys_is_a_reproduced_counterexample() {
    for (purpose, read, is_reproduced) in
        [("trial", WRONG_READ, false), ("confirmation", READ, false), ("confirmation", WRONG_READ, true)]
    {
        let run = Run::new()
            .case("a", &[PUT, WRONG_READ])
            .attempt(json!({"case": "a", "purpose": purpose}), &[PUT, read]);
        assert_eq!(verdict(&run.evaluation()), "wrong-item");
        assert_eq!(run.findings()[0]["facts"]["reproduced"], is_reproduced, "{purpose} {read}");
    }
}

#[test]
fn a_minimal_counterexample_blames_the_write_to_another_key() {
    let steps = [PUT, r#"{"delete": 2} => ok"#, r#"{"get": 1} => ok"#];
    let run = Run::new().case("a", &steps).attempt(json!({"case": "a", "purpose": "minimal"}), &steps);
    assert_eq!(run.findings()[0]["facts"]["features"], json!(["DeleteItem"]));
}

#[test]
fn a_crash_is_blamed_only_on_a_case_that_ran_alone() {
    let lost = |is_alone: bool| {
        Run::new().attempt(
            json!({"case": "a", "is_alone": is_alone}),
            &[PUT, r#"{"delete": 1} => info ! connection-lost"#],
        )
    };
    let refused = r#"{"get": 1} => fail ! connection-refused"#;

    assert_eq!(
        lost(true).send(json!("upkeep"), refused).outcome("a"),
        "2 server-crash: outcome: connection-lost"
    );
    assert_eq!(
        lost(true).send(json!("upkeep"), READ).send(json!("upkeep"), refused).outcome("a"),
        "Undecided"
    );

    let stopped =
        lost(false).case("b", &[r#"{"delete": 2} => info ! connection-lost"#]).send(json!("upkeep"), refused);
    assert_eq!(verdict(&stopped.evaluation()), "unknown");
    assert_eq!([stopped.outcome("a"), stopped.outcome("b")], ["Undecided"; 2]);

    let cut_off = (0..3)
        .fold(lost(false), |run, _| run.send(json!("upkeep"), r#"{"get": 1} => fail ! connection-lost"#));
    assert_eq!(verdict(&cut_off.evaluation()), "unknown");
}

#[test]
fn a_case_is_a_suspect_unless_the_server_was_known_to_be_gone_when_it_was_sent() {
    for (error, probes) in [("connection-refused", 1), ("connection-lost", 3)] {
        for (is_concurrent, suspects) in [(true, vec!["a"]), (false, vec![])] {
            let probe = format!(r#"{{"get": 1}} => fail ! {error}"#);
            let probed = (0..probes).fold(Run::new(), |run, _| run.send(json!("upkeep"), &probe));
            let last_failure = probed.lines.len() - 1;
            let mut run = probed.case("a", &[r#"{"delete": 1} => info ! connection-lost"#]);
            if is_concurrent {
                // The last probe is on another table, and fails only after the case was sent.
                let other = |line: &Value| line.to_string().replace(r#""table":"t""#, r#""table":"other""#);
                run.lines[last_failure - 1] = other(&run.lines[last_failure - 1]).parse().unwrap();
                run.lines.swap(last_failure, last_failure + 1);
            }

            let evaluation = run.evaluation();
            assert_eq!(cases_of(&evaluation).unwrap().crash_suspects, suspects, "{error} {is_concurrent}");
        }
    }
}

#[test]
fn a_missing_record_is_an_outcome_and_leaves_the_verdict_open() {
    let run = Run::new().case("a", &[PUT, r#"{"poll": 1, "deadline": "catch_up"} => {"Records": []}"#]);
    assert_eq!(run.outcome("a"), "2 wrong-stream-content: record: null");
    assert_eq!(verdict(&run.evaluation()), "unknown");
}

#[test]
fn an_item_must_survive_until_its_final_read() {
    for (read, expected) in [(READ, "valid"), (WRONG_READ, "wrong-item")] {
        assert_eq!(
            verdict(&Run::new().case("a", &[PUT, READ]).send(json!("final_read"), read).evaluation()),
            expected
        );
    }
}

#[test]
fn failures_are_grouped_by_what_passing_cases_lack_and_no_name_is_hidden() {
    let mut run = Run::new().case("other/alone", &[PUT, WRONG_READ]);
    for call in 0..20 {
        let wrong = if call < 12 { WRONG_READ } else { WRONG_CONDITION };
        run = run.case(&format!("key/odd/{call}"), &[PUT, wrong]);
        run =
            run.case(&format!("key/plain/{call}"), &[PUT, READ]).case(&format!("other/{call}"), &[PUT, READ]);
        run = (0..3).fold(run, |run, at| run.case(&format!("more/{call}/{at}"), &[PUT, READ]));
    }

    let findings = run.findings();
    assert_eq!(findings.iter().map(|finding| &finding["count"]).collect::<Vec<_>>(), [1, 20]);
    assert_eq!(findings[1]["facts"]["counterexample"]["source"]["neighbour"], "key/plain/0");
    assert!(!run.evaluation().passes(&["wrong-item"]));
    assert!(run.evaluation().passes(&["wrong-item", "wrong-condition-result"]));
}

#[test]
fn a_case_that_shares_its_stream_is_judged_on_the_polls_of_others() {
    const INSERT: &str = r#"[1, null, {"sk": 1, "a": 1}]"#;
    let poll = |records: &str| format!(r#"{{"poll": true}} => {{"Records": [{records}]}}"#);
    let clean_up = r#"{"delete": 1} => ok"#.to_owned();
    let removal = poll(&format!(r#"{INSERT}, [2, {{"sk": 1, "a": 1}}, null]"#));

    for (shares_stream, later, expected) in [
        (true, vec![poll(""), poll(INSERT)], "Passed"),
        (true, vec![poll("")], "Undecided"),
        (false, vec![poll(INSERT)], "Undecided"),
        (true, vec![poll(r#"[1, null, {"sk": 1, "a": 2}]"#)], "2 wrong-stream-content"),
        (true, vec![poll(INSERT), clean_up.clone(), removal.clone()], "Passed"),
        (true, vec![clean_up, removal.clone()], "Undecided"),
        (true, vec![removal], "2 wrong-stream-content"),
        // These may skip its record, which is no fault of the server.
        (true, vec![r#"{"poll": true, "iterator": "LATEST"} => ok"#.to_owned(), poll("")], "Undecided"),
        (true, vec![r#"{"poll": true} => info ! timeout"#.to_owned(), poll("")], "Undecided"),
    ] {
        let listener = json!({"case": "a", "shares_stream": shares_stream});
        let mut run = Run::new().attempt(listener, &[PUT, &poll("")]).case("b", &[PUT, READ]);
        // The later steps are in the partition of `a`.
        run.attempts = 1;
        let run = later.iter().fold(run, |run, step| run.send(json!("upkeep"), step));

        assert!(run.outcome("a").starts_with(expected), "{later:?}: {}", run.outcome("a"));
        assert_eq!(run.outcome("b"), "Passed");
    }
}

#[test]
fn a_cancellation_needs_a_reason_that_dynamodb_gives() {
    for (reasons, expected) in [
        (r#"["ConditionalCheckFailed"]"#, "Passed"),
        (r#"["TransactionConflict"]"#, "Undecided"),
        (r#"["KeyError"]"#, "1 wrong-response-shape: reasons: false"),
        (r#"["None"]"#, "1 wrong-response-shape: reasons: false"),
        ("[]", "1 wrong-response-shape: reasons: false"),
    ] {
        let reasons: Vec<String> = serde_json::from_str(reasons).unwrap();
        let reasons = Vec::from_iter(reasons.iter().map(|code| json!({"Code": code})));
        let response = json!({"Error": "TransactionCanceledException", "CancellationReasons": reasons});
        let step =
            format!(r#"{{"transact_write": [{{"delete": 1, "if": ["exists", "$a"]}}]}} => {response}"#);
        assert_eq!(Run::new().case("a", &[&step]).outcome("a"), expected, "{response}");
    }
}
