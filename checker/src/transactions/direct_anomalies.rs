//! The anomalies of the isolation check that one or two responses show without any cycle, such as an aborted read. A
//! *phenomenon* is a class of dependency cycles, and a *level* an isolation level.

use std::mem::{Discriminant, discriminant};

use rustc_hash::{FxHashMap, FxHashSet};

use super::observations::atom::Atom;
use super::observations::step::Objects;
use super::observations::{ParsedHistory, Write};
use super::phenomena::Phenomenon;
use crate::anomaly;
use crate::dynamodb::pagination::is_paged;

/// Identifies the cause that several anomalies share: their kind, a transaction or a key, a value (null if unused), and
/// a flag. The flag marks an item that a paginated read repeats. That anomaly has a name of its own, which does not
/// apply to other reads of the same value.
pub(crate) type Cause = (Discriminant<DirectAnomaly>, u32, Atom, bool);

/// An anomaly that needs no cycle. Numbers are indexes into the reads and writes of a [`ParsedHistory`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DirectAnomaly {
    /// A transaction missed its own write. `at` is an index into [`ParsedHistory::odd`].
    Internal { at: u32 },
    /// A read returned a value, or an element at `position`, that was never written.
    Phantom { read: u32, position: u32 },
    /// The element at `position` is also at `first`, according to an earlier read or the same one.
    Duplicate { write: u32, read: u32, position: u32, earlier: u32, first: u32 },
    /// A read returned a write of a transaction that definitely failed.
    Aborted { read: u32, write: u32 },
    /// A read returned a write that the same writer then overwrote or appended to.
    Intermediate { read: u32, write: u32, next: u32 },
    /// A transaction read what it wrote only later.
    Future { read: u32, write: u32 },
    /// Two reads of a list have different elements at `position`.
    Incompatible { read: u32, longest: u32, position: u32 },
    /// A transaction's appends appear out of order.
    Reordered { write: u32, read: u32 },
    /// Two transactions read the same version, and both overwrote it.
    LostUpdate { one: u32, other: u32 },
}

impl DirectAnomaly {
    pub(crate) fn kind(self) -> &'static str {
        match self {
            Self::Internal { .. } => anomaly::INTERNAL,
            Self::Phantom { .. } => anomaly::PHANTOM_VALUE,
            Self::Duplicate { .. } => anomaly::DUPLICATE_ELEMENT,
            Self::Aborted { .. } => anomaly::ABORTED_READ,
            Self::Intermediate { .. } => anomaly::INTERMEDIATE_READ,
            Self::Future { .. } => anomaly::FUTURE_READ,
            Self::Incompatible { .. } | Self::Reordered { .. } => anomaly::INCOMPATIBLE_ORDER,
            Self::LostUpdate { .. } => anomaly::LOST_UPDATE,
        }
    }

    /// The phenomenon that is forbidden by the same levels as this anomaly: G1c for aborted and intermediate reads, G-single
    /// for lost updates, and otherwise G0. Every level requires that a transaction sees its own writes, and only values that
    /// were written (Adya, §3.1.1).
    pub(crate) fn phenomenon(self) -> Phenomenon {
        match self {
            Self::Aborted { .. } | Self::Intermediate { .. } => Phenomenon::CircularInformation,
            Self::LostUpdate { .. } => Phenomenon::Single,
            _ => Phenomenon::DirtyWrite,
        }
    }

    /// The transactions involved, as indexes into the operations.
    pub(crate) fn transactions(self, parsed: &ParsedHistory<'_>) -> Vec<u32> {
        let (reader, writer) =
            (|read: u32| parsed.reads[read as usize].by, |write: u32| parsed.writes[write as usize].by);
        match self {
            Self::Internal { at } => vec![parsed.odd[at as usize].by],
            Self::Phantom { read, .. } | Self::Future { read, .. } => vec![reader(read)],
            Self::Duplicate { read, earlier, .. } if read == earlier => vec![reader(read)],
            Self::Duplicate { read, earlier, .. } => vec![reader(read), reader(earlier)],
            Self::Aborted { read, write }
            | Self::Intermediate { read, write, .. }
            | Self::Reordered { write, read } => vec![reader(read), writer(write)],
            Self::Incompatible { read, longest, .. } => vec![reader(read), reader(longest)],
            Self::LostUpdate { one, other } => vec![writer(one), writer(other)],
        }
    }

    /// The value that a read returned: the element at `position` of a list, or the value of a register.
    pub(crate) fn value(parsed: &ParsedHistory<'_>, read: u32, position: u32) -> Atom {
        let read = &parsed.reads[read as usize];
        if parsed.objects == Objects::Lists { parsed.element(read, position) } else { read.seen }
    }

    pub(crate) fn cause(self, parsed: &ParsedHistory<'_>) -> Cause {
        let (read_at, writer) =
            (|at: u32| &parsed.reads[at as usize], |at: u32| parsed.writes[at as usize].by);
        let key = |read: u32| parsed.original(read_at(read).key);
        let (number, value) = match self {
            Self::Internal { at } => (parsed.odd[at as usize].by, Atom::NULL),
            Self::Future { read, .. } => (read_at(read).by, Atom::NULL),
            Self::Phantom { read, position } => (key(read), Self::value(parsed, read, position)),
            Self::Duplicate { write, .. }
            | Self::Aborted { write, .. }
            | Self::Intermediate { write, .. }
            | Self::Reordered { write, .. } => (writer(write), Atom::NULL),
            Self::Incompatible { read, .. } => (key(read), Atom::NULL),
            Self::LostUpdate { one, .. } => {
                let read = parsed.writes[one as usize].after;
                (key(read), read_at(read).seen)
            }
        };
        let is_repeated_item = matches!(self, Self::Phantom { read, .. } if {
            let reader = parsed.operation(read_at(read).by);
            is_paged(reader) && reader.result().is_some_and(|steps| steps[0][2].is_array())
        });
        (discriminant(&self), number, value, is_repeated_item)
    }

    /// The indexes of the writes whose loss would explain this anomaly. Empty if no loss could.
    pub(crate) fn victims(self, parsed: &ParsedHistory<'_>) -> Vec<u32> {
        match self {
            Self::Incompatible { read, longest, position } => {
                let writer = |read: u32| {
                    parsed.writer(parsed.reads[read as usize].key, Self::value(parsed, read, position))
                };
                [read, longest].into_iter().filter_map(writer).collect()
            }
            Self::Reordered { write, .. } => vec![parsed.writes[write as usize].before],
            Self::Intermediate { next, .. } => vec![next],
            Self::LostUpdate { one, other } => vec![one, other],
            _ => Vec::new(),
        }
    }
}

