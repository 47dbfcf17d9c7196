//! The facts of a dependency cycle, and its sentences.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation.

use super::step::{Read, Write};
use crate::anomaly::{Dependency, DependencyKind};
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::quoted;
use crate::history::Outcome;
use serde_json::Value;

facts! {
    /// Transactions that form a dependency cycle however their writes are ordered. Where reads do not show that order,
    /// the proof splits into cases, each of which assumes an order and has a cycle of its own.
    struct Cycle {
        /// The transactions of `cases`. The explanation calls them T1, T2 and so on, in this order.
        transactions: Vec<Op>,
        /// The first few cases. If reads show the order of the writes, there is only one.
        cases: Vec<Case>,
        case_count: usize,
    }

    /// One case of the proof: the cycle of `edges` exists if the writes are in the `assumed` order.
    struct Case { assumed: Vec<Order>, edges: Vec<Edge> }

    struct Order { earlier: Write, later: Write }

    /// One edge of a dependency cycle: why one transaction precedes another.
    enum Edge {
        /// A read shows the later append after the earlier one.
        ListOrder { earlier: Write, later: Write, read: Read },
        /// A read shows the earlier append, and no read that counts shows the later one.
        UnreadAppend { earlier: Write, later: Write, read: Read },
        /// The later writer read the earlier value.
        Replaced { earlier: Write, later: Write },
        /// The case assumes this order.
        AssumedOrder { earlier: Write, later: Write },
        Observed { write: Write, read: Read },
        /// An anti-dependency: `read` did not see `write`. `updates` is true if the reader also wrote the key.
        Missed { read: Read, write: Write, updates: bool },
        Session { before: Op, after: Op },
        /// Real time, between transactions that share a key.
        SharedKey { before: Op, after: Op, key: Value },
        RealTime { before: Op, after: Op },
    }
}

impl Edge {
    /// The transaction that comes first, and the other one.
    fn ends(&self) -> (Op, Op) {
        match self {
            Self::ListOrder { earlier, later, .. }
            | Self::UnreadAppend { earlier, later, .. }
            | Self::Replaced { earlier, later }
            | Self::AssumedOrder { earlier, later } => (earlier.op, later.op),
            Self::Observed { write, read } => (write.op, read.op),
            Self::Missed { read, write, .. } => (read.op, write.op),
            Self::Session { before, after }
            | Self::SharedKey { before, after, .. }
            | Self::RealTime { before, after } => (*before, *after),
        }
    }

    /// The edge as a public `Dependency`, which the verifier reads. Its `because` is filled in later. None if either
    /// end is the initial state.
    pub(crate) fn dependency(&self) -> Option<Dependency> {
        let (kind, key, writes, witness) = match self {
            Self::ListOrder { earlier, later, read } | Self::UnreadAppend { earlier, later, read } => {
                (DependencyKind::Write, Some(&later.key), vec![earlier, later], read.op.index())
            }
            Self::Replaced { earlier, later } | Self::AssumedOrder { earlier, later } => {
                (DependencyKind::Write, Some(&later.key), vec![earlier, later], None)
            }
            Self::Observed { write, .. } => (DependencyKind::Read, Some(&write.key), vec![write], None),
            Self::Missed { write, updates, .. } => {
                let kind = if *updates { DependencyKind::Update } else { DependencyKind::Anti };
                (kind, Some(&write.key), vec![write], None)
            }
            Self::Session { .. } => (DependencyKind::Session, None, Vec::new(), None),
            Self::SharedKey { key, .. } => (DependencyKind::Item, Some(key), Vec::new(), None),
            Self::RealTime { .. } => (DependencyKind::RealTime, None, Vec::new(), None),
        };
        let (before, after) = self.ends();
        let values = writes.into_iter().map(|write| write.value.clone()).collect();
        let (before, after, key) = (before.index()?, after.index()?, key.cloned());
        Some(Dependency { before, after, kind, key, values, witness, because: String::new() })
    }
}

impl Cycle {
    /// The edges of the first case, which are the finding's `dependencies`.
    pub(crate) fn edges(&self) -> &[Edge] {
        self.cases.first().map_or(&[], |case| &case.edges)
    }

    /// For each edge of the first case, a clause that says why its transactions are in that order, calling them T1, T2, etc.
    pub(super) fn reasons(&self, text: &Narrator<'_, '_>) -> Vec<String> {
        let labels = Labels::new(self, text);
        self.edges().iter().map(|edge| labels.because(edge)).collect()
    }

