//! `test.json`: the test's options, the system under test, and the times of the run's phases.
//!
//! The driver writes it when the run starts and again when it ends, so an interrupted run still has one. It holds every
//! option after defaults, which is enough to repeat the test. It must never hold a secret: an endpoint that contains one is
//! rejected before the run, and [`SystemUnderTest::new`] would remove it.

mod pacing;
mod secrets;

use std::collections::BTreeMap;

use growler_checker::convergence::write_order::settled::Deployment;
use growler_checker::finding::Note;
use growler_checker::history::Operation;
use growler_checker::model::descriptor::ModelKind;
use growler_checker::verdict::features::FeatureSupport;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

pub use self::pacing::Pacing;
pub use super::outside_cpu::{BusyPeriod, OutsideCpu};
use super::stored::end::EndFile;
use crate::baseline::Gate;
use crate::history::requests::has_key_prefix;
use crate::history::timestamp;
use crate::text::escape::single_quoted;
use crate::text::redaction::known::masked;
use crate::text::secrets::redacted;
pub use crate::verdict::nodes::failovers::Disruptions;
use crate::verdict::service::ServiceVerdict;
use crate::verdict::{Choice, Expectations, FinalPlacement, Limitation, Omission};

/// `test.json`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TestFile {
    /// The test's name, as in the path of the run directory.
    pub name: String,
    /// Every option by its name on the command line, without dashes, after defaults.
    pub options: Map<String, Value>,
    /// Arguments of `growler` that repeat this run, seed included: `["test", "--seed", "1", …]`.
    pub command: Vec<String>,
    /// The seed of all random choices.
    pub seed: u64,
    /// Versions of growler and of what it ran, by name.
    pub versions: BTreeMap<String, String>,
    /// The system under test.
    pub system: SystemUnderTest,
    /// Properties of the machine, such as its cores, memory and kernel.
    pub host: BTreeMap<String, Value>,
    /// The workload.
    pub workload: String,
    /// The workloads that ran beside it, each in `workloads/NAME/`. Absent if there were none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_workloads: Vec<String>,
    /// The default workloads that did not run, by name. Absent if there were none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub omitted_workloads: BTreeMap<String, Omission>,
    /// If this workload is among the `other_workloads` of a run, why it is. Otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chosen: Option<Choice>,
    /// The data model of the history, as for `growler check --model`.
    pub model: String,
    /// The consistency model that is checked: `--promise`.
    pub promise: String,
    /// The nodes' names, in order.
    pub nodes: Vec<String>,
    /// The window's number, if the run is one window of `growler watch`. Otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub window: Option<u64>,
    /// The times of the phases and recoveries.
    pub timings: Timings,
    /// The outages during this window of `growler watch`. Absent if there were none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outages: Vec<Outage>,
    /// Counts of failovers, full restarts and other disruptions. Absent unless faults took nodes out of service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disruptions: Option<Disruptions>,
    /// The default kinds of fault that the machine, the cluster file or the server could not work with, each with why.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, String>,
    /// True if growler failed to heal a fault in time, and otherwise absent. The system is then not blamed for failing to
    /// recover, stay available or converge.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub heal_failed: bool,
    /// Where the replicas were after healing. Absent unless a fault changed the cluster's topology.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<FinalPlacement>,
    /// How the run ended. Absent while it is running, or if growler was killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end: Option<EndFile>,
    /// What growler decided about the nodes' outages, for `growler check`. Its fields are internal.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "Option<Map<String, Value>>"))]
    pub service: Option<ServiceVerdict>,
    /// Why the workload could not run although nothing is wrong with the server or the options. Otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limitation: Option<Limitation>,
    /// The notes of `end`, each with its kind.
    #[serde(rename = "typed_notes", skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<Note>,
    /// Whether the server has each optional feature that the workload probed before its load.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub features: FeatureSupport,
    /// Growler's own delays in the main phase, and the scheduled requests that it did not send.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pacing: Option<Pacing>,
    /// The CPU that other processes took. Absent unless growler runs on Linux and all nodes are on the same machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outside_cpu: Option<OutsideCpu>,
    /// The tables and the noise of the workload `noisy-neighbour`. Absent for other workloads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub neighbours: Option<Neighbours>,
    /// The Rust program whose own client executed the operations. Absent unless growler was used as a library.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<Program>,
    /// The workload's part of the `--baseline` file. Absent without a baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub baseline: Option<Gate>,
    /// Where the nodes ran, and how the clients reached them. May be absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deployment: Option<Deployment>,
    /// Whether the nodes' logs may hold a secret. A rebuilt report then does not quote them. May be absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub logs_may_hold_secrets: Option<bool>,
}

