//! Decides which violations follow from writes that disappeared, and what to remove before the rest is analyzed again.
//!
//! This is part of the isolation check's diagnosis. A write *disappeared* if a read missed it and no later read returned it.
//! A *direct anomaly* is one that needs no cycle, such as an aborted read. An *abbreviated* read returns only a list's length
//! and its last elements. Reads and writes are indexes into the `ParsedHistory`, and events are positions in the history.

use std::borrow::Cow;

use rustc_hash::{FxHashMap, FxHashSet};

use super::prefixes::{Marks, Prefixes};
use crate::finding::absence::Absence;
use crate::history::Outcome;
use crate::transactions::analysis::{Analysis, Cycles};
use crate::transactions::cycles::exclusion::Exclusions;
use crate::transactions::cycles::search::Step;
use crate::transactions::direct_anomalies::{DirectAnomaly, aborted};
use crate::transactions::graph::Relation;
use crate::transactions::losses::{Losses, Missing};
use crate::transactions::observations::atom::Atom;
use crate::transactions::observations::step::Objects;
use crate::transactions::observations::{ParsedHistory, Write};
use crate::transactions::phenomena::{Level, Phenomenon, Strength, Within};
use crate::transactions::subhistory::CycleCase;

/// A violation that follows from a lost write.
pub(crate) enum Symptom<'a> {
    DirectAnomaly(DirectAnomaly),
    Cycle(&'a Cycles, Cow<'a, [CycleCase]>),
}

/// The reads and writes to remove before the history is analyzed again.
pub(crate) struct Removal {
    /// For each read and each write, whether it is removed.
    pub(crate) reads: Vec<bool>,
    pub(crate) writes: Vec<bool>,
    /// Appends whose position is disputed.
    pub(crate) exclusions: Exclusions,
}

/// What the loss analysis found: the writes that were never read, those that disappeared, and the longest lag of a stale read.
/// Failed writes are omitted. Writes are identified by key and value, which a [`Removal`] preserves.
#[derive(Default)]
pub(crate) struct Traces {
    unseen: FxHashSet<(u32, Atom)>,
    missing: FxHashSet<(u32, Atom)>,
    /// The longest lag of any stale read behind a write that a later read shows.
    pub(crate) longest_lag: Option<Absence>,
}

pub(crate) struct Attribution<'c, 'h> {
    /// The lost writes that violate the level.
    pub(crate) lost: Vec<(Missing, Option<Symptom<'c>>)>,
    /// The direct anomalies that follow from no other cause.
    pub(crate) unexplained: Vec<DirectAnomaly>,
    pub(crate) removal: Option<Removal>,
    pub(crate) prefixes: Option<Prefixes<'h>>,
    pub(crate) traces: Traces,
}

fn identity(parsed: &ParsedHistory<'_>, write: u32) -> (u32, Atom) {
    let write = parsed.writes[write as usize];
    (parsed.original(write.key), write.value)
}

fn has_failed(parsed: &ParsedHistory<'_>, write: u32) -> bool {
    parsed.operation(parsed.writes[write as usize].by).outcome() == Outcome::Fail
}

impl Traces {
    fn new(parsed: &ParsedHistory<'_>, losses: &Losses) -> Self {
        let mut traces = Self { longest_lag: losses.longest_lag, ..Self::default() };
        for write in (0..parsed.writes.len() as u32).filter(|&write| !has_failed(parsed, write)) {
            if !losses.is_seen(write) {
                traces.unseen.insert(identity(parsed, write));
            }
            if losses.of(write).is_some() {
                traces.missing.insert(identity(parsed, write));
            }
        }
        traces
    }

    pub(crate) fn is_unseen(&self, parsed: &ParsedHistory<'_>, write: u32) -> bool {
        self.unseen.contains(&identity(parsed, write))
    }

