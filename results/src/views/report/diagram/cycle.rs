//! Transactions as a graph: a box for each, with the steps that matter, and an arrow for each dependency of a cycle.
//!
//! Findings that have no cycle get the same boxes, with the contradicting steps marked.

mod conflict;
mod edges;
mod layout;
mod transaction;

use std::collections::BTreeSet;

use growler_checker::anomaly::dynamodb::{
    CONDITION_CHECK_IGNORED, PARTIAL_TRANSACTION, TOKEN_MISMATCH_ACCEPTED,
};
use growler_checker::anomaly::{Anomaly, Dependency, DependencyKind, LOST_WRITE};
use growler_checker::finding::facts::isolation::{IsolationFacts, Write};
use serde::Serialize;

use super::{Diagram, Subject};
use crate::files::contents::Contents;
use conflict::Boxes;
use edges::{Edge, pause};
use layout::{Card, Graph};
use transaction::{Transaction, key_name};

/// The most boxes in a graph. In a longer cycle the last box represents all the rest.
const BOXES_MAX: usize = 12;

/// The most edges that get a sentence.
const SENTENCES_MAX: usize = 60;

#[derive(Debug, Serialize)]
struct View {
    headline: String,
    graph: Graph,
    edges: Vec<Edge>,
    /// The number of edges that get no sentence.
    omitted: usize,
    /// Whether the cycle assumes one of several possible orders of the writes.
    assumed: bool,
}

pub(super) fn draw(subject: Subject<'_>, facts: Option<&IsolationFacts>) -> Option<Diagram> {
    let Subject { finding, contents, .. } = subject;
    let anomaly = &finding.anomaly;
    let view = match anomaly.dependencies.len() {
        0 => without_cycle(anomaly, facts?, contents),
        1 => None,
        _ => cycle(anomaly, facts, contents),
    }?;
    Some(Diagram::new("cycle.html", &view))
}

/// The transactions with these operation indexes, named `T1`, `T2`, … in this order. `None` if an index is repeated, is not in
/// the history, or is not a transaction's.
fn transactions<'h>(
    contents: &Contents<'h>,
    indexes: impl Iterator<Item = u64>,
) -> Option<Vec<Transaction<'h>>> {
    let mut seen = BTreeSet::new();
    let named = indexes.zip(1..).map(|(index, number)| {
        Transaction::new(*contents.operation(index).filter(|_| seen.insert(index))?, number)
    });
    named.collect()
}

/// The write that a finding reports as lost, or as missing from a partly applied transaction, and whether it was read before
/// it was lost. `None` for other findings.
fn lost<'f>(anomaly: &Anomaly, facts: &'f IsolationFacts) -> Option<(&'f Write, bool)> {
    match facts {
        IsolationFacts::LostWrite { loss, .. } => Some((&loss.write, loss.last_seen.is_some())),
        IsolationFacts::DependencyCycle { unseen: Some(write), .. } => {
            [PARTIAL_TRANSACTION, LOST_WRITE].contains(&anomaly.kind.as_str()).then_some((write, false))
        }
        _ => None,
    }
}

/// Whether the cycle holds for only one of several possible orders of the writes. Without `facts`, that is inferred if
/// the anomaly cites more transactions than this cycle and the witnesses of its edges use.
fn is_assumed(anomaly: &Anomaly, facts: Option<&IsolationFacts>) -> bool {
    let used: BTreeSet<u64> =
        anomaly.dependencies.iter().flat_map(|edge| edge.witness.into_iter().chain([edge.before])).collect();
    facts.and_then(IsolationFacts::cycle).map_or(used.len() < anomaly.ops.len(), |cycle| cycle.case_count > 1)
}

/// Builds the headline, the graph and the edges' sentences for a dependency cycle. `None` if the dependencies do not form a
/// cycle, or do not match the history.
fn cycle(anomaly: &Anomaly, facts: Option<&IsolationFacts>, contents: &Contents<'_>) -> Option<View> {
    let dependencies = &anomaly.dependencies;
    let count = dependencies.len();
    if (0..count).any(|at| dependencies[at].after != dependencies[(at + 1) % count].before) {
        return None;
    }
    // The finding's explanation numbers the transactions in the same order.
    let mut members = transactions(contents, dependencies.iter().map(|edge| edge.before))?;
    let assumed = is_assumed(anomaly, facts);
    let mut edges = Vec::new();
    for (at, dependency) in dependencies.iter().enumerate() {
        let [before, after] = members.get_disjoint_mut([at, (at + 1) % count]).ok()?;
        let witness = dependency.witness.filter(|_| at < SENTENCES_MAX).and_then(|op| contents.operation(op));
        edges.push(Edge::new(dependency, before, after, witness.and_then(|op| Transaction::new(*op, 0)))?);
    }
    let unapplied = facts.and_then(|facts| lost(anomaly, facts)).and_then(|(write, was_seen)| {
        let at = members.iter().position(|member| write.op.index() == Some(member.op.index))?;
        Some((at, Boxes { name: &anomaly.kind, members: &mut members }.unapplied(write, was_seen)?))
    });
    if !edges.iter().any(|edge| edge.marked) {
        // No `rw` edge is highlighted, so highlight the edge into the transaction whose write is missing, or else the
        // one that closes the cycle.
        let target = unapplied.as_ref().map_or(0, |(at, _)| *at);
        edges[(target + count - 1) % count].marked = true;
    }
    let headline = reused_token(anomaly, &members)
        .or(unapplied.map(|(_, headline)| headline))
        .unwrap_or_else(|| cycle_headline(anomaly, &members, assumed));
    // In a long cycle, one last box represents the transactions that do not fit.
    let drawn = if count > BOXES_MAX { BOXES_MAX - 1 } else { count };
    let mut cards: Vec<Card> = members[..drawn].iter().map(Transaction::card).collect();
    let mut labels: Vec<_> = edges[..drawn].iter().map(Edge::label).collect();
    if drawn < count {
        cards.push(Card::folded(drawn + 1, count));
        labels.push(edges[count - 1].label());
    }
    edges.truncate(SENTENCES_MAX);
    Some(View { headline, graph: layout::ring(cards, labels), omitted: count - edges.len(), edges, assumed })
}

