//! `results.json`: the verdict as a file (`docs/contract.md#verdicts`).
//!
//! The same judgement gives the same bytes: maps are ordered, and nothing in here measures time.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::finding::Finding;
use growler_checker::history::{Event, EventType, Key, Process};
use growler_checker::sensitivity::{Sensitivity, shows_as};
use growler_checker::verdict::{Anomaly, CheckResult, Validity};
use serde::{Deserialize, Serialize};

use super::judge::complexity;
use super::{
    Coverage, Exposure, FailureReason, Judgement, RunEnd, Verdict, by_kind, judge, known, outranked,
};
use crate::figures::{Evaluation, Performance};

/// `results.json`, and what `--json` prints.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Results {
    /// The verdict after expectations.
    pub verdict: Verdict,
    /// Verdicts that apply as well, and that `verdict` outranks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<Verdict>,
    /// The checkers' own answer, before expectations.
    pub valid: Validity,
    /// Sentences that say why, for every verdict but `pass`.
    #[serde(default)]
    pub reasons: Vec<String>,
    /// What a person should know that is no failure, as sentences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The run's folder, for runs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The seed, for runs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// Names of the anomalies that were found and are no failure, because they are allowed or expected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed: Vec<String>,
    /// Each check's answer by name.
    pub checks: BTreeMap<String, CheckResult>,
    /// The findings of all checks with their facts, the most severe first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// Counts of operations.
    pub stats: OpCounts,
    /// Why operations failed, by function and reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<FailureReason>,
    /// What raced, for runs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exposure: Option<Exposure>,
    /// Per kind of injected single fault, the share that the checks refuted in copies of this history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sensitivity: Option<BTreeMap<String, f64>>,
    /// Kinds of fault of which the run is not asked, because what they show as is allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sensitivity_allowed: Vec<String>,
    /// Where each of these shares lies, with a confidence of 95 %; both ends are the share where every place for
    /// such a fault was tried.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sensitivity_intervals: BTreeMap<String, [f64; 2]>,
    /// The counts behind it, by check and kind, with the reasons why the rest was not refuted.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sensitivity_details: BTreeMap<String, Sensitivity>,
    /// Latency, throughput, availability and recovery time. Absent if no load ran, and for a bare history without `--slo`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub performance: Option<Performance>,
    /// How the run did against each `--slo`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objectives: Vec<Evaluation>,
}

/// Operations by outcome. One that is still open counts as `info`, so the three add up to `ops`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OpCounts {
    /// Invocations of clients.
    pub ops: u64,
    /// Completed, and they happened.
    pub ok: u64,
    /// Completed, and they certainly did not happen.
    pub fail: u64,
    /// They may or may not have happened.
    pub info: u64,
}

impl OpCounts {
    /// Counts a history.
    #[must_use]
    pub fn of(events: &[Event]) -> Self {
        let mut counts = Self::default();
        for event in events.iter().filter(|e| e.process != Process::Nemesis) {
            match event.kind {
                EventType::Invoke => counts.ops += 1,
                EventType::Ok => counts.ok += 1,
                EventType::Fail => counts.fail += 1,
                EventType::Info => {}
            }
        }
        counts.info = counts.ops.saturating_sub(counts.ok + counts.fail);
        counts
    }
}

/// About so many anomalies of a check are listed. More would not be read, and a server that is wrong in all its images
/// has thousands.
const LISTED: usize = 1_000;

