//! The version order of each object (list or register), from which the isolation check derives dependencies.
//!
//! `odd` collects the anomalies that need no cycle. `happened` says for each transaction whether it committed. Transactions,
//! keys and writes are indexes into the `ParsedHistory`.

pub(crate) mod group_edges;
pub(crate) mod lists;
pub(crate) mod registers;

use super::direct_anomalies::DirectAnomaly;
use super::graph::Edges;
use super::observations::step::Objects;
use super::observations::{ParsedHistory, Read};
use super::versions::lists::Lists;
use super::versions::registers::Registers;
use crate::history::Outcome;

pub(crate) enum Versions {
    Lists(Lists),
    Registers(Registers),
}

impl Versions {
    /// Infers the version order of every key. Adds to `odd` the anomalies that need no cycle, including reads that miss their
    /// own transaction's writes.
    pub(crate) fn new(parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) -> Self {
        odd.extend((0..parsed.odd.len() as u32).map(|at| DirectAnomaly::Internal { at }));
        match parsed.objects {
            Objects::Lists => Self::Lists(Lists::new(parsed, odd)),
            Objects::Registers => Self::Registers(Registers::new(parsed, odd)),
        }
    }

    /// For each transaction, whether it counts as committed: it was acknowledged, or one of its writes was read.
    pub(crate) fn happened(&self, parsed: &ParsedHistory<'_>) -> Vec<bool> {
        let mut happened: Vec<bool> =
            parsed.operations.iter().map(|operation| operation.outcome() == Outcome::Ok).collect();
        let mut note = |write: u32| happened[parsed.writes[write as usize].by as usize] = true;
        match self {
            Self::Lists(lists) => lists.shown().for_each(&mut note),
            Self::Registers(registers) => registers.shown().for_each(&mut note),
        }
        happened
    }

    /// Whether dependencies may be inferred from the reads of `key`: false if they are ambiguous or contradict each other.
    pub(crate) fn is_clear(&self, key: u32) -> bool {
        match self {
            Self::Lists(lists) => lists.is_clear(key),
            Self::Registers(registers) => registers.is_clear(key),
        }
    }

    /// Adds to `edges` the write-write, write-read and read-write dependencies that the version orders imply.
    pub(crate) fn relate(&self, parsed: &ParsedHistory<'_>, happened: &[bool], edges: &mut Edges) {
        match self {
            Self::Lists(lists) => lists.relate(parsed, happened, edges),
            Self::Registers(registers) => registers.relate(parsed, happened, edges),
        }
    }

    /// Whether a read includes a write to its key: false if the write is definitely later, and `None` if that is unknown.
    pub(crate) fn shows(&self, parsed: &ParsedHistory<'_>, read: &Read, write: u32) -> Option<bool> {
        match self {
            Self::Lists(lists) if !lists.is_clear(read.key) || lists.may_be_unseen(read.key, write) => None,
            Self::Lists(lists) => Some((lists.position(write) as usize) < read.length()),
            Self::Registers(registers) => match parsed.writer(read.key, read.seen) {
                _ if read.seen.is_null() => registers.begins_empty(read.key).then_some(false),
                Some(shown) if shown == write => Some(true),
                Some(shown) if registers.next(shown) == write => Some(false),
                _ => None,
            },
        }
    }
}
