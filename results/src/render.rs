//! Renders a finished run: the JUnit and Markdown reports, and the entry point that also writes the HTML report.

pub(crate) mod all_reports;
pub mod junit;
pub mod summary;
