//! A node's token buckets, which fill at the rates that it was granted and hold one second of them.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::leader::protocol::usage::{Account, Grants, Usage};
use crate::world::Mono;

/// How long a grant, or a report of demand, counts.
pub(super) const LEASE: Duration = Duration::from_secs(3);

/// How much of a peak in demand is remembered after each report.
const DECAY: f64 = 0.7;

#[derive(Default)]
pub(super) struct Buckets {
    buckets: BTreeMap<Account, Bucket>,
    /// When the grants end.
    lease: Mono,
}

#[derive(Default)]
struct Bucket {
    /// Negative after a request that cost more than there was.
    units: f64,
    since: Mono,
    granted: Option<f64>,
    /// Units since the last report.
    consumed: f64,
    rejected: f64,
    demand: f64,
}

impl Bucket {
    fn fill(&mut self, now: Mono, rate: f64) {
        let earned = (now - self.since).as_secs_f64() * rate;
        self.units = (self.units + earned).min(rate.max(self.units));
        self.since = now;
    }
}

impl Buckets {
    /// Whether anything is left. Without a grant, this node has an equal part of the partition's `share` of units a second.
    pub(super) fn has_units(&mut self, now: Mono, account: Account, share: f64, nodes: usize) -> bool {
        let new = || Bucket { units: share, since: now, ..Bucket::default() };
        let bucket = self.buckets.entry(account).or_insert_with(new);
        bucket.fill(now, bucket.granted.filter(|_| now < self.lease).unwrap_or(share / nodes as f64));
        if bucket.units <= 0.0 {
            bucket.rejected += 1.0;
        }
        bucket.units > 0.0
    }

    /// Whether any table was throttled in this account's partition since the last report.
    pub(super) fn is_partition_throttled(&self, (_, group): Account) -> bool {
        self.buckets.iter().any(|(account, bucket)| account.1 == group && bucket.rejected > 0.0)
    }

    /// Takes units from an account, if it has a limit. Negative ones are a refund.
    pub(super) fn pay(&mut self, account: Account, units: f64) {
        if let Some(bucket) = self.buckets.get_mut(&account) {
            bucket.units -= units;
            bucket.consumed += units;
        }
    }

    /// The use since the last report, which was `elapsed` ago.
    pub(super) fn report(&mut self, elapsed: Duration) -> BTreeMap<Account, Usage> {
        let mut usage = BTreeMap::new();
        for (account, bucket) in &mut self.buckets {
            let consumed = std::mem::take(&mut bucket.consumed);
            let asked = (consumed + std::mem::take(&mut bucket.rejected)) / elapsed.as_secs_f64();
            bucket.demand = asked.max(bucket.demand * DECAY).max(-bucket.units);
            if bucket.demand > 0.01 || consumed != 0.0 {
                usage.insert(*account, Usage { consumed, demand: bucket.demand });
            }
        }
        usage
    }

    /// Takes new rates, and forgets the idle accounts without one: their table, limit or partition is gone.
    pub(super) fn grant(&mut self, now: Mono, grants: Grants) {
        self.buckets.retain(|account, bucket| grants.contains_key(account) || bucket.consumed != 0.0);
        for (account, rate) in grants {
            let new = || Bucket { units: rate, since: now, ..Bucket::default() };
            let bucket = self.buckets.entry(account).or_insert_with(new);
            bucket.fill(now, bucket.granted.unwrap_or(rate));
            (bucket.units, bucket.granted) = (bucket.units.min(rate), Some(rate));
        }
        self.lease = now + LEASE;
    }
}
