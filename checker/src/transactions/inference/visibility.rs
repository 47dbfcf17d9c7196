//! Decides read atomic and causal consistency in polynomial time.
//!
//! If a transaction reads one version of a key while the writer of another version is visible to it, the other version is the
//! earlier one. Visibility does not depend on the version order, so the level holds if and only if these inferences, write-read
//! dependencies and session order form no cycle (Biswas and Enea, "On the Complexity of Checking Transactional Consistency", 2019).
//!
//! Under read atomic, a transaction sees those that it reads from. Under causal consistency it sees its whole causal past, which
//! vector clocks represent, as in AWDIT (Møldrup and Pavlogiannis, 2025). The clocks count chains of causally ordered writers, not
//! sessions, because a history has a new session for every indeterminate transaction.
//!
//! Example: T1 and T2 both write x and y, and T3 reads x from T1 and y from T2. The read of x puts T2 before T1, and the
//! read of y puts T1 before T2. This cycle violates read atomic.
//!
//! This is part of the isolation check. A *subhistory* is a set of committed transactions, its *members*. An *inference* is
//! the conclusion that a visible version precedes the one that was read.

use rustc_hash::{FxHashMap, FxHashSet};

use super::dag::Dag;
use crate::collections::groups::Groups;
use crate::transactions::cycles::real_time;
use crate::transactions::cycles::search::{Exhausted, Step};
use crate::transactions::graph::{Edge, Edges, Label, Relation};
use crate::transactions::observations::NONE;
use crate::transactions::phenomena::Within;
use crate::transactions::subhistory::{CycleCase, Decision, Observation, Subhistory};
use crate::verdict::Budget;

/// A read, and another version of its key whose writer is visible to the reader.
type Inference = (Observation, u32);

/// Builds the graph of which transactions each one sees, under causal consistency (with `is_causal`) or else read atomic.
/// Returns it with the inferences: which versions precede those that were read. `None` if the graph has a cycle or the memory
/// budget runs out.
fn infer(history: &Subhistory<'_>, is_causal: bool, budget: &Budget) -> Option<(Dag, Vec<Inference>)> {
    let mut edges = Edges::new(history.members.len() as u32);
    if is_causal {
        real_time::order(history.parsed, history.members, Within::Sessions, &mut edges);
    }
    // A read of a list shows all earlier versions too, so it depends on a joint that stands for that prefix.
    let mut sources = Vec::new();
    for versions in history.versions.chunk_by(|one, other| one.key == other.key) {
        for (at, version) in versions.iter().enumerate() {
            if version.position == NONE {
                sources.push((version.writer, Relation::Read));
                continue;
            }
            let prefix = edges.joint();
            edges.add(version.writer, prefix, Relation::Read, version.key);
            if at > 0 {
                edges.add(prefix - 1, prefix, Relation::On, version.key);
            }
            sources.push((prefix, Relation::On));
        }
    }
    for read in history.reads.iter().filter(|read| read.version != NONE) {
        let (source, relation) = sources[read.version as usize];
        edges.add(source, read.reader, relation, read.key);
    }
    let mut dag = Dag::new(edges);
    let order = dag.sort(history.completions()).ok()?;
    let written: Vec<_> =
        history.versions.iter().zip(0..).map(|(version, at)| (version.writer, at)).collect();
    let written = Groups::new(history.members.len(), &written);
    let inferences =
        if is_causal { causal(history, &written, &dag, &order, budget)? } else { atomic(history, &written) };
    Some((dag, inferences))
}

/// Whether an inference adds to what the read itself shows. A list shows the order of all versions up to its last.
fn is_new(history: &Subhistory<'_>, (read, visible): Inference) -> bool {
    let is_list = history.versions.get(read.version as usize).is_some_and(|version| version.position != NONE);
    if is_list { visible > read.version } else { visible != read.version }
}

/// Returns a cycle for each transaction and list whose read lacks the append of a visible transaction, with a short cycle
/// first. Visibility is causal with `is_causal`, or else that of read atomic. The flag says whether the work budget `steps`
/// sufficed to find them all. Fails if the visibility graph has a cycle or is too large.
pub(crate) fn missed_appends(
    history: &Subhistory<'_>,
    is_causal: bool,
    steps: u64,
) -> Result<(Vec<Vec<Step>>, bool), Exhausted> {
    /// The first cycle is the shortest of this many.
    const TRIED: usize = 64;
    let (mut dag, inferences) = infer(history, is_causal, &Budget::default()).ok_or(Exhausted)?;
    let tried = inferences
        .iter()
        .take(TRIED)
        .map(|&inference| (inference.0, missed(history, &mut dag, inference).steps));
    let Some((read, first)) = tried.min_by_key(|(_, cycle)| cycle.len()) else {
        return Ok((Vec::new(), true));
    };
    let (mut cycles, mut blamed) = (vec![first], FxHashSet::from_iter([(read.reader, read.key)]));
    for inference in inferences.into_iter().filter(|(read, _)| blamed.insert((read.reader, read.key))) {
        if dag.work > steps {
            return Ok((cycles, false));
        }
        cycles.push(missed(history, &mut dag, inference).steps);
    }
    Ok((cycles, true))
}

