//! What the check `global-table` must know about the whole history to check one key: its regions and its time span.

use std::collections::BTreeSet;

use super::access::region;
use crate::history::History;

#[derive(Debug, Clone, Default)]
pub(crate) struct Outline {
    pub(super) regions: BTreeSet<String>,
    /// The times of the earliest and the latest event.
    span_ns: Option<(u64, u64)>,
}

impl Outline {
    pub(crate) fn add(&mut self, history: &History<'_>) {
        for region in history.operations().iter().filter_map(region) {
            if !self.regions.contains(region) {
                self.regions.insert(region.to_owned());
            }
        }
        for time in history.events().iter().map(|event| event.time) {
            let (start, end) = self.span_ns.unwrap_or((time, time));
            self.span_ns = Some((start.min(time), end.max(time)));
        }
    }

    pub(super) fn span_ns(&self) -> (u64, u64) {
        self.span_ns.unwrap_or_default()
    }
}
