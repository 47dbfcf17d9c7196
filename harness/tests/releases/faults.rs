//! What each release stored about faults: the plans of its runs, the plans that users wrote for it, and the journal of a run that
//! was killed.

use std::fs;
use std::path::Path;

use growler_nemesis::scenario::stored_plan::StoredPlan;
use growler_plan::Plan;
use serde_json::{Value, json};

use crate::support::fixture::{names_in, path, releases_with, unpack};
use crate::support::ports::reserve_address;
use crate::support::{TestRun, code, growler, json, stderr, stdout};

/// A run of the plan in this directory, on the target that it was drawn for.
fn run_of(directory: &Path) -> TestRun {
    let options = fs::read_to_string(directory.join("options")).unwrap();
    let run = TestRun::new(directory.join("runs")).without("--nodes");

    run.options(&options).option("--plan", directory.join("plan.json"))
}

/// What a plan asks for. Targets are left out, because a role may fall to another node.
fn intentions(file: &Path) -> Vec<Value> {
    let plan: Plan = serde_json::from_value(json(file)).unwrap();
    let intentions = plan.faults.iter().map(|fault| json!([fault.fault, fault.due()[1] - fault.due()[0]]));

    intentions.collect()
}

#[test]
fn plans_are_read_whole() {
    for release in releases_with("plans.tar.zst") {
        let plans = unpack(&release, "plans");
        for name in names_in(plans.path()) {
            let directory = plans.path().join(&name);
            let stored = json(&directory.join("plan.json"));
            let plan: StoredPlan = serde_json::from_value(stored.clone()).unwrap();
            assert_eq!(json!(plan.faults), stored["faults"], "{release}/{name}");
            assert_eq!(json!(plan)["scenarios"], stored["scenarios"], "{release}/{name}");

            // It warns of each field that it ignores.
            let output = run_of(&directory).options("--dry-run").output();
            let printed = stdout(&output) + &stderr(&output);
            assert_eq!(code(output.status), 0, "{release}/{name}: {printed}");
            assert!(!printed.contains("ignor"), "{release}/{name}: {printed}");

            let plan = plan.repeatable();
            assert!(plan.faults.len() + plan.scenarios.len() > 0, "{release}/{name}");
            for scenario in &plan.scenarios {
                assert!(printed.contains(&format!("  {}: ", scenario.name)), "{release}/{name}: {printed}");
            }
            for fault in &plan.faults {
                let count = plan.faults.iter().filter(|other| other.fault == fault.fault).count();
                assert!(
                    printed.contains(&format!("{count} × {}", fault.fault)),
                    "{release}/{name}: {printed}"
                );
            }
        }
    }
}

/// Whether `read` has all that `written` has. It may add defaults.
fn contains(read: &Value, written: &Value) -> bool {
    match (read, written) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().all(|(name, field)| contains(&read[name], field))
        }
        (Value::Array(read), Value::Array(written)) => {
            read.len() == written.len()
                && read.iter().zip(written).all(|(read, written)| contains(read, written))
        }
        _ => read == written,
    }
}

/// Unlike the plans of runs, these leave out every field that has a default.
#[test]
fn written_plans_are_read_whole() {
    for release in releases_with("written-plans") {
        let directory = path(&release, "written-plans");
        for name in names_in(&directory) {
            // Some plans need a cluster file, so the dry run may reject their faults, but only after it has read them.
            let file = directory.join(&name);
            let output = growler(&["test", "--dry-run", "--plan"]).arg(&file).output().unwrap();
            let printed = stdout(&output) + &stderr(&output);
            assert!([0, 254].contains(&code(output.status)), "{release}/{name}: {printed}");
            assert!(
                !printed.contains("not a fault plan") && !printed.contains("is ignored"),
                "{release}/{name}: {printed}"
            );

            let text = fs::read_to_string(&file).unwrap();
            let written: Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).unwrap();
            let plan: StoredPlan = serde_json::from_value(written.clone()).unwrap();

            assert!(plan.faults.len() + plan.scenarios.len() > 0, "{release}/{name}");
            let read = json!(plan);
            for field in ["faults", "scenarios"].into_iter().filter(|field| !written[field].is_null()) {
                assert!(contains(&read[field], &written[field]), "{release}/{name}: {read}");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn a_stored_plan_is_carried_out() {
    for release in releases_with("plans.tar.zst") {
        let plans = unpack(&release, "plans");
        let directory = plans.path().join("default");

        let output = run_of(&directory).options("--set partitions=1").output();

        // On a busy machine no operation may fall into some fault's window, which is vacuous.
        assert!([0, 3].contains(&code(output.status)), "{release}: {output:?}");

        let carried_out = directory.join("runs/latest/plan.json");
        let faults = json(&carried_out)["faults"].take();
        assert!(faults.as_array().unwrap().iter().any(|fault| fault["outcome"] == "installed"), "{faults:#}");
        assert_eq!(intentions(&carried_out), intentions(&directory.join("plan.json")));
    }
}

/// Each node is a file with its state, named after what the killed run did to it.
#[test]
fn clean_undoes_all_that_a_journal_lists() {
    for release in releases_with("journal.tar.zst") {
        let cluster = unpack(&release, "journal");
        let here = cluster.path();
        assert_eq!(names_in(&here.join("active")), ["each-start", "upgrade", "whole"]);

        let port = format!("port={}", reserve_address().port());
        let mut clean = growler(&["clean", "--cluster", "cluster.toml", "--var", &port]);
        let output = clean.current_dir(here).env("TMPDIR", here).output().unwrap();
        assert_eq!(code(output.status), 0, "{release}: {output:?}");

        for node in names_in(&here.join("nodes")) {
            let state = fs::read_to_string(here.join("nodes").join(&node)).unwrap();
            assert_eq!(state.trim(), if node == "start" { "exited" } else { "running" }, "{release}: {node}");
        }
        assert_eq!(fs::read_dir(here.join("active")).unwrap().count(), 0, "{release}");
        assert!(!here.join("cluster.broken.json").exists(), "{release}");
    }
}
