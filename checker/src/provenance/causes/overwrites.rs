//! Traces wrong reads to their causes, for strings with puts and appends, and for the registers of `multi-register`.
//!
//! The check of linearizability names its findings after these causes. A read's *base* is the write that last replaced the value
//! that it shows. A read *misses* a write if it must show the write and does not.
//!
//! A read shows the last write that replaced the value (a *put*, also for a register), and the appends since. Only
//! values that were written once are traced to their writes. A write is *gone* if the history ends with reads that all
//! miss it.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::missed_writes::{self, Missed, Read};
use super::strings::{By, Texts};
use super::{Cause, Causes, Exclusion, call, cite, end, invoked_at, strong_result};
use crate::anomaly::DOUBLE_APPLY;
use crate::finding::cause::Persistence;
use crate::finding::facts::object::ObjectFacts;
use crate::history::{Moment, Operation, Outcome};

/// A write that did not fail, and whose value no other such write has.
struct Write<'h> {
    position: usize,
    value: &'h Value,
    /// The first response that proves its effect: its own, or a read's.
    proof: usize,
    seen_by: Vec<usize>,
}

/// The traced writes and the reads of one string or register.
#[derive(Default)]
struct Cell<'h> {
    register: Option<&'h Value>,
    /// In order of invocation.
    writes: Vec<Write<'h>>,
    /// The acknowledged write that ends last among those that replace the value.
    last_put: Option<usize>,
    /// In order of invocation.
    reads: Vec<Response>,
}

/// What a read shows of one string or register.
struct Response {
    position: usize,
    /// The write that last replaced the value, as an index into `Cell::writes`; `None` for the initial value.
    base: Option<usize>,
    /// The base and the appends since, as sorted indexes into `Cell::writes`.
    shown: Vec<usize>,
    /// The latest invocation among the writes that its whole response shows.
    newest: Moment,
}

