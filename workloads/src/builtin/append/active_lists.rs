//! The lists that one epoch is using, and what was seen of them.
//!
//! If only the end of a list can be read, it gets no more appends than the next read will show, since the position of an
//! unobserved element is unknown ([`Unseen`]).

use std::collections::{BTreeMap, BTreeSet};

use super::list_storage::{LAST, Storage};
use crate::generator::prelude::*;
use crate::generator::{KeyLog, Seen};

/// A list retires at this length, because each read returns all of it.
pub(super) const LIFE: i64 = 40;

/// The appends that no read has shown yet, for a list of which only the end can be read.
#[derive(Debug, Default)]
struct Unseen {
    elements: BTreeSet<i64>,
    /// Indeterminate appends, which may still be applied.
    lost: usize,
}

pub(super) struct ActiveLists {
    pub(super) epoch: usize,
    /// Each with its next element.
    lists: Vec<(usize, i64)>,
    pub(super) seen: Seen<usize>,
    unseen: BTreeMap<usize, Unseen>,
    kept: Storage,
}

impl ActiveLists {
    pub(super) fn new(count: usize, kept: Storage, keys: &mut KeyLog) -> Self {
        let epoch = keys.fresh_epoch();
        let lists = (0..count).map(|_| (keys.fresh_key(epoch), 1)).collect();
        Self { epoch, lists, seen: Seen::default(), unseen: BTreeMap::new(), kept }
    }

    pub(super) fn len(&self) -> usize {
        self.lists.len()
    }

    pub(super) fn list(&self, slot: usize) -> usize {
        self.lists[slot].0
    }

    /// Takes an event on these lists.
    pub(super) fn update(&mut self, event: &Event, keys: &mut KeyLog) {
        for step in event.value.as_array().into_iter().flatten() {
            self.note_unseen(event, step, keys);
            if event.kind == EventType::Ok && step[0] == "r" {
                self.note_read(step);
            }
        }
    }

    fn note_read(&mut self, step: &Value) {
        // An empty list has no item that a condition could check.
        let is_there = step[2].is_object() || step[2].as_array().is_some_and(|elements| !elements.is_empty());
        if let Some(list) =
            list_of(step).filter(|list| is_there && self.lists.iter().any(|(one, _)| one == list))
        {
            self.seen.note(list, &step[2]);
        }
    }

    pub(super) fn append(&mut self, slot: usize, keys: &mut KeyLog) -> Value {
        let (list, element) = self.lists[slot];
        self.lists[slot].1 += 1;
        match self.kept {
            Storage::Whole if element == LIFE => self.replace(slot, keys),
            Storage::Whole => {}
            Storage::End => {
                self.unseen.entry(list).or_default().elements.insert(element);
            }
        }
        json!(["append", list, element])
    }

    /// Retires a list that is too long, or has too many indeterminate appends.
    fn replace(&mut self, slot: usize, keys: &mut KeyLog) {
        let (list, _) = self.lists[slot];
        self.seen.forget(&list);
        self.unseen.remove(&list);
        self.lists[slot] = (keys.fresh_key(self.epoch), 1);
    }

    /// Whether a list has to be read before more is appended.
    pub(super) fn is_full(&self, slot: usize) -> bool {
        self.unseen.get(&self.lists[slot].0).is_some_and(|unseen| unseen.elements.len() >= LAST)
    }

    /// Updates [`Unseen`] from one step of a completion.
    fn note_unseen(&mut self, event: &Event, step: &Value, keys: &mut KeyLog) {
        let Some(list) = list_of(step) else { return };
        let Some(unseen) = self.unseen.get_mut(&list) else { return };
        match (event.kind, step[2].as_i64()) {
            (EventType::Fail, Some(element)) => {
                unseen.elements.remove(&element);
            }
            (EventType::Info, Some(_)) => unseen.lost += 1,
            (EventType::Ok, None) => {
                let shown = step[2]["last"].as_array().into_iter().flatten();
                // Only another transaction's read confirms the position of an append.
                let steps = event.value.as_array().map(Vec::as_slice).unwrap_or_default();
                let is_own =
                    |element: &&Value| steps.iter().any(|own| own[1] == step[1] && own[2] == **element);
                for element in shown.filter(|element| !is_own(element)).filter_map(Value::as_i64) {
                    unseen.elements.remove(&element);
                }
            }
            _ => {}
        }
        if unseen.lost >= LAST / 2
            && let Some(slot) = self.lists.iter().position(|(one, _)| *one == list)
        {
            self.replace(slot, keys);
        }
    }
}

pub(super) fn list_of(step: &Value) -> Option<usize> {
    usize::try_from(step[1].as_u64()?).ok()
}

#[cfg(test)]
mod tests {
    use growler_checker::history::Process;

    use super::*;

    #[test]
    fn who_appended_an_element_has_not_shown_it_to_anybody() {
        let mut keys = KeyLog::default();
        let mut lists = ActiveLists::new(1, Storage::End, &mut keys);
        let list = lists.list(0);
        let append = lists.append(0, &mut keys);
        let mut unseen_after = |steps| {
            lists.update(&Event::new(Process::Client(0), EventType::Ok, "txn", steps), &mut keys);
            lists.unseen[&list].elements.len()
        };
        let seen = json!(["r", list, {"length": 1, "last": [1]}]);
        assert_eq!(unseen_after(json!([append, seen])), 1);
        assert_eq!(unseen_after(json!([seen])), 0);
    }
}
