//! Turns the violations that the isolation check's analysis found into findings: one for each cause, named after it. A
//! *level* is an isolation level. A *direct anomaly* is one that needs no cycle, such as an aborted read. A cycle's
//! *culprits* are the reads or writes that it is blamed on.
//!
//! Lost writes, rolled-back writes and misordered lists cause further anomalies, and keep others from being seen. So they
//! are reported first and removed, and the rest is analyzed again. Then the [`Prefixes`] in which they still existed are added.
//!
//! In a list, `double-apply` means that all reads agree on both copies of an append, and `duplicate-element` matches it.
//! In a register, it means that the value went back for good to an indeterminate write that had been read, and
//! `lost-write` matches it. `nonserializable` matches every cycle and `lost-write`.
//!
//! A finding's count is the number of wrong responses. Where blind writes require a search, the first few stale values
//! get a finding each, and further stale reads are counted with the first.

pub(crate) mod attribution;
mod findings;
pub(crate) mod prefixes;
pub(crate) mod proof;

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::analysis::{Analysis, Cycles, blame};
use super::cycles::exclusion::Exclusions;
use super::diagnosis::attribution::{Attribution, Traces};
use super::diagnosis::findings::{cycle_finding, direct_finding, loss_finding};
use super::diagnosis::prefixes::Prefixes;
use super::diagnosis::proof::Prover;
use super::direct_anomalies::{Cause, DirectAnomaly, wrong_responses};
use super::losses::completions;
use super::observations::step::Objects;
use super::observations::{NONE, ParsedHistory, Selection};
use super::phenomena::{Level, Within};
use super::subhistory::CycleCase;
use super::versions::Versions;
use crate::dynamodb::diagnosis::Diagnoser;
use crate::verdict::collector::{Findings, KEPT};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Report};

/// Checks a complete history against `level`, and reports one finding for each cause. The first violation is also passed to
/// `interim`, the provisional result, as soon as it is known.
pub(crate) fn examine(
    level: &'static Level,
    mut parsed: ParsedHistory<'_>,
    budget: &Budget,
    interim: &Interim<'_>,
) -> Report {
    let observer = |versions: &Versions, anomalies: &[DirectAnomaly], cycles: &[Cycles]| {
        record_refutation(level, Prover { parsed: &parsed, versions }, anomalies, cycles, interim);
    };
    let mut analysis = Analysis::new(level, &parsed, Exclusions::default(), budget, Some(&observer));
    let mut reporter = Reporter::new(&analysis);
    if analysis.anomalies.is_empty() && analysis.cycles.is_empty() {
        return reporter.report(&analysis);
    }

    let Attribution { lost, unexplained, removal, prefixes, traces } =
        Attribution::new(level, &parsed, &analysis);
    reporter.traces = traces;
    let prover = Prover { parsed: &parsed, versions: &analysis.versions };
    for (missing, symptom) in &lost {
        reporter.findings.add(loss_finding(prover, level, missing, symptom.as_ref()));
    }
    reporter.anomalies(prover, &unexplained);
    if let Some(key) = overwritten_yet_read(level, &parsed, &analysis.anomalies) {
        reporter.findings.undecided(format!(
            "key {} could not be checked for lost writes and stale reads, because a value that no committed transaction \
             wrote was read after a later write had completed",
            parsed.name(key)
        ));
    }

    if let Some(removal) = &removal {
        parsed.select(Selection::without(&parsed, &removal.reads, &removal.writes));
        analysis = Analysis::new(level, &parsed, removal.exclusions.clone(), budget, None);
        reporter.anomalies(Prover { parsed: &parsed, versions: &analysis.versions }, &analysis.anomalies);
    }
    reporter.cycles(Prover { parsed: &parsed, versions: &analysis.versions }, &analysis.cycles);
    reporter.unchecked_keys(&parsed, &analysis.versions);

    if let Some((prefixes, removal)) = prefixes.zip(removal) {
        reporter.prefixes(level, &prefixes, removal.exclusions, &analysis.cycles, budget);
    }
    reporter.report(&analysis)
}

/// Records a violation of the level in `interim`, the provisional result, before it is attributed to a cause: the first direct
/// anomaly that the level forbids, or else the first cycle. Does nothing if there is neither.
fn record_refutation(
    level: &Level,
    prover: Prover<'_>,
    anomalies: &[DirectAnomaly],
    cycles: &[Cycles],
    interim: &Interim<'_>,
) {
    let direct = anomalies.iter().find(|direct| level.is_refuted_by(direct.phenomenon(), Within::Nothing));
    if let Some(&direct) = direct {
        interim.refuted(|| direct_finding(prover, &Traces::default(), direct));
    } else if let Some(cycle) = cycles.first() {
        interim.refuted(|| cycle_finding(prover, &Traces::default(), cycle));
    }
}

