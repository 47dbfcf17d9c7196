//! The outcome of a case of the check `api`, from all attempts at it.
//!
//! A *case* is a short sequence of requests, its *steps*. An *attempt* is one execution of it. A *violation* is a failure with
//! wrong data; any other failure is a *warning*. A case's *standing* is passed, failed or undecided. A *baseline* stores the
//! outcomes of cases, for comparison with later runs.
//!
//! The outcome of a failing case is its first violation, or else its first warning: the step, the name and the wrong
//! result. It also lists the warnings of other steps.
//!
//! A violation after an undecided step is *partial*; any other is *whole*. A partial violation is reported, but a
//! baseline records the case only once a repeat has decided that step and shown the same violation, an earlier one or
//! none.
//!
//! A server error is a warning if the same step gets it in three attempts, at least one of them without a fault. On a
//! server whose errors also come and go, in one attempt of 50, it takes eight attempts, four of them without a fault.
//!
//! A write that always times out leaves its case undecided, unless a violation follows. The outcome then lists it under
//! `steps_without_result`. The timeout must recur as a server error must, but in at least six attempts.

use std::collections::BTreeMap;

use super::failure::{Failure, Severity};
use super::replay::Ending;
use super::revision::RuleChange;
use super::signature::{FailureSignature, StepResult};
use super::traits::Traits;
use crate::api::role::{Attempt, Purpose};

/// The fewest attempts in which a step must have no result. A busy server causes a few timeouts in a row.
const NO_RESULT_REPEATS: u32 = 6;

#[derive(Debug, Default)]
pub struct CaseRecord {
    /// The traits of the requests that its last test attempt sent.
    pub(super) traits: Traits,
    pub expects_loss: bool,
    /// Whether its requests passed when they were sent again.
    pub(super) is_transient: bool,
    /// Its most severe failure. Among equally severe failures the first is kept, unless it was partial.
    failure: Option<Failure>,
    /// Whether all steps of one attempt were decided.
    is_complete: bool,
    error: Option<RecurringError>,
    /// The violations that followed an undecided step.
    partial_violations: BTreeMap<FailureSignature, Recurrence>,
    /// The latest reproduction of its failure on fresh keys.
    confirmed: Option<Failure>,
    /// The wrong steps that an earlier revision of the rules decided differently.
    pub(crate) revised: BTreeMap<StepResult, RuleChange>,
}

/// The same server error in the same step, in attempts on different keys.
#[derive(Debug)]
struct RecurringError {
    /// The error, or the failure that lists it among its other steps.
    failure: Failure,
    recurrence: Recurrence,
}

/// Counts the attempts that ended in the same way.
#[derive(Debug, Default)]
struct Recurrence {
    count: u32,
    /// The number of those attempts that were free of faults.
    calm: u32,
}

impl Recurrence {
    fn add(&mut self, is_calm: bool) {
        self.count += 1;
        self.calm += u32::from(is_calm);
    }

    /// Whether there were at least `repeats` attempts, and at least `repeats / 2` without a fault.
    fn reaches(&self, repeats: u32) -> bool {
        self.count >= repeats && self.calm >= repeats / 2
    }
}

#[derive(Debug, Clone, Copy)]
pub enum Standing<'a> {
    Passed,
    /// No attempt has decided all steps. Holds the case's warning so far, if any.
    Undecided(Option<&'a Failure>),
    Failed(&'a Failure),
}

impl<'a> Standing<'a> {
    #[must_use]
    pub fn failure(self) -> Option<&'a Failure> {
        match self {
            Self::Passed => None,
            Self::Undecided(warning) => warning,
            Self::Failed(failure) => Some(failure),
        }
    }
}

impl CaseRecord {
    pub(super) fn add(&mut self, attempt: &Attempt, ending: &Ending, repeats: u32) {
        if attempt.purpose != Purpose::Test {
            return self.add_trial(attempt.purpose, ending);
        }

        self.expects_loss = attempt.expects_loss;
        self.revised.extend(ending.revised.clone());
        self.is_complete |= ending.is_complete;
        // A warning from an incomplete attempt does not list the later steps, so a complete attempt replaces it.
        if ending.is_complete && ending.failure.is_some() {
            self.failure.take_if(|earlier| earlier.severity() == Severity::Warning);
        }

        if let Some(failure) = &ending.failure {
            self.fail(failure);
        }
        if let Some(error) = ending.error.as_ref().filter(|_| !ending.is_disturbed) {
            let primary = ending.failure.as_ref().filter(|failure| failure.step < error.step);
            self.add_error(primary.unwrap_or(error), ending.is_calm);
        }

        match ending.failure.as_ref().filter(|failure| failure.kind.is_violation()) {
            Some(violation) => self.add_violation(violation, ending, repeats),
            None if ending.is_complete => self.complete_transient(ending.failure.as_ref()),
            None => {}
        }
    }

    fn add_violation(&mut self, violation: &Failure, ending: &Ending, repeats: u32) {
        if violation.follows_undecided_step {
            self.partial_violations.entry(violation.signature()).or_default().add(ending.is_calm);
        }
        if !ending.is_disturbed || self.is_whole(violation, repeats) {
            self.complete_partial(violation, repeats);
        }
    }

