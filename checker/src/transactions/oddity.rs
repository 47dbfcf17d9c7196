//! What a single answer, or two of them, show to be wrong, without any circle.

use serde_json::Value;

use super::atom::Atom;
use super::phenomena::Phenomenon;
use super::reading::{Read, Reading, Write};
use super::step::Objects;
use crate::anomaly;
use crate::wording::{clipped, when, who};

/// Something wrong. Numbers are places among the reads and writes of a [`Reading`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Oddity {
    /// A transaction did not see what it had written itself: a place in [`Reading::odd`].
    Internal { at: u32 },
    /// The element at a place of what was read, or the value, was written by nobody.
    Phantom { read: u32, place: u32 },
    /// The element at a place of a list stands there before, too, as an earlier read or the same one shows.
    Duplicate { read: u32, place: u32, earlier: u32 },
    /// What was read was written by a transaction that certainly failed.
    Aborted { read: u32, write: u32 },
    /// What was read was replaced, or followed, by another write of the same transaction.
    Intermediate { read: u32, write: u32 },
    /// A transaction read what it wrote only later.
    Future { read: u32, write: u32 },
    /// Neither of two reads of a list is a beginning of the other.
    Incompatible { read: u32, longest: u32 },
    /// A transaction's own appends stand in another order.
    Reordered { write: u32, read: u32 },
    /// Two transactions read the same, and both replaced it.
    LostUpdate { one: u32, other: u32 },
}

impl Oddity {
    /// Its name in the catalogue.
    pub(super) fn kind(self) -> &'static str {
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

    /// The weakest levels forbid it that forbid this. That a transaction sees its own writes, and no other than what was
    /// written, belongs to every history (Adya, §3.1.1).
    pub(super) fn phenomenon(self) -> Phenomenon {
        match self {
            Self::Aborted { .. } | Self::Intermediate { .. } => Phenomenon::CircularInformation,
            Self::LostUpdate { .. } => Phenomenon::Single,
            _ => Phenomenon::DirtyWrite,
        }
    }

    /// The transactions that show it: places among the operations.
    pub(super) fn transactions(self, reading: &Reading<'_, '_>) -> Vec<u32> {
        let (reader, writer) =
            (|read: u32| reading.reads[read as usize].by, |write: u32| reading.writes[write as usize].by);
        match self {
            Self::Internal { at } => vec![reading.odd[at as usize].by],
            Self::Phantom { read, .. } | Self::Future { read, .. } => vec![reader(read)],
            Self::Duplicate { read, earlier, .. } if read == earlier => vec![reader(read)],
            Self::Duplicate { read, earlier, .. } => vec![reader(read), reader(earlier)],
            Self::Aborted { read, write }
            | Self::Intermediate { read, write }
            | Self::Reordered { write, read } => vec![reader(read), writer(write)],
            Self::Incompatible { read, longest } => vec![reader(read), reader(longest)],
            Self::LostUpdate { one, other } => vec![writer(one), writer(other)],
        }
    }

    /// The key that it is about.
    pub(super) fn key(self, reading: &Reading<'_, '_>) -> Value {
        let key = match self {
            Self::Internal { at } => reading.odd[at as usize].key,
            Self::Phantom { read, .. }
            | Self::Duplicate { read, .. }
            | Self::Aborted { read, .. }
            | Self::Intermediate { read, .. }
            | Self::Future { read, .. }
            | Self::Incompatible { read, .. }
            | Self::Reordered { read, .. } => reading.reads[read as usize].key,
            Self::LostUpdate { one, .. } => reading.writes[one as usize].key,
        };
        reading.name(key)
    }

    /// A list that was read, shortened so that the offending elements stay.
    fn excerpt(self, reading: &Reading<'_, '_>, list: &Read) -> String {
        let read_at = |read: u32| &reading.reads[read as usize];
        match self {
            Self::Duplicate { read, place, .. } => {
                excerpt(reading, list, |_, one| one == reading.element(read_at(read), place))
            }
            Self::Incompatible { read, longest } => {
                let [one, other] = [read, longest].map(read_at);
                let start = one.skipped.max(other.skipped);
                let from_start =
                    |read: &Read| reading.elements(read).iter().skip((start - read.skipped) as usize);
                let first = from_start(one).zip(from_start(other)).zip(start..).find(|((a, b), _)| a != b);
                excerpt(reading, list, |at, _| first.is_some_and(|(_, first)| at == first))
            }
            Self::Reordered { write, .. } => {
                let own = [reading.writes[write as usize].before, write]
                    .map(|write| reading.writes[write as usize].value);
                excerpt(reading, list, |_, one| own.contains(&one))
            }
            _ => show(reading, list),
        }
    }

