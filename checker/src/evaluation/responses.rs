//! What a history's responses can prove, whatever its checks find.

use crate::accounting::final_coverage::FinalCoverage;
use crate::dynamodb::error_class::ClientFailure;
use crate::finding::{Note, NoteKind};
use crate::history::{Event, History, Outcome};
use crate::model::descriptor_of;
use crate::promise::{constrains_final_state, reads_may_lag};

/// The error of an operation whose client reported success, with a result that no history can hold.
pub const DISCARDED_RESULT: &str = ClientFailure::UnusableResult.name();

#[derive(Debug, Clone, Default)]
pub(super) struct Responses {
    pub(super) is_none_ok: bool,
    /// The operations that ended with [`DISCARDED_RESULT`].
    pub(super) discarded: u64,
    pub(super) final_reads: FinalCoverage,
    /// What the final reads leave unchecked, although the history may pass.
    pub(super) blind_spot: Option<Note>,
}

impl Responses {
    pub(super) fn of(model: &str, promise: &str, history: &History<'_>) -> Self {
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

            responses.set_final_reads(FinalCoverage::of_history(state, reads_may_lag(promise), history));
        }
        responses
    }

    pub(super) fn set_final_reads(&mut self, coverage: FinalCoverage) {
        let is_noted = coverage.example.is_some() && !coverage.prevents_a_pass();
        self.blind_spot = is_noted.then(|| Note::new(NoteKind::BlindSpot, coverage.to_string()));
        self.final_reads = coverage;
    }
}
