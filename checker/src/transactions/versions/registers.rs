//! Infers the order of the writes to each register, as far as reads reveal it.
//!
//! A read returns only the last write, so blind writes have no known order. But a transaction that reads a value and then
//! replaces it writes the next version. If all writes do so, the order is complete, and so is the check. Otherwise only
//! what holds in every order is inferred here, and [`inference`](crate::transactions::inference) decides the rest.
//!
//! Example: T1 reads 1 and writes 2, and T2 only reads 1. Version 2 follows version 1, so T2 precedes T1.
//!
//! A register is null before its first write. If a transaction writes null, reads of null are ambiguous, and are ignored.
//!
//! This is part of the isolation check. `odd` collects the anomalies that need no cycle, and `happened` says for each
//! transaction whether it committed. Writes are indexes into the `ParsedHistory`.

use super::group_edges::join_groups;
use crate::history::Outcome;
use crate::transactions::direct_anomalies::{DirectAnomaly, written_again};
use crate::transactions::graph::{Edges, Relation};
use crate::transactions::observations::{NONE, ParsedHistory, Read};

pub(crate) struct Registers {
    /// For each write, the write that is known to have replaced it.
    next: Vec<u32>,
    /// For each read, the write that it returned, or [`NONE`].
    shown: Vec<u32>,
    /// The keys to which null may have been written.
    emptied: Vec<bool>,
    /// The keys to which a value was written twice.
    unclear: Vec<bool>,
    /// Whether two transactions replaced the same version.
    forked: bool,
}

impl Registers {
    /// Infers the successor of each version, and adds the contradictions to `odd`. Linear time.
    pub(crate) fn new(parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) -> Self {
        let (keys, writes) = (parsed.keys.len(), parsed.writes.len());
        let mut registers = Self {
            next: vec![NONE; writes],
            shown: Vec::with_capacity(parsed.reads.len()),
            emptied: vec![false; keys],
            unclear: vec![false; keys],
            forked: false,
        };
        let deletes = parsed.writes.iter().filter(|write| write.value.is_null());
        for write in deletes.filter(|write| parsed.operation(write.by).outcome() != Outcome::Fail) {
            registers.emptied[write.key as usize] = true;
        }
        for &(one, _) in &parsed.repeated {
            registers.unclear[parsed.writes[one as usize].key as usize] = true;
        }
        for (read, at) in parsed.reads.iter().zip(0..) {
            let shown = registers.look_up(parsed, read, at, odd);
            registers.shown.push(shown);
        }
        written_again(parsed, odd).for_each(|key| registers.unclear[key as usize] = true);
        registers.follow(parsed, odd);
        registers
    }

    /// Returns the write that a read observed, or `NONE` for null or an unknown value. Adds any anomaly of the read to
    /// `odd`.
    fn look_up(&self, parsed: &ParsedHistory<'_>, read: &Read, at: u32, odd: &mut Vec<DirectAnomaly>) -> u32 {
        if read.seen.is_null() {
            return NONE;
        }
        let Some(write) = parsed.writer(read.key, read.seen) else {
            odd.push(DirectAnomaly::Phantom { read: at, position: 0 });
            return NONE;
        };
        let found = &parsed.writes[write as usize];
        if self.unclear[read.key as usize] {
            return write;
        }
        if found.by == read.by {
            odd.push(DirectAnomaly::Future { read: at, write });
        } else if parsed.operation(found.by).outcome() == Outcome::Fail {
            odd.push(DirectAnomaly::Aborted { read: at, write });
        } else if let Some(next) = parsed.next_write(write) {
            odd.push(DirectAnomaly::Intermediate { read: at, write, next });
        }
        write
    }

