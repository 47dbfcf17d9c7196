//! The options of a test as a person writes them: on the command line, or in a row of a suite.
//!
//! A field's comment is the text of `growler test --help`; `-h` shows its first paragraph. Its declaration is all that
//! suites, `test.json`, `replay`, `shrink` and `watch` need of it ([`super::arguments`]). A value named `COMMAND` or `URL`
//! is searched for secrets.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use growler_results::analysis::objective::Objective;
use growler_store::node::Style;
use growler_workloads::builtin::api::LOCAL_SESSIONS;
use serde::Serialize;

use super::aws::AwsOptions;
use super::baseline::{API, BaselineOptions};
use super::bounds::Bounds;
use super::values::{
    KeyPopularity, a_share, as_optional_path, as_path, as_table, as_text, as_texts, duration, key_value,
    listed_name, objective, rate,
};
use super::waits::Waits;
use crate::linked::{self, Linked};

pub(super) const MIN_OK_DEFAULT: u64 = 500;
const CONCURRENCY_DEFAULT: usize = 24;

/// The default of `--time`. The planner may lengthen a run that has no `--time`.
pub(crate) const TIME_DEFAULT: Duration = Duration::from_secs(30);
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(2);
const API_TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);

/// The values of `--plan` that name a planner: this one and `PLAN_SCENARIOS`.
pub(crate) const PLAN_RANDOM: &str = "random";
pub(crate) const PLAN_SCENARIOS: &str = "scenarios";

const TARGET: &str = "Target (default: the bundled store)";
const LOAD: &str = "Load";
const FAULTS: &str = "Faults";
const VERDICT: &str = "Verdict";
const OUTPUT: &str = "Output";

/// Pairs of an option and the recorded options that a replay drops when it overrides that option. The replay then also drops
/// those that are declared to conflict with it.
pub(super) const DISPLACES: [(&str, &[&str]); 6] = [
    ("case", &[]),
    ("endpoint", &["bug", "min-failovers", "streams-endpoint"]),
    ("cluster", &["wait", "table", "cacert", "bug", "streams-endpoint"]),
    ("store", &["var", "wait", "table", "cacert", "profile", "region", "streams-endpoint", "ordered-writes"]),
    ("workload", &["promise", "optional-workloads"]),
    ("plan", &[]),
];

/// Options of a test run.
#[derive(Debug, Clone, Args, Serialize)]
pub(crate) struct TestOptions {
    /// Test this DynamoDB-compatible endpoint
    ///
    /// Repeat the option for each node of one cluster. For a global table, give each as `REGION=URL`.
    #[arg(long, value_name = "URL", group = "theirs")]
    #[arg(help_heading = TARGET)]
    pub(crate) endpoint: Vec<String>,

    /// Start and test the cluster that this file describes
    ///
    /// See docs/guides/testing-a-cluster.md.
    #[arg(long, value_name = "FILE.toml", conflicts_with = "endpoint", group = "theirs")]
    #[arg(help_heading = TARGET)]
    #[serde(serialize_with = "as_optional_path")]
    pub(crate) cluster: Option<PathBuf>,

    /// Set a variable that the cluster file declares under `[vars]` (repeatable)
    #[arg(long, value_name = "NAME=VALUE", value_parser = key_value, conflicts_with = "endpoint")]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    #[serde(serialize_with = "as_table")]
    pub(crate) var: Vec<(String, String)>,

    /// Send operations through this external client: see docs/guides/other-systems.md#external-clients
    ///
    /// `sh -c` runs the command once for each concurrent client, which exchanges JSON lines with growler. An
    /// endpoint may then have any scheme. Overrides `client` in a cluster file.
    #[arg(long, value_name = "COMMAND")]
    #[arg(help_heading = TARGET)]
    pub(crate) client: Option<String>,

    /// Wait this long for the endpoint to accept connections
    #[arg(long, default_value = "0s", value_parser = duration, value_name = "TIME", requires = "endpoint")]
    #[arg(help_heading = TARGET)]
    pub(crate) wait: Duration,

    /// Allow an endpoint that is not on this machine
    #[arg(long, requires = "theirs")]
    #[arg(help_heading = TARGET)]
    pub(crate) allow_remote: bool,

    /// Use this existing table instead of creating tables
    ///
    /// It needs the string partition key `pk`, and for set and bank the string sort key `sk`. Items get
    /// run-specific keys and are removed at the end.
    #[arg(long, value_name = "NAME", requires = "endpoint")]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    pub(crate) table: Option<String>,

