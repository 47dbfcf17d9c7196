//! Turns the outcomes of a set's elements (stable, lost or never read) into the findings and stats of the `set-full` check.
//!
//! An `Object` is one set with its history. A `replica-read` returns one node's local state. The *final* reads are a set's
//! last ones, after writes have stopped and faults are healed.

use std::collections::HashMap;

use serde_json::Value;

use super::{Element, ElementOutcome, Object, ReadId};
use crate::anomaly::{DIVERGED, DUPLICATE_ELEMENT, LOST_ELEMENT, STALE_ELEMENT, UNEXPECTED_ELEMENT};
use crate::convergence::faults::Fault;
use crate::convergence::final_state::replaced;
use crate::convergence::final_state::responses::{End, QuietPeriods, Source};
use crate::convergence::proof::{Tally, name_of_unwritten, not_in_final_reads};
use crate::convergence::replicas::SETTLE;
use crate::finding::facts::eventual::EventualFacts;
use crate::finding::{Finding, Op};
use crate::history::version_index::{Moment, OpId, Rules};
use crate::history::{History, Key, Operation, Outcome};
use crate::verdict::Report;
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::summands::Counted;

/// An element that a read had twice, or had although it cannot have been added.
#[derive(Clone, Copy)]
pub(super) struct WrongElement<'h> {
    pub(super) value: &'h Value,
    pub(super) add: Option<&'h Operation<'h>>,
    pub(super) read: &'h Operation<'h>,
}

/// An acknowledged element that is in no replica's last read.
pub(super) struct Missing<'h> {
    key: Option<&'h Key>,
    value: &'h Value,
    /// The position at which `add` was acknowledged.
    acknowledged: usize,
    add: &'h Operation<'h>,
    /// Why an ordinary read that lacks it proves no loss.
    doubt: Option<String>,
}

/// The number of elements with each outcome, and the latencies of the stable and the lost ones.
#[derive(Default)]
struct Totals {
    attempts: u64,
    never_read: u64,
    removed: u64,
    held: u64,
    lost_in_replicas: u64,
    destroyed: u64,
    stale: u64,
    unexpected: u64,
    stable_ms: Vec<u64>,
    lost_ms: Vec<u64>,
}

/// Accumulates the findings and totals of all sets.
pub(super) struct Audit {
    pub(super) findings: Findings,
    totals: Totals,
    /// The event index of the last read that was reported as diverged.
    diverged: Option<u64>,
}

impl Audit {
    pub(super) fn new() -> Self {
        Self { findings: Findings::new(), totals: Totals::default(), diverged: None }
    }

    /// Reports the unexpected and the duplicate elements that were found in reads of `object`, and drains them from it.
    pub(super) fn reads(&mut self, object: &mut Object<'_>) {
        let key = object.key;
        let take = |tally: &mut Tally<_, _>| std::mem::take(tally).into_proofs();
        for (WrongElement { value, add, read }, count) in take(&mut object.unexpected) {
            self.totals.unexpected += 1;
            let name = name_of_unwritten(add);
            self.findings.add_with(name, || {
                let (element, cause) = (value.clone(), add.map(Into::into));
                let facts = EventualFacts::UnexpectedElement { element, add: cause, read: read.into() };
                let mut finding = Finding::new(UNEXPECTED_ELEMENT, key, vec![read.index], facts);
                finding.specialise(name);
                Finding { count, cause, ..finding.with_context(add.map(|add| add.index)) }
            });
        }
        for (WrongElement { value, add, read }, count) in take(&mut object.duplicates) {
            self.findings.add_with(DUPLICATE_ELEMENT, || {
                let facts = EventualFacts::DuplicateElement { element: value.clone(), read: read.into() };
                let finding = Finding::new(DUPLICATE_ELEMENT, key, vec![read.index], facts);
                Finding { count, cause: add.map(Into::into), ..finding }
            });
        }
    }

