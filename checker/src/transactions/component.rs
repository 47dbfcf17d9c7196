//! A strongly connected component of the isolation check's dependency graph. It contains at least one cycle.
//!
//! Each component is searched separately, for every phenomenon under every order. Data dependencies come from the whole
//! history. Session, per-item and real-time edges are rebuilt among the members, since a cycle never leaves its component.
//!
//! A *strength* is an isolation level, given as the mildest class of cycle (*phenomenon*) that it forbids and the order, such
//! as real time, that it respects. A *kind* of cycle is such a pair too. A cycle's *culprits* are the reads or writes that it
//! is blamed on. A *joint* is an auxiliary graph node that only forwards edges.

use std::collections::BTreeMap;

use super::cycles::exclusion::{Excluded, Exclusions};
use super::cycles::real_time::order;
use super::cycles::search::{Exhausted, Step, remove_all, shortest};
use super::graph::{Edge, Edges, Graph, Relation};
use super::inference::visibility::missed_appends;
use super::observations::ParsedHistory;
use super::phenomena::{Phenomenon, Strength, Within};
use super::subhistory::Subhistory;
use super::versions::Versions;

/// The most read-write pairs that are examined to determine visibility.
const PAIRS: usize = 20_000_000;

/// The cycles of one kind that were found in a component. Their steps identify transactions by index among the operations.
#[derive(Debug, Clone)]
pub(crate) struct Kind {
    /// The weakest level that they violate.
    pub(crate) strength: Strength,
    /// A short one comes first. If the kind is allowed, it is the only one.
    pub(crate) cycles: Vec<Vec<Step>>,
    /// Whether the search finished, so that excluding the culprits of `cycles` leaves no cycle of this kind.
    is_complete: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Searched {
    pub(crate) kinds: Vec<Kind>,
    /// The phenomena that were neither found nor ruled out.
    pub(crate) open: Vec<Phenomenon>,
    /// Whether the cycles that were found may hide others that are forbidden.
    pub(crate) may_hide: bool,
}

pub(crate) struct Component<'c> {
    parsed: &'c ParsedHistory<'c>,
    versions: &'c Versions,
    /// The transactions.
    members: Vec<u32>,
    /// The data dependencies. Nodes are indexes into `members`, followed by joints.
    data: Edges,
}

impl<'c> Component<'c> {
    /// Builds a component from its `nodes`, which must be sorted, and the `edges` between them. Nodes below the number
    /// of operations are transactions, and the rest are joints.
    pub(crate) fn new(
        parsed: &'c ParsedHistory<'c>,
        versions: &'c Versions,
        nodes: &[u32],
        edges: &[Edge],
    ) -> Self {
        let index_of = |node: u32| nodes.partition_point(|&other| other < node) as u32;
        let transactions = index_of(parsed.operations.len() as u32) as usize;
        let local =
            edges.iter().map(|edge| Edge { from: index_of(edge.from), to: index_of(edge.to), ..*edge });
        let data = Edges { all: local.collect(), nodes: nodes.len() as u32 };
        Self { parsed, versions, members: nodes[..transactions].to_vec(), data }
    }

    /// The transactions, as indexes into the operations.
    pub(crate) fn members(&self) -> &[u32] {
        &self.members
    }

    /// Finds the worst kinds of cycles: for each phenomenon, the weakest orders that it needs. Where `wanted` forbids a kind,
    /// its culprits are added to `exclusions`, and the milder kinds are searched for in the rest. `steps` limits each search.
    pub(crate) fn search(&self, wanted: Strength, exclusions: &mut Exclusions, steps: u64) -> Searched {
        let mut searched = Searched::default();
        let graphs: Vec<Graph> = Within::ALL.iter().map(|&within| self.graph(within)).collect();
        for phenomenon in Phenomenon::ALL {
            for (within, graph) in Within::ALL.into_iter().zip(&graphs) {
                let strength = Strength(phenomenon, within);
                let is_forbidden = wanted.includes(strength);
                let worse = || searched.kinds.iter().filter(|kind| strength.includes(kind.strength));
                let is_implied = worse().next().is_some();
                if is_implied && (!is_forbidden || worse().any(|kind| !kind.is_complete)) {
                    continue;
                }
                match self.look(strength, is_forbidden, graph, exclusions.at(strength), steps) {
                    Ok(None) => {}
                    Ok(Some(kind)) => {
                        if is_forbidden {
                            kind.cycles.iter().for_each(|cycle| exclusions.add_cycle(strength, cycle));
                            searched.may_hide |= !kind.is_complete;
                        }
                        searched.kinds.push(kind);
                    }
                    Err(Exhausted) => {
                        // The search for G-single also finds the cycles of the two levels below it.
                        searched.may_hide |= is_forbidden
                            && (phenomenon >= Phenomenon::Single || wanted.0 < Phenomenon::Single);
                        searched.open.extend((!is_implied).then_some(phenomenon));
                    }
                }
            }
        }
        searched
    }

