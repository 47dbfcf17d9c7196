//! The model `set`: a set, initially empty. Elements are added and removed individually, and a read returns all of them.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `add` e | e was put in | e may be put in | nothing |
//! | `remove` e | e was taken out | e may be taken out | nothing |
//! | `read` | the elements were these, in whatever order; null is none | nothing | nothing |
//!
//! A read that returns an element twice is impossible in every state.
//!
//! A set that only grows is decided without a search (`precedence`). If there are removes, `removals` first looks for
//! stale reads, and `lifetimes` for an order in which each element is present for one period. The general search decides the rest.
//!
//! # Tightening
//!
//! Once an element that is never removed has been added, every read shows it. So:
//!
//! - an optional add of an element that no read shows can be left out: a run with it is a run without it;
//! - an add takes effect no earlier than the last call among the reads that do not show the element;
//! - an element that has a single add, and is shown, was added, and no later than the first return among
//!   the reads that show it;
//! - a read takes effect no earlier than the first moment at which each element that it shows can be in.
//!
//! Elements that are added once, never removed, and shown by the same reads are interchangeable, so the search only counts
//! them (`groups`).
//!
//! Only impossible runs are excluded, so the result is unchanged. But a lost or premature element becomes an empty interval,
//! and hundreds of indeterminate adds are no longer hundreds of choices.
//!
//! The search for a linearization orders *jobs*: operations with the intervals in which they must or, if *optional*, may take
//! effect. While a counterexample is minimised, its calls are *strong*. The others are *weakened*: optional, and without their
//! responses.

mod groups;
mod lifetimes;
mod precedence;
mod removals;

use std::cmp::Reverse;

use groups::Grouped;
use precedence::Precedence;
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, ELEMENTS, FinalState, Function, Initial, ModelKind, READS_AND_WRITES,
    Replicated, Staleness, for_each_element, one, replica_read,
};
use crate::collections::index_sort::IndexSort;
use crate::history::{Moment, Operation, Outcome};
use crate::linearizability::general::{Answer, END, Job, Limits};
use crate::linearizability::modelled::{
    Modelled, Names, Said, Translated, Unexplained, Vocabulary, find_unexplained,
};
use crate::provenance::ObjectKind;
use crate::specification::Model;
use crate::specification::register::{Symbol, symbol};
pub use crate::specification::set::{Elements, Set, SetOp};

pub(super) const FUNCTIONS: &[Function] = &[
    Function { name: "add", access: Access::BlindWrite, argument: ANY, result: ANY },
    Function { name: "remove", access: Access::BlindWrite, argument: ANY, result: ANY },
    Function { name: "read", access: Access::Read, argument: ANY, result: ELEMENTS },
    replica_read(ELEMENTS),
];

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "set",
    kind: ModelKind::Objects,
    about: "a set of elements: `add` e, `remove` e, `read` [e, …]",
    functions: FUNCTIONS,
    is_inferred: |_| true,
    initial: Initial::Written { calls: |list, _| for_each_element("add", list), values: None },
    validate: |history| Modelled::new(Set).validate(history),
    promises: &["linearizable", "eventual", "sessions", "causal"],
    default_promise: "linearizable",
    checks: |_| one(Modelled::new(Set)),
    replicated: Some(Replicated::Set),
    provenance: Some(ObjectKind::Elements),
    staleness: Staleness::Undefined("the set-full check reports how long each element was missing"),
    final_state: FinalState::Reads(&["read"]),
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

impl Vocabulary for Set {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<SetOp> {
        let happened = operation.outcome() != Outcome::Fail;
        Ok(match (operation.f(), operation.outcome()) {
            ("add", _) => {
                let element = names.part(operation.argument());
                happened.then(|| Said::change(SetOp::Add(element)))
            }
            ("remove", _) => {
                let element = names.part(operation.argument());
                happened.then(|| Said::change_in_time(SetOp::Remove(element)))
            }
            ("read", Outcome::Ok) if !operation.is_eventual() => match operation.result() {
                None => None,
                Some(Value::Null) => Some(Said::look(SetOp::read(Elements::default()))),
                Some(Value::Array(elements)) => {
                    let read: Elements = elements.iter().map(|element| names.part(element)).collect();
                    let twice = read.iter().count() < elements.len();
                    Some(Said::look(if twice { SetOp::Never } else { SetOp::read(read) }))
                }
                Some(other) => return Err(self.shape(operation, "a list of elements", other)),
            },
            ("read", _) => None,
            _ => return Err(self.unknown(operation)),
        })
    }