    /// Counts the outcomes of one set's elements, and reports those that are lost, diverged, undecided or, if `linearizable`,
    /// stale. Removed elements are only counted. Acknowledged elements that no replica finally holds, but that ordinary reads
    /// do not prove lost, are pushed to `missing`. The caller must pass them to the method of that name.
    pub(super) fn object<'h>(
        &mut self,
        object: &Object<'h>,
        linearizable: bool,
        faults: &[Fault<'_>],
        quiet: &QuietPeriods<'_>,
        missing: &mut Vec<Missing<'h>>,
    ) {
        self.totals.attempts += object.elements.len() as u64;
        let lag_ns = object.lag_ns();
        for (element, &(holders, holder)) in object.elements.iter().zip(object.in_final_reads().iter()) {
            if element.removed {
                self.totals.removed += 1;
                continue;
            }
            let fate = object.fate(element);
            let doubt = match fate {
                ElementOutcome::Lost { absent, .. } if !linearizable => {
                    object.why_not_lost(element, absent, lag_ns, quiet)
                }
                _ => None,
            };
            if object.replicas
                && !object.held.contains(element.value)
                && (doubt.is_some() || !matches!(fate, ElementOutcome::Lost { .. }))
                && let Some((acknowledged, add)) = element.acknowledged
            {
                let doubt = doubt.clone();
                missing.push(Missing { key: object.key, value: element.value, acknowledged, add, doubt });
            }
            let is_held = || {
                object.held.contains(element.value) || (holders > 0 && holders == object.final_reads.len())
            };
            match fate {
                ElementOutcome::NeverRead => self.totals.never_read += 1,
                ElementOutcome::Stable { latency_ms, absent } => {
                    self.totals.stable_ms.push(latency_ms);
                    self.totals.stale += u64::from(latency_ms > 0);
                    if let Some(read) = absent.filter(|_| latency_ms > 0 && linearizable) {
                        self.stale(object, element, read, latency_ms);
                    }
                }
                // The element was read although all its adds failed, which `reads` has already reported.
                ElementOutcome::Lost { .. } if element.attempted.is_none() => self.totals.never_read += 1,
                ElementOutcome::Lost { .. } if is_held() => self.totals.held += 1,
                ElementOutcome::Lost { .. } if !linearizable && object.may_be_destroyed(element, faults) => {
                    self.totals.destroyed += 1;
                }
                // The replicas decide: see `missing`.
                ElementOutcome::Lost { .. }
                    if doubt.is_some() && object.replicas && element.acknowledged.is_some() => {}
                ElementOutcome::Lost { .. } if let Some(why) = doubt => self.findings.undecided(why),
                ElementOutcome::Lost { latency_ms, absent } => {
                    self.totals.lost_ms.push(latency_ms);
                    self.lost(object, element, absent, holder, lag_ns, quiet);
                }
            }
        }
    }

    /// Reports as lost an element that the read `absent` lacks. `holder` is a final read that has the element. If there is one,
    /// and `absent` is final too, the finding is a divergence instead, reported once per read.
    fn lost(
        &mut self,
        object: &Object<'_>,
        element: &Element<'_>,
        absent: ReadId,
        holder: Option<ReadId>,
        lag_ns: u64,
        quiet: &QuietPeriods<'_>,
    ) {
        let operation = |read: ReadId| object.reads[read].operation;
        let (add, read, seen) = (cited_add(element), operation(absent), element.last_present.map(operation));
        let finding = |name, facts| {
            let written_ns = object.written_ns.filter(|&ns| read.is_marked_final() && ns <= read.start_ns());
            let waited_ns = written_ns.map(|ns| quiet.delay(read, ns).quiet_ns);
            let finding = Finding::new(name, object.key, vec![add.index, read.index], facts);
            Finding { waited_ns, ..finding }.with_context(seen.map(|seen| seen.index))
        };
        let (value, cited) = (|| element.value.clone(), Op::from(add));
        match holder.filter(|_| object.final_reads.contains(&absent)) {
            None => self.findings.add_with(LOST_ELEMENT, || {
                let (last_seen, read) = (seen.map(Into::into), read.into());
                let first_miss = object.first_miss(element, lag_ns).map(Into::into);
                let facts =
                    EventualFacts::LostElement { element: value(), add: cited, last_seen, first_miss, read };
                finding(LOST_ELEMENT, facts).caused_by(add.index)
            }),
            // Report a lagging read once, however many elements it lacks.
            Some(_) if self.diverged.replace(read.index) == Some(read.index) => {}
            Some(holder) => {
                let last_seen = operation(holder).into();
                let facts = EventualFacts::ElementDiverged {
                    element: value(),
                    add: cited,
                    last_seen,
                    read: read.into(),
                };
                let diverged =
                    Finding { also_fits: vec![LOST_ELEMENT.to_owned()], ..finding(DIVERGED, facts) };
                self.findings.add(diverged.caused_by(read.index));
            }
        }
    }

