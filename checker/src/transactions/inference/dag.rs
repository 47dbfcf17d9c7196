//! A directed graph that keeps a topological order while edges are added and removed.
//!
//! An insertion reorders only the nodes between its two ends (Pearce and Kelly, "A Dynamic Topological Sort Algorithm for
//! Directed Acyclic Graphs", 2006). Edges are removed in reverse order of insertion, which leaves the order valid.
//!
//! Example: in the order 0, 1, 2 with no edges, inserting an edge from 2 to 0 gives the order 2, 1, 0.
//!
//! The solvers of the isolation and sequential consistency checks use it. A node's *deadline* is a sort key: lower ones come
//! first where the edges allow.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use crate::collections::index_sort::IndexSort;
use crate::transactions::graph::{Edge, Edges, Relation};
use crate::transactions::observations::NONE;

const OUT: usize = 0;
const IN: usize = 1;

/// A directed graph with a topological order of its nodes. An edge is identified by its index in [`Dag::edges`].
pub(crate) struct Dag {
    pub(crate) edges: Vec<Edge>,
    /// Each node's position in the topological order.
    pub(crate) position: Vec<u32>,
    /// The number of edges traversed by insertions and path searches.
    pub(crate) work: u64,
    /// Linked lists of outgoing and incoming edges: the head for each node, and the link for each edge.
    heads: Vec<[u32; 2]>,
    links: Vec<[u32; 2]>,
    visited: Vec<bool>,
}

impl Dag {
    /// A graph that has no order until [`Dag::sort`] is called.
    pub(crate) fn new(edges: Edges) -> Self {
        let nodes = edges.nodes as usize;
        let mut dag = Self {
            links: Vec::with_capacity(edges.all.len()),
            edges: edges.all,
            position: vec![0; nodes],
            work: 0,
            heads: vec![[NONE; 2]; nodes],
            visited: vec![false; nodes],
        };
        (0..dag.edges.len()).for_each(|id| dag.link(dag.edges[id]));
        dag
    }

    fn link(&mut self, edge: Edge) {
        let id = self.links.len() as u32;
        let out = std::mem::replace(&mut self.heads[edge.from as usize][OUT], id);
        let into = std::mem::replace(&mut self.heads[edge.to as usize][IN], id);
        self.links.push([out, into]);
    }

    /// Adds an edge without updating the order.
    pub(crate) fn push(&mut self, edge: Edge) {
        self.link(edge);
        self.edges.push(edge);
    }

    /// Removes all but the first `count` edges.
    pub(crate) fn truncate(&mut self, count: usize) {
        for (edge, links) in self.edges.drain(count..).zip(self.links.drain(count..)).rev() {
            self.heads[edge.from as usize][OUT] = links[OUT];
            self.heads[edge.to as usize][IN] = links[IN];
        }
    }

    /// The outgoing edges of a node if `side` is `OUT`, or else the incoming ones. Each is a pair of the edge's index and the
    /// node at its other end.
    fn adjacent(&self, node: u32, side: usize) -> impl Iterator<Item = (u32, u32)> {
        let mut next = self.heads[node as usize][side];
        std::iter::from_fn(move || {
            let edge = self.edges.get(next as usize)?;
            let id = next;
            next = self.links[id as usize][side];
            Some((id, if side == OUT { edge.to } else { edge.from }))
        })
    }

    pub(crate) fn successors(&self, node: u32) -> impl Iterator<Item = u32> {
        self.adjacent(node, OUT).map(|(_, to)| to)
    }

    pub(crate) fn predecessors(&self, node: u32) -> impl Iterator<Item = u32> {
        self.adjacent(node, IN).map(|(_, from)| from)
    }

    /// Computes a topological order, by the earliest deadline among each node and its descendants, stores it in `position`, and
    /// returns the nodes in that order. Nodes beyond the end of `deadlines` have none of their own. The error lists the edge
    /// indexes of a cycle.
    pub(crate) fn sort(&mut self, mut deadlines: Vec<u32>) -> Result<Vec<u32>, Vec<u32>> {
        let nodes = self.heads.len();
        deadlines.resize(nodes, NONE);
        let mut waiting = vec![0_u32; nodes];
        self.edges.iter().for_each(|edge| waiting[edge.from as usize] += 1);
        let mut ready: Vec<u32> = (0..nodes as u32).filter(|&node| waiting[node as usize] == 0).collect();
        let mut order = Vec::with_capacity(nodes);
        while let Some(node) = ready.pop() {
            order.push(node);
            for from in self.predecessors(node) {
                deadlines[from as usize] = deadlines[from as usize].min(deadlines[node as usize]);
                waiting[from as usize] -= 1;
                if waiting[from as usize] == 0 {
                    ready.push(from);
                }
            }
        }
        if let Some(node) = waiting.iter().position(|&count| count > 0) {
            return Err(self.cycle(node as u32, &waiting));
        }
        order.reverse();
        order.index_sort_by_key(|&node| deadlines[node as usize]);
        order.iter().zip(0..).for_each(|(&node, position)| self.position[node as usize] = position);
        Ok(order)
    }

