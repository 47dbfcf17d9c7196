//! The verifier of linearizability counterexamples has one module here for each model except registers. Its `read` interprets
//! an operation, and its `can_be_ordered` decides whether the *members* (the counterexample's operations) can be ordered when
//! all other operations are *weakened*: optional, and without their responses.
//!
//! A *strong* operation counts as it was recorded, and a *weak* one is weakened. The second argument of `read`,
//! `excluded`, lists the values that earlier findings excluded from the response.
//!
//! [`generic`] tries every order for any model, which is too slow for thousands of weak operations. So each model drops
//! those that cannot affect the members, and [`counter`] and [`queue`] do not enumerate states at all. Each module's header
//! explains why no order is lost.

pub(super) mod counter;
mod equivalent;
pub(super) mod generic;
pub(super) mod kv;
pub(super) mod multi_register;
pub(super) mod mutex;
pub(super) mod queue;
pub(super) mod set;
mod sums;
pub(super) mod unordered_queue;
mod visited;
