//! Merkle trees, to find the keys in which two replicas of a ring partition differ.
//!
//! A tree covers one partition of one table. A key's hash selects one of 1024 leaves. A leaf is the XOR of the hashes of its
//! keys and their states' digests; an inner node is the XOR of its 32 leaves, hashed with their positions; the root is that
//! of the inner nodes. So a change costs O(1), and one differing key is located by comparing 1 + 32 + 32 hashes.
//!
//! Equal trees cover equal states, except with probability 2^-64. A tree must never depend on the order of changes.

use crate::hash::Hasher;

/// How many children a node has: leaves of an inner node, inner nodes of the root.
pub const FAN_OUT: usize = 32;

pub const LEAVES: usize = FAN_OUT * FAN_OUT;

/// The tree of one partition of one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tree {
    root: u64,
    inner: [u64; FAN_OUT],
    leaves: Vec<u64>,
}

impl Default for Tree {
    fn default() -> Self {
        Self { root: 0, inner: [0; FAN_OUT], leaves: vec![0; LEAVES] }
    }
}

/// The leaf of a key.
#[must_use]
pub fn leaf_of(key: &[u8]) -> usize {
    let mut hasher = Hasher::default();
    hasher.bytes(key);
    hasher.finish() as usize % LEAVES
}

/// Hashes bytes together with a number.
fn mixed(bytes: &[u8], number: u64) -> u64 {
    let mut hasher = Hasher::default();
    hasher.bytes(&number.to_le_bytes());
    hasher.bytes(bytes);
    hasher.finish()
}

impl Tree {
    /// Records that a key's digest changed; `None` is an absent key. O(1).
    pub fn change(&mut self, key: &[u8], before: Option<u64>, after: Option<u64>) {
        let leaf = leaf_of(key);
        let stands_for = |digest: Option<u64>| digest.map_or(0, |digest| mixed(key, digest));
        let was = self.leaves[leaf];
        let now = was ^ stands_for(before) ^ stands_for(after);
        self.leaves[leaf] = now;
        let branch = leaf / FAN_OUT;
        let inner_was = self.inner[branch];
        self.inner[branch] = inner_was ^ placed(leaf, was) ^ placed(leaf, now);
        self.root ^= placed(branch, inner_was) ^ placed(branch, self.inner[branch]);
    }

    /// The root hash; 0 for an empty tree.
    #[must_use]
    pub fn root(&self) -> u64 {
        self.root
    }

    /// The hashes of the inner nodes.
    #[must_use]
    pub fn inner(&self) -> &[u64] {
        &self.inner
    }

    /// The leaves below an inner node.
    #[must_use]
    pub fn leaves(&self, branch: usize) -> &[u64] {
        let start = branch.min(FAN_OUT - 1) * FAN_OUT;
        &self.leaves[start..start + FAN_OUT]
    }

    /// The inner nodes that differ from those of another tree.
    #[must_use]
    pub fn differing_branches(&self, theirs: &[u64]) -> Vec<usize> {
        differing(&self.inner, theirs)
    }

    /// The leaves below an inner node that differ from those of another tree.
    #[must_use]
    pub fn differing_leaves(&self, branch: usize, theirs: &[u64]) -> Vec<usize> {
        differing(self.leaves(branch), theirs).into_iter().map(|at| branch * FAN_OUT + at).collect()
    }
}

/// A child's contribution to its parent's hash; 0 for an empty child.
fn placed(position: usize, number: u64) -> u64 {
    if number == 0 { 0 } else { mixed(&(position as u64).to_le_bytes(), number) }
}

fn differing(ours: &[u64], theirs: &[u64]) -> Vec<usize> {
    let of = |at: usize| theirs.get(at).copied().unwrap_or_default();
    (0..ours.len()).filter(|at| ours[*at] != of(*at)).collect()
}
