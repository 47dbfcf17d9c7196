//! What one read of a set should return for each element, given the adds and removes. The report shows this as a table.
//!
//! The parameter `case` is the finding with its history. Its *subject* is the element that it is about, and its *proof* is the
//! operations that show the violation. An *entry* is one element, with its writes and whether the read must return it. A *replica
//! read* returns one node's local state.

use std::collections::{BTreeSet, HashMap, HashSet};

use serde_json::Value;

use super::finding_in_history::{FindingInHistory, may_affect, precedes};
use crate::anomaly::{DIVERGED, DUPLICATE_ELEMENT, SIBLING_LOST, UNEXPECTED_ELEMENT};
use crate::finding::Facts;
use crate::finding::details::{Element, ElementRow, Elements, Mismatch, Presence};
use crate::finding::facts::object::ObjectFacts;
use crate::finding::facts::provenance::ProvenanceFacts;
use crate::history::{Operation, Outcome};

/// How many of a finding's earlier operations are searched for a read that shows an element to be present.
const WITNESSES_MAX: usize = 4;

struct Entry<'h> {
    value: &'h Value,
    /// All its adds and removes, by invocation.
    writes: Vec<Operation<'h>>,
    expected: Presence,
    /// How often the read returned it.
    count: usize,
}

impl<'h> Entry<'h> {
    fn mismatch(&self) -> Option<Mismatch> {
        match (self.expected, self.count) {
            (Presence::Present(_), 0) => Some(Mismatch::Missing),
            (Presence::NotAdded(_), 1..) => Some(Mismatch::Unexpected),
            (_, 2..) => Some(Mismatch::Repeated),
            (Presence::Absent(_), 1) => Some(Mismatch::Removed),
            _ => None,
        }
    }

    /// The element's writes with the function `f` (`add` or `remove`) that may have taken effect before `read` completed.
    fn effective(&self, f: &str, read: &Operation<'_>) -> impl Iterator<Item = &Operation<'h>> {
        self.writes.iter().filter(move |op| op.f() == f && may_affect(op, read))
    }

    /// The index of the last write with the function `f` that was acknowledged before `read` began. `None` unless it
    /// follows every write with the function `opposite` that may affect the read. One is `add`, and the other `remove`.
    fn settled_by(&self, f: &str, opposite: &str, read: &Operation<'_>) -> Option<u64> {
        let last = self.writes.iter().rfind(|op| op.f() == f && precedes(op, read))?;
        self.effective(opposite, read).all(|other| precedes(other, last)).then_some(last.index)
    }

    fn presence(&self, case: FindingInHistory<'_, '_>, read: &Operation<'_>) -> Presence {
        if let Some(add) = self.covered_add(case).or_else(|| self.settled_by("add", "remove", read)) {
            Presence::Present(add)
        } else if case.setting.initial.is_none() && self.effective("add", read).next().is_none() {
            Presence::NotAdded(self.writes.iter().find(|op| op.f() == "add").map(|add| add.index))
        } else {
            self.settled_by("remove", "add", read).map_or(Presence::Either, Presence::Absent)
        }
    }

    /// For a finding of a lost sibling, the index of this element's acknowledged add in the proof. The read's version vector
    /// covers that add, even if the two overlap in time. `None` for other findings, or if the element has a remove.
    fn covered_add(&self, case: FindingInHistory<'_, '_>) -> Option<u64> {
        if case.anomaly.kind != SIBLING_LOST || self.writes.iter().any(|op| op.f() != "add") {
            return None;
        }
        let acknowledged = self.writes.iter().filter(|op| op.outcome() == Outcome::Ok);
        acknowledged.map(|add| add.index).find(|index| case.anomaly.ops.contains(index))
    }

    fn element(&self) -> Element {
        Element {
            value: self.value.clone(),
            expected: self.expected,
            count: self.count,
            mismatch: self.mismatch(),
        }
    }
}

/// The elements that a successful read or replica read returned. A set that does not exist has none. `None` for any other
/// operation, or a result that is not a list.
#[must_use]
pub fn returned<'h>(op: &Operation<'h>) -> Option<&'h [Value]> {
    let is_read = (op.f() == "read" || op.is_replica_read()) && op.outcome() == Outcome::Ok;
    match is_read.then(|| op.result())?? {
        Value::Null => Some(&[]),
        value => value.as_array().map(Vec::as_slice),
    }
}

