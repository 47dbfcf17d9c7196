//! A lock, initially free. Each acquisition may have a *fencing token*.
//!
//! A numeric token must exceed all earlier ones, which lets the protected resource reject former holders. Other tokens are
//! only identifiers. A release without a token frees the lock whoever holds it, as in Knossos' model.

use super::Model;
use super::register::Symbol;

/// A fencing token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Token {
    /// Equal tokens have equal names.
    pub name: Symbol,
    /// Its value, if it is numeric.
    pub number: Option<i128>,
}

/// A call on a lock with its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum MutexOp {
    /// It acquired the lock, with this token if known.
    Acquire(Option<Token>),
    /// It released the lock, with this token if any.
    Release(Option<Token>),
}

/// The state of a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Lock {
    /// `None` if the lock is free, `Some(None)` if it is held under an unknown token, or else the holder's token.
    pub holder: Option<Option<Symbol>>,
    /// The greatest number among the tokens so far.
    pub greatest: Option<i128>,
}

/// The model of one lock.
#[derive(Debug, Clone, Copy, Default)]
pub struct Mutex;

impl Model for Mutex {
    type State = Lock;
    type Op = MutexOp;

    fn initial(&self) -> Lock {
        Lock::default()
    }

    fn step(&self, state: &Lock, op: &MutexOp) -> impl Iterator<Item = Lock> {
        let later = |token: &Token| match (token.number, state.greatest) {
            (Some(number), Some(greatest)) => number > greatest,
            _ => true,
        };
        let next = match (op, state.holder) {
            (MutexOp::Acquire(None), None) => Some(Lock { holder: Some(None), ..*state }),
            (MutexOp::Acquire(Some(token)), None) if later(token) => {
                Some(Lock { holder: Some(Some(token.name)), greatest: token.number.max(state.greatest) })
            }
            (MutexOp::Release(None), Some(_)) => Some(Lock { holder: None, ..*state }),
            (MutexOp::Release(Some(token)), Some(Some(name))) if token.name == name => {
                Some(Lock { holder: None, ..*state })
            }
            // The release reveals the holder's unknown token, which must have exceeded all earlier ones.
            (MutexOp::Release(Some(token)), Some(None)) if later(token) => {
                Some(Lock { holder: None, greatest: token.number.max(state.greatest) })
            }
            _ => None,
        };
        next.into_iter()
    }
}

/// The model of a lock in which a rejected acquire is an observation too: it is valid only while the lock is held.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TryLock;

/// A call on a [`TryLock`] with its response: an acquire or release that was applied, or an acquire that was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Attempt {
    Applied(MutexOp),
    /// An acquire failed its condition, so the lock was held.
    Rejected,
}

impl Model for TryLock {
    type State = Lock;
    type Op = Attempt;

    fn initial(&self) -> Lock {
        Lock::default()
    }

    fn step(&self, state: &Lock, op: &Attempt) -> impl Iterator<Item = Lock> {
        let next = match op {
            Attempt::Applied(op) => Mutex.step(state, op).next(),
            Attempt::Rejected => state.holder.map(|_| *state),
        };
        next.into_iter()
    }

    fn is_read(&self, op: &Attempt) -> bool {
        *op == Attempt::Rejected
    }
}
