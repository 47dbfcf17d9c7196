//! The result of an audit: `audit.json`.
//!
//! An *audit* tests DynamoDB's documented guarantees, each with one workload, whose name identifies the guarantee.

use std::collections::BTreeMap;

use growler_checker::finding::BaselineStatus;
use serde::{Deserialize, Serialize};

use crate::baseline::{Changes, Record};
use crate::verdict::Verdict;

mod baseline;

pub use baseline::read_as_baseline;

/// What joins the workloads of one run in the name of its row in the audit's suite.
pub const JOINER: &str = "+";

/// The workloads of the row with this name. The first leads.
pub fn workloads_of(row: &str) -> impl Iterator<Item = &str> {
    row.split(JOINER)
}

/// `audit.json`, and what `growler audit --json` prints.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Audit {
    /// How each run differs from the baseline. Absent without a baseline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Changes>,
    /// The command that reruns one failing or undecided case of `api`, preferably a new failure. Absent if there is no such case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rerun: Option<String>,
    /// The overall verdict. A feature that is not offered counts only if it is required, or its guarantee was `kept` before.
    pub verdict: Verdict,
    /// What was tested: endpoints, a cluster, or the bundled store.
    pub target: String,
    /// When the audit began: UTC, RFC 3339.
    pub started: String,
    /// The arguments of `growler` that repeat the audit.
    pub command: Vec<String>,
    /// The guarantees, in the order of the report.
    pub promises: Vec<Asked>,
    /// All anomalies, grouped by cause: those with something new first, then the most severe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<CauseGroup>,
    /// The notes and warnings of each run, by workload.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notes: BTreeMap<String, Vec<String>>,
    /// The entries of `notes` that say what a run did not test, by workload.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub not_tested: BTreeMap<String, Vec<String>>,
    /// The entries of `notes` that name tables or items that a run could not remove, by workload.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_behind: BTreeMap<String, Vec<String>>,
    /// Why the verdict is not `pass`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
    /// The guarantees that were not tested, each as its workload's name. They are not in `promises`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
    /// The reason for each entry of `skipped` that is an optional guarantee, and that no option excluded.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, String>,
    /// The entries of `skipped` whose runs `--fail-fast` stopped or prevented.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_reached: Vec<String>,
    /// What the faults of each workload's run caused, such as failovers and restarts, as a sentence.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub provoked: BTreeMap<String, String>,
    /// The guarantees that were reported without counting for the verdict, each as its workload's name. Only a stored audit may
    /// have any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unlisted: Vec<String>,
    /// For each feature of the API, the number of checked requests of the workload `api` that used it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub features: BTreeMap<String, u64>,
    /// Counts of the cases of `api`. `sweep` is the number of fixed cases; `run`, `failed`, `undecided`, `skipped` and
    /// `unsupported` count among those; `random` is the number of random cases.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cases: BTreeMap<String, u64>,
    /// The operations and table features that the workload `api` found the server to lack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_features: Vec<String>,
    /// Sentences that state each run's part of the audit's time and caps, and the deadlines of its waits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub limits: Vec<String>,
    /// The results of each workload, so that this file can serve as a baseline. If absent, `promises` and `causes` stand in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<BTreeMap<String, Record>>,
}

impl Audit {
    /// An audit with only its verdict and its guarantees.
    #[must_use]
    pub fn new(
        verdict: Verdict,
        target: String,
        started: String,
        command: Vec<String>,
        promises: Vec<Asked>,
    ) -> Self {
        Self {
            changes: Vec::new(),
            rerun: None,
            verdict,
            target,
            started,
            command,
            promises,
            causes: Vec::new(),
            notes: BTreeMap::new(),
            not_tested: BTreeMap::new(),
            left_behind: BTreeMap::new(),
            reasons: Vec::new(),
            skipped: Vec::new(),
            left_out: BTreeMap::new(),
            not_reached: Vec::new(),
            provoked: BTreeMap::new(),
            unlisted: Vec::new(),
            features: BTreeMap::new(),
            cases: BTreeMap::new(),
            missing_features: Vec::new(),
            limits: Vec::new(),
            baseline: None,
        }
    }
}

/// A guarantee and its result.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Asked {
    /// The statement of the guarantee.
    pub promise: String,
    /// Where AWS documents the guarantee.
    pub source: String,
    /// The workload that tests the guarantee. Its name also identifies the guarantee.
    pub workload: String,
    /// The result for the guarantee.
    pub answer: Answer,
    /// The number of anomalies that violate the guarantee, by name, from any workload. Absent if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub anomalies: BTreeMap<String, u64>,
    /// True if the baseline covers every anomaly that violates the guarantee or leaves it undecided, and otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub known: bool,
    /// Why the result is not `kept`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
    /// The number of successful operations in the workload's run.
    pub operations: u64,
    /// The number of acknowledged writes that overlapped another write to their key.
    pub races: u64,
    /// The fraction, from 0 to 1, of mutations of the history that the checks detected, for the kind detected least. Absent if it
    /// was not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sensitivity: Option<f64>,
    /// The path of the run's HTML report, relative to the audit's directory. Absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// The result for a guarantee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// The workload passed, and no anomaly violates the guarantee.
    Kept,
    /// An anomaly violates the guarantee.
    Broken,
    /// The server states that it lacks the feature.
    NotOffered,
    /// Undecided: its run hit another defect, tested too little, or could not start or finish.
    NotShown,
}

/// The anomalies that one kind of defect accounts for.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CauseGroup {
    /// The name of the cause.
    pub cause: String,
    /// What is wrong, in a line.
    pub summary: String,
    /// The guarantees that this cause violates, each as its workload's name. May be empty.
    pub breaks: Vec<String>,
    /// The guarantees that this cause leaves undecided, each as its workload's name.
    pub undecided: Vec<String>,
    /// Whether the baseline covers all of its anomalies.
    pub known: bool,
    /// Its anomalies by name and workload, the clearest first.
    pub findings: Vec<FindingCount>,
}

/// The anomalies of one name that one workload found.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FindingCount {
    /// The anomaly's name.
    pub anomaly: String,
    /// How the anomalies compare with the baseline. Absent without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<BaselineStatus>,
    /// The workload that found them.
    pub workload: String,
    /// The number of these anomalies that the run's `results.json` lists.
    pub count: u64,
    /// Whether they may be mere side effects of the cause. The cause's `breaks` has the guarantees that it violates.
    pub side_effect: bool,
    /// The explanation of the first one.
    pub example: String,
    /// For the workload `api`, the API features that the request at fault used, its operation first. Anomalies with other
    /// features have a separate entry. Absent for other workloads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<String>,
}
