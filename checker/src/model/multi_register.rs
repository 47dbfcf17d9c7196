//! The model `multi-register`: several registers in one object, which a transaction reads and writes atomically.
//!
//! A `txn` is a list of `["w", k, v]` and `["r", k, v]`. If it is `ok`, it happened atomically, with the reads of its
//! completion. If `info`, its writes may happen atomically, and its reads are ignored. If `fail`, it had no effect.
//!
//! Registers that no transactions connect are separate objects, since linearizability is local. Unique values have a
//! specialised search (`versions`); repeated values use the general one.
//!
//! `tighten` omits an optional transaction if no read returns any value that it writes: the previous values then last
//! longer, which no read contradicts. It also replaces all unread values of a register by one value.
//!
//! A transaction is *optional* if it need not take effect, as when it is indeterminate. `tighten` simplifies the problem before
//! the search for a linearization.

mod versions;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use rustc_hash::FxHashSet;
use serde_json::{Value, json};

use super::descriptor::{
    Calls, Descriptor, FinalState, Initial, Mention, ModelKind, READS_AND_WRITES, Staleness, TXN,
    initial_value, one,
};
use crate::history::{Event, Operation, Outcome, TRANSACTION, key_name};
use crate::linearizability::general::{Answer, Job, Limits};
use crate::linearizability::modelled::{
    Modelled, Names, Said, Translated, Unexplained, Vocabulary, Weak, find_unexplained,
};
use crate::provenance::ObjectKind;
pub(crate) use crate::specification::multi_register::MultiRegister;
pub(crate) use crate::specification::multi_register::{Txn, TxnStep};
use crate::specification::register::{ABSENT, Symbol};

const STEPS: &str = "a list of [\"r\", register, value] and [\"w\", register, value]";

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "multi-register",
    kind: ModelKind::Objects,
    about: "several registers in one object: `txn` of `[\"r\", k, v]` and `[\"w\", k, v]`",
    functions: &[TXN],
    is_inferred: |_| true,
    initial: Initial::Written { calls: initial_writes, values: Some(mentions) },
    validate: |history| Modelled::new(MultiRegister).validate(history),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(Modelled::new(MultiRegister)),
    replicated: None,
    provenance: Some(ObjectKind::Registers),
    staleness: Staleness::Checked,
    final_state: FinalState::Transactions,
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

/// One transaction that writes the initial value of each register that the events name. `initial` is one value for all
/// registers, or an object with one for each; a register that the object lacks is not written. Never fails.
fn initial_writes(initial: &Value, events: &[&Event]) -> Result<Calls, &'static str> {
    let mut names: Vec<&Value> = Vec::new();
    for step in events.iter().filter_map(|event| event.value.as_array()).flatten() {
        if let Some(name) = step.get(1)
            && !names.contains(&name)
        {
            names.push(name);
        }
    }
    let writes = names.into_iter().filter_map(|name| Some(json!(["w", name, initial_value(name, initial)?])));
    Ok(vec![(TRANSACTION, writes.collect())])
}

fn mentions(event: &Event) -> Vec<Mention<'_>> {
    let steps = event.value.as_array().filter(|_| event.f == TRANSACTION).into_iter().flatten();
    let mentions = steps.filter_map(|step| match step.as_array()?.as_slice() {
        [f, register, value] => Some(Mention { register: key_name(register), value, is_written: f != "r" }),
        _ => None,
    });
    mentions.collect()
}

impl Vocabulary for MultiRegister {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<Txn> {
        if operation.f() != "txn" {
            return Err(self.unknown(operation));
        }
        let argument = operation.argument();
        let asked = steps(argument).ok_or_else(|| self.shape(operation, STEPS, argument))?;
        let answered = match (operation.outcome(), operation.result()) {
            (Outcome::Fail, _) => return Ok(None),
            (Outcome::Ok, Some(result)) => {
                let answered = steps(result).ok_or_else(|| self.shape(operation, STEPS, result))?;
                let same = |(one, other): (&MicroOp<'_>, &MicroOp<'_>)| one.0 == other.0 && one.1 == other.1;
                if answered.len() != asked.len() || !asked.iter().zip(&answered).all(same) {
                    return Err(self.shape(operation, "a result that matches the invoked steps", result));
                }
                Some(answered)
            }
            _ => None,
        };
        let writes = asked.iter().filter(|step| step.0 == "w");
        let weak: Vec<TxnStep> = writes.map(|step| named(*step, names)).collect();
        let is_eventual = operation.is_eventual();
        let op = match answered {
            Some(steps) if !is_eventual => steps.into_iter().map(|step| named(step, names)).collect(),
            _ => weak.clone(),
        };
        let deletes = weak.iter().any(|step| matches!(step, TxnStep::Write(_, ABSENT)));
        let weak = match Txn(weak) {
            writes if writes.0.is_empty() => Weak::Nothing,
            writes if deletes => Weak::InTime(writes),
            writes => Weak::Anytime(writes),
        };
        Ok(Some(Said { op: Txn(op), weak }).filter(|said| !said.op.0.is_empty()))
    }

    /// The distinct registers that `txn` reads, sorted. A result that is wrong about one of them is still trusted for the rest.
    fn parts(&self, txn: &Txn, _all: &[&Txn]) -> Vec<Symbol> {
        txn.reads().map(|(register, _)| register).collect::<BTreeSet<Symbol>>().into_iter().collect()
    }

    fn without(&self, txn: &Txn, parts: &[Symbol]) -> Txn {
        let is_left =
            |step: &&TxnStep| !matches!(step, TxnStep::Read(register, _) if parts.contains(register));
        Txn(txn.0.iter().filter(is_left).copied().collect())
    }

