//! The linearizability findings of one register so far, and what is left of its history without the observations that they
//! exclude.
//!
//! A *facet* is a kind of observation: a read's result, a condition's outcome, an old image or a write's acknowledgement. A
//! finding *denies* the observation that it blames. An *entry* is an operation that constrains the order.
//!
//! Findings with one cause are merged. A verifier checks each finding against the history without what the earlier ones
//! excluded, so a merge must not change the proof of any finding in between.
//!
//! A server may be wrong in every response, and each finding costs a search. So after every [`MOST`] findings about one
//! facet, all remaining responses of the [`Kind`]s that were found wrong are excluded at once. Other kinds could have other
//! names, and are still checked. After [`ROUNDS`] such rounds the whole facet is excluded, and the key is undecided.

use std::borrow::Cow;

use rustc_hash::FxHashSet;

use super::classify::{Classified, Denied};
use crate::anomaly::STALE_READ;
use crate::finding::{Finding, Origin};
use crate::history::Moment;
use crate::history::key_groups::hash_of;
use crate::linearizability::general::END;
use crate::linearizability::register::exclusion::without;
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::specification::register::ABSENT;
use crate::verdict::{Dropped, Facet};

/// The length of a round: each time this many more findings have denied one facet of a register, similar responses are
/// excluded in bulk. It does not cap the number of findings.
pub(crate) const MOST: usize = 64;

/// The rounds after which a whole facet is excluded.
const ROUNDS: usize = 3;

/// A class of responses that can be wrong in the same way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind<'h> {
    /// It shows a value although no write of that value had begun, apart from failed ones. The flags say whether such a
    /// write had failed, and whether one begins later.
    Unwritten { has_failed: bool, is_written_later: bool, api: Option<&'h str> },
    /// It contradicts itself.
    Contradictory,
    /// A rejected condition.
    Rejected,
    /// A read, made with this API call, that ended before some acknowledged write began. It cannot prove a loss.
    EarlyRead(Option<&'h str>),
    /// Any other condition or old image.
    Plain,
}

struct ValueFacts<'o, 'h> {
    object: &'o Object<'h>,
    /// For each value, when its first write began, and the number of its writes.
    writes: Vec<(Moment, usize)>,
    /// For each value, when the first response that shows it ended.
    known: Vec<Moment>,
    /// For each value, when its first failed write began.
    failed: Vec<Moment>,
    /// When the last acknowledged write began.
    last_write: Option<Moment>,
}

impl<'o, 'h> ValueFacts<'o, 'h> {
    fn new(object: &'o Object<'h>) -> Self {
        let (mut writes, mut last_write) = (vec![(END, 0); object.values.len()], None);
        writes[ABSENT as usize] = (Moment::START, 1);
        let mut known = vec![END; object.values.len()];
        known[ABSENT as usize] = Moment::START;
        for entry in &object.entries {
            for value in entry.saw().into_iter().chain(entry.action.wrote()) {
                known[value as usize] = known[value as usize].min(entry.ret.unwrap_or(END));
            }
            let Some(new) = entry.action.wrote() else { continue };
            let (first, count) = &mut writes[new as usize];
            (*first, *count) = (entry.call.min(*first), *count + 1);
            last_write = entry.ret.map(|_| entry.call).or(last_write);
        }
        let mut failed = vec![END; object.values.len()];
        for (new, call) in
            object.failed.iter().rev().filter_map(|entry| entry.action.wrote().zip(Some(entry.call)))
        {
            failed[new as usize] = call;
        }
        Self { object, writes, known, failed, last_write }
    }

    /// The kind of `entry`'s observation of `facet`. `None` if it has no such observation, or one that is never excluded in
    /// bulk.
    fn of(&self, entry: &Entry, facet: Facet) -> Option<Kind<'h>> {
        let is_unwritten = entry.saw().is_some_and(|value| Some(self.writes[value as usize].0) > entry.ret);
        entry.says(facet).then_some(())?;
        match (facet, entry.action) {
            (Facet::Acknowledgements, _) => None,
            (Facet::Conditions, Action::Refused { .. }) => Some(Kind::Rejected),
            (Facet::Conditions, Action::Cas { old, replaced: Some(replaced), .. }) if old != replaced => {
                Some(Kind::Contradictory)
            }
            (Facet::Images, Action::Write { new, replaced })
                if replaced == Some(new) && self.writes[new as usize].1 == 1 =>
            {
                Some(Kind::Contradictory)
            }
            _ if is_unwritten => entry.saw().map(|value| Kind::Unwritten {
                has_failed: Some(self.failed[value as usize]) < entry.ret,
                is_written_later: self.writes[value as usize].1 > 0,
                api: self.object.ops[entry.op].api(),
            }),
            // This read is the first proof that a write took effect, which other anomalies may need.
            (Facet::Reads, Action::Read(value)) if entry.ret == Some(self.known[value as usize]) => None,
            (Facet::Reads, _) => {
                (entry.ret < self.last_write).then(|| Kind::EarlyRead(self.object.ops[entry.op].api()))
            }
            _ => Some(Kind::Plain),
        }
    }

    /// Those of `entries` that are wrong on their face: each saw a value that nobody had written, or is the first of them to see
    /// one that had certainly been replaced. That needs no search, but misses subtler anomalies.
    fn plainly_wrong<'e>(&self, entries: &[&'e Entry]) -> Vec<&'e Entry> {
        // For each value with one write, by when that began: the earliest moment at which it or a later one was known.
        let values = self.writes.iter().zip(&self.known).filter(|((_, count), _)| *count == 1);
        let mut later = Vec::from_iter(values.map(|(&(began, _), &known)| (began, known)));
        later.sort_unstable();
        for at in (1..later.len()).rev() {
            later[at - 1].1 = later[at - 1].1.min(later[at].1);
        }

        let mut stale = FxHashSet::default();
        let mut is_wrong = |entry: &Entry, value: usize| {
            let (began, count) = self.writes[value];
            let successor = later.get(later.partition_point(|&(began, _)| began <= self.known[value]));
            let is_replaced = count == 1 && successor.is_some_and(|&(_, known)| known < entry.call);
            Some(began) > entry.ret || (is_replaced && stale.insert(value))
        };
        let entries = entries.iter().copied();
        entries.filter(|entry| entry.saw().is_some_and(|value| is_wrong(entry, value as usize))).collect()
    }
}

