//! Searches for one order of all steps in which each precondition holds. The problem is NP-complete (Gibbons and Korach 1997).
//!
//! The solver keeps a topological order of the known precedences, and executes it. Where a precondition fails, it states a
//! rule that this order breaks, and decides one of the rule's alternatives:
//!
//! - a step has a *source*: a write whose value it accepts, or the initial state;
//! - the source precedes the step;
//! - every other write of the key precedes the source or follows the step.
//!
//! A cycle or a rule without alternatives is a conflict for [`Clauses`]. One extra node marks the end of the execution. It
//! follows every step that certainly took effect, and the indeterminate steps behind it never did.
//!
//! This is the search of the sequential consistency check. A *step* is a register operation, as a precondition on the value
//! and an optional write. A *literal* asserts one alternative, such as that one step precedes another.

use rustc_hash::FxHashMap;

use super::steps::{Step, Writers};
use crate::specification::register::{Need, Symbol};
use crate::transactions::graph::{Edge, Edges, Label, Relation};
use crate::transactions::inference::clauses::{Clauses, Literal};
use crate::transactions::inference::dag::Dag;
use crate::verdict::Budget;

/// The pseudo-index that stands for the initial state as a step's source.
const INITIAL: u32 = u32::MAX;

/// The budget charged for setting up the solver, per operation.
const SET_UP: u64 = 8;

pub(super) enum Answer {
    Ordered,
    /// These steps have no order, whichever of the other writes take effect and wherever they do. Sorted.
    Contradiction(Vec<u32>),
    Unknown,
}

/// Searches for an order of `steps` in which each precondition holds, given the `initial` value of each key. Returns that one
/// exists, or steps that contradict each other, or `Unknown` if `budget` runs out. Deducts the work done from `budget`. The
/// `steps` of each process must be in process order.
pub(super) fn solve(steps: &[Step], initial: &[Symbol], budget: &mut Budget) -> Answer {
    budget.steps = budget.steps.saturating_sub(SET_UP * steps.len() as u64);
    let mut solver = Solver {
        steps,
        initial,
        writers: Writers::new(steps),
        dag: Dag::new(Edges::new(0)),
        order: Vec::new(),
        executed: Vec::new(),
        latest: FxHashMap::default(),
        clauses: Clauses::default(),
        precedences: FxHashMap::default(),
        meanings: Vec::new(),
        choices: FxHashMap::default(),
        causes: Vec::new(),
        concerned: FxHashMap::default(),
        work: 0,
    };
    let mut answer = solver.begin(budget).map_or_else(Answer::Contradiction, |()| solver.run(budget));
    budget.steps = budget.steps.saturating_sub(solver.spent());
    if let Answer::Contradiction(core) = &mut answer {
        core.retain(|&node| (node as usize) < steps.len());
        core.sort_unstable();
        core.dedup();
    }
    answer
}

struct Solver<'s> {
    steps: &'s [Step],
    initial: &'s [Symbol],
    writers: Writers,
    dag: Dag,
    /// The node at each position.
    order: Vec<u32>,
    /// For each executed position, the latest write of its key before it.
    executed: Vec<u32>,
    /// The latest executed write of each key.
    latest: FxHashMap<usize, u32>,
    clauses: Clauses,
    /// The literal that says that the lower-numbered of two nodes comes first.
    precedences: FxHashMap<(u32, u32), Literal>,
    /// For each literal, the earlier and the later node. None if it is about a source.
    meanings: Vec<Option<(u32, u32)>>,
    /// The possible sources of a step, each with the literal that chooses it.
    choices: FxHashMap<u32, Vec<(u32, Literal)>>,
    /// For each edge, the literal that implies it. None if it always holds.
    causes: Vec<Option<Literal>>,
    /// For each axiom, the nodes that it involves. A contradiction consists of the nodes of its axioms.
    concerned: FxHashMap<u32, Vec<u32>>,
    work: u64,
}