    /// Trust this PEM CA certificate for an https endpoint
    #[arg(long, value_name = "FILE", requires = "endpoint")]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    #[serde(serialize_with = "as_optional_path")]
    pub(crate) cacert: Option<PathBuf>,

    #[command(flatten, next_help_heading = TARGET)]
    #[serde(flatten)]
    pub(crate) aws: AwsOptions,

    /// Bundled store mode: `leader` or `quorum`
    #[arg(long, default_value_t, value_name = "MODE", conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET)]
    #[serde(serialize_with = "as_text")]
    pub(crate) store: Style,

    /// Bundled store nodes, in each cell or region [default: 3, or 5 for quorum]
    #[arg(long, value_name = "N", conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    pub(crate) nodes: Option<usize>,

    /// Deal the bundled store's nodes to this many zones
    #[arg(long, value_name = "N", conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    pub(crate) zones: Option<usize>,

    /// Run the bundled store as this many cells, each with its own nodes and tables
    #[arg(long, value_name = "N", conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    pub(crate) cells: Option<usize>,

    /// Run the bundled store as this many regions, for the global-table workloads [default: 3 for those]
    #[arg(long, value_name = "N", conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    pub(crate) regions: Option<usize>,

    /// Bundled store nodes that the fault `membership` may add [default: 2 per cell with that fault]
    #[arg(long, value_name = "N", conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET, hide_short_help = true)]
    pub(crate) spare_nodes: Option<usize>,

