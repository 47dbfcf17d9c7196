//! Runs against a server whose stream is late, or whose control plane is slow.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;
use std::process::{Command, Output};

use crate::support::http::answering;
use crate::support::store::Store;
use crate::support::{TestRun, code, latest, run, stderr, stdout};

fn test(url: &str, out: &Path, options: &str) -> Output {
    TestRun::new(out)
        .endpoint(url)
        .options("--time 1s --concurrency 4 --timeout 30s")
        .options(options)
        .output()
}

fn rejecting(url: &str, operation: &'static str, error: &str) -> String {
    answering(url, operation, 400, &format!(r#"{{"__type":"x#{error}"}}"#))
}

#[test]
#[ignore = "long"]
fn a_stream_that_never_catches_up_is_unknown_without_a_bound_also_when_checked_again() {
    let store = Store::start(&["--nodes", "1"]);
    let url = answering(store.url(), "GetRecords", 200, r#"{"Records":[],"NextShardIterator":"i"}"#);
    for (option, exit, words) in
        [("--catch-up", 2, "Undelivered changes ("), ("--max-lag", 1, "lost-stream-record")]
    {
        let out = tempfile::tempdir().unwrap();
        let ran = test(&url, out.path(), &format!("--workload stream {option} 500ms"));
        for output in [ran, run(&["check", latest(out.path()).to_str().unwrap()])] {
            assert!(code(output.status) == exit && stdout(&output).contains(words), "{option}: {output:?}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_table_that_stays_creating_is_waited_for_with_progress_and_removed() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = answering(store.url(), "DescribeTable", 200, r#"{"Table":{"TableStatus":"CREATING"}}"#);
    let ran = test(&url, out.path(), "--table-wait 3s");
    assert!(code(ran.status) == 4 && stdout(&ran).contains("CreateTable within 3s"), "{ran:?}");
    assert!(
        stderr(&ran).contains("waiting: table growler-") && !stdout(&ran).contains("LEFT BEHIND"),
        "{ran:?}"
    );
    assert_eq!(store.tables(), [""; 0]);
}

#[test]
#[ignore = "long"]
fn the_printed_command_removes_what_a_run_left_and_nothing_else() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = rejecting(store.url(), "DeleteTable", "ResourceInUseException");
    test(&url, out.path(), "--table-wait 200ms");
    let earlier = store.tables();
    let ran = test(&url, out.path(), "--table-wait 200ms");
    let said = stdout(&ran);
    assert_eq!((code(ran.status), store.tables().len()), (0, 4), "{ran:?}");
    let (_, command) = said.lines().find_map(|line| line.split_once("; to clean up: growler ")).unwrap();
    let script = format!("\"$0\" {} --watch 10ms", command.replace(&url, store.url()));
    let cleaned = Command::new("sh").args(["-c", &script, env!("CARGO_BIN_EXE_growler")]).output().unwrap();
    assert!(stdout(&cleaned).contains("2 tables deleted"), "{cleaned:?}");
    assert_eq!(store.tables(), earlier);
}

#[test]
#[ignore = "long"]
fn a_table_that_was_not_created_is_not_left_behind() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let undeletable = rejecting(store.url(), "DeleteTable", "AccessDeniedException");
    let rejected = rejecting(&undeletable, "CreateTable", "QuotaOfThisServerException");
    let garbled = answering(&undeletable, "CreateTable", 200, "no JSON");
    for url in [rejected, garbled] {
        let ran = test(&url, out.path(), "");
        assert!(code(ran.status) == 4 && !stdout(&ran).contains("growler clean"), "{ran:?}");
    }
}
