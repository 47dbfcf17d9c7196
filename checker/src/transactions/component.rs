//! Transactions that all came before each other: at least one circle is among them.
//!
//! A component is judged by itself, for every phenomenon within every order. What was read and written is known from the
//! whole history; the orders of sessions, of items and of real time are made anew among the members, since a circle never
//! leaves its component.

use std::collections::BTreeMap;

use super::graph::{Edge, Edges, Graph, Relation};
use super::phenomena::{Phenomenon, Within};
use super::reading::Reading;
use super::search::{Exhausted, Step, shortest};
use super::subhistory::Subhistory;
use super::time::order;
use super::versions::Versions;
use super::visibility::missed_append;

/// So many pairs of a read and a write are looked at to tell who saw whom.
const PAIRS: usize = 20_000_000;

/// A circle, and what it shows.
#[derive(Debug, Clone)]
pub(super) struct Circle {
    pub(super) phenomenon: Phenomenon,
    pub(super) within: Within,
    /// Between transactions: places among the operations.
    pub(super) steps: Vec<Step>,
}

/// What is known of one component.
pub(super) struct Component<'c, 'a, 'h> {
    reading: &'c Reading<'a, 'h>,
    versions: &'c Versions,
    /// The transactions.
    members: Vec<u32>,
    /// What was read and written, among members (by their places here) and joints behind them.
    data: Edges,
}

impl<'c, 'a, 'h> Component<'c, 'a, 'h> {
    /// A component with these nodes, sorted, of which those below the number of operations are transactions, and the edges
    /// between them.
    pub(super) fn new(
        reading: &'c Reading<'a, 'h>,
        versions: &'c Versions,
        nodes: &[u32],
        edges: &[Edge],
    ) -> Self {
        let place = |node: u32| nodes.partition_point(|&other| other < node) as u32;
        let transactions = place(reading.operations.len() as u32) as usize;
        let local = edges.iter().map(|edge| Edge { from: place(edge.from), to: place(edge.to), ..*edge });
        let data = Edges { all: local.collect(), nodes: nodes.len() as u32 };
        Self { reading, versions, members: nodes[..transactions].to_vec(), data }
    }

    /// The transactions: places among the operations.
    pub(super) fn members(&self) -> &[u32] {
        &self.members
    }

    /// The worst circles, none of which is a case of another: for each phenomenon the weakest orders that it needs. And
    /// the phenomena that nobody knows about, since a search took more than so many steps.
    pub(super) fn circles(&self, steps: u64) -> (Vec<Circle>, Vec<Phenomenon>) {
        let (mut found, mut open) = (Vec::<Circle>::new(), Vec::new());
        let graphs: Vec<Graph> = Within::ALL.iter().map(|&within| self.graph(within)).collect();
        for phenomenon in Phenomenon::ALL {
            for (within, graph) in Within::ALL.into_iter().zip(&graphs) {
                let is_implied =
                    |circle: &Circle| circle.phenomenon <= phenomenon && within.includes(circle.within);
                if found.iter().any(is_implied) {
                    continue;
                }
                match self.look(phenomenon, within, graph, steps) {
                    Ok(None) => {}
                    Ok(Some(steps)) => found.push(Circle { phenomenon, within, steps }),
                    Err(Exhausted) if open.last() == Some(&phenomenon) => {}
                    Err(Exhausted) => open.push(phenomenon),
                }
            }
        }
        (found, open)
    }

    fn look(
        &self,
        phenomenon: Phenomenon,
        within: Within,
        graph: &Graph,
        steps: u64,
    ) -> Result<Option<Vec<Step>>, Exhausted> {
        let members = self.members.len() as u32;
        let found = match (phenomenon, within) {
            (Phenomenon::FracturedRead, Within::Nothing) | (Phenomenon::MissedCause, Within::Sessions) => {
                if matches!(self.versions, Versions::Lists(_)) {
                    let history = Subhistory::new(self.reading, self.versions, &self.members);
                    return missed_append(&history, within == Within::Sessions);
                }
                // For registers this finds only the plain cases. Inference decides the rest, so giving up is harmless.
                self.sight(within)
                    .and_then(|graph| shortest(&graph, members, phenomenon, steps))
                    .unwrap_or(None)
            }
            // Only these two levels ask for what was seen.
            (Phenomenon::FracturedRead | Phenomenon::MissedCause, _) => None,
            _ => shortest(graph, members, phenomenon, steps)?,
        };
        let global = |step: Step| Step {
            from: self.members[step.from as usize],
            to: self.members[step.to as usize],
            ..step
        };
        Ok(found.map(|steps| steps.into_iter().map(global).collect()))
    }

    /// The data's graph with the order that is asked for.
    pub(super) fn graph(&self, within: Within) -> Graph {
        let mut edges = Edges { all: self.data.all.clone(), nodes: self.data.nodes };
        order(self.reading, &self.members, within, &mut edges);
        Graph::new(&edges)
    }

    /// Who saw a write, and who certainly did not, whatever came between.
    fn sight(&self, within: Within) -> Result<Graph, Exhausted> {
        let mut edges = Edges::new(self.members.len() as u32);
        let mut writes: BTreeMap<u32, Vec<(u32, u32)>> = BTreeMap::new();
        for (&member, place) in self.members.iter().zip(0..) {
            for (write, at) in self.reading.writes_of(member) {
                writes.entry(write.key).or_default().push((at, place));
            }
        }
        let mut pairs = 0;
        for (&member, place) in self.members.iter().zip(0..) {
            for read in self.reading.reads_of(member) {
                let of_key = writes.get(&read.key).map_or(&[][..], Vec::as_slice);
                pairs += of_key.len();
                if pairs > PAIRS {
                    return Err(Exhausted);
                }
                for &(write, by) in of_key {
                    match self.versions.shows(self.reading, read, write) {
                        Some(true) => edges.add(by, place, Relation::Read, read.key),
                        Some(false) => edges.add(place, by, Relation::Anti, read.key),
                        None => {}
                    }
                }
            }
        }
        order(self.reading, &self.members, within, &mut edges);
        Ok(Graph::new(&edges))
    }
}
