//! The checks of weak consistency: each against a brute-force statement of its rule, on thousands of small
//! histories of a simulated store that lies now and then; each against histories that are right by
//! construction; and each of their verdicts shown by hand.

mod agreement;
mod causal;
mod honest;
mod reported_versions;
mod rules;
mod sessions;
mod staleness;
mod statement;
