//! Builds the part of `test.json` that is known before the run: what is tested, and with which options.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`).

use std::collections::BTreeMap;
use std::time::Duration;

use growler_results::files::test_file::{Program, TestFile, Timings, without_output};
use serde_json::{Map, Value, json};

use crate::spec::{
    ClusterFile, ORDERED_WRITES, PLAN_SCENARIOS, TestSpec, UserClient, origin, stored, stored_text,
};

/// The options that `test.json` omits, because they concern one invocation, not the test. `plan.json` holds the faults of
/// `--plan`.
const NOT_SETTINGS: [&str; 7] =
    ["optional-workloads", "wait", "allow-remote", "cacert", "plan", "out", "json"];

/// The key of `versions` that identifies the build (`harness/build.rs`). It may be absent.
pub(crate) const BUILD: &str = "growler-build";

/// The `versions` of `test.json` and `suite.json`: growler's release number and its build identifier, by name.
pub(crate) fn versions() -> BTreeMap<String, String> {
    let versions = [("growler", env!("CARGO_PKG_VERSION")), (BUILD, env!("GROWLER_BUILD"))];
    versions.map(|(name, version)| (name.to_owned(), version.to_owned())).into()
}

/// Builds the initial `test.json` of a run that began at `started`, with all that is known before the system is started.
pub(crate) fn test_file(spec: &TestSpec, started: jiff::Timestamp) -> TestFile {
    TestFile {
        name: spec.name(),
        options: options(spec),
        command: command(spec),
        seed: spec.seeds.root(),
        versions: versions(),
        workload: spec.workload.name.to_owned(),
        omitted_workloads: spec.workloads.omitted.clone(),
        chosen: spec.workloads.chosen,
        model: spec.workload.model.to_owned(),
        promise: spec.promise.clone(),
        nodes: spec.target.nodes(),
        host: host(spec),
        baseline: spec.baseline.clone(),
        left_out: spec.left_out_kinds(),
        deployment: Some(spec.deployment),
        logs_may_hold_secrets: Some(false),
        program: spec.linked().map(|linked| Program::new(linked.command.clone())),
        timings: Timings { started: started.to_string(), ..Timings::default() },
        ..TestFile::default()
    }
}

/// The options by their long names, with defaults and without secrets. The key `redacted` lists the options from which
/// a secret was removed, because a URL shows no trace of that.
fn options(spec: &TestSpec) -> Map<String, Value> {
    let mut options = spec.options.to_json();
    options.retain(|name, _| !NOT_SETTINGS.contains(&name.as_str()));
    // Each variable is listed separately, so that a replay needs only the secret ones again.
    let vars = spec.options.var.iter().map(|(name, value)| (format!("var.{name}"), json!(value)));
    let given = options.clone().into_iter().filter(|(name, _)| name != "var").chain(vars);
    let has_secret = given.filter(|(name, value)| stored(name, value) != *value);
    let redacted: Vec<_> = has_secret.map(|(name, _)| name).collect();
    if !redacted.is_empty() {
        options.insert("redacted".to_owned(), json!(redacted));
    }
    options.extend(resolved(spec).into_iter().map(|(name, value)| (name.to_owned(), value)));
    if !spec.workload.needs_archive() {
        options.retain(|name, _| !matches!(name.as_str(), "restore-tolerance" | "restore-transactions"));
    }
    options.iter().map(|(name, value)| (name.clone(), stored(name, value))).collect()
}

