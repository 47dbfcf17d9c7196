//! `examples/suites/pairs.toml` pairs every workload with every fault that applies to it. Dry runs give the plans.

use std::collections::BTreeSet;

use growler_nemesis::fault::registry::faults;
use growler_workloads::workloads;
use serde_json::Value;

use crate::support::{growler, stderr, stdout};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const SUITE: &str = include_str!("../../../examples/suites/pairs.toml");

/// The faults that need a cluster file.
const UNSUPPORTED: [&str; 7] =
    ["packet", "upgrade", "custom", "power-loss", "disk-full", "disk-error", "corrupt"];

/// A workload and a fault.
type Pair = (String, &'static str);

/// The pairs in the plan of `growler test` with these options, or why it rejects them.
fn planned(workload: &str, options: &[&str]) -> Result<Vec<Pair>, String> {
    let mut command = growler(&["test", "--dry-run", "--workload", workload]);
    let output = command.args(options).current_dir(ROOT).output().unwrap();
    if !output.status.success() {
        return Err(stderr(&output));
    }
    let plan = stdout(&output);
    let of_scenarios = plan.lines().find_map(|line| line.strip_prefix("faults: ")).unwrap();
    let kinds = faults().iter().filter(|kind| {
        of_scenarios.split(", ").any(|name| name == kind.name)
            || plan.contains(&format!(" × {}, ", kind.name))
    });
    Ok(kinds.map(|kind| (workload.to_owned(), kind.name)).collect())
}

/// The pairs that the bundled store supports in some mode, with or without cells.
fn applicable() -> BTreeSet<Pair> {
    let all = Vec::from_iter(faults().iter().map(|kind| kind.name)).join(",");
    let mut pairs = BTreeSet::new();
    for workload in workloads() {
        for store in workload.stores {
            let options = ["--store", store, "--faults", &all, "--skip-impossible", "--zones=3", "--time=5m"];
            pairs.extend(planned(workload.name, &options).unwrap());
            match planned(workload.name, &[&options[..], &["--cells=2"]].concat()) {
                Ok(more) => pairs.extend(more),
                Err(why) => assert!(why.contains("--cells: "), "{why}"),
            }
        }
    }
    pairs
}

/// An option's values as on the command line.
fn arguments(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(values) => values.iter().flat_map(arguments).collect(),
        Value::Object(settings) => {
            settings.iter().map(|(name, value)| format!("{name}={}", arguments(value).concat())).collect()
        }
        other => vec![other.to_string()],
    }
}

/// The pairs in the plans of the suite's rows.
fn covered() -> BTreeSet<Pair> {
    let suite: Value = toml::from_str(SUITE).unwrap();
    let mut pairs = BTreeSet::new();
    for test in suite["test"].as_array().unwrap() {
        let mut options = suite["defaults"].as_object().unwrap().clone();
        options.extend(test["options"].as_object().unwrap().clone());
        let names = options.remove("workload").unwrap_or_else(|| test["matrix"]["workload"].clone());
        let mut flags = vec![format!("--seed={}", suite["seeds"][0])];
        for (name, value) in &options {
            flags.extend(arguments(value).iter().map(|value| format!("--{name}={value}")));
        }
        let flags = Vec::from_iter(flags.iter().map(String::as_str));
        for name in arguments(&names) {
            pairs.extend(planned(&name, &flags).unwrap());
        }
    }
    pairs
}

#[test]
#[ignore = "long"]
fn the_suite_plans_every_applicable_pair() {
    let applicable = applicable();
    // A fault that needs a new option must not drop out unnoticed.
    let unused = faults().iter().map(|kind| kind.name);
    let unused = unused.filter(|name| applicable.iter().all(|(_, fault)| fault != name));
    assert_eq!(Vec::from_iter(unused), UNSUPPORTED);

    let covered = covered();
    let missing = Vec::from_iter(applicable.difference(&covered));
    assert!(missing.is_empty(), "examples/suites/pairs.toml lacks {missing:?}");
}
