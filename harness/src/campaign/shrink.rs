//! Repeats a recorded run, and reduces a failing one.
//!
//! ```text
//! test.json, plan.json → original → candidate → search ⇄ trials (child processes) → the smallest command
//! ```
//!
//! `growler replay` runs the [`original`] as it is. The [`search`] of `growler shrink` knows only an oracle, so it is
//! tested without processes.

mod candidate;
mod original;
mod rate;
mod search;
mod session;
mod trials;

pub(crate) use candidate::Candidate;
pub(crate) use original::{Original, Source, shows};
pub(crate) use rate::FailureRate;
pub(crate) use search::{Limits, Shrunk, Stop, shrink};
pub(crate) use session::Session;
pub(crate) use trials::Trials;