    fn split<'h>(&self, operations: Vec<Operation<'h>>) -> Vec<Vec<Operation<'h>>> {
        let mut components = Components::default();
        let first_of = |operation: &Operation<'h>| {
            steps(operation.argument()).and_then(|steps| steps.first().map(|step| step.1))
        };
        for operation in &operations {
            let steps = steps(operation.argument()).unwrap_or_default();
            for pair in steps.windows(2) {
                components.join(pair[0].1, pair[1].1);
            }
        }
        let mut groups: BTreeMap<Option<usize>, Vec<Operation<'h>>> = BTreeMap::new();
        for operation in operations {
            let component = first_of(&operation).map(|register| {
                let number = components.number(register);
                components.root(number)
            });
            groups.entry(component).or_default().push(operation);
        }
        groups.into_values().collect()
    }

    fn repeated(&self, calls: &[&Txn]) -> Vec<bool> {
        let mut times: HashMap<(Symbol, Symbol), u32> = HashMap::new();
        for write in calls.iter().flat_map(|call| call.writes().collect::<HashSet<_>>()) {
            *times.entry(write).or_default() += 1;
        }
        calls.iter().map(|call| call.writes().any(|write| times[&write] > 1)).collect()
    }

    fn unexplained(&self, jobs: &[Job<Txn>]) -> Option<Unexplained> {
        let written = |txn: &Txn, each: &mut dyn FnMut((Symbol, Symbol))| txn.writes().for_each(each);
        let read = |txn: &Txn, each: &mut dyn FnMut((Symbol, Symbol))| {
            txn.reads().filter(|&(_, value)| value != ABSENT).for_each(each);
        };
        find_unexplained(jobs, written, read)
    }

    /// Returns a test of whether a weakened transaction writes a value that a `strong` one reads.
    fn can_help(&self, strong: &[&Txn]) -> impl Fn(&Txn) -> bool {
        let read: FxHashSet<(Symbol, Symbol)> = strong.iter().flat_map(|txn| txn.reads()).collect();
        move |txn| txn.writes().any(|write| read.contains(&write))
    }

    fn decide(&self, jobs: &[Job<Txn>], limits: Limits) -> (Option<Answer>, u64) {
        let (answer, steps) = versions::Search::new(jobs).map(|search| search.run(limits)).unzip();
        (answer, steps.unwrap_or_default())
    }

    fn tighten(&self, jobs: &mut Vec<Job<Txn>>) {
        let read: HashSet<_> = jobs.iter().flat_map(|job| job.op.reads()).collect();
        let is_read = |step: &TxnStep| match *step {
            TxnStep::Write(register, value) => read.contains(&(register, value)),
            TxnStep::Read(..) => true,
        };
        for job in jobs {
            if !job.must && !job.op.0.iter().any(is_read) {
                job.leave_out();
            }
            for step in &mut job.op.0 {
                if let TxnStep::Write(register, value) = *step
                    && !read.contains(&(register, value))
                {
                    *step = TxnStep::Write(register, UNREAD);
                }
            }
        }
    }
}

/// The placeholder that `tighten` substitutes for every written value that no transaction reads.
const UNREAD: Symbol = Symbol::MAX;

/// A step as recorded: `r` or `w`, the register, the value.
type MicroOp<'h> = (&'h str, &'h Value, &'h Value);

/// The steps of a transaction; none if it is malformed.
fn steps(value: &Value) -> Option<Vec<MicroOp<'_>>> {
    value.as_array()?.iter().map(step).collect()
}

fn step(step: &Value) -> Option<MicroOp<'_>> {
    match step.as_array()?.as_slice() {
        [Value::String(kind), register, value] if kind == "r" || kind == "w" => Some((kind, register, value)),
        _ => None,
    }
}

impl Txn {
    /// Each register that it reads, with the value.
    fn reads(&self) -> impl Iterator<Item = (Symbol, Symbol)> {
        self.0.iter().filter_map(|&step| match step {
            TxnStep::Read(register, value) => Some((register, value)),
            TxnStep::Write(..) => None,
        })
    }

    /// Each register that it writes, with the value.
    fn writes(&self) -> impl Iterator<Item = (Symbol, Symbol)> {
        self.0.iter().filter_map(|&step| match step {
            TxnStep::Write(register, value) => Some((register, value)),
            TxnStep::Read(..) => None,
        })
    }
}

fn named<'h>((kind, register, value): MicroOp<'h>, names: &mut Names<'h>) -> TxnStep {
    let (register, value) = (names.part(register), names.value(value));
    if kind == "w" { TxnStep::Write(register, value) } else { TxnStep::Read(register, value) }
}

/// A union-find of the registers that transactions connect.
#[derive(Default)]
struct Components<'h> {
    numbers: HashMap<&'h Value, usize>,
    /// For each register, its parent in the union-find, whose number is no greater. A root is its own parent.
    parents: Vec<usize>,
}

impl<'h> Components<'h> {
    fn number(&mut self, register: &'h Value) -> usize {
        let fresh = self.parents.len();
        let number = *self.numbers.entry(register).or_insert(fresh);
        if number == fresh {
            self.parents.push(fresh);
        }
        number
    }

    fn root(&mut self, mut number: usize) -> usize {
        while self.parents[number] != number {
            self.parents[number] = self.parents[self.parents[number]];
            number = self.parents[number];
        }
        number
    }

    fn join(&mut self, one: &'h Value, other: &'h Value) {
        let (one, other) = (self.number(one), self.number(other));
        let (one, other) = (self.root(one), self.root(other));
        self.parents[one.max(other)] = one.min(other);
    }
}
