//! Which keys a monitor still follows. Workloads retire their keys, so a long run need not remember most of them.
//!
//! The keys that have been idle for longest are forgotten. If the checks need all keys, monitoring stops at 128 MB, and a
//! warning says so.

use std::collections::{HashMap, HashSet};

use growler_checker::history::{Event, Key};

#[derive(Default)]
pub(super) struct LiveKeys {
    /// The index of each key's last event.
    live: HashMap<Option<Key>, u64>,
    /// Their later events are ignored: without the earlier ones, they would raise false alarms.
    forgotten: HashSet<Option<Key>>,
    /// Whether one of those was still in use, other than by reads such as the final ones.
    pub(super) has_missed: bool,
}

impl LiveKeys {
    /// Notes an event, and returns whether its key is followed.
    pub(super) fn admit(&mut self, event: &Event) -> bool {
        let is_followed = self.follows(&event.key);
        self.has_missed |= !is_followed && event.f != "read";
        if is_followed {
            self.live.insert(event.key.clone(), event.index);
        }
        is_followed
    }

    pub(super) fn follows(&self, key: &Option<Key>) -> bool {
        !self.forgotten.contains(key)
    }

    /// Forgets the half of the keys that has been idle for longest.
    pub(super) fn forget_half(&mut self) {
        let mut indexes: Vec<u64> = self.live.values().copied().collect();
        indexes.sort_unstable();
        let median = indexes.get(indexes.len() / 2).copied().unwrap_or(0);
        self.forgotten.extend(self.live.extract_if(|_, last| *last < median).map(|(key, _)| key));
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::HistoryBuilder;

    use super::*;

    #[test]
    fn a_forgotten_key_never_returns() {
        let events = HistoryBuilder::new().on("old").write(0, 1).on("new").write(0, 2).events();
        let mut keys = LiveKeys::default();
        assert!(events.iter().all(|event| keys.admit(event)));
        keys.forget_half();
        assert_eq!(
            events.iter().map(|event| keys.admit(event)).collect::<Vec<_>>(),
            [false, false, true, true]
        );
        assert!(keys.has_missed);
    }
}
