//! A run says when many requests failed without a fault, and does not pass if most did.

use growler_checker::history::{Event, EventType, Number, Process, pair};
use growler_plan::Plan;
use growler_results::analysis::objective::Assessment;
use growler_results::judge::Checked;
use growler_results::verdict::{FaultCoverage, OpCounts, RunEnd};
use growler_results::{Results, TestFile, Verdict};
use serde_json::{Value, json};

use crate::support::verdicts::results_of_run;

const MS: u64 = 1_000_000;

/// A run of 200 requests, one every 10 ms.
#[derive(Default)]
struct Run {
    settings: Value,
    plan: Option<Plan>,
    end: RunEnd,
    are_failures_indeterminate: bool,
}

impl Run {
    /// The results if the first requests fail with this error.
    fn with(&self, failed: u64, error: &Value) -> Results {
        let request = |nth: u64| {
            let invoke = Event {
                index: 2 * nth,
                time: nth * 10 * MS,
                client: Number::new(0),
                node: Some(if nth < failed { "n1" } else { "n2" }.into()),
                ..Event::new(Process::Client(nth), EventType::Invoke, "read", Value::Null)
            };
            let error = (nth < failed).then(|| error.clone().into());
            let failure = if self.are_failures_indeterminate { EventType::Info } else { EventType::Fail };
            let kind = if error.is_some() { failure } else { EventType::Ok };
            [invoke.clone(), Event { index: invoke.index + 1, time: invoke.time + MS, kind, error, ..invoke }]
        };
        let events: Vec<_> = (0..200).flat_map(request).collect();
        let timings = json!({"phases": [{"name": "main", "start_ns": 0, "end_ns": 2000 * MS}]});
        let test = json!({"options": {"set": self.settings}, "timings": timings});
        let test: TestFile = serde_json::from_value(test).unwrap();
        let assessment =
            Assessment::new(&[], &pair(&events).unwrap(), Some((&test, &self.end)), self.plan.as_ref());
        let checked = Checked { outcomes: OpCounts::of(&events).into(), assessment, ..Checked::default() };
        results_of_run(&checked, &test, self.end.clone())
    }
}

#[test]
fn many_failures_are_a_note_and_most_are_no_pass() {
    let (run, error) = (Run::default(), json!(["http-500", "oops"]));
    assert_eq!(run.with(10, &error).failed_requests, None);
    for failed in [11, 100] {
        let found = run.with(failed, &error);
        assert_eq!(found.verdict, Verdict::Pass);
        assert!(found.note_texts().iter().any(|note| note.starts_with(&format!("{failed} of 200 requests"))));
    }
    let found = run.with(101, &error);
    let reason = "101 of 200 requests (50.50 %) failed while no fault was active; the commonest error is http-500 (101)";
    assert_eq!(
        (found.verdict, found.reason_texts(), found.note_texts()),
        (Verdict::Vacuous, vec![reason.to_owned()], vec![])
    );
}

#[test]
fn the_cause_is_named_with_advice() {
    for (error, text) in [
        (
            json!(["TransactionCanceledException", "None", "ThrottlingError"]),
            "is ThrottlingError (150); a lower --rate",
        ),
        (json!("timeout"), "a longer --timeout"),
        (json!("client:busy"), "must report it as `condition-failed` or `conflict`"),
    ] {
        let reasons = Run::default().with(150, &error).reason_texts();
        assert!(reasons[0].contains(text), "{reasons:?}");
    }
}

#[test]
fn indeterminate_requests_are_never_called_rejections() {
    let run = Run { are_failures_indeterminate: true, ..Run::default() };
    let reasons = run.with(150, &json!("client:TimeoutError")).reason_texts();
    assert!(reasons[0].contains("--timeout") && !reasons[0].contains("condition-failed"), "{reasons:?}");
}

#[test]
fn contention_is_no_failure() {
    for normal in [
        json!("condition-failed"),
        json!(["TransactionCanceledException", "TransactionConflict", "None"]),
        json!(["TransactionCanceledException", "None", "ConditionalCheckFailed"]),
        json!("TransactionConflictException"),
        json!("ReplicatedWriteConflictException"),
        json!(["client:conflict", "conflict: try again"]),
        json!("client:condition-failed"),
    ] {
        let found = Run::default().with(190, &normal);
        assert_eq!((found.verdict, found.failed_requests), (Verdict::Pass, None), "{normal}");
    }
}

#[test]
fn a_client_that_often_breaks_the_protocol_does_not_pass() {
    for error in ["client-garbage", "client-exit", "client-timeout", "client-bug"] {
        assert_eq!(Run::default().with(10, &json!(error)).verdict, Verdict::Pass);
        let found = Run::default().with(11, &json!(error));
        assert_eq!(found.verdict, Verdict::Vacuous);
        assert!(
            found.reasons[0].text.ends_with("the client broke the protocol 11 times"),
            "{:?}",
            found.reasons
        );
    }
    assert_eq!(Run::default().with(11, &json!("client:client-error")).verdict, Verdict::Pass);
}

#[test]
fn faults_and_a_requested_capacity_explain_failures() {
    let (timeout, throttled) = (json!("timeout"), json!("ThrottlingException"));
    let mut end = RunEnd::default();
    end.coverage.faults.insert("kill".to_owned(), FaultCoverage { installed: 1, invoked: 9, unreached: 0 });
    let killed_until = |ms: u64| {
        let plan = json!({"faults": [{"fault": "kill", "actual": [0, ms * MS], "outcome": "installed"}]});
        Run { plan: serde_json::from_value(plan).unwrap(), end: end.clone(), ..Run::default() }
    };
    assert_eq!(killed_until(1800).with(190, &timeout).failed_requests, None);
    assert_eq!(killed_until(500).with(190, &timeout).verdict, Verdict::Vacuous);
    let without_plan = Run { end: end.clone(), ..Run::default() };
    assert_eq!(without_plan.with(190, &timeout).failed_requests, None);

    let set = |capacity| Run { settings: json!({"capacity": capacity}), ..Run::default() };
    assert_eq!(set("50").with(190, &throttled).failed_requests, None);
    assert_eq!(set("50").with(190, &timeout).verdict, Verdict::Vacuous);
    assert_eq!(set("off").with(190, &throttled).verdict, Verdict::Vacuous);
}

#[test]
fn a_corruption_explains_all_later_failures_of_its_node() {
    let verdict = |fault: &str, node: &str, error: &str| {
        let plan = json!({"faults": [{"fault": fault, "targets": [node], "actual": [0, MS], "outcome": "installed"}]});
        let run = Run { plan: serde_json::from_value(plan).unwrap(), ..Run::default() };
        run.with(150, &json!(error)).verdict
    };
    assert_eq!(verdict("corrupt", "n1", "timeout"), Verdict::Pass);
    for (fault, node, error) in
        [("corrupt", "n2", "timeout"), ("kill", "n1", "timeout"), ("corrupt", "n1", "client-exit")]
    {
        assert_eq!(verdict(fault, node, error), Verdict::Vacuous, "{fault} {node} {error}");
    }
}
