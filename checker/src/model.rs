//! Data models: what the objects of a history are, and how their operations behave.
//!
//! [`catalogue`] lists the built-in models. Most have a sequential specification, a [`Model`]: given a state and an
//! operation with its response, it returns the possible next states.
//!
//! A custom model needs a state type, an operation type and `step`:
//!
//! ```
//! use growler_checker::model::Model;
//!
//! /// A counter whose `add` returns nothing and whose `read` returns the sum.
//! struct Counter;
//! #[derive(Clone, PartialEq, Eq, Hash)]
//! enum Op { Add(i64), Read(i64) }
//!
//! impl Model for Counter {
//!     type State = i64;
//!     type Op = Op;
//!     fn initial(&self) -> i64 { 0 }
//!     fn step(&self, state: &i64, op: &Op) -> impl Iterator<Item = i64> {
//!         match *op {
//!             Op::Add(d) => Some(state + d),
//!             Op::Read(n) => (n == *state).then_some(n),
//!         }
//!         .into_iter()
//!     }
//!     fn is_read(&self, op: &Op) -> bool { matches!(op, Op::Read(_)) }
//! }
//!
//! assert_eq!(Counter.step(&2, &Op::Add(3)).collect::<Vec<_>>(), [5]);
//! assert_eq!(Counter.step(&2, &Op::Read(3)).count(), 0);
//! ```

pub(crate) mod counter;
pub(crate) mod inference;
pub(crate) mod kv;
pub(crate) mod multi_register;
pub(crate) mod mutex;
pub(crate) mod queue;
pub(crate) mod set;
pub(crate) mod unordered_queue;
