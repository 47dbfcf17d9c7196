//! `growler audit` from the command line: what counts as not offered, and that every output has the same verdict.

use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::support::http::{answering, intercepting};
use crate::support::ports::reserve_address;
use crate::support::store::Store;
use crate::support::{code, growler, json, latest, stderr, stdout};

/// Runs an audit, asserts that all its outputs have this verdict, and returns `audit.json`.
fn audit(url: &str, out: &Path, options: &[&str], verdict: &str) -> (Value, Output) {
    let step_summary = tempfile::NamedTempFile::new().unwrap();
    let mut command = growler(&["audit", "--endpoint", url, "--out", out.to_str().unwrap()]);
    let output = command.args(options).env("GITHUB_STEP_SUMMARY", step_summary.path()).output().unwrap();
    let printed = stdout(&output);
    assert!(printed.starts_with(&format!("verdict: {verdict}\n")), "{printed}{}", stderr(&output));
    assert_eq!(code(output.status) == 0, verdict == "pass");
    let directory = latest(out);
    let read = |name: &str| std::fs::read_to_string(directory.join(name)).unwrap();
    for name in ["audit.json", "suite.json"] {
        assert_eq!(json(&directory.join(name))["verdict"], verdict, "{name}");
    }
    for name in ["audit.html", "index.html"] {
        assert!(read(name).contains(&format!("class=\"verdict {verdict}\"")), "{name}");
    }
    let junit = read("junit.xml");
    assert_eq!(junit.contains("<error") || junit.contains("<failure"), verdict != "pass", "{junit}");
    assert!(read("summary.md").contains(&format!(" {verdict} — audit")), "{}", read("summary.md"));
    assert_eq!(std::fs::read_to_string(&step_summary).unwrap(), read("summary.md"));
    (json(&directory.join("audit.json")), output)
}

fn answers(audit: &Value) -> Vec<&str> {
    audit["promises"].as_array().unwrap().iter().map(|row| row["answer"].as_str().unwrap()).collect()
}

/// A proxy that responds with `error` to requests that contain any of `parts`, and forwards the rest.
fn rejecting(store: &Store, parts: &'static [&'static str], error: &'static str) -> String {
    let matches = move |request: &str| parts.iter().any(|part| request.contains(part));
    intercepting(store.url(), matches, 400, &format!(r#"{{"__type":"x#{error}"}}"#))
}

#[test]
fn a_mistyped_table_or_an_unreachable_server_is_not_a_missing_feature() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let (typo, _) = audit(store.url(), out.path(), &["--table", "typo", "--only", "register,ttl"], "usage");
    assert_eq!(answers(&typo), ["not-shown"; 2]);
    let nobody = format!("http://{}", reserve_address());
    let (unreachable, _) = audit(&nobody, out.path(), &["--only", "bank"], "environment");
    assert_eq!(answers(&unreachable), ["not-shown"]);
}

#[test]
fn a_server_without_the_api_is_pointed_to_external_clients() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = answering(store.url(), "CreateTable", 404, "404 page not found");
    let output = growler(&["test", "--endpoint", &url, "--out"]).arg(out.path()).output().unwrap();
    assert!(code(output.status) == 4 && stdout(&output).contains("--client"), "{output:?}");
}

#[test]
#[ignore = "long"]
fn denied_access_is_neither_a_missing_feature_nor_a_note() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    // An optional parameter, a needed call, an optional call and a transaction.
    let denied = &["ReturnValuesOnConditionCheckFailure", ".BatchWriteItem", ".Scan", ".Transact"];
    let url = rejecting(&store, denied, "AccessDeniedException");
    let (result, _) = audit(&url, out.path(), &["--only", "cas-register,batch,scan,bank"], "environment");
    assert_eq!(answers(&result), ["not-shown"; 4]);
    for row in result["promises"].as_array().unwrap() {
        assert!(row["reasons"][0].as_str().unwrap().contains("AccessDeniedException"), "{row}");
    }
}

#[test]
fn a_missing_feature_passes_only_beside_a_tested_guarantee() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = rejecting(&store, &[".Transact", ".DeleteTable"], "UnknownOperationException");
    audit(&url, out.path(), &["--only", "bank"], "vacuous");
    audit(&url, out.path(), &["--only", "bank", "--require", "bank"], "violation");

    // The cap ends the load, however slow the machine is.
    let options = ["--only", "counter,bank", "--time", "2m", "--max-requests", "4000", "--seed", "7"];
    let (result, output) = audit(&url, out.path(), &[&options[..], &["--timeout", "30s"]].concat(), "pass");
    assert_eq!(answers(&result), ["kept", "not-offered"]);
    assert_eq!(result["skipped"].as_array().unwrap().len(), growler_workloads::GUARANTEES.len() - 2);
    assert!(result["promises"][0]["operations"].as_u64().unwrap() <= 2000, "{result}");
    let read = |name: &str| std::fs::read_to_string(latest(out.path()).join(name)).unwrap();
    let files = ["audit.json", "audit.html", "index.html", "summary.md", "junit.xml"].map(read);
    for text in files.iter().chain([&stdout(&output)]) {
        assert!(text.contains("LEFT BEHIND"), "{text}");
    }
    let report = Path::new(result["promises"][0]["report"].as_str().unwrap());
    let test = json(&latest(out.path()).join(report.with_file_name("test.json")));
    assert_eq!((&test["seed"], &test["options"]["timeout"]), (&7.into(), &"30s".into()));
    assert!(!stderr(&output).contains("gives each run") && read("index.html").contains("gives each run"));

    let run = latest(out.path()).join(report.parent().unwrap());
    assert!(run.join("history.jsonl.zst").is_file() && !run.join("history.jsonl").exists());
    let checked = growler(&["check"]).arg(&run).output().unwrap();
    assert_eq!(code(checked.status), 0, "{checked:?}");
}

