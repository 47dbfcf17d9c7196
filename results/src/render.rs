//! Writes the reports of a finished run: JUnit, Markdown and HTML.

pub(crate) mod all_reports;
pub mod junit;
pub mod summary;
