//! Parses a history of transactions into its reads and writes, in one pass, for the isolation check. A *step* is one
//! micro-operation of a transaction. An `Atom` is an interned value, and an event is a position in the history.
//!
//! The writes of an indeterminate transaction are kept, because others may have read them. Its reads are ignored, as are
//! eventually consistent ones. The exception is a condition: if one of the transaction's writes was read, it committed, so
//! the value that the condition required counts as read.
//!
//! A transaction that reads a key after writing it must see its own writes, in order ([`ParsedHistory::odd`]). The rest of the
//! result is an ordinary read. For example, if T appends 3 and then reads `[1, 2, 3]`, it has read `[1, 2]` from others.
//!
//! A long list may be abbreviated to its length and its last elements.

pub(crate) mod atom;
pub(crate) mod read_lists;
mod removal;
pub(crate) mod step;
pub(crate) mod writers;

pub(crate) use removal::Selection;
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::graph::Relation;
use super::observations::atom::{Atom, Atoms};
use super::observations::read_lists::ReadLists;
use super::observations::step::{Objects, Step, StepKind};
use super::observations::writers::Writers;
use crate::history::{LazyValue, Operation, Outcome};
use crate::linearizability::modelled::VocabularyError;

/// The absence of an index.
pub(crate) const NONE: u32 = u32::MAX;

/// An abbreviated list is rejected if its reported length exceeds twice the number of appends by more than this.
const SPARE: usize = 64;

/// The most re-parses. In each, the conditions of newly committed transactions may prove that others committed.
const LINKS: usize = 4;

/// The limit on the total number of operations, reads and writes.
const MOST: usize = 1 << 30;

/// A value that a transaction wrote or appended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Write {
    pub(crate) value: Atom,
    /// The transaction, as an index into the operations.
    pub(crate) by: u32,
    pub(crate) key: u32,
    /// The index of the same transaction's previous write to the key, or `NONE`.
    pub(crate) before: u32,
    /// The transaction's earlier read of the key, as an index into [`ParsedHistory::reads`]. For a register, this is the last read
    /// before its first write. For a list it is the longest, since no earlier read may contain this element.
    pub(crate) after: u32,
    /// Whether this is the transaction's last write to the key.
    pub(crate) is_last: bool,
}

/// What a transaction observed of one object.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Read {
    /// The value of a register.
    pub(crate) seen: Atom,
    /// The offset and number of a list's returned elements.
    pub(crate) list: (u32, u32),
    pub(crate) by: u32,
    pub(crate) key: u32,
    /// The number of omitted elements before the returned ones.
    pub(crate) skipped: u32,
    /// How many elements at the end of the list the reader itself appended. For a read in [`ParsedHistory::odd`], the
    /// number of the reader's earlier writes to the key.
    pub(crate) own: u32,
    /// Its position among the transaction's steps.
    pub(crate) step: u32,
    /// Whether the reader also writes to the key.
    pub(crate) updates: bool,
}

impl Read {
    /// The number of elements that other transactions had appended.
    pub(crate) fn length(&self) -> usize {
        (self.skipped + self.list.1 - self.own) as usize
    }

    /// The relation from this read's transaction to a write that the read missed: `Update` if the transaction also wrote the
    /// key, or else `Anti`.
    pub(crate) fn missed(&self) -> Relation {
        if self.updates { Relation::Update } else { Relation::Anti }
    }
}

/// The reads and writes of a history.
#[derive(Clone)]
pub(crate) struct ParsedHistory<'h> {
    pub(crate) objects: Objects,
    pub(crate) operations: &'h [Operation<'h>],
    /// The keys, in order of first use.
    pub(crate) keys: Vec<Atom>,
    /// In the order of the operations.
    pub(crate) writes: Vec<Write>,
    /// In the order of the operations.
    pub(crate) reads: Vec<Read>,
    /// The transaction and key of each read whose result is unknown or ignored.
    asked: Vec<(u32, u32)>,
    /// The reads that lack their transaction's own writes.
    pub(crate) odd: Vec<Read>,
    /// Indeterminate transactions that are known to have committed. Their conditions count as reads.
    held: FxHashSet<u32>,
    /// Whether an indeterminate transaction outside `held` has a condition, so that parsing again may add reads.
    asks: bool,
    /// The lists that some read returned abbreviated.
    pub(crate) partial: FxHashSet<u32>,
    /// Pairs of writes of one value to one key, neither of which failed: the first, and a later one.
    pub(crate) repeated: Vec<(u32, u32)>,
    /// See [`ParsedHistory::original`].
    pub(crate) originals: Vec<u32>,
    atoms: Atoms,
    shown: ReadLists,
    numbers: FxHashMap<Atom, u32>,
    writers: Writers,
}