impl Write<'_> {
    /// The moment by which the write had taken effect: the end of the operation that proves it.
    fn known(&self, operations: &[Operation<'_>]) -> Moment {
        end(&operations[self.proof])
    }

    fn replaces(&self, operations: &[Operation<'_>]) -> bool {
        operations[self.position].f() != "append"
    }

    /// The index in `operations` of the last read to complete among those that show this write.
    fn last_read(&self, operations: &[Operation<'_>]) -> Option<usize> {
        last_to_end(operations, self.seen_by.iter().copied())
    }
}

fn last_to_end(operations: &[Operation<'_>], reads: impl Iterator<Item = usize>) -> Option<usize> {
    reads.max_by_key(|&read| operations[read].ret)
}

impl<'h> Cell<'h> {
    fn number(&self, position: usize) -> Option<usize> {
        self.writes.binary_search_by_key(&position, |write| write.position).ok()
    }

    fn put(&mut self, operations: &[Operation<'_>], position: usize) {
        if operations[position].outcome() != Outcome::Ok {
            return;
        }
        let is_later = |last: &usize| end(&operations[*last]) > end(&operations[position]);
        self.last_put = self.last_put.filter(is_later).or(Some(position));
    }

    fn read(&mut self, operations: &[Operation<'_>], position: usize, shown: &[usize], newest: Moment) {
        let mut shown: Vec<usize> = shown.iter().filter_map(|&write| self.number(write)).collect();
        for &write in &shown {
            let write = &mut self.writes[write];
            write.seen_by.push(position);
            if end(&operations[position]) < end(&operations[write.proof]) {
                write.proof = position;
            }
        }
        let base = shown.first().copied().filter(|&first| self.writes[first].replaces(operations));
        shown.sort_unstable();
        self.reads.push(Response { position, base, shown, newest });
    }

    /// The writes that a read misses, as indexes into `writes`, the latest first. They began after the read's base had
    /// taken effect, and took effect before the read began.
    fn missed_by(
        &self,
        operations: &[Operation<'_>],
        read: &Response,
    ) -> impl DoubleEndedIterator<Item = usize> {
        let invoked = call(&operations[read.position]);
        let since = read.base.map_or(Moment::START, |base| self.writes[base].known(operations));
        let first = self.writes.partition_point(|write| call(&operations[write.position]) < since);
        let last = self.writes.partition_point(|write| call(&operations[write.position]) < invoked);
        (first..last).rev().filter(move |at| {
            self.writes[*at].known(operations) < invoked && read.shown.binary_search(at).is_err()
        })
    }

    /// The gone writes, as indexes into `self.writes`: those that each of the last few reads misses. Empty if there are too few
    /// reads to show a permanent state, or if a put may have followed the last read.
    fn gone(&self, operations: &[Operation<'_>]) -> FxHashSet<usize> {
        let closing = &self.reads[self.reads.len().saturating_sub(Persistence::RESPONSES)..];
        let is_overwritten =
            closing.last().is_some_and(|read| self.put_after(operations, read.position).is_some());
        if Persistence::without_recovery(closing.len(), is_overwritten) != Persistence::Permanent {
            return FxHashSet::default();
        }
        let missed =
            closing.iter().map(|read| self.missed_by(operations, read).collect::<FxHashSet<usize>>());
        missed.reduce(|all, own| &all & &own).unwrap_or_default()
    }

    /// For each of `self.writes`, the index in `operations` of the last read to complete that shows it, or that shows a put
    /// invoked after it had taken effect.
    fn last_kept(&self, operations: &[Operation<'_>]) -> Vec<Option<usize>> {
        let mut kept = vec![None; self.writes.len()];
        // For each index, the last read that shows a put at that index or a later one.
        let mut of_puts = vec![None; self.writes.len() + 1];
        for (at, write) in self.writes.iter().enumerate().rev() {
            let own = write.last_read(operations);
            let successors = self
                .writes
                .partition_point(|later| call(&operations[later.position]) < write.known(operations));
            kept[at] = last_to_end(operations, own.into_iter().chain(of_puts[successors]));
            of_puts[at] = last_to_end(
                operations,
                own.filter(|_| write.replaces(operations)).into_iter().chain(of_puts[at + 1]),
            );
        }
        kept
    }

    /// The acknowledged put that completed last, if it did so after `read` was invoked and so may have replaced what that read
    /// saw. Both are indexes into `operations`.
    fn put_after(&self, operations: &[Operation<'_>], read: usize) -> Option<usize> {
        self.last_put.filter(|&put| end(&operations[put]) > call(&operations[read]))
    }

    /// The index in `operations` of another put that may have replaced `missed`: one that may have taken effect after one of
    /// the last few reads, or else the base of one of them, if that was not yet known to have taken effect when `missed` was
    /// invoked.
    fn overwriter(&self, operations: &[Operation<'_>], missed: &Write<'_>) -> Option<usize> {
        let closing = || self.reads.iter().rev().take(Persistence::RESPONSES);
        let unread = closing().filter_map(|read| self.put_after(operations, read.position));
        let bases = closing().filter_map(|read| Some(&self.writes[read.base?]));
        let shown = bases.filter(|base| base.known(operations) > call(&operations[missed.position]));
        unread.chain(shown.map(|base| base.position)).find(|&put| put != missed.position)
    }

    fn miss(&self, operations: &[Operation<'_>], read: &Response, write: &Write<'_>) -> Read {
        let base = read.base.map(|base| &self.writes[base]);
        let is_acknowledged = end(&operations[write.position]) < call(&operations[read.position]);
        let first_read = base.and_then(|base| base.seen_by.first());
        Read {
            position: read.position,
            witness: Some(write.proof).filter(|_| !is_acknowledged),
            older: base.map(|base| base.position),
            older_was_seen: first_read
                .is_some_and(|&first| end(&operations[first]) < write.known(operations)),
            proof: base.map(|base| base.proof).into_iter().chain([write.position]).collect(),
            once_existed: read.newest < write.known(operations),
            lags_since: None,
        }
    }

    /// Each write that some read misses, with those reads. A missed put represents the earlier writes that the same read
    /// misses. Empty if there are more than `MOST_MISSES` misses.
    fn missed(&self, operations: &[Operation<'h>]) -> Vec<Missed<'h>> {
        let gone = self.gone(operations);
        let last_gone = gone.iter().copied().max();
        let last_kept = self.last_kept(operations);
        let mut misses: BTreeMap<usize, Vec<Read>> = BTreeMap::new();
        let mut stands_for_earlier = FxHashSet::default();
        let mut total = 0;
        for read in &self.reads {
            let is_recovered = |&at: &usize| last_kept[at].is_some_and(|kept| kept > read.position);
            let first_missed = self.missed_by(operations, read).next_back();
            let lags_since = first_missed.filter(is_recovered).map(|at| self.writes[at].position);

            let is_missed_for_good = |at: usize| {
                gone.contains(&at)
                    && last_kept[at]
                        .is_none_or(|kept| end(&operations[kept]) < call(&operations[read.position]))
            };
            // A read of the state before a lost write is counted under that write, although it misses later ones too.
            let last_lost = last_gone.filter(|&at| is_missed_for_good(at));
            let last_lost = last_lost.filter(|&lost| self.missed_by(operations, read).any(|at| at == lost));

            let missed = self.missed_by(operations, read);
            let mut missed = missed.skip_while(|&at| last_lost.is_some_and(|lost| at > lost)).peekable();
            let mut misses_gone_put = false;
            while let Some(at) = missed.next() {
                total += 1;
                if total > missed_writes::MOST_MISSES {
                    return Vec::new();
                }
                let is_for_good = is_missed_for_good(at);
                if misses_gone_put && is_for_good {
                    continue;
                }
                let write = &self.writes[at];
                misses.entry(at).or_default().push(Read { lags_since, ..self.miss(operations, read, write) });

                // A put is reported in place of the earlier writes that the read misses too. After a put that is gone,
                // the earlier writes that are not gone are still reported.
                if write.replaces(operations) {
                    stands_for_earlier.extend(missed.peek().map(|_| at));
                    if !is_for_good {
                        break;
                    }
                    misses_gone_put = true;
                }
            }
        }

        // Excluding a read of several appends would also exclude what it shows of the others. So if there are appends,
        // the lost write is weakened instead, where possible.
        let has_appends = self.writes.iter().any(|write| !write.replaces(operations));
        let first_gone = gone.iter().min().map(|&at| self.writes[at].position);
        let was_gone_seen = gone.iter().any(|&at| !self.writes[at].seen_by.is_empty());
        let mut all = Vec::new();
        for (at, reads) in misses {
            let write = &self.writes[at];
            let is_gone = gone.contains(&at);
            let can_be_weakened = has_appends && !stands_for_earlier.contains(&at);
            all.push(Missed {
                write: write.position,
                value: write.value,
                part: self.register,
                reads,
                last_seen: if is_gone { last_kept[at] } else { write.last_read(operations) },
                overwritten_by: self.overwriter(operations, write),
                is_gone,
                gone_before: first_gone
                    .filter(|_| is_gone && stands_for_earlier.contains(&at))
                    .map(|first| (first, was_gone_seen)),
                failed: None,
                loss: can_be_weakened
                    .then(|| write.seen_by.iter().copied().chain([write.position]).collect()),
            });
        }
        all
    }
}

/// The causes of the wrong reads of one string, given the operations of its key: first the appends that were applied twice,
/// then the missed writes. Empty if a string that was read can be split into writes in several ways.
pub(super) fn of_string<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    let (mut texts, mut cell) = (Texts::default(), Cell::default());
    let mut times: FxHashMap<&str, usize> = FxHashMap::default();
    let writes = || {
        let writes = operations.iter().enumerate().filter(|(_, write)| matches!(write.f(), "put" | "append"));
        writes.filter_map(|(position, write)| Some((position, write, write.argument().as_str()?)))
    };
    for (_, write, piece) in writes().filter(|(_, write, _)| !write.was_never_sent()) {
        let has_failed = write.outcome() == Outcome::Fail;
        texts.add(write.f() == "put", piece, call(write), has_failed);
        *times.entry(piece).or_default() += usize::from(!has_failed);
    }
    for (position, write, piece) in writes().filter(|(_, write, _)| write.outcome() != Outcome::Fail) {
        if times[piece] == 1 && !piece.is_empty() {
            cell.writes.push(Write {
                position,
                value: write.argument(),
                proof: position,
                seen_by: Vec::new(),
            });
        }
        if write.f() == "put" {
            cell.put(operations, position);
        }
    }
    let mut repeated = Causes::default();
    for (position, read) in operations.iter().enumerate() {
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
                repeated.add(repeated_append(operations, write, replaced_by, position));
            }
        }
        let newest = traced.iter().map(|&write| call(&operations[write])).max().unwrap_or_default();
        cell.read(operations, position, &traced, newest);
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

/// The external reads (`kind` is `"r"`) or writes (`"w"`) in a transaction's list of steps, each as a register and a value. A
/// read counts only if it is the first step on its register, and a write only if it is the last write of its register.
pub(crate) fn steps<'h>(transaction: &'h Value, kind: &str) -> Vec<(&'h Value, &'h Value)> {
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

/// The causes of the reads that miss a write, given the transactions on the registers of one `multi-register` object.
pub(super) fn of_registers<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    let mut writers: FxHashMap<(&Value, &Value), Vec<usize>> = FxHashMap::default();
    let writes = || {
        let applied = operations.iter().enumerate().filter(|(_, txn)| txn.outcome() != Outcome::Fail);
        applied.flat_map(|(position, txn)| {
            steps(txn.argument(), "w").into_iter().map(move |step| (position, step))
        })
    };
    writes().for_each(|(position, step)| writers.entry(step).or_default().push(position));
    let (mut numbers, mut cells) = (FxHashMap::<&Value, usize>::default(), Vec::<Cell<'h>>::new());
    for (position, (register, value)) in writes() {
        let number = *numbers.entry(register).or_insert_with(|| {
            cells.push(Cell { register: Some(register), ..Cell::default() });
            cells.len() - 1
        });
        cells[number].put(operations, position);
        if writers[&(register, value)].len() == 1 && !value.is_null() {
            cells[number].writes.push(Write { position, value, proof: position, seen_by: Vec::new() });
        }
    }
    for (position, read) in operations.iter().enumerate() {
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
            cells[cell].read(operations, position, writer.as_slice(), newest.unwrap_or_default());
        }
    }
    missed_writes::causes(operations, cells.iter().flat_map(|cell| cell.missed(operations)).collect())
}
