//! Identifies the final polls in the last phase of Maelstrom's `kafka` workload, which the history does not mark. A final poll
//! is one that must show the end of its log.
//!
//! After the load, each client crashes. Its successor seeks to the beginning of every log, and polls until it has reached the
//! highest acknowledged offsets, or for 10 s. A consumer that catches up stops before it sees the log's end, but it has then
//! shown that nothing is lost. So the polls of a log are marked as final only if some consumer did not catch up with it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::{Operation, Outcome, POLL, Process};
use serde_json::Value;

use super::calls::{ASSIGN, CRASH, Call, SEND, Translated, acknowledged, assigned_keys, is_bare_poll};

/// A process that begins with an `assign` after the load, and then only polls.
struct Consumer {
    /// The position of its `assign` in the history.
    assigned_at: usize,
    keys: BTreeSet<String>,
    /// The indexes of its polls in the slice of operations.
    polls: Vec<usize>,
}

/// The position in the history of the last event of any send, or 0 without sends.
fn end_of_load(operations: &[Operation<'_>]) -> usize {
    let sends = operations.iter().filter(|operation| operation.f() == SEND);
    sends.map(|send| send.ret.unwrap_or(send.call)).max().unwrap_or(0)
}

fn late_consumers(operations: &[Operation<'_>]) -> Vec<Consumer> {
    let mut by_process: HashMap<Process, Vec<usize>> = HashMap::new();
    for (index, operation) in operations.iter().enumerate() {
        by_process.entry(operation.invocation.process).or_default().push(index);
    }

    let end_of_load = end_of_load(operations);
    let mut consumers = Vec::new();
    for mut indexes in by_process.into_values() {
        let first = &operations[indexes.remove(0)];
        let is_late_assign =
            first.f() == ASSIGN && first.outcome() == Outcome::Ok && first.call > end_of_load;
        if is_late_assign && !indexes.is_empty() && indexes.iter().all(|&at| operations[at].f() == POLL) {
            consumers.push(Consumer { assigned_at: first.call, keys: assigned_keys(first), polls: indexes });
        }
    }
    consumers
}

/// The highest of these offsets for each key.
fn highest(offsets: impl Iterator<Item = (String, u64)>) -> BTreeMap<String, u64> {
    let mut highest = BTreeMap::new();
    for (key, offset) in offsets {
        let known = highest.entry(key).or_insert(offset);
        *known = offset.max(*known);
    }
    highest
}

/// The sorted positions of the assigns that presumably seek to the beginning, for a format that omits `:seek-to-beginning?`.
/// Such an assign follows the first crash after the load, names every key with an acknowledged send, and starts a process that
/// then only polls.
pub(super) fn implied_rewinds(operations: &[Operation<'_>]) -> Vec<usize> {
    let end_of_load = end_of_load(operations);
    let Some(crash) = operations.iter().find(|op| op.f() == CRASH && op.call > end_of_load) else {
        return Vec::new();
    };

    let keys: BTreeSet<String> =
        operations.iter().filter_map(acknowledged).map(|(key, _)| key).collect_tree();
    let mut rewinds: Vec<usize> = late_consumers(operations)
        .iter()
        .filter(|consumer| consumer.assigned_at > crash.call && consumer.keys.is_superset(&keys))
        .map(|consumer| consumer.assigned_at)
        .collect();
    rewinds.sort_unstable();
    rewinds
}

/// Marks the final polls in `translated`, which has one entry for each of `operations`, and adds empty final polls where a
/// response omits a log. `rewinds` has the sorted positions of the assigns that seek to the beginning.
pub(super) fn mark(operations: &[Operation<'_>], rewinds: &[usize], translated: &mut [Translated<'_, '_>]) {
    let mut consumers = late_consumers(operations);
    consumers.retain(|consumer| rewinds.binary_search(&consumer.assigned_at).is_ok());
    consumers.retain(|consumer| !consumer.polls.iter().any(|&index| is_bare_poll(&operations[index])));

    let targets = highest(operations.iter().filter_map(acknowledged));
    let mut unfinished = BTreeSet::new();
    for consumer in &consumers {
        let reached = consumer.reached(translated);
        unfinished.extend(consumer.keys.iter().filter(|&key| reached.get(key) < targets.get(key)).cloned());
    }

    for consumer in &consumers {
        consumer.mark(&(&consumer.keys & &unfinished), translated);
    }
}

/// The highest offset that a poll of one log returned.
fn last_offset(poll: &Call) -> Option<u64> {
    poll.result.as_array()?.iter().filter_map(|record| record.get(0)?.as_u64()).max()
}

impl Consumer {
    /// The highest offset that it polled in each log.
    fn reached(&self, translated: &[Translated<'_, '_>]) -> BTreeMap<String, u64> {
        let polls = self.polls.iter().flat_map(|&index| &translated[index].calls);
        highest(polls.filter_map(|poll| Some((poll.key.clone(), last_offset(poll)?))))
    }

    /// Marks the consumer's non-empty polls of the logs `keys` as final. Its last poll also gets an empty final poll for each of
    /// these logs of which it returned no record. Earlier empty polls are not marked, because they may have lagged.
    fn mark(&self, keys: &BTreeSet<String>, translated: &mut [Translated<'_, '_>]) {
        for &index in &self.polls {
            for poll in &mut translated[index].calls {
                poll.is_final = keys.contains(&poll.key) && last_offset(poll).is_some();
            }
        }

        let reached = self.reached(translated);
        let all_succeeded =
            self.polls.iter().all(|&index| translated[index].operation.outcome() == Outcome::Ok);
        let Some(&last) = self.polls.last() else { return };
        let calls = &mut translated[last].calls;
        calls.retain(|poll| last_offset(poll).is_some());

        // A response omits the logs that have no more records. But if it has any record, it may just have reached its size limit.
        let shows_ends = all_succeeded && calls.is_empty();
        let returned: BTreeSet<String> = calls.iter().map(|poll| poll.key.clone()).collect_tree();
        for key in keys - &returned {
            let next = reached.get(&key).map_or(0, |offset| offset.saturating_add(1));
            let argument = shows_ends.then_some(next).into();
            calls.push(Call { f: POLL, key, argument, result: Value::Array(Vec::new()), is_final: true });
        }
    }
}
