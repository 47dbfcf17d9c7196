//! Cluster files with namespaces, clocks and disks, on the bundled store.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde_json::Value;

use crate::support::skip::skip;
use crate::support::{
    Running, TestRun, code, eventually, growler, json, latest, processes_with, run, stderr, stdout,
};

/// Whether one of these backends is missing here, in which case the test is reported as skipped.
pub(crate) fn is_skipped(backends: &[&str]) -> bool {
    let findings: Vec<Value> = serde_json::from_slice(&run(&["doctor", "--json"]).stdout).unwrap();
    let finding = |backend: &&str| findings.iter().find(|finding| finding["backend"] == *backend).unwrap();
    let missing = backends.iter().map(finding).find(|finding| finding["works"] != true);
    missing.inspect(|missing| skip(missing["backend"].as_str().unwrap(), &missing["reason"])).is_some()
}

/// An example cluster file with some text replaced.
fn example(name: &str, directory: &Path, changes: &[(&str, &str)]) -> PathBuf {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/clusters");
    let mut text = fs::read_to_string(examples.join(name)).unwrap();
    for (old, new) in changes {
        assert!(text.contains(old), "{name} has no `{old}`");
        text = text.replace(old, new);
    }
    fs::write(directory.join(name), text).unwrap();
    directory.join(name)
}

/// The trials of `doctor` that did not work, with their reasons.
fn failed_trials(file: &Path) -> Vec<(String, String)> {
    let mut doctor = growler(&["doctor", "--json", "--cluster"]);
    let output = doctor.arg(file).env("TMPDIR", file.parent().unwrap()).output().unwrap();
    let report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)));
    let failed = report["faults"].as_array().unwrap().iter().filter(|trial| trial["works"] != true);
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    failed.map(|trial| (text(&trial["fault"]), text(&trial["reason"]))).collect()
}

#[test]
fn doctor_injects_every_fault_that_the_file_opts_into() {
    if is_skipped(&["namespaces", "vdso", "fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let failed = failed_trials(&example("growler-namespaces.toml", directory.path(), &[]));
    let names: Vec<_> = failed.iter().map(|(name, _)| name).collect();
    assert_eq!(names, ["connection", "upgrade", "zone", "cell"], "{failed:#?}");
}

#[test]
#[ignore = "long"]
fn faults_that_miss_the_nodes_do_not_count_as_working() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    // The nodes keep their data elsewhere, and find each other's real addresses in files.
    let publish = "echo {{ address.peer }} > {{ shared }}/{{ node }}.tmp && mv {{ shared }}/{{ node }}.tmp {{ shared }}/{{ node }}.at
        {% for peer in peers %}until [ -e {{ shared }}/{{ peer.node }}.at ]; do sleep 0.1; done; {% endfor %}
        exec {{ growler }}";
    let changes = [
        ("failover =", "disks = true\nfailover ="),
        ("exec {{ growler }}", publish),
        ("--data {{ data }}", "--data {{ shared }}/elsewhere-{{ node }}"),
        ("={{ peer.address.peer }}", "=$(cat {{ shared }}/{{ peer.node }}.at)"),
    ];
    let failed = failed_trials(&example("growler.toml", directory.path(), &changes));
    let reason = |kind| failed.iter().find(|(name, _)| name == kind).map(|(_, reason)| reason.as_str());
    assert!(reason("partition").is_some() && reason("kill").is_none(), "{failed:#?}");
    for kind in ["power-loss", "disk-full", "disk-error", "corrupt"] {
        assert!(reason(kind).is_some_and(|why| why.contains("has written nothing")), "{failed:#?}");
    }
}

#[test]
#[ignore = "long"]
fn a_power_loss_finds_a_missing_fsync() {
    if is_skipped(&["namespaces", "fuse"]) {
        return;
    }
    for (flags, verdict) in [("--bug no-fsync", "violation"), ("", "pass")] {
        let directory = tempfile::tempdir().unwrap();
        let file = example("growler-namespaces.toml", directory.path(), &[]);
        let output = TestRun::new("runs")
            .option("--cluster", file)
            .options("--workload set --plan power-loss-all --seed 1")
            .options("--time 10s --recovery 60s --check-time 60s --min-ok 20")
            .command()
            .current_dir(directory.path())
            .env("STORE_FLAGS", flags)
            .env("TMPDIR", directory.path())
            .output()
            .unwrap();
        let results = json(&latest(&directory.path().join("runs")).join("results.json"));
        assert_eq!(results["verdict"], verdict, "{}{}", stdout(&output), stderr(&output));
        let left = fs::read_dir(directory.path()).unwrap().map(|entry| entry.unwrap().file_name());
        assert_eq!(left.filter(|name| name.to_string_lossy().starts_with("growler-scratch")).count(), 0);
    }
}

#[test]
#[ignore = "long"]
fn nothing_survives_a_killed_growler() {
    if is_skipped(&["namespaces", "fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    // A daemon that leaves the node's process group, with the scratch directory in its arguments.
    let daemon =
        [("exec {{ growler }}", "setsid sh -c 'sleep 600; :' {{ data }}/daemon &\nexec {{ growler }}")];
    let file = example("growler-namespaces.toml", directory.path(), &daemon);
    let mut command = TestRun::new("runs")
        .option("--cluster", file)
        .options("--time 60s --rate 50 --faults power-loss")
        .command();
    command.current_dir(directory.path()).env("TMPDIR", directory.path());
    let running = Running::of(command);
    let scratch = directory.path().join("growler-scratch-").display().to_string();
    eventually("the nodes and their daemons run", || processes_with(&scratch).len() >= 6);
    assert!(!fs::read_to_string("/proc/self/mountinfo").unwrap().contains(&scratch));
    running.signal(Signal::SIGKILL);
    running.wait();
    eventually("no process is left", || processes_with(&scratch).is_empty());
}

#[test]
fn a_fault_without_its_setting_names_the_setting() {
    let directory = tempfile::tempdir().unwrap();
    let changes = [("failover =", "clocks = false\ndisks = false\nfailover =")];
    let file = example("growler.toml", directory.path(), &changes);
    for (fault, setting) in
        [("clock", "clocks = true"), ("disk-full", "disks = true"), ("packet", "namespaces")]
    {
        let output = run(&["test", "--faults", fault, "--cluster", file.to_str().unwrap()]);
        assert_eq!(code(output.status), 254);
        assert!(stderr(&output).contains(setting), "{}", stderr(&output));
    }
}

#[test]
#[ignore = "long"]
fn a_node_that_exits_before_it_is_ready_is_not_waited_for() {
    let directory = tempfile::tempdir().unwrap();
    let changes = [
        ("exec {{ growler }}", "(sleep 3; kill $$) &\nexec {{ growler }}"),
        ("alarms =", "ready = 'false'\nalarms ="),
        ("failover =", "deadline = '60s'\nfailover ="),
    ];
    let file = example("growler.toml", directory.path(), &changes);
    let mut command = TestRun::new("runs").option("--cluster", file).command();
    let output = command.current_dir(directory.path()).output().unwrap();
    assert_eq!(code(output.status), 4);
    assert!(stdout(&output).contains("it exited before it"), "{}", stdout(&output));
}
