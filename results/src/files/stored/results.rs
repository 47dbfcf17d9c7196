//! `results.json`: the verdict as a file (`docs/reference/interface.md#verdicts`).
//!
//! The same input gives the same bytes: maps are ordered, and nothing here reads a clock.
//!
//! It follows from the history, the options and the run's other files, with two exceptions that depend on the machine: a
//! check may reach a limit on time or memory and become `unknown`, and a run samples as many mutations for its
//! sensitivity as time allows.
//!
//! A check's `anomalies` have at least one finding of every name. Depending on the check, they are limited to ten of each
//! name, or to about 1,000 that are divided among the keys, with at least one for each key. The list ends after about 4 MiB.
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
use growler_checker::verdict::{Report, Validity};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::check::CheckResult;
use crate::baseline::{Changes, Record};
use crate::verdict::figures::{Evaluation, Performance};
use crate::verdict::findings::ranked;
use crate::verdict::{
    Companion, Exposure, FailedRequests, FailureReason, Limitation, OpCounts, Reason, Results, Verdict,
};

/// `results.json`, and what `--json` prints.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
struct ResultsFile {
    /// The verdict, after `--allow`, `--expect` and `--baseline`.
    verdict: Verdict,
    /// How the run differs from its baseline. Absent without a baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    baseline: Option<Changes>,
    /// The command that reruns one failing or undecided case of `api`, preferably a new failure. Absent if there is no such case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rerun: Option<String>,
    /// Other verdicts that apply, but have lower precedence than `verdict`. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    also: Vec<Verdict>,
    /// The combined result of the checks, before `--allow` and `--expect`.
    valid: Validity,
    /// Why the verdict is not `pass`.
    #[serde(default)]
    reasons: Vec<String>,
    /// Notes that do not affect the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
    /// The entries of `reasons`, each with its verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    typed_reasons: Vec<Reason>,
    /// The entries of `notes`, each with its kind.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    typed_notes: Vec<Note>,
    /// Why the workload could not run although nothing is wrong with the server or the options. Otherwise absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    limitation: Option<Limitation>,
    /// The data model that was checked.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    model: String,
    /// The consistency model that the history was checked against: `--promise`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    promise: String,
    /// The value of `--initial`. Absent if it was not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    initial: Option<serde_json::Value>,
    /// The run's directory. Absent for a history without a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    run: Option<String>,
    /// The run's seed. Absent for a history without a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    seed: Option<u64>,
    /// The names of the anomalies that were found, but are allowed or expected, or pass the baseline.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    allowed: Vec<String>,
    /// The result of each check, by name.
    checks: BTreeMap<String, CheckResult>,
    /// The findings of all checks with their facts, the most severe first. A finding that several checks share appears once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    findings: Vec<Finding>,
    /// The number of operations by outcome.
    stats: OpCounts,
    /// Why operations failed, by function and reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failures: Vec<FailureReason>,
    /// The requests that failed while no fault was active. Absent unless at least 5 failed, and more than 5 %.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    failed_requests: Option<FailedRequests>,
    /// The contention between writes. Absent for a history without a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    exposure: Option<Exposure>,
    /// For each kind of mutation (a simulated defect in a copy of the history), the fraction from 0 to 1 that the best check
    /// detected. Absent if it was not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sensitivity: Option<BTreeMap<String, f64>>,
    /// The kinds of mutation that the run need not detect, because their anomaly is allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    sensitivity_allowed: Vec<String>,
    /// The 95 % confidence interval of each fraction in `sensitivity`. Both ends equal the fraction if every possible mutation
    /// was tried.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    sensitivity_intervals: BTreeMap<String, [f64; 2]>,
    /// The counts behind `sensitivity`, by check and kind of mutation, with the reasons why mutations were not detected.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    sensitivity_details: BTreeMap<String, Sensitivity>,
    /// Latency, throughput, availability and recovery time. Absent if no load ran, and for a bare history without `--slo`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    performance: Option<Performance>,
    /// The result for each `--slo`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    objectives: Vec<Evaluation>,
    /// The run's results in the form that a baseline records. Absent if there is nothing to record, and for a history without a
    /// run.
    #[serde(default, skip_serializing_if = "Record::is_empty")]
    observed: Record,
    /// The name of the first workload, if there are `other_workloads`. Otherwise absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    workload: Option<String>,
    /// The workloads that ran beside the first. Absent if there were none. The verdict, the reasons, the notes, `findings`, `valid`
    /// and `allowed` cover them too, and all other fields describe the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    other_workloads: Vec<OtherWorkload>,
}

