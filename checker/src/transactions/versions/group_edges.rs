//! Edges from a transaction to all other members of a group, without an edge for every pair, in the isolation check's
//! dependency graph. A key's *group* is the transactions whose writes to it follow a read in no known order.
//!
//! A transaction that read the last observed version of a key precedes all writers of unobserved versions, and is often
//! one of them. Two chains of joints (auxiliary graph nodes) let it skip itself: one reaches each prefix of the group,
//! and the other each suffix. With members 1 to 5, member 3 needs two edges: to the joint for 1 and 2, and to the joint
//! for 4 and 5.

use crate::transactions::graph::{Edges, Relation};

/// Each key's group, with the joints that reach each prefix and each suffix of it.
pub(crate) struct GroupEdges {
    /// The offset of each key's members, followed by the total number of members.
    starts: Vec<u32>,
    members: Vec<u32>,
    /// For each member, the joint that reaches it and all earlier members.
    up_to: Vec<u32>,
    /// For each member, the joint that reaches it and all later members.
    from: Vec<u32>,
}

/// Adds the joints for each key's group to `edges`, and returns them. `keys` is the number of keys. `pairs` holds a key and a
/// member each, and must be sorted and without duplicates.
pub(crate) fn join_groups(keys: usize, pairs: &[(u32, u32)], edges: &mut Edges) -> GroupEdges {
    let mut starts = vec![0_u32; keys + 1];
    for &(key, _) in pairs {
        starts[key as usize + 1] += 1;
    }
    for key in 0..keys {
        starts[key + 1] += starts[key];
    }
    let mut row = |pairs: &mut dyn Iterator<Item = &(u32, u32)>| {
        let (mut last, mut row) = (None, Vec::new());
        for &(key, member) in pairs {
            let joint = edges.joint();
            edges.add(joint, member, Relation::On, key);
            if let Some((_, before)) = last.filter(|&(of, _)| of == key) {
                edges.add(joint, before, Relation::On, key);
            }
            last = Some((key, joint));
            row.push(joint);
        }
        row
    };
    let up_to = row(&mut pairs.iter());
    let mut from = row(&mut pairs.iter().rev());
    from.reverse();
    GroupEdges { starts, members: pairs.iter().map(|&(_, member)| member).collect(), up_to, from }
}

impl GroupEdges {
    /// Adds edges with the relation `missed` from transaction `who` to all other members of the group of `key`, whose writes it
    /// missed.
    pub(crate) fn after(&self, edges: &mut Edges, who: u32, key: u32, missed: Relation) {
        let (start, end) = (self.starts[key as usize] as usize, self.starts[key as usize + 1] as usize);
        let mut miss = |joint: Option<&u32>| {
            if let Some(&joint) = joint {
                edges.add(who, joint, missed, key);
            }
        };
        match self.members[start..end].binary_search(&who) {
            Ok(index) => {
                miss(self.up_to[start..start + index].last());
                miss(self.from[start + index + 1..end].first());
            }
            Err(_) => miss(self.up_to[start..end].last()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::graph::Graph;

    #[test]
    fn each_member_comes_before_all_others_and_a_stranger_before_everybody() {
        let pairs: Vec<(u32, u32)> = vec![(0, 1), (0, 3), (0, 4), (0, 6), (2, 5)];
        for who in 0..8 {
            let mut edges = Edges::new(8);
            let rest = join_groups(3, &pairs, &mut edges);
            rest.after(&mut edges, who, 0, Relation::Anti);
            rest.after(&mut edges, who, 1, Relation::Anti);
            let graph = Graph::new(&edges);
            let (mut open, mut found) = (vec![who], Vec::new());
            while let Some(node) = open.pop() {
                for &(to, _) in graph.from(node) {
                    if to < 8 { found.push(to) } else { open.push(to) }
                }
            }
            found.sort_unstable();
            let expected: Vec<u32> = [1, 3, 4, 6].into_iter().filter(|&member| member != who).collect();
            assert_eq!(found, expected, "{who}");
        }
    }
}
