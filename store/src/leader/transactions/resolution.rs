//! The steps that end a transaction attempt. They are idempotent, and any node may take them.
//!
//! A partition is sealed only when it has no unfinished attempt. So once it has left the map, an attempt of which it was the
//! home is aborted unless every guest has settled it, and one in which it was a guest needs no settling there.

use futures_util::future::try_join_all;

use crate::api::backend::BackendError;
use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::transaction::AttemptId;
use crate::leader::protocol::wire::GroupId;
use crate::leader::route::{Router, odd};

/// Logs a command in a partition that another node named. One that has left the map counts as sealed; one that is missing only
/// because it is newer than this node's map does not.
async fn propose_unless_gone(
    router: &Router,
    group: GroupId,
    command: Command,
) -> Result<Outcome, BackendError> {
    let deadline = router.deadline();
    while group >= router.map().next_group {
        router.await_map(deadline).await?;
    }
    router.propose(group, command).await
}

/// Has the home decide, unless it has. Returns whether the attempt committed.
pub(crate) async fn decide(
    router: &Router,
    attempt: AttemptId,
    home: GroupId,
    commits: bool,
) -> Result<bool, BackendError> {
    match propose_unless_gone(router, home, Command::Decide { attempt, commits }).await? {
        Outcome::Applied(Reply::Decided(committed)) => Ok(committed),
        Outcome::Sealed => Ok(false),
        other => Err(odd(&other)),
    }
}

/// Has participants apply or discard their changes, and release their locks.
pub(crate) async fn settle(
    router: &Router,
    attempt: AttemptId,
    groups: &[GroupId],
    commits: bool,
) -> Result<(), BackendError> {
    let tell = |group: &GroupId| propose_unless_gone(router, *group, Command::Settle { attempt, commits });
    try_join_all(groups.iter().map(tell)).await.map(drop)
}

/// Resolves an attempt in one participant: the home aborts it unless it has committed. Returns whether it committed.
pub(crate) async fn end(
    router: &Router,
    group: GroupId,
    attempt: AttemptId,
    home: Option<GroupId>,
) -> Result<bool, BackendError> {
    let committed = decide(router, attempt, home.unwrap_or(group), false).await?;
    if home.is_some() {
        settle(router, attempt, &[group], committed).await?;
    }
    Ok(committed)
}
