//! The types of `app.json`, the result file of `growler app` (`docs/reference/interface.md#applications`).
//!
//! `growler app` runs an application's command repeatedly and injects *deviations*: unusual behaviour that DynamoDB's
//! documentation allows, such as a stale read. A *clean run* has none. Requests that differ only in their values have
//! the same *shape*.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::failure::AppFailure;
use crate::verdict::Verdict;

/// `app.json`: the result of `growler app`. A deviation is unusual behaviour that DynamoDB's documentation allows, such as a
/// stale read. A clean run has none. Requests that differ only in their values have the same shape.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppFile {
    /// The verdict. Null until the test ends.
    pub verdict: Option<Verdict>,
    /// Why the verdict is not `pass`, apart from the findings.
    pub reasons: Vec<String>,
    /// Notes that do not affect the verdict.
    pub notes: Vec<String>,
    /// The directory of this file.
    pub directory: String,
    /// When the test began: UTC, RFC 3339.
    pub started: String,
    /// How long the test took, in milliseconds.
    pub took_ms: u64,
    /// The seed, which decides the order of the deviations.
    pub seed: u64,
    /// How often the command ran, the clean runs included.
    pub runs: u32,
    /// The program and its arguments.
    pub command: Vec<String>,
    /// The set-up shell command that ran before `command`. Null if there is none.
    pub set_up: Option<String>,
    /// Whether a secret was redacted from `command` or `set_up`.
    pub redacted: bool,
    /// The value of `--port`. Null if it was not given.
    pub port: Option<u16>,
    /// The value of `--junit`. Null if it was not given.
    pub junit: Option<String>,
    /// A run's time limit after its last deviation, in milliseconds. Null if the test ended before the limit was set.
    pub timeout_ms: Option<u64>,
    /// The first clean run. Null if it did not end.
    pub baseline: Option<Baseline>,
    /// The failures, in the order in which they were found.
    pub findings: Vec<AppFinding>,
    /// The tests that were excluded from the verdict, because they fail without deviations or fail irreproducibly.
    #[serde(default)]
    pub set_aside_tests: Vec<SetAsideTest>,
    /// How many deviations were possible and tried, for each selected kind.
    pub coverage: Vec<Coverage>,
}

/// A test that failed without deviations, or whose failure did not repeat.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SetAsideTest {
    /// The test's full name, with its suites and class, as in a baseline file.
    pub name: String,
    /// Whether the baseline file accepts the exclusion of this test.
    pub allowed: bool,
    /// The number of runs with deviations, and how many of them the test failed.
    pub with: Tally,
    /// The number of runs without deviations, and how many of them the test failed.
    pub without: Tally,
    /// The test's first failure.
    pub failure: AppFailure,
}

/// The first clean run, which has no deviations.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Baseline {
    /// How long the command took, in milliseconds.
    pub took_ms: u64,
    /// The number of requests that the command sent.
    pub requests: u64,
    /// The tables that were created, in order.
    pub tables: Vec<String>,
    /// The table and attribute names that both clean runs used. Null if one of those runs failed.
    #[serde(default)]
    pub names: Option<FixedNames>,
    /// How the command ended.
    pub result: CommandResult,
}

/// The names that are the same in every run. In a request's shape, any other name counts as random and becomes `*`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FixedNames {
    /// The fixed table names. In a numbered name, `*` replaces the digits.
    pub tables: BTreeSet<String>,
    /// The fixed attribute and index names.
    pub attributes: BTreeSet<String>,
    /// The fixed prefixes of table names that are otherwise random.
    pub prefixes: BTreeSet<String>,
    /// The request shapes whose items have random sets of attributes.
    pub varying: BTreeSet<String>,
}

/// How one run of the command ended.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CommandResult {
    /// The command's exit code. Null if it was killed or did not end in time.
    pub exit_code: Option<i32>,
    /// A description of how the command ended, such as `exited with 1`.
    pub ending: String,
    /// The names of the failed tests in the command's JUnit file.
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

/// How firmly a failure is attributed to its deviations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum FindingStatus {
    /// The command, or a test, failed in every run with the deviations, and in none without.
    Confirmed,
    /// The command or test also passed with the deviations, or failed without them.
    Flaky,
    /// `growler app` ended before it isolated the cause, or before the test had passed often enough without it. The listed deviations are the remaining suspects.
    Unfinished,
    /// A test failed in every run with the deviation, but its data made the deviation possible in too few runs to confirm it.
    Rare,
}

/// A number of runs of the command, and how many of them failed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Tally {
    /// The number of runs.
    pub runs: u32,
    /// The number of those runs that failed.
    pub failed: u32,
}

