//! Traces the wrong reads of a set to their causes. Each element is treated as a one-bit register that every read
//! returns.
//!
//! The check of linearizability names its findings after these causes. A `Symbol` is the interned id of an element.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::missed_writes::{self, Missed, Read};
use super::{Cause, Exclusion, call, cite, end, strong_result};
use crate::collections::index_sort::IndexSort;
use crate::finding::cause::{self, Evidence, Persistence, Repetition};
use crate::finding::facts::object::ObjectFacts;
use crate::history::{Event, Moment, Operation, Outcome, ValueKey};
use crate::specification::register::{Symbol, symbol};
use crate::specification::set::Elements;

/// The adds of one element, or its removes, as indexes into the operations.
#[derive(Default)]
struct Writes {
    /// The writes that did not fail, in order of invocation.
    all: Vec<usize>,
    failed: Vec<usize>,
    /// The writes in `all` that end later than every earlier one. A binary search here finds, of the writes invoked
    /// before some moment, the one that ends last.
    begun: Vec<usize>,
    /// The acknowledged writes in order of completion, without those that were invoked before an earlier one in the
    /// list. A binary search here finds, of the writes completed before some moment, the one invoked last.
    ended: Vec<usize>,
}

impl Writes {
    fn index(&mut self, operations: &[Operation<'_>]) {
        self.begun.clone_from(&self.all);
        self.begun.dedup_by(|next, before| end(&operations[*next]) <= end(&operations[*before]));
        self.ended = self.all.iter().copied().filter(|&at| operations[at].outcome() == Outcome::Ok).collect();
        self.ended.index_sort_by_key(|&at| operations[at].ret);
        self.ended.dedup_by(|next, before| next < before);
    }
}

struct Element<'h> {
    value: &'h Value,
    /// The removes at index 0, and the adds at index 1.
    writes: [Writes; 2],
    /// The reads that return it more than once.
    repeated_in: Vec<usize>,
}

struct Response {
    position: usize,
    call: Moment,
    ret: Moment,
    shown: Elements,
    /// The latest invocation among the writes that this read shows to have taken effect.
    newest: Moment,
}

struct Scan<'o, 'h> {
    operations: &'o [Operation<'h>],
    elements: Vec<Element<'h>>,
    reads: Vec<Response>,
    /// Indexes into `reads`, in order of completion.
    ended: Vec<usize>,
}

pub(super) fn scan<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    let scan = Scan::new(operations);
    let missed = (0..).zip(&scan.elements).flat_map(|(symbol, element)| scan.missed(symbol, element));
    let mut total = 0;
    let missed = missed.take_while(|missed| {
        total += missed.reads.len();
        total <= missed_writes::MOST_MISSES
    });
    let mut causes = scan.repetitions();
    causes.extend(missed_writes::causes(operations, missed.collect()));
    causes
}

