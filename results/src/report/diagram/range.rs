//! A counter or balance against the range that it could have had.

pub(super) mod bank;
mod chart;
pub(super) mod counter;
