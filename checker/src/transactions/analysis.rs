//! Runs the stages of the isolation check, and collects their findings and the state of each level.

use serde_json::json;

use super::component::Component;
use super::graph::{Edge, Edges, Graph, Relation, components};
use super::oddity::Oddity;
use super::phenomena::{LEVELS, Level, Phenomenon, Strength, Within};
use super::proof::{self, Prover};
use super::reading::{self, Reading};
use super::registers::Registers;
use super::time::{Span, in_time};
use super::versions::Versions;
use super::{inference, witness};
use crate::findings::Findings;
use crate::history::Outcome;
use crate::verdict::{Anomaly, Budget, CheckResult};

/// What the steps say, and the versions of which that speaks.
pub(super) fn analyze(
    level: &'static Level,
    reading: &Reading<'_, '_>,
    budget: &Budget,
) -> (CheckResult, Versions) {
    let mut odd = Vec::new();
    let versions = Versions::new(reading, &mut odd);
    let timed = reading.operations.iter().any(|operation| operation.invocation.time > 0);
    let prover = Prover { reading, versions: &versions, timed };
    let (findings, refuted) = (Findings::new(), vec![false; LEVELS.len()]);
    let answer = Judgement { level, prover, findings, undecided: refuted.clone(), refuted }.all(&odd, budget);
    (answer, versions)
}

