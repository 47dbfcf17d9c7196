//! Turns direct anomalies and cycles into facts: the reads and writes that show them, straight from the history.
//!
//! So [`evidence::dependencies`](crate::evidence::dependencies) can verify a cycle without knowing how it was found.
//!
//! This is part of the isolation check. A *direct anomaly* is one that needs no cycle, such as an aborted read. A *step* is
//! one edge of a cycle. A *case* is a cycle together with the order of writes that it assumes. If the version order is
//! unknown, a violation has several cases, which together cover every order.

use rustc_hash::FxHashSet;

use crate::anomaly::Anomaly;
use crate::finding::Op;
use crate::finding::facts::isolation::{self as facts, Cycle, Edge, IsolationFacts, Order, Sighting, Update};
use crate::transactions::cycles::search::Step;
use crate::transactions::direct_anomalies::DirectAnomaly;
use crate::transactions::graph::Relation;
use crate::transactions::observations::step::Objects;
use crate::transactions::observations::{NONE, ParsedHistory, Read};
use crate::transactions::subhistory::CycleCase;
use crate::transactions::versions::Versions;
use crate::transactions::versions::lists::Lists;

/// The most cases that the facts of a cycle list.
const CASES: usize = 4;

/// The most elements, from the end of a list, that the facts of a read hold.
const TAIL: usize = 4;

/// Builds the facts of findings, by looking up reads and writes in the parsed history and its inferred version orders.
#[derive(Clone, Copy)]
pub(crate) struct Prover<'c> {
    pub(crate) parsed: &'c ParsedHistory<'c>,
    pub(crate) versions: &'c Versions,
}

