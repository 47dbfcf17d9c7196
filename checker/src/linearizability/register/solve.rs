//! Decides whether a register's operations (a `Problem`) are linearizable, with the cheapest algorithm that can.
//!
//! It tries the [item] algorithm, which needs unique written values, then the
//! [precheck], then the [general] engine on the [reduced](super::reduce) problem.
//!
//! Opaque refusals ("the value was not e at some moment") defeat the reductions, and make the problem NP-complete even
//! with unique values: any indeterminate write, even an unobserved one, may explain a refusal. Usually none is needed, so
//! the first, *aggressive* search omits such writes. An order that it finds is valid, since every refusal is still checked. If
//! it finds none, an *exact* search with all writes decides.

use super::problem::Problem;
use super::reduce::{Reduced, Reduction};
use crate::collections::ids::Id;
use crate::linearizability::general::{self, Answer, JobId, Limits, Outcome};
use crate::linearizability::item::{self, Doubt};
use crate::linearizability::precheck::{self, Unexplained};
use crate::specification::register::{ABSENT, Need, Register, RegisterOp, Symbol};

/// Which algorithm runs the check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Engine {
    /// The item algorithm where it can, the general engine elsewhere.
    #[default]
    Auto,
    /// The general engine always: for comparisons.
    General,
}

/// The aggressive search may use the step limit divided by this.
const AGGRESSIVE_SHARE: u64 = 4;

impl Problem {
    pub(crate) fn solve(&self, engine: Engine, limits: Limits) -> Solution {
        let solution = match engine {
            Engine::Auto => self.solve_at_once(limits),
            Engine::General => None,
        };
        let solution = solution.unwrap_or_else(|| self.solve_in_general(limits));
        Solution { steps: self.work + solution.steps, ..solution }
    }

    /// Tries the item algorithm and then the precheck. `None` if neither decides, so that the general engine must
    /// search.
    fn solve_at_once(&self, limits: Limits) -> Option<Solution> {
        let steps = self.jobs.len() as u64;
        let solution =
            |answer, suspects, order| Solution { answer, steps, clues: Vec::new(), suspects, order };
        if self.initial == [ABSENT] {
            match item::linearize(&self.jobs, self.values, limits) {
                item::Answer::Linearizable { order } => {
                    return Some(solution(Answer::Linearizable, Vec::new(), Some(order)));
                }
                item::Answer::Not(conflict) => {
                    return Some(solution(Answer::Not { at: conflict.at }, conflict.suspects, None));
                }
                item::Answer::Unknown(Doubt::RepeatedValues | Doubt::Opaque | Doubt::Exhausted { .. }) => {}
            }
        }
        let found = self.unexplained()?;
        let suspects = found.suspects().into_iter().map(JobId::new).collect();
        Some(solution(Answer::Not { at: self.jobs[found.job].ret }, suspects, None))
    }

    /// Finds an operation that observed a value which no write can have produced by then.
    fn unexplained(&self) -> Option<Unexplained> {
        let set = |op: &RegisterOp, each: &mut dyn FnMut(Symbol)| op.set.into_iter().for_each(each);
        let need = |op: &RegisterOp, each: &mut dyn FnMut(Symbol)| match op.need {
            Need::Is(value) if !self.initial.contains(&value) => each(value),
            Need::Is(_) | Need::Not(_) | Need::Any | Need::Never => {}
        };
        precheck::find_unexplained(&self.jobs, set, need)
    }

    fn solve_in_general(&self, limits: Limits) -> Solution {
        if !self.jobs.iter().any(|job| matches!(job.op.need, Need::Not(_))) {
            return self.search(Reduction::Exact, limits);
        }
        let aggressive =
            self.search(Reduction::Aggressive, Limits { steps: limits.steps / AGGRESSIVE_SHARE, ..limits });
        if aggressive.answer == Answer::Linearizable {
            return aggressive;
        }
        let rest = Limits { steps: limits.steps.saturating_sub(aggressive.steps), ..limits };
        let exact = self.search(Reduction::Exact, rest);
        Solution { steps: aggressive.steps + exact.steps, ..exact }
    }

    fn search(&self, reduction: Reduction, limits: Limits) -> Solution {
        let Reduced { jobs, origins, lifetimes } = Reduced::new(self, reduction);
        let Outcome { answer, steps, stuck, order } =
            general::search_from(&Register, &self.initial, &lifetimes, &jobs, limits);
        let (job, mut clues) = stuck.unzip();
        let op = job.map(|job| jobs[job.index()].op);
        clues.get_or_insert_default().extend(op.and_then(|op| op.set));
        if let Some(Need::Is(value) | Need::Not(value)) = op.map(|op| op.need) {
            clues.get_or_insert_default().push(value);
        }
        let order = order.map(|order| order.into_iter().map(|job| origins[job]).collect());
        Solution { answer, steps, clues: clues.unwrap_or_default(), suspects: Vec::new(), order }
    }
}

#[derive(Debug)]
pub(crate) struct Solution {
    pub(crate) answer: Answer,
    pub(crate) steps: u64,
    /// If there is no order: values that may be involved.
    pub(crate) clues: Vec<Symbol>,
    /// If there is no order: jobs that may form a counterexample.
    pub(crate) suspects: Vec<JobId>,
    pub(crate) order: Option<Vec<JobId>>,
}
