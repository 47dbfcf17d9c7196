//! `growler check` ends as unknown when memory runs out, and keeps the violations that it found.

use std::io::{BufWriter, Write};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::{code, stderr, stdout};

/// Checks what `write` writes to standard input, after a shell command that may set an rlimit.
fn check(
    before: &str,
    options: &str,
    write: impl FnOnce(&mut dyn Write) -> std::io::Result<()> + Send,
) -> (i32, Value) {
    let script = format!("ulimit -c 0; {before} exec \"$0\" check /dev/stdin --json {options}");
    let mut command = Command::new("sh");
    command.args(["-c", &script, env!("CARGO_BIN_EXE_growler")]);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let input = child.stdin.take().unwrap();
    let output = std::thread::scope(|scope| {
        // Writing fails once growler has given up.
        scope.spawn(|| write(&mut BufWriter::new(input)));
        child.wait_with_output().unwrap()
    });
    let results = serde_json::from_str(&stdout(&output));
    (code(output.status), results.unwrap_or_else(|_| panic!("{}: {}", output.status, stderr(&output))))
}

fn event(
    to: &mut dyn Write,
    process: u64,
    kind: &str,
    f: &str,
    key: u64,
    value: &str,
) -> std::io::Result<()> {
    writeln!(to, r#"{{"process":{process},"type":"{kind}","f":"{f}","key":{key},"value":{value}}}"#)
}

/// Reads of one key, which take hundreds of megabytes.
fn too_long(to: &mut dyn Write) -> std::io::Result<()> {
    ["invoke", "ok"].iter().cycle().take(700_000).try_for_each(|kind| event(to, 0, kind, "read", 0, "null"))
}

fn is_unknown((code, results): &(i32, Value), reason: &str) {
    assert_eq!((*code, results["verdict"].as_str()), (2, Some("unknown")), "{results}");
    assert_eq!(results["valid"], "unknown");
    assert!(results["reasons"][0].as_str().unwrap().contains(reason), "{results}");
}

#[test]
#[ignore = "long"]
fn a_history_that_does_not_fit_is_unknown() {
    is_unknown(&check("", "--memory-limit 80MB", too_long), "out of memory: the limit is 80 MB");
    is_unknown(&check("", "--memory-limit 1MB --expect stale-read", too_long), "out of memory");
}

#[test]
#[ignore = "long"]
fn an_rlimit_does_not_abort_the_process() {
    for rlimit in ["ulimit -v 250000;", "ulimit -d 100000;"] {
        is_unknown(&check(rlimit, "", too_long), "out of memory");
        is_unknown(&check(rlimit, "--memory-limit 10GB", too_long), "refused an allocation");
    }
}

/// The allocator's large reservation would fit at some of these limits, and leave no room for a stack.
#[test]
fn a_short_history_is_checked_under_any_ample_rlimit() {
    let program = std::fs::metadata(env!("CARGO_BIN_EXE_growler")).unwrap().len() / 1024;
    for kilobytes in (program + 30_000..program + 150_000).step_by(2_000) {
        let read = |to: &mut dyn Write| {
            ["invoke", "ok"].iter().try_for_each(|kind| event(to, 0, kind, "read", 0, "null"))
        };
        let (_, results) = check(&format!("ulimit -v {kilobytes};"), "", read);
        assert_eq!(results["valid"], true, "{kilobytes}: {results}");
    }
}

/// A transaction that reads a failed append, and valid ones whose lists are small until the verifier unpacks them.
fn costly_to_verify(to: &mut dyn Write) -> std::io::Result<()> {
    let mut transaction =
        |kind, steps: &str| ["invoke", kind].iter().try_for_each(|kind| event(to, 0, kind, "txn", 0, steps));
    let list: Vec<u64> = (1_000..2_000).collect();
    list.iter().try_for_each(|element| transaction("ok", &format!(r#"[["append",2,{element}]]"#)))?;
    let read = format!(r#"[["r",2,{list:?}]]"#);
    (0..3_000).try_for_each(|_| transaction("ok", &read))?;
    transaction("fail", r#"[["append",1,1]]"#)?;
    transaction("ok", r#"[["r",1,[1]]]"#)
}

#[test]
#[ignore = "long"]
fn a_violation_stands_when_its_verifier_runs_out_of_memory() {
    // The check needs about 90 MB, and the verifier about 300.
    let (code, results) = check("", "--memory-limit 170MB", costly_to_verify);
    assert_eq!(code, 1, "{results}");
    let notes = results["notes"].to_string();
    assert!(notes.contains("not confirmed") && notes.contains("out of memory"), "{results}");
}

/// A stale read of key 0, and on key 1 overlapping writes of repeated values that need a long search.
fn costly_to_search(to: &mut dyn Write) -> std::io::Result<()> {
    for (f, value) in [("write", "1"), ("write", "2"), ("read", "1")] {
        ["invoke", "ok"].iter().try_for_each(|kind| event(to, 0, kind, f, 0, value))?;
    }
    // Keys share the budget by their operations, so this keeps the search short.
    ["invoke", "ok"].iter().cycle().take(2_400).try_for_each(|kind| event(to, 0, kind, "read", 2, "null"))?;
    let cas = |n: u64| format!("[{},{}]", n % 8, n / 8 % 8);
    ["invoke", "ok"].iter().try_for_each(|kind| event(to, 0, kind, "write", 1, "0"))?;
    for kind in ["invoke", "ok"] {
        // The value 1 is replaced twice more than it is written.
        (0..128).chain([129, 145]).try_for_each(|n| event(to, n, kind, "cas", 1, &cas(n)))?;
    }
    Ok(())
}

#[test]
#[ignore = "long"]
fn a_search_gives_up_in_time_to_keep_the_violations_of_other_keys() {
    let (code, results) = check("", "--memory-limit 150MB", costly_to_search);
    let linearizable = &results["checks"]["linearizable"];
    assert_eq!((code, &linearizable["anomalies"][0]["key"]), (1, &0.into()), "{results}");
    assert!(linearizable["unknown"].to_string().contains("memory"), "{results}");
    assert!(results["notes"].to_string().contains("--memory-limit"), "{results}");
}

#[test]
#[ignore = "long"]
fn a_key_that_does_not_fit_hides_no_violation_on_another() {
    let (code, results) = check("", "--memory-limit 150MB", |to| {
        too_long(to)?;
        [("write", "1"), ("write", "2"), ("read", "1")].iter().try_for_each(|(f, value)| {
            ["invoke", "ok"].iter().try_for_each(|kind| event(to, 0, kind, f, 1, value))
        })
    });
    assert_eq!((code, &results["findings"][0]["key"]), (1, &1.into()), "{results}");
    assert!(results["reasons"].to_string().contains("of 350003 operations were checked"), "{results}");
}
