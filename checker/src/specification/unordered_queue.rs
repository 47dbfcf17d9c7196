//! An unordered queue, initially empty. A dequeue may return any element.
//!
//! It is a multiset: an element that was put in twice can be taken twice.

use std::sync::Arc;

use super::Model;
use super::register::Symbol;

/// A call on an unordered queue with its response.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum UnorderedQueueOp {
    /// It put this element in.
    Enqueue(Symbol),
    /// It removed elements in turn: one for a dequeue, all for a drain.
    Take {
        /// The removed elements.
        taken: Arc<[Symbol]>,
        /// Whether it finally found the queue empty.
        emptied: bool,
    },
    /// It removed at least one element, and which is unknown. It is not valid on an empty queue.
    TakeAny {
        /// Whether it may have taken several elements.
        several: bool,
    },
}

impl UnorderedQueueOp {
    /// A dequeue that returned this element.
    #[must_use]
    pub fn dequeue(element: Symbol) -> Self {
        Self::Take { taken: [element].into(), emptied: false }
    }

    /// A dequeue that found the queue empty.
    #[must_use]
    pub fn empty() -> Self {
        Self::Take { taken: [].into(), emptied: true }
    }

    /// Splits a `Take` into single dequeues, since a drain need not be atomic. If it emptied the queue, the last dequeue
    /// finds nothing. Any other operation is returned unchanged.
    #[must_use]
    pub fn dequeues(&self) -> Vec<Self> {
        match self {
            Self::Take { taken, emptied } => {
                let found_nothing = emptied.then(Self::empty);
                taken.iter().copied().map(Self::dequeue).chain(found_nothing).collect()
            }
            single => vec![single.clone()],
        }
    }
}

/// The model of one unordered queue.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct UnorderedQueue;

impl Model for UnorderedQueue {
    /// The elements, sorted.
    type State = Vec<Symbol>;
    type Op = UnorderedQueueOp;

    fn initial(&self) -> Vec<Symbol> {
        Vec::new()
    }

    fn step(&self, state: &Vec<Symbol>, op: &UnorderedQueueOp) -> impl Iterator<Item = Vec<Symbol>> {
        let next = match op {
            UnorderedQueueOp::Enqueue(element) => {
                let mut next = state.clone();
                next.insert(next.partition_point(|other| other < element), *element);
                vec![next]
            }
            UnorderedQueueOp::Take { taken, emptied } => {
                let left = taken.iter().try_fold(state.clone(), |mut left, element| {
                    left.remove(left.binary_search(element).ok()?);
                    Some(left)
                });
                left.filter(|left| !emptied || left.is_empty()).into_iter().collect()
            }
            UnorderedQueueOp::TakeAny { several } => {
                let mut ways = one_less(state);
                let mut at = 0;
                while *several && at < ways.len() {
                    let fewer = one_less(&ways[at]);
                    ways.extend(fewer);
                    at += 1;
                }
                ways.sort_unstable();
                ways.dedup();
                ways
            }
        };
        next.into_iter()
    }

    fn is_read(&self, op: &UnorderedQueueOp) -> bool {
        matches!(op, UnorderedQueueOp::Take { taken, .. } if taken.is_empty())
    }

    fn bytes(&self, state: &Vec<Symbol>) -> usize {
        size_of::<Vec<Symbol>>() + state.capacity() * size_of::<Symbol>()
    }
}

/// The distinct states after removing one element. Empty if the queue is.
fn one_less(state: &[Symbol]) -> Vec<Vec<Symbol>> {
    let is_first = |&at: &usize| at == 0 || state[at - 1] != state[at];
    (0..state.len()).filter(is_first).map(|at| [&state[..at], &state[at + 1..]].concat()).collect()
}