    /// Bundled store setting: see `growler list settings`
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value, conflicts_with_all = ["endpoint", "cluster"])]
    #[arg(help_heading = TARGET)]
    #[serde(serialize_with = "as_table")]
    pub(crate) set: Vec<(String, String)>,

    /// Enable a planted bug: see `growler list bugs`
    ///
    /// Bundled store only. Repeatable.
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = TARGET)]
    #[arg(value_delimiter = ',', value_parser = listed_name())]
    pub(crate) bug: Vec<String>,

    /// Comma-separated workloads, which run at the same time: see `growler list workloads`
    ///
    /// [default: those of register,cas-register,list-append,bank,set that the system offers]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = listed_name())]
    #[arg(help_heading = LOAD)]
    pub(crate) workload: Vec<String>,

    /// Further workloads, which run like the default ones if the system offers them. Audits and replays give them to their runs.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', hide = true)]
    pub(crate) optional_workloads: Vec<String>,

    /// Run only these cases of `--workload api`: an id, or a pattern such as 'stream/*'
    ///
    /// See `growler list cases`. Without --time, the run ends after the last of them, so '*' runs the whole sweep. It has no
    /// faults unless --faults names some.
    #[arg(long, value_name = "PATTERN")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) case: Option<String>,

    /// The program that defines the data model of `--workload custom`: see docs/guides/other-systems.md#custom-models
    #[arg(long, value_name = "COMMAND")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) model_command: Option<String>,

    /// Duration of the load, including warm-up [default: until it has tested enough, or 30s]
    ///
    /// Without it, a test of nodes that growler runs lasts from 30 s to 5 min: see docs/reference/faults.md#goals-and-duration.
    #[arg(long, value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = LOAD)]
    pub(crate) time: Option<Duration>,

    /// The longest load without --time. Audits and replays give it to their runs, which then go on after a violation.
    #[arg(long, value_parser = duration, value_name = "TIME", hide = true)]
    pub(crate) longest_load: Option<Duration>,

    /// Number of concurrent clients [default: 24, or 8 for api]
    ///
    /// Each further workload adds a quarter as many, but two for each node. Without this option, `api` has only 2 requests open on a remote endpoint.
    #[arg(long, value_name = "N")]
    #[arg(help_heading = LOAD)]
    pub(crate) concurrency: Option<usize>,

    /// Operations per second [default: unlimited]
    ///
    /// With a rate, operations arrive regardless of earlier ones (open loop). Without it, each client waits
    /// for its previous operation (closed loop). The first of several workloads gets half. Under a cluster's faults, each node's reader adds at most 20 more.
    #[arg(long, value_name = "OPS", value_parser = rate)]
    #[arg(help_heading = LOAD)]
    pub(crate) rate: Option<f64>,

    /// Random seed [default: random, printed]
    ///
    /// Fixes the fault plan and the random streams of the workload. Which client gets which operation and key
    /// also depends on timing.
    #[arg(long, value_name = "N")]
    #[arg(help_heading = LOAD)]
    pub(crate) seed: Option<u64>,

    /// Number of active keys, or of those in each epoch
    #[arg(long, default_value_t = 32, value_name = "N")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) keys: usize,

    /// Key distribution: `uniform`, `zipf`, `zipf:EXPONENT`, `hot` or `hot:SHARE`
    #[arg(long, default_value = "zipf", value_name = "HOW")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    #[serde(serialize_with = "as_text")]
    pub(crate) key_popularity: KeyPopularity,

    /// Operations on a key before it is replaced by a fresh one
    #[arg(long, default_value_t = 400, value_name = "N")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) ops_per_key: u64,

    /// Request timeout [default: 2s, or 10s for api without faults]
    #[arg(long, value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) timeout: Option<Duration>,

    /// Send at most this many requests, then end the load
    #[arg(long, value_name = "N")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) max_requests: Option<u64>,

    /// Spend at most this many write units, then end the load
    #[arg(long, value_name = "N")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) max_write_units: Option<u64>,

    /// Spend at most this many read units, then end the load
    #[arg(long, value_name = "N")]
    #[arg(help_heading = LOAD, hide_short_help = true)]
    pub(crate) max_read_units: Option<u64>,

    /// Comma-separated fault kinds, or `none`: see `growler list faults`
    ///
    /// [default: those of partition,kill,pause,clock that the cluster supports; none for endpoints and
    /// externally managed nodes. The global-table and restore workloads have their own: see docs/reference/runs.md]
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = listed_name())]
    #[arg(help_heading = FAULTS)]
    pub(crate) faults: Vec<String>,

    /// Fault plan: `scenarios`, `random`, a file, or one of `growler list recipes`
    ///
    /// `scenarios` follow what the cluster does, and are the default for the bundled store and cluster files. `random` injects
    /// faults by the clock. Only these two take --faults. A file is the `plan.json` of an earlier run, or one you wrote.
    #[arg(long, value_name = "NAME|FILE.json")]
    #[arg(help_heading = FAULTS)]
    #[serde(serialize_with = "as_optional_path")]
    pub(crate) plan: Option<PathBuf>,

    /// Skip faults that the target does not support, with a note, instead of rejecting them
    ///
    /// On an endpoint, only the client links can be broken.
    #[arg(long)]
    #[arg(help_heading = FAULTS, hide_short_help = true)]
    pub(crate) skip_impossible: bool,

    /// The cluster file's maintenance commands to run, or `none`
    ///
    /// [default: under faults, all that suit the workload; none on externally managed nodes]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = listed_name())]
    #[arg(help_heading = FAULTS, hide_short_help = true)]
    pub(crate) maintenance: Vec<String>,

    /// Minimum duration of a fault; selects --plan random [default: long enough for the system to detect it]
    #[arg(long, value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = FAULTS, hide_short_help = true)]
    pub(crate) fault_window: Option<Duration>,

    /// Consistency model: see `growler list promises`
    ///
    /// [default: the strongest that the target guarantees for the workload]
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = VERDICT, value_parser = growler_checker::promise::canonical)]
    pub(crate) promise: Option<String>,

    #[command(flatten, next_help_heading = VERDICT)]
    #[serde(flatten)]
    pub(crate) known: BaselineOptions,

    /// Report this known anomaly without failing
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = VERDICT)]
    #[arg(value_delimiter = ',', value_parser = listed_name())]
    pub(crate) allow: Vec<String>,

    /// Pass only if one of these anomalies is found, and no other
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = VERDICT)]
    #[arg(value_delimiter = ',', value_parser = listed_name())]
    pub(crate) expect: Vec<String>,

    /// Fail unless this objective is met, e.g. 'read.p99<10ms' (repeatable)
    ///
    /// A figure is `[OPERATION.][healthy.|faults.]METRIC`. Metrics: p50, p90, p95, p99, p99.9, max, throughput,
    /// availability, recovery. Too few samples make the run vacuous. A miss is the anomaly `slo-missed`.
    #[arg(long, value_name = "OBJECTIVE", value_parser = objective)]
    #[arg(help_heading = VERDICT)]
    #[serde(serialize_with = "as_texts")]
    pub(crate) slo: Vec<Objective>,

    /// Stop as soon as a violation is certain
    ///
    /// Without --time, a run stops then anyway, but first waits for the recovery. The check of the whole history still
    /// decides the verdict. The run says at its start which violations only its end can show.
    #[arg(long)]
    #[arg(help_heading = VERDICT)]
    pub(crate) fail_fast: bool,

    /// Deadline for serving requests again after faults are healed [default: 60s, or three times a cluster file's `failover` if
    /// that is more; 10s for the bundled store]
    ///
    /// Under a consistency model without real time, replicas get as long again to show the last writes. If they may only be slow,
    /// lagging for longer is a violation only if you set this option. Under an eventual model, a lone node gets 10 s by default.
    #[arg(long, value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) recovery: Option<Duration>,

    /// The run is vacuous with fewer `ok` operations than this [default: 500]
    ///
    /// The default does not apply if a baseline records cases of `api`.
    #[arg(long, value_name = "N")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) min_ok: Option<u64>,

    /// The run is vacuous with fewer contended writes than this
    ///
    /// Counts acknowledged writes that overlapped another write of the same key. Not enforced with one
    /// client, with a --rate too low for overlaps, or for the set workload, which writes each element once.
    #[arg(long, default_value_t = 50, value_name = "N")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) min_exposure: u64,

    /// The run is vacuous with fewer failovers than this
    ///
    /// Needs the bundled leader store, or `leads` in the cluster file. A run that ends when it has tested enough waits for them
    /// under the built-in scenarios.
    #[arg(long, value_name = "N")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) min_failovers: Option<u64>,

    /// The run is vacuous with a lower sensitivity than this (0 to 1)
    ///
    /// After a passing run, growler mutates copies of the history, one anomaly at a time. Sensitivity is the
    /// fraction of mutations that the checks detect. The minimum applies to each kind with at least 20
    /// candidate positions. Up to 400 mutations of each kind are tried, fewer if checking would exceed both
    /// 10 s and a third of the run. The measured fraction counts; its 95 % confidence interval is reported.
    #[arg(long, default_value_t = 0.5, value_parser = a_share, value_name = "FRACTION")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) min_sensitivity: f64,

    /// Time limit for checking [default: 10 s for each workload or a third of the run, whichever is more]
    #[arg(long, value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) check_time: Option<Duration>,

    /// How far from the requested time a restored item may be [default: 60s, or 100ms for the bundled store]
    ///
    /// For the restore workload. The largest clock skew in the fault plan is added.
    #[arg(long, value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) restore_tolerance: Option<Duration>,

    /// Fail if a restore holds part of a transaction [default: only for the bundled store]
    #[arg(long)]
    #[arg(help_heading = VERDICT, hide_short_help = true)]
    pub(crate) restore_transactions: bool,

    #[command(flatten, next_help_heading = VERDICT)]
    #[serde(flatten)]
    pub(crate) bounds: Bounds,

    #[command(flatten, next_help_heading = "Waiting")]
    #[serde(flatten)]
    pub(crate) waits: Waits,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    #[arg(help_heading = OUTPUT)]
    #[serde(serialize_with = "as_path")]
    pub(crate) out: PathBuf,

    /// Print only the verdict, as JSON
    #[arg(long)]
    #[arg(help_heading = OUTPUT)]
    pub(crate) json: bool,
}