/// The check with no more anomalies than are worth a list. Each finding of a key rests on what those before it set aside,
/// so of each key the first ones are listed; all of them, where a name shows first among the others. All are counted in
/// the `stats`, under their names.
fn listed(mut check: CheckResult) -> CheckResult {
    if check.anomalies.len() <= LISTED {
        return check;
    }
    let mut by_name: BTreeMap<String, u64> = BTreeMap::new();
    let mut by_key: BTreeMap<Option<Key>, usize> = BTreeMap::new();
    let keys: BTreeSet<&Option<Key>> = check.anomalies.iter().map(|anomaly| &anomaly.key).collect();
    let share = (LISTED / keys.len()).max(1);
    let mut whole: BTreeSet<Option<Key>> = BTreeSet::new();
    let mut nth = Vec::with_capacity(check.anomalies.len());
    for anomaly in &check.anomalies {
        let (of_name, of_key) = (
            by_name.entry(anomaly.kind.clone()).or_default(),
            by_key.entry(anomaly.key.clone()).or_default(),
        );
        (*of_name, *of_key) = (*of_name + 1, *of_key + 1);
        nth.push(*of_key);
        if *of_name == 1 && *of_key > share {
            whole.insert(anomaly.key.clone());
        }
    }
    let mut nth = nth.into_iter();
    check
        .anomalies
        .retain(|anomaly| nth.next().is_some_and(|nth| nth <= share) || whole.contains(&anomaly.key));
    for (name, count) in by_name {
        check.stats.entry(name).or_insert_with(|| count.into());
    }
    check
}

/// On how many keys a check found something, as the end of a sentence: ` on 2 of 40 keys`. Nothing where it does not count
/// them, or there is but one.
#[must_use]
pub fn on_keys(check: &CheckResult) -> String {
    let count = |name| check.stats.get(name).and_then(serde_json::Value::as_u64).unwrap_or(0);
    match (count("keys_invalid"), count("keys")) {
        (0, _) | (_, 0 | 1) => String::new(),
        (invalid, keys) => format!(" on {invalid} of {keys} keys"),
    }
}

impl Results {
    /// Judges, and keeps what was judged. `admits(parent, child)` is the catalogue of anomalies.
    #[must_use]
    pub fn new(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Self {
        let (verdict, reasons) = judge(input, admits);
        let checks = input.all_checks();
        let permitted = known::permitted(&checks, &input.expectations, admits);
        let valid = checks.values().map(|check| check.valid).max().unwrap_or(Validity::Valid);
        let details = input.run.as_ref().map(|run| run.coverage.sensitivity.clone()).unwrap_or_default();
        let shares: BTreeMap<String, f64> =
            by_kind(&details).into_iter().map(|(kind, tally)| (kind.to_owned(), tally.share())).collect();
        let intervals =
            by_kind(&details).into_iter().map(|(kind, t)| (kind.to_owned(), t.interval())).collect();
        let permits = |name: &str| input.expectations.permit(name, admits);
        let [permitted_names, forbidden_names] = [true, false].map(|permitted| {
            let found = checks.values().flat_map(|check| input.expectations.select(check, permitted, admits));
            found.map(|(_, anomaly)| anomaly.kind.clone()).collect::<BTreeSet<_>>()
        });
        let allowed = permitted_names.difference(&forbidden_names).cloned().collect();
        let kinds = by_kind(&details).into_keys().filter(|kind| permits(shows_as(kind)));
        let sensitivity_allowed = kinds.map(str::to_owned).collect();
        Self {
            verdict,
            also: outranked(input, admits),
            valid,
            reasons,
            notes: input.all_notes().into_iter().chain(permitted).collect(),
            run: None,
            seed: None,
            allowed,
            checks: checks.into_iter().map(|(name, check)| (name, listed(check))).collect(),
            findings: Vec::new(),
            stats: input.stats,
            failures: input.failures.clone(),
            exposure: input.run.as_ref().and_then(|run| run.coverage.exposure.clone()),
            sensitivity: (!details.is_empty()).then_some(shares),
            sensitivity_allowed,
            sensitivity_intervals: intervals,
            sensitivity_details: details,
            performance: None,
            objectives: Vec::new(),
        }
    }

    /// The same, as the results of a run: its folder and seed.
    #[must_use]
    pub fn of_run(mut self, run: impl Into<String>, seed: u64) -> Self {
        self.run = Some(run.into());
        self.seed = Some(seed);
        self
    }

    /// Whether this verdict applies, be it outranked.
    #[must_use]
    pub fn applies(&self, verdict: Verdict) -> bool {
        self.verdict == verdict || self.also.contains(&verdict)
    }

    /// What is said beside a kind of fault of which the run is not asked.
    #[must_use]
    pub fn allowance(&self, kind: &str) -> &'static str {
        if self.sensitivity_allowed.iter().any(|allowed| allowed == kind) { " (allowed)" } else { "" }
    }

