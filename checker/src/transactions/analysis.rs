//! Runs the stages of the isolation check, and collects their violations and the state of each isolation level (or *strength*).
//! *Culprits* are the reads or writes that a cycle is blamed on. *Direct* anomalies need no cycle. *Joints* are auxiliary nodes.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::component::{Component, Searched};
use super::composition::{ALLOWED, NOTHING_TESTED, REFUTED, UNDECIDED, UNTESTED};
use super::cycles::exclusion::Exclusions;
use super::cycles::real_time::{Span, in_time};
use super::cycles::search::{Step, culprits};
use super::direct_anomalies::DirectAnomaly;
use super::graph::{Edge, Edges, Graph, Relation, components};
use super::inference::{Inferred, Refutation};
use super::losses::stale_reads;
use super::observations::{self, ParsedHistory};
use super::phenomena::{LEVELS, Level, Phenomenon, Strength, Within};
use super::subhistory::CycleCase;
use super::versions::Versions;
use super::versions::registers::Registers;
use super::{inference, serial_order};
use crate::history::Outcome;
use crate::verdict::Budget;

/// Bounds the version-order searches after a violation: the most rounds, and the budget steps per transaction for each.
const ROUNDS: (u64, u64) = (12, 2_000);

/// One violation: the dependency cycles of one class, such as G-single, among some transactions.
#[derive(Debug)]
pub(crate) struct Cycles {
    pub(crate) name: &'static str,
    /// A cycle for each version order.
    pub(crate) cases: Vec<CycleCase>,
    /// Whether each of their transactions was shown to be necessary.
    pub(crate) is_minimal: bool,
    /// More cycles of this kind, which exist in every version order.
    pub(crate) others: Vec<Vec<Step>>,
    /// The transaction and key at fault in each cycle, plus stale reads that are counted here without a traced cycle.
    pub(crate) blamed: Vec<(u32, u32)>,
}

impl Cycles {
    /// The number of transactions that these cycles are blamed on, and at least 1.
    pub(crate) fn count(&self) -> u64 {
        self.blamed.iter().map(|&(transaction, _)| transaction).collect::<FxHashSet<u32>>().len().max(1)
            as u64
    }
}

/// The transaction and key of each culprit of a cycle: the reader that missed a write, or else the target of the edge.
pub(crate) fn blame(steps: &[Step]) -> impl Iterator<Item = (u32, u32)> {
    culprits(steps).map(|step| {
        let is_miss = matches!(step.label.relation(), Relation::Anti | Relation::Update);
        (if is_miss { step.from } else { step.to }, step.label.key())
    })
}

/// A callback that receives the anomalies and cycles found so far, before each search that may take long.
pub(crate) type Observer<'c> = Option<&'c dyn Fn(&Versions, &[DirectAnomaly], &[Cycles])>;