/// Decides whether a subhistory of registers satisfies causal consistency (with `is_causal`) or else read atomic. The result is
/// unknown if the visibility graph has a cycle or the memory budget runs out.
pub(crate) fn decide(history: &Subhistory<'_>, is_causal: bool, budget: &Budget) -> Decision {
    let Some((mut dag, inferences)) = infer(history, is_causal, budget) else { return Decision::Unknown };
    if let Some(&inference) = inferences.iter().find(|(read, _)| read.version == NONE) {
        return Decision::Refuted(vec![missed(history, &mut dag, inference)]);
    }
    let known = dag.edges.len();
    for &(read, earlier) in &inferences {
        let label = Label::new(Relation::Write, read.key);
        dag.push(Edge { from: history.writer(earlier), to: history.writer(read.version), label });
    }
    let Err(cycle) = dag.sort(Vec::new()) else { return Decision::Satisfied };
    let used = || cycle.iter().filter_map(|&id| Some(inferences[(id as usize).checked_sub(known)?]));
    let edges: Vec<Edge> = cycle.iter().map(|&id| dag.edges[id as usize]).collect();
    dag.truncate(known);
    let mut cases: Vec<CycleCase> = used().map(|inference| missed(history, &mut dag, inference)).collect();
    cases.push(history.case(&edges, used().map(|(read, earlier)| (earlier, read.version))));
    Decision::Refuted(cases)
}

/// The cycle that exists if an inference is false: the path in `dag` by which the writer of `visible` is visible to the reader,
/// closed by the anti-dependency of the read that missed it.
fn missed(history: &Subhistory<'_>, dag: &mut Dag, (read, visible): Inference) -> CycleCase {
    let writer = history.writer(visible);
    let path = dag.path(writer, read.reader, |_| 1);
    let mut cycle: Vec<Edge> = path.iter().map(|&id| dag.edges[id as usize]).collect();
    cycle.push(Edge { from: read.reader, to: writer, label: Label::new(Relation::Anti, read.key) });
    history.case(&cycle, (read.version != NONE).then_some((read.version, visible)))
}

/// The inferences under read atomic, where a transaction sees exactly the transactions that it reads from. `written` lists the
/// versions that each member wrote.
fn atomic(history: &Subhistory<'_>, written: &Groups<u32, u32>) -> Vec<Inference> {
    let key = |version: u32| history.versions[version as usize].key;
    let mut inferences = Vec::new();
    for reads in
        history.reads.chunk_by(|one, other| one.reader == other.reader).filter(|reads| reads.len() > 1)
    {
        let mut writers = Vec::new();
        for read in reads.iter().filter(|read| read.version != NONE) {
            let earlier = history.versions[..read.version as usize].iter().rev();
            let listed = earlier.take_while(|version| version.key == read.key && version.position != NONE);
            writers.extend(listed.map(|version| version.writer).chain([history.writer(read.version)]));
        }
        writers.sort_unstable();
        writers.dedup();
        for versions in writers.into_iter().map(|writer| written.of(writer)) {
            for &read in reads {
                let last = versions[..versions.partition_point(|&version| key(version) <= read.key)].last();
                let inference = last.filter(|&&last| key(last) == read.key).map(|&last| (read, last));
                inferences.extend(inference.filter(|&inference| is_new(history, inference)));
            }
        }
    }
    inferences
}

/// For each member, a position in the topological order after which its writes no longer matter: no later transaction
/// both sees the member and reads a key that it wrote.
fn horizons(history: &Subhistory<'_>, dag: &Dag, order: &[u32]) -> Vec<u32> {
    let (mut visible, mut last_reads) = (vec![0; order.len()], FxHashMap::<u32, u32>::default());
    for read in &history.reads {
        let position = dag.position[read.reader as usize];
        visible[read.reader as usize] = position;
        last_reads.entry(read.key).and_modify(|last| *last = position.max(*last)).or_insert(position);
    }
    for &node in order.iter().rev() {
        visible[node as usize] =
            dag.successors(node).map(|to| visible[to as usize]).fold(visible[node as usize], u32::max);
    }
    let mut horizons = vec![0; history.members.len()];
    for version in &history.versions {
        let (writer, last_read) =
            (version.writer as usize, last_reads.get(&version.key).copied().unwrap_or(0));
        horizons[writer] = last_read.min(visible[writer]).max(horizons[writer]);
    }
    horizons
}

