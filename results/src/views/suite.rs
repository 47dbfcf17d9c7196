//! The reports of a suite: HTML ([`page`]), JUnit ([`junit`]) and the summary. They take the evidence of findings from the runs.

pub mod junit;
pub mod map;
pub(crate) mod notes;
pub mod page;
pub mod runs;
pub mod summary;
mod table;
