//! From a history to what the checks say of it: the same for `growler test`, `growler check` and a suite.
//!
//! [`mod@terms`] are what a run is held to beyond its promise; [`checks`] run, and what they find is verified; [`sensitivity`]
//! says how much a run that passed would have shown; [`time_budget`] bounds the time for all of it. [`model_command`] is
//! the check against a model in another program.
//!
//! [`verdict`] joins the result with the run's record. Nothing here may touch the system under test, or know whether there
//! still is one.
//!
//! To follow a verdict, read `judge/terms.rs` (settings), `checker/src/evaluation.rs` (checks and verification),
//! `evaluation/obstacles.rs` (pass or not), `run/record.rs` and `judge/verdict.rs` (the run's part), `verdict/reasons.rs`
//! (exit code).
//!
//! To follow a baseline, read `spec/baseline.rs` (options), `baseline/gate.rs` and `baseline/case_rules.rs` (what is
//! new), `judge/baseline.rs` (updates), `files/baseline_file.rs`.

pub(crate) mod baseline;
mod checks;
mod loaded;
pub(crate) mod model_command;
pub(crate) mod sensitivity;
mod terms;
mod time_budget;
mod verdict;
mod whole_history;

pub(crate) use checks::{Checks, LINEARIZABLE};
pub(crate) use loaded::{Loaded, reading_progress};
pub(crate) use terms::{recorded_terms, terms};
pub(crate) use time_budget::Pace;
pub(crate) use verdict::Checked;
pub(crate) use whole_history::needs_whole_history;