/// The inferences under causal consistency, computed with vector clocks in topological `order`. `None` if the clocks
/// and inferences do not fit in the memory budget.
fn causal(
    history: &Subhistory<'_>,
    written: &Groups<u32, u32>,
    dag: &Dag,
    order: &[u32],
    budget: &Budget,
) -> Option<Vec<Inference>> {
    let reads: Vec<_> = history.reads.iter().map(|&read| (read.reader, read)).collect();
    let reads = Groups::new(order.len(), &reads);
    let mut chains = Chains {
        history,
        written,
        dag,
        horizons: horizons(history, dag, order),
        writers: Vec::new(),
        versions: FxHashMap::default(),
    };
    let mut clocks = vec![Vec::<u32>::new(); order.len()];
    let mut uses: Vec<usize> = (0..order.len() as u32).map(|node| dag.successors(node).count()).collect();
    let mut clock_entries = 0;
    let mut inferences = Vec::new();

    for &node in order {
        // A transaction sees all that its predecessors see.
        let mut clock = vec![0; chains.writers.len()];
        for from in dag.predecessors(node) {
            for (own, &other) in clock.iter_mut().zip(&clocks[from as usize]) {
                *own = other.max(*own);
            }
        }

        for &read in reads.of(node) {
            let implied = clocks.get(history.writer(read.version) as usize).map_or(&[][..], Vec::as_slice);
            chains.infer(read, &clock, implied, &mut inferences);
        }

        // To save memory, a clock is kept only while a successor needs it.
        for from in dag.predecessors(node) {
            uses[from as usize] -= 1;
            if uses[from as usize] == 0 {
                clock_entries -= std::mem::take(&mut clocks[from as usize]).len();
            }
        }
        if uses[node as usize] == 0 {
            continue;
        }

        if (node as usize) < history.members.len() && !written.of(node).is_empty() {
            chains.retire(dag.position[node as usize]);
            chains.add(node, &mut clock);
        }

        clock_entries += clock.len();
        clocks[node as usize] = clock;
        if (4 * clock_entries + 48 * inferences.len()) as u64 > budget.bytes {
            return None;
        }
    }
    Some(inferences)
}

/// A partition of the writers into chains, each in causal order. A vector clock holds, for each chain, the topological position
/// plus 1 of the latest visible writer, or 0.
struct Chains<'a, 'h> {
    history: &'a Subhistory<'h>,
    written: &'a Groups<u32, u32>,
    dag: &'a Dag,
    horizons: Vec<u32>,
    /// The writers of each chain, in order.
    writers: Vec<Vec<u32>>,
    /// For each key, the chains that write it, and their versions in order.
    versions: FxHashMap<u32, FxHashMap<usize, Vec<u32>>>,
}

impl Chains<'_, '_> {
    fn time(&self, node: u32) -> u32 {
        self.dag.position[node as usize] + 1
    }

    /// Adds an inference for each chain's latest version of the key that is visible in the reader's `clock`. `implied`
    /// is the clock of the writer that was read. Versions visible there are skipped, since they are already known to be
    /// earlier.
    fn infer(&self, read: Observation, clock: &[u32], implied: &[u32], inferences: &mut Vec<Inference>) {
        let history = self.history;
        for (&chain, versions) in self.versions.get(&read.key).into_iter().flatten() {
            let visible =
                versions.partition_point(|&version| self.time(history.writer(version)) <= clock[chain]);
            let Some(&latest) = versions[..visible].last() else { continue };

            let is_implied = self.time(history.writer(latest)) <= implied.get(chain).copied().unwrap_or(0);
            if !is_implied && is_new(history, (read, latest)) {
                inferences.push((read, latest));
            }
        }
    }

    /// Removes from the end of each chain the writers, and their versions, that no read after the topological `position` can
    /// depend on. That lets other writers extend the chain.
    fn retire(&mut self, position: u32) {
        for (chain, writers) in self.writers.iter_mut().enumerate() {
            while let Some(writer) = writers.pop_if(|writer| self.horizons[*writer as usize] <= position) {
                for &version in self.written.of(writer) {
                    let key = self.history.versions[version as usize].key;
                    self.versions.entry(key).or_default().entry(chain).or_default().pop();
                }
            }
        }
    }

    /// Appends `writer` to a chain that is empty or whose last writer it sees, preferring the most recent one, or else to a new
    /// chain. Sets that chain's entry in `clock`, the writer's vector clock.
    fn add(&mut self, writer: u32, clock: &mut Vec<u32>) {
        let count = self.writers.len();
        let visible = (0..count)
            .filter(|&chain| self.writers[chain].last().is_none_or(|&last| self.time(last) <= clock[chain]));
        let chain = visible.max_by_key(|&chain| clock[chain]).unwrap_or(count);
        if chain == count {
            self.writers.push(Vec::new());
            clock.push(0);
        }

        self.writers[chain].push(writer);
        clock[chain] = self.time(writer);
        for &version in self.written.of(writer) {
            let key = self.history.versions[version as usize].key;
            self.versions.entry(key).or_default().entry(chain).or_default().push(version);
        }
    }
}
