//! The result of an audit: `audit.json`, and the same as an HTML report and as text.
//!
//! A guarantee is identified by the name of its workload.

use std::collections::BTreeMap;

use growler_checker::finding::BaselineStatus;
use serde::{Deserialize, Serialize};

use crate::baseline::{Changes, Record};
use crate::verdict::Verdict;

mod report;
mod summary;
mod wording;

/// `audit.json`, and what `growler audit --json` prints.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Audit {
    /// How each run differs from the baseline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Changes>,
    /// The command that reruns one failing or undecided case of `api`: a new one, if there is any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rerun: Option<String>,
    /// The verdict and the guarantees.
    #[serde(flatten)]
    pub table: AuditFile,
    /// All anomalies, grouped by cause: those with something new first, then the most severe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<CauseGroup>,
    /// The notes and warnings of each workload's run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub notes: BTreeMap<String, Vec<String>>,
    /// Those of the notes that say what a run left out.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub not_tested: BTreeMap<String, Vec<String>>,
    /// Those of the notes that say what a run could not remove.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_behind: BTreeMap<String, Vec<String>>,
    /// Why the verdict is not `pass`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
    /// The guarantees that were left out, by workload. They are not among `promises`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
    /// Those of `skipped` that are optional and that no option excluded, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, String>,
    /// Those of `skipped` whose runs `--fail-fast` ended, or kept from starting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_reached: Vec<String>,
    /// What the faults of each workload's run caused, such as failovers and restarts, as a sentence.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub provoked: BTreeMap<String, String>,
    /// The guarantees that `--expect-file` lacks, by workload. They are reported, and do not fail the audit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unlisted: Vec<String>,
    /// The number of checked requests of the workload `api` that used each feature of the API.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub features: BTreeMap<String, u64>,
    /// The numbers of its cases: `sweep` in all, `run`, `failed`, `undecided`, `skipped` and `unsupported` of those, and `random`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub cases: BTreeMap<String, u64>,
    /// The operations and the features of tables that the server does not offer to `api`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_features: Vec<String>,
    /// Each run's share of the time and the caps, and the deadlines of its waits, as sentences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub limits: Vec<String>,
    /// The results of each workload, as the baseline for `--expect-file`. Earlier releases wrote none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<BTreeMap<String, Record>>,
}

impl From<AuditFile> for Audit {
    fn from(table: AuditFile) -> Self {
        Self {
            changes: Vec::new(),
            rerun: None,
            table,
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

/// The part of `audit.json` that holds the verdict and the guarantees.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AuditFile {
    /// The overall verdict. Features that are not offered count only if they are required or were kept before.
    pub verdict: Verdict,
    /// What was tested: endpoints, a cluster, or the bundled store.
    pub target: String,
    /// When it began: UTC, RFC 3339.
    pub started: String,
    /// Arguments of `growler` that repeat it.
    pub command: Vec<String>,
    /// The guarantees, in the order of the report.
    pub promises: Vec<Asked>,
}

impl AuditFile {
    /// Whether the guarantee of `workload` is broken and its row lists all of `anomalies`. False if `anomalies` is
    /// empty.
    #[must_use]
    pub fn knows(&self, workload: &str, anomalies: &BTreeMap<String, u64>) -> bool {
        let row = self.promises.iter().find(|row| row.workload == workload && row.answer == Answer::Broken);
        !anomalies.is_empty()
            && row.is_some_and(|row| anomalies.keys().all(|name| row.anomalies.contains_key(name)))
    }
}

/// A guarantee and its result.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Asked {
    /// What is guaranteed.
    pub promise: String,
    /// Where AWS documents it.
    pub source: String,
    /// The workload that tests it.
    pub workload: String,
    /// The result.
    pub answer: Answer,
    /// The anomalies that contradict it, from any workload, with their counts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub anomalies: BTreeMap<String, u64>,
    /// Whether the baseline or `--expect-file` covers everything that breaks it or leaves it undecided.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub known: bool,
    /// Why it is not kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
    /// Successful operations of its workload's run.
    pub operations: u64,
    /// Acknowledged writes that overlapped another write to their key.
    pub races: u64,
    /// The fraction of mutations of the history that the checks detected, for the kind detected least.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sensitivity: Option<f64>,
    /// The report of its workload's run, relative to the audit's directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// The result for a guarantee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// Its workload passed, and no anomaly contradicts it.
    Kept,
    /// An anomaly contradicts it.
    Broken,
    /// The server states that it lacks the feature.
    NotOffered,
    /// Undecided: its run hit another defect, tested too little, or could not start or finish.
    NotShown,
}

/// The anomalies that one kind of defect accounts for.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct CauseGroup {
    /// The name of the cause.
    pub cause: String,
    /// What is wrong, in a line.
    pub summary: String,
    /// The guarantees that it breaks, by workload. May be empty.
    pub breaks: Vec<String>,
    /// The guarantees that it leaves undecided, by workload.
    pub undecided: Vec<String>,
    /// Whether the baseline or `--expect-file` covers it.
    pub known: bool,
    /// Its anomalies by name and workload, the clearest first.
    pub findings: Vec<FindingCount>,
}

/// The anomalies of one name that one workload found.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FindingCount {
    /// Their name.
    pub anomaly: String,
    /// How they compare with the baseline or `--expect-file`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<BaselineStatus>,
    /// The workload.
    pub workload: String,
    /// How many the run's `results.json` lists.
    pub count: u64,
    /// Whether they may be mere side effects of the cause, and so break no guarantee.
    pub side_effect: bool,
    /// The explanation of the first one.
    pub example: String,
    /// For the workload `api`, the features of the request at fault, its operation first. Other features have another entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<String>,
}

/// A guarantee and its result. A plain name for [`Asked`].
pub type Guarantee = Asked;

/// The result for a guarantee. A plain name for [`Answer`].
pub type GuaranteeResult = Answer;
