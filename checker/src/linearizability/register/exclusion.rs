//! Excludes observations from the history of an item (a register) during its linearizability check.
//!
//! An *entry* is an operation that constrains the order. A *facet* is a kind of observation: a read's result, a condition's
//! outcome, an old image or a write's acknowledgement.
//!
//! After each anomaly, the observation that it contradicts is excluded and the item is checked again
//! ([`crate::linearizability::register_check`]), so that one bug does not hide another. The rules are those of
//! [`Dropped`]; `evidence/exclusion.rs` applies them a second time, to the events.

use rustc_hash::FxHashSet;

use super::object::{Action, Entry, Object};
use crate::collections::index_sort::IndexSort;
use crate::verdict::{Dropped, Facet};

/// What is left of `entry` without its observation of `facet`; a write without its acknowledgement becomes indeterminate.
/// `None` if the rest constrains nothing.
pub(crate) fn without(entry: Entry, facet: Facet) -> Option<Entry> {
    let action = match (facet, entry.action) {
        (Facet::Acknowledgements, _) => return entry.unanswered().or(Some(entry)),
        (Facet::Reads, Action::Read(_)) | (Facet::Images, Action::Met(_)) => return None,
        (Facet::Conditions, Action::Cas { new, replaced, .. }) => Action::Write { new, replaced },
        (Facet::Conditions, Action::Refused { met, .. }) => Action::Met(met?),
        (Facet::Images, action) => action.without_image(),
        (Facet::Reads | Facet::Conditions, action) => action,
    };
    Some(Entry { action, ..entry })
}

impl Entry {
    /// Whether this entry completed and has a read result, condition outcome or old image, as `facet` selects. For
    /// acknowledgements, whether making it indeterminate would change its action.
    pub(crate) fn says(&self, facet: Facet) -> bool {
        self.ret.is_some() && without(*self, facet).is_none_or(|left| left.action != self.action)
    }
}

impl Object<'_> {
    /// Removes observations from this object, each given as an index in [`Object::ops`] and a facet. Entries that then
    /// constrain nothing are removed. Excluding a failed write's acknowledgement makes it an indeterminate entry.
    pub(crate) fn set_aside(&mut self, observations: impl Iterator<Item = (usize, Facet)>) {
        // Entries are removed in one pass at the end, since there may be many.
        let mut gone = FxHashSet::default();
        for (op, facet) in observations {
            let failed = self.failed.binary_search_by_key(&op, |failed| failed.op).ok();
            let failed = failed.filter(|_| facet == Facet::Acknowledgements).map(|at| self.failed.remove(at));
            match (self.entries.binary_search_by_key(&op, |entry| entry.op), failed) {
                (Err(at), Some(failed)) => self.entries.insert(at, failed),
                (Err(_), None) => {}
                (Ok(at), Some(failed)) => {
                    self.entries[at] = failed;
                    gone.remove(&op);
                }
                (Ok(at), None) => match without(self.entries[at], facet) {
                    Some(left) => self.entries[at] = left,
                    None => gone.extend([op]),
                },
            }
        }
        if !gone.is_empty() {
            self.entries.retain(|entry| !gone.contains(&entry.op));
        }
    }

    /// Applies the exclusions `dropped`, which this object's anomalies recorded, in order. One without an operation excludes
    /// its facet from all operations.
    pub(crate) fn set_all_aside<'d>(&mut self, dropped: impl Iterator<Item = &'d Dropped>) {
        let mut each = Vec::new();
        for &Dropped { op, facet, .. } in dropped {
            if let Some(index) = op {
                each.extend(self.ops.binary_search_by_key(&index, |op| op.index).map(|at| (at, facet)));
            } else {
                self.set_aside(each.drain(..));
                *self = self.without_all(&[facet]);
            }
        }
        self.set_aside(each.into_iter());
    }

    /// Whether excluding `facet` changes any operation. That includes the condition of a write that is indeterminate, or that
    /// failed and may be made so.
    pub(crate) fn depends_on(&self, facet: Facet) -> bool {
        let changes = |&entry: &Entry| without(entry, facet).is_none_or(|left| left.action != entry.action);
        self.entries.iter().chain(&self.failed).any(changes)
    }

    /// A copy without any observations of these kinds.
    pub(crate) fn without_all(&self, facets: &[Facet]) -> Self {
        let mut left = self.clone();
        for &facet in facets {
            let mut entries = Vec::with_capacity(left.entries.len());
            if facet == Facet::Acknowledgements {
                entries.append(&mut left.failed);
            }
            entries.extend(left.entries.iter().filter_map(|&entry| without(entry, facet)));
            // A failed write that is now indeterminate sorts before the operation's other entry, and so replaces it.
            entries.index_sort_by_key(|entry| entry.op);
            entries.dedup_by_key(|entry| entry.op);
            left.entries = entries;
        }
        left
    }
}
