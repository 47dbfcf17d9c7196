//! Growler reads back every file that it writes, also with the largest and the deepest values that its inputs allow.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use growler_results::files::formats;
use growler_results::files::run::read_json;
use serde_json::{Value, json};

use crate::support::{TestRun, code, json, latest, run, stderr, stdout};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/extreme_client.py");
const FORMATS: [&str; 3] = ["jsonl", "jsonl.zst", "jepsen-edn"];

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Runs a command, and returns what it printed. It must end with this code, and have found every file readable.
fn assert_ends(arguments: &[&str], expected: i32) -> String {
    let output = run(arguments);
    let said = stdout(&output) + &stderr(&output);
    assert!(
        code(output.status) == expected && !said.contains("malformed"),
        "{arguments:?}: {}: {said}",
        output.status
    );
    said
}

/// A write of `value` to a key, and a read of it.
fn history(value: &str) -> String {
    let events = [
        ("invoke", "write", value),
        ("ok", "write", value),
        ("invoke", "read", "null"),
        ("ok", "read", value),
    ];
    let line = |(kind, f, value)| {
        format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"k\",\"value\":{value}}}\n")
    };
    events.map(line).concat()
}

fn nested(levels: usize) -> String {
    "[".repeat(levels) + "7" + &"]".repeat(levels)
}

fn assert_exports_keep(value: &str) {
    let directory = tempfile::tempdir().unwrap();
    let source = directory.path().join("source");
    fs::write(&source, history(value)).unwrap();
    let events = formats::read(&source, None).unwrap().1.events;
    for format in FORMATS {
        let copy = directory.path().join(format);
        assert_ends(&["export", text(&source), "--format", format, "--out", text(&copy)], 0);
        assert!(formats::read(&copy, None).unwrap().1.events == events, "{format}");
    }
}

#[test]
fn exports_keep_the_deepest_value_and_no_format_has_a_deeper_one() {
    assert_exports_keep(&nested(126));

    let directory = tempfile::tempdir().unwrap();
    let source = directory.path().join("source");
    let edn = |field| format!("{{:process 0 :type :invoke :f :write {field} {}}}\n", nested(127));
    for (deeper, reason) in
        [(history(&nested(128)), "recursion limit"), (edn(":value"), "nested more than 126 deep")]
    {
        fs::write(&source, deeper).unwrap();
        assert!(assert_ends(&["check", text(&source)], 254).contains(reason), "{reason}");
    }

    // Only the plainest JSON Lines can have one more level.
    fs::write(&source, history(&nested(127))).unwrap();
    assert!(assert_ends(&["export", text(&source), "--format", "jepsen-edn"], 254).contains("too large"));
}

#[test]
#[ignore = "long"]
fn exports_keep_the_longest_text_and_the_longest_list() {
    assert_exports_keep(&format!("\"{}\"", "a".repeat((8 << 20) - 100)));
    // In EDN, the event's own fields count as elements too.
    assert_exports_keep(&json!(vec![100; (1 << 20) - 100]).to_string());
}

#[test]
fn an_event_that_would_outgrow_its_limit_is_not_exported() {
    let directory = tempfile::tempdir().unwrap();
    let [source, copy] = ["source", "copy"].map(|name| directory.path().join(name));
    // EDN spells this character in six bytes.
    let line = json!({"process": 0, "type": "invoke", "f": "write", "value": "\x7f".repeat(1_400_000)});
    fs::write(&source, format!("{line}\n")).unwrap();
    let said = assert_ends(&["export", text(&source), "--format", "jepsen-edn", "--out", text(&copy)], 254);
    assert!(said.contains("the event 0 is too large for jepsen-edn") && !copy.exists(), "{said}");
}

/// Reads every JSON file below `directory`, and returns their names.
fn readable_files(directory: &Path) -> Vec<String> {
    let paths = walkdir::WalkDir::new(directory).into_iter().map(|entry| entry.unwrap().into_path());
    let read = |path: std::path::PathBuf| {
        assert!(read_json::<Value>(&path).unwrap().is_some());
        assert!(path.metadata().unwrap().len() < 500_000, "{}", path.display());
        text(path.file_name().unwrap().as_ref()).to_owned()
    };
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "json")).map(read).collect()
}

