//! Runs the checks of a history within limits of time and memory, in the same way for `growler test` and `growler check`.
//!
//! [`mod@terms`] derives what a run is checked against besides its consistency model. [`checks`] runs the checks and
//! verifies their findings. [`sensitivity`] measures how many anomalies a passing run would have detected.
//! [`time_budget`] limits the time for all of it. [`model_command`] checks against a model in another program.
//!
//! Nothing here may contact the system under test, or depend on whether it still exists. `growler_results::judge` decides the
//! verdict from the result.
//!
//! To follow a baseline, read `spec/baseline.rs` (options), `baseline/gate.rs` and `baseline/case_rules.rs` (what is
//! new), `checking/baseline.rs` (updates), `files/baseline_file.rs`.

pub(crate) mod baseline;
mod checks;
mod loaded;
pub(crate) mod model_command;
pub(crate) mod sensitivity;
mod terms;
mod time_budget;
mod whole_history;

pub(crate) use checks::{Checks, LINEARIZABLE};
pub(crate) use loaded::{Loaded, reading_progress};
pub(crate) use terms::{durability, recorded_terms, terms};
pub(crate) use time_budget::Pace;
pub(crate) use whole_history::needs_whole_history;