    /// What a check found, in the order in which it is worth telling: what nobody knew before what is allowed, and one of
    /// each name before the second of any. Of one name, the simplest comes first.
    #[must_use]
    pub fn worth_telling<'r>(&self, check: &'r CheckResult) -> Vec<&'r Anomaly> {
        let ranked = self.ranked(check.anomalies.iter().map(|anomaly| ("", anomaly)));
        ranked.into_iter().map(|(_, anomaly)| anomaly).collect()
    }

    /// What all checks found, each with its check's name, in the same order.
    #[must_use]
    pub fn all_worth_telling(&self) -> Vec<(&str, &Anomaly)> {
        self.ranked(
            self.checks.iter().flat_map(|(name, check)| {
                check.anomalies.iter().map(move |anomaly| (name.as_str(), anomaly))
            }),
        )
    }

    fn ranked<'r>(&self, found: impl Iterator<Item = (&'r str, &'r Anomaly)>) -> Vec<(&'r str, &'r Anomaly)> {
        let mut kinds: Vec<Vec<(&str, &Anomaly)>> = Vec::new();
        for (check, anomaly) in found {
            match kinds.iter_mut().find(|kind| kind[0].1.kind == anomaly.kind) {
                Some(kind) => kind.push((check, anomaly)),
                None => kinds.push(vec![(check, anomaly)]),
            }
        }
        let mut ranked = Vec::new();
        for mut kind in kinds {
            kind.sort_by_key(|(_, anomaly)| complexity(anomaly));
            let allowed = self.allowed.contains(&kind[0].1.kind);
            ranked.extend(kind.into_iter().enumerate().map(|(nth, found)| ((allowed, nth), found)));
        }
        ranked.sort_by_key(|&(rank, _)| rank);
        ranked.into_iter().map(|(_, found)| found).collect()
    }

    /// Adds what came up after the verdict: it can make it worse, never better.
    pub fn add(&mut self, verdict: Verdict, why: String) {
        let before = self.verdict;
        self.verdict = before.combine(verdict);
        for outranked in [before, verdict] {
            let told = self.also.contains(&outranked);
            if outranked != self.verdict && outranked != Verdict::Pass && !told {
                self.also.push(outranked);
            }
        }
        if !self.reasons.contains(&why) {
            self.reasons.push(why);
        }
    }

    /// The end of a run whose `test.json` holds none, although it has results: an older growler kept only these.
    /// What is no answer of a check of the history counts on, in their words.
    #[must_use]
    pub fn end(&self) -> RunEnd {
        let befell = |name: &str| self.checks.get(name).is_some_and(|c| c.valid == Validity::Invalid);
        let stays = |verdict: &Verdict| match verdict {
            Verdict::Pass | Verdict::Unknown => false,
            Verdict::Violation => befell("recovery") || befell("crashes"),
            _ => true,
        };
        let before = [self.verdict].into_iter().chain(self.also.iter().copied()).filter(stays);
        let sentence = |verdict| {
            format!("the verdict recorded at the end of the run was {verdict}: {}", self.reasons.join("; "))
        };
        let told = before.map(|verdict| (verdict, sentence(verdict))).collect();
        let coverage = Coverage { sensitivity: self.sensitivity_details.clone(), ..Coverage::default() };
        RunEnd { coverage, told, ..RunEnd::default() }
    }
}
