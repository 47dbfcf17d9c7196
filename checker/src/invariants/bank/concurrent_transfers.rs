//! Finds the first transfer of a given amount that is concurrent with a read, in O(log n). The bank check uses it to
//! recognise a read that saw half of a transfer.
//!
//! A bank that loses money has many wrong totals, and each needs this lookup. A linear scan for each takes a minute on a
//! run of a few seconds.

use std::collections::HashMap;

use super::Transfer;
use crate::history::Operation;

/// Transfers by amount, in the order in which they were invoked.
#[derive(Default)]
pub(super) struct TransferIndex {
    by_amount: HashMap<i128, Vec<Entry>>,
}

/// A transfer's index, and the latest completion among it and the earlier transfers of its amount.
struct Entry {
    index: usize,
    latest_end: usize,
}

impl TransferIndex {
    /// Indexes transfers, which must be sorted by invocation.
    pub(super) fn of(transfers: &[Transfer<'_>]) -> Self {
        let mut by_amount: HashMap<i128, Vec<Entry>> = HashMap::new();
        for (index, transfer) in transfers.iter().enumerate() {
            let same = by_amount.entry(transfer.amount).or_default();
            let latest = same.last().map_or(0, |entry| entry.latest_end);
            same.push(Entry { index, latest_end: latest.max(transfer.ended().unwrap_or(usize::MAX)) });
        }
        Self { by_amount }
    }

    /// The index in `transfers` of the first transfer of this amount that is concurrent with the read. `transfers` must be
    /// the slice that was indexed.
    pub(super) fn during(
        &self,
        read: &Operation<'_>,
        amount: i128,
        transfers: &[Transfer<'_>],
    ) -> Option<usize> {
        let same = self.by_amount.get(&amount)?;
        // Take the first transfer that ended after the read began. If it began after the read ended, so did all later
        // ones.
        let first = same.get(same.partition_point(|entry| entry.latest_end <= read.call))?;
        transfers[first.index].overlaps(read).then_some(first.index)
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;
    use serde_json::json;

    use super::*;
    use crate::history::{Event, EventType, Process, pair};
    use crate::sensitivity::random_stream;

    /// Processes that transfer and read, in any order.
    fn history(seed: u64) -> Vec<Event> {
        let mut rng = random_stream(seed, 1);
        let mut open: Vec<Option<Event>> = vec![None; 6];
        let mut events: Vec<Event> = Vec::new();
        for step in 0..60_u64 {
            let who: usize = rng.random_range(0..6);
            let event = match open[who].take() {
                None => {
                    let (f, value) = match rng.random_range(0..3) {
                        0 => ("read", json!(null)),
                        _ => ("transfer", json!({"from": "a", "to": "b", "amount": rng.random_range(1..=3)})),
                    };
                    let process = Process::Client(who as u64 + 6 * step);
                    let event = Event::new(process, EventType::Invoke, f, value);
                    open[who] = Some(event.clone());
                    event
                }
                Some(invoked) => {
                    let kind = if rng.random_range(0..8) == 0 { EventType::Info } else { EventType::Ok };
                    Event { kind, ..invoked }
                }
            };
            events.push(Event { index: step, ..event });
        }
        events
    }

    #[test]
    fn it_is_the_one_that_trying_them_all_finds() {
        let mut found = 0;
        for seed in 0..500 {
            let events = history(seed);
            let operations = pair(&events).expect("a history");
            let transfers: Vec<Transfer<'_>> = operations.iter().filter_map(Transfer::of).collect();
            let open = TransferIndex::of(&transfers);
            for read in operations.iter().filter(|operation| operation.f() == "read") {
                for amount in 0..5 {
                    let all = transfers.iter().position(|t| t.amount == amount && t.overlaps(read));
                    assert_eq!(
                        open.during(read, amount, &transfers),
                        all,
                        "seed {seed}, read {}",
                        read.index
                    );
                    found += u64::from(all.is_some());
                }
            }
        }
        assert!(found > 1_000, "{found}");
    }
}