/// A failure of the command, and the deviations that cause it.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppFinding {
    /// How firmly the failure is attributed to `deviations`.
    pub status: FindingStatus,
    /// Whether `--allow` or the baseline file accepts the finding.
    pub allowed: bool,
    /// Whether `--baseline-update` accepted the finding.
    #[serde(default)]
    pub recorded: bool,
    /// If the baseline has this finding, the failed tests that it does not list.
    #[serde(default)]
    pub new_tests: Vec<String>,
    /// The number, from 1, of an earlier finding of this kind at the same line of the application. Reports show this finding
    /// under that one. Null if there is none.
    #[serde(default)]
    pub merged_into: Option<usize>,
    /// The cause: usually one deviation, and otherwise several that are all needed.
    pub deviations: Vec<DeviationRecord>,
    /// The number of runs with these deviations, and how many failed. Deviations for other tests may have been applied too.
    pub with: Tally,
    /// The number of runs without deviations, and how many failed. Clean runs that passed are not counted.
    pub without: Tally,
    /// The result of one failed run. It lists only the tests that fail because of these deviations.
    pub result: CommandResult,
}

/// A deviation that was applied to a request.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DeviationRecord {
    /// The kind of deviation, as in `growler list deviations`.
    pub kind: String,
    /// The name of the effect that was applied. A kind of deviation may have several.
    pub effect: String,
    /// The request's operation, such as `PutItem`.
    pub operation: String,
    /// The request's tables. `*` replaces a random name.
    pub tables: Vec<String>,
    /// The request's shape: its index, expressions and attribute names.
    pub shape: String,
    /// The request's position, from 1, among the calls that have this operation, tables and shape, and that match `scope.filter`.
    pub occurrence: u32,
    /// Which requests of this shape the deviation was applied to. Null means only this request.
    #[serde(default)]
    pub scope: Option<RuleScope>,
    /// A description of the effect.
    pub explanation: String,
    /// The documented rule that allows DynamoDB to behave this way.
    pub rule: String,
    /// Where AWS documents that rule.
    pub source: String,
    /// How applications usually handle the deviation.
    pub remedy: String,
    /// The affected request, and the next requests to its tables. For `late-ttl`, a read of an expired item or a failed
    /// condition, if there was one.
    pub exchanges: Vec<ExchangeRecord>,
}

/// The requests of one shape that a deviation is applied to.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RuleScope {
    /// Selects calls by their values. Null selects all calls.
    pub filter: Option<CallFilter>,
    /// The positions, from 1, of the selected calls that deviate. Empty if every request does.
    pub numbers: Vec<u32>,
    /// How many requests deviated in the failed run. If `numbers` is empty, at most 256 are counted.
    pub hits: usize,
}

/// Identifies a call by its values, so that `growler replay` finds it even if the tests run in another order.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CallFilter {
    /// The names of the attributes whose values are not random, and so identify the call.
    pub fields: Vec<String>,
    /// Whether digits in those values are included in `digest`.
    pub digits: bool,
    /// A digest of the values.
    pub digest: u16,
    /// The number of earlier identical writes to the same item.
    pub repeats: u32,
}

/// A request, and the response that the application received. Long bodies are truncated.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExchangeRecord {
    /// The request's operation, such as `PutItem`.
    pub operation: String,
    /// Whether the request retries or continues one that deviated.
    pub retry: bool,
    /// The request's body.
    pub request: String,
    /// The HTTP status. Null if the connection was closed.
    pub status: Option<u16>,
    /// The name of the error. Null if the response is not an error.
    pub error: Option<String>,
    /// The response's body.
    pub response: String,
}

/// How many deviations of one kind were tried. `passed`, `set_aside`, `unreached` and `untried` add up to `possible`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Coverage {
    /// The kind of deviation, as in `growler list deviations`.
    pub kind: String,
    /// What an application must do for this deviation to be possible.
    pub needs: String,
    /// Up to 50 request shapes on which the deviation was possible, but never applied.
    pub untested: Vec<String>,
    /// Up to 50 request shapes on which more data would have made the deviation possible.
    #[serde(default)]
    pub too_little_data: Vec<String>,
    /// The number of deviations that were possible on the requests of the clean runs.
    pub possible: usize,
    /// The number that were applied in a run that passed.
    pub passed: usize,
    /// The number that were excluded because their request shape has a finding of this kind, new or known.
    pub set_aside: usize,
    /// The number that could not be applied, because their request did not recur or no longer allowed them.
    pub unreached: usize,
    /// The number that had not been tried when the test ended.
    pub untried: usize,
}
