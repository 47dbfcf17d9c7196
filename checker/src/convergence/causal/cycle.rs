//! Finds cycles of session order, writes-into and version order, for the causal consistency check.
//!
//! Version order is stored as a small set of edges that implies it. Totally ordered versions have an edge to their
//! successor. With clocks, there is an edge from each write of an actor to its next, and to each write from the greatest
//! known write of each actor that its clock covers.
//!
//! An operation without predecessors or without successors cannot be on a cycle. Such operations are pruned repeatedly,
//! which removes all of an acyclic history in O(n). The rest is split into strongly connected components. Each is searched
//! for the shortest cycle through a limited number of its version edges.
//!
//! Example: A writes x=1, then y=1. B writes y=2, then x=2. If x=2 precedes x=1 and y=1 precedes y=2 in version order, the
//! four writes form a cycle.
//!
//! *Writes-into* leads from a write to a read of its value. A *hop* is an operation with the edge that leads to it. A *dot*
//! such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector, and
//! *covers* each actor's dots up to its counter.

use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use super::path::{CausalOrder, Hop};
use crate::collections::counter_search::upto;
use crate::collections::groups::Groups;
use crate::collections::ids::IdVec;
use crate::collections::index_sort::IndexSort;
use crate::convergence::session_view::observed_writes::ObservedWrites;
use crate::history::version_index::{Action, Entry, KeyId, OpId, Order, VersionIndex};

/// The number of version edges per component, earliest first, through which a cycle is sought.
const TRIES: usize = 32;

/// For each write, its direct predecessors in version order.
type Superseded = Groups<OpId, OpId>;

/// For each operation, the number of edges that keep it from being pruned.
type Holders = IdVec<OpId, u32>;

/// Returns the shortest cycle found in each strongly connected component, ordered by their earliest operations. Each hop follows
/// the previous one, and a version edge leads from the last hop to the first. `shown` has each actor's known writes, and
/// `pasts` has session order and writes-into.
pub(super) fn find(
    index: &VersionIndex<'_>,
    shown: &ObservedWrites<'_>,
    pasts: &CausalOrder<'_, '_>,
) -> Vec<Vec<Hop>> {
    let superseded = version_order(index, shown);
    if superseded.is_empty() {
        return Vec::new();
    }
    let left = peel(pasts, &superseded);
    let mut circles: Vec<Vec<Hop>> = components(pasts, &superseded, &left)
        .into_iter()
        .filter_map(|component| shortest(pasts, &superseded, &component))
        .collect();
    circles.index_sort_by_key(|circle| circle.iter().map(|&(_, op_id)| op_id).min());
    circles
}

fn version_order(index: &VersionIndex<'_>, shown: &ObservedWrites<'_>) -> Superseded {
    let mut steps = Vec::new();
    let mut lines: Vec<(KeyId, u64, OpId)> = Vec::new();
    for (op_id, entry) in index.entries.pairs() {
        if !entry.is_ok() || !entry.act.writes() {
            continue;
        }
        match index.order(op_id) {
            Order::Clock => covered(index, shown, op_id, &mut steps),
            Order::Timestamp | Order::Integer if index.needs(op_id) > 0 && !index.is_deleted(entry.key) => {
                lines.push((entry.key, index.needs(op_id), op_id));
            }
            Order::Timestamp | Order::Integer | Order::RealTime | Order::Nothing => {}
        }
    }
    for actor in index.actors() {
        let minted = shown.of_actor(actor);
        if minted.first().is_some_and(|write| index.order(write.op_id) == Order::Clock) {
            steps.extend(minted.windows(2).map(|pair| (pair[1].op_id, pair[0].op_id)));
        }
    }
    lines.sort_unstable();
    // Versions that claim the same position are not ordered, neither among themselves nor with others.
    let alone =
        lines.chunk_by(|one, next| (one.0, one.1) == (next.0, next.1)).filter(|group| group.len() == 1);
    let alone: Vec<_> = alone.map(|group| group[0]).collect();
    let neighbours = alone.windows(2).filter(|pair| pair[0].0 == pair[1].0);
    steps.extend(neighbours.map(|pair| (pair[1].2, pair[0].2)));
    Superseded::new(index.entries.len(), &steps)
}

/// For each actor in the clock of `write`, finds the latest other known write that the clock covers. Appends each to `steps`
/// as a pair of `write` and that predecessor.
fn covered(index: &VersionIndex<'_>, shown: &ObservedWrites<'_>, write: OpId, steps: &mut Vec<(OpId, OpId)>) {
    for &dot in index.clock(write).unwrap_or_default() {
        let minted = shown.of_actor(dot.actor);
        let covered = upto(minted, dot.counter, |earlier| earlier.stand);
        let earlier = minted[..covered].iter().rev().map(|earlier| earlier.op_id);
        steps.extend(earlier.filter(|&earlier| earlier != write).take(1).map(|earlier| (write, earlier)));
    }
}