/// A workload that ran beside the first.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
struct OtherWorkload {
    /// Its name. Its history and its report are in `workloads/NAME/`.
    workload: String,
    /// False if it tested too little, and leaves the verdict alone because `--workload` did not name it.
    counts: bool,
    /// Its own results, without `findings`, `performance` and `sensitivity_details`. Its directory has them whole.
    results: ResultsFile,
}

impl OtherWorkload {
    fn of(Companion { workload, counts, results }: Companion) -> Self {
        let (findings, sensitivity_details) = Default::default();
        let results = ResultsFile { findings, performance: None, sensitivity_details, ..results.into() };
        Self { workload, counts, results }
    }

    /// `listed` has the findings of all workloads, and loses this one's.
    fn into_companion(self, listed: &mut Vec<Finding>) -> Companion {
        let Self { workload, counts, results } = self;
        let own = listed.extract_if(.., |finding| finding.workload.as_ref() == Some(&workload));
        let mut findings = Vec::from_iter(own);
        findings.iter_mut().for_each(|finding| finding.workload = None);
        Companion { workload, counts, results: ResultsFile { findings, ..results }.into() }
    }
}

/// The findings of all workloads. Each names its workload if there are several.
fn listed_findings(results: &Results) -> Vec<Finding> {
    let listed = |(owner, finding): (Option<&Companion>, &Finding)| {
        let mut finding = finding.clone();
        finding.workload = owner.map(|companion| &companion.workload).or(results.workload.as_ref()).cloned();
        finding
    };
    results.all_findings().into_iter().map(listed).collect()
}