    pub(crate) fn is_missing(&self, parsed: &ParsedHistory<'_>, write: u32) -> bool {
        self.missing.contains(&identity(parsed, write))
    }
}

impl<'c, 'h> Attribution<'c, 'h> {
    pub(crate) fn new(level: &Level, parsed: &ParsedHistory<'h>, analysis: &'c Analysis) -> Self {
        let losses = Losses::new(parsed, &analysis.versions);
        let mut symptoms = symptoms(parsed, analysis, &losses);
        let lost =
            losses.missing.iter().filter(|one| one.is_lost()).map(|one| (*one, symptoms.remove(&one.write)));
        let lost: Vec<_> =
            lost.filter(|(_, symptom)| symptom.is_some() || level.forbids_stale_reads()).collect();

        let mut unexplained = analysis.anomalies.clone();
        if parsed.objects == Objects::Lists
            && level.is_refuted_by(Phenomenon::CircularInformation, Within::Nothing)
        {
            unexplained.extend(rolled_back_appends(parsed, &losses, &analysis.anomalies));
        }

        let writes = explained_writes(parsed, &losses, !lost.is_empty(), &unexplained);
        let is_any = writes.contains(&true);
        let reads: Vec<bool> =
            parsed.reads.iter().map(|read| is_any && parsed.depends_on(read, &writes)).collect();
        unexplained.retain(|direct| match *direct {
            DirectAnomaly::Incompatible { read, longest, .. } => {
                !reads[read as usize] && !reads[longest as usize]
            }
            _ => !direct.victims(parsed).iter().any(|&write| writes[write as usize]),
        });

        let mut removal =
            Removal { reads: reads.clone(), writes: writes.clone(), exclusions: Exclusions::default() };
        removal.settle_conflicts(parsed, &unexplained);
        removal.forget_positions(parsed, &losses);
        let removed = Marks { reads: &removal.reads, writes: &removal.writes };
        let prefixes =
            Prefixes::new(level, parsed, &losses, Marks { reads: &reads, writes: &writes }, removed);

        let is_needed = removal.reads.contains(&true) || removal.writes.contains(&true);

        let traces = Traces::new(parsed, &losses);
        Self { lost, unexplained, removal: is_needed.then_some(removal), prefixes, traces }
    }
}

/// An aborted-read anomaly for each failed append that was read and then disappeared, unless `known` has one for it. The
/// analysis finds only those in a key's longest read.
fn rolled_back_appends(
    parsed: &ParsedHistory<'_>,
    losses: &Losses,
    known: &[DirectAnomaly],
) -> Vec<DirectAnomaly> {
    let known: FxHashSet<u32> = aborted(known).collect();
    losses
        .missing
        .iter()
        .filter(|one| has_failed(parsed, one.write) && !known.contains(&one.write))
        .filter_map(|one| Some(DirectAnomaly::Aborted { read: one.last_seen?, write: one.write }))
        .collect()
}

/// Whether `write` is lost and its loss explains `step`, a cycle's edge that misses that write. It does not if the miss
/// happened while other reads still returned the write.
fn follows_from_loss(parsed: &ParsedHistory<'_>, losses: &Losses, step: &Step, write: u32) -> bool {
    let Some(missing) = losses.of(write).filter(|missing| missing.is_lost()) else { return false };
    match step.label.relation() {
        Relation::Write => parsed.objects == Objects::Lists && !losses.is_seen(write),
        _ => !losses.is_seen(write) || parsed.began(step.from) > missing.since,
    }
}

/// The lost writes from which a cycle follows.
fn victims(parsed: &ParsedHistory<'_>, losses: &Losses, steps: &[Step]) -> Vec<u32> {
    let mut victims = Vec::new();
    for step in steps {
        victims.extend(
            step.missed_writes(parsed).filter(|&write| follows_from_loss(parsed, losses, step, write)),
        );
    }
    victims
}

/// The first violation that follows from each lost write.
fn symptoms<'a>(
    parsed: &ParsedHistory<'_>,
    analysis: &'a Analysis,
    losses: &Losses,
) -> FxHashMap<u32, Symptom<'a>> {
    let mut symptoms = FxHashMap::default();
    for &direct in &analysis.anomalies {
        for write in
            direct.victims(parsed).into_iter().filter(|&write| losses.of(write).is_some_and(Missing::is_lost))
        {
            symptoms.entry(write).or_insert(Symptom::DirectAnomaly(direct));
        }
    }

    for found in &analysis.cycles {
        for write in found.cases.iter().flat_map(|case| victims(parsed, losses, &case.steps)) {
            symptoms.entry(write).or_insert(Symptom::Cycle(found, Cow::Borrowed(&found.cases)));
        }
        for steps in &found.others {
            for write in victims(parsed, losses, steps) {
                symptoms
                    .entry(write)
                    .or_insert_with(|| Symptom::Cycle(found, vec![CycleCase::of(steps.clone())].into()));
            }
        }
    }
    symptoms
}

