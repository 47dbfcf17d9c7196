//! Divides the steps of one object's linearizability check between searches for an order and the shrinking of proofs.
//!
//! A *step* is the unit of work: about one attempt to apply an operation in a state. A *proof* is a set of operations that
//! shows a violation.
//!
//! Searches decide the verdict and the names, so they share the object's whole budget. Shrinking only makes a proof easier
//! to read, so its budget is proportional to the first search. Once a finding fails the run, a [`NamingShare`] bounds both.

use super::general::Limits;
use crate::finding::Finding;
use crate::verdict::interim::Interim;
use crate::verdict::naming_share::NamingShare;

/// Shrinking one proof may take `SHRINKING_FACTOR` times the steps of the first search on top of a floor. If steps are
/// computations, the floor includes `SHRINKING_PASSES` passes over the object.
const SHRINKING_FACTOR: u64 = 2;
const SHRINKING_PASSES: u64 = 200;
/// All proofs after the first may take this many times the budget of one.
const LATER_PROOFS: u64 = 5;
/// A *trial* is a search under a weaker assumption, such as that reads may lag. It may use the remaining budget divided
/// by this.
const TRIAL_SHARE: u64 = 8;
/// A trial is also capped at `TRIAL_STEPS`, or at `TRIAL_FACTOR` times the steps of the first search or `TRIAL_PASSES` steps
/// for each operation, if that is more. The first search may have ended early.
const TRIAL_STEPS: u64 = 2_000_000;
const TRIAL_FACTOR: u64 = 8;
const TRIAL_PASSES: u64 = 100;
/// If steps are requests to another process, spending the whole budget takes hours. So all later searches together get
/// as many steps as the first took, plus `REQUESTS_EACH` for each operation. An object counts as having at least
/// `FEW_OPERATIONS` operations.
const REQUESTS_EACH: u64 = 20;
const FEW_OPERATIONS: usize = 500;

/// What one step of a model costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepCost {
    Computation,
    /// It may be a request to another process.
    Request,
}

/// The step limit for shrinking one proof: a floor that depends on `cost` and the number of `operations`, plus a multiple of
/// `searched`, the steps that the first search took.
pub(crate) fn shrinking_steps(searched: u64, operations: usize, cost: StepCost) -> u64 {
    let floor = match cost {
        StepCost::Computation => 1_000_000 + SHRINKING_PASSES * operations as u64,
        StepCost::Request => 100_000,
    };
    floor + SHRINKING_FACTOR * searched
}

pub(crate) struct ObjectBudget {
    limits: Limits,
    operations: usize,
    cost: StepCost,
    first_search: Option<u64>,
    /// The steps of all searches for an order.
    pub(crate) steps: u64,
    /// The steps of all shrinking.
    pub(crate) certificate_steps: u64,
    /// The part of `certificate_steps` that the limit of all proofs does not count.
    exempt_steps: u64,
    pub(crate) naming: NamingShare,
}

impl ObjectBudget {
    pub(crate) fn new(limits: Limits, operations: usize, cost: StepCost) -> Self {
        Self {
            limits,
            operations,
            cost,
            first_search: None,
            steps: 0,
            certificate_steps: 0,
            exempt_steps: 0,
            naming: NamingShare::default(),
        }
    }

    /// The limits of the next search for an order: the object's steps less those of earlier searches. If steps are requests to
    /// another process, the total is also capped, in proportion to the first search and the number of operations.
    /// Once a finding fails the run, a search gets no more than a trial.
    pub(crate) fn for_search(&self) -> Limits {
        let most = if self.naming.is_bounded() { self.trial_steps() } else { u64::MAX };
        Limits { steps: self.steps_left().min(most), ..self.limits }
    }

    fn steps_left(&self) -> u64 {
        let total = match (self.cost, self.first_search) {
            (StepCost::Request, Some(first)) => {
                self.limits.steps.min(2 * first + REQUESTS_EACH * self.operations.max(FEW_OPERATIONS) as u64)
            }
            _ => self.limits.steps,
        };
        total.saturating_sub(self.steps)
    }

    /// The limits of a trial, which is a search under a weaker assumption, such as that reads may lag. It gets a capped fraction
    /// of the remaining steps, so that enough are left to check the rest of the object.
    pub(crate) fn for_trial(&self) -> Limits {
        Limits { steps: self.trial_steps().min(self.steps_left() / TRIAL_SHARE), ..self.limits }
    }

    fn trial_steps(&self) -> u64 {
        TRIAL_STEPS
            .max(TRIAL_FACTOR * self.first_search.unwrap_or(0))
            .max(TRIAL_PASSES * self.operations as u64)
    }

    /// The limits for shrinking one proof, regardless of the steps that other proofs took.
    pub(crate) fn for_one_proof(&self) -> Limits {
        let steps = shrinking_steps(self.first_search.unwrap_or(0), self.operations, self.cost);
        Limits { steps: steps.min(self.limits.steps), ..self.limits }
    }

    /// The limits for shrinking the next proof. Unlike `for_one_proof`, this deducts what earlier proofs took from a
    /// shared total, because an object may have any number of violations.
    pub(crate) fn for_next_proof(&self) -> Limits {
        let one = self.for_one_proof().steps;
        let left = (one * (1 + LATER_PROOFS)).saturating_sub(self.certificate_steps - self.exempt_steps);
        Limits { steps: one.min(left), ..self.limits }
    }

    pub(crate) fn searched(&mut self, steps: u64) {
        self.first_search.get_or_insert(steps);
        self.steps += steps;
    }

    pub(crate) fn shrank(&mut self, steps: u64) {
        self.certificate_steps += steps;
    }

    /// Like `shrank`, for a proof within `for_one_proof`. Such proofs are few, so they leave the others their steps.
    pub(crate) fn shrank_one(&mut self, steps: u64) {
        self.shrank(steps);
        self.exempt_steps += steps;
    }

    /// Starts the bound on naming further findings, if this one fails the run.
    pub(crate) fn found(&mut self, finding: &Finding, interim: &Interim<'_>) {
        self.naming.note(finding, interim, self.steps + self.certificate_steps);
    }

    /// Whether a further finding may be named. Ask only if there is one.
    pub(crate) fn admits_another(&mut self) -> bool {
        self.naming.admits_another(self.steps + self.certificate_steps)
    }
}
