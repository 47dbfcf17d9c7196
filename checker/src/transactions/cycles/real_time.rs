//! The real-time edges of the isolation check's dependency graph, whose number does not grow with concurrency. A *joint* is
//! an auxiliary node that only forwards edges. `members` are the transactions in the graph.
//!
//! Points in time form a chain of joints. A completion has an edge to the next joint, and an invocation has an edge from
//! the previous one, so there are at most three edges per transaction. If 1,000 transactions complete before 1,000 others
//! begin, one joint and 2,000 edges replace a million edges.

use std::collections::BTreeMap;

use crate::history::{Operation, Outcome};
use crate::transactions::graph::{Edges, Relation};
use crate::transactions::observations::ParsedHistory;
use crate::transactions::phenomena::Within;

/// A transaction's graph node, and the positions in the history of its invocation and completion. `end` is `None` unless it was
/// acknowledged.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    pub(crate) node: u32,
    pub(crate) call: u32,
    pub(crate) end: Option<u32>,
}

impl Span {
    /// The span of a transaction whose graph node is `node`. An unacknowledged one has no end, because it may commit at any
    /// later time.
    pub(crate) fn of(operation: &Operation<'_>, node: u32) -> Self {
        let end = operation.ret.filter(|_| operation.outcome() == Outcome::Ok);
        Self { node, call: operation.call as u32, end: end.map(|end| end as u32) }
    }
}

/// Adds paths through joints from each of these transactions to those invoked after it was acknowledged, labelled with
/// `relation` and `key`. O(n log n).
pub(crate) fn in_time(edges: &mut Edges, spans: &[Span], relation: Relation, key: u32) {
    // Packs position, node and kind of event into one integer, which sorts by position.
    let moment = |position: u32, node: u32, ends: bool| {
        (u64::from(position) << 33) | (u64::from(node) << 1) | u64::from(ends)
    };
    let mut moments: Vec<u64> = spans.iter().map(|span| moment(span.call, span.node, false)).collect();
    moments.extend(spans.iter().filter_map(|span| Some(moment(span.end?, span.node, true))));
    moments.sort_unstable();
    // The latest joint, and whether a transaction was invoked after it.
    let (mut last, mut is_past) = (None, false);
    for moment in moments {
        let node = ((moment >> 1) & u64::from(u32::MAX)) as u32;
        if moment & 1 == 0 {
            if let Some(joint) = last {
                edges.add(joint, node, Relation::On, key);
                is_past = true;
            }
            continue;
        }
        let joint = match last.filter(|_| !is_past) {
            Some(joint) => joint,
            None => {
                let next = edges.joint();
                if let Some(before) = last {
                    edges.add(before, next, Relation::On, key);
                }
                (last, is_past) = (Some(next), false);
                next
            }
        };
        edges.add(node, joint, relation, key);
    }
}

/// Adds the session, per-item or real-time edges that `within` requires among `members`. Node `n` must be `members[n]`.
pub(crate) fn order(parsed: &ParsedHistory<'_>, members: &[u32], within: Within, edges: &mut Edges) {
    let Some(relation) = within.relation() else { return };
    let mut groups: BTreeMap<Option<u64>, Vec<Span>> = BTreeMap::new();
    for (&member, node) in members.iter().zip(0..) {
        let operation = parsed.operation(member);
        let span = Span::of(operation, node);
        match within {
            Within::Sessions => groups.entry(operation.session()).or_default().push(span),
            Within::Items => {
                for key in parsed.keys_of(member) {
                    groups.entry(Some(key.into())).or_default().push(span);
                }
            }
            Within::Nothing | Within::RealTime => groups.entry(None).or_default().push(span),
        }
    }
    for (group, spans) in groups {
        let key = group.filter(|_| within == Within::Items).unwrap_or(0);
        in_time(edges, &spans, relation, key as u32);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::graph::Graph;

    /// The transactions that follow this one, directly or through joints.
    fn after(graph: &Graph, node: u32, transactions: u32) -> Vec<u32> {
        let (mut open, mut found) = (vec![node], Vec::new());
        while let Some(node) = open.pop() {
            for &(to, _) in graph.from(node) {
                if to < transactions { found.push(to) } else { open.push(to) }
            }
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    #[test]
    fn whoever_began_after_an_end_comes_after_it_and_nobody_else() {
        let spans = [(0, Some(3)), (1, Some(2)), (4, None), (5, Some(6)), (7, Some(8))];
        let spans: Vec<_> =
            spans.iter().zip(0..).map(|(&(call, end), node)| Span { node, call, end }).collect();
        let mut edges = Edges::new(5);
        in_time(&mut edges, &spans, Relation::RealTime, 0);
        assert!(edges.all.len() <= 3 * spans.len());
        let graph = Graph::new(&edges);
        for span in &spans {
            let expected = spans.iter().filter(|other| span.end.is_some_and(|end| end < other.call));
            let expected: Vec<_> = expected.map(|other| other.node).collect();
            assert_eq!(after(&graph, span.node, 5), expected, "{span:?}");
        }
    }
}
