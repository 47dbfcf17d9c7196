//! Checks that every element added to a set stays in it. This is Jepsen's `set-full`, with one set per key.
//!
//! For each element, from its last `add` on:
//!
//! - It is *known* from the first completion that proves its presence: that of its `add`, or of a read that has it.
//! - *Last present* and *last absent* are the latest-invoked reads with it and without it, among the successful reads that
//!   completed after the `add` was invoked.
//! - It is **stable** if last present is later than last absent. It is **lost** if it is known, last absent is later than
//!   last present, and that read was invoked after it was known. Otherwise it is **never read**.
//! - A stable element is **stale** if its *stable latency* is at least a millisecond. That latency runs from when it was
//!   known to the invocation of the last read without it. The *lost latency* runs to the last read with it.
//!
//! Example: an add completes at 10 ms. A read invoked at 15 ms lacks the element, and one at 20 ms has it. The element is
//! stable and stale, with a latency of 5 ms. If a last read at 30 ms lacks it, it is lost.
//!
//! The verdict is invalid if an element is lost (`lost-element`) or appears twice in one read (`duplicate-element`; Jepsen
//! intends this check, but its condition never holds). Otherwise it is unknown if no element was stable. With
//! [`SetFull::linearizable`], stale elements are violations too (`stale-element`). Unlike in Jepsen, reading an element
//! whose `add` had not been invoked, or whose adds all failed, is `unexpected-element`, reported under the provenance
//! check's name for it.
//!
//! **Soundness.** An indeterminate `add` makes an element known only once a read has it. With lagging reads, that read may
//! have reached the only node that had it, so it is not lost if a fault may have destroyed that copy. An element with a
//! `remove` that did not fail may come and go, so it is only counted as `removed`. In an eventually consistent store reads
//! may lag, so "lost" assumes that a set's last read is final. The element is undecided instead if that read began during a
//! fault, or before the replicas had settled while another node had the element, or if [`fate`] cannot tell lag
//! from a loss.
//!
//! If there are `replica-read`s, they decide. An element that any replica finally holds is not lost ([`super::replicas`]
//! checks whether they agree). An element is lost if it was acknowledged before the final reads
//! ([`super::final_state::responses`]), has no `remove` that may have been applied, and every replica was queried for it
//! and lacks it. This holds even if an ordinary read returned it, having merged it from elsewhere. Without replica reads,
//! an element in every final read is not lost, and one in only some is `diverged`.
//!
//! The check is linear in the number of operations and of elements read.

mod report;

use std::collections::{HashMap, HashSet};

use report::{Audit, WrongElement};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use serde_json::Value;

use super::faults::{Fault, faults};
use super::final_reads::{QuietPeriods, SETTLE, Timing, may_write};
use super::proof::Tally;
use super::sensitivity::{FaultKind, Scope, measure};
use crate::collections::ids::{Id, IdVec, ids};
use crate::finding::absence::{Course, Fate, fate};
use crate::finding::wording::{quoted, seconds};
use crate::history::{History, Key, Operation, Outcome, REPLICA_READ, Rules, ValueKey};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

const NANOSECONDS_PER_MS: u64 = 1_000_000;

/// The check that no element of a set is lost. Its name in verdicts is `set-full`.
#[derive(Debug, Clone, Copy, Default)]
pub struct SetFull {
    linearizable: bool,
}

impl SetFull {
    /// The check for sets whose reads may lag behind.
    #[must_use]
    pub fn eventual() -> Self {
        Self { linearizable: false }
    }

    /// The check for sets whose reads must have every element that was known when they began. Stale elements are violations.
    #[must_use]
    pub fn linearizable() -> Self {
        Self { linearizable: true }
    }
}

