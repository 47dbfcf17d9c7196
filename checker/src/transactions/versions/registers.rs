//! The order of the writes to each register, as far as a history tells it.
//!
//! A read of a register shows the last write only, so of two writes that nobody read in between nothing says which came
//! first. What does tell: a transaction that read a value and then replaced it wrote the next version. Where every write is
//! such, the order is complete, and so is the judgement. Of the others only what holds in any order is concluded, and
//! [`inference`](crate::transactions::inference) decides the rest.
//!
//! Nothing was there before the first write. Where anybody wrote null, nothing may also have been there later, so that who
//! read it says nothing.

use super::group_edges::everybody_else;
use crate::history::Outcome;
use crate::transactions::direct_anomalies::{Oddity, written_again};
use crate::transactions::graph::{Edges, Relation};
use crate::transactions::observations::{NONE, Read, Reading};

/// The versions of all registers.
pub(crate) struct Registers {
    /// Of each write: the one that replaced it, if a transaction says so.
    next: Vec<u32>,
    /// Of each read: the write that it shows; [`NONE`] where it shows nothing.
    shown: Vec<u32>,
    /// Keys that somebody may have emptied again.
    emptied: Vec<bool>,
    /// Keys of which two writes cannot be told apart.
    unclear: Vec<bool>,
    /// Whether two transactions replaced the same.
    forked: bool,
}

impl Registers {
    /// Finds who replaced what, and tells what contradicts that. Linear.
    pub(crate) fn new(reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) -> Self {
        let (keys, writes) = (reading.keys.len(), reading.writes.len());
        let mut registers = Self {
            next: vec![NONE; writes],
            shown: Vec::with_capacity(reading.reads.len()),
            emptied: vec![reading.past.emptied; keys],
            unclear: vec![false; keys],
            forked: false,
        };
        for write in reading.writes.iter().filter(|write| write.value.is_null()) {
            registers.emptied[write.key as usize] = true;
        }
        for &(one, _) in &reading.repeated {
            registers.unclear[reading.writes[one as usize].key as usize] = true;
        }
        for (read, at) in reading.reads.iter().zip(0..) {
            let shown = registers.look_up(reading, read, at, odd);
            registers.shown.push(shown);
        }
        written_again(reading, odd).for_each(|key| registers.unclear[key as usize] = true);
        registers.follow(reading, odd);
        registers
    }

    fn look_up(&self, reading: &Reading<'_, '_>, read: &Read, at: u32, odd: &mut Vec<Oddity>) -> u32 {
        if read.seen.is_null() {
            return NONE;
        }
        let Some(write) = reading.writer(read.key, read.seen) else {
            if reading.past.until.is_none() {
                odd.push(Oddity::Phantom { read: at, place: 0 });
            }
            return NONE;
        };
        let found = &reading.writes[write as usize];
        if self.unclear[read.key as usize] {
            return write;
        }
        if found.by == read.by {
            odd.push(Oddity::Future { read: at, write });
        } else if reading.operation(found.by).outcome() == Outcome::Fail {
            odd.push(Oddity::Aborted { read: at, write });
        } else if let Some(next) = reading.next_write(write) {
            odd.push(Oddity::Intermediate { read: at, write, next });
        }
        write
    }

    /// Who read a value and then replaced it wrote the next version; two who did that to one value lost an update.
    fn follow(&mut self, reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) {
        let mut first = vec![NONE; reading.keys.len()];
        for (write, at) in reading.writes.iter().zip(0..) {
            if !write.is_last
                || write.after == NONE
                || !reading.is_told(write.by)
                || self.unclear[write.key as usize]
            {
                continue;
            }
            let replaced = match self.shown[write.after as usize] {
                NONE if self.emptied[write.key as usize]
                    || !reading.reads[write.after as usize].seen.is_null() =>
                {
                    continue;
                }
                NONE => &mut first[write.key as usize],
                // It says that it read its own write before it made it.
                shown if reading.writes[shown as usize].by == write.by => continue,
                shown => &mut self.next[shown as usize],
            };
            if *replaced == NONE {
                *replaced = at;
            } else {
                self.forked = true;
                odd.push(Oddity::LostUpdate { one: *replaced, other: at });
            }
        }
    }