    /// The elements that the read `op` reports on: those that it shows, then those that it lacks and that some call in `all`
    /// adds or removes. Missing ones are blamed first. Empty if `op` is not a read.
    fn parts(&self, op: &SetOp, all: &[&SetOp]) -> Vec<Symbol> {
        let SetOp::Read { shown, open } = op else { return Vec::new() };
        let mut missing = Elements::default();
        for op in all {
            if let SetOp::Add(element) | SetOp::AddLike(element) | SetOp::Remove(element) = op
                && !shown.has(*element)
                && !open.has(*element)
            {
                missing.insert(*element);
            }
        }
        shown.iter().chain(missing.iter()).collect()
    }

    fn without(&self, op: &SetOp, parts: &[Symbol]) -> SetOp {
        let mut op = op.clone();
        if let SetOp::Read { shown, open } = &mut op {
            for &element in parts {
                shown.remove(element);
                open.insert(element);
            }
        }
        op
    }

    fn unexplained(&self, jobs: &[Job<SetOp>]) -> Option<Unexplained> {
        let added = |op: &SetOp, each: &mut dyn FnMut(Symbol)| match op {
            SetOp::Add(element) | SetOp::AddLike(element) => each(*element),
            SetOp::Remove(_) | SetOp::Read { .. } | SetOp::Never => {}
        };
        let shown = |op: &SetOp, each: &mut dyn FnMut(Symbol)| match op {
            SetOp::Read { shown, .. } => shown.iter().for_each(each),
            SetOp::Add(_) | SetOp::AddLike(_) | SetOp::Remove(_) | SetOp::Never => {}
        };
        let precedence = Precedence::of(jobs);
        if precedence.has_phantom() {
            return find_unexplained(jobs, added, shown);
        }
        let never = jobs.iter().position(|job| job.must && job.op == SetOp::Never);
        let never = never.map(|job| Unexplained { job, others: Vec::new(), fault: None });
        never.or_else(|| precedence.violation()).or_else(|| removals::stale_read(jobs))
    }

    /// Returns a test of whether a weakened call can help to order the `strong` calls. An add can only if a strong read shows its
    /// element. A remove can only if the strong calls need the element to be present at one time and absent at another.
    fn can_help(&self, strong: &[&Self::Op]) -> impl Fn(&Self::Op) -> bool {
        let mut reads = 0;
        let mut shown_by: FxHashMap<Symbol, usize> = FxHashMap::default();
        let mut added = Elements::default();
        for op in strong {
            match op {
                SetOp::Read { shown, .. } => {
                    reads += 1;
                    shown.iter().for_each(|element| *shown_by.entry(element).or_default() += 1);
                }
                SetOp::Add(element) | SetOp::AddLike(element) => _ = added.insert(*element),
                SetOp::Remove(_) | SetOp::Never => {}
            }
        }

        move |op| match op {
            SetOp::Add(element) | SetOp::AddLike(element) => shown_by.contains_key(element),
            SetOp::Remove(element) => {
                shown_by.get(element).map_or(added.has(*element), |&count| count < reads)
            }
            SetOp::Read { .. } | SetOp::Never => false,
        }
    }

    fn decide(&self, jobs: &[Job<SetOp>], limits: Limits) -> (Option<Answer>, u64) {
        let is_plain = |job: &Job<SetOp>| !matches!(job.op, SetOp::Remove(_)) && (job.must || job.ret == END);
        let (is_found, steps) =
            if jobs.iter().all(is_plain) { (true, 0) } else { lifetimes::find(jobs, limits.steps / 2) };
        (is_found.then_some(Answer::Linearizable), steps)
    }

