//! Assigns the runs of a suite to shards, from the suite's file alone, so that every machine agrees.
//!
//! Shards are balanced by each run's `time`. A shard may be empty. Its verdict covers only its own runs, and it has no
//! map.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use growler_checker::collections::index_sort::IndexSort;

/// An estimate of a run's set-up, recovery and checking.
const OVERHEAD: Duration = Duration::from_secs(5);

/// The shard, from 1, of each run with these load times. The longest run goes first, to the shard with the least work.
/// Equal runs therefore go round the shards, which spreads a row's seeds over the machines.
pub(super) fn assign(times: &[Duration], count: u32) -> Vec<u32> {
    let mut order: Vec<usize> = (0..times.len()).collect();
    order.index_sort_by_key(|run| Reverse(times[*run]));
    let mut loads: BinaryHeap<_> = (1..=count).map(|index| Reverse((Duration::ZERO, index))).collect();
    let mut shards = vec![0; times.len()];
    for run in order {
        let Some(Reverse((load, index))) = loads.pop() else { break };
        shards[run] = index;
        loads.push(Reverse((load.saturating_add(times[run]).saturating_add(OVERHEAD), index)));
    }
    shards
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assigned(seconds: &[u64], count: u32) -> Vec<u32> {
        assign(&seconds.iter().copied().map(Duration::from_secs).collect::<Vec<_>>(), count)
    }

    #[test]
    fn shards_are_balanced_by_time() {
        assert_eq!(assigned(&[30; 7], 3), [1, 2, 3, 1, 2, 3, 1]);
        assert_eq!(assigned(&[10, 600, 10, 600, 10, 10], 2), [1, 1, 2, 2, 1, 2]);
        assert_eq!(assigned(&[10, 10, 600, 10], 2), [2, 2, 1, 2]);
        assert_eq!(assigned(&[10, 10], 5), [1, 2]);
    }
}
