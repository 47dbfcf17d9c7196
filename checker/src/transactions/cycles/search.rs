//! Finds the shortest dependency cycle of a kind, for the isolation check. A *kind* (`Phenomenon`) is a class of cycles such
//! as G-single. A *joint* is an auxiliary graph node that only forwards edges. A `Step` is an edge of a cycle, whereas a
//! number of `steps` is a work budget. An `Update` edge is an anti-dependency on a key that the reader also wrote.
//!
//! A two-state automaton accepts the cycles of a kind: its state is whether the last edge was an anti-dependency. So they
//! are the cycles of a product graph with two nodes for each node, and an edge lies on one if both its ends are in the same
//! strongly connected component. From such an edge, breadth-first search finds the shortest path back.
//!
//! Example: G-nonadjacent forbids two anti-dependencies in a row. The cycle rw, ww, rw, wr is in its product graph, and
//! the cycle rw, rw, ww is not.
//!
//! Cycles with *exactly one* anti-dependency have no such graph. Each anti-dependency needs its own search for a path back
//! without another. That can be slow in a large component, so steps are counted.

use std::collections::VecDeque;

use crate::transactions::graph::{Graph, Label, Relation, components};
use crate::transactions::observations::{NONE, ParsedHistory};
use crate::transactions::phenomena::Phenomenon;

/// The number of edges that are tried for a shorter cycle once one is found.
const TRIED: usize = 64;

/// The greatest cycle length, in transactions, of each pass that removes cycles. Short ones go first, so that a read is blamed
/// by its shortest cycle.
const PASSES: [u32; 3] = [2, 4, u32::MAX];

/// An edge between two transactions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) label: Label,
}

impl Step {
    /// The indexes of the writes that this step orders after its source: its target's writes to the step's key, if it is an
    /// anti- or write dependency, and otherwise none.
    pub(crate) fn missed_writes(&self, parsed: &ParsedHistory<'_>) -> impl Iterator<Item = u32> {
        let is_miss = matches!(self.label.relation(), Relation::Anti | Relation::Update | Relation::Write);
        let key = self.label.key();
        parsed.writes_of(self.to).filter(move |(write, _)| is_miss && write.key == key).map(|(_, at)| at)
    }
}

/// The steps that a cycle is blamed on: its anti-dependencies if it has any, or else its `Update` edges, or else its
/// write-read edges, or else its write-write edges.
pub(crate) fn culprits(steps: &[Step]) -> impl Iterator<Item = &Step> {
    let has = |relation: &Relation| steps.iter().any(|step| step.label.relation() == *relation);
    let blamed = [Relation::Anti, Relation::Update, Relation::Read, Relation::Write].into_iter().find(has);
    steps.iter().filter(move |step| Some(step.label.relation()) == blamed)
}

/// The search gave up before it reached a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exhausted;

/// The edges that a cycle of some kind may have.
#[derive(Debug, Clone, Copy)]
struct Rule {
    /// The relations that the cycle's first edge may have, as a bit set.
    begins: u32,
    /// The relations that its other edges may have, as a bit set.
    passes: u32,
    /// Whether adjacent anti-dependencies are forbidden.
    apart: bool,
    /// The most transactions that it may have.
    most: u32,
}

const WRITE: u32 = Relation::Write.bit();
const READ: u32 = Relation::Read.bit();
const ANTI: u32 = Relation::Anti.bit();
const UPDATE: u32 = Relation::Update.bit();
const ORDER: u32 = Relation::Session.bit() | Relation::Item.bit() | Relation::RealTime.bit();

impl Rule {
    fn of(phenomenon: Phenomenon) -> Self {
        let most = if phenomenon == Phenomenon::FracturedRead { 2 } else { u32::MAX };
        let (begins, passes, apart) = match phenomenon {
            Phenomenon::DirtyWrite => (WRITE, WRITE | ORDER, false),
            Phenomenon::CircularInformation => (WRITE | READ, WRITE | READ | ORDER, false),
            Phenomenon::FracturedRead => (ANTI, READ, false),
            Phenomenon::MissedCause => (ANTI, READ | ORDER, false),
            Phenomenon::Single => (ANTI | UPDATE, WRITE | READ | UPDATE | ORDER, false),
            Phenomenon::Nonadjacent => (ANTI | UPDATE, WRITE | READ | ANTI | UPDATE | ORDER, true),
            Phenomenon::Any => (ANTI | UPDATE, WRITE | READ | ANTI | UPDATE | ORDER, false),
        };
        Self { begins, passes, apart, most }
    }

