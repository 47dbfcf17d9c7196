//! The scripts of the GitHub action. `tools/measure/commands/action.py` runs all of its steps against dynalite.

use std::fs;
use std::path::Path;
use std::process::Command;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../action");

/// Fails with more annotations and a longer summary than GitHub takes, and writes a name that it refuses.
const FLOOD: &str = r#"#!/bin/sh
mkdir -p "$3/run" && ln -s run "$3/latest" && printf '%s\n' "$@" > "$3/run/a:b"
cases=$(printf '<testcase name="a,b"><failure>%s%%&#10;::error::forged</failure></testcase>' $(seq 5 34) 6)
echo "<testsuites>$cases</testsuites>" > "$3/run/junit.xml"
yes 'a line' | head -n 200000 > "$GITHUB_STEP_SUMMARY"
echo "$3/run"
exit 2
"#;

struct Step {
    code: Option<i32>,
    log: String,
    outputs: String,
}

impl Step {
    fn run(job: &Path, command: &[&str], inputs: &[(&str, &str)]) -> Self {
        let output = Command::new(command[0])
            .arg(Path::new(SCRIPTS).join(command[1]))
            .args(&command[2..])
            .current_dir(job)
            .env("RUNNER_TEMP", job)
            .envs(["GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY"].map(|name| (name, job.join(name))))
            .envs(inputs.iter().copied())
            .output()
            .unwrap();
        let log = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let outputs = fs::read_to_string(job.join("GITHUB_OUTPUT")).unwrap_or_default();
        Self { code: output.status.code(), log, outputs }
    }

    fn output(&self, name: &str) -> &str {
        let value = self.outputs.lines().rev().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        value.unwrap_or_else(|| panic!("no output {name}: {}", self.log))
    }

    fn errors(&self) -> Vec<&str> {
        self.log.lines().filter(|line| line.starts_with("::error")).collect()
    }
}

#[test]
#[ignore = "long"]
fn a_violation_is_annotated_and_its_artifact_rechecks() {
    let job = tempfile::tempdir().unwrap();
    let growler = env!("CARGO_BIN_EXE_growler");
    let command =
        "test --workload cas-register --bug condition-ignored --nodes 1 --faults none --rate 100 --fail-fast";
    let inputs = [("INPUT_BINARY", growler), ("INPUT_COMMAND", command), ("INPUT_ARTIFACT", "red")];
    let step = Step::run(job.path(), &["python3", "run.py"], &inputs);
    assert_eq!((step.code, step.output("verdict")), (Some(1), "violation"), "{}", step.log);
    assert!(step.errors().iter().any(|line| line.contains("linearizable")), "{}", step.log);

    fs::remove_dir_all(job.path().join("runs")).unwrap();
    let run =
        Path::new(step.output("staged")).join(step.output("directory").strip_prefix("runs/red/").unwrap());
    assert_eq!(Command::new(growler).arg("check").arg(run).output().unwrap().status.code(), Some(1));
}

#[test]
#[ignore = "long"]
fn arguments_stay_whole_and_output_stays_within_githubs_limits() {
    let job = tempfile::tempdir().unwrap();
    let (script, flood) = (job.path().join("script"), job.path().join("flood"));
    fs::write(&script, FLOOD).unwrap();
    // A file that this process had open for writing may be busy, if another test forks meanwhile.
    assert!(Command::new("install").args([&script, &flood]).status().unwrap().success());
    let command = "test --slo 'read.p99<10ms' \\\n \"$(touch x)\" *\n";
    let inputs = [("INPUT_BINARY", flood.to_str().unwrap()), ("INPUT_COMMAND", command)];
    let step = Step::run(job.path(), &["python3", "run.py"], &inputs);
    assert_eq!((step.code, step.output("verdict")), (Some(2), "unknown"), "{}", step.log);
    assert_eq!(step.errors().len(), 9);
    assert_eq!(step.errors()[0], "::error title=growler%3A a%2Cb::5%25%0A::error::forged");
    assert!(step.errors()[1].contains("a%2Cb; a%2Cb::6%25"), "equal failures share an annotation");
    assert!(step.errors()[8].contains("22 more failures"));
    let summary = fs::read_to_string(job.path().join("GITHUB_STEP_SUMMARY")).unwrap();
    assert!(summary.len() < 1 << 20 && summary.contains("truncated") && summary.contains("gh run download"));

    let staged = Path::new(step.output("staged"));
    let arguments = fs::read_to_string(staged.join("run/a%3Ab")).unwrap();
    assert_eq!(arguments.lines().skip(3).collect::<Vec<_>>(), ["--slo", "read.p99<10ms", "$(touch x)", "*"]);
    assert!(!staged.join("latest").exists());
}

#[test]
fn a_step_that_would_test_nothing_fails() {
    let job = tempfile::tempdir().unwrap();
    for command in ["", "list bugs", "test --dry-run", "test --help", "test 'unclosed"] {
        let step = Step::run(job.path(), &["python3", "run.py"], &[("INPUT_COMMAND", command)]);
        assert_eq!((step.code, step.errors().len()), (Some(254), 1), "{command}: {}", step.log);
    }
    fs::write(job.path().join("empty"), "").unwrap();
    let step = Step::run(job.path(), &["bash", "install.sh", "install"], &[("INPUT_PACKAGE", "empty")]);
    assert_eq!((step.code, step.errors().len()), (Some(4), 1), "{}", step.log);
}

#[test]
#[ignore = "long"]
fn an_updated_baseline_is_uploaded() {
    let job = tempfile::tempdir().unwrap();
    let command = "test --workload cas-register --bug condition-ignored --nodes 1 --faults none --max-requests 400 --min-ok 1";
    let inputs = [
        ("INPUT_BINARY", env!("CARGO_BIN_EXE_growler")),
        ("INPUT_COMMAND", command),
        ("INPUT_BASELINE", "known defects.json"),
        ("INPUT_BASELINE_UPDATE", "true"),
    ];

    let step = Step::run(job.path(), &["python3", "run.py"], &inputs);
    assert_eq!(step.code, Some(0), "{}", step.log);
    let uploaded = fs::read_to_string(Path::new(step.output("staged")).join("known defects.json")).unwrap();
    assert!(uploaded.contains("anomalies"), "{uploaded}");
}
