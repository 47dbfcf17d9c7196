//! Reduces a linearizability violation to a minimal counterexample, and names its anomaly.

pub(crate) mod certificate;
pub(crate) mod classify;
pub(crate) mod cycle;
pub(crate) mod minimise;
pub(crate) mod remainder;
pub(crate) mod weaken;
pub(crate) mod wrong_key;
