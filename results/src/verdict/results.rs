//! `results.json`: the verdict as a file (`docs/reference/interface.md#verdicts`).
//!
//! The same input gives the same bytes: maps are ordered, and nothing here reads a clock.
//!
//! It follows from the history, the options and the run's other files, with two exceptions that depend on the machine: a
//! check may reach a limit on time or memory and become `unknown`, and a run samples as many mutations for its
//! sensitivity as time allows.
//!
//! A check's `anomalies` have at least one finding of every name. Depending on the check, they are limited to ten of each
//! name, or to about 1,000 that are divided among the keys, with at least one for each key.
//!
//! In facts, an operation is its invocation index, or `"initial"` for the state that `--initial` gives. The family is
//! `unstated` for a check of your own, and `run` for crashes, recovery, placement and objectives.
//!
//! Integers beyond 64 bits are strings that end in `N`, such as `"18446744073709551617N"`. A string that already looks
//! like that gets a second `N`.
//!
//! `findings` has the most severe first. A check's `anomalies` may be incomplete, so take totals from its `stats`.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::{Finding, Note, Severity};
use growler_checker::sensitivity::Sensitivity;
use growler_checker::verdict::stats::{Stat, Stats};
use growler_checker::verdict::{Anomaly, CheckResult, Report, Validity};
use serde::{Deserialize, Serialize};

use super::{Exposure, FailedRequests, FailureReason, OpCounts, Reason, Standing, Verdict, findings};
use crate::baseline::{Changes, Record};
use crate::text::words::grouped;
use crate::verdict::figures::{Evaluation, Performance};

/// `results.json`, and what `--json` prints.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Results {
    /// The verdict, after `--allow`, `--expect` and `--baseline`.
    pub verdict: Verdict,
    /// How the run differs from its baseline. Absent without a baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<Changes>,
    /// The command that reruns one failing or undecided case of `api`, preferably a new failure. Absent if there is no such case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rerun: Option<String>,
    /// Other verdicts that apply, but have lower precedence than `verdict`. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<Verdict>,
    /// The combined result of the checks, before `--allow` and `--expect`.
    pub valid: Validity,
    /// Why the verdict is not `pass`.
    #[serde(default)]
    pub reasons: Vec<String>,
    /// Notes that do not affect the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The entries of `reasons`, each with its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub typed_reasons: Vec<Reason>,
    /// The entries of `notes`, each with its kind.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub typed_notes: Vec<Note>,
    /// Why the workload could not run although nothing is wrong with the server or the options. Otherwise absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limitation: Option<Limitation>,
    /// The data model that was checked.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub model: String,
    /// The consistency model that the history was checked against: `--promise`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub promise: String,
    /// The value of `--initial`. Absent if it was not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initial: Option<serde_json::Value>,
    /// The run's directory. Absent for a history without a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The run's seed. Absent for a history without a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The names of the anomalies that were found, but are allowed or expected, or pass the baseline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed: Vec<String>,
    /// The result of each check, by name.
    pub checks: BTreeMap<String, CheckResult>,
    /// The findings of all checks with their facts, the most severe first. A finding that several checks share appears once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// The number of operations by outcome.
    pub stats: OpCounts,
    /// Why operations failed, by function and reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<FailureReason>,
    /// The requests that failed while no fault was active. Absent unless at least 5 failed, and more than 5 %.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_requests: Option<FailedRequests>,
    /// The contention between writes. Absent for a history without a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exposure: Option<Exposure>,
    /// For each kind of mutation (a simulated defect in a copy of the history), the fraction from 0 to 1 that the best check
    /// detected. Absent if it was not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sensitivity: Option<BTreeMap<String, f64>>,
    /// The kinds of mutation that the run need not detect, because their anomaly is allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sensitivity_allowed: Vec<String>,
    /// The 95 % confidence interval of each fraction in `sensitivity`. Both ends equal the fraction if every possible mutation
    /// was tried.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sensitivity_intervals: BTreeMap<String, [f64; 2]>,
    /// The counts behind `sensitivity`, by check and kind of mutation, with the reasons why mutations were not detected.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sensitivity_details: BTreeMap<String, Sensitivity>,
    /// Latency, throughput, availability and recovery time. Absent if no load ran, and for a bare history without `--slo`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub performance: Option<Performance>,
    /// The result for each `--slo`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objectives: Vec<Evaluation>,
    /// The run's results in the form that a baseline records. Absent if there is nothing to record, and for a history without a
    /// run.
    #[serde(default, skip_serializing_if = "Record::is_empty")]
    pub observed: Record,
}

/// Why a workload could not run although nothing is wrong with the server or the options.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Limitation {
    /// The server states that it lacks the feature.
    NotOffered,
    /// The server may have the feature, but this run cannot test it.
    #[serde(other)]
    Untestable,
}

/// The total number of a check's findings with each name, including those that its stats count but its `anomalies` omit.
pub(crate) fn counts_by_name(check: &CheckResult) -> BTreeMap<&str, u64> {
    let listed = grouped(check.anomalies.iter().map(|anomaly| (anomaly.kind.as_str(), anomaly))).into_iter();
    listed
        .map(|(name, all)| (name, findings::total(name, all.len(), [&check.stats].into_iter())))
        .collect_tree()
}

