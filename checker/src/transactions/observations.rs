//! What a history of transactions says: who wrote what where, and who read what.
//!
//! Every step of every transaction is looked at once. A transaction that is not known to have happened has its writes
//! here all the same: somebody may have read them. Its reads say nothing, and neither do those that promise no more than
//! eventual consistency. But where a transaction says beforehand what it has to meet, and somebody read what it wrote, it met that.
//!
//! What a transaction reads of a key after it wrote to it has two parts: what was there before, and what is its own. Its
//! own must be there, in its order; that is looked at here ([`Reading::odd`]). The rest is a read like any other.
//!
//! A list may be too long to be read whole: then a read shows its length, and its end.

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
use super::observations::read_lists::Shown;
use super::observations::step::{Act, Objects, Step};
use super::observations::writers::Writers;
use crate::history::{LazyValue, Operation, Outcome};
use crate::linearizability::modelled::VocabularyError;

/// No such place.
pub(crate) const NONE: u32 = u32::MAX;

/// A list may be said to have so many elements more than twice what was appended to it.
const SPARE: usize = 64;

/// Of transactions that were never answered, so many may each say that the next one took place.
const LINKS: usize = 4;

/// So many operations, reads and writes can be judged.
const MOST: usize = 1 << 30;

/// A value that a transaction brought into an object.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Write {
    pub(crate) value: Atom,
    /// The transaction: its place among the operations.
    pub(crate) by: u32,
    pub(crate) key: u32,
    /// The write to the same key before this one, in the same transaction.
    pub(crate) before: u32,
    /// What the transaction read of the key before: a place in [`Reading::reads`]. Of a register the last read before its first write
    /// there; of a list the one that shows most, since none may show this element.
    pub(crate) after: u32,
    /// Whether the transaction did not write to the key again.
    pub(crate) is_last: bool,
}

/// What a transaction was shown of an object.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Read {
    /// Of a register: its value.
    pub(crate) seen: Atom,
    /// Of a list: where the elements are, and how many are shown.
    pub(crate) list: (u32, u32),
    pub(crate) by: u32,
    pub(crate) key: u32,
    /// So many elements of a list stood before those that are shown.
    pub(crate) skipped: u32,
    /// So many elements at the end of a list are the reader's own. In [`Reading::odd`], its earlier writes to the key.
    pub(crate) own: u32,
    /// Its position among the transaction's steps.
    pub(crate) step: u32,
    /// Whether the reader also writes to the key.
    pub(crate) updates: bool,
}

impl Read {
    /// How many elements others had appended.
    pub(crate) fn length(&self) -> usize {
        (self.skipped + self.list.1 - self.own) as usize
    }

    /// What it means that it does not show a write: that the reader came first; if it wrote there too, so did its write.
    pub(crate) fn missed(&self) -> Relation {
        if self.updates { Relation::Update } else { Relation::Anti }
    }
}

/// What went before a history that begins in the middle: transactions of which it says nothing any more.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Past {
    /// All of them that were answered had ended before this event. None if there were none.
    pub(crate) until: Option<usize>,
    /// They wrote so much.
    pub(crate) writes: usize,
    /// Whether some were never answered, so that they may still take place.
    pub(crate) open: bool,
    /// Whether they emptied a register.
    pub(crate) emptied: bool,
    /// Whether the history goes on, so that what has no answer yet may still fail.
    pub(crate) goes_on: bool,
}

/// All steps of a history.
#[derive(Clone)]
pub(crate) struct Reading<'a, 'h> {
    pub(crate) objects: Objects,
    pub(crate) past: Past,
    pub(crate) operations: &'a [Operation<'h>],
    /// The keys, in the order in which they are first named.
    pub(crate) keys: Vec<Atom>,
    /// In the order of the operations.
    pub(crate) writes: Vec<Write>,
    /// In the order of the operations.
    pub(crate) reads: Vec<Read>,
    /// Keys that a transaction asked for without an answer that counts.
    asked: Vec<(u32, u32)>,
    /// Answers in which what the transaction had written itself is missing.
    pub(crate) odd: Vec<Read>,
    /// Transactions that were never answered, and took place: what they had asked to meet counts as read.
    held: FxHashSet<u32>,
    /// Whether there are others that asked to meet something.
    asks: bool,
    /// Lists of which some read shows the end only.
    pub(crate) partial: FxHashSet<u32>,
    /// Writes of one value to one key that may both have happened: the first one, and another.
    pub(crate) repeated: Vec<(u32, u32)>,
    /// See [`Reading::original`].
    pub(crate) originals: Vec<u32>,
    atoms: Atoms,
    shown: Shown,
    numbers: FxHashMap<Atom, u32>,
    writers: Writers,
}

