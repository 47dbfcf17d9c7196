//! The statistics of the check `global-table`: replication lag, and *losses*, which are acknowledged writes that lost a conflict.
//! Neither is a violation. A *put* is a write that is not a delete.
//!
//! They cover keys without violations. The check's `stats` have:
//!
//! - `lag`: for each ordered pair of regions, the time from a put's acknowledgement to the last read that missed it
//!   (`at_least_ns`), and to the first that showed it (`at_most_ns`, without final reads); `over_time` has the longest of
//!   each in 60 periods of `period_ns`, from the first event.
//! - `conflicts_without_skew`, `conflicts_with_skew`: acknowledged writes that were overwritten from another region by a
//!   concurrent write (`to_concurrent`), or by one that had completed before they began (`to_earlier`); the first 50 are
//!   `listed`.
//!
//! A conflict counts as skewed if a `clock` or `region-clock` fault was active during either write. Only conflicts that a
//! read reveals are counted.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::{Value, json};

use super::access::Access;
use super::conflicts::winners;
use crate::convergence::faults::{Fault, faults};
use crate::history::{History, Key};
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;
use crate::verdict::summands::Points;

/// The most losses that the stats list individually, applied separately to those with and without a clock fault. All are counted.
pub(crate) const LOSSES_LISTED: usize = 50;

/// The number of equal periods in which the longest lag is recorded.
const PERIODS: usize = 60;

/// Bounds on the replication lag of puts. A put's lag lies between the last read that missed it and the first that showed it.
/// Each entry is the time of a put's acknowledgement and a bound on its lag, both in nanoseconds.
#[derive(Default)]
struct Lag {
    at_least: Vec<(u64, u64)>,
    at_most: Vec<(u64, u64)>,
}

#[derive(Default)]
struct Losses {
    to_concurrent: u64,
    to_earlier: u64,
    listed: Vec<Value>,
}

pub(super) struct Figures<'h> {
    /// The intervals of clock faults, as positions in the history.
    skewed: Vec<(usize, usize)>,
    lag: BTreeMap<(&'h str, &'h str), Lag>,
    /// The first entry is for losses without a clock fault, and the second for those with one.
    losses: [Losses; 2],
    /// The time of the first event, where the periods begin.
    start_ns: u64,
    period_ns: u64,
}

impl<'h> Figures<'h> {
    pub(super) fn new(history: &History<'h>, (start_ns, end_ns): (u64, u64)) -> Self {
        let clocks = faults(history.events()).into_iter().filter(Fault::moves_clocks);
        let skewed = clocks.map(|fault| (fault.begun, fault.healed.unwrap_or(usize::MAX))).collect();
        let period_ns = (end_ns - start_ns) / PERIODS as u64 + 1;
        Self { skewed, lag: BTreeMap::new(), losses: Default::default(), start_ns, period_ns }
    }

    /// Records the replication lag of each acknowledged put of a key, and the key's losses. `accesses` are its writes and
    /// successful reads, which must show no violation.
    pub(super) fn add(&mut self, key: &Key, accesses: &[Access<'h>]) {
        let mut reads: BTreeMap<&str, Vec<&Access<'h>>> = BTreeMap::new();
        // For each value and region, the first read of it to complete.
        let mut firsts = FxHashMap::default();
        for read in accesses.iter().filter(|access| !access.is_write) {
            reads.entry(read.region).or_default().push(read);
            let first = firsts.entry((read.symbol, read.region_id)).or_insert(read);
            if read.ret < first.ret {
                *first = read;
            }
        }

        let winners = winners(accesses);
        for write in accesses.iter().filter(|access| access.is_acknowledged_write()) {
            for reads in
                reads.values().filter(|reads| reads[0].region_id != write.region_id && !write.is_delete())
            {
                if let Some(first) = firsts.get(&(write.symbol, reads[0].region_id)) {
                    self.measure_lag(write, first, reads);
                }
            }
            if let Some(winner) = winners.get(&write.call) {
                self.count_loss(key, write, winner);
            }
        }
    }

    /// Records the lag of `put` in the region of `reads`, of which `first` is the first to show it.
    fn measure_lag(&mut self, put: &Access<'h>, first: &Access<'h>, reads: &[&Access<'h>]) {
        let acknowledged = put.operation.end_ns().unwrap_or(0);
        let since = |time: u64| (acknowledged, time.saturating_sub(acknowledged));
        let earlier = &reads[..reads.partition_point(|read| read.call < first.call)];
        let missed = earlier.iter().rfind(|read| read.ret < first.call);
        let lag = self.lag.entry((put.region, first.region)).or_default();
        lag.at_least.push(since(missed.map_or(0, |read| read.operation.start_ns())));
        // A final read happens when the load ends, possibly long after the key's last write, so its bound is too loose.
        if !first.is_final() {
            lag.at_most.extend(first.operation.end_ns().map(since));
        }
    }

    fn count_loss(&mut self, key: &Key, loser: &Access<'h>, winner: &Access<'h>) {
        let is_skewed = |write: &&Access<'_>| {
            let end = write.operation.ret.unwrap_or(usize::MAX);
            self.skewed.iter().any(|&(from, to)| from < end && write.call < to)
        };
        let losses = &mut self.losses[usize::from([loser, winner].iter().any(is_skewed))];
        let is_earlier = winner.ret < loser.call;
        *(if is_earlier { &mut losses.to_earlier } else { &mut losses.to_concurrent }) += 1;
        if losses.listed.len() < LOSSES_LISTED {
            let side = |write: &Access<'_>| {
                let time = write.operation.start_ns();
                json!({"op": write.index(), "region": write.region, "value": write.value, "time_ns": time})
            };
            losses
                .listed
                .push(json!({"key": key, "lost": side(loser), "won": side(winner), "earlier": is_earlier}));
        }
    }

    pub(super) fn record(self, findings: &mut Findings) {
        let mut rows = Vec::new();
        for ((from, to), lag) in self.lag {
            let mut row = json!({"from": from, "to": to, "over_time": {"period_ns": self.period_ns}});
            let pair = pair_of_regions(&row);
            for (bound, puts) in [("at_least_ns", lag.at_least), ("at_most_ns", lag.at_most)] {
                let lags: Vec<u64> = puts.iter().map(|put| put.1).collect();
                row[bound] =
                    findings.summands().distribution(&["lag", &pair, bound], Points::Jepsen, &lags, 0);
                row["over_time"][bound] = longest_by_period(&puts, self.start_ns, self.period_ns).into();
            }
            rows.push(row);
        }
        findings.stat(Stat::LAG.name(), rows);

        for (name, losses) in ["conflicts_without_skew", "conflicts_with_skew"].into_iter().zip(self.losses) {
            let Losses { to_concurrent, to_earlier, listed } = losses;
            findings.stat(
                name,
                json!({"to_concurrent": to_concurrent, "to_earlier": to_earlier, "listed": listed}),
            );
        }
    }
}

/// The identifier of a row of the stat `lag`: its regions as the JSON text `[from, to]`.
pub(crate) fn pair_of_regions(row: &Value) -> String {
    json!([row["from"], row["to"]]).to_string()
}

fn longest_by_period(puts: &[(u64, u64)], start_ns: u64, period_ns: u64) -> Vec<Option<u64>> {
    let mut longest = vec![None; PERIODS];
    for &(acknowledged, lag) in puts {
        let period =
            usize::try_from(acknowledged.saturating_sub(start_ns) / period_ns).unwrap_or(PERIODS - 1);
        longest[period] = longest[period].max(Some(lag));
    }
    longest
}