impl<'o, 'h> Scan<'o, 'h> {
    fn new(operations: &'o [Operation<'h>]) -> Self {
        let (mut numbers, mut elements) = (FxHashMap::<ValueKey<'h>, Symbol>::default(), Vec::new());
        let mut number = |elements: &mut Vec<Element<'h>>, value: &'h Value| {
            *numbers.entry(value.into()).or_insert_with(|| {
                elements.push(Element { value, writes: Default::default(), repeated_in: Vec::new() });
                symbol(elements.len() - 1)
            })
        };
        let is_sent_write = |op: &Operation<'_>| matches!(op.f(), "add" | "remove") && !op.was_never_sent();
        for (position, write) in operations.iter().enumerate().filter(|(_, op)| is_sent_write(op)) {
            let element = number(&mut elements, write.argument());
            let writes = &mut elements[element as usize].writes[usize::from(write.f() == "add")];
            if write.outcome() == Outcome::Fail { &mut writes.failed } else { &mut writes.all }
                .push(position);
        }
        elements
            .iter_mut()
            .flat_map(|element| &mut element.writes)
            .for_each(|writes| writes.index(operations));
        let is_removed = |(_, element): &(Symbol, &Element<'_>)| {
            !element.writes[0].all.is_empty() && !element.writes[1].ended.is_empty()
        };
        let removed: Vec<Symbol> =
            (0..).zip(&elements).filter(is_removed).map(|(symbol, _)| symbol).collect();
        let mut reads = Vec::new();
        for (position, read) in operations.iter().enumerate() {
            let Some(result) = strong_result(read, "read") else { continue };
            let (mut shown, mut newest) = (Elements::default(), Moment::START);
            for value in result.as_array().into_iter().flatten() {
                let symbol = number(&mut elements, value);
                let element = &mut elements[symbol as usize];
                if !shown.insert(symbol) && element.repeated_in.last() != Some(&position) {
                    element.repeated_in.push(position);
                }
                let added = element.writes[1].all.first().map(|&add| call(&operations[add]));
                newest = added.filter(|&added| added < end(read)).map_or(newest, |added| newest.max(added));
            }
            // If an element had been added by then and is absent, the read also shows its remove.
            for &symbol in removed.iter().filter(|&&symbol| !shown.has(symbol)) {
                let [removes, adds] = &elements[symbol as usize].writes;
                let (remove, add) = (&operations[removes.all[0]], &operations[adds.ended[0]]);
                if end(add) < newest && call(remove) < end(read) {
                    newest = newest.max(call(remove));
                }
            }
            reads.push(Response { position, call: call(read), ret: end(read), shown, newest });
        }
        let mut ended: Vec<usize> = (0..reads.len()).collect();
        ended.index_sort_by_key(|&read| reads[read].ret);
        Self { operations, elements, reads, ended }
    }

    /// The last index in `all` whose operation has its `moment` (such as its invocation) earlier than `before`. `all` must be
    /// sorted by that moment.
    fn last(&self, all: &[usize], moment: fn(&Operation<'_>) -> Moment, before: Moment) -> Option<usize> {
        all[..all.partition_point(|&at| moment(&self.operations[at]) < before)].last().copied()
    }

    /// Finds the reads that miss an add or a remove of this element, grouped by that write. A read misses it if it
    /// contradicts an earlier write or read, and no write in between can have changed the element back.
    fn missed(&self, symbol: Symbol, element: &Element<'h>) -> Vec<Missed<'h>> {
        let operations = self.operations;
        let mut found: BTreeMap<usize, Vec<Read>> = BTreeMap::new();
        let (mut ended, mut wrong) =
            (self.ended.iter().map(|&at| &self.reads[at]).peekable(), FxHashSet::default());
        // The latest correct read that lacks the element (index 0), and the latest that has it (index 1).
        let mut witnesses = [None::<&Response>; 2];
        for read in &self.reads {
            while let Some(earlier) = ended.next_if(|earlier| earlier.ret < read.call) {
                let witness = &mut witnesses[usize::from(earlier.shown.has(symbol))];
                if !wrong.contains(&earlier.position) && witness.is_none_or(|known| known.call < earlier.call)
                {
                    *witness = Some(earlier);
                }
            }
            let state = usize::from(read.shown.has(symbol));
            let (same, opposite) = (&element.writes[state], &element.writes[1 - state]);
            let older = self.last(&same.begun, call, read.ret);
            // An element that was never added is left to the provenance check.
            if state == 1 && older.is_none() {
                wrong.insert(read.position);
                continue;
            }
            // The read is wrong if the opposite state was written or read after every write of its own state had ended.
            let undone = older.map_or(Moment::START, |older| end(&operations[older]));
            let acknowledged =
                self.last(&opposite.ended, end, read.call).filter(|&at| call(&operations[at]) > undone);
            let (write, witness) =
                match (acknowledged, witnesses[1 - state].filter(|seen| seen.call > undone)) {
                    (Some(write), _) => (Some(write), None),
                    (None, Some(seen)) => (self.last(&opposite.all, call, seen.ret), Some(seen.position)),
                    (None, None) => continue,
                };
            let Some(write) = write else { continue };
            let once_existed = read.newest < end(&operations[witness.unwrap_or(write)]);
            wrong.insert(read.position);
            let read = Read {
                position: read.position,
                witness,
                older,
                older_was_seen: false,
                proof: Vec::new(),
                once_existed,
                lags_since: None,
            };
            found.entry(write).or_default().push(read);
        }
        found.into_iter().map(|(write, reads)| self.aftermath(symbol, element, write, reads)).collect()
    }

    /// Builds the `Missed` for the operation of index `write`, an add or remove of `element` that `reads` miss. Looks up the
    /// last read that shows the write, the next write of the element, and a failed write that may have undone it.
    fn aftermath(&self, symbol: Symbol, element: &Element<'h>, write: usize, reads: Vec<Read>) -> Missed<'h> {
        let operations = self.operations;
        let is_add = operations[write].f() == "add";
        let (first, last) = (&operations[reads[0].position], &operations[reads[reads.len() - 1].position]);
        let begun = last.call.max(operations[write].call);
        let next = |Writes { all, .. }: &Writes| {
            all.get(all.partition_point(|&at| operations[at].call <= begun)).copied()
        };
        let overwritten_by = element.writes.iter().filter_map(next).min();
        let until = overwritten_by.map_or(Moment::END, |next| call(&operations[next]));
        let since = self.ended.partition_point(|&read| self.reads[read].ret < call(&operations[write]));
        let later =
            self.ended[since..].iter().map(|&read| &self.reads[read]).take_while(|read| read.ret < until);
        let last_seen =
            later.filter(|read| read.shown.has(symbol) == is_add).last().map(|read| read.position);
        let failed = self.last(&element.writes[usize::from(!is_add)].failed, call, end(last));
        let failed = failed.filter(|&at| end(&operations[at]) > call(&operations[write]));
        // The failed write counts only if it began before the end of the first miss after which the write is not seen
        // again.
        let gone = reads.iter().map(|read| &operations[read.position]);
        let gone = { gone }
            .find(|read| last_seen.is_none_or(|seen| end(&operations[seen]) < call(read)))
            .unwrap_or(first);
        let is_unseen =
            element.writes[1].all == [write] && !self.reads.iter().any(|read| read.shown.has(symbol));
        Missed {
            write,
            value: element.value,
            part: Some(element.value),
            reads,
            last_seen,
            overwritten_by,
            is_gone: false,
            gone_before: None,
            failed: failed.filter(|&at| call(&operations[at]) < end(gone)),
            loss: is_unseen.then(|| vec![write]),
        }
    }

    /// One cause for each element that some read returns more than once, sorted by anomaly name. It blames the element's only
    /// add as applied twice, unless a later read returns the element just once.
    fn repetitions(&self) -> Vec<Cause<'h>> {
        let mut causes = Vec::new();
        for (symbol, element) in (0..).zip(&self.elements) {
            let Some(&first) = element.repeated_in.first() else { continue };
            let is_single = |read: &Response| {
                read.call > end(&self.operations[first])
                    && read.shown.has(symbol)
                    && element.repeated_in.binary_search(&read.position).is_err()
            };
            let add = match element.writes[1].all[..] {
                [add] if call(&self.operations[add]) < end(&self.operations[first]) => Some(add),
                _ => None,
            };
            let recovers = self.reads.iter().any(is_single);
            let evidence = Evidence {
                is_old_state: false,
                persistence: if recovers { Persistence::Temporary } else { Persistence::Permanent },
                missed: None,
                failed_write_fits: false,
                repetition: add.map(|_| Repetition::Possible),
            };
            let cause = cause::causes(evidence).main;

            let add = add.filter(|_| cause == cause::Cause::RepeatedWrite);
            let facts = ObjectFacts::RepeatedElement {
                read: cite(self.operations, first),
                element: element.value.clone(),
                add: add.map(|add| cite(self.operations, add)),
            };
            causes.push(Cause {
                responses: element.repeated_in.clone(),
                exclusions: element
                    .repeated_in
                    .iter()
                    .map(|&read| Exclusion::Part(read, element.value))
                    .collect(),
                ..Cause::new(cause.name(), facts, add.unwrap_or(first), first)
            });
        }
        causes.index_sort_by_key(|cause| cause.name);
        // A read is a set again once its last repeated element is excluded.
        let mut done = FxHashSet::default();
        for cause in causes.iter_mut().rev() {
            let last = cause.responses.iter().filter(|&&read| done.insert(read));
            cause
                .exclusions
                .extend(last.map(|&read| Exclusion::Repetitions(read, distinct(&self.operations[read]))));
        }
        causes
    }
}

/// The completion of a read, with each element once.
fn distinct(read: &Operation<'_>) -> Box<Event> {
    let mut seen = FxHashSet::default();
    let elements = read.result().and_then(Value::as_array).into_iter().flatten();
    let value: Value = elements.filter(|&element| seen.insert(element)).cloned().collect();
    Box::new(Event { value: value.into(), ..read.completion.unwrap_or(read.invocation).clone() })
}
