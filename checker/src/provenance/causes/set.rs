//! Traces the wrong reads of a set to their causes. Each element is treated as a one-bit register that every read
//! returns.
//!
//! The check of linearizability names its findings after these causes. A `Symbol` is the interned id of an element.

use std::cell::OnceCell;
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
    /// The first and the last read that return it, as indexes into `Scan::reads`.
    shown_in: Option<(usize, usize)>,
    /// The last response among the reads that return it.
    shown_until: Moment,
}

struct Response {
    position: usize,
    call: Moment,
    ret: Moment,
    shown: Elements,
    /// The cached result of [`Scan::newest`].
    newest: OnceCell<Moment>,
}

struct Scan<'o, 'h> {
    operations: &'o [Operation<'h>],
    elements: Vec<Element<'h>>,
    reads: Vec<Response>,
    /// Indexes into `reads`, in order of completion.
    ended: Vec<usize>,
    /// For each element with an acknowledged add and a remove, the invocation of its first remove, in ascending order.
    removed: Vec<(Moment, Symbol)>,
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
                elements.push(Element {
                    value,
                    writes: Default::default(),
                    repeated_in: Vec::new(),
                    shown_in: None,
                    shown_until: Moment::START,
                });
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
        let mut removed = Vec::new();
        for (symbol, Element { writes: [removes, adds], .. }) in (0..).zip(&elements) {
            let first = removes.all.first().filter(|_| !adds.ended.is_empty());
            removed.extend(first.map(|&remove| (call(&operations[remove]), symbol)));
        }
        removed.sort_unstable();
        let mut reads = Vec::new();
        for (position, read) in operations.iter().enumerate() {
            let Some(result) = strong_result(read, "read") else { continue };
            let shown = result.as_array().into_iter().flatten().map(|value| {
                let symbol = number(&mut elements, value);
                let element = &mut elements[symbol as usize];
                let is_repeated = element.shown_in.is_some_and(|(_, last)| last == reads.len());
                if is_repeated && element.repeated_in.last() != Some(&position) {
                    element.repeated_in.push(position);
                }
                element.shown_in.get_or_insert((reads.len(), 0)).1 = reads.len();
                element.shown_until = element.shown_until.max(end(read));
                symbol
            });
            let shown = shown.collect();
            reads.push(Response {
                position,
                call: call(read),
                ret: end(read),
                shown,
                newest: OnceCell::new(),
            });
        }
        let mut ended: Vec<usize> = (0..reads.len()).collect();
        ended.index_sort_by_key(|&read| reads[read].ret);
        Self { operations, elements, reads, ended, removed }
    }

    /// The latest invocation among the writes that `read` shows to have taken effect.
    fn newest(&self, read: &Response) -> Moment {
        *read.newest.get_or_init(|| {
            let adds = |symbol: Symbol| &self.elements[symbol as usize].writes[1];
            let added = read
                .shown
                .iter()
                .filter_map(|symbol| Some(call(&self.operations[*adds(symbol).all.first()?])));
            let Some(mut newest) = added.filter(|&added| added < read.ret).max() else {
                return Moment::START;
            };
            // If an element had been added by then and is absent, the read also shows its remove.
            let later = &self.removed[self.removed.partition_point(|&(removed, _)| removed <= newest)..];
            for &(removed, symbol) in later.iter().take_while(|&&(removed, _)| removed < read.ret) {
                if !read.shown.has(symbol) && end(&self.operations[adds(symbol).ended[0]]) < newest {
                    newest = removed;
                }
            }
            newest
        })
    }

    /// The reads that can be wrong about `element`, or be a witness against one that is. Those before and after them lack it
    /// rightly: it had not been added yet, or a remove may have followed all evidence of its presence.
    fn concerned(&self, element: &Element<'h>) -> &[Response] {
        let invoked = |&write: &usize| call(&self.operations[write]);
        let first_after = |moment: Moment| self.reads.partition_point(|read| read.call < moment);
        let ([removes, adds], (first, last)) = (&element.writes, element.shown_in.unzip());
        let evidence = adds.ended.last().map(invoked).max(last.map(|last| self.reads[last].call));
        let Some(evidence) = evidence else { return &[] };

        let remove = removes.begun.iter().find(|&&remove| end(&self.operations[remove]) >= evidence);
        let stop = first_after(remove.map_or(Moment::END, invoked)).max(last.map_or(0, |last| last + 1));
        let start = adds.all.first().map(|add| first_after(invoked(add))).into_iter().chain(first).min();
        self.reads.get(start.unwrap_or(stop)..stop).unwrap_or_default()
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
        let reads = self.concerned(element);
        let Some(first) = reads.first() else { return Vec::new() };
        let ended = &self.ended[self.ended.partition_point(|&at| self.reads[at].ret < first.call)..];
        let (mut ended, mut wrong) =
            (ended.iter().map(|&at| &self.reads[at]).peekable(), FxHashSet::default());
        // The latest correct read that lacks the element (index 0), and the latest that has it (index 1).
        let mut witnesses = [None::<&Response>; 2];
        for read in reads {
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
            let once_existed = self.newest(read) < end(&operations[witness.unwrap_or(write)]);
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
        let until = if is_add { until.min(element.shown_until.next()) } else { until };
        let stop = self.ended.partition_point(|&read| self.reads[read].ret < until).max(since);
        let mut later = self.ended[since..stop].iter().map(|&read| &self.reads[read]);
        let last_seen = later.rfind(|read| read.shown.has(symbol) == is_add).map(|read| read.position);
        let failed = self.last(&element.writes[usize::from(!is_add)].failed, call, end(last));
        let failed = failed.filter(|&at| end(&operations[at]) > call(&operations[write]));
        // The failed write counts only if it began before the end of the first miss after which the write is not seen
        // again.
        let gone = reads.iter().map(|read| &operations[read.position]);
        let gone = { gone }
            .find(|read| last_seen.is_none_or(|seen| end(&operations[seen]) < call(read)))
            .unwrap_or(first);
        let is_unseen = element.writes[1].all == [write] && element.shown_in.is_none();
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
            let recovers = self.concerned(element).iter().any(is_single);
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
