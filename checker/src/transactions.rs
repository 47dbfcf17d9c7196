//! How isolated transactions are: Elle's question, answered for whole histories.
//!
//! A transaction reads and writes several objects, and the answers of all of them say who must have come before whom. If
//! that closes a circle, no order of the transactions explains what they were told, and what the circle is made of says
//! which consistency models are refuted (Kingsbury and Alvaro, "Elle", VLDB 2020; Adya, "Weak Consistency", 1999).
//!
//! 1. [`reading`] takes every [`step`], and looks at what a transaction read of its own writes.
//! 2. [`versions`] orders the writes to each object: for `list-append` the longest read shows it; for `rw-register` who
//!    replaced what they had read. Answers that contradict each other by themselves are told as [`oddity`].
//! 3. [`graph`] holds who came before whom, and [`time`] adds real time. Strongly connected components have circles.
//! 4. Each [`component`] is judged by itself: [`search`] finds the shortest circle of each of the [`phenomena`].
//! 5. [`proof`] says why each step of a circle holds, so that [`evidence::dependencies`](crate::evidence::dependencies) can
//!    verify it from the history alone.
//!
//! **What is certain.** An operation that was never answered counts as soon as somebody read an effect of it, and before
//! that not at all; its end is unknown for ever, so it comes before nobody in time. Elements that no read shows come after
//! all that one does. For lists that leaves nothing open: a history without a finding is serializable (and strictly so, if
//! asked), with one exception, which is told as *unknown*. So it is for registers where every write says what it replaced. Else they say
//! less: where no circle is found, an order that explains every answer is made ([`witness`]), and where that fails, too, the answer is
//! *unknown*.
//!
//! This module must never conclude anything from reads that contradict each other, and must give the same answer whatever
//! the machine.

#![expect(
    clippy::cast_possible_truncation,
    reason = "all that is numbered here is less than four times what a history says, which is refused above 2³⁰"
)]

mod atom;
mod component;
mod graph;
mod lists;
mod oddity;
pub mod online;
mod phenomena;
mod proof;
mod reading;
mod registers;
mod rest;
mod search;
mod sensitivity;
mod shown;
mod step;
mod time;
mod versions;
mod witness;
mod writers;

use serde_json::{Value, json};

use component::Component;
use graph::{Edge, Edges, Graph, Relation, components};
use oddity::Oddity;
pub use phenomena::{LEVELS, Level, Phenomenon, Within, find};
use proof::Prover;
use reading::Reading;
pub use step::Objects;
use time::{Span, in_time};
use versions::Versions;

use crate::findings::Findings;
use crate::history::History;
use crate::linearizability::HistoryError;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, CheckResult};

/// The check that transactions are as isolated as a level asks. Its name in verdicts is `isolation`.
#[derive(Debug, Clone, Copy)]
pub struct Isolation {
    objects: Objects,
    level: &'static Level,
}

impl Isolation {
    /// Holds transactions on such objects to a level.
    #[must_use]
    pub fn new(objects: Objects, level: &'static Level) -> Self {
        Self { objects, level }
    }

    /// What holds this model to this promise; none where that is no question of isolation.
    #[must_use]
    pub fn of(model: &str, promise: &str) -> Option<Self> {
        let objects =
            [Objects::Lists, Objects::Registers].into_iter().find(|objects| objects.model() == model)?;
        Some(Self::new(objects, find(promise)?))
    }

    /// Whether a history is one of such transactions.
    ///
    /// # Errors
    ///
    /// What is wrong, and at which event.
    pub fn validate(objects: Objects, history: &History<'_>) -> Result<(), HistoryError> {
        Reading::new(objects, history.operations()).map(|_| ()).map_err(Into::into)
    }

    /// What the steps say, and the versions of which that speaks.
    fn answer(&self, reading: &Reading<'_, '_>, budget: &Budget) -> (CheckResult, Versions) {
        let mut odd = Vec::new();
        let versions = Versions::new(reading, &mut odd);
        let timed = reading.operations.iter().any(|operation| operation.invocation.time > 0);
        let prover = Prover { reading, versions: &versions, timed };
        let (findings, refuted) = (Findings::new(), vec![false; LEVELS.len()]);
        let answer = Judgement { level: self.level, prover, findings, refuted }.all(&odd, budget);
        (answer, versions)
    }
}

impl Check for Isolation {
    fn name(&self) -> &'static str {
        "isolation"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        let reading = match Reading::new(self.objects, history.operations()) {
            Ok(reading) => reading,
            Err(error) => return CheckResult::undecided(error.to_string()),
        };
        self.answer(&reading, budget).0
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, history, plan)
    }
}