/// A period of `growler watch` in which all or most requests to an endpoint, or to all endpoints, failed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Outage {
    /// Its start, ns since the run began. 0 if it began before this window.
    #[serde(deserialize_with = "timestamp::read")]
    pub start_ns: u64,
    /// Its end, ns since the run began. The end of the window if the outage continues.
    #[serde(deserialize_with = "timestamp::read")]
    pub end_ns: u64,
    /// Its total length up to `end_ns`, including earlier windows, ns.
    pub length_ns: u64,
    /// Whether it had ended by the end of the window.
    pub is_over: bool,
    /// What failed, where, and for how long.
    pub explanation: String,
}

/// A Rust program that uses growler as a library.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Program {
    /// The command that starts the program, if it accepts growler's commands (`Test::main`). Null for `Test::run`.
    pub command: Option<String>,
}

impl Program {
    #[must_use]
    pub fn new(command: Option<String>) -> Self {
        Self { command }
    }
}

/// The facts of a run of `noisy-neighbour` that are not in its history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Neighbours {
    /// The prefix of the noisy table's keys.
    pub noisy_prefix: String,
    /// When the noise began and ended, ns since the run began.
    pub noise_ns: [u64; 2],
    /// The target rate of the noise, in requests per second.
    pub noise_rate: u64,
    /// The nodes of the quiet table's cell. Empty without cells.
    pub quiet_nodes: Vec<String>,
    /// The nodes of the noisy table's cell. Empty without cells.
    pub noisy_nodes: Vec<String>,
}

impl Neighbours {
    pub(crate) fn is_noisy(&self, op: &Operation<'_>) -> bool {
        has_key_prefix(op, &self.noisy_prefix)
    }
}

/// The system under test, without secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SystemUnderTest {
    /// A one-line description: `bundled leader store, 3 nodes, 3 partitions, reads=index`.
    pub description: String,
    /// Endpoints, without credentials and queries.
    pub endpoints: Vec<String>,
}

/// The times of a run. All but `started` are ns since the run began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Timings {
    /// When the run began: UTC, RFC 3339.
    pub started: String,
    /// The phases, in order.
    pub phases: Vec<Phase>,
    /// One entry for each heal that left no fault active.
    pub recoveries: Vec<Recovery>,
    /// The start and end of each period in which a checkpoint or the emptying of the store paused the load, ns since the run began. Absent if there was none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pauses: Vec<[u64; 2]>,
    /// When and why the load ended early. Absent unless a violation, the loss of a node or a cap ended it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_early: Option<StoppedEarly>,
}

/// An early end of the load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StoppedEarly {
    /// When the load ended, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub at_ns: u64,
    /// Why the load ended, as a phrase.
    pub reason: String,
}

/// One phase of the run: `set-up`, `warm-up`, `main`, `recovery`, `teardown`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Phase {
    /// Its name.
    pub name: String,
    /// Its start, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub start_ns: u64,
    /// Its end, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub end_ns: u64,
}

/// The recovery after a heal that left no fault active.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Recovery {
    /// When the last fault was healed, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub healed_ns: u64,
    /// The deadline for serving requests again, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub deadline_ns: u64,
    /// When every partition had served a write, and each of the workload's kinds of read, through every node, ns since the run
    /// began. Null if that never happened.
    #[serde(default, deserialize_with = "timestamp::read")]
    pub recovered_ns: Option<u64>,
    /// When the next fault, the user or `--fail-fast` ended the measurement early, ns since the run began. A null `recovered_ns`
    /// is then inconclusive. Otherwise absent.
    #[serde(default, deserialize_with = "timestamp::read", skip_serializing_if = "Option::is_none")]
    pub cut_short_ns: Option<u64>,
    /// The recovery of each combination of node, partition and kind of request.
    #[serde(default)]
    pub per: Vec<PartRecovery>,
}

impl Recovery {
    /// Whether the system recovered after the deadline, or never. False if the measurement ended before the deadline.
    #[must_use]
    pub fn missed(&self) -> bool {
        match (self.recovered_ns, self.cut_short_ns) {
            (Some(recovered), _) => recovered > self.deadline_ns,
            (None, Some(cut_short)) => cut_short > self.deadline_ns,
            (None, None) => true,
        }
    }
}

/// The first time that a partition served one kind of request through a node after a heal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PartRecovery {
    /// The node that was probed.
    pub node: String,
    /// The partition.
    pub partition: String,
    /// The kind of probe: `write`, `strong read` or `eventual read`.
    #[serde(default = "write")]
    pub asked: String,
    /// When the probe first succeeded, ns since the run began. Null if it never did.
    #[serde(default, deserialize_with = "timestamp::read")]
    pub acked_ns: Option<u64>,
}

/// The kind of a probe that does not name its own.
fn write() -> String {
    "write".to_owned()
}

impl SystemUnderTest {
    /// Describes a system. User names, passwords, tokens and queries are removed from the endpoints.
    #[must_use]
    pub fn new(description: impl Into<String>, endpoints: &[String]) -> Self {
        Self { description: description.into(), endpoints: endpoints.iter().map(|e| redacted(e)).collect() }
    }
}