    /// The state after following an edge, given as its target and label, from `state`; `None` if the rule forbids the edge
    /// there. Node `n` has the states `2n` and `2n + 1`; the odd one follows an anti-dependency, if adjacent ones are
    /// forbidden.
    fn pass(self, state: u32, (to, label): (u32, Label)) -> Option<u32> {
        let relation = label.relation();
        let was_anti = state & 1;
        let is_anti = match relation {
            Relation::On => was_anti,
            _ if relation.bit() & self.passes == 0 => return None,
            Relation::Anti if self.apart && was_anti == 1 => return None,
            Relation::Anti => u32::from(self.apart),
            _ => 0,
        };
        Some(to * 2 + is_anti)
    }

    /// The state after the first edge of a cycle; `None` if a cycle of this kind cannot begin with that edge.
    fn begin(self, (to, label): (u32, Label)) -> Option<u32> {
        let is_anti = self.apart && label.relation() == Relation::Anti;
        (label.relation().bit() & self.begins != 0).then_some(to * 2 + u32::from(is_anti))
    }
}

/// A short cycle of this phenomenon: the shortest found within `steps`, trying up to `TRIED` edges once there is one.
/// `Ok(None)` if there is no cycle. Nodes below `transactions` are transactions, and the rest joints. Fails if the steps run
/// out before any cycle is found.
pub(crate) fn shortest(
    graph: &Graph,
    transactions: u32,
    phenomenon: Phenomenon,
    mut steps: u64,
) -> Result<Option<Vec<Step>>, Exhausted> {
    let rule = Rule::of(phenomenon);
    let mut paths = PathSearch::new(graph, transactions, rule);
    let (mut best, mut tried) = (None::<Vec<Step>>, 0);
    for from in 0..graph.nodes() as u32 {
        for &edge in graph.from(from) {
            let Some(begun) = paths.begin(from, edge) else { continue };
            let longest = best.as_ref().map_or(rule.most, |best| best.len() as u32 - 1);
            match paths.back(graph, begun, from * 2, longest, &mut steps) {
                Ok(Some(path)) => best = Some(fold(from, edge, &path, transactions)),
                Ok(None) => {}
                Err(Exhausted) if best.is_none() => return Err(Exhausted),
                Err(Exhausted) => return Ok(best),
            }
            tried += usize::from(best.is_some());
            if tried >= TRIED || best.as_ref().is_some_and(|best| best.len() <= 2) {
                return Ok(best);
            }
        }
    }
    Ok(best)
}

/// Finds further cycles of this phenomenon by elimination: cuts from `graph` the edges that the cycle `first` is blamed on,
/// then does the same for each remaining cycle, and appends that to `others`. Nodes below `transactions` are transactions, and
/// the rest joints. Fails if `steps` runs out, in which case there may be more cycles.
pub(crate) fn remove_all(
    mut graph: Graph,
    transactions: u32,
    phenomenon: Phenomenon,
    (first, others): (&[Step], &mut Vec<Vec<Step>>),
    mut steps: u64,
) -> Result<(), Exhausted> {
    let cut = |graph: &mut Graph, cycle: &[Step]| {
        for step in culprits(cycle) {
            let is_miss = step.label.relation().bit() & (ANTI | UPDATE) != 0;
            graph.cut(step.from, |to, label| label == step.label && (is_miss || to == step.to));
        }
    };
    cut(&mut graph, first);
    let rule = Rule::of(phenomenon);
    for longest in PASSES {
        let (mut paths, mut is_done) = (PathSearch::new(&graph, transactions, rule), true);
        for from in 0..transactions {
            for at in 0..graph.from(from).len() {
                while let Some(begun) = paths.begin(from, graph.from(from)[at]) {
                    let Some(path) =
                        paths.back(&graph, begun, from * 2, longest.min(rule.most), &mut steps)?
                    else {
                        is_done = false;
                        break;
                    };
                    let cycle = fold(from, graph.from(from)[at], &path, transactions);
                    cut(&mut graph, &cycle);
                    others.push(cycle);
                }
            }
        }
        if is_done || longest >= rule.most {
            break;
        }
    }
    Ok(())
}