/// The operations that may be on a cycle: what remains after repeatedly pruning those without predecessors or successors.
fn peel(pasts: &CausalOrder<'_, '_>, superseded: &Superseded) -> Vec<OpId> {
    let operations = pasts.index.entries.len();
    let mut steps: Vec<(OpId, OpId)> = Vec::with_capacity(2 * operations);
    for op_id in nodes(pasts) {
        steps.extend(direct(pasts, superseded, op_id).map(|earlier| (earlier, op_id)));
    }
    // Prune forwards: operations without a remaining predecessor.
    let mut before = Holders::from(vec![0; operations]);
    for &(_, op_id) in &steps {
        before[op_id] += 1;
    }
    let later = Superseded::new(operations, &steps);
    drop(steps);
    strip(nodes(pasts), &mut before, |op_id| later.of(op_id).iter().copied());
    let left: Vec<OpId> = nodes(pasts).filter(|&op_id| before[op_id] > 0).collect();
    // Prune backwards: operations without a remaining successor.
    let mut after = Holders::from(vec![0; operations]);
    for &op_id in &left {
        let held_by = later.of(op_id).iter().filter(|&&next| before[next] > 0);
        held_by.for_each(|_| after[op_id] += 1);
    }
    strip(left.iter().copied(), &mut after, |op_id| {
        let before = &before;
        direct(pasts, superseded, op_id).filter(move |&earlier| before[earlier] > 0)
    });
    left.into_iter().filter(|&op_id| after[op_id] > 0).collect()
}

/// Repeatedly removes the operations whose count in `holders` is 0. Removing one decrements the count of each operation
/// that `held` returns for it.
fn strip<I: IntoIterator<Item = OpId>>(
    among: impl Iterator<Item = OpId>,
    holders: &mut Holders,
    held: impl Fn(OpId) -> I,
) {
    let mut free: Vec<OpId> = among.filter(|&op_id| holders[op_id] == 0).collect();
    while let Some(op_id) = free.pop() {
        for other in held(op_id) {
            holders[other] -= 1;
            if holders[other] == 0 {
                free.push(other);
            }
        }
    }
}

/// The nodes of the graph: all reads, writes and deletes, whatever their outcome. Replica reads are left out.
fn nodes<'p>(pasts: &'p CausalOrder<'_, '_>) -> impl Iterator<Item = OpId> + use<'p> {
    pasts.index.entries.ids().filter(|&op_id| pasts.index.entry_at(op_id).act != Action::Other)
}

/// The direct predecessors of an operation: the previous successful operation of its session, the write that it read, and the
/// writes just before it in version order.
fn direct<'p>(
    pasts: &'p CausalOrder<'_, '_>,
    superseded: &'p Superseded,
    op_id: OpId,
) -> impl Iterator<Item = OpId> + use<'p> {
    let &Entry { session, before, .. } = pasts.index.entry_at(op_id);
    let last = (before as usize).checked_sub(1).map(|at| pasts.lines[session][at]);
    last.into_iter().chain(pasts.cause(op_id)).chain(superseded.of(op_id).iter().copied())
}

/// The strongly connected components of more than one operation, in the subgraph of the operations `left`, which must be sorted.
fn components(pasts: &CausalOrder<'_, '_>, superseded: &Superseded, left: &[OpId]) -> Vec<Vec<OpId>> {
    let mut graph = DiGraph::<OpId, (), u32>::new();
    for &op_id in left {
        graph.add_node(op_id);
    }
    // `left` is sorted, and an operation's index in it is its node index.
    let node_of = |op_id: OpId| left.binary_search(&op_id).ok().map(NodeIndex::new);
    for (node, &op_id) in left.iter().enumerate() {
        for earlier in direct(pasts, superseded, op_id).filter_map(node_of) {
            graph.add_edge(earlier, NodeIndex::new(node), ());
        }
    }
    let components = kosaraju_scc(&graph).into_iter().filter(|component| component.len() > 1);
    components.map(|component| component.into_iter().map(|node| graph[node]).collect()).collect()
}

fn shortest(pasts: &CausalOrder<'_, '_>, superseded: &Superseded, component: &[OpId]) -> Option<Vec<Hop>> {
    let mut component = component.to_vec();
    component.sort_unstable();
    let within = |op_id: &OpId| component.binary_search(op_id).is_ok();
    let steps =
        component.iter().flat_map(|&later| superseded.of(later).iter().map(move |&earlier| (earlier, later)));
    let ways = steps.filter(|(earlier, _)| within(earlier)).take(TRIES).filter_map(|(earlier, later)| {
        pasts.way(earlier, |op_id| superseded.of(op_id).iter().copied(), |op_id| op_id == later)
    });
    ways.min_by_key(Vec::len)
}
