//! Chooses the owners of each partition after a change of members, moving as few replicas as it can.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::compile_time::collect_tree::CollectTree;

/// The members and their zones. A node without a zone is a zone of its own.
pub(crate) type Zones<'a> = BTreeMap<&'a str, Option<&'a str>>;

/// The new owners. A replica moves only off a former member, into an unused zone, or onto a new member.
pub(crate) fn rebalance(
    owners: &[Vec<String>],
    former: &BTreeSet<String>,
    zones: &Zones<'_>,
    copies: usize,
) -> Vec<Vec<String>> {
    let staying = |list: &Vec<String>| -> Vec<&str> {
        list.iter().filter_map(|id| zones.get_key_value(id.as_str())).map(|(id, _)| *id).collect()
    };
    let lists: Vec<Vec<&str>> = owners.iter().map(staying).collect();
    let load = |id: &&str| lists.iter().filter(|list| list.contains(id)).count();
    let loads = zones.keys().map(|id| (*id, load(id))).collect_tree();
    let mut balance = Balance { zones, lists, loads };
    for partition in 0..owners.len() {
        balance.fill(partition, copies);
        balance.spread(partition);
    }
    let mut joining: Vec<&str> = zones.keys().copied().filter(|id| !former.contains(*id)).collect();
    loop {
        joining.sort_by_key(|id| balance.loads[id]);
        if !joining.iter().any(|id| balance.give_one(id)) {
            break;
        }
    }
    balance.lists.iter().map(|list| list.iter().map(|id| (*id).to_owned()).collect()).collect()
}

struct Balance<'a> {
    zones: &'a Zones<'a>,
    lists: Vec<Vec<&'a str>>,
    /// How many replicas each member has.
    loads: BTreeMap<&'a str, usize>,
}

impl<'a> Balance<'a> {
    /// How many owners of a partition, other than `id`, are in its zone.
    fn neighbours(&self, partition: usize, id: &str) -> usize {
        let Some(zone) = self.zones[id] else { return 0 };
        self.lists[partition].iter().filter(|other| **other != id && self.zones[*other] == Some(zone)).count()
    }

    /// The best further owner: in the least used zone, then with the least load.
    fn candidate(&self, partition: usize) -> Option<&'a str> {
        let others = self.zones.keys().copied().filter(|id| !self.lists[partition].contains(id));
        others.min_by_key(|id| (self.neighbours(partition, id), self.loads[id]))
    }

    fn add(&mut self, partition: usize, id: &'a str) {
        self.lists[partition].push(id);
        self.loads.entry(id).and_modify(|load| *load += 1);
    }

    fn replace(&mut self, partition: usize, old: &'a str, new: &'a str) {
        self.lists[partition].retain(|id| *id != old);
        self.loads.entry(old).and_modify(|load| *load -= 1);
        self.add(partition, new);
    }

    fn fill(&mut self, partition: usize, copies: usize) {
        while self.lists[partition].len() < copies
            && let Some(id) = self.candidate(partition)
        {
            self.add(partition, id);
        }
    }

    /// Moves replicas out of crowded zones.
    fn spread(&mut self, partition: usize) {
        loop {
            let owners = self.lists[partition].iter().copied();
            let crowded = owners.max_by_key(|id| (self.neighbours(partition, id), self.loads[id]));
            let (Some(old), Some(new)) = (crowded, self.candidate(partition)) else { return };
            if self.neighbours(partition, new) >= self.neighbours(partition, old) {
                return;
            }
            self.replace(partition, old, new);
        }
    }

    /// Gives a node one replica of the most loaded member that can spare one; false if none can.
    fn give_one(&mut self, new: &'a str) -> bool {
        let mut donors: Vec<&str> =
            self.zones.keys().copied().filter(|id| self.loads[id] > self.loads[new] + 1).collect();
        donors.sort_by_key(|id| Reverse(self.loads[id]));
        let fits = |partition: usize, old: &str| {
            let list = &self.lists[partition];
            list.contains(&old)
                && !list.contains(&new)
                && (self.zones[old] == self.zones[new]
                    || self.neighbours(partition, new) <= self.neighbours(partition, old))
        };
        let found = donors
            .into_iter()
            .find_map(|old| Some(((0..self.lists.len()).find(|partition| fits(*partition, old))?, old)));
        let Some((partition, old)) = found else { return false };
        self.replace(partition, old, new);
        true
    }
}
