//! The types of `app.json`, the result file of `growler app` (`docs/reference/interface.md#applications`).
//!
//! `growler app` runs an application's command repeatedly and injects *deviations*: unusual behaviour that DynamoDB's
//! documentation allows, such as a stale read. A *clean run* has none. Requests that differ only in their values have
//! the same *shape*.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::failure::AppFailure;
use crate::verdict::Verdict;

/// The test of an application.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppFile {
    /// Null until the test ends.
    pub verdict: Option<Verdict>,
    /// Why it is no pass, apart from the findings.
    pub reasons: Vec<String>,
    /// What else to know.
    pub notes: Vec<String>,
    /// The directory of this file.
    pub directory: String,
    /// When the test began: UTC, RFC 3339.
    pub started: String,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
    /// The seed, which decides the order of the deviations.
    pub seed: u64,
    /// How often the command ran, the clean runs included.
    pub runs: u32,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// The shell command that ran before it.
    pub set_up: Option<String>,
    /// Whether a secret was removed from either.
    pub redacted: bool,
    /// The port that `--port` named.
    pub port: Option<u16>,
    /// The path that `--junit` named.
    pub junit: Option<String>,
    /// How long a run could go on after its last deviation, in milliseconds.
    pub timeout_ms: Option<u64>,
    /// The first clean run. Null if it did not end.
    pub baseline: Option<Baseline>,
    /// The failures, in the order in which they were found.
    pub findings: Vec<AppFinding>,
    /// The tests that fail by themselves, and so decided nothing.
    #[serde(default)]
    pub set_aside_tests: Vec<SetAsideTest>,
    /// What was tried, for each selected kind.
    pub coverage: Vec<Coverage>,
}

/// A test that failed without deviations, or whose failure did not repeat.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SetAsideTest {
    /// Its suites, class and name, as a baseline has them.
    pub name: String,
    /// Whether the baseline accepts it.
    pub allowed: bool,
    /// The runs with deviations.
    pub with: Tally,
    /// The runs without any.
    pub without: Tally,
    /// Its first failure.
    pub failure: AppFailure,
}

/// The first clean run, which has no deviations.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Baseline {
    /// How long the command took, in milliseconds.
    pub took_ms: u64,
    /// The number of its requests.
    pub requests: u64,
    /// The tables that were created, in order.
    pub tables: Vec<String>,
    /// The names that both clean runs used. Null if one failed.
    #[serde(default)]
    pub names: Option<FixedNames>,
    /// How it ended.
    pub result: CommandResult,
}

/// The names that are not random. A shape has `*` in place of any other.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FixedNames {
    /// Of tables. In a numbered one, `*` replaces the digits.
    pub tables: BTreeSet<String>,
    /// Of attributes and indexes.
    pub attributes: BTreeSet<String>,
    /// The beginnings that random tables keep.
    pub prefixes: BTreeSet<String>,
    /// The shapes whose items have random sets of attributes.
    pub varying: BTreeSet<String>,
}

/// How one run of the command ended.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CommandResult {
    /// Null if it was killed or did not end in time.
    pub exit_code: Option<i32>,
    /// The same in words, such as `exited with 1`.
    pub ending: String,
    /// The failed tests in its JUnit file.
    pub failed_tests: Vec<String>,
    /// Where and why it failed: the first failed tests, or what its output shows.
    #[serde(default)]
    pub failures: Vec<AppFailure>,
    /// If the set-up or the first clean run failed, the last of its requests that the store rejected, with the reasons.
    #[serde(default)]
    pub rejections: Vec<String>,
    /// The last lines of its output.
    pub output: Vec<String>,
}

/// How far a failure is explained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum FindingStatus {
    /// The command, or a test, failed in every run with the deviations, and in none without.
    Confirmed,
    /// It also passed with them, or failed without them.
    Flaky,
    /// The test ended first. The deviations are the remaining suspects.
    Unfinished,
    /// A test failed in every run with the deviation, but its data allowed that in too few runs to confirm it.
    Rare,
}