fn without_cycle(anomaly: &Anomaly, facts: &IsolationFacts, contents: &Contents<'_>) -> Option<View> {
    let mut members = transactions(contents, conflict::members(facts).into_iter())?;
    let marked = Boxes { name: &anomaly.kind, members: &mut members }.mark(facts)?;
    let headline = reused_token(anomaly, &members).unwrap_or(marked);
    let graph = layout::row(members.iter().map(Transaction::card).collect());
    Some(View { headline, graph, edges: Vec::new(), omitted: 0, assumed: false })
}

/// The headline for a transaction that was accepted although it reused a `ClientRequestToken`. `None` for other
/// findings.
fn reused_token(anomaly: &Anomaly, members: &[Transaction<'_>]) -> Option<String> {
    let is_reused = |member: &&Transaction<'_>| member.op.via() == Some("used-token");
    let reused = members.iter().find(is_reused).filter(|_| anomaly.kind == TOKEN_MISMATCH_ACCEPTED)?;
    Some(format!("{} reused another transaction’s ClientRequestToken, and was acknowledged", reused.title()))
}

/// A headline that describes a cycle by the kinds of its edges, such as a write skew. `members` has the source of each
/// dependency, in the same order. If `assumed`, the cycle holds for only one possible order of the writes, and the headline
/// presents it as an example.
fn cycle_headline(anomaly: &Anomaly, members: &[Transaction<'_>], assumed: bool) -> String {
    use DependencyKind::{Anti, Item, Read, RealTime, Session, Update, Write};

    if assumed {
        return "Every possible order of the writes leads to a cycle, such as this one".to_owned();
    }
    let count = members.len();
    let is_miss = |edge: &&Dependency| matches!(edge.kind, Anti | Update);
    let misses = anomaly.dependencies.iter().filter(is_miss).count();
    // Rotate the cycle to start at the first read that missed a write, so that one pattern below matches all its
    // rotations.
    let start = anomaly.dependencies.iter().position(|edge| is_miss(&edge)).unwrap_or(0);
    let edge = |at: usize| &anomaly.dependencies[(start + at) % count];
    let member = |at: usize| &members[(start + at) % count];
    let key = |at: usize| edge(at).key.as_ref().map(key_name).unwrap_or_default();
    let (title, one, other) = (member(0).title(), &member(0).name, &member(1).name);
    let (first, second, same_key) = (key(0), key(1), edge(0).key == edge(1).key);
    let kinds: Vec<_> = (0..count).map(|at| edge(at).kind).collect();
    match kinds[..] {
        [Anti, Anti] if anomaly.kind == CONDITION_CHECK_IGNORED => {
            format!(
                "{title} and {other} both committed, but each one’s write breaks the other’s ConditionCheck"
            )
        }
        [Anti, ..] if anomaly.kind == CONDITION_CHECK_IGNORED && misses == 1 => {
            format!(
                "{title} committed, although {other} had changed {first}, which its ConditionCheck covers"
            )
        }
        [Anti | Update, RealTime | Item | Session] => {
            let pause = pause(member(1), member(0)).map(|pause| format!("{pause} ")).unwrap_or_default();
            format!("{title} missed {other}’s write to {first}, acknowledged {pause}before {one} began")
        }
        [Anti | Update, Read] if same_key => {
            format!("{title} saw {first} both before and after a write of {other}")
        }
        [Anti | Update, Read] => {
            format!("{title} saw only part of {other}: its write to {second}, but not its write to {first}")
        }
        [Anti | Update, Write | Update] if same_key => {
            format!("Lost update: {title} updated {first} without seeing {other}’s write to it")
        }
        [Anti | Update, Anti | Update] => {
            format!("Write skew: {title} and {other} both committed, but each missed the other’s write")
        }
        [Write, Write] if !same_key => {
            format!("{title} and {other} were applied in one order to {first}, and in the other to {second}")
        }
        [Read, Read] => format!("{title} and {other} each read the other’s write"),
        [Anti, Read, Anti, Read] => format!(
            "Long fork: {title} and {} saw the writes of {other} and {} in opposite orders",
            member(2).name,
            member(3).name
        ),
        _ if misses == 1 => {
            format!("{title} missed {other}’s write to {first}, although it must come after {other}")
        }
        _ => format!("No serial order explains these {count} transactions: each must come before the next"),
    }
}
