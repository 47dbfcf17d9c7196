//! Excludes from an object the observations that its causes explain. `evidence/certificate/semantics.rs` does the same from
//! a finding's `dropped`.
//!
//! This lets the linearizability check for any model continue after a finding. A *cause* is one fault that a scan of the
//! history identified, with the wrong responses that it explains. An *entry* is an operation that constrains the order. To
//! *weaken* an operation is to ignore its response and make its effect optional.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::super::general::{END, Job};
use super::{Entry, Modelled, Object, Said, Vocabulary, Weak};
use crate::collections::index_sort::IndexSort;
use crate::history::{Event, EventType, Moment, Operation, Outcome, ValueKey};
use crate::provenance::causes::{Cause, Exclusion};
use crate::specification::register::Symbol;
use crate::verdict::{Dropped, Facet};

/// For each operation whose failure a cause excludes, an `info` completion to use instead. The keys are indices in
/// `operations`.
pub(super) fn indeterminate(operations: &[Operation<'_>], causes: &[Cause<'_>]) -> BTreeMap<usize, Event> {
    let mut completions = BTreeMap::new();
    for exclusion in causes.iter().flat_map(|cause| &cause.exclusions) {
        if let &Exclusion::Failure(index) = exclusion
            && let Some(failure) = operations[index].completion
        {
            completions.entry(index).or_insert_with(|| Event { kind: EventType::Info, ..failure.clone() });
        }
    }
    completions
}

/// What remains of an object after the exclusions of its causes. They are applied in batches, when the object is next
/// needed.
pub(super) struct Remainder<'c, O> {
    object: Object<'c, O>,
    completions: &'c BTreeMap<usize, Event>,
    exclusions: Vec<&'c Exclusion<'c>>,
    /// How many of `exclusions` have been applied to the object.
    applied: usize,
}

impl<'c, O: Clone + Eq> Remainder<'c, O> {
    pub(super) fn new(object: Object<'c, O>, completions: &'c BTreeMap<usize, Event>) -> Self {
        Self { object, completions, exclusions: Vec::new(), applied: 0 }
    }

    /// Queues the exclusions of `cause`, and returns them in the form of a finding's `dropped`, one for each operation.
    /// `original` is the object before any exclusion.
    pub(super) fn exclude(&mut self, cause: &'c Cause<'c>, original: &Object<'_, O>) -> Vec<Dropped> {
        let mut dropped: BTreeMap<usize, Dropped> = BTreeMap::new();
        for exclusion in &cause.exclusions {
            let (index, facet) = match *exclusion {
                Exclusion::Failure(index) | Exclusion::Once(index) => (index, Facet::Acknowledgements),
                Exclusion::Part(index, _) | Exclusion::Repetitions(index, _) => (index, Facet::Reads),
                Exclusion::Whole(index) => match original.entry_of(index) {
                    Some(at) => (index, original.entries[at].said.facet()),
                    None => continue,
                },
            };
            let whole = Dropped::whole(Some(original.ops[index].index), facet);
            let own = dropped.entry(index).or_insert(whole);
            if let Exclusion::Part(_, part) = *exclusion {
                own.about.push(part.clone());
            }
            self.exclusions.push(exclusion);
        }
        dropped.into_values().collect()
    }

    /// Applies the queued exclusions, and returns what remains of the object.
    pub(super) fn object<V: Vocabulary<Op = O>>(&mut self, check: &Modelled<V>) -> &mut Object<'c, O> {
        let mut rewritten = None::<Vec<Operation<'c>>>;
        for &exclusion in &self.exclusions[self.applied..] {
            let (index, completion) = match exclusion {
                Exclusion::Failure(index) => (*index, self.completions.get(index)),
                Exclusion::Repetitions(index, completion) => (*index, Some(&**completion)),
                _ => continue,
            };
            rewritten.get_or_insert_with(|| self.object.ops.clone())[index].completion = completion;
        }
        // Rebuild the whole object, because one changed completion can change how other operations are weakened.
        if let Some(Ok(object)) = rewritten.map(|operations| check.object(self.object.key, operations)) {
            (self.object, self.applied) = (object, 0);
        }
        if self.applied < self.exclusions.len() {
            apply(&check.vocabulary, &mut self.object, &self.exclusions[self.applied..]);
            self.applied = self.exclusions.len();
        }
        &mut self.object
    }
}