/// The result for one level: version orders, the anomalies and cycles that violate it, why anything is undecided, and stats.
pub(crate) struct Analysis {
    pub(crate) versions: Versions,
    pub(crate) anomalies: Vec<DirectAnomaly>,
    pub(crate) cycles: Vec<Cycles>,
    pub(crate) unknown: Vec<String>,
    pub(crate) stats: Vec<(&'static str, Value)>,
}

impl Analysis {
    /// Analyzes a history for violations of `level`, ignoring the reads and writes in `exclusions`.
    pub(crate) fn new(
        level: &'static Level,
        parsed: &ParsedHistory<'_>,
        exclusions: Exclusions,
        budget: &Budget,
        observer: Observer<'_>,
    ) -> Self {
        let mut anomalies = Vec::new();
        let versions = Versions::new(parsed, &mut anomalies);
        let mut analyzer = Analyzer {
            level,
            parsed,
            versions: &versions,
            observer,
            exclusions,
            cycles: Vec::new(),
            unknown: Vec::new(),
            stats: Vec::new(),
            may_hide: false,
            refuted: vec![false; LEVELS.len()],
            undecided: vec![false; LEVELS.len()],
        };
        analyzer.all(&anomalies, budget);
        anomalies.retain(|direct| level.is_refuted_by(direct.phenomenon(), Within::Nothing));
        let Analyzer { cycles, unknown, stats, .. } = analyzer;
        Self { versions, anomalies, cycles, unknown, stats }
    }
}

struct Analyzer<'c> {
    level: &'static Level,
    parsed: &'c ParsedHistory<'c>,
    versions: &'c Versions,
    observer: Observer<'c>,
    exclusions: Exclusions,
    cycles: Vec<Cycles>,
    unknown: Vec<String>,
    stats: Vec<(&'static str, Value)>,
    /// Whether a search ran out of budget after a violation, so that there may be others.
    may_hide: bool,
    /// For each of [`LEVELS`], whether the history violates it.
    refuted: Vec<bool>,
    /// For each of [`LEVELS`], whether it depends on a search that was not run or did not finish.
    undecided: Vec<bool>,
}

impl Analyzer<'_> {
    fn all(&mut self, odd: &[DirectAnomaly], budget: &Budget) {
        let (parsed, versions) = (self.parsed, self.versions);
        self.anomalies(odd);
        self.notify(odd);
        let happened = versions.happened(parsed);
        let room = 2 * (parsed.reads.len() + parsed.writes.len()) + 3 * parsed.operations.len();
        let mut edges = Edges::with_room(parsed.operations.len() as u32, room);
        versions.relate(parsed, &happened, &mut edges);
        let data = edges.nodes;
        let committed = (0..parsed.operations.len() as u32).filter(|&at| happened[at as usize]);
        let spans = committed.map(|at| Span::of(parsed.operation(at), at));
        in_time(&mut edges, &spans.collect::<Vec<Span>>(), Relation::RealTime, 0);
        let components = cyclic_components(&edges, data);
        let is_lost_update = |direct: &DirectAnomaly| matches!(direct, DirectAnomaly::LostUpdate { .. });
        let mut cycles = Vec::from_iter(odd.iter().any(is_lost_update).then_some(Strength::LOST_UPDATE));
        for (nodes, edges) in &components {
            cycles.extend(self.component(&Component::new(parsed, versions, nodes, edges), budget));
        }
        self.ambiguities();
        if let Versions::Registers(registers) = versions {
            self.blind_writes(registers, &happened, &cycles, components.is_empty(), budget);
            self.null_reads(registers, &happened, &edges, data);
        }
        if self.may_hide {
            self.unknown.push(
                "the budget ran out while searching for other anomalies behind the reported ones; check a shorter history".to_owned(),
            );
        }
        self.figures(&happened, components.len());
    }

    fn notify(&self, anomalies: &[DirectAnomaly]) {
        if let Some(observer) = self.observer {
            observer(self.versions, anomalies, &self.cycles);
        }
    }

    /// Marks the levels that the direct anomalies `odd` refute. Excludes the reads of lost updates that the level forbids.
    fn anomalies(&mut self, odd: &[DirectAnomaly]) {
        for direct in odd {
            self.refute(direct.phenomenon(), Within::Nothing);
            if let DirectAnomaly::LostUpdate { one, other } = *direct
                && self.level.strength().includes(Strength::LOST_UPDATE)
            {
                for write in [one, other].map(|write| self.parsed.writes[write as usize]) {
                    self.exclusions.add_read(Strength::LOST_UPDATE, write.by, write.key);
                }
            }
        }
    }

    /// Collects a component's cycles that violate the level. Returns the strengths of all its cycles, allowed ones too.
    fn component(&mut self, component: &Component<'_>, budget: &Budget) -> Vec<Strength> {
        let (wanted, before) = (self.level.strength(), self.cycles.len());
        let Searched { kinds, open, may_hide } =
            component.search(wanted, &mut self.exclusions, budget.steps / 8);
        // The weak levels assume that there is no G1c.
        let is_open = |level: &Level| {
            open.iter().any(|&open| {
                open == level.forbids || (open < level.forbids && level.forbids < Phenomenon::Single)
            })
        };
        self.leave_undecided(is_open);
        let strengths: Vec<Strength> = kinds.iter().map(|kind| kind.strength).collect();
        for mut kind in kinds {
            self.refute(kind.strength.0, kind.strength.1);
            if wanted.includes(kind.strength) {
                let name = kind.strength.name();
                let blamed = kind.cycles.iter().filter_map(|steps| blame(steps).next()).collect();
                let cases = vec![CycleCase::of(kind.cycles.remove(0))];
                self.cycles.push(Cycles { name, cases, is_minimal: true, others: kind.cycles, blamed });
            }
        }
        self.notify(&[]);
        if self.cycles.len() > before {
            self.may_hide |= may_hide;
        } else if is_open(self.level) {
            let members = component.members().len();
            self.unknown.push(format!(
                "the step budget ran out while classifying the dependency cycles among {members} \
                 transactions"
            ));
        }
        if self.has_unordered_appends(component) {
            let is_open = |strength: Strength| strength.0 == Phenomenon::Nonadjacent;
            self.infer(component.members().iter().copied(), &strengths, is_open, budget);
        }
        strengths
    }

