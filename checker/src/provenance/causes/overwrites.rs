//! The causes in a string that is put and appended to, and in registers that transactions share.
//!
//! A read shows the last write that replaced the value, and the appends since. Only values that were written once are traced
//! to their writes.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::missed_writes::{self, Missed, Read};
use super::strings::{By, Texts};
use super::{Cause, Causes, Exclusion, call, cite, end, invoked_at, strong_result};
use crate::anomaly::DOUBLE_APPLY;
use crate::finding::facts::object::ObjectFacts;
use crate::history::{Moment, Operation, Outcome};

/// A write that did not fail, and whose value no other has.
struct Write<'h> {
    place: usize,
    value: &'h Value,
    /// The first response that proves its effect: its own, or a read's.
    proof: usize,
    seen_by: Vec<usize>,
}

/// One string or register.
#[derive(Default)]
struct Cell<'h> {
    register: Option<&'h Value>,
    /// In order of invocation.
    writes: Vec<Write<'h>>,
    /// The acknowledged write that ends last among those that replace the value.
    last_put: Option<usize>,
    /// Each read, the writes that it shows, and the latest invocation among those that its whole response shows.
    reads: Vec<(usize, Vec<usize>, Moment)>,
}

impl<'h> Cell<'h> {
    fn number(&self, place: usize) -> Option<usize> {
        self.writes.binary_search_by_key(&place, |write| write.place).ok()
    }