/// The elements that a replica read requested. `None` if it requested all, or `read` is not a replica read.
#[must_use]
pub fn asked<'h>(read: &Operation<'h>) -> Option<&'h Vec<Value>> {
    read.invocation.value.as_array().filter(|_| read.is_replica_read())
}

pub(super) fn compare<'h>(case: FindingInHistory<'_, 'h>, read: &Operation<'h>) -> Option<Elements> {
    // Replicas that disagree are compared with each other.
    if case.check == "convergence" && case.anomaly.kind == DIVERGED {
        return None;
    }

    let mut entries = entries(case, read)?;
    // An element whose add is indeterminate is still required if an earlier read that the finding cites returned it.
    for earlier in case.story().iter().rev().filter(|op| precedes(op, read)).take(WITNESSES_MAX) {
        learn(&mut entries, earlier, read);
    }

    let at = subject(case, &entries)?;
    let subject = entries[at].element();
    for other in entries.iter_mut().filter(|other| *other.value != subject.value) {
        other.expected = excuse(case, other.mismatch(), subject.mismatch).unwrap_or(other.expected);
    }

    let alike = entries.iter().filter(|other| other.mismatch() == subject.mismatch).count() - 1;
    Some(Elements { read: read.index, subject, alike, rows: rows(&entries, at) })
}

/// An entry for each element that the read returned or could have, in the order of their first writes, with those that nobody
/// wrote last. `None` unless `read` is a successful read of a set.
fn entries<'h>(case: FindingInHistory<'_, 'h>, read: &Operation<'h>) -> Option<Vec<Entry<'h>>> {
    let writes = case.of_key().filter(|op| matches!(op.f(), "add" | "remove"));
    let mentions =
        writes.map(|op| (op.argument(), Some(*op))).chain(returned(read)?.iter().map(|one| (one, None)));

    let mut entries = Vec::new();
    let mut indexes = HashMap::new();
    for (value, write) in mentions {
        let index = *indexes.entry(value).or_insert_with(|| {
            entries.push(Entry { value, writes: Vec::new(), expected: Presence::Either, count: 0 });
            entries.len() - 1
        });
        entries[index].writes.extend(write);
        entries[index].count += usize::from(write.is_none());
    }
    for entry in &mut entries {
        entry.expected = entry.presence(case, read);
    }

    let asked: Option<HashSet<&Value>> = asked(read).map(|asked| asked.iter().collect());
    entries.retain(|entry| {
        let is_asked = asked.as_ref().is_none_or(|asked| asked.contains(entry.value));
        entry.count > 0 || (is_asked && !matches!(entry.expected, Presence::NotAdded(_)))
    });
    Some(entries)
}