/// An answer in the making.
struct Judgement<'c, 'a, 'h> {
    level: &'static Level,
    prover: Prover<'c, 'a, 'h>,
    findings: Findings,
    /// Of each of [`LEVELS`]: whether the history refutes it.
    refuted: Vec<bool>,
}

impl Judgement<'_, '_, '_> {
    fn all(mut self, odd: &[Oddity], budget: &Budget) -> CheckResult {
        let (reading, versions) = (self.prover.reading, self.prover.versions);
        self.oddities(odd);
        let happened = versions.happened(reading);
        let room = 2 * (reading.reads.len() + reading.writes.len()) + 3 * reading.operations.len();
        let mut edges = Edges::with_room(reading.operations.len() as u32, room);
        versions.relate(reading, &happened, &mut edges);
        let data = edges.nodes;
        let took_place = (0..reading.operations.len() as u32).filter(|&at| happened[at as usize]);
        let spans = took_place.map(|at| Span::of(reading.operation(at), at));
        in_time(&mut edges, &spans.collect::<Vec<Span>>(), Relation::RealTime, 0);
        let components = entangled(&edges, data);
        for (nodes, edges) in &components {
            self.component(&Component::new(reading, versions, nodes, edges), budget);
        }
        self.ambiguities();
        if let Versions::Registers(registers) = versions
            && reading.past.until.is_none()
            && self.level.forbids > Phenomenon::CircularInformation
        {
            let unplaced = registers.unplaced(reading, &happened);
            self.findings.stat("writes_without_a_place", unplaced);
            let is_known = unplaced == 0 && registers.are_in_order();
            if !is_known && !self.is_refuted(self.level) && !self.is_explained(&happened, &edges, data) {
                self.findings.undecided(format!(
                    "neither a cycle nor a valid serial order was found: the version order of {unplaced} \
                     blind writes is unknown, because their transactions did not read the key first"
                ));
            }
        }
        self.figures(&happened, components.len());
        self.findings.answer()
    }

    /// What is wrong without any circle.
    fn oddities(&mut self, odd: &[Oddity]) {
        for oddity in odd {
            self.refute(oddity.phenomenon(), Within::Nothing);
            if !self.level.is_refuted_by(oddity.phenomenon(), Within::Nothing) {
                continue;
            }
            let Prover { reading, timed, .. } = self.prover;
            let index = |&at: &u32| reading.operation(at).index;
            let ops = oddity.transactions(reading).iter().map(index).collect();
            self.findings.anomaly(oddity.kind(), None, ops, Vec::new(), || oddity.explain(reading, timed));
        }
    }

    /// The circles of a component: those that refute the level are told, the others counted.
    fn component(&mut self, component: &Component<'_, '_, '_>, budget: &Budget) {
        let (circles, open) = component.circles(budget.steps / 8);
        let mut told = false;
        for circle in &circles {
            self.refute(circle.phenomenon, circle.within);
            if self.level.is_refuted_by(circle.phenomenon, circle.within) {
                told = true;
                let kind = proof::name(circle.phenomenon, circle.within);
                let prover = &self.prover;
                self.findings.proof(kind, || prover.anomaly(circle));
            }
        }
        if !told && open.contains(&self.level.forbids) {
            let members = component.members().len();
            self.findings.undecided(format!(
                "the step budget ran out while classifying the dependency cycles among {members} \
                 transactions"
            ));
        }
        if !told && self.level.forbids == Phenomenon::Nonadjacent {
            self.concurrent_appends(component);
        }
    }

    /// Two transactions that append to one list must not overlap under snapshot isolation. If no read shows what they
    /// appended, nobody knows which came first; that matters only where they are in one component.
    fn concurrent_appends(&mut self, component: &Component<'_, '_, '_>) {
        let (Versions::Lists(lists), reading) = (self.prover.versions, self.prover.reading) else { return };
        let mut keys: Vec<(u32, u32)> = component
            .members()
            .iter()
            .flat_map(|&member| reading.writes_of(member))
            .filter(|&(write, at)| lists.place(at) == reading::NONE && lists.is_clear(write.key))
            .map(|(write, _)| (write.key, write.by))
            .collect();
        keys.sort_unstable();
        keys.dedup();
        if keys.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            self.findings.undecided(
                "transactions in a dependency cycle appended elements to one list that no read returned, \
                 so their order is unknown; read every list once more at the end"
                    .to_owned(),
            );
        }
    }

    fn ambiguities(&mut self) {
        let reading = self.prover.reading;
        if let Versions::Lists(lists) = self.prover.versions
            && let Some(key) = lists.gap()
        {
            self.findings.undecided(format!(
                "reads returned only the tail of {}, and some positions appear in no read; read it more \
                 often",
                reading.name(key)
            ));
        }
        if let Some(&(one, other)) = reading.repeated.first() {
            let [one, other] = [one, other].map(|at| &reading.writes[at as usize]);
            let [first, second] = [one, other].map(|write| reading.operation(write.by).index);
            self.findings.undecided(format!(
                "the transactions of events {first} and {second} both wrote {} to {}, so reads of that \
                 value are ambiguous (there are {} such pairs); write each value once",
                crate::wording::clipped(&reading.value(one.value).to_string()),
                reading.name(one.key),
                reading.repeated.len()
            ));
        }
    }

    /// Whether an order of all transactions is found that the level allows.
    fn is_explained(&self, happened: &[bool], edges: &Edges, data: u32) -> bool {
        let (reading, versions) = (self.prover.reading, self.prover.versions);
        let is_member = |node: &u32| happened.get(*node as usize).is_none_or(|happened| *happened);
        let nodes: Vec<u32> = (0..data).filter(is_member).collect();
        let among =
            |edge: &&Edge| edge.from < data && edge.to < data && is_member(&edge.from) && is_member(&edge.to);
        let edges: Vec<Edge> = edges.all.iter().filter(among).copied().collect();
        let whole = Component::new(reading, versions, &nodes, &edges);
        witness::explained(reading, &whole.graph(self.level.within), whole.members())
    }

    fn refute(&mut self, phenomenon: Phenomenon, within: Within) {
        for (level, refuted) in LEVELS.iter().zip(&mut self.refuted) {
            *refuted |= level.is_refuted_by(phenomenon, within);
        }
    }

    fn is_refuted(&self, level: &Level) -> bool {
        LEVELS.iter().zip(&self.refuted).any(|(other, refuted)| other == level && *refuted)
    }

    fn figures(&mut self, happened: &[bool], components: usize) {
        let names = |is_refuted: bool| -> Value {
            let of = LEVELS.iter().zip(&self.refuted).filter(|(_, refuted)| **refuted == is_refuted);
            of.map(|(level, _)| level.name).collect()
        };
        let (refuted, allowed) = (names(true), names(false));
        let reading = self.prover.reading;
        let untested = untested(reading);
        let findings = &mut self.findings;
        findings.stat("transactions", happened.iter().filter(|happened| **happened).count());
        findings.stat("components", components);
        findings.stat("refuted", refuted);
        findings.stat("allowed", allowed);
        if !untested.is_empty() {
            findings.stat("could_not_be_refuted", json!(untested));
        }
    }
}