    fn narrowed<'a>(&'a self, jobs: &[Job<SetOp>]) -> impl Model<Op = SetOp> + 'a {
        Grouped::new(jobs)
    }

    fn tighten(&self, jobs: &mut Vec<Job<SetOp>>) {
        // Narrow the interval of each add by the reads that show or lack its element.
        let mut known = elements(jobs);
        for job in jobs.iter_mut() {
            let SetOp::Add(element) = job.op else { continue };
            let Some(element) = known.get_mut(element as usize) else { continue };
            if element.removed {
                continue;
            }
            if let Some(first_shown) = element.first_shown {
                if element.adds == 1 {
                    job.ret = job.ret.min(first_shown);
                    job.must = true;
                }
            } else if !job.must {
                job.leave_out();
                continue;
            }
            job.call = job.call.max(element.last_hidden);
            // An optional add with an empty interval cannot happen.
            if job.must || job.call <= job.ret {
                element.earliest = element.earliest.min(job.call);
            }
        }
        // A read cannot take effect before every element that it shows can be present.
        for job in jobs.iter_mut().filter(|job| job.must) {
            match &job.op {
                SetOp::Read { shown, .. } => {
                    let earliest = shown.iter().map(|element| known[element as usize].earliest);
                    job.call = earliest.fold(job.call, Moment::max);
                }
                SetOp::Never => job.call = Moment::END,
                SetOp::Add(_) | SetOp::AddLike(_) | SetOp::Remove(_) => {}
            }
        }
        drop_constants(jobs, &known);
        let once = |element: Symbol| {
            let known = &known[element as usize];
            known.adds == 1 && !known.removed && !known.is_open
        };
        groups::form(jobs, once);
    }
}

/// Removes from `jobs` the elements that some read shows, no read lacks and nothing removes: their adds are deleted, and reads
/// no longer show them. `known` is indexed by element. Call it only after each read has been delayed until the first add of its
/// elements, since that is the only constraint that these elements impose.
fn drop_constants(jobs: &mut Vec<Job<SetOp>>, known: &[Element]) {
    let mut constants = Elements::default();
    for (symbol, element) in (0..).zip(known) {
        if !element.removed && !element.is_hidden && element.first_shown.is_some() {
            constants.insert(symbol);
        }
    }

    jobs.retain(|job| !matches!(job.op, SetOp::Add(element) if constants.has(element)));
    for job in jobs {
        if let SetOp::Read { shown, .. } = &mut job.op {
            let left = shown.without([&constants]).collect();
            *shown = left;
        }
    }
}

#[derive(Debug, Clone)]
struct Element {
    adds: usize,
    removed: bool,
    /// Whether some read leaves its presence unknown.
    is_open: bool,
    /// Whether some read lacks it.
    is_hidden: bool,
    /// The first return among the reads that show it.
    first_shown: Option<Moment>,
    /// The last call among the reads that lack it.
    last_hidden: Moment,
    /// The earliest moment at which it can be present.
    earliest: Moment,
}

fn elements(jobs: &[Job<SetOp>]) -> Vec<Element> {
    let nothing = Element {
        adds: 0,
        removed: false,
        is_open: false,
        is_hidden: false,
        first_shown: None,
        last_hidden: Moment::START,
        earliest: Moment::END,
    };
    let mut elements: Vec<Element> = Vec::new();
    let grow = |elements: &mut Vec<Element>, at: usize| {
        elements.resize(elements.len().max(at + 1), nothing.clone());
    };
    for job in jobs {
        match &job.op {
            SetOp::Add(element) | SetOp::AddLike(element) => {
                grow(&mut elements, *element as usize);
                elements[*element as usize].adds += 1;
            }
            SetOp::Remove(element) => {
                grow(&mut elements, *element as usize);
                let element = &mut elements[*element as usize];
                (element.removed, element.earliest) = (true, Moment::START);
            }
            SetOp::Read { shown, open } => {
                shown.iter().for_each(|element| grow(&mut elements, element as usize));
                open.iter().for_each(|element| {
                    grow(&mut elements, element as usize);
                    elements[element as usize].is_open = true;
                });
            }
            SetOp::Never => {}
        }
    }
    // With the reads in this order, the first that lacks an element is the last to be invoked.
    let mut reads: Vec<&Job<SetOp>> = jobs.iter().filter(|job| job.must).collect();
    reads.index_sort_by_key(|job| Reverse(job.call));
    let mut never_hidden: Vec<Symbol> = (0..symbol(elements.len())).collect();
    for job in reads {
        let SetOp::Read { shown, open } = &job.op else { continue };
        for element in shown.iter() {
            let first = elements[element as usize].first_shown.get_or_insert(job.ret);
            *first = job.ret.min(*first);
        }
        for hidden in never_hidden.extract_if(.., |&mut element| !shown.has(element) && !open.has(element)) {
            let element = &mut elements[hidden as usize];
            (element.is_hidden, element.last_hidden) = (true, job.call);
        }
    }
    elements
}
