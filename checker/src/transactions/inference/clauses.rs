//! Conflict-driven clause learning: a trail of assignments, watched literals, first-UIP learning and unsatisfiable cores.
//!
//! The [`solver`](super::solver) creates variables, makes the decisions and reports each cycle as a conflict.
//!
//! The isolation and sequential consistency checks use this SAT core to search for an acyclic order.

use crate::transactions::observations::NONE;

/// A literal of the SAT problem, encoded as twice its variable's number, plus one if it is negated.
pub(crate) type Literal = u32;

#[derive(Debug, Clone, Copy)]
struct Assignment {
    /// The literal that is true, or [`NONE`].
    literal: Literal,
    level: u32,
    /// The clause that forced it, or [`NONE`] for a decision.
    reason: u32,
}

/// What a learned clause was derived from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Premise {
    Clause(u32),
    /// A variable that was assigned before any decision.
    Fact(u32),
}

#[derive(Debug)]
struct Clause {
    literals: Vec<Literal>,
    /// Empty for an axiom.
    premises: Vec<Premise>,
}

#[derive(Debug, Default)]
pub(crate) struct Clauses {
    /// The true literals, in order of assignment.
    pub(crate) trail: Vec<Literal>,
    /// The number of clauses and literals visited.
    pub(crate) work: u64,
    /// An estimate of the memory in use.
    pub(crate) bytes: u64,
    /// The position of each decision in the trail.
    decisions: Vec<usize>,
    assignments: Vec<Assignment>,
    clauses: Vec<Clause>,
    /// For each literal, the learned clauses that have it in one of their first two positions.
    watches: Vec<Vec<u32>>,
}

impl Clauses {
    /// Adds an unassigned variable, and returns its positive literal.
    pub(crate) fn variable(&mut self) -> Literal {
        self.assignments.push(Assignment { literal: NONE, level: 0, reason: NONE });
        self.watches.extend([Vec::new(), Vec::new()]);
        self.bytes += 128;
        self.watches.len() as u32 - 2
    }

    /// The current decision level.
    pub(crate) fn depth(&self) -> usize {
        self.decisions.len()
    }

    /// The decision level at which a literal's variable was assigned.
    pub(crate) fn level(&self, literal: Literal) -> u32 {
        self.assignments[literal as usize / 2].level
    }

    pub(crate) fn is_true(&self, literal: Literal) -> bool {
        self.assignments[literal as usize / 2].literal == literal
    }

    pub(crate) fn literals(&self, clause: u32) -> &[Literal] {
        &self.clauses[clause as usize].literals
    }

    pub(crate) fn decide(&mut self, literal: Literal) {
        self.decisions.push(self.trail.len());
        self.assign(literal, NONE);
    }

    fn assign(&mut self, literal: Literal, reason: u32) {
        self.assignments[literal as usize / 2] = Assignment { literal, level: self.depth() as u32, reason };
        self.trail.push(literal);
    }

    /// Records a clause that needs no derivation, and returns its number. It is not watched, so `propagate` ignores it.
    pub(crate) fn axiom(&mut self, literals: Vec<Literal>) -> u32 {
        self.add(Clause { literals, premises: Vec::new() })
    }

    fn add(&mut self, clause: Clause) -> u32 {
        self.bytes += 128 + 8 * (clause.literals.len() + 2 * clause.premises.len()) as u64;
        self.clauses.push(clause);
        self.clauses.len() as u32 - 1
    }

    /// Assigns what the learned clauses force now that `literal` is true. The error is the number of a clause with only false
    /// literals.
    pub(crate) fn propagate(&mut self, literal: Literal) -> Result<(), u32> {
        let (falsified, mut at) = (literal ^ 1, 0);
        while let Some(&clause) = self.watches[falsified as usize].get(at) {
            self.work += 1;
            let is_true = |literal: Literal| self.assignments[literal as usize / 2].literal == literal;
            let literals = &mut self.clauses[clause as usize].literals;
            if literals[0] == falsified {
                literals.swap(0, 1);
            }
            let other = literals[0];
            if is_true(other) {
                at += 1;
            } else if let Some(free) = (2..literals.len()).find(|&free| !is_true(literals[free] ^ 1)) {
                literals.swap(1, free);
                self.watches[literals[1] as usize].push(clause);
                self.watches[falsified as usize].swap_remove(at);
            } else if is_true(other ^ 1) {
                return Err(clause);
            } else {
                self.assign(other, clause);
            }
        }
        Ok(())
    }

    /// Learns from a false clause that involves the last decision, undoes decisions until the new clause forces a literal, and
    /// appends that literal to the trail.
    pub(crate) fn learn(&mut self, conflict: u32) {
        let (mut literals, mut premises) = (vec![NONE], Vec::new());
        let mut seen = rustc_hash::FxHashSet::default();
        let (mut clause, mut unresolved, mut at) = (conflict, 0, self.trail.len());
        loop {
            premises.push(Premise::Clause(clause));
            for &literal in self.literals(clause).iter().filter(|&literal| seen.insert(literal / 2)) {
                match self.level(literal) as usize {
                    0 => premises.push(Premise::Fact(literal / 2)),
                    level if level == self.depth() => unresolved += 1,
                    _ => literals.push(literal),
                }
            }
            at -= 1;
            while !seen.contains(&(self.trail[at] / 2)) {
                at -= 1;
            }
            unresolved -= 1;
            if unresolved == 0 {
                break;
            }
            clause = self.assignments[self.trail[at] as usize / 2].reason;
        }
        self.work += seen.len() as u64;
        let forced = self.trail[at] ^ 1;
        literals[0] = forced;
        literals[1..].sort_by_key(|&literal| std::cmp::Reverse(self.level(literal)));
        let mut level = 0;
        if let Some(&second) = literals.get(1) {
            level = self.level(second) as usize;
            for watched in [forced, second] {
                self.watches[watched as usize].push(self.clauses.len() as u32);
            }
        }
        self.backtrack(level);
        let learned = self.add(Clause { literals, premises });
        self.assign(forced, learned);
    }

    /// Undoes all but the first `level` decisions.
    pub(crate) fn backtrack(&mut self, level: usize) {
        let Some(&first) = self.decisions.get(level) else { return };
        for undone in self.trail.drain(first..) {
            self.assignments[undone as usize / 2].literal = NONE;
        }
        self.decisions.truncate(level);
    }

    /// An unsatisfiable core: the numbers, ascending, of the axioms from which `conflict` follows. `conflict` is a clause that
    /// is false without any decision.
    pub(crate) fn core(&self, conflict: u32) -> Vec<u32> {
        let with_facts = |clause: u32| {
            let facts = self.literals(clause).iter().map(|literal| Premise::Fact(literal / 2));
            facts.chain([Premise::Clause(clause)])
        };
        let mut open: Vec<Premise> = with_facts(conflict).collect();
        let (mut seen, mut axioms) = (rustc_hash::FxHashSet::default(), Vec::new());
        while let Some(premise) = open.pop() {
            match premise {
                _ if !seen.insert(premise) => {}
                Premise::Fact(variable) => {
                    open.extend(with_facts(self.assignments[variable as usize].reason));
                }
                Premise::Clause(clause) => match &self.clauses[clause as usize].premises[..] {
                    [] => axioms.push(clause),
                    premises => open.extend(premises),
                },
            }
        }
        axioms.sort_unstable();
        axioms
    }
}
