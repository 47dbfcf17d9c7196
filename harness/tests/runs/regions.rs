//! Global tables and restores: in a test, in `growler store`, and the options that do not go with them.

use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::store::Store;
use crate::support::{TestRun, code, eventually, latest, run, stderr, stdout};

/// Runs these words, which must exit with this code, and returns all output.
fn said(words: &str, more: &[&str], expected: i32) -> String {
    let output = run(&[&words.split_whitespace().collect::<Vec<_>>(), more].concat());
    let said = stdout(&output) + &stderr(&output);
    assert_eq!(code(output.status), expected, "{words}: {said}");
    said
}

/// A short test that asks little must pass, and pass again in `growler check`. Returns its options and its faults.
fn passes(options: &str) -> (Value, Vec<Value>) {
    let out = tempfile::tempdir().unwrap();
    let lenient = "--seed 1 --rate 60 --concurrency 6 --keys 8 --recovery 60s --table-wait 60s --check-time 60s --min-ok 20";
    let output = TestRun::new(&out).options(lenient).options(options).output();
    assert_eq!(code(output.status), 0, "{options}: {}{}", stdout(&output), stderr(&output));
    let directory = latest(out.path());
    said("check", &[directory.to_str().unwrap()], 0);
    let read = |name: &str| crate::support::json(&directory.join(name));
    (read("test.json")["options"].take(), read("plan.json")["faults"].as_array().unwrap().clone())
}

#[test]
#[ignore = "long"]
fn a_global_table_converges_after_faults_of_regions() {
    let faults = "region,region-partition,region-delay,region-clock";
    let (options, plan) = passes(&format!("--workload global-table --time 16s --faults {faults}"));
    assert_eq!(options["regions"], 3);
    for kind in faults.split(',') {
        let installed = plan.iter().find(|fault| fault["fault"] == kind && fault["outcome"] == "installed");
        assert!(installed.is_some_and(|fault| fault["detail"]["name"].is_string()), "{kind}: {plan:?}");
    }
}

#[test]
#[ignore = "long"]
fn a_strong_global_table_is_linearizable_while_a_region_is_cut_off() {
    passes("--workload global-table-strong --time 8s --timeout 5s --faults region-partition");
}

#[test]
fn the_bundled_store_restores_to_the_requested_time() {
    let (options, _) = passes("--workload restore --time 10s");
    assert_eq!(
        (&options["restore-tolerance"], &options["restore-transactions"]),
        (&json!("100ms"), &json!(true))
    );
}

#[test]
#[ignore = "long"]
fn a_store_with_regions_is_tested_as_endpoints_and_remembers_its_shape() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [data, archive] = directories.each_ref().map(|directory| directory.path().to_str().unwrap());
    let store = Store::start(&["--regions", "2", "--nodes", "1", "--data", data, "--archive", archive]);
    let endpoints =
        format!("--endpoint us-east-1={} --endpoint us-west-2={}", store.urls()[0], store.urls()[1]);
    let (options, _) =
        passes(&format!("--workload global-table --time 4s --timeout 30s --max-lag 60s {endpoints}"));
    assert_eq!(options["endpoint"][1], format!("us-west-2={}", store.urls()[1]));
    eventually("no region has a table left", || {
        said(&format!("clean {endpoints}"), &[], 0).contains("nothing to delete, 0 kept")
    });

    let at = ["--data", data];
    assert!(said("store split", &at, 254).contains("--region: us-east-1, us-west-2"));
    assert!(said("store add", &at, 4).contains("cannot add or remove nodes"));
    assert_eq!(store.stop(), Some(0));
    assert!(said("store --regions 3", &at, 4).contains("created with --regions 2"));

    let _store = Store::start(&at);
    eventually("both regions have a map", || {
        let map = stdout(&run(&["store", "map", "--data", data]));
        map.contains("region us-east-1: map") && map.contains("region us-west-2: map")
    });
    assert!(Path::new(archive).join("us-west-2").is_dir() && !Path::new(data).join("archive").exists());
}

#[test]
#[ignore = "long"]
fn clean_removes_the_replicas_and_backups_of_killed_runs() {
    let (store, out) = (Store::start(&["--regions", "3", "--nodes", "1"]), tempfile::tempdir().unwrap());
    let regions = ["us-east-1", "us-west-2", "eu-west-1"].into_iter().zip(store.urls());
    let all: String = regions.map(|(region, url)| format!(" --endpoint {region}={url}")).collect();
    let backups = || store.ask(0, "ListBackups", "{}", &[]).body["BackupSummaries"].take();
    let restore = format!("restore --restore-tolerance 100ms --endpoint {}", store.url());
    for workload in [format!("global-table{all}"), format!("global-table-strong{all}"), restore] {
        let options = format!("--time 10m --rate 10 --timeout 30s --workload {workload}");
        let mut running = TestRun::new(&out).options(&options).start();
        running.wait_for_line("main");
        eventually("a backup", || {
            !workload.starts_with("restore") || backups()[0]["BackupStatus"] == "AVAILABLE"
        });
        running.signal(Signal::SIGKILL);
        running.wait();
        let prefix =
            store.tables().iter().find_map(|table| table.strip_suffix("-canary").map(str::to_owned)).unwrap();
        let cleaned = said(&format!("clean{all} --run {prefix} --yes --watch 1s"), &[], 0);
        assert_eq!(cleaned.contains("in eu-west-1  deleted"), workload.starts_with("global"), "{cleaned}");
        eventually("nothing is left", || {
            said(&format!("clean{all}"), &[], 0).contains("nothing to delete, 0 kept")
        });
    }
    assert_eq!(backups(), json!([]));
}

#[test]
fn wrong_combinations_are_usage_errors() {
    for (options, message) in [
        ("--regions 2", "runs in one region"),
        ("--faults region", "--workload global-table"),
        ("--workload global-table --regions 1", "at least 2 regions"),
        ("--workload global-table --regions 9", "expected 1 to 8"),
        ("--workload global-table-strong --regions 2", "exactly 3 regions"),
        ("--workload global-table --cells 2", "cannot have cells"),
        ("--workload global-table --store quorum", "--store leader"),
        ("--workload global-table --faults membership", "without regions"),
        ("--workload global-table --endpoint URL", "--endpoint REGION=URL"),
        ("--endpoint east=URL --endpoint URL", "or none"),
        ("--endpoint east=URL --endpoint west=URL", "runs in one region"),
        ("--endpoint east=URL --region west", "already names"),
        ("--workload restore --cells 2", "no backups"),
        ("--workload restore --endpoint URL", "lower --restore-tolerance"),
    ] {
        let said =
            said(&format!("test --dry-run {}", options.replace("URL", "http://127.0.0.1:1")), &[], 254);
        assert!(said.contains(message), "{options}: {said}");
    }
    assert!(said("store --regions 2 --store quorum", &[], 254).contains("only the leader store"));
    assert!(said("watch --dry-run --workload restore", &[], 254).contains("a table of its own"));
}

#[test]
#[ignore = "long"]
fn clock_faults_widen_the_tolerance_of_restores() {
    let dry =
        |faults: &str| said(&format!("test --dry-run --seed 1 --workload restore --faults {faults}"), &[], 0);
    assert!(dry("clock").contains("widen the tolerance") && !dry("kill").contains("widen"));
}
