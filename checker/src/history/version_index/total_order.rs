//! The part of the index of a store's version metadata that ranks totally ordered versions: by timestamp, version number or real
//! time.
//!
//! Each response gets two positions in its key's order: the latest that it may have reached (`has`), and the one that
//! another response must reach to include it (`needs`). Response A lacks B if A's `has` is below B's `needs`.
//!
//! | order | has | needs |
//! |---|---|---|
//! | timestamp | the timestamp's rank within the key; 0 for an absent item without one | the same |
//! | integer | the version number; 0 for an absent item without one | the same |
//! | real time | read: last end of its value's possible writers | write: its call; read: first call of those writers |
//!
//! In real time, whatever ended before a write began is older than it. A write never lacks anything, and a value that no
//! operation wrote proves nothing. An absent item may be older than all operations. For example, `write 7` spans moments 1
//! to 2, and `write 8` spans 3 to 4. A read of 7 has 2 and `write 8` needs 3, so the read lacks it.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::{ANYTHING, Entry, KeyId, Moment, NOTHING, Order, VersionIndex};
use crate::collections::groups::Groups;
use crate::history::{Operation, Outcome};

/// Computes `has` and `needs` for the responses of all totally ordered keys.
pub(super) fn rank_versions(index: &mut VersionIndex<'_>) {
    for (order, arrange) in [
        (Order::Timestamp, by_timestamp as fn(&mut VersionIndex<'_>)),
        (Order::Integer, by_number),
        (Order::RealTime, by_real_time),
    ] {
        if index.orders.contains(&order) {
            arrange(index);
        }
    }
}

/// Whether a read found nothing.
fn is_absent(operation: &Operation<'_>) -> bool {
    operation.f() == "read" && operation.result().is_some_and(Value::is_null)
}

fn by_timestamp(index: &mut VersionIndex<'_>) {
    let orders = &index.orders;
    let judged = |entry: &Entry<'_>| entry.is_ok() && orders[entry.key] == Order::Timestamp;
    let answers = index.entries.pairs().filter(|(_, entry)| judged(entry));
    let stamps: Vec<_> =
        answers.filter_map(|(op_id, entry)| Some((entry.key, (entry.stamp?, op_id)))).collect();
    // Rank each key's timestamps from 1. Equal timestamps share a rank.
    for of_key in Groups::new(index.keys.len(), &stamps).sorted().iter() {
        let (mut rank, mut last) = (NOTHING, None);
        for &(stamp, op_id) in of_key {
            rank += u64::from(last.replace(stamp) != Some(stamp));
            let entry = &mut index.entries[op_id];
            (entry.has, entry.needs) = (rank, rank);
        }
    }
    for (entry, operation) in index.entries.iter_mut().zip(index.operations.iter()) {
        let of_key = entry.is_ok() && index.orders[entry.key] == Order::Timestamp;
        if of_key && entry.stamp.is_none() && is_absent(operation) {
            entry.has = NOTHING;
        }
    }
}

fn by_number(index: &mut VersionIndex<'_>) {
    for (entry, operation) in index.entries.iter_mut().zip(index.operations.iter()) {
        if !entry.is_ok() || index.orders[entry.key] != Order::Integer {
            continue;
        }
        if let Some(number) = entry.number {
            // Flipping the sign bit maps `i64` to `u64` in order. The clamp keeps clear of `NOTHING` and `ANYTHING`.
            let along = (number.cast_unsigned() ^ (1 << 63)).clamp(1, ANYTHING - 1);
            (entry.has, entry.needs) = (along, along);
        } else if is_absent(operation) {
            entry.has = NOTHING;
        }
    }
}

/// The first invocation and the last end among the operations that may have written a value.
#[derive(Debug, Clone, Copy)]
struct Source {
    first_call: Moment,
    last_end: Moment,
}

/// Converts a moment (a point in the order of events) to a position in the real-time order. `Moment::END`, the end of an
/// indeterminate operation, becomes `ANYTHING`, the greatest position.
fn after(moment: Moment) -> u64 {
    if moment == Moment::END { ANYTHING } else { u64::from(u32::from(moment)) }
}

fn by_real_time(index: &mut VersionIndex<'_>) {
    // First find the interval in which each value may have been written.
    let mut sources: FxHashMap<(KeyId, &Value), Source> = HashMap::default();
    let orders = &index.orders;
    let of_key = |entry: &Entry<'_>| orders[entry.key] == Order::RealTime;
    for (entry, operation) in index.entries.iter().zip(index.operations.iter()) {
        if !of_key(entry) || entry.outcome == Outcome::Fail {
            continue;
        }
        let Some(value) = operation.written().filter(|value| !value.is_null()) else { continue };
        let source = sources
            .entry((entry.key, value))
            .or_insert(Source { first_call: entry.call, last_end: entry.end });
        source.last_end = source.last_end.max(entry.end);
    }
    for (entry, operation) in index.entries.iter_mut().zip(index.operations.iter()) {
        if !of_key(entry) || !entry.is_ok() {
            continue;
        }
        if entry.act.writes() {
            entry.needs = after(entry.call);
            continue;
        }
        let Some(value) = operation.result().filter(|_| operation.f() == "read") else { continue };
        if value.is_null() {
            // Without a delete this is `START`, which maps to `NOTHING`.
            entry.has = after(index.deletes[entry.key].last_end(entry.end));
        } else if let Some(source) = sources.get(&(entry.key, value)) {
            (entry.has, entry.needs) = (after(source.last_end), after(source.first_call));
        }
    }
}