/// The lowest key of a register from which an aborted or phantom value was read after a later write had completed. Such values
/// have no position in the version order, so no cycle shows that the read missed that write. `None` for lists, and for levels
/// that respect neither real time nor session order.
fn overwritten_yet_read(
    level: &Level,
    parsed: &ParsedHistory<'_>,
    anomalies: &[DirectAnomaly],
) -> Option<u32> {
    if parsed.objects == Objects::Lists || level.within == Within::Nothing {
        return None;
    }
    // For each such value, the event by which it was written, and the start of its last read.
    let mut spans: FxHashMap<_, (u32, u32)> = FxHashMap::default();
    for &direct in anomalies {
        let (read, failed) = match direct {
            DirectAnomaly::Aborted { read, write } => {
                (read, parsed.operation(parsed.writes[write as usize].by).ret)
            }
            DirectAnomaly::Phantom { read, .. } => (read, None),
            _ => continue,
        };
        let read = parsed.reads[read as usize];
        let (written, last) = spans.entry((read.key, read.seen)).or_insert((NONE, 0));
        let known = failed.map(|end| end as u32).into_iter().chain(parsed.acknowledged(read.by));
        *written = known.fold(*written, u32::min);
        *last = parsed.began(read.by).max(*last);
    }
    let writes = completions(parsed);
    let is_overwritten = |key: u32, (written, last): (u32, u32)| {
        let later = writes.get(writes.partition_point(|&(other, began, _)| (other, began) <= (key, written)));
        later.is_some_and(|&(other, _, end)| other == key && end < last)
    };
    spans.into_iter().filter(|&((key, _), span)| is_overwritten(key, span)).map(|((key, _), _)| key).min()
}

struct Reporter {
    findings: Findings,
    /// The causes of the direct anomalies that are reported.
    reported: FxHashSet<Cause>,
    traces: Traces,
    /// How many more cycles may be diagnosed. Each may cost a pass over the history.
    diagnoses: u64,
}

impl Reporter {
    /// A reporter without findings, which has the stats of `analysis`. The analysis must cover the whole history.
    fn new(analysis: &Analysis) -> Self {
        let mut findings = Findings::new();
        analysis.stats.iter().for_each(|(name, value)| findings.stat(name, value.clone()));
        Self { findings, reported: FxHashSet::default(), traces: Traces::default(), diagnoses: KEPT }
    }

    /// Adds a finding for the first of `anomalies` with each cause that is not yet reported. Its count is the number of wrong
    /// responses with that cause.
    fn anomalies(&mut self, prover: Prover<'_>, anomalies: &[DirectAnomaly]) {
        let parsed = prover.parsed;
        let causes: Vec<Cause> = anomalies.iter().map(|direct| direct.cause(parsed)).collect();
        let counts = wrong_responses(parsed, anomalies);
        for (&direct, cause) in anomalies.iter().zip(causes).filter(|&(_, cause)| self.reported.insert(cause))
        {
            let mut finding = direct_finding(prover, &self.traces, direct);
            finding.count = counts[&cause];
            self.findings.add(finding);
        }
    }

    fn cycles(&mut self, prover: Prover<'_>, cycles: &[Cycles]) {
        let is_merged = |found: &Cycles| !found.others.is_empty() || found.blamed.len() > 1;
        let diagnoser = cycles.iter().find(|found| is_merged(found));
        let diagnoser = diagnoser.and_then(|_| Diagnoser::new(prover.parsed.operations));
        for found in cycles {
            let diagnoser = diagnoser.as_ref().filter(|_| is_merged(found));
            let parts = diagnoser.and_then(|diagnoser| self.split(prover, diagnoser, found));
            for part in parts.as_deref().unwrap_or(std::slice::from_ref(found)) {
                self.findings.add_with(part.name, || cycle_finding(prover, &self.traces, part));
            }
        }
    }

