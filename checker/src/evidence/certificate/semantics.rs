//! What `docs/contract.md#functions-and-values` says of every model but registers, and what weakening leaves of it
//! (`docs/contract.md#certificates`): a table for each model, in a file of its own.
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
//! *In time* is within its own interval, *free* at any moment of the run, and either may not have happened at all. What is
//! free is held to its time where another operation that did not fail brings the same. What only looked leaves nothing.
//!
//! Like `table` for registers, this reads histories that have been validated: an operation that its model has not says
//! nothing here.

pub(super) mod counter;
pub(super) mod kv;
pub(super) mod multi_register;
pub(super) mod mutex;
pub(super) mod queue;
pub(super) mod set;
pub(super) mod unordered_queue;

use std::collections::{HashMap, HashSet};

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::strength::Strength;
use super::symbols::{Symbol, Symbols};
use crate::history::{Moment, Operation, Outcome};
use crate::model::{END, Job};
use crate::verdict::{Dropped, Facet};

/// What an operation says.
pub(super) struct Said<O> {
    /// What it did, with its answer.
    pub(super) full: O,
    /// What weakening leaves of it; none if it only looked.
    pub(super) weak: Option<Weak<O>>,
}

/// What weakening leaves of an operation.
pub(super) struct Weak<O> {
    op: O,
    /// Whether it may happen at any moment if nobody else brings what it does.
    is_free: bool,
    /// What it brings, each once.
    brings: Vec<Brought>,
}

/// What an operation brings, and into which part of the object.
pub(super) type Brought = (Symbol, Symbol);

impl<O> Said<O> {
    /// It only looked.
    fn look(full: O) -> Self {
        Self { full, weak: None }
    }

    /// It did something, which is held to its time when it is weakened.
    fn in_time(full: O, weak: O) -> Self {
        Self { full, weak: Some(Weak { op: weak, is_free: false, brings: Vec::new() }) }
    }

    /// It brought this, and has no answer that could be forgotten.
    fn free(op: O, brings: Brought) -> Self
    where
        O: Clone,
    {
        Self { full: op.clone(), weak: Some(Weak { op, is_free: true, brings: vec![brings] }) }
    }
}

/// How a model's operations are read. The values are those of which an answer says something that is not believed.
pub(super) type Reading<O> = for<'h> fn(&Operation<'h>, &[&'h Value], &mut Symbols<'h>) -> Option<Said<O>>;

/// What earlier findings excluded.
#[derive(Default)]
pub(super) struct Excluded {
    pub(super) dropped: Vec<Dropped>,
    /// The operations that may take effect once more, at any time after their invocations.
    pub(super) repeated: Vec<u64>,
}

/// The operations of an object that say something, and their indexes, without what earlier findings set aside.
pub(super) fn strengths<'h, O: Clone + Eq>(
    object: &[Operation<'h>],
    excluded: &'h Excluded,
    read: Reading<O>,
) -> (Vec<Strength<O>>, Vec<u64>) {
    let aside = Aside::of(&excluded.dropped);
    let mut symbols = Symbols::with_room(object.len());
    let happened = |operation: &&Operation<'h>| match operation.outcome() {
        Outcome::Fail => operation.f() == "acquire" && operation.condition_failed(),
        Outcome::Ok | Outcome::Info => operation.f() != "replica-read",
    };
    let mut said = |operation: &'_ Operation<'h>| {
        let said = read(operation, aside.untold(operation.index), &mut symbols)?;
        Some((*operation, said))
    };
    let said: Vec<(Operation<'h>, Said<O>)> = object.iter().filter(happened).filter_map(&mut said).collect();
    let mut bringers: FxHashMap<Brought, u32> = HashMap::default();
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
    let left = |(operation, said): (Operation<'h>, Said<O>)| {
        let facet = said.facet();
        let Strength { full, weak } = said.strength(&operation, |brought| bringers[brought] == 1);
        let full = if aside.has(operation.index, facet) { weak.clone()? } else { full };
        Some((Strength { full, weak }, operation.index))
    };
    let (mut strengths, indexes): (Vec<_>, Vec<_>) = said.into_iter().filter_map(left).unzip();
    strengths.extend(again);
    (strengths, indexes)
}

impl<O: Eq> Said<O> {
    /// What of it is not believed where it is set aside: its answer, if it has one that could be forgotten.
    fn facet(&self) -> Facet {
        let has_answer = self.weak.as_ref().is_none_or(|weak| weak.op != self.full);
        if has_answer { Facet::Reads } else { Facet::Acknowledgements }
    }

    /// The same with its moments.
    fn strength(self, operation: &Operation<'_>, is_alone: impl Fn(&Brought) -> bool) -> Strength<O> {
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

/// What earlier findings set aside.
struct Aside<'d> {
    /// Whole answers.
    answers: HashSet<u64>,
    /// All answers of a sort.
    facets: Vec<Facet>,
    /// What else an answer is not believed in.
    parts: HashMap<u64, Vec<&'d Value>>,
}

impl<'d> Aside<'d> {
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

    /// What an answer that is believed in the rest is not believed in.
    fn untold(&self, index: u64) -> &[&'d Value] {
        self.parts.get(&index).map_or(&[], Vec::as_slice)
    }
}

/// The result of an operation that was answered.
fn answer<'h>(operation: &Operation<'h>) -> Option<&'h Value> {
    operation.result().filter(|_| operation.outcome() == Outcome::Ok)
}

/// A whole number.
fn whole(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from))
}
