//! The notifications whose command has not succeeded yet, and when each is tried next.
//!
//! An outage and a failure of the pager often share a cause. So a firing is tried again even after its alarm has resolved,
//! and the resolution waits behind it.

use std::time::{Duration, Instant};

use super::notification::{Notification, Status};

/// The wait after the first failure. It doubles with each of the next [`DOUBLINGS`].
const RETRY: Duration = Duration::from_secs(60);
const DOUBLINGS: u32 = 3;

pub(super) struct Entry {
    pub(super) notification: Notification,
    pub(super) failures: u32,
    due: Instant,
}

/// At most a firing and a resolution for each key, in this order.
#[derive(Default)]
pub(super) struct Outbox(Vec<Entry>);

impl Outbox {
    /// A firing replaces all that waits under its key.
    pub(super) fn add(&mut self, now: Instant, notification: Notification) {
        self.0.retain(|Entry { notification: older, .. }| {
            older.alarm.key != notification.alarm.key
                || (older.status, notification.status) == (Status::Firing, Status::Resolved)
        });
        self.0.push(Entry { notification, failures: 0, due: now });
    }

    /// The position and the time of the next to try.
    fn next(&self) -> Option<(usize, Instant)> {
        let key = |at: usize| &self.0[at].notification.alarm.key;
        let firsts = (0..self.0.len()).filter(|&at| (0..at).all(|before| key(before) != key(at)));
        firsts.map(|at| (at, self.0[at].due)).min_by_key(|(_, due)| *due)
    }

    pub(super) fn next_due(&self) -> Option<Instant> {
        self.next().map(|(_, due)| due)
    }

    pub(super) fn take_due(&mut self, now: Instant) -> Option<Entry> {
        self.next().filter(|(_, due)| *due <= now).map(|(at, _)| self.0.remove(at))
    }

    /// Puts back what was just taken, and has failed.
    pub(super) fn retry(&mut self, now: Instant, entry: Entry) {
        let due = now + RETRY * 2_u32.pow(entry.failures.min(DOUBLINGS));
        self.0.insert(0, Entry { failures: entry.failures.saturating_add(1), due, ..entry });
    }

    /// All that is left, in order.
    pub(super) fn into_entries(self) -> Vec<Entry> {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::super::notification::Alarm;
    use super::Status::{Firing, Resolved};
    use super::*;

    /// The tries of an hour, as `second:key:status`, if the command works only from the second `repaired`.
    fn tries(added: &[(u64, &str, Status)], repaired: u64) -> String {
        let (mut outbox, start, mut all) = (Outbox::default(), Instant::now(), Vec::new());
        for second in 0..3600 {
            let now = start + Duration::from_secs(second);
            for &(_, key, status) in added.iter().filter(|(at, ..)| *at == second) {
                let (alarm, time, starts_at) =
                    (Alarm::new(key, String::new(), 1, None), String::new(), String::new());
                outbox.add(
                    now,
                    Notification { alarm, status, repeat: 0, time, starts_at, ends_at: None, is_news: true },
                );
            }
            while let Some(entry) = outbox.take_due(now) {
                all.push(format!(
                    "{second}:{}:{:?}",
                    entry.notification.alarm.key, entry.notification.status
                ));
                if second < repaired {
                    outbox.retry(now, entry);
                }
            }
        }
        all.join(" ")
    }

    #[test]
    fn a_firing_that_failed_arrives_before_its_resolution_and_delays_no_other() {
        let added = [(0, "a", Firing), (19, "a", Resolved), (30, "b", Firing)];
        assert_eq!(tries(&added, 21), "0:a:Firing 30:b:Firing 60:a:Firing 60:a:Resolved");
    }

    #[test]
    fn tries_become_rarer_and_go_on_until_one_succeeds() {
        assert_eq!(tries(&[(0, "a", Firing)], 1500).replace(":a:Firing", ""), "0 60 180 420 900 1380 1860");
    }

    #[test]
    fn a_new_firing_is_not_followed_by_an_old_resolution() {
        assert_eq!(tries(&[(0, "a", Resolved), (5, "a", Firing)], 1), "0:a:Resolved 5:a:Firing");
    }
}
