//! `growler app` and `growler store --deviations`, with the programs in `applications/programs.py`. They run hundreds of times,
//! so Python gets `-S`, with which it starts faster.

mod junit;

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::schema::Schema;
use crate::support::skip::skip;
use crate::support::store::{Store, free_ports};
use crate::support::{
    Running, code, eventually, growler, json as read, latest, processes_with, stderr, stdout,
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The working directory of a test.
struct Project(tempfile::TempDir);

impl Project {
    /// None if the test is skipped.
    fn new() -> Option<Self> {
        let probe =
            Command::new("python3").args(["-c", "import sys; sys.exit(sys.version_info < (3, 10))"]).status();
        if !probe.is_ok_and(|status| status.success()) {
            skip("python", "the applications need Python 3.10");
            return None;
        }
        let project = Self(tempfile::tempdir().unwrap());
        std::fs::copy(
            format!("{ROOT}/tests/runs/applications/programs.py"),
            project.path().join("programs.py"),
        )
        .unwrap();
        Some(project)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn growler(&self, arguments: &[&str]) -> Command {
        let mut command = growler(arguments);
        command.current_dir(self.path()).stdin(Stdio::null()).env("API_TOKEN", "s3cr3t-token");
        command
    }

    /// `growler app`, with a timeout that a busy machine does not reach. It must exit with `expected`.
    #[track_caller]
    fn test(&self, options: &[&str], command: &[&str], expected: i32) -> (Value, Output) {
        let timeout: &[&str] = if options.contains(&"--timeout") { &[] } else { &["--timeout", "5m"] };
        let output = self
            .growler(&[&["app", "--seed", "1"], timeout, options, &["--"], command].concat())
            .output()
            .unwrap();
        assert_eq!(code(output.status), expected, "{}{}", stdout(&output), stderr(&output));
        let file = read(&self.results().join("app.json"));
        let schema = Schema::read(format!("{ROOT}/../docs/schemas/app.schema.json").as_ref());
        assert_eq!(schema.fault(&file), None);
        (file, output)
    }

    #[track_caller]
    fn test_program(&self, options: &[&str], name: &str, expected: i32) -> Value {
        self.test(options, &["python3", "-S", "programs.py", name], expected).0
    }

    fn results(&self) -> PathBuf {
        latest(&self.path().join("runs"))
    }

    fn replay(&self, arguments: &[&str]) -> Output {
        self.growler(&[&["replay", "runs/latest"], arguments].concat()).output().unwrap()
    }
}

/// The kind and operation of each finding, sorted. Each must be confirmed, and have one deviation.
fn causes(file: &Value) -> Vec<String> {
    let cause = |finding: &Value| {
        assert!(finding["status"] == "confirmed" && finding["deviations"][1].is_null(), "{finding:#}");
        ["kind", "operation"].map(|field| finding["deviations"][0][field].as_str().unwrap()).join(" ")
    };
    let mut causes: Vec<_> = file["findings"].as_array().unwrap().iter().map(cause).collect();
    causes.sort();
    causes
}

#[test]
#[ignore = "long"]
fn a_program_that_relies_only_on_the_documentation_passes_every_deviation() {
    let Some(project) = Project::new() else { return };
    let file = project.test_program(&[], "careful", 0);
    // The program has no TTL, and its reads are consistent.
    let idle = ["late-ttl", "stale-read", "index-lag"];
    for kind in file["coverage"].as_array().unwrap() {
        assert_eq!(kind["passed"], kind["possible"], "{kind:#}");
        assert_eq!(kind["possible"] == 0, idle.iter().any(|name| kind["kind"] == *name), "{kind:#}");
    }
    assert_eq!(file["coverage"][4]["possible"], 3, "two transactions, and the second write of their item");
    assert!(
        std::fs::read_to_string(project.results().join("index.html")).unwrap().contains("no chance to occur")
    );
}

#[test]
#[ignore = "long"]
fn a_stored_command_loses_its_whole_password_and_nothing_else() {
    let Some(project) = Project::new() else { return };
    let mut command = project.growler(&["app", "--", "echo", "pytest", "--password", "Q7&m 'Zx81"]);
    let output = command.env("DATABASE_URL", "postgres://test:test@localhost/shop").output().unwrap();
    assert_eq!(code(output.status), 3, "{}", stderr(&output));

    let file = read(&project.results().join("app.json"));
    assert_eq!(file["command"], json!(["echo", "pytest", "--password", "REDACTED"]));
    assert_eq!(file["baseline"]["result"]["output"], json!(["pytest --password REDACTED"]));
}

#[test]
fn a_finding_names_its_request_and_test_and_replays() {
    let Some(project) = Project::new() else { return };
    let options = ["--deviations", "ambiguous-write", "--junit", "report.xml"];
    let (file, output) = project.test(&options, &["python3", "-S", "programs.py", "random_names"], 1);
    assert_eq!(causes(&file), ["ambiguous-write PutItem"]);
    let (finding, deviation) = (&file["findings"][0], &file["findings"][0]["deviations"][0]);
    assert_eq!(deviation["tables"], json!(["t-*"]));
    assert_eq!(deviation["shape"], "item password, pk, sk; if attribute_not_exists(pk)");
    let retry = &deviation["exchanges"][1];
    assert!(retry["retry"] == true && retry["error"] == "ConditionalCheckFailedException", "{retry}");
    assert_eq!(finding["result"]["failed_tests"], json!(["shop: inserts"]));
    assert_eq!(finding["result"]["output"][0], "red <script> REDACTED");
    let stored = |name: &str| std::fs::read_to_string(project.results().join(name)).unwrap();
    for text in
        ["app.json", "index.html", "junit.xml", "summary.md"].map(stored).into_iter().chain([stdout(&output)])
    {
        assert!(text.contains("Make the write idempotent"), "{text}");
        assert!(!text.contains("s3cr3t") && !text.contains("hunter2") && !text.contains('\x1b'), "{text}");
    }
    assert!(!stored("index.html").contains("<script>") && stored("junit.xml").contains(r#"failures="1""#));

    assert_eq!(code(project.replay(&[]).status), 254, "a recorded command needs consent");
    let replayed = project.replay(&["--allow-commands", "--repeat", "3"]);
    assert!(
        code(replayed.status) == 1 && stdout(&replayed).contains("in 3 of 3 runs"),
        "{}",
        stdout(&replayed)
    );
    let fixed = project.replay(&["--", "sh", "-c", "python3 -S programs.py random_names; true"]);
    assert!(code(fixed.status) == 0 && stderr(&fixed).contains("Traceback"), "{}", stderr(&fixed));
    assert_eq!(code(project.replay(&["--", "true"]).status), 3, "nothing deviated");

    let listed = project.growler(&["runs", "--json"]).output().unwrap();
    assert!(stdout(&listed).contains(r#""ambiguous-write": 1"#), "{}", stdout(&listed));
}

#[test]
#[ignore = "long"]
fn an_allowed_finding_is_reported_and_passes() {
    let Some(project) = Project::new() else { return };
    for (allowed, expected) in [("ambiguous-write:PutItem:items", 0), ("ambiguous-write:PutItem:others", 1)] {
        let options = [
            "--deviations",
            "ambiguous-write",
            "--set-up",
            "python3 -S programs.py create",
            "--allow",
            allowed,
        ];
        assert_eq!(causes(&project.test_program(&options, "insert", expected)), ["ambiguous-write PutItem"]);
    }
}

#[test]
#[ignore = "long"]
fn a_request_that_is_mistaken_for_a_retry_is_tried_again() {
    let Some(project) = Project::new() else { return };
    let file = project.test_program(&["--deviations", "transient-error"], "mishandles_its_second_read", 1);
    assert_eq!(causes(&file), ["transient-error GetItem"]);
    assert_eq!(file["findings"][0]["deviations"][0]["occurrence"], 2);
}

#[test]
#[ignore = "long"]
fn a_command_that_hangs_has_failed() {
    let Some(project) = Project::new() else { return };
    let options =
        ["--deviations", "ambiguous-write", "--set-up", "python3 -S programs.py create", "--timeout", "10s"];
    let file = project.test_program(&options, "hangs", 1);
    assert_eq!(file["findings"][0]["result"]["ending"], "did not end within 10.0s");
}

#[test]
#[ignore = "long"]
fn a_command_that_fails_without_deviations_is_flaky() {
    let Some(project) = Project::new() else { return };
    let file = project.test_program(&[], "fails_after_its_first_run", 2);
    assert!(
        file["findings"][0]["status"] == "flaky" && file["findings"][0]["without"]["failed"] == 1,
        "{file:#}"
    );
}

#[test]
#[ignore = "long"]
fn reads_and_indexes_lag_by_default() {
    let Some(project) = Project::new() else { return };
    project.test_program(&["--deviations", "transient-error"], "reads_its_writes", 0);
    let file = project.test_program(&[], "reads_its_writes", 1);
    assert_eq!(causes(&file), ["index-lag Scan", "stale-read GetItem"]);
    project.test_program(&[], "waits_for_its_write", 0);
}

#[test]
#[ignore = "long"]
fn a_reader_of_one_shard_misses_the_records_of_its_children() {
    let Some(project) = Project::new() else { return };
    let file = project.test_program(&["--deviations", "shard-rollover"], "follows_one_shard", 1);
    assert_eq!(causes(&file), ["shard-rollover PutItem"]);
}

#[test]
#[ignore = "long"]
fn a_filtered_search_gets_empty_pages_with_real_cursors() {
    let Some(project) = Project::new() else { return };
    let options = ["--deviations", "short-page"];
    assert_eq!(causes(&project.test_program(&options, "scans_to_an_empty_page", 1)), ["short-page Scan"]);
    project.test_program(&options, "scans_to_the_end", 0);
}

#[test]
#[ignore = "long"]
fn each_documented_behaviour_fails_a_program_that_ignores_it() {
    let Some(project) = Project::new() else { return };
    for (kind, program, effect) in [
        ("short-page", "forgets_its_cursor", "early-end"),
        ("transient-error", "does_not_retry_503", "unavailable"),
        ("transient-error", "has_a_provisioned_table", "throughput-exceeded"),
        ("throttled-transaction", "does_not_retry_a_transaction", "cancelled-for-throttling"),
        ("slow-table", "does_not_retry_a_transaction", "still-creating"),
        ("persistent-error", "scans_to_the_end", "persistent-error"),
    ] {
        let file = project.test_program(&["--deviations", kind], program, 1);
        assert_eq!(file["findings"][0]["deviations"][0]["effect"], effect);
    }
}

#[test]
#[ignore = "long"]
fn calls_of_tables_streams_and_statements_deviate_too() {
    let Some(project) = Project::new() else { return };
    let kinds = [
        "table-error",
        "table-page",
        "stream-error",
        "stream-page",
        "shard-end",
        "statement-error",
        "statement-page",
    ];

    let (file, _) = project.test(
        &["--deviations", &kinds.join(",")],
        &["python3", "-S", "programs.py", "uses_other_calls", "none"],
        0,
    );
    assert!(file["coverage"].as_array().unwrap().iter().all(|kind| kind["passed"] != 0), "{file:#}");
    for kind in kinds {
        let (file, _) = project.test(
            &["--deviations", kind],
            &["python3", "-S", "programs.py", "uses_other_calls", kind],
            1,
        );
        assert_eq!(file["findings"][0]["deviations"][0]["kind"], kind);
    }
}

#[test]
#[ignore = "long"]
fn two_ambiguous_writes_do_not_cancel_out() {
    let Some(project) = Project::new() else { return };
    for program in ["counts_up_and_down", "transfers"] {
        let file = project.test_program(&["--deviations", "ambiguous-write"], program, 1);
        assert_eq!(causes(&file), ["ambiguous-write UpdateItem"]);
    }
}

#[test]
#[ignore = "long"]
fn an_item_with_random_optional_attributes_has_one_shape() {
    let Some(project) = Project::new() else { return };
    let file = project.test_program(&["--deviations", "ambiguous-write"], "has_optional_attributes", 1);
    assert_eq!(file["findings"][0]["deviations"][0]["shape"], "item *; if attribute_not_exists(pk)");
}

#[test]
#[ignore = "long"]
fn the_set_up_and_a_table_that_was_awaited_are_ready_under_all_kinds() {
    let Some(project) = Project::new() else { return };
    let options =
        ["--deviations", "all", "--set-up", "python3 -S programs.py create && python3 -S programs.py insert"];
    project.test_program(&options, "reads_what_is_ready", 0);
}

#[test]
#[ignore = "long"]
fn a_baseline_accepts_its_findings_and_their_tests_until_they_pass() {
    let Some(project) = Project::new() else { return };
    let path = project.path().join("known.json");
    let gate = ["--deviations", "ambiguous-write", "--junit", "report.xml", "--baseline", "known.json"];
    let update = [&gate[..], &["--baseline-update"]].concat();

    assert_eq!(project.test_program(&update, "random_names", 0)["findings"][0]["recorded"], true);
    let mut known = read(&path);
    assert_eq!(known["app"][0]["tests"], json!(["shop: inserts"]));
    assert_eq!(project.test_program(&gate, "random_names", 0)["findings"], json!([]));

    known["app"][0]["tests"] = json!(["another"]);
    std::fs::write(&path, known.to_string()).unwrap();
    assert_eq!(
        project.test_program(&gate, "random_names", 1)["findings"][0]["new_tests"],
        json!(["shop: inserts"])
    );

    project.test(&update, &["sh", "-c", "python3 -S programs.py random_names; true"], 0);
    assert_eq!(read(&path)["app"], Value::Null);
}

#[test]
#[ignore = "long"]
fn a_random_table_is_allowed_by_its_prefix() {
    let Some(project) = Project::new() else { return };
    let options = ["--deviations", "ambiguous-write", "--allow", "ambiguous-write:PutItem:t-*"];
    assert_eq!(causes(&project.test_program(&options, "random_names", 0)), ["ambiguous-write PutItem"]);
}

#[test]
#[ignore = "long"]
fn late_ttl_applies_to_a_table_of_the_set_up() {
    let Some(project) = Project::new() else { return };
    let options = ["--deviations", "late-ttl", "--set-up", "python3 -S programs.py create_with_ttl"];
    let file = project.test_program(&options, "trusts_ttl", 1);
    assert_eq!(causes(&file), ["late-ttl UpdateTimeToLive"]);
    assert_eq!(file["findings"][0]["deviations"][0]["exchanges"][0]["operation"], "GetItem");
}

#[test]
#[ignore = "long"]
fn a_hint_about_the_set_up_comes_before_the_search() {
    let Some(project) = Project::new() else { return };
    let report = "<testsuite><testcase name='a'/><testcase name='b'><failure/></testcase></testsuite>";
    let script =
        format!("python3 -S programs.py create; echo Table already exists; echo \"{report}\" >r.xml; exit 1");
    let options = ["app", "--junit", "r.xml", "--deviations", "partial-batch", "--", "sh", "-c", &script];
    let output = project.growler(&options).output().unwrap();

    let progress = stderr(&output);
    let (before_search, _) = progress.split_once(" to try on ").unwrap();
    assert!(before_search.contains("a table that already exists"), "{progress}");
}

#[test]
#[ignore = "long"]
fn the_clean_run_must_pass_and_send_requests() {
    let Some(project) = Project::new() else { return };
    let (file, output) =
        project.test(&[], &["sh", "-c", "yes | head -c 50000000; printf 'last \\377 words'; exit 7"], 4);
    assert!(stdout(&output).contains("exited with 7") && stdout(&output).contains("last \u{fffd} words"));
    assert!(file.to_string().len() < 20_000);
    project.test(&[], &["true"], 3);
    project.test(&["--set-up", "python3 -S programs.py create"], &["true"], 3);
    project.test(&["--deviations", "partial-batch"], &["python3", "-S", "programs.py", "create"], 3);
    assert_eq!(
        project.test(&["--set-up", "exit 3"], &["true"], 4).0["reasons"],
        json!(["the set-up exited with 3"])
    );
    project.test(&["--time", "2s"], &["sleep", "3600"], 4);
    for wrong in [
        &["--", "no-such-program"][..],
        &["--deviations", "lost", "--", "true"],
        &["--allow", "late-ttl:Get", "--", "true"],
        &[],
    ] {
        assert_eq!(
            code(project.growler(&[&["app"], wrong].concat()).output().unwrap().status),
            254,
            "{wrong:?}"
        );
    }
}

#[test]
#[ignore = "long"]
fn the_command_gets_the_port_and_none_of_the_users_credentials() {
    let Some(project) = Project::new() else { return };
    let port = free_ports(1).to_string();
    let mut command = project.growler(&["app", "--port", &port, "--", "sh", "-c", "env > seen"]);
    let own =
        ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_CONFIG_FILE"];
    assert_eq!(code(command.envs(own.map(|name| (name, "the-users-own"))).output().unwrap().status), 3);
    let seen = std::fs::read_to_string(project.path().join("seen")).unwrap();
    assert!(!seen.contains("the-users-own"));
    for api in ["DYNAMODB", "DYNAMODB_STREAMS"] {
        assert!(seen.contains(&format!("AWS_ENDPOINT_URL_{api}=http://127.0.0.1:{port}\n")));
    }
}

#[test]
#[ignore = "long"]
fn the_commands_processes_end_with_growler() {
    let Some(project) = Project::new() else { return };
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        let mark = format!("{}-{signal}", project.path().display());
        let sleeper = "python3 -c 'import time; time.sleep(3600)' \"$MARK\"";
        let mut command =
            project.growler(&["app", "--", "sh", "-c", &format!("setsid {sleeper} & {sleeper}")]);
        command.env("MARK", &mark).env("TMPDIR", project.path());
        let running = Running::of(command);
        eventually("both have started", || processes_with(&mark).len() >= 2);
        running.signal(signal);
        assert_eq!(running.wait().0.code(), (signal == Signal::SIGINT).then_some(130));
        eventually("both have ended", || processes_with(&mark).is_empty());
    }
}

#[test]
#[ignore = "long"]
fn a_store_deviates_at_random_as_its_seed_decides() {
    let statuses = |seed: &str| {
        let store = Store::start(&["--deviations", "transient-error", "--seed", seed]);
        let get = |n: u32| json!({"TableName": "absent", "Key": {"pk": {"S": n.to_string()}}}).to_string();
        let errors = (0..300).map(|n| store.ask(0, "GetItem", &get(n), &[]).body["__type"].to_string());
        let deviated: Vec<_> =
            errors.enumerate().filter(|(_, error)| !error.contains("ResourceNotFound")).collect();
        assert_eq!(store.stop(), Some(0));
        deviated
    };
    let first = statuses("1");
    assert!((10..60).contains(&first.len()), "{first:?}");
    assert!(first == statuses("1") && first != statuses("2"));
}

#[test]
#[ignore = "long"]
fn the_example_has_six_bugs_and_its_fix_has_none() {
    let Some(project) = Project::new() else { return };
    if !Command::new("python3").args(["-c", "import boto3"]).stderr(Stdio::null()).status().unwrap().success()
    {
        return skip("boto3", "the example needs boto3");
    }
    let tutorial =
        std::fs::read_to_string(format!("{ROOT}/../docs/guides/testing-an-application.md")).unwrap();
    for script in ["careful.py", "naive.py", "scenario.py"] {
        std::fs::copy(format!("{ROOT}/../examples/applications/{script}"), project.path().join(script))
            .unwrap();
    }
    let as_in_the_tutorial = |script: &str, expected| {
        assert!(tutorial.contains(&format!("\ngrowler app -- python3 {script}")));
        project.test(&["--time", "1h"], &["python3", script], expected).0
    };
    as_in_the_tutorial("careful.py", 0);
    let file = as_in_the_tutorial("naive.py", 1);
    let expected = [
        "ambiguous-write PutItem",
        "late-ttl UpdateTimeToLive",
        "partial-batch BatchWriteItem",
        "short-page Query",
        "transaction-conflict TransactWriteItems",
        "transient-error GetItem",
    ];
    assert_eq!(causes(&file), expected);
}