    /// The writes that were read.
    pub(crate) fn shown(&self) -> impl Iterator<Item = u32> {
        self.shown.iter().copied().filter(|&write| write != NONE)
    }

    /// The write that replaced another, if a transaction says so.
    pub(crate) fn next(&self, write: u32) -> u32 {
        self.next[write as usize]
    }

    /// Whether every value of a key has one writer.
    pub(crate) fn is_clear(&self, key: u32) -> bool {
        !self.unclear[key as usize]
    }

    /// Whether nothing was there only before the first write of a key.
    pub(crate) fn begins_empty(&self, key: u32) -> bool {
        !self.emptied[key as usize]
    }

    /// The transactions that know most of these keys: who wrote last, as far as anybody can tell, and what that had replaced.
    pub(crate) fn newest(&self, reading: &Reading<'_, '_>, is_wanted: &[bool], count: usize) -> Vec<u32> {
        let mut last = vec![NONE; is_wanted.len()];
        for (write, at) in reading.writes.iter().zip(0..) {
            let is_last = write.is_last && self.next[at as usize] == NONE && reading.is_told(write.by);
            if is_last && is_wanted[write.key as usize] {
                last[write.key as usize] = at;
            }
        }
        let is_known = |&write: &u32| write != NONE;
        let replaced = |write: &u32| {
            let read = Some(reading.writes[*write as usize].after).filter(is_known)?;
            Some(self.shown[read as usize]).filter(is_known)
        };
        let versions = last.into_iter().filter(is_known);
        let versions = versions.flat_map(|last| std::iter::successors(Some(last), replaced).take(count));
        versions.map(|write| reading.writes[write as usize].by).collect()
    }

    /// Adds who certainly came before whom.
    pub(crate) fn relate(&self, reading: &Reading<'_, '_>, happened: &[bool], edges: &mut Edges) {
        let by = |write: u32| reading.writes[write as usize].by;
        for (write, &next) in (0_u32..).zip(&self.next) {
            if next != NONE {
                edges.add(by(write), by(next), Relation::Write, reading.writes[next as usize].key);
            }
        }
        let first = self.first_writers(reading, happened);
        let everybody = everybody_else(reading.keys.len(), &first, edges);
        for (read, &shown) in reading.reads.iter().zip(&self.shown) {
            if self.unclear[read.key as usize] {
                continue;
            }
            if shown != NONE {
                edges.add(by(shown), read.by, Relation::Read, read.key);
                let next = self.next[shown as usize];
                if next != NONE {
                    edges.add(read.by, by(next), read.missed(), read.key);
                }
            } else if read.seen.is_null() && self.begins_empty(read.key) {
                everybody.after(edges, read.by, read.key, read.missed());
            }
        }
    }

    /// Of each key, who wrote to it without having read anything else there. Of several who replaced nothing only the
    /// first: they are a finding of their own.
    fn first_writers(&self, reading: &Reading<'_, '_>, happened: &[bool]) -> Vec<(u32, u32)> {
        let mut replaced = vec![false; reading.keys.len()];
        let mut writers = Vec::new();
        for write in reading.writes.iter().filter(|write| write.is_last && happened[write.by as usize]) {
            let after_nothing = write.after != NONE && reading.reads[write.after as usize].seen.is_null();
            if !after_nothing || !std::mem::replace(&mut replaced[write.key as usize], true) {
                writers.push((write.key, write.by));
            }
        }
        writers.sort_unstable();
        writers.dedup();
        writers
    }

    /// Whether one order of all versions is known, if every write has a place: then what contradicts it is a circle.
    pub(crate) fn are_in_order(&self) -> bool {
        !self.forked && !self.emptied.contains(&true) && !self.unclear.contains(&true)
    }

    /// How many writes have no known place: neither did they replace what they had read, nor are they alone.
    pub(crate) fn unplaced(&self, reading: &Reading<'_, '_>, happened: &[bool]) -> usize {
        let writes = || reading.writes.iter().filter(|write| write.is_last && happened[write.by as usize]);
        let mut count = vec![0_u32; reading.keys.len()];
        writes().for_each(|write| count[write.key as usize] += 1);
        writes().filter(|write| write.after == NONE && count[write.key as usize] > 1).count()
    }
}