/// For each write, whether a loss or an aborted transaction explains its absence.
///
/// A crash loses whole transactions and whole suffixes of lists. So once a write is reported as lost, a single miss
/// suffices to explain another write of the same transaction or list.
fn explained_writes(
    parsed: &ParsedHistory<'_>,
    losses: &Losses,
    is_loss_reported: bool,
    anomalies: &[DirectAnomaly],
) -> Vec<bool> {
    let failed: FxHashSet<u32> = aborted(anomalies).map(|write| parsed.writes[write as usize].by).collect();
    let lost = losses.missing.iter().filter(|one| one.is_lost() && is_loss_reported);
    let lost: Vec<Write> = lost.map(|one| parsed.writes[one.write as usize]).collect();
    let transactions: FxHashSet<u32> = lost.iter().map(|write| write.by).collect();
    let keys: FxHashSet<u32> = lost.iter().map(|write| write.key).collect();

    let mut explained = Vec::with_capacity(parsed.writes.len());
    for (write, at) in parsed.writes.iter().zip(0..) {
        let is_failed = failed.contains(&write.by);
        let is_truncated = parsed.objects == Objects::Lists && keys.contains(&write.key);
        let may_be_absent = is_failed || (is_truncated && parsed.partial.contains(&write.key));
        explained.push(match losses.of(at) {
            Some(one) if one.is_dependent && is_loss_reported => true,
            Some(_) => is_failed || is_truncated || transactions.contains(&write.by),
            None => may_be_absent && !losses.is_seen(at) && parsed.is_removable(at),
        });
    }
    explained
}

impl Removal {
    /// In lists with abbreviated reads, removes the appends that only removed reads returned. The remaining reads may
    /// include them among their omitted elements, so their position is unknown.
    fn forget_positions(&mut self, parsed: &ParsedHistory<'_>, losses: &Losses) {
        let mut is_shown = vec![false; parsed.writes.len()];
        let kept = parsed.reads.iter().zip(&self.reads).filter(|(_, is_removed)| !**is_removed);
        for (read, _) in kept.filter(|(read, _)| parsed.partial.contains(&read.key)) {
            let writes = parsed.others(read).iter().filter_map(|&element| parsed.writer(read.key, element));
            writes.for_each(|write| is_shown[write as usize] = true);
        }
        let keys = parsed.reads.iter().zip(&self.reads).filter(|(_, is_removed)| **is_removed);
        let keys: FxHashSet<u32> =
            keys.map(|(read, _)| read.key).filter(|key| parsed.partial.contains(key)).collect();
        for (_, at) in parsed.writes.iter().zip(0..).filter(|(write, _)| keys.contains(&write.key)) {
            self.writes[at as usize] |=
                losses.is_seen(at) && !is_shown[at as usize] && parsed.is_removable(at);
        }
    }

    /// Where unabbreviated reads of a list disagree, marks the smaller side's reads for removal, so that the list has an order
    /// again; on a tie, those that contradict the longest read. Also excludes the disputed appends from the search for cycles.
    fn settle_conflicts(&mut self, parsed: &ParsedHistory<'_>, anomalies: &[DirectAnomaly]) {
        // For each key: the first disputed position, and the number of reads that contradict the longest read minus the
        // number that agree with it.
        let mut disputes: FxHashMap<u32, (u32, i64)> = FxHashMap::default();
        let mut dissents = vec![false; parsed.reads.len()];
        for &direct in anomalies {
            let DirectAnomaly::Incompatible { read, position, .. } = direct else { continue };
            let key = parsed.reads[read as usize].key;
            if parsed.partial.contains(&key) {
                continue;
            }
            let (first, majority) = disputes.entry(key).or_insert((position, 0));
            *first = position.min(*first);
            *majority += 1;
            dissents[read as usize] = true;
            for write in direct.victims(parsed) {
                let weakest = Strength(Phenomenon::DirtyWrite, Within::Nothing);
                self.exclusions.add_write(weakest, parsed.writes[write as usize].by, key);
            }
        }
        let is_involved = |disputes: &FxHashMap<u32, (u32, i64)>, at: usize| {
            let read = &parsed.reads[at];
            disputes.get(&read.key).is_some_and(|&(first, _)| read.length() > first as usize)
        };
        let involved: Vec<usize> = (0..dissents.len()).filter(|&at| is_involved(&disputes, at)).collect();
        for &at in involved.iter().filter(|&&at| !dissents[at]) {
            disputes.entry(parsed.reads[at].key).and_modify(|(_, majority)| *majority -= 1);
        }
        for at in involved {
            self.reads[at] |= dissents[at] == (disputes[&parsed.reads[at].key].1 <= 0);
        }
    }
}
