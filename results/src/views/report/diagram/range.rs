//! Diagrams that compare an observed counter value or account balance with the range of values that the history allows.

pub(super) mod bank;
mod chart;
pub(super) mod counter;