    pub(super) fn explain(&self, text: &Narrator<'_, '_>) -> String {
        let introduce = |(&op, number): (&Op, usize)| {
            let outcome = match text.outcome(op) {
                Some(Outcome::Fail) => ", which failed but was observed",
                Some(Outcome::Info) => ", which was not acknowledged but was observed",
                Some(Outcome::Ok) | None => "",
            };
            format!("T{number} is {}{outcome}", text.noun(op))
        };
        let introduced: Vec<String> = self.transactions.iter().zip(1..).map(introduce).collect();
        let mut sentence = format!(
            "These transactions form a dependency cycle{}{}, so each would have to precede itself. {}.",
            nickname(self.edges()),
            if self.case_count > 1 { " in every order of their writes" } else { "" },
            introduced.join("; "),
        );
        let labels = Labels::new(self, text);
        for case in &self.cases {
            sentence += &labels.case(case);
        }
        if self.case_count > self.cases.len() {
            sentence += &format!(" Every other order has a cycle too ({} cases in all).", self.case_count);
        }
        sentence
    }
}

/// Describes the edges of a cycle in terms of T1, T2 and so on.
struct Labels<'t, 'a, 'h> {
    text: &'t Narrator<'a, 'h>,
    numbers: std::collections::HashMap<Op, usize>,
}

impl<'t, 'a, 'h> Labels<'t, 'a, 'h> {
    fn new(cycle: &Cycle, text: &'t Narrator<'a, 'h>) -> Self {
        Self { text, numbers: cycle.transactions.iter().copied().zip(1..).collect() }
    }

    fn of(&self, op: Op) -> String {
        self.numbers.get(&op).map_or_else(|| self.text.who(op), |number| format!("T{number}"))
    }

    fn case(&self, case: &Case) -> String {
        let order = |Order { earlier, later }: &Order| {
            let [one, other] = [earlier, later].map(|write| self.of(write.op));
            format!("{one} {} before {other} {}", earlier.predicate(), later.predicate())
        };
        let orders: Vec<String> = case.assumed.iter().map(order).collect();
        let mut sentences = if orders.is_empty() {
            String::new()
        } else {
            format!(" Suppose that {}.", orders.join(", and "))
        };
        for (at, edge) in case.edges.iter().enumerate() {
            let (before, after) = edge.ends();
            let (before, after) = (self.of(before), self.of(after));
            let then = if at == 0 && !orders.is_empty() { "Then " } else { "" };
            sentences += &format!(" {then}{before} precedes {after}: {}.", self.because(edge));
        }
        sentences
    }

    fn because(&self, edge: &Edge) -> String {
        let (text, (before, after)) = (self.text, edge.ends());
        let (one, other) = (self.of(before), self.of(after));
        match edge {
            Edge::ListOrder { earlier, later, read } => format!(
                "{one} appended {} before {other} appended {}, since {}",
                quoted(&earlier.value),
                quoted(&later.value),
                read.clause(text, &[&earlier.value, &later.value])
            ),
            Edge::UnreadAppend { earlier, later, read } => format!(
                "{}, with the {} that {one} appended but without the {} that {other} appended",
                read.clause(text, &[&earlier.value]),
                quoted(&earlier.value),
                quoted(&later.value),
            ),
            Edge::Replaced { earlier, later } => format!(
                "{one} {}, and {other} read that value and then {}",
                earlier.predicate(),
                later.predicate()
            ),
            Edge::AssumedOrder { earlier, later } => {
                format!("{one} {} before {other} {}, by assumption", earlier.predicate(), later.predicate())
            }
            Edge::Observed { write, read } => {
                format!("{one} {}, and {other} {}", write.predicate(), read.predicate(text, &[&write.value]))
            }
            Edge::Missed { read, write, updates } => format!(
                "{one} {}, and did not see that {other} {}{}",
                read.predicate(text, &[]),
                write.predicate(),
                if *updates {
                    format!(", and {one} {} to that key too", write.verb())
                } else {
                    String::new()
                }
            ),
            Edge::Session { .. } => format!("{} ran them in that order", text.who(before)),
            Edge::SharedKey { key, .. } => {
                format!("{one} completed before {other} began, and both access key {}", quoted(key))
            }
            Edge::RealTime { .. } => format!("{one} completed before {other} began"),
        }
    }
}

/// The common name of a cycle with these edges, in parentheses after a space, such as ` (write skew)`. Empty if it has none.
fn nickname(edges: &[Edge]) -> &'static str {
    use DependencyKind::{Anti, Item, Read, RealTime, Update, Write};
    let mut steps: Vec<Dependency> = edges.iter().take(5).filter_map(Edge::dependency).collect();
    let start = steps.iter().position(|step| matches!(step.kind, Anti | Update)).unwrap_or(0);
    steps.rotate_left(start);
    let is_one_key = steps.iter().all(|step| step.key == steps[0].key);
    match steps.iter().map(|step| step.kind).collect::<Vec<_>>()[..] {
        [Anti, Anti] => " (write skew)",
        [Update, Write | Update] if is_one_key => " (a lost update)",
        [Anti, Read] if is_one_key => " (a non-repeatable read)",
        [Anti, Read] => " (a fractured read)",
        [Anti, RealTime | Item] => " (a stale read)",
        [Anti, Read, Anti, Read] => " (a long fork)",
        _ => "",
    }
}
