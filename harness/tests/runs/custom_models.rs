//! `--model-command` and `--workload custom`: correct and misbehaving models, and the example of a fenced log.

use std::collections::BTreeSet;
use std::path::Path;

use nix::sys::signal::Signal;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use crate::support::oracle_scale::sample;
use crate::support::{
    Running, TestRun, code, eventually, growler, json, latest, processes_with, run, stderr, stdout,
};

const REGISTER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/register_model.py");
const BATCHES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/batch_model.py");
const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples");

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// The directory tells this model's processes from those of other tests.
fn register(habit: &str, place: &TempDir) -> String {
    format!("python3 -S {REGISTER} {habit} {}", text(place.path()))
}

fn store(place: &TempDir, lines: &[String]) -> String {
    let file = place.path().join("history.jsonl");
    std::fs::write(&file, lines.join("\n") + "\n").unwrap();
    text(&file).to_owned()
}

/// A history of one client that writes these values, and then reads one.
fn writes_then_reads(place: &TempDir, written: &[&str], read: &str) -> String {
    let event =
        |kind, f, value: &str| format!(r#"{{"process":0,"type":"{kind}","f":"{f}","value":{value}}}"#);
    let writes =
        written.iter().flat_map(|value| [event("invoke", "write", value), event("ok", "write", value)]);
    store(place, &Vec::from_iter(writes.chain([event("invoke", "read", "null"), event("ok", "read", read)])))
}

fn outcome(arguments: &[&str]) -> (i32, String) {
    let output = run(arguments);
    (code(output.status), stdout(&output) + &stderr(&output))
}

fn anomalies(results: &Value) -> &[Value] {
    results["checks"]["linearizable"]["anomalies"].as_array().unwrap()
}

/// Appends up to six concurrent operations on a key, with arbitrary outcomes.
fn draw_history(key: u64, rng: &mut ChaCha8Rng, lines: &mut Vec<String>) {
    let (mut left, mut open) = (rng.random_range(2..=6_u64), Vec::<Value>::new());
    let values = [Value::Null, json!(1), json!(2)];
    while left > 0 || !open.is_empty() {
        if left > 0 && (open.is_empty() || rng.random_bool(0.5)) {
            left -= 1;
            let (old, new) = (&values[rng.random_range(0..3)], &values[rng.random_range(1..3)]);
            let calls = [
                ("read", Value::Null),
                ("write", json!(new)),
                ("write", json!(new)),
                ("cas", json!([old, new])),
            ];
            let (f, value) = &calls[rng.random_range(0..calls.len())];
            let event =
                json!({"process": key * 6 + left, "type": "invoke", "f": f, "key": key, "value": value});
            lines.push(event.to_string());
            open.push(event);
            continue;
        }
        let mut event = open.swap_remove(rng.random_range(0..open.len()));
        event["type"] = ["ok", "ok", "ok", "ok", "info", "fail"][rng.random_range(0..6)].into();
        if event["f"] == "read" && event["type"] == "ok" {
            event["value"] = values[rng.random_range(0..3)].clone();
        }
        lines.push(event.to_string());
    }
}

#[test]
fn a_register_as_a_custom_model_agrees_on_a_small_sample() {
    compare_with_the_built_in_register(1, 100);
}

#[test]
#[ignore = "long"]
fn a_register_as_a_custom_model_gives_the_verdicts_of_the_built_in_one() {
    compare_with_the_built_in_register(sample(2), 1_000);
}

/// Each key of each seed is a history.
fn compare_with_the_built_in_register(seeds: u64, keys: u64) {
    for seed in 0..seeds {
        let (place, mut rng, mut lines) = (tempdir().unwrap(), ChaCha8Rng::seed_from_u64(seed), Vec::new());
        (0..keys).for_each(|key| draw_history(key, &mut rng, &mut lines));
        let history = store(&place, &lines);
        let invalid_keys = |option, model: &str| {
            let output = run(&["check", &history, "--json", option, model]);
            assert_eq!(code(output.status), 1, "{}", stderr(&output));
            let results: Value = serde_json::from_slice(&output.stdout).unwrap();
            let reasons = results["typed_reasons"].as_array().unwrap();
            // A key whose stale reads contradict each other is invalid, and only its names are in doubt.
            let others = reasons.iter().filter(|reason| reason["verdict"] != "violation");
            let undecided = results["checks"]["linearizable"]["unknown"].as_array().into_iter().flatten();
            for why in others.map(|reason| &reason["text"]).chain(undecided) {
                assert!(why.as_str().unwrap().contains("each stale read fits by itself"), "{why}");
            }
            anomalies(&results).iter().map(|found| found["key"].to_string()).collect::<BTreeSet<_>>()
        };
        let built_in = invalid_keys("--model", "cas-register");
        assert!((keys / 5..keys * 4 / 5).contains(&(built_in.len() as u64)), "{}", built_in.len());
        assert_eq!(invalid_keys("--model-command", &register("honest", &place)), built_in, "seed {seed}");
    }
}

#[test]
fn a_model_may_have_several_next_states_and_integers_of_any_size() {
    let place = tempdir().unwrap();
    let written = ["36893488147419103232", "36893488147419103233"];
    for (habit, read, expected) in [("honest", 1, 0), ("honest", 0, 1), ("lossy", 0, 0)] {
        let history = writes_then_reads(&place, &written, written[read]);
        let (code, said) = outcome(&["check", &history, "--model-command", &register(habit, &place)]);
        assert_eq!(code, expected, "{habit} {read}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn an_eventual_operation_keeps_its_effect_and_loses_its_result() {
    let place = tempdir().unwrap();
    for (eventual, read, expected) in [("write", "2", 0), ("write", "1", 1), ("read", "1", 0)] {
        let history = writes_then_reads(&place, &["1", "2"], read);
        let (lines, f) = (std::fs::read_to_string(&history).unwrap(), format!(r#""f":"{eventual}""#));
        std::fs::write(&history, lines.replace(&f, &format!(r#"{f},"consistency":"eventual""#))).unwrap();
        let (code, said) = outcome(&["check", &history, "--model-command", &register("honest", &place)]);
        assert_eq!(code, expected, "{eventual} {read}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_model_that_misbehaves_gives_an_error_and_no_verdict() {
    let place = tempdir().unwrap();
    let habits = [
        ("crashes", "KeyError: 'REDACTED'"),
        ("floods", "more than 1 MiB"),
        ("repeats", "instead of {\"id\":2,"),
        ("varies", "is not deterministic"),
        ("mutates", "changed the state in one of its `reads`"),
        ("needs-results", "without its result"),
        ("future", "instead of {\"type\":\"ready\""),
    ];
    let commands = habits.map(|(habit, why)| (register(habit, &place), why));
    let others =
        [("no-such-model", "not found"), ("yes", "sent `y` instead")].map(|(c, why)| (c.to_owned(), why));
    let valid_and_not = commands.iter().chain(&others).flat_map(|case| [(case, "2"), (case, "1")]);
    let hanging = (register("hangs", &place), "did not respond within 5s at `{\"state\":");
    for ((command, why), read) in valid_and_not.chain([(&hanging, "2")]) {
        let history = writes_then_reads(&place, &["1", "2"], read);
        let mut check = growler(&["check", &history, "--model-command", command]);
        let output = check.env("MODEL_PASSWORD", "hunter22").output().unwrap();
        let said = stdout(&output) + &stderr(&output);
        assert!(code(output.status) == 4 && said.contains(why), "{command}: {said}");
        assert!(!said.contains("nonlinearizable") && !said.contains("hunter2"), "{command}: {said}");
    }
    eventually("the models end", || processes_with(text(place.path())).is_empty());
}

/// Checks concurrent writes of values with this length, whose steps are asked in batches.
fn check_concurrent_writes(habit: &str, length: usize) -> (i32, String) {
    let place = tempdir().unwrap();
    let event = |process: usize, kind: &str, f: &str| {
        json!({"process": process, "type": kind, "f": f, "value": process.to_string().repeat(length)})
            .to_string()
    };
    let writes = ["invoke", "ok"]
        .into_iter()
        .flat_map(|kind| (0..4).map(move |process| event(process, kind, "write")));
    let lines = Vec::from_iter(writes.chain([event(0, "invoke", "read"), event(0, "ok", "read")]));
    let model = format!("python3 -S {BATCHES} {habit}");
    outcome(&["check", &store(&place, &lines), "--json", "--model-command", &model])
}

#[test]
#[ignore = "long"]
fn a_batch_may_exceed_both_pipes_and_be_answered_in_any_order() {
    for (habit, length) in [("honest", 70_000), ("reverses", 1)] {
        let (code, said) = check_concurrent_writes(habit, length);
        assert!(code == 0 && !said.contains("one request at a time"), "{habit}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_model_that_cannot_take_a_batch_gets_one_request_at_a_time() {
    let (code, said) = check_concurrent_writes("serial", 1);
    assert!(code == 0 && said.contains("one request at a time"), "{said}");
}

/// The first batch, of four writes, fits into one read of 4,096 bytes. Later ones do not.
#[test]
#[ignore = "long"]
fn a_model_that_takes_only_small_batches_gets_one_request_at_a_time() {
    let (code, said) = check_concurrent_writes("short-reads", 300);
    assert!(code == 0 && said.contains("one request at a time"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_wrong_answer_in_the_largest_batch_is_not_retried() {
    let place = tempdir().unwrap();
    // Only the repetition at the end asks for this read in a batch.
    let history = writes_then_reads(&place, &["1"], "1");
    let model = format!("python3 -S {BATCHES} mutates-in-batch");
    let (code, said) = outcome(&["check", &history, "--model-command", &model]);
    assert!(code == 4 && said.contains("changed the state in one of its `reads`"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_fault_within_a_batch_gives_an_error_and_no_verdict() {
    for (habit, why) in [
        ("exits", "exited (exit status: 3) at"),
        ("chatters", "sent `hello` instead"),
        ("repeats", "instead of"),
        ("skips", "did not respond within"),
    ] {
        let (code, said) = check_concurrent_writes(habit, 1);
        assert!(code == 4 && said.contains(why) && !said.contains("nonlinearizable"), "{habit}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_model_ends_with_growler() {
    for signal in [Signal::SIGKILL, Signal::SIGINT] {
        let place = tempdir().unwrap();
        let history = writes_then_reads(&place, &["1"], "1");
        let command = format!("{}; true", register("hangs", &place));
        let check = Running::start(&["check", &history, "--model-command", &command]);
        eventually("the model hangs", || place.path().join("hanging").exists());
        check.signal(signal);
        assert!(!check.wait().0.success());
        eventually("the model ends", || processes_with(text(place.path())).is_empty());
    }
}

/// A short run of the example.
fn test_fenced_log(out: &TempDir, model: &str, more: &[&str]) -> (i32, String) {
    let cluster = format!("{EXAMPLES}/clusters/fenced-log.toml");
    let options =
        "--workload custom --seed 1 --concurrency 3 --keys 2 --ops-per-key 40 --min-ok 20 --recovery 30s";
    let test = TestRun::new(out).option("--cluster", cluster).option("--model-command", model);
    let output = test.options(options).args(more).without("--min-exposure --min-sensitivity").output();
    (code(output.status), stdout(&output) + &stderr(&output))
}

fn fenced_log() -> String {
    format!("python3 -S {EXAMPLES}/models/fenced_log.py")
}

const CALM: [&str; 2] = ["--check-time", "90s"];

#[test]
#[ignore = "long"]
fn a_correct_log_passes_and_its_stored_command_runs_only_when_given_again() {
    let out = tempdir().unwrap();
    let trace = out.path().join("ran");
    let model = format!("touch {}; {}", text(&trace), fenced_log());
    let (code, said) = test_fenced_log(&out, &model, &CALM);
    assert_eq!(code, 0, "{said}");
    std::fs::remove_file(&trace).unwrap();
    let folder = latest(out.path());
    let (folder, again) = (text(&folder), text(out.path()));
    let (code, said) = outcome(&["check", folder]);
    assert!(code == 254 && said.contains("pass it with --model-command"), "{said}");
    let cluster = format!("{EXAMPLES}/clusters/fenced-log.toml");
    let (code, said) = outcome(&["replay", folder, "--out", again, "--", "--cluster", &cluster]);
    assert!(code == 254 && said.contains("--allow-commands"), "{said}");
    assert_eq!(outcome(&["report", folder]).0, 0);
    assert!(!trace.exists());
    let (code, said) = outcome(&["check", folder, "--model-command", &model]);
    assert!(code == 0 && trace.exists(), "{said}");
}

#[test]
#[ignore = "long"]
fn a_log_that_ignores_its_fences_gives_a_short_counterexample() {
    let out = tempdir().unwrap();
    // Fences go to another log. The example's own bug needs load after a restart, which a busy machine may not leave time for.
    let misdirect = r#"sed -u '/"f":"fence"/s/"key":"/&other/'"#;
    let client = format!("{misdirect} | python3 -S {EXAMPLES}/clients/fenced_log_client.py");
    let broken = ["--client", &client, "--time", "3s", "--check-time", "90s"];
    let (code, said) = test_fenced_log(&out, &fenced_log(), &broken);
    assert_eq!(code, 1, "{said}");
    let results = json(&latest(out.path()).join("results.json"));
    let is_short = |found: &Value| found["ops"].as_array().unwrap().len() <= 3;
    assert!(anomalies(&results).iter().any(is_short) && said.contains("\"epoch\""), "{said}");
}

#[test]
#[ignore = "long"]
fn a_run_whose_model_crashes_can_be_checked_with_a_corrected_one() {
    let out = tempdir().unwrap();
    let crashing =
        r#"echo '{"type":"ready","protocol":1,"initial":0,"reads":["tail"]}'; read -r _; read -r _; exit 3"#;
    let (code, said) = test_fenced_log(&out, crashing, &CALM);
    assert!(code == 4 && said.contains("the model exited (exit status: 3) at"), "{said}");
    let (code, said) = outcome(&["check", text(&latest(out.path())), "--model-command", &fenced_log()]);
    assert_eq!(code, 0, "{said}");
}

#[test]
#[ignore = "long"]
fn a_slow_model_counts_towards_the_time_for_checking() {
    let out = tempdir().unwrap();
    let delay = r#"while read -r line; do sleep 1; echo "$line"; done"#;
    let options = ["--check-time", "2s"];
    let (code, said) = test_fenced_log(&out, &format!("{delay} | {}", fenced_log()), &options);
    assert!(code == 2 && said.contains("did not finish within 2.0 s"), "{said}");
}

#[test]
fn a_custom_workload_that_lacks_a_part_is_rejected() {
    let out = tempdir().unwrap();
    let ready =
        |functions| format!(r#"echo '{{"type":"ready","protocol":1,"functions":{functions}}}'; read -r _"#);
    for (functions, expected, why) in [
        (r#"["append"]"#, 254, "the client lacks propose"),
        (r#"["propose","tail"]"#, 254, "no function that changes the state"),
        (r#"["propose","txn"]"#, 254, "cannot have a function called `txn`"),
        (r#"["propose","append"]"#, 4, "at `propose` for `append`"),
    ] {
        let (code, said) =
            test_fenced_log(&out, &fenced_log(), &[&CALM[..], &["--client", &ready(functions)]].concat());
        assert!(code == expected && said.contains(why), "{functions}: {said}");
    }
    for (options, why) in [
        ("--workload custom --client true", "needs --model-command"),
        ("--workload custom --model-command true", "needs an external client"),
        ("--model-command true --client true", "needs --workload custom"),
    ] {
        let (code, said) =
            outcome(&[&["test", "--dry-run"], &Vec::from_iter(options.split(' '))[..]].concat());
        assert!(code == 254 && said.contains(why), "{options}: {said}");
    }
}
