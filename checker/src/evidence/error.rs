//! Why the independent verifier does not confirm a *certificate* (the counterexample of an anomaly), and whether that is a bug
//! in growler.

use crate::history::PairError;

/// Why a certificate is not confirmed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateFault {
    /// The events do not form a valid history.
    #[error(transparent)]
    Pair(#[from] PairError),
    /// It names no operation.
    #[error("the counterexample names no operation")]
    Empty,
    /// It names an event that is not a client invocation.
    #[error("the counterexample names event {index}, which is not a client invocation")]
    Stranger {
        /// The index.
        index: u64,
    },
    /// It names an operation twice.
    #[error("the counterexample names operation {index} twice")]
    Twice {
        /// The invocation.
        index: u64,
    },
    /// It names an operation of another key than the anomaly's.
    #[error("the counterexample names operation {index}, which concerns another key")]
    OtherKey {
        /// The invocation.
        index: u64,
    },
    /// Its operations show no violation. For linearizability, they can be ordered once every other operation is weakened
    /// (made optional, and its response ignored).
    #[error(
        "the counterexample proves nothing: with every other operation weakened, its operations can be \
         ordered"
    )]
    ProvesNothing,
    /// It is not minimal: the violation remains when one of its operations is weakened.
    #[error("the counterexample is not minimal: operation {index} is not needed")]
    NotNeeded {
        /// The invocation.
        index: u64,
    },
    /// The verifier could not decide.
    #[error("the counterexample could not be verified: {why}")]
    Undecided {
        /// The reason.
        why: &'static str,
    },
}

impl CertificateFault {
    /// The result of a verifier that could not decide because its search ran out of steps.
    pub(super) const SPENT: Self = Self::Undecided { why: "the verifier's step budget is exhausted" };

    /// Whether the certificate is wrong, which is a bug in growler. False if the verifier could not decide.
    #[must_use]
    pub fn is_defect(&self) -> bool {
        !matches!(self, Self::Undecided { .. })
    }

    /// Whether the violation is proven anyway: the certificate is only not minimal.
    #[must_use]
    pub fn proves_violation(&self) -> bool {
        matches!(self, Self::NotNeeded { .. })
    }
}
