//! Searches for a version order under which a [`Polygraph`] is acyclic. The problem is NP-complete.
//!
//! The solver keeps one topological order of the graph, starting from the estimates of [`timing`]. If that order satisfies the
//! dependencies between all consecutive versions, it is an execution that explains every read. Otherwise the solver picks an
//! order for two versions that violate it and inserts its edges. A cycle becomes a conflict for [`Clauses`].
//!
//! Only such pairs get a variable, and backtracking keeps the topological order. So the work stays local, and is close to
//! linear when the real execution was close to real-time order.
//!
//! Example: T1 and T2 write x one after the other, and then T3 reads T1's version. Putting T1's version first
//! requires T3 before T2, which contradicts the first order. Under serializability, T2's version can go first.
//!
//! This is part of the isolation check. A *polygraph* holds the known dependencies between transactions, and those that each
//! order of two versions (writes of one key) would add. A *case* is a cycle together with the order of writes that it
//! assumes.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use rustc_hash::FxHashMap;

use super::clauses::{Clauses, Literal};
use super::dag::Dag;
use super::polygraph::Polygraph;
use super::timing;
use crate::collections::groups::Groups;
use crate::transactions::graph::Edge;
use crate::transactions::observations::NONE;
use crate::transactions::phenomena::Within;
use crate::transactions::subhistory::{Decision, Subhistory};
use crate::verdict::Budget;

/// Decides whether some version order satisfies snapshot isolation (with `has_snapshots`) or else serializability, while also
/// respecting the order `within`. The result is unknown if the budget runs out.
pub(crate) fn decide(
    history: &Subhistory<'_>,
    has_snapshots: bool,
    within: Within,
    budget: &Budget,
) -> Decision {
    let graph = Polygraph::new(history, has_snapshots);
    let mut dag = Dag::new(graph.known(within));
    if let Err(cycle) = dag.sort(timing::estimate(history)) {
        let cycle: Vec<Edge> = cycle.iter().map(|&id| dag.edges[id as usize]).collect();
        return Decision::Refuted(vec![history.case(&cycle, [])]);
    }
    let solver = Solver {
        candidate: Candidate::new(history, &dag),
        known: dag.edges.len(),
        graph: &graph,
        within,
        dag,
        clauses: Clauses::default(),
        literals: FxHashMap::default(),
        orders: Vec::new(),
        causes: Vec::new(),
        cycles: FxHashMap::default(),
        moved: Vec::new(),
    };
    solver.run(budget)
}

struct Solver<'p> {
    graph: &'p Polygraph<'p>,
    within: Within,
    dag: Dag,
    candidate: Candidate,
    clauses: Clauses,
    /// The literal that says that the lower-numbered of two versions comes first.
    literals: FxHashMap<(u32, u32), Literal>,
    /// For each literal, the earlier and the later version.
    orders: Vec<(u32, u32)>,
    /// The number of edges that hold in every version order.
    known: usize,
    /// For each further edge, the literal that implies it.
    causes: Vec<Literal>,
    /// The cycle behind each axiom.
    cycles: FxHashMap<u32, Vec<Edge>>,
    /// Nodes whose new positions the candidate has not seen yet.
    moved: Vec<u32>,
}

impl Solver<'_> {
    fn run(mut self, budget: &Budget) -> Decision {
        // How much of the trail is in the graph, and the number of edges before each decision.
        let (mut applied, mut marks) = (0, Vec::new());
        while self.is_within(budget) {
            let Some(&literal) = self.clauses.trail.get(applied) else {
                self.candidate.update(self.graph, &self.dag, &mut self.moved);
                let Some(pair) = self.candidate.violation(self.graph, &self.dag) else {
                    return Decision::Satisfied;
                };
                marks.push(self.dag.edges.len());
                self.choose(pair);
                continue;
            };
            applied += 1;
            let Err(conflict) = self.clauses.propagate(literal).and_then(|()| self.insert(literal)) else {
                continue;
            };
            if marks.is_empty() {
                return self.refutation(conflict);
            }
            self.clauses.learn(conflict);
            let edges = marks[self.clauses.depth()];
            marks.truncate(self.clauses.depth());
            self.dag.truncate(edges);
            self.causes.truncate(edges - self.known);
            applied = self.clauses.trail.len() - 1;
        }
        Decision::Unknown
    }

    fn is_within(&self, budget: &Budget) -> bool {
        self.dag.work + self.clauses.work + self.candidate.work <= budget.steps
            && self.clauses.bytes + 32 * self.causes.len() as u64 <= budget.bytes
    }

    fn choose(&mut self, (one, other): (u32, u32)) {
        let (low, high) = (one.min(other), one.max(other));
        let literal = *self.literals.entry((low, high)).or_insert_with(|| {
            self.orders.extend([(low, high), (high, low)]);
            self.clauses.variable()
        });
        // Guess which version comes first. If the topological order respects real time, it is a better guide than the
        // transactions' intervals. Otherwise it may have drifted far from the real execution.
        let is_low_first = if self.within == Within::RealTime {
            self.graph.centre(low, &self.dag.position) <= self.graph.centre(high, &self.dag.position)
        } else {
            self.graph.is_likely(low, high)
        };
        self.clauses.decide(literal + u32::from(!is_low_first));
    }

    /// Inserts the edges that a literal implies. If one closes a cycle, the error is the clause that rules the cycle out.
    fn insert(&mut self, literal: Literal) -> Result<(), u32> {
        let (earlier, later) = self.orders[literal as usize];
        for edge in self.graph.implied(earlier, later) {
            if self.dag.insert(edge, &mut self.moved) {
                self.causes.push(literal);
                continue;
            }
            // Prefer cycles with few assumptions: they give short clauses and short explanations.
            let cause = |id: u32| Some(self.causes[(id as usize).checked_sub(self.known)?]);
            let path = self.dag.path(edge.to, edge.from, |id| match cause(id) {
                None => 1,
                Some(literal) if self.clauses.level(literal) == 0 => 8,
                Some(_) => 256,
            });
            let assumed = path.iter().filter_map(|&id| cause(id)).chain([literal]);
            let mut negated: Vec<Literal> = assumed.map(|literal| literal ^ 1).collect();
            negated.sort_unstable();
            negated.dedup();
            let clause = self.clauses.axiom(negated);
            let cycle: Vec<Edge> = path.iter().map(|&id| self.dag.edges[id as usize]).chain([edge]).collect();
            self.clauses.bytes += size_of_val(&cycle[..]) as u64;
            self.cycles.insert(clause, cycle);
            return Err(clause);
        }
        Ok(())
    }

    /// Turns `conflict`, a clause that is false without any decision, into a proof that every version order has a cycle: one
    /// case for each cycle in the unsatisfiable core.
    fn refutation(&self, conflict: u32) -> Decision {
        let case = |axiom: u32| {
            let assumed =
                self.clauses.literals(axiom).iter().map(|&literal| self.orders[literal as usize ^ 1]);
            self.graph.history.case(&self.cycles[&axiom], assumed)
        };
        Decision::Refuted(self.clauses.core(conflict).into_iter().map(case).collect())
    }
}