impl<'h> ParsedHistory<'h> {
    /// Parses all operations, in linear time. Fails at the first that is not a transaction on these objects.
    pub(crate) fn new(objects: Objects, operations: &'h [Operation<'h>]) -> Result<Self, VocabularyError> {
        let mut parsed = Self::with(objects, operations, FxHashSet::default())?;
        // The condition of a committed transaction may prove that another one committed.
        for _ in 0..LINKS {
            let held = if parsed.asks { parsed.observed() } else { FxHashSet::default() };
            if held.is_subset(&parsed.held) {
                break;
            }
            parsed = Self::with(objects, operations, held)?;
        }
        Ok(parsed)
    }

    /// The indeterminate transactions with a write that was read.
    fn observed(&self) -> FxHashSet<u32> {
        let mut lengths = vec![0; self.keys.len()];
        let mut observed = FxHashSet::default();
        // A value that was written twice does not identify its writer.
        let repeated: FxHashSet<u32> = self.repeated.iter().map(|&(first, _)| first).collect();
        let mut note = |key, value: Atom| {
            let by = self
                .writer(key, value)
                .filter(|write| !repeated.contains(write))
                .map(|write| self.writes[write as usize].by);
            observed.extend(by.filter(|&by| self.operation(by).outcome() == Outcome::Info));
        };
        for read in &self.reads {
            if self.objects == Objects::Registers {
                note(read.key, read.seen);
                continue;
            }
            // Skips the elements of an earlier, shorter read, unless reads are abbreviated.
            let known = &mut lengths[read.key as usize];
            let fresh = if self.partial.contains(&read.key) { 0 } else { read.length().min(*known) };
            self.others(read)[fresh..].iter().for_each(|&element| note(read.key, element));
            *known = read.length().max(*known);
        }
        observed
    }

    fn with(
        objects: Objects,
        operations: &'h [Operation<'h>],
        held: FxHashSet<u32>,
    ) -> Result<Self, VocabularyError> {
        let mut parsed = Self {
            objects,
            operations,
            keys: Vec::new(),
            writes: Vec::with_capacity(operations.len()),
            reads: Vec::with_capacity(operations.len()),
            asked: Vec::new(),
            odd: Vec::new(),
            held,
            asks: false,
            partial: FxHashSet::default(),
            repeated: Vec::new(),
            originals: Vec::new(),
            atoms: Atoms::default(),
            shown: ReadLists::default(),
            numbers: FxHashMap::default(),
            writers: Writers::new(operations.len()),
        };
        let mut list = Vec::new();
        for (operation, by) in operations.iter().zip(0..) {
            if !operation.is_replica_read() {
                parsed.transaction(operation, by, &mut list)?;
            }
            // Stay well below `u32::MAX`, because the graph's auxiliary nodes and edges are numbered with `u32` too.
            if parsed.writes.len() + parsed.reads.len() + by as usize > MOST || parsed.is_full() {
                return Err(VocabularyError::TooLong);
            }
        }
        match parsed.endless() {
            Some(read) => Err(mismatch(objects, parsed.operation(read.by))),
            None => Ok(parsed),
        }
    }

    /// The first abbreviated read whose length exceeds twice the appends to its list by more than `SPARE`. Memory is allocated
    /// for every position, so a length that a server invented could exhaust it.
    fn endless(&self) -> Option<&Read> {
        if self.partial.is_empty() {
            return None;
        }
        let mut appended = vec![SPARE; self.keys.len()];
        self.writes.iter().for_each(|write| appended[write.key as usize] += 2);
        self.reads.iter().find(|read| read.skipped > 0 && read.length() > appended[read.key as usize])
    }

    /// Adds the reads and writes of `operation`, the transaction with index `by`. `list` is a scratch buffer. Fails if a step
    /// is malformed.
    fn transaction(
        &mut self,
        operation: &Operation<'h>,
        by: u32,
        list: &mut Vec<Atom>,
    ) -> Result<(), VocabularyError> {
        let answer = answer(operation);
        let says = answer.is_some() && !operation.is_eventual();
        let asks = operation.outcome() == Outcome::Info;
        let held = self.held.contains(&by);
        let (first_read, first_write) = (self.reads.len(), self.writes.len());
        let (objects, mut steps) = (self.objects, 0..);
        let taken = objects.each(answer.unwrap_or_else(|| operation.lazy_argument()), |step| {
            let (Step { act, key, value }, step) = (step, steps.next()?);
            let key = key.atom(&mut self.atoms);
            let key = self.key(key);
            match act {
                StepKind::Read if !says && (!held || value.is_null()) => {
                    self.asks |= asks && !value.is_null();
                    self.asked.push((by, key));
                }
                StepKind::Read => {
                    let mut read = Read {
                        seen: Atom::NULL,
                        list: (0, 0),
                        by,
                        key,
                        skipped: 0,
                        own: 0,
                        step,
                        updates: false,
                    };
                    match objects {
                        Objects::Lists => read.skipped = value.list(&mut self.atoms, list),
                        Objects::Registers => read.seen = value.atom(&mut self.atoms),
                    }
                    self.read(read, list, first_read, first_write)?;
                }
                StepKind::Write => {
                    let value = value.atom(&mut self.atoms);
                    self.write(value, by, key, first_read, first_write);
                }
            }
            Some(())
        });
        taken.ok_or_else(|| mismatch(objects, operation))
    }

    fn key(&mut self, key: Atom) -> u32 {
        let fresh = self.keys.len() as u32;
        let number = *self.numbers.entry(key).or_insert(fresh);
        if number == fresh {
            self.keys.push(key);
        }
        number
    }

    fn write(&mut self, value: Atom, by: u32, key: u32, first_read: usize, first_write: usize) {
        let index = self.writes.len();
        let before = (first_write..index).rev().find(|&at| self.writes[at].key == key);
        let after = match (before, self.objects) {
            (Some(before), Objects::Registers) => self.writes[before].after,
            _ => self.read_before(key, first_read),
        };
        if let Some(before) = before {
            self.writes[before].is_last = false;
        }
        let before = before.map_or(NONE, |at| at as u32);
        self.writes.push(Write { value, by, key, before, after, is_last: true });
        // If a failed write and another write have the same value, attribute reads of that value to the other write.
        let failed =
            |write: u32| self.operations[self.writes[write as usize].by as usize].outcome() == Outcome::Fail;
        let index = index as u32;
        match self.writers.get(key, value) {
            Some(earlier) if !failed(earlier) => {
                if !failed(index) {
                    self.repeated.push((earlier, index));
                }
            }
            _ => self.writers.set(key, value, index),
        }
    }

    /// Marks the current transaction's reads of `key`, which start at index `first_read`, as updates. Returns the value for
    /// [`Write::after`]: the index of the last of the longest such reads, or `NONE`.
    fn read_before(&mut self, key: u32, first_read: usize) -> u32 {
        let (mut found, mut most) = (NONE, 0);
        for (read, at) in self.reads[first_read..].iter_mut().zip(first_read as u32..) {
            if read.key != key {
                continue;
            }
            read.updates = true;
            let shown = if self.objects == Objects::Lists { read.length() } else { 0 };
            if shown >= most {
                (found, most) = (at, shown);
            }
        }
        found
    }

    /// Records a read, with the elements `list` if it is of a list. It goes to `odd` if it contradicts its transaction's own
    /// writes, and is dropped if it adds nothing. The transaction's reads and writes start at `first_read` and `first_write`.
    /// `None` means malformed: the list is abbreviated to fewer elements than the reader had appended.
    fn read(&mut self, mut read: Read, list: &[Atom], first_read: usize, first_write: usize) -> Option<()> {
        let own = self.writes[first_write..].iter().filter(|write| write.key == read.key);
        let is_odd = match self.objects {
            Objects::Lists => {
                let count = own.clone().count();
                let start = list.len().checked_sub(count);
                if start.is_none() && read.skipped > 0 {
                    return None;
                }
                let is_whole = |start| list[start..].iter().copied().eq(own.map(|write| write.value));
                read.list = self.shown.keep(read.key, list);
                (read.own, read.updates) = (count as u32, count > 0);
                !start.is_some_and(is_whole)
            }
            Objects::Registers => match own.clone().next_back() {
                Some(write) if write.value == read.seen => return Some(()),
                written => {
                    read.own = own.count() as u32;
                    written.is_some()
                }
            },
        };
        if is_odd {
            self.odd.push(read);
            return Some(());
        }
        // A repeated read with the same result adds nothing.
        let mut earlier = self.reads[first_read..].iter().filter(|earlier| earlier.key == read.key);
        let says_the_same = |earlier: &Read| match self.objects {
            Objects::Lists => earlier.length() == read.length() && self.others(earlier) == self.others(&read),
            Objects::Registers => earlier.seen == read.seen,
        };
        if !earlier.any(says_the_same) {
            if read.skipped > 0 {
                self.partial.insert(read.key);
            }
            self.reads.push(read);
        }
        Some(())
    }

    /// Whether the storage of lists or the table of interned values is close to overflowing its 32-bit indexes.
    fn is_full(&self) -> bool {
        self.shown.is_full() || self.atoms.is_full()
    }

    pub(crate) fn elements(&self, read: &Read) -> &[Atom] {
        self.shown.elements(self.original(read.key), read.list)
    }

    /// The returned elements that other transactions had appended.
    pub(crate) fn others(&self, read: &Read) -> &[Atom] {
        let list = self.elements(read);
        &list[..list.len() - read.own as usize]
    }

    /// The element that `read` returned at `position`, counted from 0 in the full list. It must not be an omitted one.
    pub(crate) fn element(&self, read: &Read, position: u32) -> Atom {
        self.elements(read)[(position - read.skipped) as usize]
    }

    pub(crate) fn value(&self, atom: Atom) -> Value {
        self.atoms.value(atom)
    }

    /// The JSON value of a key.
    pub(crate) fn name(&self, key: u32) -> Value {
        self.value(self.keys[key as usize])
    }

    /// Whether a transaction is known to have committed, so that its reads count.
    pub(crate) fn is_committed(&self, transaction: u32) -> bool {
        self.operation(transaction).outcome() == Outcome::Ok || self.held.contains(&transaction)
    }

    /// The index of the write of `value` to `key`: of several, the first that did not fail, or else the last.
    pub(crate) fn writer(&self, key: u32, value: Atom) -> Option<u32> {
        self.writers.get(key, value)
    }

    /// The writes of a transaction, each with its index.
    pub(crate) fn writes_of(&self, transaction: u32) -> impl Iterator<Item = (&Write, u32)> {
        let start = self.writes.partition_point(|write| write.by < transaction);
        self.writes[start..].iter().zip(start as u32..).take_while(move |(write, _)| write.by == transaction)
    }

    /// The index of the same transaction's next write to the key of `write`; `None` if `write` is its last.
    pub(crate) fn next_write(&self, write: u32) -> Option<u32> {
        let Write { by, is_last, .. } = self.writes[write as usize];
        (!is_last).then(|| self.writes_of(by).find(|(next, _)| next.before == write))?.map(|(_, next)| next)
    }

    /// The event at which a transaction began.
    pub(crate) fn began(&self, transaction: u32) -> u32 {
        self.operation(transaction).call as u32
    }

    /// The event at which a transaction was acknowledged; `None` if it failed or is indeterminate.
    pub(crate) fn acknowledged(&self, transaction: u32) -> Option<u32> {
        let operation = self.operation(transaction);
        operation.ret.filter(|_| operation.outcome() == Outcome::Ok).map(|end| end as u32)
    }

    /// The reads of a transaction.
    pub(crate) fn reads_of(&self, transaction: u32) -> &[Read] {
        let start = self.reads.partition_point(|read| read.by < transaction);
        let end = self.reads.partition_point(|read| read.by <= transaction);
        &self.reads[start..end]
    }

    /// The keys that a transaction accesses, sorted.
    pub(crate) fn keys_of(&self, transaction: u32) -> Vec<u32> {
        let asked = self.asked.partition_point(|&(by, _)| by < transaction);
        let asked = self.asked[asked..].iter().take_while(|&&(by, _)| by == transaction);
        let mut keys: Vec<u32> = asked.map(|&(_, key)| key).collect();
        keys.extend(self.reads_of(transaction).iter().map(|read| read.key));
        keys.extend(self.writes_of(transaction).map(|(write, _)| write.key));
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    pub(crate) fn operation(&self, transaction: u32) -> &Operation<'h> {
        &self.operations[transaction as usize]
    }
}

/// The result of an acknowledged transaction; `None` if it is null, or if the transaction was not acknowledged.
fn answer<'h>(operation: &Operation<'h>) -> Option<&'h LazyValue> {
    let is_ok = operation.outcome() == Outcome::Ok;
    operation.completion.filter(|_| is_ok).map(|event| &event.value).filter(|value| !value.is_null())
}

/// The error for an operation that is not a transaction on these objects.
fn mismatch(objects: Objects, operation: &Operation<'_>) -> VocabularyError {
    VocabularyError::Shape {
        index: operation.index,
        f: operation.f().to_owned(),
        model: objects.model(),
        expected: objects.steps(),
        found: answer(operation).unwrap_or_else(|| operation.lazy_argument()).to_string(),
    }
}