/// The effective values, by long option name, of the options that depend on the target or on other options, and of those that a
/// watch chooses for each window.
fn resolved(spec: &TestSpec) -> Vec<(&'static str, Value)> {
    let store = spec.target.store();
    let catch_up = spec.deadlines.catch_up;
    let [max_requests, max_write_units, max_read_units] = spec.load.caps;
    let vars = spec.target.cluster().map(|file| file.vars.clone()).unwrap_or_default();
    let client = spec.client.as_ref().and_then(UserClient::command);
    vec![
        ("var", json!(Some(vars.texts()).filter(|texts| !texts.is_empty()))),
        ("workload", json!(spec.workload.name)),
        ("client", json!(client.map(|command| vars.secret_set().redact(command)))),
        ("table", json!(spec.target.access().and_then(|access| access.table.as_ref()))),
        ("store", json!(store.map(|store| store.style.name()))),
        ("nodes", json!(store.map(|store| store.nodes))),
        ("regions", json!(store.and_then(|store| store.topology.regions))),
        ("spare-nodes", json!(store.map(|store| store.topology.spares))),
        ("set", json!(store.map(|store| &store.settings))),
        ("faults", json!(spec.faults.kinds)),
        ("planner", json!(spec.faults.scenarios.as_ref().map(|_| PLAN_SCENARIOS))),
        ("time", json!(time(spec.load.time))),
        ("concurrency", json!(spec.load.concurrency)),
        ("keys", json!(spec.load.keys)),
        ("timeout", json!(time(spec.load.timeout))),
        ("recovery", json!(time(spec.recovery))),
        ("fault-window", json!(time(spec.faults.window))),
        ("promise", json!(spec.promise)),
        (ORDERED_WRITES, json!(spec.has_ordered_writes())),
        ("seed", json!(spec.seeds.root())),
        ("warm-up", json!(time(spec.load.warm_up))),
        ("table-wait", json!(time(spec.deadlines.tables))),
        ("catch-up", json!(time(catch_up.wait))),
        ("max-lag", json!(catch_up.is_bound.then(|| time(catch_up.wait)))),
        ("restore-tolerance", json!(time(spec.restores.tolerance))),
        ("restore-transactions", json!(spec.restores.transactions)),
        ("fail-fast", json!(spec.fail_fast)),
        ("min-ok", json!(spec.min_ok())),
        ("max-requests", json!(max_requests)),
        ("max-write-units", json!(max_write_units)),
        ("max-read-units", json!(max_read_units)),
    ]
}

/// Formats a duration as it would be written on the command line.
fn time(time: Duration) -> String {
    format!("{time:?}")
}

/// This process's arguments as they are stored for a rerun: without secrets, and without the options that only direct the output.
pub(crate) fn arguments() -> Vec<String> {
    let arguments = std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned());
    let given = arguments.skip_while(|argument| argument.starts_with(crate::status_file::OPTION));
    without_output(&storable(&given.collect::<Vec<_>>()))
}

/// These command-line arguments with their secrets removed, so that they may be stored.
pub(crate) fn storable(arguments: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut option = "";
    for argument in arguments {
        option = argument.strip_prefix("--").and_then(|word| word.split('=').next()).unwrap_or(option);
        kept.push(stored_text(option, argument));
    }
    kept
}

/// Rebuilds the command-line arguments from the options, for a test that was not started by `growler test`. Secrets and output
/// options are left out, and `--name=value` becomes two words, as a person would type it.
fn derived_command(spec: &TestSpec) -> Vec<String> {
    let split = |word: &String| match word.split_once('=') {
        Some((name, value)) if !value.starts_with('-') => vec![name.to_owned(), value.to_owned()],
        _ => vec![word.clone()],
    };
    without_output(&storable(&spec.options.arguments().words())).iter().flat_map(split).collect()
}

/// The arguments that run this test again: those that were given, plus `--seed` and any `--spare-nodes` if they are missing.
fn command(spec: &TestSpec) -> Vec<String> {
    let mut given = spec.typed_command.clone().unwrap_or_else(|| derived_command(spec));
    // Pin the spare nodes: a shrunk plan may still name them after losing the fault that adds them by default.
    let spares = spec.target.store().map_or(0, |store| store.topology.spares);
    if spares > 0 && !given.iter().any(|argument| argument.starts_with("--spare-nodes")) {
        given.extend(["--spare-nodes".to_owned(), spares.to_string()]);
    }
    if !given.iter().any(|argument| argument == "--seed" || argument.starts_with("--seed=")) {
        given.extend(["--seed".to_owned(), spec.seeds.root().to_string()]);
    }
    given
}

