//! Sequential models: what an object would answer if operations came one at a time.
//!
//! A [`Model`] is the object's specification. A checker asks it one question: from this state, may this
//! operation (with the answer it got) happen next, and which state does it leave? The object is
//! linearizable if its operations, placed at single moments inside their intervals, form a run of the model.
//!
//! A model's operation is a call *with its answer*, already normalised. For a register that makes four
//! kinds of API call one shape: [`register::RegisterOp`], a need and an effect.
//!
//! A model of one's own is a type for the state, one for the operations, and `step`:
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
    /// What the object holds. Equal states have equal futures.
    type State: Clone + Eq + Hash;
    /// A call with its answer. Equal operations can stand in for each other.
    type Op: Clone + Eq + Hash;

    /// What the object holds before the first operation.
    fn initial(&self) -> Self::State;

    /// The states that `op` may leave when it happens in `state`; none if it cannot happen there.
    fn step(&self, state: &Self::State, op: &Self::Op) -> impl Iterator<Item = Self::State>;

    /// Whether `op` leaves every state in which it can happen as it was. A checker may then place it as soon
    /// as it fits. `false` is always right.
    fn is_read(&self, _op: &Self::Op) -> bool {
        false
    }

    /// Whether all that can follow this state can follow any other as well. Nobody who can choose would go there.
    /// `false` is always right.
    fn is_worst(&self, _state: &Self::State) -> bool {
        false
    }

    /// About how many bytes a state takes, what it owns elsewhere included: for the memory budget.
    fn bytes(&self, _state: &Self::State) -> usize {
        size_of::<Self::State>()
    }
}

/// The moment after the last event: operations without an end end there.
pub const END: Moment = Moment::END;

ids! {
    /// The place of a job in its list.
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
    /// The call with its answer.
    pub op: O,
    /// The first moment at which it may take effect.
    pub call: Moment,
    /// The last one.
    pub ret: Moment,
    /// Whether it must take effect, or only may.
    pub must: bool,
}

impl<O> Job<O> {
    /// Leaves out a job that need not take effect: it ends before it begins.
    pub(crate) fn leave_out(&mut self) {
        (self.call, self.ret) = (Moment::START.next(), Moment::START);
    }
}

/// A model that is looked at is the same model.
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