impl Prover<'_> {
    /// The `index` in the history of each of `transactions`, which are given as positions among the operations.
    pub(crate) fn indexes(&self, transactions: Vec<u32>) -> Vec<u64> {
        transactions.into_iter().map(|transaction| self.parsed.operation(transaction).index).collect()
    }

    fn op(&self, transaction: u32) -> Op {
        self.parsed.operation(transaction).into()
    }

    pub(crate) fn write(&self, at: u32) -> facts::Write {
        let (parsed, write) = (self.parsed, self.parsed.writes[at as usize]);
        let (key, value) = (parsed.name(write.key), parsed.value(write.value));
        facts::Write { op: self.op(write.by), key, value, is_append: parsed.objects == Objects::Lists }
    }

    fn read(&self, read: &Read) -> facts::Read {
        let (parsed, elements) = (self.parsed, self.parsed.elements(read));
        let (observed, length) = match parsed.objects {
            Objects::Registers => (parsed.value(read.seen), None),
            Objects::Lists => {
                let tail = elements[elements.len().saturating_sub(TAIL)..].iter();
                (
                    tail.map(|&element| parsed.value(element)).collect(),
                    Some((read.skipped + read.list.1).into()),
                )
            }
        };
        facts::Read {
            op: self.op(read.by),
            key: parsed.name(read.key),
            step: read.step as usize,
            observed,
            length,
        }
    }

    /// The facts of the read with index `at`: its operation, key and step, and the value that it returned. For a list, that is
    /// its length and its last `TAIL` elements.
    pub(crate) fn read_at(&self, at: u32) -> facts::Read {
        self.read(&self.parsed.reads[at as usize])
    }

    pub(crate) fn facts(&self, direct: DirectAnomaly) -> IsolationFacts {
        let parsed = self.parsed;
        let value = |read: u32, position: u32| parsed.value(DirectAnomaly::value(parsed, read, position));
        let sighting = |read: u32, position: u32| Sighting {
            read: self.read_at(read),
            position: u64::from(position) + 1,
            element: value(read, position),
        };
        let update = |write: u32| Update {
            read: self.read_at(parsed.writes[write as usize].after),
            write: self.write(write),
        };
        match direct {
            DirectAnomaly::Internal { at } => self.internal(&parsed.odd[at as usize]),
            DirectAnomaly::Phantom { read, position } => {
                IsolationFacts::PhantomValue { read: self.read_at(read), value: value(read, position) }
            }
            DirectAnomaly::Duplicate { write, read, position, earlier, first } => {
                IsolationFacts::RepeatedElement {
                    write: self.write(write),
                    first: sighting(earlier, first),
                    second: sighting(read, position),
                    persists: self.versions.is_clear(parsed.writes[write as usize].key),
                }
            }
            DirectAnomaly::Aborted { read, write } => {
                IsolationFacts::AbortedRead { write: self.write(write), read: self.read_at(read) }
            }
            DirectAnomaly::Intermediate { read, write, next } => IsolationFacts::IntermediateRead {
                write: self.write(write),
                next: self.write(next),
                read: self.read_at(read),
            },
            DirectAnomaly::Future { read, write } => {
                IsolationFacts::FutureRead { read: self.read_at(read), write: self.write(write) }
            }
            DirectAnomaly::Incompatible { read, longest, position } => {
                let (first, second) =
                    (sighting(read.min(longest), position), sighting(read.max(longest), position));
                IsolationFacts::ConflictingLists { first, second }
            }
            DirectAnomaly::Reordered { write, read } => IsolationFacts::ReorderedAppends {
                first: self.write(parsed.writes[write as usize].before),
                second: self.write(write),
                read: self.read_at(read),
            },
            DirectAnomaly::LostUpdate { one, other } => {
                IsolationFacts::LostUpdate { first: update(one), second: update(other) }
            }
        }
    }

    /// The facts for a read that misses its own transaction's writes. They cite the last of those writes that is not at the
    /// position where the read should show it.
    fn internal(&self, read: &Read) -> IsolationFacts {
        let own: Vec<u32> = self.writes(read.by, read.key).take(read.own as usize).collect();
        let seen = self.parsed.elements(read).iter().rev();
        let is_match = |&(&write, &element): &(&u32, &_)| self.parsed.writes[write as usize].value == element;
        let matched = own.iter().rev().zip(seen).take_while(is_match).count();
        IsolationFacts::MissedOwnWrite {
            write: self.write(own[own.len() - 1 - matched]),
            read: self.read(read),
        }
    }

    /// Builds the anomaly `name` and its facts from `cases`, which together give a cycle for every version order. The anomaly's
    /// dependencies are those of the first case, and the facts list at most `CASES` cases.
    pub(crate) fn cycle(&self, name: &str, cases: &[CycleCase]) -> (Anomaly, Cycle) {
        let mut anomaly = Anomaly::claim(name, &[]);
        let mut cycle = Cycle { transactions: Vec::new(), cases: Vec::new(), case_count: cases.len() };
        let mut seen = FxHashSet::default();
        for (at, case) in cases.iter().enumerate() {
            let members = rotated(&case.steps).map(|step| step.from).chain(case.writers(self.parsed));
            let members: Vec<Op> =
                members.filter(|&member| seen.insert(member)).map(|member| self.op(member)).collect();
            // Without evidence for an edge, the verifier rejects the cycle.
            let edges: Vec<Edge> = rotated(&case.steps).filter_map(|step| self.edge(step, case)).collect();
            let dependencies: Vec<_> = edges.iter().filter_map(Edge::dependency).collect();
            anomaly.ops.extend(members.iter().filter_map(|member| member.index()));
            anomaly.ops.extend(dependencies.iter().filter_map(|dependency| dependency.witness));
            if at == 0 {
                anomaly.dependencies = dependencies;
            }
            if at < CASES {
                let order =
                    |&(earlier, later)| Order { earlier: self.write(earlier), later: self.write(later) };
                cycle.transactions.extend(members);
                cycle
                    .cases
                    .push(facts::Case { assumed: case.assumptions.iter().map(order).collect(), edges });
            }
        }
        anomaly.ops.sort_unstable();
        anomaly.ops.dedup();
        (anomaly, cycle)
    }

    fn edge(&self, step: Step, case: &CycleCase) -> Option<Edge> {
        let (before, after) = (self.op(step.from), self.op(step.to));
        Some(match step.label.relation() {
            Relation::Write => match (self.assumed(step, case), self.versions) {
                (Some(edge), _) => edge,
                (None, Versions::Lists(lists)) => self.appended(step, lists)?,
                (None, Versions::Registers(_)) => self.replaced(step)?,
            },
            Relation::Read => {
                let (read, write) = self.pairs(step.to, step.from, step.label.key(), true).last()?;
                Edge::Observed { write: self.write(write), read: self.read(read) }
            }
            relation @ (Relation::Anti | Relation::Update) => {
                let (read, write) = self.missed(step, case)?;
                Edge::Missed {
                    read: self.read(read),
                    write: self.write(write),
                    updates: relation == Relation::Update,
                }
            }
            Relation::Session => Edge::Session { before, after },
            Relation::Item => Edge::SharedKey { before, after, key: self.parsed.name(step.label.key()) },
            Relation::RealTime | Relation::On => Edge::RealTime { before, after },
        })
    }

    /// The pairs of an earlier and a later write that `case` assumes, where the step's target made the later write to the
    /// step's key.
    fn overwritten(&self, step: Step, case: &CycleCase) -> impl Iterator<Item = (u32, u32)> {
        case.assumptions.iter().copied().filter(move |&(_, later)| {
            let later = self.parsed.writes[later as usize];
            later.by == step.to && later.key == step.label.key()
        })
    }

    /// The edge for a write-write step whose order of writes `case` assumes. `None` if it assumes none for this step.
    fn assumed(&self, step: Step, case: &CycleCase) -> Option<Edge> {
        let mut pairs = self.overwritten(step, case);
        let (earlier, later) =
            pairs.find(|&(earlier, _)| self.parsed.writes[earlier as usize].by == step.from)?;
        Some(Edge::AssumedOrder { earlier: self.write(earlier), later: self.write(later) })
    }

    fn writes(&self, by: u32, key: u32) -> impl Iterator<Item = u32> {
        self.parsed.writes_of(by).filter(move |(write, _)| write.key == key).map(|(_, at)| at)
    }

    fn replaced(&self, step: Step) -> Option<Edge> {
        let (parsed, key) = (self.parsed, step.label.key());
        let later = self.writes(step.to, key).last()?;
        let earlier =
            parsed.writer(key, parsed.reads.get(parsed.writes[later as usize].after as usize)?.seen)?;
        Some(Edge::Replaced { earlier: self.write(earlier), later: self.write(later) })
    }

    fn appended(&self, step: Step, lists: &Lists) -> Option<Edge> {
        let key = step.label.key();
        let ordered = |by| self.writes(by, key).filter(|&at| !lists.may_be_unseen(key, at));
        let one = ordered(step.from).min_by_key(|&at| lists.position(at))?;
        let other = ordered(step.to).max_by_key(|&at| lists.position(at))?;
        let position =
            [other, one].into_iter().map(|at| lists.position(at)).find(|&position| position != NONE)?;
        let read = self.read(self.parsed.reads.get(lists.shown_by(key, position) as usize)?);
        let (earlier, later) = (self.write(one), self.write(other));
        Some(match lists.position(other) {
            NONE => Edge::UnreadAppend { earlier, later, read },
            _ => Edge::ListOrder { earlier, later, read },
        })
    }

    /// The read and the write (by index) that show the anti-dependency `step`: a read of a version that `case` assumes the
    /// write overwrote, or else the first read that certainly missed a write. `None` if there is neither.
    fn missed(&self, step: Step, case: &CycleCase) -> Option<(&Read, u32)> {
        let assumed = self.overwritten(step, case).find_map(|(earlier, later)| {
            let (earlier, mut reads) =
                (self.parsed.writes[earlier as usize], self.parsed.reads_of(step.from).iter());
            Some((reads.find(|read| read.key == earlier.key && read.seen == earlier.value)?, later))
        });
        assumed.or_else(|| self.pairs(step.from, step.to, step.label.key(), false).next())
    }

    /// Pairs of a read of `key` by `reader` and a write to it by `writer`. If `shows` is true, these are the pairs in
    /// which the read includes the write; otherwise those in which it certainly misses the write.
    fn pairs(&self, reader: u32, writer: u32, key: u32, shows: bool) -> impl Iterator<Item = (&Read, u32)> {
        let reads = self.parsed.reads_of(reader).iter().filter(move |read| read.key == key);
        let pairs = reads.flat_map(move |read| self.writes(writer, key).map(move |write| (read, write)));
        pairs.filter(move |&(read, write)| self.versions.shows(self.parsed, read, write) == Some(shows))
    }
}

/// The steps of a cycle, rotated to begin at the transaction that was invoked first.
fn rotated(steps: &[Step]) -> impl Iterator<Item = Step> {
    let first = (0..steps.len()).min_by_key(|&at| steps[at].from).unwrap_or(0);
    steps[first..].iter().chain(&steps[..first]).copied()
}
