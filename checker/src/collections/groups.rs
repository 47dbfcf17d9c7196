//! Many short lists stored contiguously, as in a compressed sparse row matrix.
//!
//! A history may have a hundred thousand actors with a few writes each. Nested vectors would be scattered and reallocated.

use std::marker::PhantomData;

use crate::collections::ids::Id;

/// A list of items for each id.
#[derive(Debug, Clone)]
pub(crate) struct Groups<I, T> {
    /// The start of each list, followed by the end of the last.
    starts: Vec<u32>,
    items: Vec<T>,
    of: PhantomData<fn(I)>,
}

impl<I, T> Default for Groups<I, T> {
    fn default() -> Self {
        Self { starts: Vec::new(), items: Vec::new(), of: PhantomData }
    }
}

impl<I: Id, T: Copy> Groups<I, T> {
    /// Groups `(id, item)` pairs into `count` lists, keeping their order. Linear.
    pub(crate) fn new(count: usize, pairs: &[(I, T)]) -> Self {
        Self::of_pairs(count, pairs.iter().copied())
    }

    /// Groups `(id, item)` pairs into `count` lists, keeping their order. Each id's index must be below `count`. Iterates twice.
    pub(crate) fn of_pairs(count: usize, pairs: impl Iterator<Item = (I, T)> + Clone) -> Self {
        let mut starts = vec![0; count + 1];
        for (id, _) in pairs.clone() {
            starts[id.index() + 1] += 1;
        }
        for at in 0..count {
            starts[at + 1] += starts[at];
        }
        let mut next = starts.clone();
        let mut items =
            pairs.clone().next().map_or_else(Vec::new, |(_, any)| vec![any; starts[count] as usize]);
        for (id, item) in pairs {
            let at = &mut next[id.index()];
            items[*at as usize] = item;
            *at += 1;
        }
        Self { starts, items, of: PhantomData }
    }

    pub(crate) fn sorted(mut self) -> Self
    where
        T: Ord,
    {
        for bounds in self.starts.windows(2) {
            self.items[bounds[0] as usize..bounds[1] as usize].sort_unstable();
        }
        self
    }

    pub(crate) fn of(&self, thing: I) -> &[T] {
        &self.items[self.starts[thing.index()] as usize..self.starts[thing.index() + 1] as usize]
    }

    /// All lists, in id order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &[T]> {
        self.starts.windows(2).map(|bounds| &self.items[bounds[0] as usize..bounds[1] as usize])
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }
}

/// The indexes of a list, grouped by value and ascending within each group.
pub(crate) type Buckets = Groups<u32, usize>;

impl Buckets {
    /// Creates `values` groups, and puts each position in the sequence `of` into the group that the sequence has there. Skips
    /// positions with `None`. Each group number must be below `values`.
    pub(crate) fn of_indexes(values: usize, of: impl Iterator<Item = Option<u32>> + Clone) -> Self {
        Self::of_pairs(values, of.enumerate().filter_map(|(at, value)| Some((value?, at))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::ids::{ids, numbered};

    ids! {
        /// A thing.
        Thing;
    }

    #[test]
    fn each_thing_has_its_items_in_their_order() {
        let pairs = [(2, 'c'), (0, 'b'), (2, 'a'), (0, 'd')].map(|(thing, item)| (Thing::new(thing), item));
        let groups = Groups::new(4, &pairs);
        let lists = |groups: &Groups<Thing, char>| groups.iter().map(<[char]>::to_vec).collect::<Vec<_>>();
        assert!(numbered(lists(&groups)).all(|(thing, list)| groups.of(thing) == list));
        assert_eq!(lists(&groups), [vec!['b', 'd'], vec![], vec!['c', 'a'], vec![]]);
        assert_eq!(lists(&groups.sorted()), [vec!['b', 'd'], vec![], vec!['a', 'c'], vec![]]);
        assert!(Groups::<Thing, char>::new(3, &[]).is_empty());
    }
}