/// A register during its check: its findings, and its remaining history.
pub(crate) struct Remainder<'o, 'h> {
    recorded: &'o Object<'h>,
    pub(crate) left: Cow<'o, Object<'h>>,
    /// The findings, each with its [`Classified::rollback`].
    findings: Vec<(Finding, Option<usize>)>,
    /// The observation that each search denied, and whether that is the wrong response. False for a rollback, where
    /// later responses are the wrong ones.
    denied: Vec<(Denied, bool)>,
    /// Whether reads are excluded that no finding lists yet.
    has_fewer_reads: bool,
    /// A facet that was excluded although it might show other anomalies.
    pub(crate) unchecked: Option<Facet>,
}

impl<'o, 'h> Remainder<'o, 'h> {
    pub(crate) fn new(recorded: &'o Object<'h>) -> Self {
        let left = Cow::Borrowed(recorded);
        Self {
            recorded,
            left,
            findings: Vec::new(),
            denied: Vec::new(),
            has_fewer_reads: false,
            unchecked: None,
        }
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.findings.is_empty()
    }

    /// Adds a finding, or merges it into an earlier one with the same cause, and excludes what it explains. If the
    /// finding ends a round of `MOST`, similar responses are excluded too.
    pub(crate) fn add(&mut self, classified: Classified) {
        let Classified { mut finding, denied, excluded, rollback, is_local, .. } = classified;
        self.left.to_mut().set_aside(excluded.iter().map(|one| (one.op, one.facet)));
        self.denied.push((denied, rollback.is_none()));
        // Look for an earlier finding with the same cause. Merge with it only if that leaves the proofs of all findings
        // in between unchanged.
        let is_same = |(earlier, its): &(Finding, Option<usize>)| {
            let is_explained = finding.name() == earlier.name()
                || finding.also_fits.iter().any(|name| name == earlier.name());
            // Only an undone write explains responses of several facets.
            let is_alike = its.is_some() || earlier.anomaly.dropped[0].facet == denied.facet;
            (is_explained && is_alike && finding.cause.is_some() && finding.cause == earlier.cause)
                || (finding.name() == earlier.name() && rollback.is_some() && rollback == *its)
        };
        let count = self.denied.iter().filter(|(other, _)| other.facet == denied.facet).count();
        let ends_round = count.is_multiple_of(MOST);
        let earlier = self.findings.iter().rposition(is_same).filter(|&at| {
            let is_member =
                |index: &u64| finding.anomaly.dropped.iter().any(|dropped| dropped.op == Some(*index));
            let is_unaffected =
                |(between, _): &(Finding, _)| is_local && !between.anomaly.ops.iter().any(is_member);
            self.findings[at + 1..].iter().all(is_unaffected)
        });
        match earlier.map(|at| &mut self.findings[at]) {
            Some((earlier, its)) => {
                // The same responses show every write of a rollback.
                if rollback.is_some() && its.is_some() {
                    finding.count = finding.count.saturating_sub(earlier.count);
                }
                // Keep only the other causes that fit both findings: one certainly stale read rules out a loss.
                if finding.name() == STALE_READ && earlier.name() == STALE_READ {
                    earlier.also_fits.retain(|name| finding.also_fits.contains(name));
                }
                earlier.absorb(finding);
            }
            None => self.findings.push((finding, rollback)),
        }
        if ends_round {
            self.exclude_alike(denied.facet, count == ROUNDS * MOST);
        }
    }