impl Check for SetFull {
    fn name(&self) -> &'static str {
        "set-full"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        let mut audit = Audit::new();
        let (objects, faults) = (history.by_key(), faults(history.events()));
        let quiet = QuietPeriods::new(history.events(), SETTLE);
        let mut missing = Vec::new();
        for (key, operations) in &objects {
            let mut object = Object::new(*key, operations, &quiet, &mut audit.findings);
            if object.replicas && quiet.outdates_replica_reads(operations.iter()) {
                object.replicas = false;
                object.held.clear();
            }
            if !self.linearizable {
                object.find_final_reads(&quiet, operations);
            }
            audit.reads(&mut object);
            audit.object(&object, self.linearizable, &faults, &quiet, &mut missing);
        }
        audit.missing(history, missing);
        audit.report(interim)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::WriteLost], Scope::Key, Rules::default(), history, plan)
    }
}

ids! {
    /// The index of an element in one set.
    ElementId;
    /// The index of a successful read of one set, in order of invocation.
    ReadId;
}

/// The position in the history, and the time in nanoseconds, of a completion that proves an element's presence.
#[derive(Clone, Copy)]
struct Known {
    position: usize,
    time: u64,
}

struct Element<'h> {
    value: &'h Value,
    /// The last `add`. `call` is the position of its invocation.
    add: &'h Operation<'h>,
    call: usize,
    first_add: &'h Operation<'h>,
    /// The first `add` that did not fail.
    attempted: Option<&'h Operation<'h>>,
    /// Whether a `remove` of it may have been applied.
    removed: bool,
    known: Option<Known>,
    last_present: Option<ReadId>,
    last_absent: Option<ReadId>,
    /// The position of the first acknowledgement of an `add` of this element, and that add.
    acknowledged: Option<(usize, &'h Operation<'h>)>,
}

impl Element<'_> {
    fn is_shown_by(&mut self, position: usize, time: u64) {
        if position > self.call && self.known.is_none_or(|known| position < known.position) {
            self.known = Some(Known { position, time });
        }
    }
}

/// One successful read. `ret` is the position of its completion, and its elements are a range of [`Object::members`].
struct Read<'h> {
    operation: &'h Operation<'h>,
    ret: usize,
    members: std::ops::Range<usize>,
}

/// Whether an element is stable, lost or never read. `absent` is the last read without it.
#[derive(PartialEq, Eq)]
enum ElementOutcome {
    Stable { latency_ms: u64, absent: Option<ReadId> },
    Lost { latency_ms: u64, absent: ReadId },
    NeverRead,
}

/// One set and its history.
#[derive(Default)]
struct Object<'h> {
    key: Option<&'h Key>,
    elements: IdVec<ElementId, Element<'h>>,
    reads: IdVec<ReadId, Read<'h>>,
    members: Vec<ElementId>,
    /// When its last write ended.
    written_ns: Option<u64>,
    /// The elements in the last `replica-read` of any node.
    held: FxHashSet<&'h Value>,
    /// Whether replica reads decide the final state: one succeeded, and no later round of final reads outdates them.
    replicas: bool,
    /// The clients' settled final reads, if replica reads do not decide.
    final_reads: Vec<ReadId>,
    /// Whether the test stopped waiting for the replicas without taking any read as final.
    is_provisional: bool,
    /// If the clients' final reads are not settled, the elements in the last read of any named node.
    unsettled: FxHashSet<&'h Value>,
    /// Elements that were read although they cannot have been added, and elements that appeared twice in one read.
    unexpected: Tally<ValueKey<'h>, WrongElement<'h>>,
    duplicates: Tally<ValueKey<'h>, WrongElement<'h>>,
}