    /// Updates a partial violation from the violation of a repeat. Only the same violation, or a whole one at an
    /// earlier step, replaces it, and only if it is equally severe. Any other may be a different defect. `repeats` is
    /// how often a partial violation must recur to count as whole.
    fn complete_partial(&mut self, repeat: &Failure, repeats: u32) {
        let is_whole = self.is_whole(repeat, repeats);
        let Some(partial) = self.failure.as_mut().filter(|failure| failure.follows_undecided_step) else {
            return;
        };
        let is_same = repeat.step_result() == partial.step_result();
        let is_earlier = repeat.step < partial.step && is_whole;

        if repeat.severity() == partial.severity() && (is_same || is_earlier) {
            partial.clone_from(repeat);
        } else if is_same {
            // The repeat did not wait as long for an index or a stream.
            partial.other_steps.clone_from(&repeat.other_steps);
            partial.steps_without_result.clone_from(&repeat.steps_without_result);
            partial.follows_undecided_step = repeat.follows_undecided_step;
        }
    }

    /// Makes the case's partial violation whole, if it has one, after a repeat that decided every step and had no violation.
    /// The repeat's `warning`, if any, supplies the results of the steps before the violation.
    fn complete_transient(&mut self, warning: Option<&Failure>) {
        let Some(partial) = self.failure.as_mut().filter(|failure| failure.follows_undecided_step) else {
            return;
        };
        let warnings = warning.map(Failure::signature);
        partial.list_other_steps(warnings.iter().flat_map(FailureSignature::steps));
        partial.steps_without_result.clear();
        partial.follows_undecided_step = false;
    }

    /// Records an attempt that tried to shrink or confirm the case's failure. A reproduction on fresh keys becomes `confirmed`,
    /// and a pass on fresh keys before any such reproduction sets `is_transient`. Any other violation counts for the case.
    fn add_trial(&mut self, purpose: Purpose, ending: &Ending) {
        self.is_transient |= purpose.needs_fresh_keys()
            && self.confirmed.is_none()
            && ending.is_complete
            && ending.failure.is_none();

        let Some(failure) = ending.failure.as_ref().filter(|failure| !failure.is_overdue) else { return };
        let is_same = self.failure.as_ref().is_some_and(|original| failure.reproduces(original));
        // A script cannot repeat a request whose effect is unknown.
        let is_repeatable = !ending.is_disturbed;

        if is_same && is_repeatable && purpose.needs_fresh_keys() {
            let is_minimal = purpose == Purpose::Minimal;
            let confirmed =
                self.confirmed.insert(Failure { is_reproduced: true, is_minimal, ..failure.clone() });
            if is_minimal {
                confirmed.blame_last_write();
            }
        } else if failure.severity() == Severity::Violation {
            self.fail(failure);
        }
    }

    pub(super) fn fail(&mut self, failure: &Failure) {
        if self.failure.as_ref().is_none_or(|earlier| failure.severity() > earlier.severity()) {
            self.failure = Some(failure.clone());
            self.confirmed = None;
        }
    }

    fn add_error(&mut self, failure: &Failure, is_calm: bool) {
        self.error.take_if(|earlier| earlier.failure.signature() != failure.signature());
        let error = self.error.get_or_insert_with(|| RecurringError {
            failure: failure.clone(),
            recurrence: Recurrence::default(),
        });
        error.recurrence.add(is_calm);
        error.failure.is_reproduced = error.recurrence.count > 1;
    }

    /// Whether the case's server error was transient: one attempt got it, and another decided every step.
    pub(super) fn has_passing_error(&self) -> bool {
        self.is_complete && self.error.is_some()
    }

    /// The case's server error, if it occurred in at least `repeats` attempts, at least `repeats / 2` of them without a fault.
    fn recurring_error(&self, repeats: u32) -> Option<&Failure> {
        let error = self.error.as_ref().filter(|error| error.recurrence.reaches(repeats))?;
        Some(&error.failure)
    }

    /// Whether the failure is whole: no step before it was undecided, or the same server errors and timeouts preceded
    /// it in `repeats` attempts (for timeouts, at least `NO_RESULT_REPEATS`), and so count as part of the outcome.
    fn is_whole(&self, failure: &Failure, repeats: u32) -> bool {
        if !failure.follows_undecided_step {
            return true;
        }

        let lacks_result = !failure.steps_without_result.is_empty();
        let needed = if lacks_result { repeats.max(NO_RESULT_REPEATS) } else { repeats };
        self.partial_violations.get(&failure.signature()).is_some_and(|recurrence| recurrence.reaches(needed))
    }

    pub(super) fn is_partial(&self, repeats: u32) -> bool {
        self.failure.as_ref().is_some_and(|failure| !self.is_whole(failure, repeats))
    }

    pub(super) fn standing(&self, repeats: u32) -> Standing<'_> {
        match (&self.failure, self.recurring_error(repeats)) {
            (Some(failure), _) if self.is_complete || failure.kind.is_violation() => {
                Standing::Failed(failure)
            }
            (None, _) if self.is_complete => Standing::Passed,

            (_, Some(error)) => Standing::Failed(error),
            (warning, None) => Standing::Undecided(warning.as_ref()),
        }
    }

    /// The best counterexample for `failure`, which comes from the case's standing: a confirmed reproduction if there
    /// is one, or else `failure` itself.
    #[must_use]
    pub fn example<'a>(&'a self, failure: &'a Failure) -> &'a Failure {
        self.confirmed.as_ref().filter(|confirmed| confirmed.reproduces(failure)).unwrap_or(failure)
    }
}
