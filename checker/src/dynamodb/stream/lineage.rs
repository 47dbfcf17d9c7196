//! The part of the check `stream` that checks the parents of shards.
//!
//! A consumer keeps an item's changes in order only by reading each shard after its parent. So of two shards with records of
//! the same item, one must descend from the other.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::changes::{Delivery, finding};
use crate::anomaly::dynamodb::WRONG_STREAM_METADATA;
use crate::finding::facts::dynamodb::stream::StreamFacts;
use crate::history::Key;
use crate::verdict::collector::Findings;

/// The parent of each shard whose description is recorded.
struct Lineage<'a>(FxHashMap<&'a str, Option<&'a str>>);

impl<'a> Lineage<'a> {
    fn new(deliveries: &'a [(Key, Delivery<'_>)]) -> Self {
        let links = deliveries.iter().flat_map(|(_, delivery)| &delivery.record.parents);

        Self(links.map(|(shard, parent)| (shard.as_str(), parent.as_deref())).collect())
    }

    /// Whether all ancestors of `shard` are known, and `other` is none of them.
    fn excludes(&self, mut shard: &'a str, other: &str) -> bool {
        // The loop is bounded in case the parents form a cycle.
        for _ in 0..self.0.len() {
            match self.0.get(shard) {
                Some(None) => return true,
                Some(Some(parent)) if *parent != other => shard = parent,
                _ => break,
            }
        }

        false
    }
}

/// Reports `wrong-stream-metadata` if consecutive records of an item come from shards of which neither descends from the other,
/// once per pair of shards. Skips the `misplaced` records, given by key and position, which have findings of their own.
pub(super) fn check(
    deliveries: &[(Key, Delivery<'_>)],
    misplaced: &BTreeSet<(&Key, usize)>,
    findings: &mut Findings,
) {
    let lineage = Lineage::new(deliveries);
    let mut latest = FxHashMap::default();
    let mut checked = BTreeSet::new();

    for (key, delivery) in deliveries.iter().filter(|(key, one)| !misplaced.contains(&(key, one.position))) {
        let Some(earlier) = latest.insert(key, delivery) else { continue };
        let from = earlier.record.shard.as_str();
        let to = delivery.record.shard.as_str();

        if from != to
            && checked.insert((from, to))
            && lineage.excludes(to, from)
            && lineage.excludes(from, to)
        {
            let facts = StreamFacts::UnrelatedShards {
                record: delivery.facts(),
                shard: to.to_owned(),
                parent: lineage.0[to].map(str::to_owned),
                earlier_shard: from.to_owned(),
            };

            findings.add(finding(WRONG_STREAM_METADATA, key, &[&earlier.poll, &delivery.poll], facts));
        }
    }
}
