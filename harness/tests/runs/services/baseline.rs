//! A baseline notices a request shape that the server no longer accepts, although the workload can do without it.

use super::Service;
use crate::support::{growler, latest, stdout};

#[test]
fn a_lost_feature_fails_the_gate_until_an_update_accepts_it() {
    let healthy = Service::start("");
    let reduced = Service::start("--breaks no-failure-values");
    let file = healthy.out.path().join("b.json");

    for workload in ["cas-register", "upsert"] {
        let gate = format!("--workload {workload} --baseline {}", file.display());
        let update = format!("{gate} --baseline-update");
        healthy.assert_ended(&healthy.test(&update), 0);

        let output = reduced.test(&gate);
        reduced.assert_ended(&output, 1);
        let printed = stdout(&output);
        assert!(printed.contains("no longer supports ReturnValuesOnConditionCheckFailure"), "{printed}");

        let run = latest(reduced.out.path());
        let recheck = growler(&["check", run.to_str().unwrap()]).output().unwrap();
        reduced.assert_ended(&recheck, 1);

        reduced.assert_ended(&reduced.test(&update), 0);
        reduced.assert_ended(&reduced.test(&gate), 0);
    }
}