impl Serialize for Results {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        ResultsFile::from(self.clone()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Results {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        ResultsFile::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(feature = "schema")]
impl schemars::JsonSchema for Results {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Results".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        ResultsFile::json_schema(generator)
    }
}

impl From<Results> for ResultsFile {
    fn from(results: Results) -> Self {
        Self {
            reasons: results.reason_texts(),
            notes: results.note_texts(),
            findings: listed_findings(&results),
            verdict: results.verdict,
            baseline: results.baseline,
            rerun: results.rerun,
            also: results.also,
            valid: results.valid,
            typed_reasons: results.reasons,
            typed_notes: results.notes,
            limitation: results.limitation,
            model: results.model,
            promise: results.promise,
            initial: results.initial,
            run: results.run,
            seed: results.seed,
            allowed: results.allowed,
            checks: results.checks.into_iter().map(|(name, report)| (name, report.into())).collect_tree(),
            stats: results.stats,
            failures: results.failures,
            failed_requests: results.failed_requests,
            exposure: results.exposure,
            sensitivity: results.sensitivity,
            sensitivity_allowed: results.sensitivity_allowed,
            sensitivity_intervals: results.sensitivity_intervals,
            sensitivity_details: results.sensitivity_details,
            performance: results.performance,
            objectives: results.objectives,
            observed: results.observed,
            workload: results.workload,
            other_workloads: results.companions.into_iter().map(OtherWorkload::of).collect(),
        }
    }
}

impl From<ResultsFile> for Results {
    fn from(mut file: ResultsFile) -> Self {
        let others = file.other_workloads.into_iter();
        let companions = others.map(|other| other.into_companion(&mut file.findings)).collect();
        file.findings.iter_mut().for_each(|finding| finding.workload = None);

        let mut results = Self {
            verdict: file.verdict,
            baseline: file.baseline,
            rerun: file.rerun,
            also: file.also,
            valid: file.valid,
            reasons: Vec::new(),
            notes: notes(file.notes, file.typed_notes),
            limitation: file.limitation,
            model: file.model,
            promise: file.promise,
            initial: file.initial,
            run: file.run,
            seed: file.seed,
            allowed: file.allowed,
            checks: reports(file.checks, &file.findings),
            findings: file.findings,
            stats: file.stats,
            failures: file.failures,
            failed_requests: file.failed_requests,
            exposure: file.exposure,
            sensitivity: file.sensitivity,
            sensitivity_allowed: file.sensitivity_allowed,
            sensitivity_intervals: file.sensitivity_intervals,
            sensitivity_details: file.sensitivity_details,
            performance: file.performance,
            objectives: file.objectives,
            observed: file.observed,
            workload: file.workload,
            companions,
        };
        if !lists_findings_of_checks(&results) {
            results.findings = findings_without_severity(&results);
        }
        if file.typed_reasons.is_empty() {
            results.limitation = results.limitation.or_else(|| limitation_named_in(&file.reasons));
            results.reasons = untyped_reasons(&results, file.reasons);
        } else {
            results.reasons = reasons(results.verdict, file.reasons, file.typed_reasons);
        }
        results
    }
}

/// The report of each check. `checks` has only the proofs of its findings, so the rest comes from `listed`, the file's `findings`.
fn reports(checks: BTreeMap<String, CheckResult>, listed: &[Finding]) -> BTreeMap<String, Report> {
    let mut by_proof: BTreeMap<_, Vec<&Finding>> = BTreeMap::new();
    let mut baselines = BTreeMap::new();
    for finding in listed {
        by_proof.entry((finding.check.as_str(), &finding.anomaly.ops[..])).or_default().push(finding);
        baselines.entry(finding.name()).or_insert(finding.baseline);
    }

    let complete = |mut finding: Finding| {
        let mut alike =
            by_proof.get(&(finding.check.as_str(), &finding.anomaly.ops[..])).into_iter().flatten();
        if let Some(whole) = alike.find(|whole| whole.anomaly == finding.anomaly) {
            return Finding::clone(whole);
        }
        // It is listed under another check, with the same name.
        finding.baseline = baselines.get(finding.name()).copied().flatten();
        finding
    };
    let report = |(name, check): (String, CheckResult)| {
        let mut report = check.into_report(&name);
        report.findings = report.findings.into_iter().map(complete).collect();
        (name, report)
    };
    checks.into_iter().map(report).collect_tree()
}

/// Whether every entry of `findings` is in its check, and every name in `checks` is in `findings`. It is false if `findings` is
/// absent although there are some, or if the file was edited.
fn lists_findings_of_checks(results: &Results) -> bool {
    let mut by_proof: BTreeMap<_, Vec<&Finding>> = BTreeMap::new();
    for finding in results.findings_of_all_checks() {
        by_proof.entry((&finding.check, &finding.anomaly.ops)).or_default().push(finding);
    }
    let is_in_check = |finding: &Finding| {
        let alike = by_proof.get(&(&finding.check, &finding.anomaly.ops));
        alike.is_some_and(|alike| alike.iter().any(|other| other.anomaly == finding.anomaly))
    };
    let names: BTreeSet<&str> = results.findings.iter().map(Finding::name).collect_tree();
    results.findings.iter().all(is_in_check)
        && results.findings_of_all_checks().all(|finding| names.contains(finding.name()))
}

/// The findings of all checks, for a file without `findings`. Their order ignores severity, because the run's `exchanges.json`
/// numbers them that way.
fn findings_without_severity(results: &Results) -> Vec<Finding> {
    let is_allowed = |finding: &&Finding| results.allowed.contains(&finding.anomaly.kind);
    let all = results.findings_of_all_checks();
    ranked(all, |finding| &finding.anomaly, is_allowed, |_| Severity::Inconsistent)
        .into_iter()
        .cloned()
        .collect()
}

/// The reasons with these `texts`. One that `typed` lacks gets the verdict of the whole run.
fn reasons(verdict: Verdict, texts: Vec<String>, typed: Vec<Reason>) -> Vec<Reason> {
    let mut typed = typed.into_iter();
    let reason = |text: String| {
        typed.next().filter(|reason| reason.text == text).unwrap_or(Reason::new(verdict, text))
    };
    texts.into_iter().map(reason).collect()
}

/// The reasons of a file without `typed_reasons`. Those of a violation begin with one for each forbidden name.
fn untyped_reasons(results: &Results, texts: Vec<String>) -> Vec<Reason> {
    let verdict = results.verdict;
    let names = results.totals().into_iter().map(|(name, _)| name.to_owned());
    let mut forbidden = names.filter(|name| verdict == Verdict::Violation && !results.allowed.contains(name));
    texts.into_iter().map(|text| Reason { anomaly: forbidden.next(), ..Reason::new(verdict, text) }).collect()
}

/// The limitation of a file without `typed_reasons`, which names it only at the end of a reason.
fn limitation_named_in(reasons: &[String]) -> Option<Limitation> {
    const ENDINGS: [(&str, Limitation); 2] =
        [(" (not offered)", Limitation::NotOffered), (" (cannot be tested here)", Limitation::Untestable)];

    let named = |reason: &String| ENDINGS.into_iter().find(|(ending, _)| reason.ends_with(ending));
    reasons.iter().find_map(named).map(|(_, limitation)| limitation)
}

/// The notes with these `texts`. One that `typed` lacks, or whose kind is unknown to this growler, is a remark.
fn notes(texts: Vec<String>, typed: Vec<Note>) -> Vec<Note> {
    let mut typed = typed.into_iter();
    let note = |text: String| {
        typed.next().filter(|note| note.to_string() == text).unwrap_or_else(|| Note::remark(text))
    };
    texts.into_iter().map(note).collect()
}