/// A reusable search for shortest paths in the product graph of one rule. Visits are stamped with the number of the search, so
/// that nothing has to be cleared.
struct PathSearch {
    transactions: u32,
    rule: Rule,
    /// Each state's strongly connected component, which no cycle leaves.
    component: Vec<u32>,
    /// For each state, a number that never decreases along a path. Empty if it would add nothing to `component`.
    rank: Vec<u32>,
    /// For each state, the last search that visited it, its distance, and the state and edge from which it was reached.
    seen: Vec<(u32, u32, u32, Label)>,
    search: u32,
}

impl PathSearch {
    fn new(graph: &Graph, transactions: u32, rule: Rule) -> Self {
        let number = |may_begin: bool| {
            components(graph.nodes() * 2, |state, next| {
                loop {
                    let edge = *graph.from(state / 2).get(*next as usize / 2)?;
                    let is_first = *next % 2 == 0;
                    *next += 1;
                    // Each edge is tried twice: as the continuation of a cycle, and as its first edge.
                    let to = if is_first {
                        rule.pass(state, edge)
                    } else {
                        rule.begin(edge).filter(|_| may_begin && state % 2 == 0)
                    };
                    if to.is_some() {
                        return to;
                    }
                }
            })
        };
        let rank = if rule.begins & !rule.passes == 0 { Vec::new() } else { number(false) };
        let seen = vec![(0, 0, NONE, Label::new(Relation::On, 0)); graph.nodes() * 2];
        Self { transactions, rule, component: number(true), rank, seen, search: 0 }
    }

    /// A quick test for pruning. False means that no cycle contains a path from state `from` to state `to`.
    fn may_reach(&self, from: u32, to: u32) -> bool {
        let (from, to) = (from as usize, to as usize);
        self.component[from] == self.component[to] && self.rank.get(from) <= self.rank.get(to)
    }

    /// The state after `edge`, which leaves the node `from`. `None` if the rule forbids it as a first edge, or if no path can
    /// lead back.
    fn begin(&self, from: u32, edge: (u32, Label)) -> Option<u32> {
        self.rule.begin(edge).filter(|&begun| self.may_reach(begun, from * 2))
    }

    /// The shortest path between two states through at most `longest` transactions, as the target node and label of each edge;
    /// `Ok(None)` if there is none. Deducts one from `steps` for each edge examined, and fails if none is left.
    fn back(
        &mut self,
        graph: &Graph,
        from: u32,
        to: u32,
        longest: u32,
        steps: &mut u64,
    ) -> Result<Option<Vec<(u32, Label)>>, Exhausted> {
        self.search += 1;
        let search = self.search;
        // Only transactions add to the distance.
        let weight = |state: u32| u32::from(state / 2 < self.transactions);
        let mut open = VecDeque::from([from]);
        self.seen[from as usize] = (search, weight(from), NONE, Label::new(Relation::On, 0));
        let mut left = Vec::new();
        while let Some(state) = open.pop_front() {
            if state == to {
                let mut at = state;
                while at != from {
                    let (_, _, before, label) = self.seen[at as usize];
                    left.push((at / 2, label));
                    at = before;
                }
                left.reverse();
                return Ok(Some(left));
            }
            let far = self.seen[state as usize].1;
            for &edge in graph.from(state / 2) {
                *steps = steps.checked_sub(1).ok_or(Exhausted)?;
                let Some(next) = self.rule.pass(state, edge).filter(|&next| self.may_reach(next, to)) else {
                    continue;
                };
                let distance = far + weight(next);
                let known = self.seen[next as usize];
                if distance > longest || (known.0 == search && known.1 <= distance) {
                    continue;
                }
                self.seen[next as usize] = (search, distance, state, edge.1);
                if distance == far { open.push_front(next) } else { open.push_back(next) }
            }
        }
        Ok(None)
    }
}

/// Converts a cycle, given as the edge `first` from `start` and the `path` back, into steps between transactions, which are the
/// nodes below `transactions`. A path through joints becomes one step with the label of its first edge.
fn fold(start: u32, first: (u32, Label), path: &[(u32, Label)], transactions: u32) -> Vec<Step> {
    let (mut from, mut label) = (start, None);
    let mut steps = Vec::new();
    for &(to, by) in std::iter::once(&first).chain(path) {
        let passage = *label.get_or_insert(by);
        if to < transactions {
            steps.push(Step { from, to, label: passage });
            (from, label) = (to, None);
        }
    }
    steps
}
