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
    let length = |read: &Operation<'h>| length(list, read);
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

/// When the list came to lack the elements that the `final_read` lacks, in order. Only lengths are used, since a read may omit elements.
///
/// A read is *short* by the acknowledged appends that began before it ended, less its length. Lag and concurrent appends make it
/// short only for a while, so a loss shows at the read from which on all are shorter.
pub(super) fn losses<'o, 'h>(list: &Subject<'o, 'h>, final_read: &'o Operation<'h>) -> Vec<Origin> {
    let mut appends = appends(list);
    appends.retain(|(append, _)| append.outcome() == Outcome::Ok);
    let (Some((first, _)), Some((last, _))) = (appends.first(), appends.last()) else { return Vec::new() };
    let short = |read: &Operation<'h>| {
        let begun = appends.partition_point(|(append, _)| Some(append.call) < read.ret) as u64;
        begun.saturating_sub(length(list, read))
    };
    let origin = |cause: &Operation<'h>, shown: &Operation<'h>, elements| Origin {
        elements,
        ..Origin::new(hash_of(shown.key()), cause.index, shown.index, &[])
    };

    let (mut losses, mut shown, mut lost) = (Vec::new(), final_read, short(final_read));
    // Each earlier read was not short of these elements yet. Without one, they may have been lost from the start.
    let earlier = list.earlier_reads.iter().rev().map(|&read| (read, short(read)));
    for (before, short) in earlier.chain([(*first, 0)]) {
        if short < lost {
            // A final read comes long after the list's last operation, so the last append dates what it shows.
            let cause = if shown.index == final_read.index { last } else { before };
            losses.push(origin(cause, shown, lost - short));
            lost = short;
        }
        if lost == 0 {
            break;
        }
        shown = before;
    }
    losses.reverse();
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

fn length<'h>(list: &Subject<'_, 'h>, read: &Operation<'h>) -> u64 {
    let shown = list.shown(read);
    shown["length"].as_u64().unwrap_or(elements(shown).len() as u64)
}
