//! Vector clocks that share their equal parts, for the causal consistency check.
//!
//! A *session* is one client's sequence of operations. A client that times out often continues as a new session, so a history may
//! have a session for every few operations. But only the entries of the latest sessions differ between the clocks in use. So a
//! clock is a tree, and copying or joining clocks takes time and memory only for the subtrees that differ.

use std::rc::Rc;

/// The base-2 logarithms of the number of entries in a leaf, and of the number of children of a branch.
const LEAF_BITS: u32 = 5;
const BRANCH_BITS: u32 = 4;

/// A vector of counters. The default is all zeros.
#[derive(Debug, Clone, Default)]
pub(super) struct Clock(Option<Rc<Node>>);

impl Clock {
    fn is(&self, other: &Self) -> bool {
        self.0.as_ref().map(Rc::as_ptr) == other.0.as_ref().map(Rc::as_ptr)
    }
}

#[derive(Debug)]
struct Node {
    /// A join of equal nodes keeps the older, so that all clocks soon share it.
    serial: u64,
    content: Content,
    /// Counts the nodes that exist.
    _census: Rc<()>,
}

#[derive(Debug, Clone)]
enum Content {
    Leaf([u32; 1 << LEAF_BITS]),
    Branch([Clock; 1 << BRANCH_BITS]),
}

impl Content {
    fn is(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Leaf(own), Self::Leaf(other)) => own == other,
            (Self::Branch(own), Self::Branch(other)) => {
                own.iter().zip(other).all(|(own, other)| own.is(other))
            }
            _ => false,
        }
    }
}

/// The operations on clocks of one length.
#[derive(Debug)]
pub(super) struct Clocks {
    /// The number of branches above each leaf.
    height: u32,
    serial: u64,
    census: Rc<()>,
}

impl Clocks {
    pub(super) fn new(length: usize) -> Self {
        let bits = length.next_power_of_two().ilog2();
        Self { height: bits.saturating_sub(LEAF_BITS).div_ceil(BRANCH_BITS), serial: 0, census: Rc::new(()) }
    }

    /// The memory of all clocks that exist.
    pub(super) fn bytes(&self) -> u64 {
        ((Rc::strong_count(&self.census) - 1) * size_of::<Node>()) as u64
    }

    pub(super) fn get(&self, mut clock: &Clock, entry: usize) -> u32 {
        for height in (0..=self.height).rev() {
            match clock.0.as_ref().map(|node| &node.content) {
                Some(Content::Branch(children)) => clock = &children[slot(entry, height)],
                Some(Content::Leaf(counters)) => return counters[slot(entry, height)],
                None => break,
            }
        }
        0
    }

    /// Makes an entry at least `counter`.
    pub(super) fn raise(&mut self, clock: &mut Clock, entry: usize, counter: u32) {
        if self.get(clock, entry) < counter {
            self.set(clock, self.height, entry, counter);
        }
    }

    fn set(&mut self, clock: &mut Clock, height: u32, entry: usize, counter: u32) {
        let mut content = match clock.0.take().map(Rc::try_unwrap) {
            Some(Ok(unshared)) => unshared.content,
            Some(Err(shared)) => shared.content.clone(),
            None if height == 0 => Content::Leaf(Default::default()),
            None => Content::Branch(Default::default()),
        };
        match &mut content {
            Content::Leaf(counters) => counters[slot(entry, height)] = counter,
            Content::Branch(children) => {
                self.set(&mut children[slot(entry, height)], height - 1, entry, counter);
            }
        }
        *clock = self.with(content);
    }

    /// The greater of each pair of entries.
    pub(super) fn join(&mut self, one: &Clock, other: &Clock) -> Clock {
        let (Some(first), Some(second)) = (&one.0, &other.0) else {
            return if one.0.is_some() { one } else { other }.clone();
        };
        let joined = match (&first.content, &second.content) {
            (Content::Leaf(one), Content::Leaf(other)) => {
                Content::Leaf(std::array::from_fn(|at| one[at].max(other[at])))
            }
            (Content::Branch(own), Content::Branch(others)) => Content::Branch(std::array::from_fn(|at| {
                if own[at].is(&others[at]) { own[at].clone() } else { self.join(&own[at], &others[at]) }
            })),
            _ => unreachable!("all leaves have the same depth"),
        };
        let equal = [first, second]
            .into_iter()
            .filter(|node| node.content.is(&joined))
            .min_by_key(|node| node.serial);
        equal.map_or_else(|| self.with(joined), |node| Clock(Some(Rc::clone(node))))
    }

    fn with(&mut self, content: Content) -> Clock {
        self.serial += 1;
        Clock(Some(Rc::new(Node { serial: self.serial, content, _census: Rc::clone(&self.census) })))
    }
}

/// The index that leads to an entry, in a node at this height above the leaves.
fn slot(entry: usize, height: u32) -> usize {
    match height.checked_sub(1) {
        None => entry % (1 << LEAF_BITS),
        Some(below) => (entry >> (LEAF_BITS + below * BRANCH_BITS)) % (1 << BRANCH_BITS),
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn trees_of_every_height_agree_with_plain_vectors() {
        for length in [1, 32, 33, 512, 513, 9000] {
            let (mut rng, mut clocks) = (ChaCha8Rng::seed_from_u64(1), Clocks::new(length));
            let mut pairs = vec![(Clock::default(), vec![0; length]); 4];
            for _ in 0..400 {
                let (other, plain) = pairs[rng.random_range(0..4)].clone();
                let (own, expected) = &mut pairs[rng.random_range(0..4)];
                if rng.random_bool(0.3) {
                    *own = clocks.join(own, &other);
                    expected.iter_mut().zip(plain).for_each(|(own, other)| *own = other.max(*own));
                } else {
                    let (entry, counter) = (rng.random_range(0..length), rng.random_range(0..1000));
                    clocks.raise(own, entry, counter);
                    expected[entry] = counter.max(expected[entry]);
                }
            }
            for (clock, expected) in pairs {
                assert_eq!(Vec::from_iter((0..length).map(|entry| clocks.get(&clock, entry))), expected);
            }
            assert_eq!(clocks.bytes(), 0);
        }
    }
}