impl TestFile {
    /// The command that runs this test again, without its output options, redacted and quoted for a POSIX shell. For a run of
    /// `Test::run` it is that call instead.
    #[must_use]
    pub fn command_line(&self) -> String {
        if self.command.is_empty() {
            return format!("growler test --seed {}", self.seed);
        }
        let arguments = without_output(&self.command);
        match self.program() {
            Some(program) => shell_line(program, &arguments),
            None => format!("test.run({:?})", arguments.get(1..).unwrap_or_default()),
        }
    }

    /// The program that accepts growler's commands for this run: `growler`, or the user's own. `None` for a run of `Test::run`.
    fn program(&self) -> Option<&str> {
        self.program.as_ref().map_or(Some("growler"), |program| program.command.as_deref())
    }

    /// Whether an external client executed the operations, so that growler saw no requests or responses.
    #[must_use]
    pub fn has_external_client(&self) -> bool {
        self.program.is_some() || self.options.get("client").is_some_and(Value::is_string)
    }

    /// The run's `--allow` and `--expect`.
    #[must_use]
    pub fn expectations(&self) -> Expectations {
        Expectations { allow: self.values_of("allow"), expect: self.values_of("expect") }
    }

    /// The string values that the run had for this option, which is named without dashes. Empty if it has none.
    #[must_use]
    pub fn values_of(&self, option: &str) -> Vec<String> {
        match self.options.get(option) {
            Some(Value::Array(names)) => names.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
            Some(Value::String(name)) => vec![name.clone()],
            _ => Vec::new(),
        }
    }
}

/// Returns `arguments` without `--out` and its value, `--json` and `--resume`, so that they can be run again. The `--out` of a
/// suite's run is inside the suite's directory, and `--resume` would continue the old suite.
#[must_use]
pub fn without_output(arguments: &[String]) -> Vec<String> {
    let (mut kept, mut arguments) = (Vec::new(), arguments.iter());
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--out" => _ = arguments.next(),
            "--json" | "--resume" => {}
            other if other.starts_with("--out=") => {}
            _ => kept.push(argument.clone()),
        }
    }
    kept
}

/// The command that repeats a recorded test, suite or audit in a new directory.
pub(crate) fn rerun_line(arguments: &[String]) -> String {
    command_line(&without_output(arguments))
}

/// The command line that runs `growler` with these arguments, or the user's program if `PROGRAM` is set. Each word is redacted
/// and quoted for a POSIX shell.
#[must_use]
pub fn command_line(arguments: &[String]) -> String {
    shell_line(PROGRAM.get().map_or("growler", String::as_str), arguments)
}

/// The command that starts this process, if it is a user's program that accepts growler's commands.
pub static PROGRAM: std::sync::OnceLock<String> = std::sync::OnceLock::new();

/// The command that checks the run in `folder` again: `growler check`, or the `check` of the user's program if the run has
/// that program's custom model. `None` if that program accepts no commands.
pub(crate) fn check_line(test: Option<&TestFile>, folder: &str) -> Option<String> {
    let of_program = test.filter(|test| test.program.is_some() && ModelKind::of(&test.model).is_custom());
    let program = of_program.map_or(Some("growler"), TestFile::program)?;
    Some(shell_line(program, &["check".to_owned(), folder.to_owned()]))
}

fn shell_line(program: &str, arguments: &[String]) -> String {
    let mut line = shell_quoted(program);
    for argument in arguments {
        line.push(' ');
        line.push_str(&shell_quoted(argument));
    }
    line
}

/// Redacts the registered secrets in a word, and then quotes it for a POSIX shell if necessary.
pub(crate) fn shell_quoted(word: &str) -> String {
    let word = &*masked(word);
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_=+./:,@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) { word.to_owned() } else { single_quoted(word) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_survives_a_shell() {
        let command = ["test", "--set", "note=it's $HOME", ""].map(String::from).to_vec();
        let test = TestFile { command, ..TestFile::default() };
        assert_eq!(test.command_line(), r"growler test --set 'note=it'\''s $HOME' ''");
    }

    #[test]
    fn a_repeated_command_does_not_write_where_the_first_did() {
        for (recorded, shown) in [
            ("test --seed=1 --out=old/runs --json", "growler test --seed=1"),
            ("suite s.toml --out old --resume --parallel 2", "growler suite s.toml --parallel 2"),
        ] {
            let command = recorded.split(' ').map(String::from).collect();
            assert_eq!(TestFile { command, ..TestFile::default() }.command_line(), shown);
        }
    }

    #[test]
    fn a_file_of_another_version_is_read() {
        let test: TestFile = serde_json::from_str(r#"{"seed": 7, "news": true}"#).unwrap();
        assert_eq!(test.seed, 7);
        assert_eq!(test.command_line(), "growler test --seed 7");
    }
}
