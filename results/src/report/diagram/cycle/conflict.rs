//! The steps that contradict each other in a finding, where no cycle shows them.
//!
//! A finding names its transactions but not their steps, so each kind's steps are looked up again here.

use std::collections::HashMap;

use growler_checker::anomaly::{self, admits, dynamodb};
use growler_checker::history::Outcome;
use growler_checker::verdict::Anomaly;
use serde_json::Value;

use super::transaction::{Step, Transaction, key_name, text};

/// Keys, and reads or writes of one key, that are compared.
const COMPARED_MAX: usize = 200;

/// A transaction, and one of its steps.
type Place = (usize, usize);

/// The steps of a finding's transactions on one key.
struct Steps<'a, 'h> {
    members: &'a mut [Transaction<'h>],
    key: &'h Value,
    reads: Vec<Place>,
    writes: Vec<Place>,
}

/// Marks the contradicting steps, and returns the headline. None if they are not found.
pub(super) fn mark(found: &Anomaly, members: &mut [Transaction<'_>]) -> Option<String> {
    // A read may repeat several elements. The finding is about the one whose writer it names.
    let is_duplicate = found.kind == anomaly::DUPLICATE_ELEMENT;
    mark_with(found, members, true).or_else(|| is_duplicate.then(|| mark_with(found, members, false))?)
}

fn mark_with(found: &Anomaly, members: &mut [Transaction<'_>], needs_writer: bool) -> Option<String> {
    let is_named = |key: &&Value| {
        let name = || key.as_str().map_or_else(|| key.to_string(), str::to_owned);
        found.key.as_ref().is_none_or(|named| named.to_string() == name())
    };
    let keys = members.iter().flat_map(|member| &member.steps).map(|step| step.key).filter(is_named);
    let keys: Vec<&Value> = keys.take(COMPARED_MAX).collect();
    keys.iter().enumerate().filter(|(at, key)| !keys[..*at].contains(key)).find_map(|(_, key)| {
        let mut steps = Steps::new(members, key);
        match found.kind.as_str() {
            anomaly::INTERNAL => steps.internal(),
            anomaly::FUTURE_READ => steps.future(),
            anomaly::INTERMEDIATE_READ => steps.intermediate(),
            anomaly::INCOMPATIBLE_ORDER => steps.incompatible().or_else(|| steps.reordered()),
            anomaly::LOST_UPDATE => steps.lost_update(),
            anomaly::PHANTOM_VALUE => steps.phantom(&found.explanation),
            kind if admits(anomaly::ABORTED_READ, kind) => steps.aborted(),
            kind @ (anomaly::DUPLICATE_ELEMENT | dynamodb::TOKEN_APPLIED_TWICE) => {
                steps.duplicate(kind, needs_writer)
            }
            _ => None,
        }
    })
}

/// Marks an acknowledged write that no response shows, beside its transaction's other writes. Returns that transaction's
/// position and the headline. Only the check knows all responses, so the write is the one that its explanation names.
pub(super) fn unapplied(found: &Anomaly, members: &mut [Transaction<'_>]) -> Option<(usize, String)> {
    let outcome = match found.kind.as_str() {
        dynamodb::PARTIAL_TRANSACTION => "committed only in part",
        anomaly::LOST_WRITE => "was acknowledged, then lost",
        _ => return None,
    };
    let (_, claim) = found.explanation.split_once(" acknowledged the write of ")?;
    members.iter_mut().enumerate().find_map(|(at, member)| {
        let title = member.title();
        let is_lost = |step: &&mut Step<'_>| {
            !step.is_read() && claim.starts_with(&format!("{} to key {}, ", step.value, step.key))
        };
        let lost = member.steps.iter_mut().find(is_lost)?;
        lost.mark(Some(lost.value), "never seen".to_owned());
        let (value, key) = (text(lost.value), key_name(lost.key));
        member.steps.iter_mut().filter(|step| !step.is_read()).for_each(|step| step.show(None));
        Some((at, format!("{title} {outcome}: no response shows its write of {value} to {key}")))
    })
}

fn pairs(one: &[Place], other: &[Place]) -> impl Iterator<Item = (Place, Place)> {
    one.iter().flat_map(move |&one| other.iter().map(move |&other| (one, other)))
}

impl<'a, 'h> Steps<'a, 'h> {
    fn new(members: &'a mut [Transaction<'h>], key: &'h Value) -> Self {
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        for (by, member) in members.iter().enumerate() {
            for (at, step) in member.steps.iter().enumerate().filter(|(_, step)| step.key == key) {
                if !step.is_read() {
                    writes.push((by, at));
                } else if member.op.outcome() == Outcome::Ok || !step.value.is_null() {
                    reads.push((by, at));
                }
            }
        }
        reads.truncate(COMPARED_MAX);
        writes.truncate(COMPARED_MAX);
        Self { members, key, reads, writes }
    }

    fn step(&self, (by, at): Place) -> &Step<'h> {
        &self.members[by].steps[at]
    }

    fn value(&self, place: Place) -> &'h Value {
        self.step(place).value
    }

    fn show(&mut self, (by, at): Place, element: &Value) {
        self.members[by].steps[at].show(Some(element));
    }

    fn mark(&mut self, (by, at): Place, element: &Value, remark: impl Into<String>) {
        self.members[by].steps[at].mark(Some(element), remark.into());
    }

    fn title(&self, (by, _): Place) -> String {
        self.members[by].title()
    }

    /// `GetItem T2 read 17 in k4`.
    fn saw(&self, read: Place, value: &Value) -> String {
        format!("{} read {} in {}", self.title(read), text(value), key_name(self.key))
    }

    /// A read, and a write whose value it returned.
    fn observed(&self, accept: impl Fn(Place, Place) -> bool) -> Option<(Place, Place)> {
        pairs(&self.reads, &self.writes)
            .find(|&(read, write)| self.step(read).has(self.value(write)) && accept(read, write))
    }

    /// The same transaction's next write of the key.
    fn next_write(&self, after: Place) -> Option<Place> {
        self.writes.iter().copied().find(|&write| write.0 == after.0 && write > after)
    }

    fn internal(&mut self) -> Option<String> {
        let (read, write) = self.reads.iter().find_map(|&read| {
            let own = self.writes.iter().rev().filter(|write| write.0 == read.0 && **write < read);
            let step = self.step(read);
            // A list must end with all of them, and a register must hold the last.
            let mut seen = step.elements().iter().rev();
            let is_whole = step.list().is_some() && !step.is_partial();
            let mut own = own.take(if is_whole { usize::MAX } else { seen.len() });
            Some((read, *own.find(|&&write| seen.next() != Some(self.value(write)))?))
        })?;
        let value = self.value(write);
        self.show(write, value);
        let (key, name) = (key_name(self.key), text(value));
        if self.step(read).has(value) {
            self.mark(read, value, format!("{name} misplaced"));
            return Some(format!(
                "{} read {key} with its own write of {name} out of place",
                self.title(read)
            ));
        }
        self.mark(read, value, format!("no {name}"));
        Some(format!("{} did not see its own write of {name} to {key}", self.title(read)))
    }

    fn future(&mut self) -> Option<String> {
        let (read, write) = self.observed(|read, write| read.0 == write.0 && read < write)?;
        let value = self.value(write);
        self.show(write, value);
        self.mark(read, value, "not written yet");
        Some(format!("{} before it wrote that value itself", self.saw(read, value)))
    }

    fn aborted(&mut self) -> Option<String> {
        let failed = |(by, _): Place| self.members[by].op.outcome() == Outcome::Fail;
        let (read, write) = self.observed(|read, write| failed(write) && !failed(read))?;
        let value = self.value(write);
        self.mark(write, value, "failed");
        self.mark(read, value, format!("has {}", text(value)));
        Some(format!("{}, although {}, which wrote it, failed", self.saw(read, value), self.title(write)))
    }

    fn intermediate(&mut self) -> Option<String> {
        let (read, write) = self.observed(|read, write| {
            read.0 != write.0
                && self.next_write(write).is_some_and(|next| !self.step(read).has(self.value(next)))
        })?;
        let next = self.next_write(write)?;
        let (value, last) = (self.value(write), self.value(next));
        self.show(write, value);
        self.show(next, last);
        self.mark(read, value, format!("no {}", text(last)));
        let (saw, writer) = (self.saw(read, value), self.title(write));
        Some(format!("{saw} from the middle of {writer}, before its write of {}", text(last)))
    }

    fn incompatible(&mut self) -> Option<String> {
        let (reads, position, values) = pairs(&self.reads, &self.reads).find_map(|(one, other)| {
            let lists = [self.step(one).list().filter(|_| one < other)?, self.step(other).list()?];
            let start = lists[0].0.max(lists[1].0);
            let [left, right] = lists.map(|(skipped, elements)| elements.iter().skip(start - skipped));
            let ((left, right), position) = left.zip(right).zip(start + 1..).find(|((a, b), _)| a != b)?;
            Some(([one, other], position, [left, right]))
        })?;
        for (read, value) in reads.into_iter().zip(values) {
            values.iter().for_each(|value| self.show(read, value));
            self.mark(read, value, format!("{} at position {position}", text(value)));
        }
        let (saw, other) = (self.saw(reads[0], values[0]), self.title(reads[1]));
        Some(format!("{saw} at position {position}, where {other} read {}", text(values[1])))
    }

    fn reordered(&mut self) -> Option<String> {
        let (read, first, second) = pairs(&self.reads, &self.writes).find_map(|(read, first)| {
            let second = self.next_write(first)?;
            let position = |write| self.step(read).elements().iter().position(|one| one == self.value(write));
            let later = position(second)?;
            let is_reversed =
                position(first).map_or(!self.step(read).is_partial(), |earlier| later < earlier);
            is_reversed.then_some((read, first, second))
        })?;
        let (one, other) = (self.value(first), self.value(second));
        self.show(first, one);
        self.show(second, other);
        self.show(read, one);
        self.mark(read, other, format!("{} first", text(other)));
        let (saw, writer) = (self.saw(read, other), self.title(first));
        Some(format!("{saw} ahead of {}, although {writer} appended them in the other order", text(one)))
    }

    fn lost_update(&mut self) -> Option<String> {
        let (reads, writes) = pairs(&self.reads, &self.reads).find_map(|(one, other)| {
            let writes = [self.next_write(one)?, self.next_write(other)?];
            (one.0 < other.0 && self.value(one) == self.value(other)).then_some(([one, other], writes))
        })?;
        for (read, write) in reads.into_iter().zip(writes) {
            self.mark(read, self.value(read), "same version");
            self.show(write, self.value(write));
        }
        let ([one, other], old) = (reads.map(|read| self.title(read)), self.step(reads[0]).folded());
        Some(format!("Lost update: {one} and {other} both replaced {old} in {}", key_name(self.key)))
    }

    /// Only the check knows all writes, so the value is the one that its explanation names.
    fn phantom(&mut self, explanation: &str) -> Option<String> {
        let (claim, _) = explanation.split_once(&format!(" from {}, which was never written", self.key))?;
        let value: Value = serde_json::from_str(claim.split_once(" read ")?.1).ok()?;
        let read = self.reads.iter().copied().find(|&read| self.step(read).has(&value))?;
        self.mark(read, &value, "never written");
        Some(format!("{}, which no transaction wrote", self.saw(read, &value)))
    }

    fn duplicate(&mut self, kind: &str, needs_writer: bool) -> Option<String> {
        let mut seen = HashMap::new();
        let (value, sightings) = self.reads.iter().find_map(|&read| {
            let (skipped, elements) = self.step(read).list()?;
            elements.iter().zip(skipped + 1..).find_map(|(value, position)| {
                let first = *seen.entry(value).or_insert((read, position));
                let fits = || !needs_writer || self.writes.iter().any(|&write| self.value(write) == value);
                (first.1 != position && fits()).then_some((value, [first, (read, position)]))
            })
        })?;
        let [(one, first), (other, second)] = sightings;
        let (key, name) = (key_name(self.key), text(value));
        if one == other {
            self.mark(one, value, format!("{name} twice"));
        } else {
            sightings.into_iter().for_each(|(read, at)| self.mark(read, value, format!("at position {at}")));
        }
        let write = self.writes.iter().copied().find(|&write| self.value(write) == value);
        write.into_iter().for_each(|write| self.show(write, value));
        let positions = format!("at positions {} and {}", first.min(second), first.max(second));
        Some(match write.filter(|_| kind == dynamodb::TOKEN_APPLIED_TWICE).map(|write| self.title(write)) {
            Some(writer) => {
                format!(
                    "{writer} was applied twice despite its ClientRequestToken: {key} has {name} {positions}"
                )
            }
            None => format!("{name} is in {key} twice, {positions}"),
        })
    }
}
