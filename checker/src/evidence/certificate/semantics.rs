//! The shared semantics of all models but registers (`docs/reference/interface.md#functions-and-values`), and the weak
//! form of each operation (`docs/reference/interface.md#certificates`).
//!
//! This is part of the verifier of linearizability counterexamples. An operation's *full* form is as recorded. Its *weak* form,
//! used when it is outside the counterexample, is what the table lists. An *exclusion* (`dropped`) is an observation that an
//! earlier finding removed from the history, and a *facet* is a kind of observation.
//!
//! | model | what is left | when |
//! |---|---|---|
//! | `counter` | an addition, without what it found | in time |
//! | `set` | an `add`; a `remove` | free; in time |
//! | `queue` | an `enqueue`; a `dequeue` of whatever is first | free; in time |
//! | `queue` | what a `drain` took | free |
//! | `queue` of unique elements, for a named anomaly | an `enqueue`; what was taken | free |
//! | `unordered-queue` | an `enqueue`; what was taken | free |
//! | `kv` | a `put`, an `append` | free |
//! | `mutex` | an `acquire` without its token; a `release` | in time |
//! | `multi-register` | what was written; the same, if something was deleted | free; in time |
//!
//! *In time* means within the operation's interval, and *free* at any moment of the run. Both are optional. A free write
//! keeps its interval if another operation that did not fail writes the same value. Reads have no weak form.
//!
//! Like `register_semantics`, this expects a validated history, and ignores operations that the model does not define.
//!
//! In a register, a write is free and keeps its condition, and a delete is in time. An indeterminate dequeue of an
//! `unordered-queue` is in time. A `queue` of unique elements is weakened like an `unordered-queue`, unless the anomaly
//! is `nonlinearizable` and nothing drains the queue.
//!
//! Outside registers, `dropped` has two more effects on later proofs. A failed operation that was found to be applied
//! counts as indeterminate. An operation that was applied twice (`double-apply`) is not weakened, and may take effect
//! once more.
//!
//! If a finding is left out of the list, a listed one carries the `dropped` entries that later proofs need.

use std::collections::{HashMap, HashSet};

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::strength::Strength;
use super::symbols::{Symbol, Symbols};
use crate::history::{Moment, Operation, Outcome};
use crate::specification::{END, Job};
use crate::verdict::{Dropped, Facet};

/// An operation's full and weak forms.
pub(super) struct Interpretation<O> {
    /// Its effect and its response.
    pub(super) full: O,
    /// Its weak form; none for a read.
    pub(super) weak: Option<Weak<O>>,
}

/// What weakening leaves of an operation.
pub(super) struct Weak<O> {
    pub(super) op: O,
    /// Whether it may apply at any moment, provided that no other operation writes the same value.
    pub(super) is_free: bool,
    /// The distinct values that it writes.
    pub(super) brings: Vec<WrittenValue>,
}

/// Identifies what a write wrote, so that writes of the same value can be found. It is a register and a value for
/// `multi-register`, and otherwise a value and a number for the kind of write.
pub(super) type WrittenValue = (Symbol, Symbol);

impl<O> Interpretation<O> {
    /// A read, which has no weak form.
    pub(super) fn look(full: O) -> Self {
        Self { full, weak: None }
    }

    /// An operation whose weak form keeps its interval.
    pub(super) fn in_time(full: O, weak: O) -> Self {
        Self { full, weak: Some(Weak { op: weak, is_free: false, brings: Vec::new() }) }
    }

    /// A write whose response carries no observation, and whose weak form may apply at any moment. `brings` is the value that it
    /// writes.
    pub(super) fn free(op: O, brings: WrittenValue) -> Self
    where
        O: Clone,
    {
        Self { full: op.clone(), weak: Some(Weak { op, is_free: true, brings: vec![brings] }) }
    }
}

/// A model's function that gives an operation's full and weak forms, or `None` if it has no effect or observation. The slice
/// lists the values that are excluded from its response, and `Symbols` interns values.
pub(super) type Reading<O> =
    for<'h> fn(&Operation<'h>, &[&'h Value], &mut Symbols<'h>) -> Option<Interpretation<O>>;

/// What earlier findings excluded.
#[derive(Default)]
pub(super) struct Excluded {
    pub(super) dropped: Vec<Dropped>,
    /// The indexes of the operations that may take effect once more, at any time after their invocations.
    pub(super) repeated: Vec<u64>,
}