/// Tests the client with wrong values of this kind, gives each file of the run to the command that reads it, and returns the
/// run's results.
fn read_back(kind: &str) -> Value {
    let (out, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let baseline = out.path().join("baseline.json");
    let test = TestRun::new(out.path().join("runs"))
        .endpoint(&format!("tcp://{}", listener.local_addr().unwrap()))
        .option("--client", format!("python3 -S {CLIENT} {kind}"))
        .options("--seed 1 --concurrency 1 --keys 2 --rate 20 --timeout 30s");
    let output = test.output();
    assert_eq!(code(output.status), 1, "{}", stderr(&output));

    let directory = latest(&out.path().join("runs"));
    let run = text(&directory);
    assert_ends(&["report", run], 0);
    assert_ends(&["check", run], 1);
    // The comparison is vacuous if the machine was busy, or a result was left out.
    let page = out.path().join("comparison.html");
    let compared = crate::support::run(&["compare", run, run, "--html", text(&page)]);
    assert!([0, 3].contains(&code(compared.status)) && page.is_file(), "{}", stderr(&compared));
    let events = formats::read(&directory, None).unwrap().1.events;
    for format in FORMATS {
        let copy = out.path().join(format);
        assert_ends(&["export", run, "--format", format, "--out", text(&copy)], 0);
        assert_eq!(formats::read(&copy, None).unwrap().1.events.len(), events.len(), "{format}");
    }

    // A run that left out a result is undecided, so no baseline records it.
    if kind == "dense" {
        return json(&directory.join("results.json"));
    }
    let output = test.clone().option("--baseline", &baseline).options("--baseline-update").output();
    assert!(baseline.is_file(), "{}", stderr(&output));
    let output = test.option("--baseline", &baseline).options("--dry-run").output();
    assert_eq!(code(output.status), 0, "{}", stderr(&output));

    let files = readable_files(out.path());
    for name in ["results.json", "test.json", "baseline.json"] {
        assert!(files.iter().any(|file| file == name), "{name} is not among {files:?}");
    }
    json(&directory.join("results.json"))
}

fn excerpt_lengths(results: &Value) -> Vec<u64> {
    let findings =
        results["findings"].as_array().unwrap().iter().filter(|finding| finding["abridged"] == true);
    findings.filter_map(|finding| finding["facts"]["observed"]["bytes"].as_u64()).collect()
}

#[test]
#[ignore = "long"]
fn a_run_with_the_deepest_wrong_values_is_read_back() {
    let lengths = excerpt_lengths(&read_back("deep"));
    assert!(!lengths.is_empty() && lengths.iter().all(|bytes| *bytes == 253), "{lengths:?}");
}

#[test]
#[ignore = "long"]
fn a_run_with_the_largest_wrong_values_is_read_back() {
    let lengths = excerpt_lengths(&read_back("large"));
    assert!(!lengths.is_empty() && lengths.iter().all(|bytes| *bytes == (1 << 20) - 97), "{lengths:?}");
}

#[test]
#[ignore = "long"]
fn a_result_that_is_too_dense_for_the_history_is_left_out_and_reported() {
    let notes = read_back("dense")["notes"].to_string();
    assert!(notes.contains("too many values for its length"), "{notes}");
}

#[test]
#[ignore = "long"]
fn a_suite_with_the_largest_and_the_deepest_wrong_values_is_read_back() {
    let (out, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let [file, runs] = ["suite.toml", "runs"].map(|name| out.path().join(name));
    let suite = format!(
        "name = 'values'\n[defaults]\nendpoint = 'tcp://{}'\nworkload = 'register'\ntime = '2s'\nrate = 20\nconcurrency = 1\nmin-ok = 1\n\
         timeout = '30s'\n[[test]]\nname = 'values'\n[test.matrix]\nclient = ['python3 -S {CLIENT} large', 'python3 -S {CLIENT} deep']\n",
        listener.local_addr().unwrap()
    );
    fs::write(&file, suite).unwrap();
    assert_ends(&["suite", text(&file), "--shard", "1/1", "--out", text(&runs)], 1);

    let directory = latest(&runs);
    assert_ends(&["report", text(&directory)], 0);
    assert_ends(&["merge", text(&directory), "--out", text(&out.path().join("merged"))], 1);
    assert!(readable_files(out.path()).iter().any(|file| file == "suite.json"));
}
