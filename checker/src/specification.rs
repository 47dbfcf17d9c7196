//! Sequential specifications: how an object behaves when operations run one at a time.
//!
//! A [`Model`] is the object's specification. Given a state and an operation with its response, it returns the possible
//! next states. A history is linearizable if each operation can be placed at one moment of its interval so that the
//! sequence is a run of the model.
//!
//! A model's operation is a normalised call *with its response*. For example, four kinds of API call on a register all
//! become a [`register::RegisterOp`]: a precondition and an effect.
//!
//! Both the checks and the independent verifiers of their counterexamples use these specifications. [`crate::model`] exports
//! them. The *search* is the search for a linearization, and a *job* is an operation with the interval in which it takes
//! effect.

use std::hash::Hash;

use crate::collections::ids::{Id, ids};
use crate::history::Moment;

pub(crate) mod counter;
pub(crate) mod kv;
pub(crate) mod multi_register;
pub(crate) mod mutex;
pub(crate) mod queue;
pub(crate) mod register;
pub(crate) mod set;
pub(crate) mod unordered_queue;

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

/// The pairs of a state and an operation that a search is about to pass to [`Model::step`].
#[derive(Debug)]
pub struct NextSteps<'a, S, O>(pub &'a [(&'a S, &'a O)]);

/// The moment after the last event, at which indeterminate operations end.
pub const END: Moment = Moment::END;

ids! {
    /// The index of a job in its list.
    pub JobId;
}

impl From<usize> for JobId {
    fn from(index: usize) -> Self {
        Self::new(index)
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