    /// What happened, in a sentence.
    pub(super) fn explain(self, reading: &Reading<'_, '_>, timed: bool) -> String {
        let key = self.key(reading);
        let transaction = |by: u32| {
            let operation = reading.operation(by);
            format!("the transaction of {} {}", who(operation), when(operation, timed))
        };
        let reader = |read: u32| transaction(reading.reads[read as usize].by);
        let writer = |write: u32| transaction(reading.writes[write as usize].by);
        let seen = |read: u32| self.excerpt(reading, &reading.reads[read as usize]);
        let value = |write: u32| clipped(&reading.value(reading.writes[write as usize].value).to_string());
        let element = |read: u32, place: u32| {
            let read = &reading.reads[read as usize];
            let shown =
                if reading.objects == Objects::Lists { reading.element(read, place) } else { read.seen };
            clipped(&reading.value(shown).to_string())
        };
        let sentence = match self {
            Self::Internal { at } => internal(reading, at, &transaction),
            Self::Phantom { read, place } => {
                format!("{} read {} from {key}, which was never written", reader(read), element(read, place))
            }
            Self::Duplicate { read, place, earlier } => {
                let shown = if read == earlier { String::new() } else { format!(" and {}", seen(earlier)) };
                format!(
                    "{} found {} twice in {key}: {}{shown}",
                    reader(read),
                    element(read, place),
                    seen(read)
                )
            }
            Self::Aborted { read, write } => {
                format!(
                    "{} read {} from {key}, written by {}, which failed",
                    reader(read),
                    value(write),
                    writer(write)
                )
            }
            Self::Intermediate { read, write } => format!(
                "{} read {} from {key}, an intermediate state: {} wrote the key again before it committed",
                reader(read),
                value(write),
                writer(write)
            ),
            Self::Future { read, write } => {
                format!("{} read {} from {key} before writing that value itself", reader(read), value(write))
            }
            Self::Incompatible { read, longest } => format!(
                "{} read {key} as {}, and {} read it as {}: the lists differ at the same position",
                reader(read),
                seen(read),
                reader(longest),
                seen(longest)
            ),
            Self::Reordered { write, read } => {
                let before = reading.writes[write as usize].before;
                format!(
                    "{} appended {} to {key} and then {}, and {} read them in the opposite order: {}",
                    writer(write),
                    value(before),
                    value(write),
                    reader(read),
                    seen(read)
                )
            }
            Self::LostUpdate { one, other } => format!(
                "{} and {} read the same version of {key}, and both replaced it, with {} and {}: one of \
                 the updates is lost",
                writer(one),
                writer(other),
                value(one),
                value(other)
            ),
        };
        crate::wording::capitalised(&format!("{sentence}."))
    }
}

/// Keys to which a transaction wrote that failed and took place all the same, and to which somebody else wrote the same value:
/// nobody knows whose was read.
pub(super) fn written_again(reading: &Reading<'_, '_>, odd: &[Oddity]) -> impl Iterator<Item = u32> {
    let took_place = odd.iter().filter_map(|oddity| match oddity {
        Oddity::Aborted { write, .. } => Some(reading.writes[*write as usize].by),
        _ => None,
    });
    let again = |(write, at): &(&Write, u32)| reading.writer(write.key, write.value) != Some(*at);
    took_place.flat_map(|by| reading.writes_of(by)).filter(again).map(|(write, _)| write.key)
}

/// What was read, for people.
pub(super) fn show(reading: &Reading<'_, '_>, read: &Read) -> String {
    match reading.objects {
        Objects::Lists => excerpt(reading, read, |_, _| false),
        Objects::Registers if read.seen.is_null() => "nothing".to_owned(),
        Objects::Registers => clipped(&reading.value(read.seen).to_string()),
    }
}

/// The end of a list, and the first few elements that a finding is about, chosen by position and value.
fn excerpt(reading: &Reading<'_, '_>, read: &Read, matters: impl Fn(u32, Atom) -> bool) -> String {
    const LAST: usize = 6;
    let list = reading.elements(read);
    let mut words = Vec::from_iter((read.skipped > 0).then(|| "…".to_owned()));
    for ((at, &element), position) in list.iter().enumerate().zip(read.skipped..) {
        if at + LAST >= list.len() || (words.len() < LAST && matters(position, element)) {
            words.push(reading.value(element).to_string());
        } else if words.last().is_none_or(|last| last != "…") {
            words.push("…".to_owned());
        }
    }
    format!("[{}]", words.join(" "))
}

/// That a transaction did not see its own writes.
fn internal(reading: &Reading<'_, '_>, at: u32, transaction: &dyn Fn(u32) -> String) -> String {
    let odd = &reading.odd[at as usize];
    let own = reading.writes_of(odd.by).filter(|(write, _)| write.key == odd.key);
    let own: Vec<String> = own.map(|(write, _)| reading.value(write.value).to_string()).collect();
    format!(
        "{} wrote {} to {} and then read {} there: the read misses its own writes",
        transaction(odd.by),
        clipped(&own.join(", ")),
        reading.name(odd.key),
        show(reading, odd)
    )
}
