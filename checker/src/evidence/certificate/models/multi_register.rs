//! Verifies linearizability counterexamples of transactions on several registers, which are all absent at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | what it did, at one moment |
//! |---|---|
//! | `txn`, ok | each `["r", k, v]` of the response saw v in k, each `["w", k, v]` left it there |
//! | `txn`, info | its `["w", k, v]` left v in k |
//!
//! The search is reduced to what the members read.
//!
//! Registers that no member read are dropped, and all values that no member read become one value. A weak transaction that
//! writes no value that was read is dropped: without it, every read returns the same.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::super::search::Exhausted;
use super::super::semantics::{Interpretation, Weak};
use super::super::symbols::{Symbol, Symbols};
use super::generic;
use crate::evidence::ok_result;
use crate::history::Operation;
use crate::specification::Job;
use crate::specification::multi_register::{MultiRegister, Txn, TxnStep};
use crate::specification::register::ABSENT;

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    excluded: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<Txn>> {
    let is_write = |step: &&'h Value| step.get(0).and_then(Value::as_str) == Some("w");
    let mut named = |step: &'h Value| {
        let (register, value) = (symbols.of(step.get(1)?), symbols.of(step.get(2)?));
        Some(if is_write(&step) { TxnStep::Write(register, value) } else { TxnStep::Read(register, value) })
    };
    let asked = operation.argument().as_array()?;
    let writes: Vec<TxnStep> = asked.iter().filter(is_write).filter_map(&mut named).collect();
    let answered = ok_result(operation).filter(|_| !operation.is_eventual()).and_then(Value::as_array);
    let full = answered.map_or_else(
        || writes.clone(),
        |steps| {
            let is_included =
                |step: &&'h Value| is_write(step) || step.get(1).is_none_or(|k| !excluded.contains(&k));
            steps.iter().filter(is_included).filter_map(&mut named).collect()
        },
    );
    if full.is_empty() {
        return None;
    }
    let written = writes.iter().filter_map(|step| match *step {
        TxnStep::Write(register, value) => Some((register, value)),
        TxnStep::Read(..) => None,
    });
    let mut brings: Vec<_> = written.collect();
    brings.sort_unstable();
    brings.dedup();
    let deletes = brings.iter().any(|&(_, value)| value == ABSENT);
    let weak = Weak { op: Txn(writes), is_free: !deletes, brings };
    Some(Interpretation { full: Txn(full), weak: Some(weak).filter(|weak| !weak.brings.is_empty()) })
}

/// The one symbol that replaces every written value that no member read.
const UNREAD: Symbol = Symbol::MAX;

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<Txn>],
    weak: &[&Job<Txn>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let mut read: BTreeMap<Symbol, BTreeSet<Symbol>> = BTreeMap::new();
    for step in strong.iter().flat_map(|job| &job.op.0) {
        if let TxnStep::Read(register, value) = *step {
            read.entry(register).or_default().insert(value);
        }
    }
    let numbers: BTreeMap<Symbol, Symbol> = read.keys().copied().zip(0..).collect();
    let seen = |job: &Job<Txn>| {
        let steps = job.op.0.iter().filter_map(|step| match *step {
            TxnStep::Read(register, value) => Some(TxnStep::Read(numbers[&register], value)),
            TxnStep::Write(register, value) => {
                let is_read = read.get(&register)?.contains(&value);
                Some(TxnStep::Write(numbers[&register], if is_read { value } else { UNREAD }))
            }
        });
        Job { op: Txn(steps.collect()), ..*job }
    };
    let is_of_use = |job: &Job<Txn>| {
        job.op.0.iter().any(|step| matches!(*step, TxnStep::Write(_, value) if value != UNREAD))
    };
    let strong: Vec<Job<Txn>> = strong.iter().map(|job| seen(job)).collect();
    let weak: Vec<Job<Txn>> = weak.iter().map(|job| seen(job)).filter(is_of_use).collect();
    generic::can_be_ordered(&MultiRegister, &each(&strong), &each(&weak), steps)
}

fn each<O>(jobs: &[Job<O>]) -> Vec<&Job<O>> {
    jobs.iter().collect()
}
