//! The first half of `test.json`: what is tested, and with which options.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_results::test_file::{SystemUnderTest, TestFile, Timings, without_output};
use growler_results::visible::without_secrets;
use serde_json::{Map, Value, json};

use crate::spec::{Endpoints, Target, TestSpec, redacted};

/// What is known before anything has been started.
pub(crate) fn test_file(spec: &TestSpec, started: jiff::Timestamp) -> TestFile {
    TestFile {
        name: spec.name(),
        options: options(spec),
        command: command(spec),
        seed: spec.seeds.root(),
        versions: BTreeMap::from([("growler".to_owned(), env!("CARGO_PKG_VERSION").to_owned())]),
        workload: spec.workload.name.to_owned(),
        model: spec.workload.model.to_owned(),
        promise: spec.promise.clone(),
        nodes: spec.target.nodes(),
        host: host(spec),
        timings: Timings { started: started.to_string(), ..Timings::default() },
        ..TestFile::default()
    }
}

/// The whole spec, by the names of the options on the command line.
fn options(spec: &TestSpec) -> Map<String, Value> {
    let TestSpec { target, faults, load, demands, .. } = spec;
    let (store, endpoints) = (target.store(), target.endpoints());
    let urls = endpoints.map(Endpoints::values).unwrap_or_default();
    let aws = target.access().map(|access| &access.aws);
    let [max_requests, max_write_units, max_read_units] = load.caps;
    let mut options = json!({
        "workload": spec.workload.name,
        "faults": faults.kinds,
        "skip-impossible": faults.skip_impossible,
        "fault-window": time(faults.window),
        "store": store.map(|store| store.style.name()),
        "nodes": store.map(|store| store.nodes),
        "set": store.map(|store| &store.settings),
        "endpoint": SystemUnderTest::new("", &urls).endpoints,
        "cluster": match target {
            Target::Cluster(file) => Some(file.path.display().to_string()),
            Target::Bundled(_) | Target::Endpoints(_) => None,
        },
        "table": target.access().and_then(|access| access.table.as_ref()),
        "profile": aws.and_then(|aws| aws.profile.as_ref()),
        "region": aws.and_then(|aws| aws.region.as_ref()),
        "streams-endpoint": aws.and_then(|aws| aws.streams_endpoint.as_ref()),
        "promise": spec.promise,
        "time": time(load.time),
        "warm-up": time(load.warm_up),
        "concurrency": load.concurrency,
        "rate": load.rate,
        "keys": load.keys,
        "key-popularity": load.popularity.to_string(),
        "ops-per-key": load.ops_per_key,
        "timeout": time(load.timeout),
        "recovery": time(spec.recovery),
        "table-wait": time(spec.deadlines.tables),
        "catch-up": time(spec.deadlines.catch_up.wait),
        "max-lag": spec.deadlines.catch_up.is_bound.then(|| time(spec.deadlines.catch_up.wait)),
        "seed": spec.seeds.root(),
        "bug": store.map_or(&[][..], |store| &store.bugs),
        "allow": demands.allow,
        "expect": demands.expect,
        "min-ok": demands.min_ok,
        "fail-fast": demands.fail_fast,
        "check-time": demands.check_time.map(time),
        "min-exposure": demands.min_exposure,
        "min-sensitivity": demands.min_sensitivity,
        "max-staleness": demands.bounds.max_staleness.map(time),
        "min-availability": demands.bounds.min_availability,
        "strict-indexes": demands.bounds.strict_indexes,
        "max-requests": max_requests,
        "max-write-units": max_write_units,
        "max-read-units": max_read_units,
    });
    options["client"] = json!(spec.client.as_ref().map(|client| redacted(&client.command)));
    options["zones"] = json!(store.and_then(|store| store.topology.zones));
    options["cells"] = json!(store.and_then(|store| store.topology.cells));
    options["regions"] = json!(store.and_then(|store| store.topology.regions));
    if spec.workload.needs_archive() {
        options["restore-tolerance"] = json!(time(spec.restores.tolerance));
        options["restore-transactions"] = json!(spec.restores.transactions);
    }
    options["spare-nodes"] = json!(store.map(|store| store.topology.spares));
    options["slo"] = demands.objectives.iter().map(ToString::to_string).collect();
    let given = given();
    let incomplete = redacted_options(&given);
    if !incomplete.is_empty() {
        options["redacted"] = json!(incomplete);
    }
    match options {
        Value::Object(map) => map,
        _ => Map::new(),
    }
}

/// As it would be written on the command line.
fn time(time: Duration) -> String {
    format!("{time:?}")
}

/// This process's own arguments, as far as they may be kept and repeated.
pub(crate) fn arguments() -> Vec<String> {
    without_output(&storable(&given()))
}

fn given() -> Vec<String> {
    let arguments = std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned());
    arguments.skip_while(|argument| argument.starts_with(crate::status_file::OPTION)).collect()
}

/// These arguments without their secrets.
pub(crate) fn storable(arguments: &[String]) -> Vec<String> {
    let mut follows_client = false;
    let keep = |argument: &String| {
        let is_command = std::mem::replace(&mut follows_client, argument == "--client");
        if is_command || argument.starts_with("--client=") {
            redacted(argument)
        } else {
            without_secrets(argument)
        }
    };
    arguments.iter().map(keep).collect()
}

/// The options whose values lose a secret when they are stored. A URL shows no trace of that.
fn redacted_options(arguments: &[String]) -> BTreeSet<&str> {
    let (mut names, mut name) = (BTreeSet::new(), None);
    for (argument, stored) in arguments.iter().zip(storable(arguments)) {
        name = argument.strip_prefix("--").and_then(|option| option.split('=').next()).or(name);
        names.extend(name.filter(|_| *argument != stored));
    }
    names
}

/// The arguments that run this test again: those that were given, and the seed.
fn command(spec: &TestSpec) -> Vec<String> {
    let mut given = arguments();
    // A shrunk plan may still name the spares, without the fault that brings them by default.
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
    // `growler replay` resolves relative paths and client commands against it.
    let has_cacert = spec.target.access().is_some_and(|access| access.cacert.is_some());
    if (has_cacert || spec.client.is_some() || spec.target.cluster().is_some())
        && let Ok(directory) = std::env::current_dir()
    {
        facts.insert("directory".to_owned(), json!(directory.to_string_lossy()));
    }
    facts
}
