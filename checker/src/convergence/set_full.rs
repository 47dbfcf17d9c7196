//! Sets: does every element that was added stay? Jepsen's `set-full`, for one set per key.
//!
//! Of each element, from its last `add` on:
//!
//! - It is *known* from the first completion that shows that it is there: of its `add`, or of a read that has
//!   it.
//! - *Last present* and *last absent* are the latest-invoked reads with it and without it, among the answered
//!   ones that completed after the `add` was invoked.
//! - It is **stable** if it was last present later than last absent, **lost** if it is known, was last absent
//!   later than last present, and that read was invoked after it was known; else **never read**.
//! - A stable element is **stale** if its *stable latency* is a millisecond or more: from when it was known to
//!   when the last read without it was invoked. The *lost latency* is the same, to the last read with it.
//!
//! The verdict is invalid for a lost element (`lost-element`), and for an element that is twice in one read
//! (`duplicate-element`; Jepsen means that, but its condition for it never holds). It is unknown where no
//! element was stable: nothing was shown then. A check made with [`SetFull::linearizable`] takes stale elements
//! for a violation too (`stale-element`). Beyond Jepsen, a read of what nobody had yet tried to add, or of what
//! was only added by operations that failed for certain, is `unexpected-element`, under the name that the check of provenance
//! gives it.
//!
//! **What is sound.** An indeterminate `add` makes an element known only once a read has it: until then it
//! may be absent. With lagging reads, that read may have come from the only node that had it, so it is not lost if a fault
//! may have destroyed that copy. An element that somebody tried to `remove`, in whatever way that ended but `fail`, may come
//! and go, so it is never lost, stable or stale: it is counted as `removed`. In a store that promises no more
//! than convergence a read may lag behind, so "lost" presumes that a set's last read is a final one. Where the
//! replicas themselves were read (`replica-read`), these decide: an element that one of them holds in the end is not
//! lost, whatever a read said (whether they agree is for [`super::replicas`] to say), and one that was acknowledged
//! before the end ([`super::final_state::responses`]), that nobody tried to remove, and that all of them were asked for and none holds
//! is lost, although an ordinary read may have shown it: that read had merged it from somewhere else. Without replica reads,
//! an element that every final read has is not lost, and one that only some have is `diverged`.
//!
//! All of it takes time linear in the number of operations and of elements read.

mod missing;
mod report;

use std::collections::{HashMap, HashSet};

use report::{Audit, WrongElement};
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use serde_json::Value;

use super::faults::{Fault, faults};
use super::final_reads::{Quiet, SETTLE, Timing, superseded};
use super::proof::Tally;
use super::sensitivity::{FaultKind, Scope, measure};
use crate::collections::ids::{Id, IdVec, ids};
use crate::history::{History, Key, Operation, Outcome, REPLICA_READ, ValueKey};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::{Budget, Check, CheckResult, Report};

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

    /// The check for sets whose reads must show every element that was there when they began.
    #[must_use]
    pub fn linearizable() -> Self {
        Self { linearizable: true }
    }
}

impl Check for SetFull {
    fn name(&self) -> &'static str {
        "set-full"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        self.examine(history, budget).into_result(history)
    }

    fn examine(&self, history: &History<'_>, _budget: &Budget) -> Report {
        let mut audit = Audit::new();
        let (objects, faults) = (history.by_key(), faults(history.events()));
        let quiet = Quiet::new(history.events(), SETTLE);
        let mut missing = Vec::new();
        for (key, operations) in &objects {
            let mut object = Object::new(*key, operations, &mut audit.findings);
            if !self.linearizable && !object.replicas {
                object.find_final_reads(&quiet, operations);
            }
            audit.reads(&mut object);
            audit.object(&object, self.linearizable, &faults, &mut missing);
        }
        audit.missing(history, missing);
        audit.report()
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::WriteLost], Scope::Key, history, plan)
    }
}

ids! {
    /// The number of an element of one set.
    ElementId;
    /// The number of a read of one set, in the order of their invocations.
    ReadId;
}

/// A completion that shows an element.
#[derive(Clone, Copy)]
struct Known {
    position: usize,
    time: u64,
}

/// One element of one set.
struct Element<'h> {
    value: &'h Value,
    /// The last `add`, and where it was invoked.
    add: &'h Operation<'h>,
    call: usize,
    first_add: &'h Operation<'h>,
    /// The first `add` that did not fail.
    attempted: Option<&'h Operation<'h>>,
    /// Somebody tried to remove it.
    removed: bool,
    known: Option<Known>,
    last_present: Option<ReadId>,
    last_absent: Option<ReadId>,
    /// Where an `add` of it was first acknowledged, and that add.
    acknowledged: Option<(usize, &'h Operation<'h>)>,
}

impl Element<'_> {
    fn is_shown_by(&mut self, position: usize, time: u64) {
        if position > self.call && self.known.is_none_or(|known| position < known.position) {
            self.known = Some(Known { position, time });
        }
    }
}

