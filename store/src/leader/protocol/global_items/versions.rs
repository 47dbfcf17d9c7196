//! The versions of an item in an eventually consistent global table.
//!
//! Each item is a multi-value register. A write supersedes the versions that its region has, and carries a version vector that
//! says so. Versions of which neither supersedes the other are all kept, at most one per region, and the table's resolution
//! makes the visible item of them. Merging is idempotent and commutative, so regions converge in any order of delivery.
//!
//! To follow a write to another region, read this module, `global/replicator.rs`, `state_machine/imports.rs`; in strong
//! mode `global/paxos.rs`, `global_items/register.rs`.

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};

use crate::bugs::{Bug, Bugs};
use crate::engine::{GroupRows, GroupWrite};
use crate::item::global::Resolution;
use crate::item::size::{MAX_ITEM, item_size};
use crate::item::{AttributeValue, Item};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::row_format::{decode, encode, versions_of};

/// A hybrid timestamp: wall-clock milliseconds, and a counter for when the clock is behind the item's earlier versions.
type Timestamp = (u64, u32);

/// One write. The default stands for one from before the table was global, which every other supersedes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) time: Timestamp,
    pub(crate) region: String,
    /// The latest write of each region that this one supersedes or is.
    seen: BTreeMap<String, Timestamp>,
    /// None for a deletion.
    pub(crate) item: Option<Item>,
}

impl Version {
    fn covers(&self, other: &Self) -> bool {
        other.time <= self.seen.get(&other.region).copied().unwrap_or_default()
    }
}

/// The concurrent versions of one item.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Versions(pub(crate) Vec<Version>);

impl Versions {
    /// Reads the versions of the item whose row is `current`.
    pub(crate) fn load(
        rows: &impl GroupRows,
        table: TableId,
        key: &[u8],
        current: Option<&Item>,
    ) -> io::Result<Self> {
        let mut versions: Vec<Version> = match rows.get(versions_of(table), key)? {
            Some(row) => decode(&row)?,
            None => current.map(|_| Version::default()).into_iter().collect(),
        };
        if let [only] = &mut versions[..] {
            only.item = current.cloned();
        }
        Ok(Self(versions))
    }

    pub(crate) fn store(
        mut self,
        rows: &mut GroupWrite<'_>,
        table: TableId,
        key: &[u8],
        bugs: Bugs,
    ) -> io::Result<()> {
        if bugs.has(Bug::RegionTombstoneDropped) && self.0.iter().all(|version| version.item.is_none()) {
            return Ok(rows.delete(versions_of(table), key)?);
        }
        // The item's own row has it.
        if let [only] = &mut self.0[..] {
            only.item = None;
        }
        Ok(rows.put(versions_of(table), key, &encode(&self.0)?)?)
    }

    /// The version of a local write, which supersedes all of these.
    pub(crate) fn next(&self, region: &str, at_ms: u64, item: Option<Item>) -> Version {
        let mut seen = BTreeMap::new();
        for (region, time) in self.0.iter().flat_map(|version| &version.seen) {
            let known: &mut Timestamp = seen.entry(region.clone()).or_default();
            *known = (*known).max(*time);
        }
        let (ms, counter) = seen.values().copied().max().unwrap_or_default();
        let time = (at_ms, 0).max(counter.checked_add(1).map_or((ms + 1, 0), |counter| (ms, counter)));
        seen.insert(region.to_owned(), time);
        Version { time, region: region.to_owned(), seen, item }
    }

    /// Adds another region's version, and says whether it was new.
    pub(crate) fn merge(&mut self, version: Version) -> bool {
        if self.0.iter().any(|known| known.covers(&version)) {
            return false;
        }
        self.0.retain(|known| !version.covers(known));
        self.0.push(version);
        self.0.sort_by(|one, other| (one.time, &one.region).cmp(&(other.time, &other.region)));
        true
    }

    /// The visible item.
    pub(crate) fn resolve(&self, resolution: &Resolution) -> Option<Item> {
        // Oldest first, and `max_by_key` takes the last of equals.
        let items = self.0.iter().map(|version| version.item.as_ref());
        match resolution {
            Resolution::LastWriter => self.0.last()?.item.clone(),
            Resolution::HighestVersion(attribute) => {
                let number = |item: &Option<&Item>| match item.and_then(|item| item.get(attribute)) {
                    Some(AttributeValue::N(number)) => Some(*number),
                    _ => None,
                };
                items.max_by_key(number)?.cloned()
            }
            Resolution::UnionOfSets => {
                let mut live = items.flatten().rev();
                let last = live.next()?;
                let mut union = last.clone();
                live.for_each(|other| add_sets(&mut union, other));
                Some(if item_size(&union) <= MAX_ITEM { union } else { last.clone() })
            }
        }
    }
}

fn add_sets(item: &mut Item, other: &Item) {
    use AttributeValue::{Bs, Ns, Ss};
    for (name, value) in other {
        match (item.get_mut(name), value) {
            (Some(Ss(own)), Ss(more)) => own.extend(more.iter().cloned()),
            (Some(Ns(own)), Ns(more)) => own.extend(more),
            (Some(Bs(own)), Bs(more)) => own.extend(more.iter().cloned()),
            (None, Ss(_) | Ns(_) | Bs(_)) => drop(item.insert(name.clone(), value.clone())),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::item::Number;

    fn item(value: u64) -> Item {
        let set = AttributeValue::Ss([value.to_string()].into());
        Item::from([
            (String::from("n"), AttributeValue::N(Number::from(value % 3))),
            (String::from("s"), set),
        ])
    }

    proptest! {
        /// A step is a write with any clock, or the delivery of any earlier write.
        #[test]
        fn regions_converge_whatever_the_clocks_and_the_order(
            steps in prop::collection::vec((0..3_usize, 0..4_u8, 0..5_u64, any::<prop::sample::Index>()), 1..30),
        ) {
            let (mut regions, mut written) = ([(); 3].map(|()| Versions::default()), Vec::<Version>::new());
            for (number, (region, kind, at_ms, which)) in (0..).zip(steps) {
                if kind < 2 {
                    let version = regions[region].next(&region.to_string(), at_ms, (kind == 0).then(|| item(number)));
                    prop_assert!(regions[region].merge(version.clone()));
                    prop_assert_eq!(&regions[region].0, std::slice::from_ref(&version));
                    written.push(version);
                } else if !written.is_empty() {
                    regions[region].merge(which.get(&written).clone());
                }
            }
            for region in &mut regions {
                for version in written.iter().rev() {
                    region.merge(version.clone());
                }
            }
            prop_assert!(regions[0] == regions[1] && regions[1] == regions[2]);
            let last = written.iter().max_by_key(|version| (version.time, &version.region));
            prop_assert_eq!(regions[0].resolve(&Resolution::LastWriter), last.and_then(|last| last.item.clone()));
        }
    }
}