    fn put(&mut self, operations: &[Operation<'_>], place: usize) {
        if operations[place].outcome() != Outcome::Ok {
            return;
        }
        let is_later = |last: &usize| end(&operations[*last]) > end(&operations[place]);
        self.last_put = self.last_put.filter(is_later).or(Some(place));
    }

    fn read(&mut self, operations: &[Operation<'_>], place: usize, shown: &[usize], newest: Moment) {
        let shown: Vec<usize> = shown.iter().filter_map(|&write| self.number(write)).collect();
        for &write in &shown {
            let write = &mut self.writes[write];
            write.seen_by.push(place);
            if end(&operations[place]) < end(&operations[write.proof]) {
                write.proof = place;
            }
        }
        self.reads.push((place, shown, newest));
    }

    /// The writes that took effect after a read's value began and before the read, and that it does not show.
    fn missed(&self, operations: &[Operation<'h>]) -> Vec<Missed<'h>> {
        let known = |write: &Write<'_>| end(&operations[write.proof]);
        let is_put = |write: &Write<'_>| operations[write.place].f() != "append";
        let mut found: BTreeMap<usize, (Vec<Read>, bool)> = BTreeMap::new();
        let mut total = 0;
        for (place, shown, newest) in &self.reads {
            let (invoked, base) = (call(&operations[*place]), shown.first().map(|&at| &self.writes[at]));
            let base = base.filter(|&base| is_put(base));
            let from = base.map_or(Moment::START, known);
            let shown: FxHashSet<usize> = shown.iter().copied().collect();
            let [first, last] = [from, invoked]
                .map(|moment| self.writes.partition_point(|write| call(&operations[write.place]) < moment));
            let mut missed =
                (first..last).rev().filter(|at| known(&self.writes[*at]) < invoked && !shown.contains(at));
            while let Some(at) = missed.next() {
                let write = &self.writes[at];
                let is_acknowledged = end(&operations[write.place]) < invoked;
                total += 1;
                if total > missed_writes::MOST_MISSES {
                    return Vec::new();
                }
                let (reads, hides_earlier) = found.entry(at).or_default();
                reads.push(Read {
                    place: *place,
                    witness: Some(write.proof).filter(|_| !is_acknowledged),
                    older: base.map(|base| base.place),
                    proof: base.map(|base| base.proof).into_iter().chain([write.place]).collect(),
                    once_existed: *newest < known(write),
                });
                // A write that replaces the value stands for all before it.
                if is_put(write) {
                    *hides_earlier |= missed.next().is_some();
                    break;
                }
            }
        }
        // An indeterminate put counts only if a read shows it.
        let shown_puts = self.writes.iter().filter(|write| is_put(write) && write.proof != write.place);
        let last_shown = shown_puts.max_by_key(|write| operations[write.proof].call);
        let missed = |(at, (reads, hides_earlier)): (usize, (Vec<Read>, bool))| {
            let Write { place, value, ref seen_by, .. } = self.writes[at];
            let last = reads.last().map(|read| call(&operations[read.place]));
            let is_exact = self.register.is_none() && !hides_earlier;
            Missed {
                write: place,
                value,
                part: self.register,
                last_seen: seen_by.iter().copied().max_by_key(|&read| operations[read].ret),
                overwritten_by: self
                    .last_put
                    .filter(|&put| put != place && Some(end(&operations[put])) > last)
                    .or(last_shown
                        .filter(|put| put.place != place && Some(call(&operations[put.proof])) > last)
                        .map(|put| put.place)),
                failed: None,
                loss: is_exact.then(|| seen_by.iter().copied().chain([place]).collect()),
                reads,
            }
        };
        found.into_iter().map(missed).collect()
    }
}

/// The causes in one key of a store of strings. None are traced if a string can be split into writes in several ways.
pub(super) fn of_string<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    let (mut texts, mut cell) = (Texts::default(), Cell::default());
    let mut times: FxHashMap<&str, usize> = FxHashMap::default();
    let writes = || {
        let writes = operations.iter().enumerate().filter(|(_, write)| matches!(write.f(), "put" | "append"));
        writes.filter_map(|(place, write)| Some((place, write, write.argument().as_str()?)))
    };
    for (_, write, piece) in writes() {
        let has_failed = write.outcome() == Outcome::Fail;
        texts.add(write.f() == "put", piece, call(write), has_failed);
        *times.entry(piece).or_default() += usize::from(!has_failed);
    }
    for (place, write, piece) in writes().filter(|(_, write, _)| write.outcome() != Outcome::Fail) {
        if times[piece] == 1 && !piece.is_empty() {
            cell.writes.push(Write { place, value: write.argument(), proof: place, seen_by: Vec::new() });
        }
        if write.f() == "put" {
            cell.put(operations, place);
        }
    }
    let mut repeated = Causes::default();
    for (place, read) in operations.iter().enumerate() {
        let Some(text) = strong_result(read, "get").map(|text| text.as_str().unwrap_or_default()) else {
            continue;
        };
        let Some((pieces, is_ambiguous)) = texts.split(text, end(read), By::Attempt) else { continue };
        let shown: Vec<usize> = pieces.into_iter().map(|moment| invoked_at(operations, moment)).collect();
        let put = shown.first().copied().filter(|&first| operations[first].f() == "put");
        if is_ambiguous {
            return Vec::new();
        }
        let (mut seen, mut traced) = (FxHashSet::default(), Vec::new());
        for &write in shown.iter().filter(|&&write| cell.number(write).is_some()) {
            let replaced_by = put.filter(|&put| end(&operations[write]) < call(&operations[put]));
            if seen.insert(write) && replaced_by.is_none() {
                traced.push(write);
            } else {
                repeated.add(repeated_append(operations, write, replaced_by, place));
            }
        }
        let newest = traced.iter().map(|&write| call(&operations[write])).max().unwrap_or_default();
        cell.read(operations, place, &traced, newest);
        // The put is untraced, so the read is evidence for its appends but is not checked for missed writes.
        if put.is_some_and(|put| cell.number(put).is_none()) {
            cell.reads.pop();
        }
    }
    let mut causes = repeated.into_vec();
    causes.iter_mut().for_each(|cause| cause.exclusions.push(Exclusion::Once(cause.culprit)));
    causes.extend(missed_writes::causes(operations, cell.missed(operations)));
    causes
}

fn repeated_append<'h>(
    operations: &[Operation<'h>],
    append: usize,
    put: Option<usize>,
    read: usize,
) -> Cause<'h> {
    let facts = ObjectFacts::RepeatedAppend {
        append: cite(operations, append),
        value: operations[append].argument().clone(),
        replaced_by: put.map(|put| cite(operations, put)),
        read: cite(operations, read),
    };
    Cause {
        proof: put.into_iter().chain([append]).collect(),
        ..Cause::new(DOUBLE_APPLY, facts, append, read)
    }
}

/// The steps of one kind in a transaction, each as a register and a value. Reads of its own writes are left out, and so
/// are writes that it overwrites.
fn steps<'h>(transaction: &'h Value, kind: &str) -> Vec<(&'h Value, &'h Value)> {
    let steps = transaction.as_array().map_or(&[][..], Vec::as_slice);
    let is_external = |at: usize, step: &Value| {
        let others = if kind == "r" { &steps[..at] } else { &steps[at + 1..] };
        step[0] == kind && !others.iter().any(|other| other[1] == step[1] && (kind == "r" || other[0] == "w"))
    };
    steps
        .iter()
        .enumerate()
        .filter(|&(at, step)| is_external(at, step))
        .map(|(_, step)| (&step[1], &step[2]))
        .collect()
}

/// The causes in the registers of one object.
pub(super) fn of_registers<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    let mut writers: FxHashMap<(&Value, &Value), Vec<usize>> = FxHashMap::default();
    let writes = || {
        let applied = operations.iter().enumerate().filter(|(_, txn)| txn.outcome() != Outcome::Fail);
        applied.flat_map(|(place, txn)| steps(txn.argument(), "w").into_iter().map(move |step| (place, step)))
    };
    writes().for_each(|(place, step)| writers.entry(step).or_default().push(place));
    let (mut numbers, mut cells) = (FxHashMap::<&Value, usize>::default(), Vec::<Cell<'h>>::new());
    for (place, (register, value)) in writes() {
        let number = *numbers.entry(register).or_insert_with(|| {
            cells.push(Cell { register: Some(register), ..Cell::default() });
            cells.len() - 1
        });
        cells[number].put(operations, place);
        if writers[&(register, value)].len() == 1 && !value.is_null() {
            cells[number].writes.push(Write { place, value, proof: place, seen_by: Vec::new() });
        }
    }
    for (place, read) in operations.iter().enumerate() {
        let Some(result) = strong_result(read, "txn") else { continue };
        let trace = |(register, value): (&Value, &Value)| {
            let writer = match writers.get(&(register, value)).map(Vec::as_slice) {
                None if value.is_null() => None,
                Some(&[writer]) if !value.is_null() && call(&operations[writer]) < end(read) => Some(writer),
                _ => return None,
            };
            Some((*numbers.get(register)?, writer))
        };
        let traced: Vec<(usize, Option<usize>)> = steps(result, "r").into_iter().filter_map(trace).collect();
        let newest = traced.iter().filter_map(|&(_, writer)| Some(call(&operations[writer?]))).max();
        for (cell, writer) in traced {
            cells[cell].read(operations, place, writer.as_slice(), newest.unwrap_or_default());
        }
    }
    missed_writes::causes(operations, cells.iter().flat_map(|cell| cell.missed(operations)).collect())
}