/// The components with more than one node: their nodes below `data`, and the edges between these. In the order of their
/// first nodes.
fn entangled(edges: &Edges, data: u32) -> Vec<(Vec<u32>, Vec<Edge>)> {
    let graph = Graph::new(edges);
    let number = components(graph.nodes(), |node, next| {
        let to = graph.from(node).get(*next as usize)?.0;
        *next += 1;
        Some(to)
    });
    let mut size = vec![0_u32; number.len() + 1];
    number.iter().for_each(|&component| size[component as usize] += 1);
    let mut place = vec![reading::NONE; size.len()];
    let mut found: Vec<(Vec<u32>, Vec<Edge>)> = Vec::new();
    for node in (0..data).filter(|&node| size[number[node as usize] as usize] > 1) {
        let place = &mut place[number[node as usize] as usize];
        if *place == reading::NONE {
            *place = found.len() as u32;
            found.push((Vec::new(), Vec::new()));
        }
        found[*place as usize].0.push(node);
    }
    if found.is_empty() {
        return found;
    }
    for edge in edges.all.iter().filter(|edge| edge.from < data && edge.to < data) {
        let component = number[edge.from as usize];
        if component == number[edge.to as usize] && size[component as usize] > 1 {
            found[place[component as usize] as usize].1.push(*edge);
        }
    }
    found
}

/// Levels that no answer could have refuted, whatever the system did, and why.
fn untested(reading: &Reading<'_, '_>) -> Vec<&'static str> {
    let mut reasons = Vec::new();
    if reading.reads.is_empty() {
        reasons.push("anything: no transaction read");
        return reasons;
    }
    if !reading.reads.windows(2).any(|pair| pair[0].by == pair[1].by) {
        reasons.push("read-atomic: no transaction read two objects");
    }
    if !reading.reads.iter().any(|read| reading.writes_of(read.by).next().is_some()) {
        reasons.push("serializable beyond snapshot-isolation: no transaction read one object and wrote another, so there \
                      is no write skew");
    }
    reasons
}