    /// Decides the levels that depend on the order of blind writes. `cycles` has the strengths of the cycles already found.
    fn blind_writes(
        &mut self,
        registers: &Registers,
        happened: &[bool],
        cycles: &[Strength],
        is_acyclic: bool,
        budget: &Budget,
    ) {
        let unplaced = registers.unplaced(self.parsed, happened);
        self.stats.push(("writes_without_a_place", unplaced.into()));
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

    /// Searches the version orders of `members` for violations of the `is_open` levels that the known `cycles` do not violate.
    fn infer(
        &mut self,
        members: impl Iterator<Item = u32>,
        cycles: &[Strength],
        is_open: impl Fn(Strength) -> bool,
        budget: &Budget,
    ) {
        let (parsed, versions, wanted) = (self.parsed, self.versions, self.level.strength());
        let members: Vec<u32> = members
            .filter(|&member| match parsed.operation(member).outcome() {
                Outcome::Ok => true,
                // An ambiguous read does not prove that it committed.
                Outcome::Info => parsed.writes_of(member).all(|(write, _)| versions.is_clear(write.key)),
                Outcome::Fail => false,
            })
            .collect();
        let is_new =
            |strength: Strength| is_open(strength) && !cycles.iter().any(|&cycle| strength.includes(cycle));
        // Skips the culprits of the weakest level: they leave no level open, or were reported before this analysis.
        let excluded = self.exclusions.at(Strength(Phenomenon::DirtyWrite, Within::Nothing));
        let Inferred { refutations, undecided } =
            inference::infer((parsed, versions, excluded), &members, wanted, is_new, budget);
        refutations.iter().for_each(|found| self.refute(found.strength.0, found.strength.1));
        self.leave_undecided(|level| undecided.contains(&level.strength()));
        if let Some(open) = undecided.iter().find(|&&open| wanted.includes(open)) {
            self.unknown.push(format!(
                "{} was neither found nor ruled out: the budget ran out while searching the order of writes among {} \
                 transactions; reading each key before writing it makes that search unnecessary",
                open.name(),
                members.len()
            ));
        }
        let is_violated =
            !self.collect(refutations).is_empty() || cycles.iter().any(|&cycle| wanted.includes(cycle));
        self.notify(&[]);
        if is_violated && !self.may_hide {
            self.infer_rest(&members, &is_open, budget);
        }
    }

    /// Repeats the version-order search without the culprits so far, recording violations, until none is left or a limit is hit.
    fn infer_rest(&mut self, members: &[u32], is_open: &dyn Fn(Strength) -> bool, budget: &Budget) {
        let wanted = self.level.strength();
        let mut found = Vec::new();
        let rounds = (budget.steps / (ROUNDS.1 * members.len().max(1) as u64)).clamp(1, ROUNDS.0);
        // A few more rounds give the first stale reads findings of their own.
        for round in 0..rounds + rounds / 3 {
            self.exclude_stale_reads(round >= rounds / 3);
            let history = (self.parsed, self.versions, self.exclusions.at(wanted));
            let Inferred { refutations, undecided } =
                inference::infer(history, members, wanted, is_open, budget);
            found = self.collect(refutations);
            self.may_hide |= undecided.iter().any(|&open| wanted.includes(open));
            if found.is_empty() || self.may_hide {
                return;
            }
        }
        // Out of rounds. Violations of the mildest kind can only hide more of the same name, but others may hide
        // anything.
        let is_mildest = |strength: &Strength| {
            *strength == Strength(Phenomenon::Any, Within::Nothing)
                || (*strength == wanted && strength.0 != Phenomenon::Nonadjacent)
        };
        self.may_hide = !found.iter().all(is_mildest);
    }

    /// Records the violations in `refutations` that the level forbids, and excludes their culprits. Returns their strengths.
    fn collect(&mut self, mut refutations: Vec<Refutation>) -> Vec<Strength> {
        refutations.retain(|found| self.level.strength().includes(found.strength));
        let strengths = refutations.iter().map(|found| found.strength).collect();
        for found in refutations {
            let steps: Vec<Step> = found.cases.iter().flat_map(|case| &case.steps).copied().collect();
            self.exclusions.add_cycle(found.strength, &steps);
            let name = Strength(found.phenomenon(), found.strength.1).name();
            let Refutation { cases, is_minimal, .. } = found;
            let blamed = Vec::from_iter(blame(&steps).next());
            self.cycles.push(Cycles { name, cases, is_minimal, others: Vec::new(), blamed });
        }
        strengths
    }

    /// Adds the stale reads of registers to the reported ones with the same transaction or value, and excludes them. With
    /// `takes_all`, all other stale reads are added to the first reported one, since each would need a search of its own.
    fn exclude_stale_reads(&mut self, takes_all: bool) {
        let (Versions::Registers(registers), parsed) = (self.versions, self.parsed) else { return };
        let is_stale = |found: &Cycles| found.name == Strength::STALE_READ.name();
        let Some(first) = self.cycles.iter().position(is_stale) else { return };
        let value =
            |reader, key| parsed.reads_of(reader).iter().find(|read| read.key == key).map(|read| read.seen);
        let (mut readers, mut values) = (FxHashMap::default(), FxHashMap::default());
        for (at, found) in self.cycles.iter().enumerate().filter(|(_, found)| is_stale(found)) {
            readers.extend(found.blamed.iter().map(|&(reader, _)| (reader, at)));
            values.extend(found.blamed.iter().map(|&(reader, key)| ((key, value(reader, key)), at)));
        }
        for (reader, key) in stale_reads(parsed, registers) {
            let same = readers.get(&reader).or(values.get(&(key, value(reader, key)))).copied();
            if let Some(at) = same.or(takes_all.then_some(first))
                && self.exclusions.add_read(Strength::STALE_READ, reader, key)
            {
                readers.insert(reader, at);
                self.cycles[at].blamed.push((reader, key));
            }
        }
    }

    /// If null was written and read, leaves the levels above read committed undecided, unless a serial order proves them.
    fn null_reads(&mut self, registers: &Registers, happened: &[bool], edges: &Edges, data: u32) {
        let (parsed, wanted) = (self.parsed, self.level);
        let Some(read) =
            parsed.reads.iter().find(|read| read.seen.is_null() && !registers.begins_empty(read.key))
        else {
            return;
        };
        let matters = |level: &Level| level.forbids > Phenomenon::CircularInformation;
        let is_open = matters(wanted) && !self.is_refuted(wanted);
        let is_proven = is_open && self.is_explained(happened, edges, data);
        self.leave_undecided(|level| matters(level) && !(is_proven && wanted.within.includes(level.within)));
        // After a violation, such reads could hide another.
        if matters(wanted) && !is_proven {
            self.unknown.push(format!(
                "a transaction wrote the initial value (null by default) to {}, so reads of that value are ambiguous; \
                 write each value once",
                parsed.name(read.key)
            ));
        }
    }

    /// Whether two members of a component appended to one list and no read shows either append. Their order is then unknown,
    /// which matters because snapshot isolation forbids them to overlap.
    fn has_unordered_appends(&self, component: &Component<'_>) -> bool {
        let (Versions::Lists(lists), parsed) = (self.versions, self.parsed) else {
            return false;
        };
        let mut keys: Vec<(u32, u32)> = component
            .members()
            .iter()
            .flat_map(|&member| parsed.writes_of(member))
            .filter(|&(write, at)| lists.position(at) == observations::NONE && lists.is_clear(write.key))
            .map(|(write, _)| (write.key, write.by))
            .collect();
        keys.sort_unstable();
        keys.dedup();
        keys.windows(2).any(|pair| pair[0].0 == pair[1].0)
    }

    fn ambiguities(&mut self) {
        let parsed = self.parsed;
        if let Versions::Lists(lists) = self.versions
            && let Some(key) = lists.gap()
        {
            self.leave_undecided(|_| true);
            self.unknown.push(format!(
                "reads returned only the tail of {}, and some positions appear in no read; read it more \
                 often",
                parsed.name(key)
            ));
        }
        if let Some(&(one, other)) = parsed.repeated.first() {
            self.leave_undecided(|_| true);
            let [one, other] = [one, other].map(|at| &parsed.writes[at as usize]);
            let [first, second] = [one, other].map(|write| parsed.operation(write.by).index);
            self.unknown.push(format!(
                "the transactions of events {first} and {second} wrote the same value to key {}, so reads of \
                 it are ambiguous (there are {} such pairs); write each value once",
                parsed.name(one.key),
                parsed.repeated.len()
            ));
        }
    }

    /// Whether a greedy search finds a serial order of the committed transactions that explains every read under the level.
    fn is_explained(&self, happened: &[bool], edges: &Edges, data: u32) -> bool {
        let (parsed, versions) = (self.parsed, self.versions);
        let is_member = |node: &u32| happened.get(*node as usize).is_none_or(|happened| *happened);
        let nodes: Vec<u32> = (0..data).filter(is_member).collect();
        let among =
            |edge: &&Edge| edge.from < data && edge.to < data && is_member(&edge.from) && is_member(&edge.to);
        let edges: Vec<Edge> = edges.all.iter().filter(among).copied().collect();
        let whole = Component::new(parsed, versions, &nodes, &edges);
        serial_order::explained(parsed, &whole.graph(self.level.within), whole.members())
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
        let transactions = happened.iter().filter(|happened| **happened).count();
        self.stats.extend([("transactions", transactions.into()), ("components", components.into())]);
        self.stats.extend([(REFUTED, refuted.into()), (ALLOWED, allowed.into())]);
        for (name, list) in [(UNDECIDED, undecided), (UNTESTED, untested(self.parsed))] {
            self.stats.extend((!list.is_empty()).then(|| (name, list.into())));
        }
    }
}

/// The strongly connected components with a cycle, ordered by first node. Each is returned as its nodes and edges
/// without the real-time joints, which are the nodes from `data` on.
fn cyclic_components(edges: &Edges, data: u32) -> Vec<(Vec<u32>, Vec<Edge>)> {
    let graph = Graph::new(edges);
    let number = components(graph.nodes(), |node, next| {
        let to = graph.from(node).get(*next as usize)?.0;
        *next += 1;
        Some(to)
    });
    let mut size = vec![0_u32; number.len() + 1];
    number.iter().for_each(|&component| size[component as usize] += 1);
    let mut slots = vec![observations::NONE; size.len()];
    let mut found: Vec<(Vec<u32>, Vec<Edge>)> = Vec::new();
    for node in (0..data).filter(|&node| size[number[node as usize] as usize] > 1) {
        let slot = &mut slots[number[node as usize] as usize];
        if *slot == observations::NONE {
            *slot = found.len() as u32;
            found.push((Vec::new(), Vec::new()));
        }
        found[*slot as usize].0.push(node);
    }
    if found.is_empty() {
        return found;
    }
    for edge in edges.all.iter().filter(|edge| edge.from < data && edge.to < data) {
        let component = number[edge.from as usize];
        if component == number[edge.to as usize] && size[component as usize] > 1 {
            found[slots[component as usize] as usize].1.push(*edge);
        }
    }
    found
}

/// A message for each level that no response in this history could have violated, with the reason.
fn untested(parsed: &ParsedHistory<'_>) -> Vec<&'static str> {
    if parsed.reads.is_empty() {
        return vec![NOTHING_TESTED];
    }
    let mut reasons = Vec::new();
    if !parsed.reads.windows(2).any(|pair| pair[0].by == pair[1].by) {
        reasons.push("read-atomic: no transaction read two objects");
    }
    if !parsed.reads.iter().any(|read| parsed.writes_of(read.by).next().is_some()) {
        reasons.push("serializable beyond snapshot-isolation: no transaction read one object and wrote another, so there \
                      is no write skew");
    }
    reasons
}