fn apply<V: Vocabulary>(vocabulary: &V, object: &mut Object<'_, V::Op>, exclusions: &[&Exclusion<'_>]) {
    let symbols: FxHashMap<ValueKey<'_>, Symbol> =
        object.parts.iter().map(|&part: &&Value| part.into()).zip(0..).collect();
    let (mut whole, mut parts, mut again) =
        (BTreeSet::new(), BTreeMap::<usize, Vec<Symbol>>::new(), Vec::new());
    for exclusion in exclusions {
        match **exclusion {
            Exclusion::Whole(index) | Exclusion::Failure(index) => _ = whole.insert(index),
            Exclusion::Part(index, part) => parts.entry(index).or_default().extend(symbols.get(&part.into())),
            Exclusion::Once(index) => {
                again.extend(object.entry_of(index).and_then(|at| object.entries[at].repeated(&object.ops)));
            }
            Exclusion::Repetitions(..) => {}
        }
    }
    for (index, parts) in parts {
        if let Some(at) = object.entry_of(index) {
            let said = &mut object.entries[at].said;
            said.op = vocabulary.without(&said.op, &parts);
        }
    }
    object.set_aside(|_, entry| whole.contains(&entry.op));
    if !again.is_empty() {
        object.entries.extend(again);
        object.entries.index_sort_by_key(|entry| entry.op);
    }
}

impl<O: Clone + Eq> Object<'_, O> {
    /// The index in `entries` of the operation `ops[index]`, if it has an entry.
    pub(super) fn entry_of(&self, index: usize) -> Option<usize> {
        let at = self.entries.partition_point(|entry| entry.op < index);
        self.entries.get(at).filter(|entry| entry.op == index).map(|_| at)
    }

    /// Whether this check examines the response of `ops[index]`: it has an entry, is `ok`, and is not eventually consistent.
    pub(super) fn examines(&self, index: usize) -> bool {
        self.entry_of(index).is_some()
            && self.ops[index].outcome() == Outcome::Ok
            && !self.ops[index].is_eventual()
    }

    /// Permanently weakens the entries for which `is_aside` holds. Read-only ones are removed, which shifts the indices
    /// of later entries.
    pub(super) fn set_aside(&mut self, is_aside: impl Fn(usize, &Entry<O>) -> bool) {
        let entries = std::mem::take(&mut self.entries).into_iter().enumerate();
        let left = |(at, entry): (usize, Entry<O>)| {
            if is_aside(at, &entry) { entry.weakened() } else { Some(entry) }
        };
        self.entries = entries.filter_map(left).collect();
    }
}

impl<O: Clone + Eq> Entry<O> {
    /// This entry in its weakened form. `None` if weakening leaves nothing of it, as for a read.
    fn weakened(mut self) -> Option<Self> {
        let Job { op, call, ret, must } = self.weak_job()?;
        self.said.op = op;
        (self.call, self.ret, self.must) = (call, ret, must);
        Some(self)
    }

    /// An optional entry that applies this entry's effect a second time, at any moment after its invocation. `None` for
    /// a read-only entry.
    fn repeated(&self, operations: &[Operation<'_>]) -> Option<Self> {
        let (op, call) = (self.weak_job()?.op, Moment::of(operations[self.op].call));
        let said = Said { weak: Weak::InTime(op.clone()), op };
        Some(Self { op: self.op, call, ret: END, must: false, said })
    }
}
