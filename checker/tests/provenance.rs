//! Where values come from: the check against a brute-force statement of its rule on random histories of every model and
//! promise, against simulated stores that are healthy, and by hand.

mod agreement;
mod by_hand;
mod healthy;
mod random;
mod refuted;
mod statement;