/// One read: its elements are a piece of [`Object::members`].
struct Read<'h> {
    operation: &'h Operation<'h>,
    ret: usize,
    members: std::ops::Range<usize>,
}

/// What became of an element. `absent` is the last read without it.
#[derive(PartialEq, Eq)]
enum Fate {
    Stable { latency_ms: u64, absent: Option<ReadId> },
    Lost { latency_ms: u64, absent: ReadId },
    NeverRead,
}

/// One set and its history.
struct Object<'h> {
    key: Option<&'h Key>,
    elements: IdVec<ElementId, Element<'h>>,
    reads: IdVec<ReadId, Read<'h>>,
    members: Vec<ElementId>,
    /// What the nodes held when they were last asked for what they hold themselves.
    held: FxHashSet<&'h Value>,
    /// Whether any of them was.
    replicas: bool,
    /// Otherwise, the final reads of clients.
    final_reads: Vec<ReadId>,
    /// Elements that reads had although nobody can have added them, and that they had twice.
    unexpected: Tally<ValueKey<'h>, WrongElement<'h>>,
    duplicates: Tally<ValueKey<'h>, WrongElement<'h>>,
}

impl<'h> Object<'h> {
    fn new(key: Option<&'h Key>, operations: &'h [Operation<'h>], findings: &mut Findings) -> Self {
        let mut object = Self {
            key,
            elements: IdVec::default(),
            reads: IdVec::default(),
            members: Vec::new(),
            held: HashSet::default(),
            replicas: false,
            final_reads: Vec::new(),
            unexpected: Tally::new(),
            duplicates: Tally::new(),
        };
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

    /// Takes in one answered read; reads come in the order of their invocations.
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

    fn find_final_reads(&mut self, quiet: &Quiet<'_>, operations: &[Operation<'_>]) {
        let last = quiet.final_reads(operations);
        let is_final =
            |read: &Read<'_>| last.reads.binary_search_by_key(&read.operation.call, |last| last.call).is_ok();
        if last.timing == Timing::Settled {
            self.final_reads =
                self.reads.pairs().filter(|(_, read)| is_final(read)).map(|(id, _)| id).collect();
        }
    }

    /// Of each element, how many final reads have it, and the last of them that is not superseded.
    fn in_final_reads(&self) -> IdVec<ElementId, (usize, Option<ReadId>)> {
        let mut holders = IdVec::from(vec![(0, None); self.elements.len()]);
        let mut counted = IdVec::from(vec![None; self.elements.len()]);
        let is_superseded = superseded(self.final_reads.iter().map(|&read| self.reads[read].operation));
        for &read in &self.final_reads {
            let current = Some(read).filter(|_| !is_superseded(self.reads[read].operation));
            for &id in &self.members[self.reads[read].members.clone()] {
                let (count, last) = &mut holders[id];
                *count += usize::from(counted[id].replace(read) != Some(read));
                *last = current.or(*last);
            }
        }
        holders
    }

    /// Finds each element's last read without it. The reads are gone through from the last one back, with the
    /// elements that were in all of them: each step costs no more than the read has elements, and those that
    /// fall away.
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

    /// Reads invoked before an element's `add` count too if they completed after that invocation. They make a
    /// difference only where no later read has the element, and one of them does.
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

    fn read_at(&self, number: ReadId) -> &Read<'h> {
        &self.reads[number]
    }

    fn invoked_ms(&self, number: Option<ReadId>, since: u64) -> u64 {
        let time = number.map_or(0, |number| self.read_at(number).operation.invocation.time + 1);
        time.saturating_sub(since) / NANOSECONDS_PER_MS
    }

    /// Whether an element was never acknowledged, and a fault may have destroyed its only copy before it was missed.
    fn may_be_destroyed(&self, element: &Element<'_>, faults: &[Fault<'_>]) -> bool {
        let missed = element.last_absent.map_or(0, |read| self.read_at(read).ret);
        element.acknowledged.is_none() && faults.iter().any(|fault| fault.destroys_data(element.call, missed))
    }

    fn fate(&self, element: &Element<'_>) -> Fate {
        let (present, absent) = (element.last_present, element.last_absent);
        let Some(known) = element.known else { return Fate::NeverRead };
        match (present, absent) {
            (Some(_), _) if absent < present => {
                Fate::Stable { latency_ms: self.invoked_ms(absent, known.time), absent }
            }
            (_, Some(read)) if present < absent && known.position < self.read_at(read).operation.call => {
                Fate::Lost { latency_ms: self.invoked_ms(present, known.time), absent: read }
            }
            _ => Fate::NeverRead,
        }
    }
}

/// The elements of a set as it was read. Where there is no item, there are none.
fn elements_of(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Null => Some(&[]),
        Value::Array(values) => Some(values),
        _ => None,
    }
}