/// Marks an element that `read` was free to return or omit as required, if the read `earlier` returned it and no remove can
/// have followed.
fn learn(entries: &mut [Entry<'_>], earlier: &Operation<'_>, read: &Operation<'_>) {
    let seen: HashSet<&Value> = returned(earlier).into_iter().flatten().collect();
    for entry in
        entries.iter_mut().filter(|entry| entry.expected == Presence::Either && seen.contains(entry.value))
    {
        if entry.effective("remove", read).all(|remove| precedes(remove, earlier)) {
            entry.expected = Presence::Present(earlier.index);
        }
    }
}

fn stated_element(facts: &Facts) -> Option<&Value> {
    use ObjectFacts::{LostWrite, MissedWrite, RepeatedElement, Resurrected, StaleRead, UndoneByFailedWrite};
    use ProvenanceFacts::{FailedWrite, LaterWrite, NoWrite};
    match facts {
        Facts::Eventual(facts) => facts.element(),
        Facts::Object(
            StaleRead { miss, .. }
            | MissedWrite { miss }
            | LostWrite { miss, .. }
            | Resurrected { miss, .. }
            | UndoneByFailedWrite { miss, .. },
        ) => Some(&miss.value),
        Facts::Object(RepeatedElement { element, .. }) => Some(element),
        Facts::Provenance(
            NoWrite { observation } | FailedWrite { observation, .. } | LaterWrite { observation, .. },
        ) => Some(&observation.observed),
        _ => None,
    }
}

/// The index in `entries` of the wrong element that the finding is about: the one that it names, or else the first that fits
/// it. `None` if the read is not wrong about such an element.
fn subject(case: FindingInHistory<'_, '_>, entries: &[Entry<'_>]) -> Option<usize> {
    let first = |wanted: &dyn Fn(&Entry<'_>) -> bool| {
        entries.iter().position(|entry| entry.mismatch().is_some() && wanted(entry))
    };
    if let Some(element) = stated_element(case.facts) {
        return first(&|entry| entry.value == element);
    }

    // Findings of a search, and stored ones without facts, name no element. Infer it from the operations they cite.
    let writes = case.proof().into_iter().filter(|op| matches!(op.f(), "add" | "remove"));
    let excluded = case.anomaly.dropped.iter().flat_map(|dropped| &dropped.about);
    let cited: HashSet<&Value> = writes.map(|op| op.argument()).chain(excluded).collect();
    let is_unexpected = |entry: &Entry<'_>| entry.mismatch() == Some(Mismatch::Unexpected);
    match case.anomaly.kind.as_str() {
        DUPLICATE_ELEMENT => first(&|entry| entry.count > 1),
        UNEXPECTED_ELEMENT => first(&is_unexpected),
        _ if !cited.is_empty() => first(&|entry| cited.contains(entry.value)),
        _ if case.check == "linearizable" => first(&|_| true),
        _ => first(&is_unexpected),
    }
}

/// A weaker expectation for an element other than the finding's subject, if its mismatch may be legitimate: the read may lag,
/// or a merge may have restored it. Otherwise `None`. `other` is that element's mismatch, and `subject` is the subject's.
fn excuse(
    case: FindingInHistory<'_, '_>,
    other: Option<Mismatch>,
    subject: Option<Mismatch>,
) -> Option<Presence> {
    match other? {
        Mismatch::Missing | Mismatch::Removed if case.check != "linearizable" && other != subject => {
            Some(Presence::Lagging)
        }
        // Merging concurrent versions may restore a removed element.
        Mismatch::Removed if case.check == "convergence" || case.setting.model == "cart" => {
            Some(Presence::Either)
        }
        _ => None,
    }
}

/// The rows of the table: the element at `at`, its neighbours, and the nearest correct element on each side, which
/// shows where a run of wrong ones ends. The other elements are summarised.
fn rows(entries: &[Entry<'_>], at: usize) -> Vec<ElementRow> {
    let is_right = |index: &usize| entries[*index].mismatch().is_none();
    let mut indexes: BTreeSet<usize> = (at.saturating_sub(1)..entries.len().min(at + 2)).collect();
    indexes.extend((0..at).rev().find(is_right));
    indexes.extend((at..entries.len()).find(is_right));

    let mut rows = Vec::new();
    let mut from = 0;
    for index in indexes.into_iter().chain([entries.len()]) {
        let all: Vec<Mismatch> = entries[from..index].iter().filter_map(Entry::mismatch).collect();
        let mismatch = all.first().copied().filter(|first| all.iter().all(|other| other == first));
        if index > from {
            rows.push(ElementRow::Omitted { right: index - from - all.len(), wrong: all.len(), mismatch });
        }
        rows.extend(entries.get(index).map(|entry| ElementRow::Listed(entry.element())));
        from = index + 1;
    }
    rows
}
