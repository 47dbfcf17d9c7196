//! The results of a run or a history (`docs/reference/interface.md#verdicts`). `files/stored/results.rs` has their JSON form.
//!
//! A check may list only some of its findings, so take their numbers from [`Results::totals`].

mod companions;

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::{Finding, Note};
use growler_checker::sensitivity::Sensitivity;
use growler_checker::verdict::stats::total_of_anomaly;
use growler_checker::verdict::stats::{Stat, Stats};
use growler_checker::verdict::{Report, Validity};
use serde::{Deserialize, Serialize};

pub(crate) use self::companions::interleaved;
pub use self::companions::{Choice, Companion, Omission};
use super::{Exposure, FailedRequests, FailureReason, OpCounts, Reason, Standing, Verdict};
use crate::baseline::{Changes, Record};
use crate::text::words::grouped;
use crate::verdict::figures::{Evaluation, Performance};

/// The verdict of a run or a history, with its findings and figures. It serializes as `results.json`, which `--json` prints.
#[derive(Debug, Clone, PartialEq)]
pub struct Results {
    /// The verdict, after `--allow`, `--expect` and `--baseline`.
    pub verdict: Verdict,
    /// How the run differs from its baseline. `None` without a baseline.
    pub baseline: Option<Changes>,
    /// The command that reruns one failing or undecided case of `api`, preferably a new failure. `None` if there is no such case.
    pub rerun: Option<String>,
    /// Other verdicts that apply, but have lower precedence than `verdict`.
    pub also: Vec<Verdict>,
    /// The combined result of the checks, before `--allow` and `--expect`.
    pub valid: Validity,
    /// Why the verdict is not `pass`.
    pub reasons: Vec<Reason>,
    /// Notes that do not affect the verdict.
    pub notes: Vec<Note>,
    /// Why the workload could not run although nothing is wrong with the server or the options.
    pub limitation: Option<Limitation>,
    /// The data model that was checked.
    pub model: String,
    /// The consistency model that the history was checked against: `--promise`.
    pub promise: String,
    /// The value of `--initial`. `None` if it was not given.
    pub initial: Option<serde_json::Value>,
    /// The run's directory. `None` for a history without a run.
    pub run: Option<String>,
    /// The run's seed. `None` for a history without a run.
    pub seed: Option<u64>,
    /// The names of the anomalies that were found, but are allowed or expected, or pass the baseline.
    pub allowed: Vec<String>,
    /// The result of each check, by name.
    pub checks: BTreeMap<String, Report>,
    /// The findings of all checks with their facts, the most severe first. A finding that several checks share appears once.
    pub findings: Vec<Finding>,
    /// The number of operations by outcome.
    pub stats: OpCounts,
    /// Why operations failed, by function and reason.
    pub failures: Vec<FailureReason>,
    /// The requests that failed while no fault was active. `None` unless at least 5 failed, and more than 5 %.
    pub failed_requests: Option<FailedRequests>,
    /// The contention between writes. `None` for a history without a run.
    pub exposure: Option<Exposure>,
    /// For each kind of mutation (a simulated defect in a copy of the history), the fraction from 0 to 1 that the best check
    /// detected. `None` if it was not measured.
    pub sensitivity: Option<BTreeMap<String, f64>>,
    /// The kinds of mutation that the run need not detect, because their anomaly is allowed.
    pub sensitivity_allowed: Vec<String>,
    /// The 95 % confidence interval of each fraction in `sensitivity`. Both ends equal the fraction if every possible mutation
    /// was tried.
    pub sensitivity_intervals: BTreeMap<String, [f64; 2]>,
    /// The counts behind `sensitivity`, by check and kind of mutation, with the reasons why mutations were not detected.
    pub sensitivity_details: BTreeMap<String, Sensitivity>,
    /// Latency, throughput, availability and recovery time. `None` if no load ran, and for a bare history without `--slo`.
    pub performance: Option<Performance>,
    /// The result for each `--slo`.
    pub objectives: Vec<Evaluation>,
    /// The run's results in the form that a baseline records. Empty if there is nothing to record, and for a history without a
    /// run.
    pub observed: Record,
    /// The name of the workload, if others ran beside it.
    pub workload: Option<String>,
    /// The workloads that ran beside it. The verdict, its reasons, the notes, `valid` and `allowed` cover them too, and all other
    /// fields do not.
    pub companions: Vec<Companion>,
}

