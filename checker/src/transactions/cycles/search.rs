//! The shortest circle of a kind.
//!
//! What may follow what in a circle is a small automaton: it knows only whether the last relation was an anti-dependency.
//! So the circles of a kind are circles in a graph with two nodes for each node, and those are found without trying and
//! without time limits: an edge lies on one if both its ends are in the same strongly connected component. From such an
//! edge, breadth first search finds the shortest way back.
//!
//! Only circles with *exactly one* anti-dependency are none of a graph; there each anti-dependency has to be asked whether
//! there is a way back without another. That may take long in a large component, so steps are counted.

use std::collections::VecDeque;

use crate::transactions::graph::{Graph, Label, Relation, components};
use crate::transactions::observations::{NONE, Reading};
use crate::transactions::phenomena::Phenomenon;

/// After so many ways back, no shorter one is looked for.
const TRIED: usize = 64;

/// Cycles are removed in passes, up to these lengths, so that a read is blamed by its shortest cycle.
const PASSES: [u32; 3] = [2, 4, u32::MAX];

/// One transaction came before another.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) label: Label,
}

impl Step {
    /// The writes that this step places after its source: those of its target, if it is an anti- or write dependency.
    pub(crate) fn missed_writes(&self, reading: &Reading<'_, '_>) -> impl Iterator<Item = u32> {
        let is_miss = matches!(self.label.relation(), Relation::Anti | Relation::Update | Relation::Write);
        let key = self.label.key();
        reading.writes_of(self.to).filter(move |(write, _)| is_miss && write.key == key).map(|(_, at)| at)
    }
}

/// The steps that give a cycle its name: the reads that missed a write, else the other reads, else the writes.
pub(crate) fn culprits(steps: &[Step]) -> impl Iterator<Item = &Step> {
    let has = |relation: &Relation| steps.iter().any(|step| step.label.relation() == *relation);
    let blamed = [Relation::Anti, Relation::Update, Relation::Read, Relation::Write].into_iter().find(has);
    steps.iter().filter(move |step| Some(step.label.relation()) == blamed)
}

/// The steps that there were are spent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exhausted;

/// What a circle may consist of.
#[derive(Debug, Clone, Copy)]
struct Rule {
    /// Relations of which it has at least one: bits.
    begins: u32,
    /// Relations of which the rest consists: bits.
    passes: u32,
    /// Whether no two anti-dependencies may be neighbours.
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

    /// The state behind an edge; none if the edge may not come here. States are nodes, doubled.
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

    /// The state behind the first edge of a circle.
    fn begin(self, (to, label): (u32, Label)) -> Option<u32> {
        let is_anti = self.apart && label.relation() == Relation::Anti;
        (label.relation().bit() & self.begins != 0).then_some(to * 2 + u32::from(is_anti))
    }
}

/// The shortest circle of a kind that is found in so many steps. `transactions` nodes are such, the others are joints.
///
/// # Errors
///
/// The steps are spent, and none was found so far.
pub(crate) fn shortest(
    graph: &Graph,
    transactions: u32,
    phenomenon: Phenomenon,
    mut steps: u64,
) -> Result<Option<Vec<Step>>, Exhausted> {
    let rule = Rule::of(phenomenon);
    let mut ways = Ways::new(graph, transactions, rule);
    let (mut best, mut tried) = (None::<Vec<Step>>, 0);
    for from in 0..graph.nodes() as u32 {
        for &edge in graph.from(from) {
            let Some(begun) = ways.begin(from, edge) else { continue };
            let longest = best.as_ref().map_or(rule.most, |best| best.len() as u32 - 1);
            match ways.back(graph, begun, from * 2, longest, &mut steps) {
                Ok(Some(way)) => best = Some(fold(from, edge, &way, transactions)),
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

/// Cuts the culprits of the cycle `first`, and then those of every other cycle of its kind, which it adds to `others`.
///
/// # Errors
///
/// The steps are spent, and there may be more.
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
        let (mut ways, mut is_done) = (Ways::new(&graph, transactions, rule), true);
        for from in 0..transactions {
            for at in 0..graph.from(from).len() {
                while let Some(begun) = ways.begin(from, graph.from(from)[at]) {
                    let Some(way) = ways.back(&graph, begun, from * 2, longest.min(rule.most), &mut steps)?
                    else {
                        is_done = false;
                        break;
                    };
                    let cycle = fold(from, graph.from(from)[at], &way, transactions);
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

/// A search for ways that remembers where it was, so that nothing has to be cleared.
struct Ways {
    transactions: u32,
    rule: Rule,
    /// Of each state: its strongly connected component, which no cycle leaves.
    component: Vec<u32>,
    /// Of each state: a number that never decreases along a way. Empty if it would say no more than `component`.
    rank: Vec<u32>,
    /// Of each state: the search that saw it last, how far away it was, and where from by which edge.
    seen: Vec<(u32, u32, u32, Label)>,
    search: u32,
}

impl Ways {
    fn new(graph: &Graph, transactions: u32, rule: Rule) -> Self {
        let number = |may_begin: bool| {
            components(graph.nodes() * 2, |state, next| {
                loop {
                    let edge = *graph.from(state / 2).get(*next as usize / 2)?;
                    let is_first = *next % 2 == 0;
                    *next += 1;
                    // An edge may be passed, and may be the first of a circle.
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

    /// False if no cycle has a way from one state to the other.
    fn may_reach(&self, from: u32, to: u32) -> bool {
        let (from, to) = (from as usize, to as usize);
        self.component[from] == self.component[to] && self.rank.get(from) <= self.rank.get(to)
    }

    /// The state behind an edge, if a cycle may begin with it.
    fn begin(&self, from: u32, edge: (u32, Label)) -> Option<u32> {
        self.rule.begin(edge).filter(|&begun| self.may_reach(begun, from * 2))
    }

    /// The shortest way between two states, if it leads through fewer than so many transactions. The edges are in the order
    /// of the way: the node that each leads to, and its label.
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
        // Transactions are one apart; joints take no room.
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

/// The steps between transactions, without the joints. What a passage is, its first edge says.
fn fold(start: u32, first: (u32, Label), way: &[(u32, Label)], transactions: u32) -> Vec<Step> {
    let (mut from, mut label) = (start, None);
    let mut steps = Vec::new();
    for &(to, by) in std::iter::once(&first).chain(way) {
        let passage = *label.get_or_insert(by);
        if to < transactions {
            steps.push(Step { from, to, label: passage });
            (from, label) = (to, None);
        }
    }
    steps
}
