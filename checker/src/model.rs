//! Sequential models: how an object behaves when operations run one at a time.
//!
//! A [`Model`] is the object's specification. Given a state and an operation with its response, it returns the possible
//! next states. A history is linearizable if each operation can be placed at one moment of its interval so that the
//! sequence is a run of the model.
//!
//! A model's operation is a normalised call *with its response*. For example, four kinds of API call on a register all
//! become a [`register::RegisterOp`]: a precondition and an effect.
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

use std::hash::Hash;

use crate::collections::ids::{Id, ids};
use crate::history::Moment;

pub mod counter;
pub mod kv;
pub mod multi_register;
pub mod mutex;
pub mod queue;
pub mod register;
mod registry;
pub mod set;
pub mod unordered_queue;

pub use registry::{InferError, Info, catalogue, find, infer_model};

/// A sequential specification. Implementations are pure.
pub trait Model {
    /// The object's state. Equal states must allow the same continuations.
    type State: Clone + Eq + Hash;
    /// A call with its response. Equal operations must be interchangeable.
    type Op: Clone + Eq + Hash;

    /// The state before the first operation.
    fn initial(&self) -> Self::State;

    /// The possible states after `op` in `state`. Empty if `op` is not valid there.
    fn step(&self, state: &Self::State, op: &Self::Op) -> impl Iterator<Item = Self::State>;

    /// True if `op` never changes the state. The search may then place it as soon as it is valid. `false` is always safe.
    fn is_read(&self, _op: &Self::Op) -> bool {
        false
    }

    /// True if every continuation of this state is also valid from any other, so the search can avoid it when it has a
    /// choice. `false` is always safe.
    fn is_worst(&self, _state: &Self::State) -> bool {
        false
    }

    /// The approximate size of a state in bytes, including heap data, for the memory budget.
    fn bytes(&self, _state: &Self::State) -> usize {
        size_of::<Self::State>()
    }
}

/// The moment after the last event, at which indeterminate operations end.
pub const END: Moment = Moment::END;

ids! {
    /// The index of a job in its list.
    pub JobId;
}

impl From<usize> for JobId {
    fn from(place: usize) -> Self {
        Self::new(place)
    }
}

impl From<JobId> for usize {
    fn from(job: JobId) -> Self {
        job.index()
    }
}

/// An operation to be placed at one moment of `call ..= ret`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job<O> {
    /// The call with its response.
    pub op: O,
    /// The first moment at which it may take effect.
    pub call: Moment,
    /// The last moment at which it may take effect.
    pub ret: Moment,
    /// Whether it must take effect, or only may.
    pub must: bool,
}

impl<O> Job<O> {
    /// Excludes an optional job by giving it an empty interval.
    pub(crate) fn leave_out(&mut self) {
        (self.call, self.ret) = (Moment::START.next(), Moment::START);
    }
}

impl<M: Model + ?Sized> Model for &M {
    type State = M::State;
    type Op = M::Op;

    fn initial(&self) -> M::State {
        M::initial(self)
    }

    fn step(&self, state: &M::State, op: &M::Op) -> impl Iterator<Item = M::State> {
        M::step(self, state, op)
    }

    fn is_read(&self, op: &M::Op) -> bool {
        M::is_read(self, op)
    }

    fn is_worst(&self, state: &M::State) -> bool {
        M::is_worst(self, state)
    }

    fn bytes(&self, state: &M::State) -> usize {
        M::bytes(self, state)
    }
}