    /// Splits the cycles of one kind into groups by the specific anomaly name that the diagnoser derives from their API
    /// calls. Otherwise, allowing the first cycle's name would allow all of them. Returns `None` if the first cycle
    /// keeps the general name of the kind, which fits them all.
    fn split(
        &mut self,
        prover: Prover<'_>,
        diagnoser: &Diagnoser<'_, '_>,
        found: &Cycles,
    ) -> Option<Vec<Cycles>> {
        let mut name_of = |part: &Cycles| {
            self.diagnoses = self.diagnoses.checked_sub(1)?;
            let mut finding = cycle_finding(prover, &self.traces, part);
            diagnoser.diagnose(&mut finding);
            Some(finding.anomaly.kind)
        };
        let first = name_of(found);
        if first.as_deref() == Some(found.name) {
            return None;
        }
        let part = |cases, blamed| Cycles { cases, blamed, others: Vec::new(), ..*found };
        let mut parts = BTreeMap::<String, Cycles>::new();
        let mut undiagnosed = 0;
        for steps in &found.others {
            let other = part(vec![CycleCase::of(steps.clone())], Vec::new());
            match name_of(&other) {
                None => undiagnosed += 1,
                name if name == first => {}
                Some(name) => parts.entry(name).or_insert(other).blamed.extend(blame(steps).next()),
            }
        }
        // A read without a traced cycle cannot be diagnosed. It counts as undiagnosed unless a traced culprit used the
        // same API call.
        let api = |(transaction, _): (u32, u32)| prover.parsed.operation(transaction).api();
        let traced = found.cases.iter().map(|case| &case.steps).chain(&found.others);
        let apis: FxHashSet<_> = traced.flat_map(|steps| blame(steps)).map(api).collect();
        undiagnosed += found.blamed.iter().filter(|&&culprit| !apis.contains(&api(culprit))).count();
        self.findings.undiagnosed(found.name, undiagnosed as u64);

        let moved: FxHashSet<_> = parts.values().flat_map(|part| &part.blamed).collect();
        let rest = found.blamed.iter().filter(|culprit| !moved.contains(culprit)).copied().collect();
        Some(std::iter::once(part(found.cases.clone(), rest)).chain(parts.into_values()).collect())
    }

    /// Analyzes the prefixes (each key's history before its writes were lost), and reports the anomalies that only they show,
    /// omitting cycles already in `reported`. Marks the check undecided if the prefixes could not be checked fully.
    fn prefixes(
        &mut self,
        level: &'static Level,
        Prefixes { parsed, is_complete }: &Prefixes<'_>,
        mut exclusions: Exclusions,
        reported: &[Cycles],
        budget: &Budget,
    ) {
        exclusions.originals.clone_from(&parsed.originals);
        let Analysis { versions, mut anomalies, cycles, unknown, .. } =
            Analysis::new(level, parsed, exclusions, budget, None);
        // Drop the anomalies that a lost write explains. Intermediate reads stay: a prefix contains the transaction's
        // later write only while that write existed, so its loss cannot explain them.
        anomalies.retain(|direct| {
            matches!(direct, DirectAnomaly::Intermediate { .. })
                || !direct.victims(parsed).iter().any(|&write| self.traces.is_missing(parsed, write))
        });
        let cycles = unreported(parsed, cycles, reported);
        let prover = Prover { parsed, versions: &versions };
        self.anomalies(prover, &anomalies);
        self.cycles(prover, &cycles);
        let is_unclear = (0..parsed.keys.len() as u32).any(|key| !versions.is_clear(key));
        if !is_complete || !unknown.is_empty() || is_unclear {
            let why =
                "some reads of writes that later disappeared could not be checked for further anomalies";
            self.findings.undecided(why.to_owned());
        }
    }

    /// Marks the check undecided if a key has no version order, because it could hide other anomalies. Does nothing if values
    /// are repeated, which the analysis reports.
    fn unchecked_keys(&mut self, parsed: &ParsedHistory<'_>, versions: &Versions) {
        let mut keys = (0..parsed.keys.len() as u32).filter(|&key| !versions.is_clear(key));
        if let Some(key) = keys.next().filter(|_| parsed.repeated.is_empty()) {
            let others = match keys.count() {
                0 => String::new(),
                count => format!(" and {count} more"),
            };
            self.findings.undecided(format!(
                "key {}{others} could not be checked for further anomalies, because the reads give no order of the writes",
                parsed.name(key)
            ));
        }
    }

    fn report(mut self, analysis: &Analysis) -> Report {
        analysis.unknown.iter().for_each(|reason| self.findings.undecided(reason.clone()));
        self.findings.report()
    }
}

/// The cycles that share no culprit with a reported one of their kind. Comparing kinds is not enough, since a diagnosis may
/// give two cycles of one kind different names.
fn unreported(parsed: &ParsedHistory<'_>, cycles: Vec<Cycles>, reported: &[Cycles]) -> Vec<Cycles> {
    let mut known = FxHashSet::default();
    for found in reported {
        let all = found.cases.iter().map(|case| &case.steps).chain(&found.others);
        let culprits = all.flat_map(|steps| blame(steps)).chain(found.blamed.iter().copied());
        known.extend(culprits.map(|(transaction, key)| (found.name, transaction, key)));
    }
    let rest = |mut found: Cycles| {
        let name = found.name;
        let is_new = |(transaction, key)| !known.contains(&(name, transaction, parsed.original(key)));
        found.blamed.retain(|&culprit| is_new(culprit));
        found.others.retain(|steps| blame(steps).all(is_new));
        if !found.cases.iter().flat_map(|case| blame(&case.steps)).all(is_new) {
            found.cases = vec![CycleCase::of(found.others.pop()?)];
        }
        Some(found)
    };
    cycles.into_iter().filter_map(rest).collect()
}