    /// Searches `graph`, without the `excluded` reads and writes, for a cycle of the kind `strength`, or with `finds_all` for
    /// all of them. `Ok(None)` if none is found, and `Exhausted` if `steps` ran out before the first.
    fn look(
        &self,
        strength: Strength,
        finds_all: bool,
        graph: &Graph,
        excluded: Excluded<'_>,
        steps: u64,
    ) -> Result<Option<Kind>, Exhausted> {
        let (members, Strength(phenomenon, within)) = (self.members.len() as u32, strength);
        let search = |graph: Graph, nodes: u32| {
            let graph = self.without(graph, nodes, excluded);
            let Some(first) = shortest(&graph, members, phenomenon, steps)? else { return Ok(None) };
            let mut others = Vec::new();
            let is_complete =
                finds_all && remove_all(graph, members, phenomenon, (&first, &mut others), steps).is_ok();
            let global = |step: Step| Step {
                from: self.members[step.from as usize],
                to: self.members[step.to as usize],
                ..step
            };
            let cycles =
                std::iter::once(first).chain(others).map(|cycle| cycle.into_iter().map(global).collect());
            Ok(Some(Kind { strength, cycles: cycles.collect(), is_complete }))
        };
        match (phenomenon, within) {
            (Phenomenon::FracturedRead, Within::Nothing) | (Phenomenon::MissedCause, Within::Sessions) => {
                if matches!(self.versions, Versions::Registers(_)) {
                    // This finds only the plain cases. Inference decides the rest, so giving up is harmless.
                    return Ok(self
                        .visibility_graph(within)
                        .and_then(|graph| search(graph, members))
                        .unwrap_or(None));
                }
                let history = Subhistory::new(self.parsed, self.versions, &self.members, excluded);
                let (cycles, is_complete) =
                    missed_appends(&history, within == Within::Sessions, if finds_all { steps } else { 0 })?;
                Ok((!cycles.is_empty()).then_some(Kind { strength, cycles, is_complete }))
            }
            // These two phenomena are searched only under the orders matched above.
            (Phenomenon::FracturedRead | Phenomenon::MissedCause, _) => Ok(None),
            _ => search(graph.clone(), self.data.nodes),
        }
    }

    /// Cuts the edges that depend on excluded reads and writes. Only the first `nodes` nodes are examined: the
    /// transactions and the joints of data dependencies. The joints of session and real-time order come after them.
    fn without(&self, mut graph: Graph, nodes: u32, excluded: Excluded<'_>) -> Graph {
        let member = |node: u32| self.members.get(node as usize).copied();
        for node in 0..nodes {
            graph.cut(node, |to, label| {
                let has_read =
                    |node| member(node).is_some_and(|reader| excluded.has_read(reader, label.key()));
                let has_write = || member(to).is_some_and(|writer| excluded.has_write(writer, label.key()));
                match label.relation() {
                    Relation::Read => has_read(to),
                    Relation::Anti | Relation::Update => has_read(node) || has_write(),
                    Relation::Write | Relation::On => has_write(),
                    Relation::Session | Relation::Item | Relation::RealTime => false,
                }
            });
        }
        graph
    }

    /// The graph of the members' data dependencies plus the edges of the order `within`, such as real time. Nodes are indexes
    /// into `members`, followed by joints.
    pub(crate) fn graph(&self, within: Within) -> Graph {
        let mut edges = Edges { all: self.data.all.clone(), nodes: self.data.nodes };
        order(self.parsed, &self.members, within, &mut edges);
        Graph::new(&edges)
    }

    /// The visibility graph of the members: a read dependency from each writer to the readers that saw its write, an
    /// anti-dependency from each reader to the writers that it definitely missed, and the edges of the order `within`.
    /// `Exhausted` if there are more than `PAIRS` read-write pairs.
    fn visibility_graph(&self, within: Within) -> Result<Graph, Exhausted> {
        let mut edges = Edges::new(self.members.len() as u32);
        let mut writes: BTreeMap<u32, Vec<(u32, u32)>> = BTreeMap::new();
        for (&member, node) in self.members.iter().zip(0..) {
            for (write, at) in self.parsed.writes_of(member) {
                writes.entry(write.key).or_default().push((at, node));
            }
        }
        let mut pairs = 0;
        for (&member, node) in self.members.iter().zip(0..) {
            for read in self.parsed.reads_of(member) {
                let of_key = writes.get(&read.key).map_or(&[][..], Vec::as_slice);
                pairs += of_key.len();
                if pairs > PAIRS {
                    return Err(Exhausted);
                }
                for &(write, by) in of_key {
                    match self.versions.shows(self.parsed, read, write) {
                        Some(true) => edges.add(by, node, Relation::Read, read.key),
                        Some(false) => edges.add(node, by, Relation::Anti, read.key),
                        None => {}
                    }
                }
            }
        }
        order(self.parsed, &self.members, within, &mut edges);
        Ok(Graph::new(&edges))
    }
}
