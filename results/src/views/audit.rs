//! The reports of an audit: HTML and the summary.

mod report;
mod summary;
mod wording;