/// An answer in the making.
struct Judgement<'c, 'a, 'h> {
    level: &'static Level,
    prover: Prover<'c, 'a, 'h>,
    findings: Findings,
    /// Of each of [`LEVELS`]: whether the history refutes it.
    refuted: Vec<bool>,
    /// Of each of [`LEVELS`]: whether it depends on a search that was not run or did not finish.
    undecided: Vec<bool>,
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
        let is_lost_update = |oddity: &Oddity| matches!(oddity, Oddity::LostUpdate { .. });
        let mut cycles = Vec::from_iter(
            odd.iter().any(is_lost_update).then_some(Strength(Phenomenon::Single, Within::Nothing)),
        );
        for (nodes, edges) in &components {
            cycles.extend(self.component(&Component::new(reading, versions, nodes, edges), budget));
        }
        self.ambiguities();
        if let Versions::Registers(registers) = versions
            && reading.past.until.is_none()
        {
            self.blind_writes(registers, &happened, &cycles, components.is_empty(), budget);
            self.null_reads(registers, &happened, &edges, data);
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
    fn component(&mut self, component: &Component<'_, '_, '_>, budget: &Budget) -> Vec<Strength> {
        let (circles, open) = component.circles(budget.steps / 8);
        // The weak levels assume that there is no G1c.
        let is_open = |level: &Level| {
            open.iter().any(|&open| {
                open == level.forbids || (open < level.forbids && level.forbids < Phenomenon::Single)
            })
        };
        self.leave_undecided(is_open);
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
        if !told && is_open(self.level) {
            let members = component.members().len();
            self.findings.undecided(format!(
                "the step budget ran out while classifying the dependency cycles among {members} \
                 transactions"
            ));
        }
        let cycles: Vec<Strength> =
            circles.iter().map(|circle| Strength(circle.phenomenon, circle.within)).collect();
        if self.has_unordered_appends(component) {
            let is_open = |strength: Strength| strength.0 == Phenomenon::Nonadjacent;
            self.infer(component.members().iter().copied(), &cycles, is_open, budget);
        }
        cycles
    }

    /// Decides the levels that depend on more of the version order than reads show.
    fn blind_writes(
        &mut self,
        registers: &Registers,
        happened: &[bool],
        cycles: &[Strength],
        is_acyclic: bool,
        budget: &Budget,
    ) {
        let unplaced = registers.unplaced(self.prover.reading, happened);
        self.findings.stat("writes_without_a_place", unplaced);
        let is_known = unplaced == 0 && registers.are_in_order();
        if !(is_known && is_acyclic) {
            // The graph relates a read only to the next version, but the weak levels concern all later ones.
            let is_open = |strength: Strength| !is_known || strength.0 < Phenomenon::Single;
            self.infer(
                (0..happened.len() as u32).filter(|&at| happened[at as usize]),
                cycles,
                is_open,
                budget,
            );
        }
    }

    /// Decides the open levels that these known cycles do not already refute.
    fn infer(
        &mut self,
        members: impl Iterator<Item = u32>,
        cycles: &[Strength],
        is_open: impl Fn(Strength) -> bool,
        budget: &Budget,
    ) {
        let Prover { reading, versions, .. } = self.prover;
        let members: Vec<u32> = members
            .filter(|&member| match reading.operation(member).outcome() {
                Outcome::Ok => true,
                // An ambiguous read does not prove that it committed.
                Outcome::Info => reading.writes_of(member).all(|(write, _)| versions.is_clear(write.key)),
                Outcome::Fail => false,
            })
            .collect();
        let is_open =
            |strength: Strength| is_open(strength) && !cycles.iter().any(|&cycle| strength.includes(cycle));
        let wanted = self.level.strength();
        let inferred = inference::infer((reading, versions), &members, wanted, is_open, budget);
        for found in &inferred.refutations {
            self.refute(found.strength.0, found.strength.1);
            if wanted.includes(found.strength) {
                let (kind, prover) = (proof::name(found.phenomenon(), found.strength.1), &self.prover);
                self.findings.proof(kind, || Anomaly {
                    irreducible: found.is_minimal,
                    ..prover.explain(kind, &found.cases)
                });
            }
        }
        self.leave_undecided(|level| inferred.undecided.contains(&level.strength()));
        if let Some(&Strength(phenomenon, within)) =
            inferred.undecided.iter().find(|&&open| wanted.includes(open))
        {
            self.findings.undecided(format!(
                "{} was neither found nor ruled out: the budget ran out while searching the order of writes among {} \
                 transactions; reading each key before writing it makes that search unnecessary",
                proof::name(phenomenon, within),
                members.len()
            ));
        }
    }

    /// A read of null may have seen the initial state or a write of null. Only a serial order then proves a level.
    fn null_reads(&mut self, registers: &Registers, happened: &[bool], edges: &Edges, data: u32) {
        let (reading, wanted) = (self.prover.reading, self.level);
        let Some(read) =
            reading.reads.iter().find(|read| read.seen.is_null() && !registers.begins_empty(read.key))
        else {
            return;
        };
        let matters = |level: &Level| level.forbids > Phenomenon::CircularInformation;
        let is_open = matters(wanted) && !self.is_refuted(wanted);
        let is_proven = is_open && self.is_explained(happened, edges, data);
        self.leave_undecided(|level| matters(level) && !(is_proven && wanted.within.includes(level.within)));
        if is_open && !is_proven {
            self.findings.undecided(format!(
                "a transaction wrote the initial value (null by default) to {}, so reads of that value are ambiguous; \
                 write each value once",
                reading.name(read.key)
            ));
        }
    }

    /// Two transactions that append to one list must not overlap under snapshot isolation. If no read shows what they
    /// appended, nobody knows which came first; that matters only where they are in one component.
    fn has_unordered_appends(&self, component: &Component<'_, '_, '_>) -> bool {
        let (Versions::Lists(lists), reading) = (self.prover.versions, self.prover.reading) else {
            return false;
        };
        let mut keys: Vec<(u32, u32)> = component
            .members()
            .iter()
            .flat_map(|&member| reading.writes_of(member))
            .filter(|&(write, at)| lists.place(at) == reading::NONE && lists.is_clear(write.key))
            .map(|(write, _)| (write.key, write.by))
            .collect();
        keys.sort_unstable();
        keys.dedup();
        keys.windows(2).any(|pair| pair[0].0 == pair[1].0)
    }

    fn ambiguities(&mut self) {
        let reading = self.prover.reading;
        if let Versions::Lists(lists) = self.prover.versions
            && let Some(key) = lists.gap()
        {
            self.leave_undecided(|_| true);
            self.findings.undecided(format!(
                "reads returned only the tail of {}, and some positions appear in no read; read it more \
                 often",
                reading.name(key)
            ));
        }
        if let Some(&(one, other)) = reading.repeated.first() {
            self.leave_undecided(|_| true);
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

    fn leave_undecided(&mut self, is_affected: impl Fn(&Level) -> bool) {
        LEVELS
            .iter()
            .zip(&mut self.undecided)
            .for_each(|(level, undecided)| *undecided |= is_affected(level));
    }

    fn is_refuted(&self, level: &Level) -> bool {
        LEVELS.iter().zip(&self.refuted).any(|(other, refuted)| other == level && *refuted)
    }

    fn figures(&mut self, happened: &[bool], components: usize) {
        let (mut refuted, mut undecided, mut allowed) = (Vec::new(), Vec::new(), Vec::new());
        for (at, level) in LEVELS.iter().enumerate() {
            match (self.refuted[at], self.undecided[at]) {
                (true, _) => refuted.push(level.name),
                (false, true) => undecided.push(level.name),
                (false, false) => allowed.push(level.name),
            }
        }
        let reading = self.prover.reading;
        let untested = untested(reading);
        let findings = &mut self.findings;
        findings.stat("transactions", happened.iter().filter(|happened| **happened).count());
        findings.stat("components", components);
        findings.stat("refuted", refuted);
        findings.stat("allowed", allowed);
        if !undecided.is_empty() {
            findings.stat("undecided", undecided);
        }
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