/// The candidate version order that the current topological order implies: each key's versions, sorted by their writers'
/// positions. It tracks which versions must be checked again.
struct Candidate {
    /// The key, the writer's position and the number of each version whose order is open.
    order: BTreeSet<(u32, u32, u32)>,
    /// Each version's entry in `order`.
    entries: Vec<(u32, u32, u32)>,
    written: Groups<u32, u32>,
    read: Groups<u32, u32>,
    /// Versions to check against their successors, by position.
    unchecked: BinaryHeap<Reverse<(u32, u32)>>,
    is_unchecked: Vec<bool>,
    work: u64,
}

impl Candidate {
    fn new(history: &Subhistory<'_>, dag: &Dag) -> Self {
        let is_open = |&(_, at): &(u32, u32)| {
            history.versions.get(at as usize).is_some_and(|version| version.position == NONE)
        };
        let versions = || history.versions.iter().zip(0..);
        let written: Vec<_> = versions().map(|(version, at)| (version.writer, at)).filter(is_open).collect();
        let read: Vec<_> =
            history.reads.iter().map(|read| (read.reader, read.version)).filter(is_open).collect();
        let entries: Vec<_> = versions()
            .map(|(version, at)| (version.key, dag.position[version.writer as usize], at))
            .collect();
        let order: BTreeSet<_> = written.iter().map(|&(_, at)| entries[at as usize]).collect();
        Self {
            unchecked: order.iter().map(|&(_, position, at)| Reverse((position, at))).collect(),
            is_unchecked: vec![true; entries.len()],
            order,
            entries,
            written: Groups::new(history.members.len(), &written),
            read: Groups::new(history.members.len(), &read),
            work: 0,
        }
    }

    /// Drains `moved`, the nodes that changed position, and reorders their versions. Marks as unchecked every version whose
    /// dependencies on its successor may be affected.
    fn update(&mut self, graph: &Polygraph<'_>, dag: &Dag, moved: &mut Vec<u32>) {
        moved.sort_unstable();
        moved.dedup();
        let mut mark = |(_, position, version): (u32, u32, u32)| {
            self.work += 1;
            if !std::mem::replace(&mut self.is_unchecked[version as usize], true) {
                self.unchecked.push(Reverse((position, version)));
            }
        };
        for member in moved.drain(..).filter_map(|node| graph.member(node)) {
            self.read.of(member).iter().for_each(|&version| mark(self.entries[version as usize]));
            for &version in self.written.of(member) {
                let entry = &mut self.entries[version as usize];
                self.order.range(..*entry).next_back().into_iter().for_each(|&previous| mark(previous));
                if entry.1 != dag.position[member as usize] {
                    self.order.remove(entry);
                    entry.1 = dag.position[member as usize];
                    self.order.insert(*entry);
                    self.order.range(..=*entry).rev().take(2).for_each(|&affected| mark(affected));
                }
            }
        }
    }

    /// The earliest two consecutive versions of a key whose dependencies contradict the topological order. `None` if there are
    /// none, so that the candidate is valid. Versions that pass are marked as checked.
    fn violation(&mut self, graph: &Polygraph<'_>, dag: &Dag) -> Option<(u32, u32)> {
        while let Some(&Reverse((_, version))) = self.unchecked.peek() {
            let entry = self.entries[version as usize];
            if let Some(&(_, _, next)) = self.order.range(entry..).nth(1).filter(|next| next.0 == entry.0) {
                let mut edges = graph.implied(version, next).inspect(|_| self.work += 1);
                if edges.any(|edge| dag.position[edge.from as usize] > dag.position[edge.to as usize]) {
                    return Some((version, next));
                }
            }
            self.is_unchecked[version as usize] = false;
            self.unchecked.pop();
        }
        None
    }
}
