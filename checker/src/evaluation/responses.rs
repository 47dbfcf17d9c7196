//! What limits the verdict on a history whatever its checks find: no successful operation, results that were discarded as
//! unusable, and missing final reads.
//!
//! A *sample* is the few operations of a long history from which its checks are chosen.

use crate::accounting::accesses;
use crate::accounting::final_coverage::{Count, FinalCoverage};
use crate::dynamodb::error_class::ClientFailure;
use crate::finding::{Note, NoteKind};
use crate::history::{Event, History, Outcome};
use crate::model::descriptor::FinalState;
use crate::model::descriptor_of;
use crate::promise::{constrains_final_state, reads_may_lag};

/// The error name of an operation that is recorded as indeterminate because it succeeded with a result that no history can hold.
pub const DISCARDED_RESULT: &str = ClientFailure::UnusableResult.name();

#[derive(Debug, Clone, Default)]
pub(super) struct Responses {
    pub(super) is_none_ok: bool,
    /// The number of operations that ended with [`DISCARDED_RESULT`].
    pub(super) discarded: u64,
    pub(super) final_reads: FinalCoverage,
    count: Count,
    /// Why the final reads do not show that the replicas converged.
    pub(super) unshown_convergence: Option<String>,
    /// What the final reads leave unchecked, although the history may pass.
    pub(super) blind_spot: Option<Note>,
}

impl Responses {
    pub(super) fn of(model: &str, promise: &str, history: &History<'_>, load_end_ns: Option<u64>) -> Self {
        let operations = history.operations();
        let unknown = operations.iter().filter(|operation| operation.outcome() == Outcome::Info);
        let errors = unknown.filter_map(|operation| operation.completion.and_then(Event::error_name));
        let mut responses = Self {
            is_none_ok: operations.iter().all(|operation| operation.outcome() != Outcome::Ok),
            discarded: errors.filter(|error| *error == DISCARDED_RESULT).count() as u64,
            ..Self::default()
        };

        if constrains_final_state(model, promise) {
            let state = descriptor_of(model).final_state;

            let load_end_ns = load_end_ns.unwrap_or_else(|| accesses::load_end_ns(state, operations));
            responses
                .add_count(state, Count::of_history(state, reads_may_lag(promise), history, load_end_ns));
        }
        responses
    }

    /// A copy that keeps only `is_none_ok` (no operation succeeded), which a sample shows too. The rest needs the whole history.
    pub(super) fn without_counts(&self) -> Self {
        Self { is_none_ok: self.is_none_ok, ..Self::default() }
    }

    /// Adds the counts of discarded results and final reads from `other`, which covers other keys. `model` names the data model.
    pub(super) fn add(&mut self, model: &str, other: &Self) {
        self.discarded += other.discarded;
        self.add_count(descriptor_of(model).final_state, other.count.clone());
    }

    fn add_count(&mut self, state: FinalState<'_>, count: Count) {
        self.count.add(count);
        self.unshown_convergence = self.count.why_convergence_is_not_shown();
        self.set_final_reads(self.count.total(state));
    }

    pub(super) fn set_final_reads(&mut self, coverage: FinalCoverage) {
        let is_noted = coverage.example.is_some() && !coverage.prevents_a_pass();
        self.blind_spot = is_noted.then(|| Note::new(NoteKind::BlindSpot, coverage.to_string()));
        self.final_reads = coverage;
    }
}