/// The number of keys on which a check found anomalies: ` on 2 of 40 keys`. Empty if there are none, or if the check counted
/// fewer than two keys.
#[must_use]
pub fn on_keys(check: &CheckResult) -> String {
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

    /// A check's anomalies in display order: the forbidden before the allowed, one of each name before the second of any,
    /// and the most severe first. Of one name, the simplest comes first.
    #[must_use]
    pub fn worth_telling<'r>(&self, check: &'r CheckResult) -> Vec<&'r Anomaly> {
        findings::ranked(
            check.anomalies.iter(),
            |one| one,
            |one| self.allowed.contains(&one.kind) || self.passes_baseline(one),
            Severity::of,
        )
    }

    /// The entry of `findings` for an anomaly. `None` without a baseline, because callers need it only for its baseline status.
    fn stored(&self, anomaly: &Anomaly) -> Option<&Finding> {
        self.baseline.as_ref().and_then(|_| self.findings.iter().find(|finding| finding.anomaly == *anomaly))
    }

    pub(crate) fn passes_baseline(&self, anomaly: &Anomaly) -> bool {
        self.stored(anomaly).is_some_and(Finding::passes_baseline)
    }

    /// The label that reports show beside an anomaly's name: `allowed`, or how it compares with `--baseline`. `None` if it is not
    /// allowed and has no baseline status.
    #[must_use]
    pub fn label(&self, anomaly: &Anomaly) -> Option<&'static str> {
        self.standing(anomaly).label()
    }

    pub(crate) fn standing(&self, anomaly: &Anomaly) -> Standing {
        let baseline = self.stored(anomaly).and_then(|finding| finding.baseline);
        Standing::of(baseline, self.allowed.contains(&anomaly.kind))
    }

    /// The anomalies of all checks, each with its check's name, in the order of `findings`: the forbidden and most severe first.
    /// If `findings` does not match `checks`, they are taken from `checks`, and severity is ignored.
    #[must_use]
    pub fn all_worth_telling(&self) -> Vec<(&str, &Anomaly)> {
        if self.findings_match_checks() {
            return self.findings.iter().map(|finding| (finding.check.as_str(), &finding.anomaly)).collect();
        }
        // An earlier release wrote these results, or a caller changed them. Use that release's order, which ignores severity,
        // because its other files number the findings by it.
        let all = self
            .checks
            .iter()
            .flat_map(|(name, check)| check.anomalies.iter().map(move |one| (name.as_str(), one)));
        findings::ranked(
            all,
            |(_, one)| one,
            |(_, one)| self.allowed.contains(&one.kind),
            |_| Severity::Inconsistent,
        )
    }

    /// The anomalies, each with its check's name, in the order in which the report, `exchanges.json` and `growler repro` number
    /// them from 1. Of the anomalies of one type that name no operations, only the first is included.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (&str, &Anomaly)> {
        let mut seen = BTreeSet::new();
        let all = self.all_worth_telling().into_iter();
        all.filter(move |(_, anomaly)| !anomaly.ops.is_empty() || seen.insert(anomaly.kind.clone()))
    }

    /// Whether every entry of `findings` is in its check's `anomalies`, and every anomaly name in `checks` is in `findings`.
    fn findings_match_checks(&self) -> bool {
        let mut viewed: BTreeMap<_, Vec<&Anomaly>> = BTreeMap::new();
        for (name, check) in &self.checks {
            check.anomalies.iter().for_each(|one| viewed.entry((name, &one.ops)).or_default().push(one));
        }
        let is_viewed = |Finding { check, anomaly, .. }: &Finding| {
            viewed.get(&(check, &anomaly.ops)).is_some_and(|all| all.contains(&anomaly))
        };
        let names: BTreeSet<&str> = self.findings.iter().map(Finding::name).collect_tree();
        self.findings.iter().all(is_viewed)
            && viewed.values().flatten().all(|one| names.contains(one.kind.as_str()))
    }

    /// The findings of one check, including those that [`Results::findings`] lists under another. Those of earlier releases
    /// have no facts.
    #[must_use]
    pub fn findings_of(&self, check: &str) -> Vec<Finding> {
        let mut found =
            self.checks.get(check).map_or_else(Vec::new, |result| Report::from(result.clone()).findings);
        for finding in &mut found {
            check.clone_into(&mut finding.check);
            // `checks` has only the first general name.
            if let Some(whole) =
                self.findings.iter().find(|whole| whole.check == check && whole.anomaly == finding.anomaly)
            {
                finding.clone_from(whole);
            } else if self.baseline.is_some() {
                let namesake = self.findings.iter().find(|other| other.name() == finding.name());
                finding.baseline = namesake.and_then(|other| other.baseline);
            }
        }
        found
    }

    /// Each anomaly name in display order, with its total number of findings, including those that are counted but not listed.
    #[must_use]
    pub fn totals(&self) -> Vec<(&str, u64)> {
        let listed = grouped(self.all_worth_telling().into_iter().map(|(_, one)| (one.kind.as_str(), one)));
        let stats = || self.checks.values().map(|check| &check.stats);
        listed
            .into_iter()
            .map(|(name, listed)| (name, findings::total(name, listed.len(), stats())))
            .collect()
    }

    /// The texts of the verdict's reasons, without those that report a finding.
    #[must_use]
    pub fn other_reasons(&self) -> Vec<&str> {
        if !self.typed_reasons.is_empty() {
            let others = self.typed_reasons.iter().filter(|reason| reason.anomaly.is_none());
            return others.map(|reason| reason.text.as_str()).collect();
        }
        // Earlier releases put one reason for each forbidden name first.
        let forbidden =
            self.totals().iter().filter(|(name, _)| !self.allowed.iter().any(|one| one == name)).count();
        let skipped = if self.verdict == Verdict::Violation { forbidden } else { 0 };
        self.reasons.iter().skip(skipped).map(String::as_str).collect()
    }
}