/// A number of runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Tally {
    /// All of them.
    pub runs: u32,
    /// Those that failed.
    pub failed: u32,
}

/// A failure of the command.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppFinding {
    /// How far it is explained.
    pub status: FindingStatus,
    /// Whether `--allow` or the baseline accepts it.
    pub allowed: bool,
    /// Whether `--baseline-update` accepted it.
    #[serde(default)]
    pub recorded: bool,
    /// If the baseline has this finding, the failed tests that it does not list.
    #[serde(default)]
    pub new_tests: Vec<String>,
    /// The number, from 1, of an earlier finding of this kind at the same line of the application. Reports show it there.
    #[serde(default)]
    pub merged_into: Option<usize>,
    /// Its cause: usually one deviation, and otherwise several that are all needed.
    pub deviations: Vec<DeviationRecord>,
    /// The runs with these deviations. Those for other tests may have been applied too.
    pub with: Tally,
    /// The runs without any, apart from the clean runs that passed.
    pub without: Tally,
    /// A run that failed, with only the tests that these deviations fail.
    pub result: CommandResult,
}

/// What was done to a request.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DeviationRecord {
    /// A name from `growler list deviations`.
    pub kind: String,
    /// Which of the kind's effects.
    pub effect: String,
    /// The request's operation, such as `PutItem`.
    pub operation: String,
    /// Its tables. `*` stands for a random name.
    pub tables: Vec<String>,
    /// Its index, expressions and attribute names.
    pub shape: String,
    /// Its number among the calls with this operation, tables and shape that pass the filter of `scope`, from 1.
    pub occurrence: u32,
    /// Which requests of the shape deviated. If it is absent, only this one did.
    #[serde(default)]
    pub scope: Option<RuleScope>,
    /// The effect as a sentence.
    pub explanation: String,
    /// Why DynamoDB may do that.
    pub rule: String,
    /// Where AWS says so.
    pub source: String,
    /// What applications usually do about it.
    pub remedy: String,
    /// The request, and the next ones on its tables. For `late-ttl`, a read of an expired item or a failed condition, if there was one.
    pub exchanges: Vec<ExchangeRecord>,
}

/// The requests of a shape to which a rule applies.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RuleScope {
    /// Selects calls by their values. Null for any call.
    pub filter: Option<CallFilter>,
    /// Which of the selected calls deviate, from 1. Empty for every request.
    pub numbers: Vec<u32>,
    /// How many requests deviated in the run that failed. For every request, at most 256 are counted.
    pub hits: usize,
}

/// How `growler replay` recognizes a call, in any order of the tests.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CallFilter {
    /// The attributes whose values are not random.
    pub fields: Vec<String>,
    /// Whether the digits in those values count.
    pub digits: bool,
    /// A digest of the values.
    pub digest: u16,
    /// How often the same write has come before on its item.
    pub repeats: u32,
}

/// A request, and what the application got. Long bodies are cut short.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExchangeRecord {
    /// Such as `PutItem`.
    pub operation: String,
    /// Whether it repeats or continues a request that deviated.
    pub retry: bool,
    /// The request's body.
    pub request: String,
    /// The HTTP status. Null if the connection was closed.
    pub status: Option<u16>,
    /// The name of the error, if the response is one.
    pub error: Option<String>,
    /// The response's body.
    pub response: String,
}

/// The deviations of one kind. The last four counts add up to `possible`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Coverage {
    /// The kind.
    pub kind: String,
    /// What a program must do for it to occur.
    pub needs: String,
    /// The first shapes of request on which it was possible, but never applied.
    pub untested: Vec<String>,
    /// The first shapes of request on which more data would have made it possible.
    #[serde(default)]
    pub too_little_data: Vec<String>,
    /// Those that the requests of the clean runs allow.
    pub possible: usize,
    /// Applied in a run that passed.
    pub passed: usize,
    /// Of a shape that has a finding of this kind, or a known one.
    pub set_aside: usize,
    /// Their request did not occur again, or no longer allowed them.
    pub unreached: usize,
    /// Left when the test ended.
    pub untried: usize,
}
