//! The checks of eventual consistency, each against a brute-force statement of its rule, on random histories of
//! a simulated store that misbehaves with some probability; and hand-written histories for every verdict.

mod availability;
mod by_hand;
mod comparison;
mod divergence;
mod final_reads;
mod leaderless;
mod reading;
mod rules;
mod rules_of_siblings;
mod sentences;
mod set_full;
mod settled;
mod simulated;
mod state;
mod undressed;
pub(crate) mod write_order;