fn host(spec: &TestSpec) -> BTreeMap<String, Value> {
    let mut facts = BTreeMap::new();
    if let Ok(cores) = std::thread::available_parallelism() {
        facts.insert("cores".to_owned(), json!(cores.get()));
    }
    if let Ok(name) = nix::sys::utsname::uname() {
        let text = |s: &std::ffi::OsStr| json!(s.to_string_lossy());
        facts.insert("system".to_owned(), text(name.sysname()));
        facts.insert("kernel".to_owned(), text(name.release()));
        facts.insert("machine".to_owned(), text(name.machine()));
    }
    // `growler replay` resolves relative paths and client commands against these.
    let has_path = spec.options.arguments().paths().iter().any(|name| !matches!(*name, "plan" | "out"));
    if has_path || spec.client.is_some() {
        facts.extend(origin::facts(spec.target.cluster().and_then(ClusterFile::original)));
    }
    facts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::{Arguments, Seeds, TestOptions};

    fn recorded(spec: &TestSpec) -> TestFile {
        serde_json::from_value(json!(test_file(spec, jiff::Timestamp::UNIX_EPOCH))).unwrap()
    }

    #[test]
    fn every_option_is_recorded_and_replayed() {
        let restore = TestSpec::of(&Arguments::of("--workload restore").unwrap().options().unwrap()).unwrap();
        for (name, arguments) in Arguments::samples() {
            let options = arguments.options().unwrap();
            let mut spec = TestSpec { options: options.clone(), ..restore.clone() };
            // The spec has the workload that its options resolve to.
            let options = TestOptions { workload: vec![spec.workload.name.to_owned()], ..options };
            spec.promise = options.promise.clone().unwrap_or_default();
            spec.seeds = Seeds::new(options.seed.unwrap_or_default());
            let test = recorded(&spec);
            let given = &options.to_json()[name];
            let is_resolved = resolved(&spec).iter().any(|(resolved, _)| *resolved == name);
            assert!(is_resolved || NOT_SETTINGS.contains(&name) || test.options[name] == *given, "--{name}");
            let replayed = Arguments::recorded(&test).unwrap().options().unwrap().to_json();
            assert_eq!(
                replayed[name] == *given,
                !matches!(name, "out" | "json" | "baseline-update"),
                "--{name}"
            );
        }
    }

    #[test]
    fn a_given_min_ok_is_repeated_although_it_equals_the_default() {
        for (given, is_repeated) in [("--min-ok 500", true), ("--seed 1", false)] {
            let test = recorded(&TestSpec::of(&Arguments::of(given).unwrap().options().unwrap()).unwrap());
            assert_eq!(test.command.contains(&"--min-ok".to_owned()), is_repeated, "{given}");
            assert_eq!(test.options["min-ok"], 500);
        }
    }

    #[test]
    fn secrets_are_not_recorded() {
        let text = "--endpoint kv://me:hunter2@127.0.0.1:1/;token=hunter3 --client PASSWORD=hunter4";
        let arguments = Arguments::of(text).unwrap();
        let test = recorded(&TestSpec::of(&arguments.options().unwrap()).unwrap());
        assert_eq!(test.options["redacted"], json!(["client", "endpoint"]));
        let typed = storable(&text.split(' ').map(String::from).collect::<Vec<_>>());
        let all = json!([test, typed, storable(&arguments.words())]).to_string();
        assert!(!all.contains("hunter"), "{all}");
        let setting = ["--set", "token-window=1m"].map(String::from);
        assert_eq!(storable(&setting), setting);
    }
}