#[test]
#[ignore = "long"]
fn a_server_that_deletes_no_expired_item_is_waited_for_as_long_as_the_user_says() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = answering(store.url(), "UpdateTimeToLive", 200, "{}");
    let (result, output) = audit(&url, out.path(), &["--only", "ttl", "--ttl-wait", "300ms"], "vacuous");
    assert_eq!(answers(&result), ["not-shown"]);
    assert!(stdout(&output).contains("still present after 300ms"), "{}", stdout(&output));
}

#[test]
#[ignore = "long"]
fn a_sweep_that_precedes_the_load_is_checked() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    // An item whose expiry time was extended is gone after the first sweep. The items of the load are unharmed.
    let is_swept = |request: &str| request.contains(".GetItem") && request.contains("witness-3");
    let url = intercepting(store.url(), is_swept, 200, "{}");
    let options = ["--only", "ttl", "--time", "2m", "--max-requests", "500", "--timeout", "30s"];
    let (result, output) = audit(&url, out.path(), &options, "violation");
    assert_eq!(result["promises"][0]["anomalies"], serde_json::json!({"early-expiry": 1}), "{result}");
    let printed = stdout(&output);
    assert!(printed.contains("broken: ttl") && printed.contains("growler repro "), "{printed}");
}

#[test]
#[ignore = "long"]
fn an_ignored_remove_fails_the_audit_and_breaks_neither_locks_nor_indexes() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = intercepting(store.url(), |request| request.contains("REMOVE "), 200, "{}");
    let options = "--only mutex,index --time 2m --max-requests 3000 --timeout 30s --min-ok 1 --min-exposure 0 \
                   --min-sensitivity 0";
    let (result, _) = audit(&url, out.path(), &Vec::from_iter(options.split_whitespace()), "violation");
    assert_eq!(answers(&result), ["kept"; 2]);
    let [cause] = &result["causes"].as_array().unwrap()[..] else { panic!("{result}") };
    assert_eq!(cause["cause"], "requests");
    for (at, workload) in ["index", "mutex"].into_iter().enumerate() {
        let finding = &cause["findings"][at];
        assert!(finding["anomaly"] == "attribute-not-removed" && finding["workload"] == workload, "{cause}");
        assert!(result["not_tested"][workload].to_string().contains("REMOVE"), "{result}");
    }
}

#[test]
#[ignore = "long"]
fn a_summary_that_cannot_be_written_changes_every_output() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = rejecting(&store, &[".Transact"], "UnknownOperationException");
    let mut command = growler(&["audit", "--endpoint", &url, "--only", "bank", "--out"]);
    let output = command.arg(out.path()).env("GITHUB_STEP_SUMMARY", out.path()).output().unwrap();
    assert_eq!(code(output.status), 4, "{}", stdout(&output));
    for name in ["audit.json", "suite.json", "audit.html", "summary.md", "junit.xml"] {
        let text = std::fs::read_to_string(latest(out.path()).join(name)).unwrap();
        assert!(text.contains("environment") && text.contains("append the summary"), "{name}");
    }
}

#[test]
#[ignore = "long"]
fn a_guarantee_of_the_baseline_must_be_offered_until_an_update_removes_it() {
    let store = Store::start(&["--nodes", "1"]);
    let out = tempfile::tempdir().unwrap();
    let url = rejecting(&store, &[".Transact"], "UnknownOperationException");
    let file = out.path().join("b.json");
    std::fs::write(&file, r#"{"workloads": {"bank": {}, "set": {}}}"#).unwrap();

    let mut options = vec!["--baseline", file.to_str().unwrap(), "--only", "bank"];
    audit(&url, out.path(), &options, "violation");

    options.extend("--only counter --time 2m --max-requests 4000 --timeout 30s --baseline-update".split(' '));
    audit(&url, out.path(), &options, "pass");
    let workloads = json(&file)["workloads"].take();
    assert_eq!(Vec::from_iter(workloads.as_object().unwrap().keys()), ["counter", "set"]);
}

#[test]
#[ignore = "long"]
fn fail_fast_ends_an_audit_at_a_condition_that_only_legacy_requests_ignore() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = intercepting(store.url(), |request| request.contains("\"Expected\""), 200, "{}");
    let options = ["--only", "upsert,counter,item,scan", "--time", "60m", "--rate", "200", "--fail-fast"];

    let (result, output) = audit(&url, out.path(), &options, "violation");
    assert_eq!(answers(&result), ["broken"], "{result}");
    assert_eq!(result["not_reached"], serde_json::json!(["counter", "item", "scan"]));
    assert!(stdout(&output).contains("--fail-fast ended the audit"), "{}", stdout(&output));
}

#[test]
#[ignore = "long"]
fn races_go_on_without_a_dialect_that_is_denied() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let url = rejecting(&store, &[".ExecuteStatement"], "AccessDeniedException");
    let options = "--only upsert --time 15s --timeout 30s --min-ok 1 --min-exposure 0 --min-sensitivity 0";

    let (result, _) = audit(&url, out.path(), &Vec::from_iter(options.split_whitespace()), "pass");
    assert!(result["not_tested"]["upsert"].to_string().contains("ExecuteStatement"), "{result}");
    let directory = latest(out.path()).join(result["promises"][0]["report"].as_str().unwrap());
    let compressed = std::fs::File::open(directory.with_file_name("history.jsonl.zst")).unwrap();
    let history = String::from_utf8(zstd::decode_all(compressed).unwrap()).unwrap();
    assert!(history.matches("legacy-update").count() > 20 && history.matches("\"partiql\"").count() <= 6);
}