    /// Records each committed write as the successor of the version that its transaction read. If two writes replace the same
    /// version, adds a lost update to `odd`.
    fn follow(&mut self, parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) {
        let mut first = vec![NONE; parsed.keys.len()];
        for (write, at) in parsed.writes.iter().zip(0..) {
            if !write.is_last
                || write.after == NONE
                || !parsed.is_committed(write.by)
                || self.unclear[write.key as usize]
            {
                continue;
            }
            let replaced = match self.shown[write.after as usize] {
                NONE if self.emptied[write.key as usize]
                    || !parsed.reads[write.after as usize].seen.is_null() =>
                {
                    continue;
                }
                NONE => &mut first[write.key as usize],
                // The transaction read a value that it wrote only later, which `look_up` has reported.
                shown if parsed.writes[shown as usize].by == write.by => continue,
                shown => &mut self.next[shown as usize],
            };
            if *replaced == NONE {
                *replaced = at;
            } else {
                self.forked = true;
                odd.push(DirectAnomaly::LostUpdate { one: *replaced, other: at });
            }
        }
    }

    /// The index of the write that each read returned, with repeats. Reads of null or of an unknown value are skipped.
    pub(crate) fn shown(&self) -> impl Iterator<Item = u32> {
        self.shown.iter().copied().filter(|&write| write != NONE)
    }

    /// The write that is known to have replaced this one, or [`NONE`].
    pub(crate) fn next(&self, write: u32) -> u32 {
        self.next[write as usize]
    }

    /// Whether every value of a key has one writer.
    pub(crate) fn is_clear(&self, key: u32) -> bool {
        !self.unclear[key as usize]
    }

    /// Whether null can only be the initial state of a key.
    pub(crate) fn begins_empty(&self, key: u32) -> bool {
        !self.emptied[key as usize]
    }

    /// Adds the dependencies that hold in every version order.
    pub(crate) fn relate(&self, parsed: &ParsedHistory<'_>, happened: &[bool], edges: &mut Edges) {
        let by = |write: u32| parsed.writes[write as usize].by;
        for (write, &next) in (0_u32..).zip(&self.next) {
            if next != NONE {
                edges.add(by(write), by(next), Relation::Write, parsed.writes[next as usize].key);
            }
        }
        let first = self.first_writers(parsed, happened);
        let unordered = join_groups(parsed.keys.len(), &first, edges);
        for (read, &shown) in parsed.reads.iter().zip(&self.shown) {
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
                unordered.after(edges, read.by, read.key, read.missed());
            }
        }
    }

    /// The key and transaction of each committed write, all of which follow the initial state. Of several that replaced
    /// null, only the first is included, since they are reported as a lost update.
    fn first_writers(&self, parsed: &ParsedHistory<'_>, happened: &[bool]) -> Vec<(u32, u32)> {
        let mut replaced = vec![false; parsed.keys.len()];
        let mut writers = Vec::new();
        for write in parsed.writes.iter().filter(|write| write.is_last && happened[write.by as usize]) {
            let after_nothing = write.after != NONE && parsed.reads[write.after as usize].seen.is_null();
            if !after_nothing || !std::mem::replace(&mut replaced[write.key as usize], true) {
                writers.push((write.key, write.by));
            }
        }
        writers.sort_unstable();
        writers.dedup();
        writers
    }

    /// Whether no two writes replaced one version, null was never written, and no value was written twice. The version order is
    /// then total once every write has a position, so that every violation is a cycle.
    pub(crate) fn are_in_order(&self) -> bool {
        !self.forked && !self.emptied.contains(&true) && !self.unclear.contains(&true)
    }

    /// The number of committed blind writes (made without reading the key first) to keys that other committed transactions also
    /// wrote. Their positions in the version order are unknown. Only a transaction's last write to a key counts.
    pub(crate) fn unplaced(&self, parsed: &ParsedHistory<'_>, happened: &[bool]) -> usize {
        let writes = || parsed.writes.iter().filter(|write| write.is_last && happened[write.by as usize]);
        let mut count = vec![0_u32; parsed.keys.len()];
        writes().for_each(|write| count[write.key as usize] += 1);
        writes().filter(|write| write.after == NONE && count[write.key as usize] > 1).count()
    }
}
