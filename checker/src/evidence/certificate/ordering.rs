//! Can the members be ordered, with everything else weakened? For every model but registers, a file that says what matters.
//!
//! [`model`] tries every order of any model's operations. That is soon too much where thousands of weak operations surround
//! the members. So each model leaves out first what can make no difference to them; a [`counter`] and a [`queue`] are not
//! gone through state by state at all. Each file says in its first lines why no order is lost.

pub(super) mod counter;
mod equivalent;
pub(super) mod kv;
pub(super) mod model;
pub(super) mod multi_register;
pub(super) mod mutex;
pub(super) mod queue;
pub(super) mod set;
mod sums;
pub(super) mod unordered_queue;
mod visited;
