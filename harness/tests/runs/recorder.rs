//! The recorder that the documentation of histories offers: it runs, and what it writes is judged.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;
use std::process::Command;

use crate::support::skip::skip;
use crate::support::{code, run, stderr, stdout};

#[test]
#[ignore = "long"]
fn what_the_documented_recorder_writes_is_judged() {
    let recorder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/recorder/recorder.py");
    let folder = tempfile::tempdir().unwrap();
    let history = folder.path().join("history.jsonl");
    let Ok(recorded) = Command::new("python3").arg(recorder).arg(&history).output() else {
        return skip("python", "cannot run python3");
    };
    assert!(recorded.status.success(), "{}", stderr(&recorded));
    let judged = run(&["check", history.to_str().unwrap()]);
    assert_eq!(code(judged.status), 0, "{}{}", stdout(&judged), stderr(&judged));
    assert!(stdout(&judged).contains("operations: 1600 (1600 ok"), "{}", stdout(&judged));

    // The same history with one lie in it.
    let text = std::fs::read_to_string(&history).unwrap();
    let last = text.lines().rev().find(|line| line.contains(r#""ok", "f": "read""#)).unwrap();
    let (before, _) = last.rsplit_once(r#""value": "#).unwrap();
    std::fs::write(&history, text.replace(last, &format!(r#"{before}"value": -1}}"#))).unwrap();
    assert_eq!(code(run(&["check", history.to_str().unwrap()]).status), 1);
}