impl TestOptions {
    /// The name of the workload that gets most of the load.
    pub(crate) fn lead(&self) -> &str {
        self.workload
            .first()
            .map_or_else(|| Linked::default_workload(linked::INSTALLED.get()), String::as_str)
    }

    pub(super) fn concurrency_or_default(&self) -> usize {
        // Further clients of `api` would only wake up to find nothing to send.
        self.concurrency.unwrap_or(if self.lead() == API { LOCAL_SESSIONS } else { CONCURRENCY_DEFAULT })
    }

    /// The request timeout: `--timeout`, or its default. That is longer for `api` without faults, where a timeout only leaves a
    /// case undecided, and a busy emulator takes seconds for the largest.
    pub(super) fn timeout_or_default(&self, has_faults: bool) -> Duration {
        let is_patient = self.lead() == API && !has_faults;
        self.timeout.unwrap_or(if is_patient { API_TIMEOUT_DEFAULT } else { TIMEOUT_DEFAULT })
    }

    pub(super) fn time_or_default(&self) -> Duration {
        self.time.unwrap_or(TIME_DEFAULT)
    }
}

#[cfg(test)]
mod tests {
    use crate::spec::{Arguments, TestSpec};

    #[test]
    fn only_api_without_faults_has_a_longer_timeout() {
        for (line, seconds) in [
            ("--workload api --faults none", 10),
            ("--workload api --faults none --timeout 2s", 2),
            ("--workload api --faults kill", 2),
            ("--workload register --faults none", 2),
        ] {
            let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
            let options = Arguments::parse(&words).unwrap().options().unwrap();
            assert_eq!(TestSpec::of(&options).unwrap().load.timeout.as_secs(), seconds, "{line}");
        }
    }
}
