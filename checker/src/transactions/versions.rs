//! The order of the versions of all objects, whatever these are.

pub(crate) mod group_edges;
pub(crate) mod lists;
pub(crate) mod registers;

use super::direct_anomalies::Oddity;
use super::graph::Edges;
use super::observations::step::Objects;
use super::observations::{Read, Reading};
use super::versions::lists::Lists;
use super::versions::registers::Registers;
use crate::history::Outcome;

/// What is known of the versions.
pub(crate) enum Versions {
    Lists(Lists),
    Registers(Registers),
}

impl Versions {
    /// Finds the versions, and tells what contradicts them.
    pub(crate) fn new(reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) -> Self {
        odd.extend((0..reading.odd.len() as u32).map(|at| Oddity::Internal { at }));
        match reading.objects {
            Objects::Lists => Self::Lists(Lists::new(reading, odd)),
            Objects::Registers => Self::Registers(Registers::new(reading, odd)),
        }
    }

    /// The transactions that took place: those that were acknowledged, and those of which somebody read an effect.
    pub(crate) fn happened(&self, reading: &Reading<'_, '_>) -> Vec<bool> {
        let mut happened: Vec<bool> =
            reading.operations.iter().map(|operation| operation.outcome() == Outcome::Ok).collect();
        let mut note = |write: u32| happened[reading.writes[write as usize].by as usize] = true;
        match self {
            Self::Lists(lists) => lists.shown().for_each(&mut note),
            Self::Registers(registers) => registers.shown().for_each(&mut note),
        }
        happened
    }

    /// Whether the reads of a key are unambiguous.
    pub(crate) fn is_clear(&self, key: u32) -> bool {
        match self {
            Self::Lists(lists) => lists.is_clear(key),
            Self::Registers(registers) => registers.is_clear(key),
        }
    }

    /// Adds who came before whom, as far as what was read and written tells it.
    pub(crate) fn relate(&self, reading: &Reading<'_, '_>, happened: &[bool], edges: &mut Edges) {
        match self {
            Self::Lists(lists) => lists.relate(reading, happened, edges),
            Self::Registers(registers) => registers.relate(reading, happened, edges),
        }
    }

    /// The transactions that know most of these keys: who wrote the last `count` versions, and who read them.
    pub(crate) fn newest(&self, reading: &Reading<'_, '_>, is_wanted: &[bool], count: usize) -> Vec<u32> {
        match self {
            Self::Lists(lists) => lists.newest(reading, is_wanted, count),
            Self::Registers(registers) => registers.newest(reading, is_wanted, count),
        }
    }

    /// Whether a read shows a write of its key: true if that is in it, false if it certainly came later. None where nobody
    /// knows.
    pub(crate) fn shows(&self, reading: &Reading<'_, '_>, read: &Read, write: u32) -> Option<bool> {
        match self {
            Self::Lists(lists) if !lists.is_clear(read.key) || lists.may_be_unseen(read.key, write) => None,
            Self::Lists(lists) => Some((lists.place(write) as usize) < read.length()),
            Self::Registers(registers) => match reading.writer(read.key, read.seen) {
                _ if read.seen.is_null() => registers.begins_empty(read.key).then_some(false),
                Some(shown) if shown == write => Some(true),
                Some(shown) if registers.next(shown) == write => Some(false),
                _ => None,
            },
        }
    }
}
