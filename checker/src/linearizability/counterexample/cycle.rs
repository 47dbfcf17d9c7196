//! Finds the cycle of precedences in a *certificate*, a minimal counterexample to a register's linearizability. Its operations
//! are its *members*, each given by its index in `Object::entries`.
//!
//! A value with one writer is current only once. Values chained by conditional writes follow each other without a gap, and
//! form a *block* ([`crate::linearizability::item`]). One block precedes another if an operation that wrote or saw a value
//! of the first ended before an operation on the second began. A cycle rules out every order, and by Theorem 1 of
//! [`crate::linearizability::item`] cycles of two blocks suffice. For example, in the sequence write 1, write 2, read 1, the
//! writes put 1 before 2, and the read puts 2 before 1.
//!
//! Not every certificate has a cycle: phantom values, self-contradictory responses and unexplained absence involve no
//! ordering. Absence and values with several writers belong to no block.

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use petgraph::unionfind::UnionFind;

use crate::collections::groups::Buckets;
use crate::linearizability::register::object::{Action, Object};
use crate::specification::register::{ABSENT, Symbol};
use crate::verdict::Precedence;

/// The values that a certificate's members wrote or saw, grouped into blocks.
pub(crate) struct Blocks<'b, 'h> {
    object: &'b Object<'h>,
    writers: &'b Buckets,
    /// One set for each block, over indexes into `named`.
    of: UnionFind<usize>,
    /// The values that members wrote or saw.
    named: Vec<Symbol>,
    /// The certificate's entries.
    members: &'b [usize],
}

/// The maximum length of a chain of conditional writes to follow.
pub(super) const LONGEST_CHAIN: usize = 10_000;

/// A cycle of two blocks among the members, as its two precedences; empty if there is none. `writers` maps each value to the
/// entries that write it.
pub(crate) fn find(object: &Object<'_>, writers: &Buckets, members: &[usize]) -> Vec<Precedence> {
    let blocks = Blocks::new(object, writers, members);
    let mut graph: DiGraph<(), (usize, usize)> = DiGraph::new();
    for _ in &blocks.named {
        graph.add_node(());
    }
    for &one in members {
        for &other in members {
            if !object.entries[one].precedes(&object.entries[other]) {
                continue;
            }
            for before in blocks.values_of(one) {
                for after in blocks.values_of(other) {
                    let (before, after) = (blocks.block(before), blocks.block(after));
                    if before != after {
                        graph.update_edge(NodeIndex::new(before), NodeIndex::new(after), (one, other));
                    }
                }
            }
        }
    }
    let two_cycle = two_cycle(&graph);
    two_cycle.into_iter().map(|(ended, began)| blocks.precedence(ended, began)).collect()
}

/// The two edges of a cycle of two blocks, each as a member that ended and a member that began later. Empty if none is
/// found.
fn two_cycle(graph: &DiGraph<(), (usize, usize)>) -> Vec<(usize, usize)> {
    let component = tarjan_scc(graph).into_iter().find(|component| component.len() > 1);
    let component = component.unwrap_or_default();
    let pairs = component.iter().flat_map(|&one| component.iter().map(move |&other| (one, other)));
    let edge = |one, other| graph.find_edge(one, other).map(|edge| graph[edge]);
    pairs
        .filter_map(|(one, other)| Some(vec![edge(one, other)?, edge(other, one)?]))
        .min()
        .unwrap_or_default()
}

impl<'b, 'h> Blocks<'b, 'h> {
    pub(crate) fn new(object: &'b Object<'h>, writers: &'b Buckets, members: &'b [usize]) -> Self {
        let mut blocks = Self { object, writers, of: UnionFind::new(0), named: Vec::new(), members };
        blocks.unite();
        blocks
    }

    /// The block of a value; none if it is in no block of this certificate.
    pub(crate) fn of_value(&self, value: Symbol) -> Option<usize> {
        self.index_of(value).map(|index| self.block(index))
    }

    /// Of the members that wrote or saw a value of this block, the one that ended first.
    pub(crate) fn first_ended(&self, block: usize) -> Option<usize> {
        let ended = self.members_of(block).filter(|&at| self.object.entries[at].ret.is_some());
        ended.min_by_key(|&at| self.object.entries[at].ret)
    }

    /// Of the members that wrote or saw a value of this block, the one that began last.
    pub(crate) fn last_begun(&self, block: usize) -> Option<usize> {
        self.members_of(block).max_by_key(|&at| self.object.entries[at].call)
    }

    fn members_of(&self, block: usize) -> impl Iterator<Item = usize> {
        let speaks =
            move |&at: &usize| self.values_of(at).into_iter().any(|index| self.block(index) == block);
        self.members.iter().copied().filter(speaks)
    }

    /// Collects the members' values, and unites those that are chained.
    fn unite(&mut self) {
        let mut together = Vec::new();
        for &member in self.members {
            let action = self.object.entries[member].action;
            let spoken: Vec<Symbol> = [action.saw(), action.wrote()].into_iter().flatten().collect();
            for value in spoken.iter().copied().filter(|&value| self.is_once(value)) {
                let mut chain = vec![value];
                while let Some(below) = chain.last().and_then(|&last| self.below(last))
                    && chain.len() < LONGEST_CHAIN
                {
                    chain.push(below);
                }
                together.push(chain);
            }
            // An old image chains two values, as a condition does.
            if let [saw, wrote] = spoken[..]
                && self.is_once(saw)
                && self.is_once(wrote)
            {
                together.push(vec![saw, wrote]);
            }
        }
        self.named = together.iter().flatten().copied().collect();
        self.named.sort_unstable();
        self.named.dedup();
        self.of = UnionFind::new(self.named.len());
        for chain in together {
            for two in chain.windows(2) {
                if let (Some(one), Some(other)) = (self.index_of(two[0]), self.index_of(two[1])) {
                    self.of.union(one, other);
                }
            }
        }
    }

    /// Whether `value` is not absence and was written by exactly one operation.
    fn is_once(&self, value: Symbol) -> bool {
        value != ABSENT && self.writers.of(value).len() == 1
    }

    /// The value that the only writer of `value` required, if that value has a single writer too.
    fn below(&self, value: Symbol) -> Option<Symbol> {
        let &writer = self.writers.of(value).first()?;
        match self.object.entries[writer].action {
            Action::Cas { old, .. } if self.is_once(old) => Some(old),
            _ => None,
        }
    }

    fn index_of(&self, value: Symbol) -> Option<usize> {
        self.named.binary_search(&value).ok()
    }

    fn block(&self, index: usize) -> usize {
        self.of.find(index)
    }

    /// The indexes in `named` of the values that an entry wrote or definitely saw.
    fn values_of(&self, entry: usize) -> Vec<usize> {
        let action = self.object.entries[entry].action;
        let values = [self.object.entries[entry].saw(), action.wrote()].into_iter().flatten();
        values.filter(|&value| self.is_once(value)).filter_map(|value| self.index_of(value)).collect()
    }

    fn precedence(&self, ended: usize, began: usize) -> Precedence {
        let value = |entry: usize| {
            let entry = &self.object.entries[entry];
            let value = entry.action.wrote().filter(|&value| self.is_once(value)).or(entry.saw());
            self.object.values[value.unwrap_or(ABSENT) as usize].clone()
        };
        let index = |entry: usize| self.object.operation(entry).index;
        Precedence { before: value(ended), after: value(began), ended: index(ended), began: index(began) }
    }
}