/// For each cause of these direct anomalies, the number of transactions whose responses show it.
pub(crate) fn wrong_responses(
    parsed: &ParsedHistory<'_>,
    anomalies: &[DirectAnomaly],
) -> FxHashMap<Cause, u64> {
    // A wrong element of a list is one direct anomaly, however many reads return it. A duplicate is wrong only at its position.
    let mut elements: FxHashMap<(u32, Atom, Option<u32>), Cause> = FxHashMap::default();
    let mut responses: FxHashSet<(Cause, u32)> = FxHashSet::default();
    for &direct in anomalies {
        let (cause, transactions) = (direct.cause(parsed), direct.transactions(parsed));
        responses
            .insert((cause, transactions[usize::from(matches!(direct, DirectAnomaly::LostUpdate { .. }))]));
        let (read, value, position) = match direct {
            _ if parsed.objects == Objects::Registers => continue,
            DirectAnomaly::Aborted { read, write } => (read, parsed.writes[write as usize].value, None),
            DirectAnomaly::Phantom { read, position } => {
                (read, DirectAnomaly::value(parsed, read, position), None)
            }
            DirectAnomaly::Duplicate { read, write, position, .. } => {
                (read, parsed.writes[write as usize].value, Some(position))
            }
            _ => continue,
        };
        elements.insert((parsed.reads[read as usize].key, value, position), cause);
    }
    let mut counts: FxHashMap<Cause, u64> = FxHashMap::default();
    responses.iter().for_each(|&(cause, _)| *counts.entry(cause).or_default() += 1);
    // Also count every other transaction that read one of the wrong elements, once for each cause.
    let keys: FxHashSet<u32> = elements.keys().map(|&(key, ..)| key).collect();
    let mut last_reader: FxHashMap<Cause, u32> = FxHashMap::default();
    for read in parsed.reads.iter().filter(|read| keys.contains(&read.key)) {
        for (&value, position) in parsed.others(read).iter().zip(read.skipped..) {
            for &cause in [None, Some(position)]
                .iter()
                .filter_map(|&position| elements.get(&(read.key, value, position)))
            {
                if last_reader.insert(cause, read.by) != Some(read.by)
                    && !responses.contains(&(cause, read.by))
                {
                    *counts.entry(cause).or_default() += 1;
                }
            }
        }
    }
    counts
}

/// The keys to which a failed transaction wrote a value that another write also wrote, if an aborted read in `odd` shows that
/// the transaction was applied. Reads of that value are ambiguous. A key may repeat.
pub(crate) fn written_again(parsed: &ParsedHistory<'_>, odd: &[DirectAnomaly]) -> impl Iterator<Item = u32> {
    let applied = aborted(odd).map(|write| parsed.writes[write as usize].by);
    let again = |(write, at): &(&Write, u32)| parsed.writer(write.key, write.value) != Some(*at);
    applied.flat_map(|by| parsed.writes_of(by)).filter(again).map(|(write, _)| write.key)
}

/// The index of the failed write that each aborted read among `anomalies` returned.
pub(crate) fn aborted(anomalies: &[DirectAnomaly]) -> impl Iterator<Item = u32> {
    anomalies.iter().filter_map(|direct| match *direct {
        DirectAnomaly::Aborted { write, .. } => Some(write),
        _ => None,
    })
}
