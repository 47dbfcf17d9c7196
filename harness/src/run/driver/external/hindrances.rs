//! Tracks when probes failed because of their external client. Such failures say nothing about the system under test.
//!
//! The probes test whether the system serves again after a heal. They go through the user's client program, which has a process
//! for each node. The *entry node* is the one that gets the requests for the cluster as a whole, such as the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A set of times, in whole seconds since the run began.
type Seconds = BTreeSet<u64>;

#[derive(Default)]
struct ClientRecord {
    failures: Seconds,
    replies: Seconds,
}

#[derive(Default)]
pub(super) struct Hindrances {
    by_node: BTreeMap<usize, ClientRecord>,
    /// The failures at a node that was the clients' entry to the cluster, such as the leader, at the time.
    at_entry: Seconds,
}

impl Hindrances {
    pub(super) fn note_failure(&mut self, node: usize, second: u64, is_entry: bool) {
        self.by_node.entry(node).or_default().failures.insert(second);
        self.at_entry.extend(is_entry.then_some(second));
    }

    pub(super) fn note_reply(&mut self, node: usize, second: u64) {
        self.by_node.entry(node).or_default().replies.insert(second);
    }

    pub(super) fn affect_node(&self, node: usize, period: &RangeInclusive<u64>) -> bool {
        self.by_node.get(&node).is_some_and(|client| overlaps(&client.failures, period))
    }

    /// Whether client failures in `period`, in whole seconds since the run began, may explain a missed probe of the whole
    /// cluster. Those at the entry node always may. Those at a follower may only if its client never replied in `period`, since
    /// that follower could be the new leader.
    pub(super) fn affect_cluster(&self, period: &RangeInclusive<u64>) -> bool {
        overlaps(&self.at_entry, period)
            || self
                .by_node
                .values()
                .any(|client| overlaps(&client.failures, period) && !overlaps(&client.replies, period))
    }
}

fn overlaps(seconds: &Seconds, period: &RangeInclusive<u64>) -> bool {
    seconds.range(period.clone()).next().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_that_could_be_asked_does_not_excuse_the_cluster() {
        for (is_entry, reply, is_excused) in [(true, 6, true), (false, 6, false), (false, 1, true)] {
            let mut hindrances = Hindrances::default();
            hindrances.note_failure(1, 5, is_entry);
            hindrances.note_reply(1, reply);

            assert_eq!(hindrances.affect_cluster(&(4..=8)), is_excused, "{is_entry}, {reply}");
            assert!(hindrances.affect_node(1, &(4..=8)) && !hindrances.affect_node(0, &(4..=8)));
            assert!(!hindrances.affect_cluster(&(7..=8)));
        }
    }
}
