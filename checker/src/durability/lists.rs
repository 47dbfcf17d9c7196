//! The gaps in the final reads of a list. No append replaces another, so each acknowledged element must show.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::{Gap, Subject, precedes};
use crate::finding::Origin;
use crate::finding::facts::object::Lack;
use crate::history::key_groups::hash_of;
use crate::history::{Operation, Outcome, elements};

type Append<'o, 'h> = (&'o Operation<'h>, &'h Value);

/// A gap that lag cannot explain, or else the first one.
pub(super) fn gap<'o, 'h>(list: &Subject<'o, 'h>) -> Option<Gap<'o, 'h>> {
    let appends = appends(list);
    if list.reads.iter().any(|read| list.shown(read).is_object()) {
        return short_tail(list, &appends);
    }

    let shown: Vec<(&Operation<'h>, FxHashSet<&Value>)> =
        list.reads.iter().map(|&read| (read, elements(list.shown(read)).iter().collect())).collect();
    let mut first = None;
    for (read, contents) in &shown {
        // Replicas that all take writes may have each other's in any order, so only a write through the same node counts as later.
        let present = appends.iter().filter(|(_, element)| contents.contains(element));
        let latest: FxHashMap<_, _> = present.map(|(append, _)| (append.node(), *append)).collect();

        let missing =
            appends.iter().filter(|(append, element)| precedes(append, read) && !contents.contains(element));
        for &(append, element) in missing {
            let shown_by = shown.iter().find(|(_, other)| other.contains(element)).map(|(other, _)| *other);
            let later =
                latest.get(&append.node()).filter(|later| shown_by.is_none() && precedes(append, later));
            if later.is_none() && first.is_some() {
                continue;
            }

            let lack = Lack::Write {
                write: append.into(),
                value: element.clone(),
                part: list.part.clone(),
                found: None,
                later_write: later.map(|&later| later.into()),
            };
            first = Some(Gap { read, lack, shown_by, is_bypassed: later.is_some() });
            if later.is_some() {
                return first;
            }
        }
    }
    first
}

/// The gap of a list whose reads return only its length and its tail.
fn short_tail<'o, 'h>(list: &Subject<'o, 'h>, appends: &[Append<'o, 'h>]) -> Option<Gap<'o, 'h>> {
    let length = |read: &Operation<'h>| length(list.shown(read));
    list.reads.iter().find_map(|&read| {
        let least = appends.iter().filter(|(append, _)| precedes(append, read)).count() as u64;
        let lack = Lack::Amount {
            part: list.part.clone().unwrap_or_default(),
            found: length(read).into(),
            least: least.into(),
            most: appends.len().into(),
        };
        let shown_by = list.reads.iter().copied().find(|other| length(other) >= least);
        (length(read) < least).then_some(Gap { read, lack, shown_by, is_bypassed: false })
    })
}

/// When the list came to lack the elements that the `final_read` lacks, in order. Lengths tell that, even if reads are abbreviated.
///
/// A loss shows at the first read that is too short for the acknowledged appends, if all later reads are too, and lag cannot explain it.
/// Lag explains neither a list that is too short for the appends before its last element, nor one that shrinks on the same node.
pub(super) fn losses<'h>(list: &Subject<'_, 'h>, final_read: &Operation<'h>) -> Vec<Origin> {
    let appends = appends(list);
    let (Some(&(first, _)), Some(&(last, _))) = (appends.first(), appends.last()) else { return Vec::new() };
    let by_element: FxHashMap<_, _> = appends.iter().map(|&(append, element)| (element, append)).collect();
    let acknowledged = appends.iter().filter(|(append, _)| append.outcome() == Outcome::Ok);
    let mut ends = Vec::from_iter(acknowledged.filter_map(|(append, _)| append.ret));
    ends.sort_unstable();
    let preceding = |later: &Operation<'h>| ends.partition_point(|end| *end < later.call) as u64;
    let short = |read: &Operation<'h>| preceding(read).saturating_sub(length(list.shown(read)));

    // The most that each read can have lost for good, the last read first.
    let lasting = list.earlier_reads.iter().rev().scan(short(final_read), |least, read| {
        *least = short(read).min(*least);
        Some(*least)
    });
    let lasting = Vec::from_iter(lasting);

    let (mut losses, mut lost) = (Vec::new(), 0);
    let mut note = |cause: &Operation<'h>, read: &Operation<'h>, total: u64| {
        let origin = Origin::new(hash_of(read.key()), cause.index, read.index, &[]);
        losses.extend((total > lost).then(|| Origin { elements: total - lost, ..origin }));
        lost = lost.max(total);
    };
    // A loss follows the append that the previous read ended with.
    let (mut cause, mut previous) = (first, FxHashMap::default());
    for (&read, &lasting) in list.earlier_reads.iter().zip(lasting.iter().rev()) {
        let shown = list.shown(read);
        let end =
            elements(shown.get("last").unwrap_or(shown)).last().and_then(|element| by_element.get(element));
        let before = previous.insert(read.node(), (read, length(shown)));
        let has_shrunk = before.is_some_and(|(before, had)| precedes(before, read) && length(shown) < had);
        let bypassed = end.map_or(0, |append| (preceding(append) + 1).saturating_sub(length(shown)));
        note(cause, read, if has_shrunk { lasting } else { bypassed.min(lasting) });
        cause = end.unwrap_or(&cause);
    }
    note(last, final_read, short(final_read));
    losses
}

/// The appends that did not fail, in order of invocation.
fn appends<'o, 'h>(list: &Subject<'o, 'h>) -> Vec<Append<'o, 'h>> {
    let mut appends = Vec::new();
    for &operation in &list.operations {
        // The result would do too, but unpacking the lists that it read takes much memory.
        let steps = elements(operation.argument()).iter();
        let written = steps.filter(|step| step[0] == "append" && Some(&step[1]) == list.part.as_ref());
        appends.extend(written.map(|step| (operation, &step[2])));
    }
    appends
}

/// The length of a list that was read, whole or abbreviated.
fn length(shown: &Value) -> u64 {
    shown["length"].as_u64().unwrap_or(elements(shown).len() as u64)
}
