//! Draws what was stored and decided: the terminal's summary, HTML, Markdown, JUnit and reproductions. No view runs a check.
//!
//! [`summary`] chooses what to say, for every medium. [`render`] writes a run's reports, of which [`report`] is the HTML.

pub mod app;
mod audit;
pub mod comparison;
pub mod render;
pub mod report;
pub mod repro;
pub mod runs_index;
pub mod suite;
pub mod summary;
pub mod watch;