impl<'a, 'h> Reading<'a, 'h> {
    /// Reads the steps of all operations. Linear.
    ///
    /// # Errors
    ///
    /// The first operation that is no transaction of such objects.
    pub(crate) fn new(objects: Objects, operations: &'a [Operation<'h>]) -> Result<Self, VocabularyError> {
        Self::after(Past::default(), objects, operations)
    }

    /// The same, of what came after this past.
    pub(crate) fn after(
        past: Past,
        objects: Objects,
        operations: &'a [Operation<'h>],
    ) -> Result<Self, VocabularyError> {
        let mut reading = Self::with(past, objects, operations, FxHashSet::default())?;
        // What one of them had asked to meet may show that another took place.
        for _ in 0..LINKS {
            let held = if reading.asks { reading.observed() } else { FxHashSet::default() };
            if held.is_subset(&reading.held) {
                break;
            }
            reading = Self::with(past, objects, operations, held)?;
        }
        Ok(reading)
    }

    /// Those that were never answered and of which an answer shows a write.
    fn observed(&self) -> FxHashSet<u32> {
        let mut lengths = vec![0; self.keys.len()];
        let mut observed = FxHashSet::default();
        // Of a value that was written twice nobody knows whose it is.
        let repeated: FxHashSet<u32> = self.repeated.iter().map(|&(first, _)| first).collect();
        let mut note = |key, value: Atom| {
            let by = self
                .writer(key, value)
                .filter(|write| !repeated.contains(write))
                .map(|write| self.writes[write as usize].by);
            observed.extend(by.filter(|&by| {
                let operation = self.operation(by);
                let is_open = self.past.goes_on && operation.completion.is_none();
                operation.outcome() == Outcome::Info && !is_open
            }));
        };
        for read in &self.reads {
            if self.objects == Objects::Registers {
                note(read.key, read.seen);
                continue;
            }
            // What a shorter read has shown need not be looked up again, if it was shown whole.
            let known = &mut lengths[read.key as usize];
            let fresh = if self.partial.contains(&read.key) { 0 } else { read.length().min(*known) };
            self.others(read)[fresh..].iter().for_each(|&element| note(read.key, element));
            *known = read.length().max(*known);
        }
        observed
    }

    fn with(
        past: Past,
        objects: Objects,
        operations: &'a [Operation<'h>],
        held: FxHashSet<u32>,
    ) -> Result<Self, VocabularyError> {
        let mut reading = Self {
            objects,
            past,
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
            shown: Shown::default(),
            numbers: FxHashMap::default(),
            writers: Writers::new(operations.len()),
        };
        let mut list = Vec::new();
        for (operation, by) in operations.iter().zip(0..) {
            if !operation.is_replica_read() {
                reading.transaction(operation, by, &mut list)?;
            }
            // Joints and edges are numbered, too.
            if reading.writes.len() + reading.reads.len() + by as usize > MOST || reading.is_full() {
                return Err(VocabularyError::TooLong);
            }
        }
        match reading.endless() {
            Some(read) => Err(mismatch(objects, reading.operation(read.by))),
            None => Ok(reading),
        }
    }

    /// A read of a list that is said to be much longer than anybody made it. There is room for each of its elements, so that a number that
    /// a server made up would take all memory.
    fn endless(&self) -> Option<&Read> {
        if self.partial.is_empty() {
            return None;
        }
        let mut appended = vec![SPARE + 2 * self.past.writes; self.keys.len()];
        self.writes.iter().for_each(|write| appended[write.key as usize] += 2);
        self.reads.iter().find(|read| read.skipped > 0 && read.length() > appended[read.key as usize])
    }

    /// Takes the steps of a transaction. `list` is room for what they show.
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
        let taken = objects.each(answer.unwrap_or_else(|| operation.argument_told()), |step| {
            let (Step { act, key, value }, step) = (step, steps.next()?);
            let key = key.atom(&mut self.atoms);
            let key = self.key(key);
            match act {
                Act::Read if !says && (!held || value.is_null()) => {
                    self.asks |= asks && !value.is_null();
                    self.asked.push((by, key));
                }
                Act::Read => {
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
                Act::Write => {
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
        let place = self.writes.len();
        let before = (first_write..place).rev().find(|&at| self.writes[at].key == key);
        let after = match (before, self.objects) {
            (Some(before), Objects::Registers) => self.writes[before].after,
            _ => self.read_before(key, first_read),
        };
        if let Some(before) = before {
            self.writes[before].is_last = false;
        }
        let before = before.map_or(NONE, |at| at as u32);
        self.writes.push(Write { value, by, key, before, after, is_last: true });
        // Of two, one that certainly failed was not it.
        let failed =
            |write: u32| self.operations[self.writes[write as usize].by as usize].outcome() == Outcome::Fail;
        let place = place as u32;
        match self.writers.get(key, value) {
            Some(earlier) if !failed(earlier) => {
                if !failed(place) {
                    self.repeated.push((earlier, place));
                }
            }
            _ => self.writers.set(key, value, place),
        }
    }

    /// What a transaction that writes to a key read there: see [`Write::after`].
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

    /// Takes what a read shows, of a list these elements. None where that is the end only, and not even all that the reader had
    /// appended itself.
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
        // To look twice and see the same says nothing new.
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

    /// Whether there is nearly more than can be numbered.
    fn is_full(&self) -> bool {
        self.shown.is_full() || self.atoms.is_full()
    }

    /// What a read shows of a list.
    pub(crate) fn elements(&self, read: &Read) -> &[Atom] {
        self.shown.elements(self.original(read.key), read.list)
    }

    /// The elements of a list that others had appended, as far as they are shown.
    pub(crate) fn others(&self, read: &Read) -> &[Atom] {
        let list = self.elements(read);
        &list[..list.len() - read.own as usize]
    }

    /// The element at a place of a list, counted from the list's beginning.
    pub(crate) fn element(&self, read: &Read, place: u32) -> Atom {
        self.elements(read)[(place - read.skipped) as usize]
    }

    /// A value, as the history has it.
    pub(crate) fn value(&self, atom: Atom) -> Value {
        self.atoms.value(atom)
    }

    /// The key with this number, as the history has it.
    pub(crate) fn name(&self, key: u32) -> Value {
        self.value(self.keys[key as usize])
    }

    /// Whether a transaction took place, and what it read is known.
    pub(crate) fn is_told(&self, transaction: u32) -> bool {
        self.operation(transaction).outcome() == Outcome::Ok || self.held.contains(&transaction)
    }

    /// The write that brought this value to a key.
    pub(crate) fn writer(&self, key: u32, value: Atom) -> Option<u32> {
        self.writers.get(key, value)
    }

    /// The writes of a transaction, each with its place among all.
    pub(crate) fn writes_of(&self, transaction: u32) -> impl Iterator<Item = (&Write, u32)> {
        let start = self.writes.partition_point(|write| write.by < transaction);
        self.writes[start..].iter().zip(start as u32..).take_while(move |(write, _)| write.by == transaction)
    }

    /// The same transaction's next write to the key.
    pub(crate) fn next_write(&self, write: u32) -> Option<u32> {
        let Write { by, is_last, .. } = self.writes[write as usize];
        (!is_last).then(|| self.writes_of(by).find(|(next, _)| next.before == write))?.map(|(_, next)| next)
    }

    /// The event at which a transaction began.
    pub(crate) fn began(&self, transaction: u32) -> u32 {
        self.operation(transaction).call as u32
    }

    /// The event at which a transaction was acknowledged.
    pub(crate) fn acknowledged(&self, transaction: u32) -> Option<u32> {
        let operation = self.operation(transaction);
        operation.ret.filter(|_| operation.outcome() == Outcome::Ok).map(|end| end as u32)
    }

    /// What a transaction read.
    pub(crate) fn reads_of(&self, transaction: u32) -> &[Read] {
        let start = self.reads.partition_point(|read| read.by < transaction);
        let end = self.reads.partition_point(|read| read.by <= transaction);
        &self.reads[start..end]
    }

    /// The keys that a transaction has to do with, sorted.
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

    /// Who read which key, or asked for it.
    pub(crate) fn keys_read(&self) -> impl Iterator<Item = (u32, u32)> {
        self.asked.iter().copied().chain(self.reads.iter().map(|read| (read.by, read.key)))
    }

    /// The transaction at a place.
    pub(crate) fn operation(&self, transaction: u32) -> &Operation<'h> {
        &self.operations[transaction as usize]
    }
}

/// What an acknowledged transaction was told; none where the answer says nothing.
fn answer<'h>(operation: &Operation<'h>) -> Option<&'h LazyValue> {
    let is_ok = operation.outcome() == Outcome::Ok;
    operation.completion.filter(|_| is_ok).map(|event| &event.value).filter(|value| !value.is_null())
}

/// An operation says what no transaction on such objects does.
fn mismatch(objects: Objects, operation: &Operation<'_>) -> VocabularyError {
    VocabularyError::Shape {
        index: operation.index,
        f: operation.f().to_owned(),
        model: objects.model(),
        expected: objects.steps(),
        found: answer(operation).unwrap_or_else(|| operation.argument_told()).to_string(),
    }
}