/// Why a workload could not run although nothing is wrong with the server or the options.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Limitation {
    /// The server states that it lacks the feature.
    NotOffered,
    /// The server may have the feature, but this run cannot test it.
    #[serde(other)]
    Untestable,
}

/// The total number of a check's findings with each name, including those that its stats count but its `findings` omit.
pub(crate) fn counts_by_name(check: &Report) -> BTreeMap<&str, u64> {
    let listed = grouped(check.findings.iter().map(|finding| (finding.name(), ()))).into_iter();
    listed
        .map(|(name, all)| (name, total_of_anomaly(name, all.len(), [&check.stats].into_iter())))
        .collect_tree()
}

/// The number of keys on which a check found anomalies: ` on 2 of 40 keys`. Empty if there are none, or if the check counted
/// fewer than two keys.
#[must_use]
pub(crate) fn on_keys(check: &Report) -> String {
    let count = |stat| check.stats.number(stat).unwrap_or(0);
    match (count(Stat::KEYS_INVALID), count(Stat::KEYS)) {
        (0, _) | (_, 0 | 1) => String::new(),
        (invalid, keys) => format!(" on {invalid} of {keys} keys"),
    }
}

impl Results {
    /// Whether `verdict` is the final verdict, or one of those in `also` that it outranks.
    #[must_use]
    pub fn applies(&self, verdict: Verdict) -> bool {
        self.verdict == verdict || self.also.contains(&verdict)
    }

    /// The suffix for a kind of mutation in reports: ` (allowed)` if the run need not detect it, or else an empty string.
    #[must_use]
    pub fn allowance(&self, kind: &str) -> &'static str {
        if self.sensitivity_allowed.iter().any(|allowed| allowed == kind) { " (allowed)" } else { "" }
    }

    /// Whether a finding fails the run, or else why not.
    pub(crate) fn standing(&self, finding: &Finding) -> Standing {
        Standing::of(finding.baseline, self.allowed.contains(&finding.anomaly.kind))
    }

    /// The findings in the order in which the report, `exchanges.json` and `growler repro` number them from 1. Of the findings
    /// of one name that cite no operations, only the first is included.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = &Finding> {
        let mut seen = BTreeSet::new();
        self.findings
            .iter()
            .filter(move |finding| !finding.anomaly.ops.is_empty() || seen.insert(finding.name()))
    }

    /// The findings of each check in turn. Unlike `findings`, it repeats one that several checks share.
    pub fn findings_of_all_checks(&self) -> impl Iterator<Item = &Finding> {
        self.checks.values().flat_map(|check| &check.findings)
    }

    /// Each anomaly name in display order, with its total number of findings, including those that are counted but not listed.
    #[must_use]
    pub fn totals(&self) -> Vec<(&str, u64)> {
        let listed = grouped(self.findings.iter().map(|finding| (finding.name(), ())));
        let stats = || self.checks.values().map(|check| &check.stats);
        listed
            .into_iter()
            .map(|(name, listed)| (name, total_of_anomaly(name, listed.len(), stats())))
            .collect()
    }

    /// The text of each reason.
    #[must_use]
    pub fn reason_texts(&self) -> Vec<String> {
        self.reasons.iter().map(|reason| reason.text.clone()).collect()
    }

    /// Each note as it is shown, after the prefix of its kind.
    #[must_use]
    pub fn note_texts(&self) -> Vec<String> {
        self.notes.iter().map(Note::to_string).collect()
    }
}
