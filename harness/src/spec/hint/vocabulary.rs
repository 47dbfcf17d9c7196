//! What the words of Jepsen and other tools are called in growler. They are hints, never aliases.

/// What kind of name is unknown.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Topic<'c> {
    Command,
    /// An option of this command, also as a key of a suite file.
    OptionOf(&'c str),
    /// Any other key of a suite file or a cluster file.
    Key,
    Value,
}

/// Terms of other tools, and growler's names for them. The first name that is valid where the mistake occurred is suggested.
type Entry = (&'static [&'static str], &'static [&'static str]);

const COMMANDS: &[Entry] = &[
    (&["run", "start", "exec", "bench", "chaos", "fuzz"], &["test"]),
    (&["test-all", "matrix"], &["suite"]),
    (&["analyze", "analyse", "verify", "validate"], &["check"]),
    (&["serve", "server"], &["store"]),
    (&["results"], &["runs"]),
    (&["ls"], &["list", "map"]),
    (&["show", "view", "open", "status"], &["report", "map"]),
    (&["diff"], &["compare"]),
    (&["rerun", "retry"], &["replay"]),
    (&["reproduce"], &["repro"]),
    (&["minimize", "minimise", "reduce"], &["shrink"]),
    (&["monitor", "soak", "canary"], &["watch"]),
    (&["convert"], &["export"]),
    (&["cleanup"], &["clean"]),
];

const OPTIONS: &[Entry] = &[
    (
        &["duration", "time-limit", "runtime", "run-time", "seconds", "time"],
        &["time", "check-time", "budget"],
    ),
    (&["nemesis", "nemeses", "chaos", "failures"], &["faults", "deviations"]),
    (&["nemesis-interval", "fault-interval", "fault-duration"], &["fault-window"]),
    (&["recipe", "schedule"], &["plan"]),
    (&["consistency", "consistency-model", "consistency-models", "isolation", "guarantee"], &["promise"]),
    (&["expected-consistency-model", "isolation-level", "checker"], &["promise"]),
    (&["url", "endpoint-url", "host", "hosts", "server", "target", "address", "port"], &["endpoint"]),
    (&["nodes-file", "inventory", "config"], &["cluster"]),
    (&["clients", "threads", "workers", "connections", "users", "vus"], &["concurrency"]),
    (&["jobs"], &["parallel"]),
    (&["qps", "rps", "tps", "throughput"], &["rate"]),
    (&["key-count", "records", "recordcount"], &["keys"]),
    (&["key-dist", "key-distribution", "distribution"], &["key-popularity"]),
    (&["max-writes-per-key"], &["ops-per-key"]),
    (&["ops", "operations", "operationcount"], &["max-requests"]),
    (&["test-count", "runs", "count", "iterations"], &["repeat", "seeds"]),
    (&["workload", "workloads"], &["workload", "only", "model"]),
    (&["exclude"], &["skip"]),
    (&["output", "output-dir", "out-dir", "dir", "directory"], &["out", "data"]),
    (&["report", "page"], &["html"]),
    (&["table-name"], &["table"]),
    (&["ca-bundle", "ca-cert", "ca-file"], &["cacert"]),
    (&["ignore", "known"], &["allow"]),
    (&["bail", "exitfirst"], &["fail-fast"]),
    (&["debug"], &["verbose"]),
    (&["silent"], &["quiet"]),
];

const KEYS: &[Entry] = &[
    (&["command", "cmd", "exec"], &["run"]),
    (&["stop"], &["shutdown"]),
    (&["url", "address", "host"], &["endpoint"]),
    (&["environment"], &["env"]),
    (&["healthcheck", "health"], &["ready"]),
    (&["variables"], &["vars"]),
    (&["jobs"], &["parallel"]),
];

const VALUES: &[Entry] = &[
    (&["crash"], &["kill"]),
    (&["stop", "freeze", "hammer-time"], &["pause"]),
    (&["skew", "clock-skew", "bump", "strobe"], &["clock"]),
    (&["network", "netsplit"], &["partition"]),
    (&["latency", "slow"], &["delay"]),
    (&["bitflip", "truncate", "file-corruption"], &["corrupt"]),
    (&["append"], &["list-append"]),
    (&["wr"], &["rw-register"]),
    (&["lock"], &["mutex"]),
    (&["kafka"], &["log"]),
    (&["linearizability", "strong"], &["linearizable"]),
    (&["serializability"], &["serializable"]),
    (&["si"], &["snapshot-isolation"]),
    (&["nemesis", "nemeses"], &["faults"]),
    (&["consistency", "consistency-models"], &["promises"]),
    (&["plans"], &["recipes"]),
];

/// Translates another tool's term `word` (lower case, with hyphens) to growler's name for it, if that is among `names`. The
/// result has at most one element.
pub(super) fn translations<'n>(topic: Topic<'_>, word: &str, names: &[&'n str]) -> Vec<&'n str> {
    let entries = match topic {
        Topic::Command => COMMANDS,
        Topic::OptionOf(_) => OPTIONS,
        Topic::Key => KEYS,
        Topic::Value => VALUES,
    };
    let matching = entries.iter().filter(|(words, _)| words.contains(&word));
    let meant = matching.flat_map(|(_, ours)| ours.iter());
    meant.filter_map(|ours| names.iter().copied().find(|name| name == ours)).take(1).collect()
}