impl<'h> Object<'h> {
    fn new(
        key: Option<&'h Key>,
        operations: &'h [Operation<'h>],
        quiet: &QuietPeriods<'_>,
        findings: &mut Findings,
    ) -> Self {
        let writes = operations.iter().filter(|operation| may_write(operation));
        let written_ns = writes.map(Operation::last_event_ns).max();
        let mut object = Self { key, written_ns, ..Self::default() };
        let mut replicas: FxHashMap<&'h str, &'h Operation<'h>> = HashMap::default();
        let mut ids: FxHashMap<ValueKey<'h>, ElementId> = HashMap::default();
        for operation in operations.iter().filter(|operation| operation.f() == "add") {
            object.add(operation, &mut ids);
        }
        for operation in operations {
            let id = ids.get(&operation.argument().into()).copied();
            match (operation.f(), operation.outcome(), operation.completion) {
                ("add", Outcome::Ok, Some(completion)) => {
                    let (Some(id), Some(ret)) = (id, operation.ret) else { continue };
                    let element = &mut object.elements[id];
                    element.is_shown_by(ret, completion.time);
                    if element.acknowledged.is_none_or(|(first, _)| ret < first) {
                        element.acknowledged = Some((ret, operation));
                    }
                }
                ("remove", Outcome::Ok | Outcome::Info, _) => {
                    id.into_iter().for_each(|id| object.elements[id].removed = true);
                }
                ("read", Outcome::Ok, _) => object.read(operation, &ids, findings),
                (REPLICA_READ, Outcome::Ok, _) => {
                    let node = operation.node().unwrap_or_default();
                    replicas.insert(node, operation);
                }
                _ => {}
            }
        }
        if let Some(latest) = operations.iter().rfind(|operation| operation.is_replica_read()) {
            replicas.retain(|_, read| !quiet.is_of_earlier_checkpoint(read, latest));
        }
        object.replicas = !replicas.is_empty();
        let lists = replicas.into_values().filter_map(|replica| replica.completion?.value.as_array());
        object.held = lists.flatten().collect();
        object.find_last_absent();
        object
    }

    fn add(&mut self, operation: &'h Operation<'h>, ids: &mut FxHashMap<ValueKey<'h>, ElementId>) {
        let may_be = (operation.outcome() != Outcome::Fail).then_some(operation);
        let next = ElementId::new(self.elements.len());
        let id = *ids.entry(operation.argument().into()).or_insert(next);
        if id == next {
            self.elements.push(Element {
                value: operation.argument(),
                add: operation,
                call: operation.call,
                first_add: operation,
                attempted: may_be,
                removed: false,
                known: None,
                last_present: None,
                last_absent: None,
                acknowledged: None,
            });
            return;
        }
        let element = &mut self.elements[id];
        (element.add, element.call) = (operation, operation.call);
        element.attempted = element.attempted.or(may_be);
    }

    /// Records a successful read: updates when its elements were known and last present, and tallies the unexpected and
    /// duplicate ones. A result that is neither a list nor null is reported as undecided. Call in order of invocation.
    fn read(
        &mut self,
        operation: &'h Operation<'h>,
        ids: &FxHashMap<ValueKey<'h>, ElementId>,
        findings: &mut Findings,
    ) {
        let (Some(ret), Some(completion)) = (operation.ret, operation.completion) else { return };
        let Some(values) = elements_of(&completion.value) else {
            findings.undecided(format!(
                "event {}: a set's read must return a list of elements, not {}",
                operation.index, completion.value
            ));
            return;
        };
        let number = ReadId::new(self.reads.len());
        let start = self.members.len();
        let mut seen = HashSet::with_capacity_and_hasher(values.len(), FxBuildHasher);
        let mut repeated: FxHashSet<ValueKey<'h>> = HashSet::default();
        for value in values {
            let id = ids.get(&value.into()).copied();
            if let Some(id) = id {
                self.members.push(id);
                let element = &mut self.elements[id];
                element.is_shown_by(ret, completion.time);
                if ret > element.call {
                    element.last_present = Some(number);
                }
            }
            let element = id.map(|id| &self.elements[id]);
            let add =
                element.and_then(|one| Some(one.first_add).filter(|add| add.call < ret).or(one.attempted));
            let wrong = WrongElement { value, add, read: operation };
            if !seen.insert(ValueKey::from(value)) {
                if repeated.insert(value.into()) {
                    self.duplicates.add(value.into(), wrong);
                }
            } else if element.and_then(|element| element.attempted).is_none_or(|add| add.call > ret) {
                self.unexpected.add(value.into(), wrong);
            }
        }
        self.reads.push(Read { operation, ret, members: start..self.members.len() });
    }

    fn find_final_reads(&mut self, quiet: &QuietPeriods<'_>, operations: &[Operation<'h>]) {
        let last = quiet.final_reads(operations);
        self.is_provisional = last.timing == Timing::Provisional;
        if self.replicas {
            return;
        }

        let is_final =
            |read: &Read<'_>| last.reads.binary_search_by_key(&read.operation.call, |last| last.call).is_ok();
        if last.timing == Timing::Settled {
            self.final_reads =
                self.reads.pairs().filter(|(_, read)| is_final(read)).map(|(id, _)| id).collect();
        } else {
            let of_nodes = last.reads.iter().filter(|read| read.node().is_some());
            self.unsettled = of_nodes.filter_map(|read| read.result()?.as_array()).flatten().collect();
        }
    }

    /// For each element, the number of final reads that have it, and the last such read.
    fn in_final_reads(&self) -> IdVec<ElementId, (usize, Option<ReadId>)> {
        let mut holders = IdVec::from(vec![(0, None); self.elements.len()]);
        let mut counted = IdVec::from(vec![None; self.elements.len()]);
        for &read in &self.final_reads {
            for &id in &self.members[self.reads[read].members.clone()] {
                let (count, last) = &mut holders[id];
                *count += usize::from(counted[id].replace(read) != Some(read));
                *last = Some(read);
            }
        }
        holders
    }

    /// Sets each element's `last_absent`. Scans the reads backwards, keeping the elements that were in all reads so
    /// far. Each step is linear in the size of the read plus the number of elements dropped.
    fn find_last_absent(&mut self) {
        let mut present: Vec<ElementId> = self.elements.ids().collect();
        let mut marked = IdVec::from(vec![None; self.elements.len()]);
        for number in self.reads.ids().rev() {
            let read = &self.reads[number];
            for &id in &self.members[read.members.clone()] {
                marked[id] = Some(number);
            }
            present.retain(|&id| {
                let element = &mut self.elements[id];
                if element.call > read.operation.call {
                    return false;
                }
                let is_absent = marked[id] != Some(number);
                if is_absent {
                    element.last_absent = Some(number);
                }
                !is_absent
            });
        }
        for id in self.elements.ids() {
            self.look_before_the_add(id);
        }
    }

    /// Sets an element's `last_absent` from the reads that were invoked before its `add` but completed after that
    /// invocation. Does nothing unless the last read with the element is one of them, and no read after the `add` lacks it.
    fn look_before_the_add(&mut self, id: ElementId) {
        let element = &self.elements[id];
        let Some(last_present) = element.last_present else { return };
        let before = self.reads.partition_point(|read| read.operation.call < element.call);
        if element.last_absent.is_some() || last_present.index() >= before {
            return;
        }
        let counts = |&number: &ReadId| {
            let read = &self.reads[number];
            read.ret > element.call && !self.members[read.members.clone()].contains(&id)
        };
        self.elements[id].last_absent = self.reads.ids().take(before).rev().find(counts);
    }

    fn invoked_ms(&self, number: Option<ReadId>, since: u64) -> u64 {
        let time = number.map_or(0, |number| self.reads[number].operation.invocation.time + 1);
        time.saturating_sub(since) / NANOSECONDS_PER_MS
    }

    /// Whether an element was never acknowledged, and a fault may have destroyed its only copy before its last absence.
    fn may_be_destroyed(&self, element: &Element<'_>, faults: &[Fault<'_>]) -> bool {
        let missed = element.last_absent.map_or(0, |read| self.reads[read].ret);
        element.acknowledged.is_none() && faults.iter().any(|fault| fault.destroys_data(element.call, missed))
    }

    /// The greatest stable latency of any element that was not removed, in nanoseconds. 0 if there is none.
    fn lag_ns(&self) -> u64 {
        let latency_ms = |element: &Element<'_>| match self.fate(element) {
            ElementOutcome::Stable { latency_ms, .. } if !element.removed => latency_ms,
            _ => 0,
        };
        self.elements.iter().map(latency_ms).max().unwrap_or(0) * NANOSECONDS_PER_MS
    }

    /// The first read after the last one with a lost element, apart from those that the set's lag of `lag_ns` explains.
    fn first_miss(&self, element: &Element<'_>, lag_ns: u64) -> Option<&'h Operation<'h>> {
        let known = element.known?;
        let reads = &self.reads.iter().as_slice()[element.last_present.map_or(0, |seen| seen.index() + 1)..];
        let is_early = |read: &Read<'_>| {
            read.operation.call < known.position
                || read.operation.start_ns() < known.time.saturating_add(lag_ns)
        };
        Some(reads.get(reads.partition_point(is_early))?.operation)
    }

    /// Why the read `absent`, which may lag, does not prove that an element is lost. `None` if it does prove that.
    /// `lag_ns` is the set's greatest stable latency, and `quiet` says when faults were active and writes had stopped.
    fn why_not_lost(
        &self,
        element: &Element<'_>,
        absent: ReadId,
        lag_ns: u64,
        quiet: &QuietPeriods<'_>,
    ) -> Option<String> {
        let read = self.reads[absent].operation;
        // Settled final reads prove the loss, whatever followed them.
        let first_final = self.final_reads.first().map(|&read| self.reads[read].operation.call);
        if first_final > element.known.map(|known| known.position)
            && element.last_present < self.final_reads.first().copied()
        {
            return None;
        }

        let why = match quiet.known_fault_during(read) {
            _ if self.is_provisional => "the test was still waiting for the replicas".to_owned(),
            Some(fault) => format!("the fault at event {fault} was still active"),
            None if self.unsettled.contains(element.value) => {
                "another node has it, and they had not settled".to_owned()
            }
            None => {
                let course = Course::lasting(true, element.last_present.is_some());
                // Under eventual consistency any read may lag, even if none has so far.
                match fate(course, quiet.delay(read, element.known?.time), Some(lag_ns)) {
                    Fate::Either { is_within_lag: true } => {
                        format!(
                            "it had not settled, and other elements took up to {} to show",
                            seconds(lag_ns)
                        )
                    }
                    Fate::CutOff => "a fault may have cut its node off".to_owned(),
                    Fate::Either { .. } => "it began too soon to tell lag from a loss".to_owned(),
                    Fate::Stale | Fate::Lost => return None,
                }
            }
        };
        Some(format!("the read at event {} lacks {}, but {why}", read.index, quoted(element.value)))
    }

    fn fate(&self, element: &Element<'_>) -> ElementOutcome {
        let (present, absent) = (element.last_present, element.last_absent);
        let Some(known) = element.known else { return ElementOutcome::NeverRead };
        match (present, absent) {
            (Some(_), _) if absent < present => {
                ElementOutcome::Stable { latency_ms: self.invoked_ms(absent, known.time), absent }
            }
            (_, Some(read)) if present < absent && known.position < self.reads[read].operation.call => {
                ElementOutcome::Lost { latency_ms: self.invoked_ms(present, known.time), absent: read }
            }
            _ => ElementOutcome::NeverRead,
        }
    }
}

/// The elements in a read's result. Null (no item) is the empty set. `None` if the result is neither null nor a list.
fn elements_of(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Null => Some(&[]),
        Value::Array(values) => Some(values),
        _ => None,
    }
}