/// The full and weak forms of the operations of `object` that have an effect or an observation after exclusions, and their
/// invocation indexes. The first list ends with an optional copy of each operation that was applied twice; these have no index.
pub(super) fn strengths<'h, O: Clone + Eq>(
    object: &[Operation<'h>],
    excluded: &'h Excluded,
    read: Reading<O>,
) -> (Vec<Strength<O>>, Vec<u64>) {
    let aside = ExclusionIndex::of(&excluded.dropped);
    let mut symbols = Symbols::with_room(object.len());
    let happened = |operation: &&Operation<'h>| match operation.outcome() {
        Outcome::Fail => operation.f() == "acquire" && operation.condition_failed(),
        Outcome::Ok | Outcome::Info => operation.f() != "replica-read",
    };
    let mut said = |operation: &'_ Operation<'h>| {
        let said = read(operation, aside.excluded_values(operation.index), &mut symbols)?;
        Some((*operation, said))
    };
    let said: Vec<(Operation<'h>, Interpretation<O>)> =
        object.iter().filter(happened).filter_map(&mut said).collect();
    let mut bringers: FxHashMap<WrittenValue, u32> = HashMap::default();
    for &brought in said.iter().filter_map(|(_, said)| said.weak.as_ref()).flat_map(|weak| &weak.brings) {
        *bringers.entry(brought).or_default() += 1;
    }
    let again = excluded.repeated.iter().filter_map(|index| {
        let (operation, said) =
            &said[said.binary_search_by_key(index, |(operation, _)| operation.index).ok()?];
        let job = Job {
            op: said.weak.as_ref()?.op.clone(),
            call: Moment::of(operation.call),
            ret: END,
            must: false,
        };
        Some(Strength { full: job.clone(), weak: Some(job) })
    });
    let again: Vec<Strength<O>> = again.collect();
    let left = |(operation, said): (Operation<'h>, Interpretation<O>)| {
        let facet = said.facet();
        let Strength { full, weak } = said.strength(&operation, |brought| bringers[brought] == 1);
        let full = if aside.has(operation.index, facet) { weak.clone()? } else { full };
        Some((Strength { full, weak }, operation.index))
    };
    let (mut strengths, indexes): (Vec<_>, Vec<_>) = said.into_iter().filter_map(left).unzip();
    strengths.extend(again);
    (strengths, indexes)
}

impl<O: Eq> Interpretation<O> {
    /// The facet whose exclusion weakens this operation: its observation if it has one, else its acknowledgement.
    fn facet(&self) -> Facet {
        let has_answer = self.weak.as_ref().is_none_or(|weak| weak.op != self.full);
        if has_answer { Facet::Reads } else { Facet::Acknowledgements }
    }

    /// Attaches intervals to the full and the weak form. A free weak form spans the whole run if each of its values `is_alone`,
    /// that is, has no other writer.
    fn strength(self, operation: &Operation<'_>, is_alone: impl Fn(&WrittenValue) -> bool) -> Strength<O> {
        let must = operation.outcome() != Outcome::Info;
        let (call, ret) =
            (Moment::of(operation.call), operation.ret.filter(|_| must).map_or(END, Moment::of));
        let weak = self.weak.map(|Weak { op, is_free, brings }| {
            let (call, ret) =
                if is_free && brings.iter().all(is_alone) { (Moment::START, END) } else { (call, ret) };
            Job { op, call, ret, must: false }
        });
        Strength { full: Job { op: self.full, call, ret, must }, weak }
    }
}

/// The exclusions of earlier findings, indexed for lookup.
struct ExclusionIndex<'d> {
    /// Operations whose whole response is excluded.
    answers: HashSet<u64>,
    /// Facets that are excluded from all responses.
    facets: Vec<Facet>,
    /// Values that are excluded from single responses.
    parts: HashMap<u64, Vec<&'d Value>>,
}

impl<'d> ExclusionIndex<'d> {
    fn of(dropped: &'d [Dropped]) -> Self {
        let mut aside = Self { answers: HashSet::new(), facets: Vec::new(), parts: HashMap::new() };
        for Dropped { op, facet, about } in dropped {
            match op {
                None => aside.facets.push(*facet),
                Some(op) if about.is_empty() => drop(aside.answers.insert(*op)),
                Some(op) => aside.parts.entry(*op).or_default().extend(about),
            }
        }
        aside
    }

    fn has(&self, index: u64, facet: Facet) -> bool {
        self.answers.contains(&index) || self.facets.contains(&facet)
    }

    /// The values that are excluded from this operation's response.
    fn excluded_values(&self, index: u64) -> &[&'d Value] {
        self.parts.get(&index).map_or(&[], Vec::as_slice)
    }
}
