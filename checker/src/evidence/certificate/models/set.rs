//! Verifies linearizability counterexamples of sets, which are empty at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `add` e, ok or info | e is in |
//! | `remove` e, ok or info | e is out |
//! | `read`, ok → a list | these were in, and nothing else; null is nothing |
//!
//! A list that names an element twice is no set.
//!
//! The search uses one representative of each class of equivalent elements.
//!
//! Elements are independent, except that a read sees all of them at one moment. Elements that no member adds or removes are
//! equivalent if the same reads return them and they have the same weak operations. Those that no read returns are dropped,
//! since they need not be added.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::Value;

use super::super::search::Exhausted;
use super::super::semantics::Interpretation;
use super::super::symbols::{Symbol, Symbols};
use super::generic;
use crate::evidence::ok_result;
use crate::history::{Moment, Operation};
use crate::specification::{Job, Model};

/// What an operation did to the set, or saw of it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(in super::super) enum SetOp {
    /// Adds the element if the flag is true, and otherwise removes it.
    Put(Symbol, bool),
    /// Exactly these elements were present, sorted.
    Read {
        shown: Vec<Symbol>,
        /// Excluded elements, which may or may not have been present.
        excluded: Vec<Symbol>,
    },
    /// It returned a duplicate element, which no set has.
    Never,
}

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    excluded: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<SetOp>> {
    match operation.f() {
        "add" => {
            let element = symbols.of(operation.argument());
            Some(Interpretation::free(SetOp::Put(element, true), (element, 0)))
        }
        "remove" => {
            let op = SetOp::Put(symbols.of(operation.argument()), false);
            Some(Interpretation::in_time(op.clone(), op))
        }
        "read" if !operation.is_eventual() => {
            let elements = match ok_result(operation)? {
                Value::Array(elements) => elements.as_slice(),
                _ => &[],
            };
            let mut shown: Vec<Symbol> = elements.iter().map(|element| symbols.of(element)).collect();
            shown.sort_unstable();
            let mut excluded: Vec<Symbol> = excluded.iter().map(|element| symbols.of(element)).collect();
            excluded.sort_unstable();
            shown.retain(|element| excluded.binary_search(element).is_err());
            if shown.windows(2).any(|pair| pair[0] == pair[1]) {
                return Some(Interpretation::look(SetOp::Never));
            }
            Some(Interpretation::look(SetOp::Read { shown, excluded }))
        }
        _ => None,
    }
}

/// With at most this many members, each element that a member adds or removes is first tested alone for a linearization.
const FEW_MEMBERS: usize = 8;

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<SetOp>],
    weak: &[&Job<SetOp>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    // A single element may already have no order, which is much faster to detect.
    for job in strong.iter().filter(|_| strong.len() <= FEW_MEMBERS) {
        if let SetOp::Put(element, _) = job.op
            && !can_be_ordered_as_to(&[element].into(), strong, weak, steps)?
        {
            return Ok(false);
        }
    }
    can_be_ordered_as_to(&telling(strong, weak), strong, weak, steps)
}

/// Whether the strong operations have a linearization, with any of the weak ones, if only these elements are considered.
fn can_be_ordered_as_to(
    elements: &BTreeSet<Symbol>,
    strong: &[&Job<SetOp>],
    weak: &[&Job<SetOp>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let seen = |job: &&Job<SetOp>| {
        let left =
            |all: &[Symbol]| all.iter().copied().filter(|element| elements.contains(element)).collect();
        let op = match &job.op {
            SetOp::Read { shown, excluded } => SetOp::Read { shown: left(shown), excluded: left(excluded) },
            SetOp::Put(element, _) if !elements.contains(element) => return None,
            other => other.clone(),
        };
        Some(Job { op, ..**job })
    };
    let strong: Vec<Job<SetOp>> = strong.iter().filter_map(seen).collect();
    let weak: Vec<Job<SetOp>> = weak.iter().filter_map(seen).collect();
    generic::can_be_ordered(&Set, &strong.iter().collect::<Vec<_>>(), &weak.iter().collect::<Vec<_>>(), steps)
}

/// The weak operations and strong reads that concern one element. Elements with equal values are equivalent.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
struct Element {
    /// The weak operations on it, each as whether it adds, its call and its return.
    weak: Vec<(bool, Moment, Moment)>,
    /// The positions in `strong` of the reads that return it. `excluded` has the reads from which it is excluded.
    shown: Vec<usize>,
    excluded: Vec<usize>,
}

/// Whether a weak `add` of an element is invoked before every strong read, and no such read lacks it. It then fits any order.
fn can_stay(element: &Element, strong: &[&Job<SetOp>]) -> bool {
    let adds = element.weak.iter().filter(|(is_in, ..)| *is_in);
    let Some(earliest) = adds.map(|&(_, call, _)| call).min() else { return false };
    let reads = || strong.iter().filter(|job| matches!(job.op, SetOp::Read { .. }));
    reads().count() == element.shown.len() + element.excluded.len()
        && reads().all(|read| earliest < read.call)
}

/// The elements needed to decide whether there is a linearization: those that a member adds or removes, and one of each class of
/// equivalent others that a read returns, unless the class fits any order.
fn telling(strong: &[&Job<SetOp>], weak: &[&Job<SetOp>]) -> BTreeSet<Symbol> {
    let mut telling = BTreeSet::new();
    let mut others: BTreeMap<Symbol, Element> = BTreeMap::new();
    for (at, job) in strong.iter().enumerate() {
        match &job.op {
            SetOp::Put(element, _) => drop(telling.insert(*element)),
            SetOp::Read { shown, excluded } => {
                shown.iter().for_each(|&element| others.entry(element).or_default().shown.push(at));
                excluded.iter().for_each(|&element| others.entry(element).or_default().excluded.push(at));
            }
            SetOp::Never => {}
        }
    }
    for job in weak {
        if let SetOp::Put(element, is_in) = job.op
            && let Some(element) = others.get_mut(&element)
        {
            element.weak.push((is_in, job.call, job.ret));
        }
    }
    others.retain(|element, known| !known.shown.is_empty() && !telling.contains(element));
    others.retain(|_, known| !can_stay(known, strong));
    let mut alike: HashMap<Element, Symbol> = HashMap::new();
    for (element, known) in others {
        alike.entry(known).or_insert(element);
    }
    telling.extend(alike.into_values());
    telling
}

struct Set;

impl Model for Set {
    type State = BTreeSet<Symbol>;
    type Op = SetOp;

    fn initial(&self) -> BTreeSet<Symbol> {
        BTreeSet::new()
    }

    fn step(&self, state: &BTreeSet<Symbol>, op: &SetOp) -> impl Iterator<Item = BTreeSet<Symbol>> {
        let next = match op {
            SetOp::Put(element, is_in) => {
                let mut next = state.clone();
                if *is_in {
                    next.insert(*element)
                } else {
                    next.remove(element)
                };
                Some(next)
            }
            SetOp::Read { shown, excluded } => {
                let included = state.iter().filter(|element| excluded.binary_search(element).is_err());
                included.eq(shown).then(|| state.clone())
            }
            SetOp::Never => None,
        };
        next.into_iter()
    }

    fn is_read(&self, op: &SetOp) -> bool {
        matches!(op, SetOp::Read { .. } | SetOp::Never)
    }
}
