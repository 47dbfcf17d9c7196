//! The checks of eventual consistency, each against a brute-force statement of its rule, on random histories of
//! a simulated store that misbehaves with some probability; and hand-written histories for every verdict.
//! `EVENTUAL_TIMES=100 cargo test --release -p growler-checker --test checker eventual::` is the long run.

mod availability;
mod by_hand;
mod comparison;
mod final_reads;
mod reading;
mod rules;
mod rules_of_siblings;
mod sentences;
mod set_full;
mod simulated;
mod state;
mod undressed;

/// How many times as many random histories as usual.
fn times() -> u64 {
    std::env::var("EVENTUAL_TIMES").ok().and_then(|times| times.parse().ok()).unwrap_or(1)
}
