//! A `logs` command that does not work must not silence `alarms`.

use std::fs;

use super::{AGENT, Host};
use crate::support::store::Store;
use crate::support::{TestRun, code, stdout};

const ALARMS: &str = "alarms = ['panic']";
const WORKING: &str = "echo starting && sleep 4 && echo ready && sleep 1 && echo >>starts && sleep 600";

/// The exit code and the summary of a run that begins once `logs` has added so many lines to `starts`, one with each start.
fn run_with(logs: &str, starts: usize, keys: &str) -> (i32, String) {
    let store = Store::start(&["--nodes", "1"]);
    let host = Host::new();
    let text = format!(
        "lease = '90s'\ndeadline = '90s'\nafter-start = 'until test $(wc -l <starts) -ge {starts}; do sleep 0.1; done'\n\
         [nodes.n1]\nendpoint = {:?}\nagent = {AGENT:?}\npid = 'echo {}'\nstart = 'false'\n\
         logs = 'echo >>starts; {logs}'\n{keys}",
        store.url(),
        store.pid()
    );
    fs::write(host.path("starts"), "").unwrap();
    fs::write(host.path("cluster.toml"), text).unwrap();

    let output = TestRun::new(host.path("out"))
        .option("--cluster", host.path("cluster.toml").display().to_string())
        .output();
    (code(output.status), stdout(&output))
}

#[test]
#[ignore = "long"]
fn a_failing_log_keeps_only_a_run_with_alarms_from_passing() {
    for (keys, expected) in [(ALARMS, 4), ("", 0)] {
        let (code, summary) = run_with("exit 127", 3, keys);
        assert_eq!(code, expected, "{summary}");
        assert!(summary.contains("kept ending on n1"), "{summary}");
    }
}

#[test]
#[ignore = "long"]
fn a_log_may_take_long_to_fail() {
    let (code, summary) = run_with("sleep 11; echo timed out; exit 1", 3, ALARMS);
    assert!(code == 4 && summary.contains("kept ending on n1"), "{summary}");
}

#[test]
#[ignore = "long"]
fn a_log_that_works_again_has_still_failed() {
    let (code, summary) = run_with(&format!("test $(wc -l <starts) -gt 2 && {WORKING}"), 4, ALARMS);
    assert!(code == 4 && summary.contains("kept ending on n1"), "{summary}");
}

#[test]
#[ignore = "long"]
fn a_working_log_needs_no_note() {
    let (code, summary) = run_with(WORKING, 2, ALARMS);
    assert!(code == 0 && !summary.contains("`logs`"), "{summary}");
}

#[test]
#[ignore = "long"]
fn one_end_of_the_command_or_of_its_agent_is_a_blind_spot() {
    for end in ["exit 1", "{ sleep 2; kill $PPID; sleep 600; }"] {
        let (code, summary) =
            run_with(&format!("test $(wc -l <starts) -gt 1 || {end}; {WORKING}"), 3, ALARMS);
        assert!(code == 0 && summary.contains("blind spot: `logs` was interrupted on n1"), "{summary}");
    }
}

#[test]
#[ignore = "long"]
fn a_log_that_does_not_arrive_is_a_blind_spot_of_alarms() {
    for (output, words) in [
        ("true", "printed at most a first message"),
        ("sleep 2; echo cannot open", "printed at most a first message"),
        ("echo starting; sleep 2; printf rea", "stopped in the middle of a line"),
    ] {
        let (code, summary) = run_with(&format!("{output}; sleep 1; echo >>starts; sleep 600"), 2, ALARMS);
        assert!(code == 0 && summary.contains(&format!("blind spot: `logs` {words} on n1")), "{summary}");
    }
}
