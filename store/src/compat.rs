//! Released names that the store no longer uses, and the conversions between them and its own types.
//!
//! Released types cannot gain fields or variants. Where stored data or openraft's interface is defined in terms of one, the
//! encoding of what it lacks is here, and no other module knows it.
//!
//! These signatures of 6af20ac cannot coexist with later ones, which use the same names:
//!
//! - `NodeConfig` needs `secret`, and `bugs` for `bug`. Most `NodeError` variants are in `MemberError`.
//! - `Link::new` and `peer::serve` take an `Identity`, which replaces `Hello`. Members started from `MemberPlan` or
//!   `QuorumPlan` reach only peers in the same process; use `Plan`.
//! - Import `member::Member` to use a `QuorumMember`, and start it with `plan.into()`. `LeaderMember::start` replaces
//!   `LeaderStore::new` and answers peers.
//! - `Engine::{read, snapshot}`, `applied` and `set_applied` cannot fail. `api::serve`, `Service::new`, `NodeContext::new`,
//!   `Placeholders::new` and `Listener` have other signatures.

pub(crate) mod deprecated;
pub mod error;
pub(crate) mod raft;
pub(crate) mod table;
pub(crate) mod wire;

use std::sync::OnceLock;

use crate::api::backend::{BackendError, StoreError};

/// For Rust callers of `Backend`. The error keeps its class (throttled, or rejected), and loses the detail.
pub(crate) fn backend_error(error: StoreError) -> BackendError {
    match error {
        StoreError::Backend(error) => error,
        StoreError::Throttled(_, what) => BackendError::Throttled(what),
        StoreError::Rejected(_, message) => BackendError::Validation(message),
    }
}

/// The distinct results of the released `owners_of`. It returns a borrowed list while the owners can change, so each is kept
/// until its node is dropped.
#[derive(Default)]
pub(crate) struct LentOwners(OnceLock<Box<(Vec<String>, LentOwners)>>);

impl LentOwners {
    pub(crate) fn lend(&self, owners: &[String]) -> &[String] {
        let (list, rest) = &**self.0.get_or_init(|| Box::new((owners.to_vec(), Self::default())));
        if list == owners { list } else { rest.lend(owners) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_distinct_list_of_owners_is_kept_once() {
        let lent = LentOwners::default();
        let [one, other] = [["n1".to_owned()], ["n2".to_owned()]];
        let first = lent.lend(&one);
        assert_eq!(lent.lend(&other), other);
        assert!(first == one && std::ptr::eq(first, lent.lend(&one)));
    }
}