    /// Returns the edge indexes of a cycle, and resets all positions to 0. The search starts at `node`, which `sort` could not
    /// order: its count in `waiting` is not 0. Every such node has an unordered successor, so following those must lead to a
    /// cycle.
    fn cycle(&mut self, mut node: u32, waiting: &[u32]) -> Vec<u32> {
        let mut seen = vec![false; waiting.len()];
        while !std::mem::replace(&mut seen[node as usize], true) {
            node = self.successors(node).find(|&to| waiting[to as usize] > 0).unwrap_or(node);
        }
        self.position.fill(0);
        self.path(node, node, |_| 1)
    }

    /// Adds an edge, restores the topological order, and appends the nodes that changed position to `moved`. Returns false, and
    /// changes nothing, if the edge would close a cycle.
    pub(crate) fn insert(&mut self, edge: Edge, moved: &mut Vec<u32>) -> bool {
        if self.position[edge.from as usize] > self.position[edge.to as usize] {
            let Some(mut nodes) = self.between(edge.from, edge.to, IN) else { return false };
            nodes.extend(self.between(edge.to, edge.from, OUT).into_iter().flatten());
            let mut positions: Vec<u32> = nodes.iter().map(|&node| self.position[node as usize]).collect();
            positions.sort_unstable();
            for (node, position) in nodes.into_iter().zip(positions) {
                if std::mem::replace(&mut self.position[node as usize], position) != position {
                    moved.push(node);
                }
            }
        }
        self.push(edge);
        true
    }

    /// The nodes reachable from `start` without passing the position of `end`, including `start`, in topological order. Follows
    /// edges forwards if `side` is `OUT`, or else backwards. `None` if `end` is reachable.
    fn between(&mut self, start: u32, end: u32, side: usize) -> Option<Vec<u32>> {
        let [one, other] = [start, end].map(|node| self.position[node as usize]);
        let range = one.min(other)..=one.max(other);
        let mut visited = std::mem::take(&mut self.visited);
        let (mut nodes, mut next, mut work) = (Vec::with_capacity(16), 0, 0);
        nodes.push(start);
        while next < nodes.len() && !visited[end as usize] {
            for (_, node) in self.adjacent(nodes[next], side) {
                work += 1;
                if range.contains(&self.position[node as usize]) && !visited[node as usize] {
                    visited[node as usize] = true;
                    nodes.push(node);
                }
            }
            next += 1;
        }
        let is_reached = visited[end as usize];
        nodes.iter().for_each(|&node| visited[node as usize] = false);
        self.visited = visited;
        self.work += work;
        nodes.sort_unstable_by_key(|&node| self.position[node as usize]);
        (!is_reached).then_some(nodes)
    }

    /// The edge indexes of the cheapest non-empty path from `from` to `to`, which must exist. `cost` takes an edge's index.
    /// [`Relation::On`] edges cost nothing.
    pub(crate) fn path(&mut self, from: u32, to: u32, cost: impl Fn(u32) -> u64) -> Vec<u32> {
        let mut reached_by: FxHashMap<u32, u32> = FxHashMap::default();
        let mut queue = BinaryHeap::from([Reverse((0, from, NONE))]);
        let mut work = 0;
        while let Some(Reverse((distance, node, edge))) = queue.pop() {
            if edge != NONE && *reached_by.entry(node).or_insert(edge) != edge {
                continue;
            }
            if edge != NONE && node == to {
                break;
            }
            for (id, next) in self.adjacent(node, OUT) {
                work += 1;
                if self.position[next as usize] <= self.position[to as usize] {
                    let is_free = self.edges[id as usize].label.relation() == Relation::On;
                    queue.push(Reverse((distance + if is_free { 0 } else { cost(id) }, next, id)));
                }
            }
        }
        self.work += work;
        let previous = |&id: &u32| {
            let node = self.edges[id as usize].from;
            (node != from).then(|| reached_by[&node])
        };
        let mut path: Vec<u32> = std::iter::successors(Some(reached_by[&to]), previous).collect();
        path.reverse();
        path
    }
}
