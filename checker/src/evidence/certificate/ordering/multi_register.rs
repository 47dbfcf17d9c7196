//! Searches for a linearization of several registers, reduced to what the members read.
//!
//! Registers that no member read are dropped, and all values that no member read become one value. A weak transaction that
//! writes no value that was read is dropped: without it, every read returns the same.

use std::collections::{BTreeMap, BTreeSet};

use super::super::search::Exhausted;
use super::super::symbols::Symbol;
use super::model;
use crate::specification::Job;
use crate::specification::multi_register::{MultiRegister, Txn, TxnStep};

/// Represents all values that no member read.
const UNREAD: Symbol = Symbol::MAX;

/// Whether the strong operations can be ordered, with any of the weak ones between them.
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
    model::can_be_ordered(&MultiRegister, &each(&strong), &each(&weak), steps)
}

fn each<O>(jobs: &[Job<O>]) -> Vec<&Job<O>> {
    jobs.iter().collect()
}