impl Solver<'_> {
    fn end(&self) -> u32 {
        self.steps.len() as u32
    }

    fn spent(&self) -> u64 {
        self.work + self.dag.work + self.clauses.work
    }

    fn sources(&self, at: u32) -> impl Iterator<Item = u32> {
        let step = &self.steps[at as usize];
        step.accepts(self.initial[step.key])
            .then_some(INITIAL)
            .into_iter()
            .chain(self.writers.sources(self.steps, at))
    }

    fn value(&self, key: usize, write: u32) -> Symbol {
        self.steps.get(write as usize).and_then(|step| step.set).unwrap_or(self.initial[key])
    }

    /// Builds the graph of the precedences that hold in every order, and picks an initial order. The error lists steps
    /// that already contradict each other.
    fn begin(&mut self, budget: &Budget) -> Result<(), Vec<u32>> {
        let (mut edges, mut previous) = (Edges::new(self.end() + 1), FxHashMap::default());
        for (step, at) in self.steps.iter().zip(0..) {
            if let Some(before) = step.process.and_then(|process| previous.insert(process, at)) {
                edges.add(before, at, Relation::Session, 0);
            }
            if step.ret.is_none() {
                continue;
            }
            edges.add(at, self.end(), Relation::Session, 0);
            if step.need != Need::Any {
                let mut sources = self.sources(at);
                match (sources.next(), sources.next()) {
                    (None, _) => return Err(vec![at]),
                    (Some(only), None) if only != INITIAL => edges.add(only, at, Relation::Read, 0),
                    _ => {}
                }
            }
        }
        self.causes = vec![None; edges.all.len()];
        self.dag = Dag::new(edges);
        let completions = self.steps.iter().map(|step| step.ret.unwrap_or(u32::MAX)).chain([u32::MAX - 1]);
        self.sort(completions.collect())?;
        let earliest = self.with_early_reads(budget);
        self.sort(earliest)
    }

    fn sort(&mut self, deadlines: Vec<u32>) -> Result<(), Vec<u32>> {
        let sorted = self.dag.sort(deadlines);
        self.order = sorted
            .map_err(|cycle| cycle.iter().map(|&id| self.dag.edges[id as usize].to).collect::<Vec<_>>())?;
        Ok(())
    }

    /// Deadlines for `Dag::sort` that keep the order of the writes, and move each read to the first position that
    /// explains it. Writes usually take effect in real time even where reads lag, so this leaves the search little to
    /// repair.
    fn with_early_reads(&mut self, budget: &Budget) -> Vec<u32> {
        let mut times: Vec<u32> = self.dag.position.iter().map(|position| 2 * position + 2).collect();
        let mut versions = FxHashMap::<usize, Vec<(u32, Symbol)>>::default();
        for &node in &self.order {
            // Each read that nothing explains scans all later versions.
            let Some(step) = self.steps.get(node as usize).filter(|_| self.work <= budget.steps / 2) else {
                break;
            };
            let versions = versions.entry(step.key).or_insert_with(|| vec![(0, self.initial[step.key])]);
            if let Some(value) = step.set {
                versions.push((times[node as usize], value));
                continue;
            }
            let earliest =
                self.dag.predecessors(node).map(|before| times[before as usize]).max().unwrap_or(0);
            let later = &versions[versions.partition_point(|&(time, _)| time <= earliest) - 1..];
            let fit = later.iter().inspect(|_| self.work += 1).find(|&&(_, value)| step.accepts(value));
            times[node as usize] = fit.map_or(earliest, |&(time, _)| time.max(earliest)) | 1;
        }
        times
    }

    fn run(&mut self, budget: &Budget) -> Answer {
        // How much of the trail is in the graph, and the number of edges before each decision.
        let (mut applied, mut marks) = (0, Vec::new());
        while self.spent() <= budget.steps && self.clauses.bytes <= budget.bytes {
            let outcome = if let Some(&literal) = self.clauses.trail.get(applied) {
                applied += 1;
                self.clauses.propagate(literal).and_then(|()| self.insert(literal))
            } else {
                let Some((step, write)) = self.execute() else { return Answer::Ordered };
                let (rule, nodes) = self.broken_rule(step, write);
                self.work += rule.len() as u64;
                match rule.iter().find(|&&literal| !self.clauses.is_true(literal ^ 1)) {
                    Some(&open) => {
                        marks.push(self.dag.edges.len());
                        self.clauses.decide(open);
                        Ok(())
                    }
                    None => {
                        // Learning needs a conflict that involves the last decision.
                        let level = rule.iter().map(|&literal| self.clauses.level(literal)).max();
                        self.clauses.backtrack(level.unwrap_or(0) as usize);
                        Err(self.axiom(rule, nodes))
                    }
                }
            };
            let Err(conflict) = outcome else { continue };
            if self.clauses.depth() == 0 {
                let axioms = self.clauses.core(conflict);
                return Answer::Contradiction(
                    axioms.iter().flat_map(|axiom| &self.concerned[axiom]).copied().collect(),
                );
            }
            self.clauses.learn(conflict);
            let edges = marks[self.clauses.depth()];
            marks.truncate(self.clauses.depth());
            self.dag.truncate(edges);
            self.causes.truncate(edges);
            applied = self.clauses.trail.len() - 1;
        }
        Answer::Unknown
    }

    fn axiom(&mut self, literals: Vec<Literal>, nodes: Vec<u32>) -> u32 {
        let clause = self.clauses.axiom(literals);
        self.clauses.bytes += size_of_val(&nodes[..]) as u64;
        self.concerned.insert(clause, nodes);
        clause
    }

    /// Executes the order up to the first step whose precondition fails. Returns that step and the write whose value it
    /// found, or `None` if the execution reaches the end node.
    fn execute(&mut self) -> Option<(u32, u32)> {
        loop {
            let node = self.order[self.executed.len()];
            let step = self.steps.get(node as usize)?;
            let write = self.latest.get(&step.key).copied().unwrap_or(INITIAL);
            self.work += 1;
            if !step.accepts(self.value(step.key, write)) {
                return Some((node, write));
            }
            self.executed.push(write);
            if step.set.is_some() {
                self.latest.insert(step.key, node);
            }
        }
    }

    /// Finds a rule (see the module header) that the order breaks because `step` found the value of `write`. Returns
    /// the rule's literals, the most promising first, and the nodes involved. None of the literals is currently true.
    fn broken_rule(&mut self, step: u32, write: u32) -> (Vec<Literal>, Vec<u32>) {
        let mut choices = self.choices(step);
        self.work += choices.len() as u64;
        let position = |node: u32| self.dag.position.get(node as usize).map_or(0, |position| position + 1);
        // If no source is chosen yet, the step needs one, unless it is indeterminate and never takes effect.
        let Some(&(source, chosen)) = choices.iter().find(|&&(_, literal)| self.clauses.is_true(literal))
        else {
            choices.sort_by_key(|&(source, _)| position(source).abs_diff(position(step)));
            let mut rule: Vec<Literal> = choices.into_iter().map(|(_, literal)| literal).collect();
            if self.steps[step as usize].ret.is_none() {
                rule.push(self.precedes(self.end(), step));
            }
            return (rule, vec![step]);
        };
        if position(source) > position(step) {
            return (vec![self.precedes(source, step), chosen ^ 1], vec![source, step]);
        }
        // `write` lies between the source and the step, and must move out. Try the nearer side first.
        let is_near_source = position(write) - position(source) < position(step) - position(write);
        let mut rule = vec![self.precedes(step, write), chosen ^ 1];
        if source != INITIAL {
            let overwritten = self.precedes(write, source);
            rule.insert(usize::from(!is_near_source), overwritten);
        }
        (rule, vec![source, write, step])
    }

    fn choices(&mut self, step: u32) -> Vec<(u32, Literal)> {
        if !self.choices.contains_key(&step) {
            let sources: Vec<u32> = self.sources(step).collect();
            self.meanings.resize(self.meanings.len() + 2 * sources.len(), None);
            let choices = sources.into_iter().map(|source| (source, self.clauses.variable())).collect();
            self.choices.insert(step, choices);
        }
        self.choices[&step].clone()
    }

    /// The literal that says that the node `earlier` precedes the node `later`. Creates its variable on first use.
    fn precedes(&mut self, earlier: u32, later: u32) -> Literal {
        let (low, high) = (earlier.min(later), earlier.max(later));
        let literal = *self.precedences.entry((low, high)).or_insert_with(|| {
            self.meanings.extend([Some((low, high)), Some((high, low))]);
            self.clauses.variable()
        });
        literal + u32::from(earlier != low)
    }

    /// Inserts the edge of a literal that orders two nodes, and undoes the execution as far as nodes moved. Does nothing for a
    /// literal that chooses a source. If the edge closes a cycle, the error is the clause that rules the cycle out.
    fn insert(&mut self, literal: Literal) -> Result<(), u32> {
        let Some((from, to)) = self.meanings[literal as usize] else { return Ok(()) };
        let mut moved = Vec::new();
        if self.dag.insert(Edge { from, to, label: Label::new(Relation::Write, 0) }, &mut moved) {
            self.causes.push(Some(literal));
            self.follow(&moved);
            return Ok(());
        }
        // Cycles with few assumptions give short clauses.
        let path = self.dag.path(to, from, |id| if self.causes[id as usize].is_some() { 256 } else { 1 });
        let assumed = path.iter().filter_map(|&id| self.causes[id as usize]).chain([literal]);
        let negated = assumed.map(|literal| literal ^ 1).collect();
        let nodes = path.iter().map(|&id| self.dag.edges[id as usize].to).chain([to]).collect();
        Err(self.axiom(negated, nodes))
    }

    /// Undoes the execution back to the first node that moved, and updates the order.
    fn follow(&mut self, moved: &[u32]) {
        let Some(first) = moved.iter().map(|&node| self.dag.position[node as usize] as usize).min() else {
            return;
        };
        for (position, &write) in self.executed.iter().enumerate().skip(first).rev() {
            self.latest.insert(self.steps[self.order[position] as usize].key, write);
        }
        self.executed.truncate(first);
        for &node in moved {
            self.order[self.dag.position[node as usize] as usize] = node;
        }
    }
}
