//! Divides each table's capacity among partitions and nodes. It runs on the catalogue's leader, and stores nothing.
//!
//! A resource's balance grows by its limit every second, up to the burst window's worth, and shrinks by what nodes report. The
//! nodes are granted the limit and a part of the balance. A partition always gets its range's share of the limit; what it leaves
//! unused raises the balance, which goes to the partitions that want more. An overdraft lowers the grants until it is repaid.

use std::collections::BTreeMap;
use std::time::Duration;

use super::buckets::LEASE;
use crate::compile_time::collect_tree::CollectTree;
use crate::leader::admission::share;
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::types::NodeId;
use crate::leader::protocol::usage::{Grants, Report, Resource};
use crate::world::Mono;

/// The seconds over which a balance is granted. Buckets hold one second, and reports lag by less than another.
const HORIZON: f64 = 2.0;
/// How much more than its demand an account is granted, so that it can grow.
const HEADROOM: f64 = 1.25;
/// How much of its equal part of a partition's rate a node keeps without any demand.
const IDLE: f64 = 0.1;

pub(super) struct Allocator {
    burst: Duration,
    pools: BTreeMap<Resource, Pool>,
    reports: BTreeMap<NodeId, (Mono, Report)>,
}

struct Pool {
    limit: u64,
    balance: f64,
    since: Mono,
    /// When auto scaling's window began, and the units consumed in it.
    window: (Mono, f64),
}

impl Allocator {
    pub(super) fn new(burst: Duration) -> Self {
        Self { burst, pools: BTreeMap::new(), reports: BTreeMap::new() }
    }

    /// Counts a node's use, and gives it new rates.
    pub(super) fn allocate(
        &mut self,
        now: Mono,
        report: Report,
        limits: &BTreeMap<Resource, u64>,
        map: &PartitionMap,
    ) -> Grants {
        self.expire(now);
        self.pools.retain(|resource, _| limits.contains_key(resource));
        for (resource, &limit) in limits {
            let new = Pool { limit, balance: limit as f64, since: now, window: (now, 0.0) };
            let pool = self.pools.entry(*resource).or_insert(new);
            if pool.limit != limit {
                // A debt under the old limit could take very long to repay under a lower one.
                (pool.limit, pool.balance, pool.window) = (limit, pool.balance.max(0.0), (now, 0.0));
            }
            let used = report.usage.range((*resource, 0)..=(*resource, u32::MAX));
            let consumed: f64 = used.map(|(_, usage)| usage.consumed).sum();
            let earned = (now - pool.since).as_secs_f64() * limit as f64;
            pool.balance = (pool.balance + earned - consumed).min(self.burst.as_secs_f64() * limit as f64);
            pool.since = now;
            pool.window.1 += consumed;
        }
        let node = report.node;
        self.reports.insert(node, (now, report));
        self.pools.iter().flat_map(|(resource, pool)| self.grants(node, *resource, pool, map)).collect_tree()
    }

    /// Forgets silent nodes. If all are, another node has been allocating, and the balances are outdated.
    fn expire(&mut self, now: Mono) {
        self.reports.retain(|_, (at, _)| now - *at < LEASE);
        if self.reports.is_empty() {
            self.pools.clear();
        }
    }

    fn grants(&self, node: NodeId, resource: Resource, pool: &Pool, map: &PartitionMap) -> Grants {
        let limit = pool.limit as f64;
        let demands = |group| {
            let usage = self.reports.values().map(move |(_, report)| report.usage.get(&(resource, group)));
            usage.map(|usage| usage.map_or(0.0, |usage| usage.demand * HEADROOM))
        };
        let claim =
            |(group, _)| (share(map, group), demands(group).sum::<f64>().max(limit * share(map, group)));
        let claims: Vec<_> = map.open().map(claim).collect();
        let rates = divide((limit + pool.balance / HORIZON).max(limit / 2.0), &claims);
        let index = self.reports.range(..node).count();
        let grant = |((group, _), rate): ((_, _), f64)| {
            let least = IDLE * rate / self.reports.len() as f64;
            let claims: Vec<_> = demands(group).map(|demand| (1.0, demand.max(least))).collect();
            ((resource, group), divide(rate, &claims)[index])
        };
        map.open().zip(rates).map(grant).collect_tree()
    }

    /// Ends the windows that have lasted so long, and gives each one's limit and the part of it that was used.
    pub(super) fn utilization(&mut self, now: Mono, window: Duration) -> Vec<(Resource, u64, f64)> {
        self.expire(now);
        let ended = self.pools.iter_mut().filter(|(_, pool)| now - pool.window.0 >= window);
        let used = ended.map(|(resource, pool)| {
            let (since, consumed) = std::mem::replace(&mut pool.window, (now, 0.0));
            (*resource, pool.limit, consumed / (now - since).as_secs_f64() / pool.limit as f64)
        });
        used.collect()
    }
}

/// Weighted max-min fairness among claims of `(weight, demand)`. What nobody demands is divided by weight.
fn divide(total: f64, claims: &[(f64, f64)]) -> Vec<f64> {
    let mut order: Vec<usize> = (0..claims.len()).collect();
    order.sort_by(|a, b| (claims[*a].1 / claims[*a].0).total_cmp(&(claims[*b].1 / claims[*b].0)));
    let weights: f64 = claims.iter().map(|(weight, _)| weight).sum();
    let (mut left, mut unserved, mut parts) = (total, weights, vec![0.0; claims.len()]);
    for index in order {
        let (weight, demand) = claims[index];
        parts[index] = demand.min(left * weight / unserved.max(weight));
        left -= parts[index];
        unserved -= weight;
    }
    parts.iter().zip(claims).map(|(part, (weight, _))| part + left * weight / weights).collect()
}