    fn stale(&mut self, object: &Object<'_>, element: &Element<'_>, read: ReadId, behind_ms: u64) {
        let (add, read) = (cited_add(element), object.reads[read].operation);
        self.findings.add_with(STALE_ELEMENT, || {
            let element = element.value.clone();
            let facts =
                EventualFacts::StaleElement { element, add: add.into(), read: read.into(), behind_ms };
            Finding::new(STALE_ELEMENT, object.key, vec![add.index, read.index], facts)
        });
    }

    /// Reports the `missing` elements that are certainly lost: the last round of `replica-read`s is final, the element was
    /// acknowledged before it, and every read in it queried the element. Any other one is reported as undecided if
    /// an ordinary read lacked it without proving a loss.
    pub(super) fn missing(&mut self, history: &History<'_>, missing: Vec<Missing<'_>>) {
        if missing.is_empty() {
            return;
        }
        let index = history.version_index(Rules::default());
        let quiet = QuietPeriods::new(history.events(), SETTLE);
        let by_key = replaced::by_key(index);
        let mut endings: HashMap<Option<&Key>, Option<End>> = HashMap::new();
        for (key_ops, &key) in by_key.iter().zip(index.keys.iter()) {
            if missing.iter().any(|missing| missing.key == key) {
                let end = quiet.ending(index, key_ops).seen().filter(|end| end.source == Source::Replicas);
                endings.insert(key, end);
            }
        }
        for Missing { key, value, acknowledged, add, doubt } in missing {
            // A read of only some elements lists them in its argument.
            let asks = |&op_id: &OpId| {
                index.operation(op_id).argument().as_array().is_none_or(|asked| asked.contains(value))
            };
            let end = endings.get(&key).and_then(Option::as_ref);
            let end = end.filter(|end| Moment::of(acknowledged) < end.since && end.answers.iter().all(asks));
            let Some(end) = end else {
                if let Some(why) = doubt {
                    self.findings.undecided(why);
                }
                continue;
            };
            self.totals.lost_in_replicas += 1;
            self.findings.add_with(LOST_ELEMENT, || not_in_final_reads(index, end, add));
        }
    }

    pub(super) fn report(mut self, interim: &Interim<'_>) -> Report {
        let totals = self.totals;
        let (stable, lost) = (totals.stable_ms.len() as u64, totals.lost_ms.len() as u64);
        let counts = [
            ("attempts", totals.attempts),
            ("stable", stable),
            ("lost", lost),
            ("never_read", totals.never_read),
            ("stale", totals.stale),
            (Stat::REMOVED.name(), totals.removed),
            ("held_by_a_replica", totals.held),
            ("lost_in_replicas", totals.lost_in_replicas),
        ];
        for (name, count) in counts {
            self.findings.stat(name, count);
        }
        if totals.unexpected > 0 {
            self.findings.stat(UNEXPECTED_ELEMENT, totals.unexpected);
        }
        self.findings.distribution("stable_latency_ms", &totals.stable_ms);
        self.findings.distribution("lost_latency_ms", &totals.lost_ms);
        if totals.destroyed > 0 {
            let before = "unacknowledged elements that were read, and were gone after a node lost data: ";
            self.findings.counted_warning(
                before,
                Counted::new(before, totals.destroyed, "; eventual consistency allows that"),
            );
        }
        self.findings.undecided_unless(
            stable + lost + totals.lost_in_replicas > 0,
            "no element has a successful final read, so lost elements cannot be detected",
        );
        self.findings.report_to(interim)
    }
}

/// The `add` that a finding cites: the element's last one or, if that failed, the first to be acknowledged, if any.
fn cited_add<'h>(element: &Element<'h>) -> &'h Operation<'h> {
    let acknowledged = element.acknowledged.filter(|_| element.add.outcome() == Outcome::Fail);
    acknowledged.map_or(element.add, |(_, add)| add)
}
