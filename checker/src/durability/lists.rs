//! The gaps in the final reads of a list. No append replaces another, so each acknowledged element must show.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::{Gap, Subject, Write, precedes};
use crate::finding::facts::object::Lack;
use crate::history::{Operation, elements};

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
fn short_tail<'o, 'h>(list: &Subject<'o, 'h>, appends: &[Write<'o, 'h>]) -> Option<Gap<'o, 'h>> {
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

/// The appends that did not fail, in order of invocation.
pub(super) fn appends<'o, 'h>(list: &Subject<'o, 'h>) -> Vec<Write<'o, 'h>> {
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
pub(super) fn length(shown: &Value) -> u64 {
    shown["length"].as_u64().unwrap_or(elements(shown).len() as u64)
}