    /// Excludes this facet from all responses of the kinds that were found wrong. Excludes it from every response in the last
    /// round (`is_last`), or if no other kind remains. Marks the facet as unchecked if the exclusion may hide other anomalies.
    fn exclude_alike(&mut self, facet: Facet, is_last: bool) {
        let kinds = ValueFacts::new(self.recorded);
        let recorded = &self.recorded.entries;
        let mut wrong = Vec::new();
        for (denied, _) in self.denied.iter().filter(|(denied, is_wrong)| *is_wrong && denied.facet == facet)
        {
            let at = recorded.binary_search_by_key(&denied.op, |entry| entry.op).ok();
            wrong.extend(
                at.and_then(|at| kinds.of(&recorded[at], facet)).filter(|kind| !wrong.contains(kind)),
            );
        }
        let (alike, others): (Vec<&Entry>, Vec<&Entry>) = { self.left.entries.iter() }
            .filter(|entry| entry.says(facet))
            .partition(|entry| kinds.of(entry, facet).is_some_and(|kind| wrong.contains(&kind)));
        // A baseline must see that the anomaly went on. The rest is most likely to have the name that most findings have.
        let count = |name: &str| self.findings.iter().filter(|(finding, _)| finding.name() == name).count();
        let usual = (0..self.findings.len()).max_by_key(|&at| count(self.findings[at].0.name()));
        let Some((usual, _)) = usual.map(|at| &mut self.findings[at]) else { return };
        let uncounted = kinds.plainly_wrong(&alike).into_iter().map(|entry| &self.recorded.ops[entry.op]);
        usual.recurrences.extend(uncounted.map(|op| Origin::new(hash_of(op.key()), op.index, op.index, &[])));

        let Some((last, _)) = self.findings.last_mut() else { return };
        // Failed writes are not entries, so some outcomes may always remain.
        let is_any_left = !others.is_empty() || facet == Facet::Acknowledgements;
        if is_last || !is_any_left {
            self.unchecked = self.unchecked.or(is_any_left.then_some(facet));
            last.anomaly.dropped.push(Dropped::whole(None, facet));
            self.has_fewer_reads &= facet != Facet::Reads;
            self.left = Cow::Owned(self.left.without_all(&[facet]));
            return;
        }
        // If a value has several writes, any read of it may be the only proof that one of them was applied.
        let is_repeated = |value| value != ABSENT && kinds.writes[value as usize].1 > 1;
        if facet == Facet::Reads && alike.iter().any(|entry| entry.saw().is_some_and(is_repeated)) {
            self.unchecked = self.unchecked.or(Some(facet));
        }
        let alike: Vec<usize> = alike.into_iter().map(|entry| entry.op).collect();
        // A read outside a certificate does not affect its proof. So excluded reads are not listed one by one, and
        // `finish` records them as a whole.
        if facet == Facet::Reads {
            self.has_fewer_reads |= !alike.is_empty();
        } else {
            let index = |&op: &usize| Dropped::whole(Some(self.recorded.ops[op].index), facet);
            last.anomaly.dropped.extend(alike.iter().map(index));
        }
        self.left.to_mut().set_aside(alike.into_iter().map(|op| (op, facet)));
    }

    /// Returns the findings and the remaining history. If any reads were excluded in bulk, all reads are excluded now, and the
    /// last finding records that.
    pub(crate) fn finish(mut self) -> (Vec<Finding>, Cow<'o, Object<'h>>) {
        if let Some((last, _)) = self.findings.last_mut().filter(|_| self.has_fewer_reads) {
            last.anomaly.dropped.push(Dropped::whole(None, Facet::Reads));
            self.left.to_mut().entries.retain(|&entry| without(entry, Facet::Reads).is_some());
        }
        (self.findings.into_iter().map(|(finding, _)| finding).collect(), self.left)
    }
}
