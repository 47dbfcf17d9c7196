//! A baseline notices a request shape that the server no longer accepts, although the workload can do without it.

use super::Service;
use crate::support::{growler, latest, stdout};

/// Asserts that an update passes. One of `api` runs its cases to the end, so it gets only a few.
fn update(service: &Service, gate: &str) {
    let mut update = service.test_run(&format!("{gate} --baseline-update"));
    if gate.starts_with("--workload api ") {
        update = update.without("--time").options("--case connective/or-in-and/*/put/*");
    }
    service.assert_ended(&update.output(), 0);
}

/// Records a baseline on a healthy server, and returns the options of the gate.
fn recorded_gate(healthy: &Service, test: &str) -> String {
    let gate = format!("{test} --baseline {}", healthy.out.path().join("b.json").display());
    update(healthy, &gate);
    gate
}

fn assert_loss_fails_the_gate(test: &str, breaks: &str, feature: &str) {
    let healthy = Service::start("");
    let gate = recorded_gate(&healthy, test);

    let reduced = Service::start(&format!("--breaks {breaks}"));
    let output = reduced.test(&gate);
    reduced.assert_ended(&output, 1);
    let printed = stdout(&output);
    assert!(printed.contains(&format!("probe for {feature}")), "{printed}");

    let run = latest(reduced.out.path());
    let recheck = growler(&["check", run.to_str().unwrap()]).output().unwrap();
    reduced.assert_ended(&recheck, 1);

    update(&reduced, &gate);
    reduced.assert_ended(&reduced.test(&gate), 0);
}

#[test]
#[ignore = "long"]
fn a_lost_parameter_fails_the_gate_until_an_update_accepts_it() {
    for test in ["--workload cas-register", "--workload upsert"] {
        assert_loss_fails_the_gate(test, "no-failure-values", "ReturnValuesOnConditionCheckFailure");
    }
}

#[test]
#[ignore = "long"]
fn counter_does_without_old_images_that_the_server_rejects() {
    assert_loss_fails_the_gate("--workload counter", "no-return-values", "ReturnValues ALL_OLD");
}

#[test]
#[ignore = "long"]
fn an_ignored_parameter_fails_the_gate_too() {
    for test in ["--workload upsert", "--workload counter"] {
        assert_loss_fails_the_gate(test, "return-values-ignored --one-in 1", "ReturnValues ALL_OLD in");
    }
}

#[test]
#[ignore = "long"]
fn a_server_that_no_longer_adds_an_index_fails_the_gate() {
    assert_loss_fails_the_gate(
        "--workload index --time 10s",
        "no-added-index",
        "a global index that is added",
    );
}

#[test]
#[ignore = "long"]
fn a_server_that_no_longer_stores_large_items_fails_the_gate() {
    assert_loss_fails_the_gate("--workload scan", "no-large-items", "pages cut at 1 MB");
}

#[test]
#[ignore = "long"]
fn a_lost_operation_fails_the_gate_of_api_concurrent() {
    let test = "--workload api-concurrent --time 5s --ops-per-key 10";
    assert_loss_fails_the_gate(test, "no-partiql", "ExecuteStatement");
}

#[test]
#[ignore = "long"]
fn lost_streams_fail_the_gate_of_api_whichever_cases_are_recorded() {
    assert_loss_fails_the_gate("--workload api", "no-streams", "streams");
}

#[test]
#[ignore = "long"]
fn a_rejection_that_passes_is_no_lost_feature() {
    for (test, breaks) in [
        ("--workload index", "no-local-indexes"),
        ("--workload index", "no-index-scan"),
        ("--workload index --time 10s", "no-added-index"),
        ("--workload scan", "no-large-items"),
        ("--workload cas-register", "no-failure-values"),
        ("--workload upsert", "no-failure-values"),
        ("--workload counter", "no-return-values"),
        ("--workload mutex", "no-return-values"),
        ("--workload stream", "no-streams"),
    ] {
        let healthy = Service::start("");
        let gate = recorded_gate(&healthy, test);

        let unsteady = Service::start(&format!("--breaks {breaks} --rejections 2"));
        let output = unsteady.test(&gate);
        unsteady.assert_ended(&output, 0);
        assert!(!stdout(&output).contains("is not supported"), "{breaks}: {}", stdout(&output));
    }
}
