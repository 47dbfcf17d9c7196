//! What a driver's probes show about leaders: which node leads, and whether a cluster needs `leader-only`.
//!
//! A *driver* is a run's access to the system under test, and a *probe* is a request that is not in the history. `leader-only` is
//! the cluster file's key that declares what only the leader serves.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::join_all;
use growler_checker::dynamodb::error_class::ErrorClass;
use growler_clock::Moment;
use growler_nemesis::roster::Roster;
use growler_results::text::redaction::known::masked_output;
use growler_results::verdict::errors::RequestError;
use growler_workloads::workload::Service;

use super::{Driver, PROBE_KEY};
use crate::target::Leader;

const SURVEY_INTERVAL: Duration = Duration::from_millis(500);

/// Finds the leader and stores it in `leader`: sends probe writes to the nodes with the indexes `members`, until one acknowledges
/// a write. Fails with each node's last error if none does so `within` this time.
pub(crate) async fn find(
    driver: &dyn Driver,
    leader: &Leader,
    members: &[usize],
    within: Duration,
) -> Result<(), String> {
    leader
        .find(members, within, |node| async move {
            write(driver, node).await.map_err(|error| masked_output(&error.to_string()))
        })
        .await
}

/// Keeps `leader` up to date by sending probe writes to the current members, until the future is dropped.
pub(crate) async fn follow(driver: &dyn Driver, leader: &Leader, roster: &Roster) -> Infallible {
    leader
        .follow(|node| async move {
            let name = &leader.nodes[node];
            roster.serving().contains(name) && !roster.is_backend(name) && write(driver, node).await.is_ok()
        })
        .await
}

async fn write(driver: &dyn Driver, node: usize) -> Result<(), RequestError> {
    driver.probe(node, PROBE_KEY, Service::Write).await
}

/// Detects a cluster that accepts writes only at its leader, although its file does not declare `leader-only`.
pub(crate) struct Survey<'a> {
    pub(crate) driver: &'a dyn Driver,
    pub(crate) nodes: &'a [String],
    pub(crate) members: &'a [usize],
    pub(crate) services: &'a [Service],
}

impl Survey<'_> {
    /// Sends probe writes to all members repeatedly. If throughout `patience` one acknowledges and all others reject them,
    /// returns advice to declare `leader-only`. Returns `None` as soon as that is not so. The wait is needed because the other
    /// nodes may still be starting.
    pub(crate) async fn advice(&self, patience: Duration) -> Option<String> {
        let began = Moment::now();
        loop {
            let writes = join_all(self.members.iter().map(|node| write(self.driver, *node))).await;
            let split = Split::of(&writes)?;
            if began.elapsed() >= patience {
                return Some(self.describe(&split).await);
            }
            tokio::time::sleep(SURVEY_INTERVAL).await;
        }
    }

    async fn describe(&self, split: &Split<'_>) -> String {
        let follower = self.members[split.follower];
        let serves_reads = match self.services.iter().find(|service| **service != Service::Write) {
            Some(read) => self.driver.probe(follower, PROBE_KEY, *read).await.is_ok(),
            None => false,
        };

        format!(
            "only {} accepts writes, and {} rejects them with {}; every node must serve or forward all requests, unless \
             the cluster file has `leader-only = \"{}\"`",
            self.nodes[self.members[split.leader]],
            self.nodes[follower],
            masked_output(&split.error.to_string()),
            if serves_reads { "writes" } else { "requests" },
        )
    }
}

/// A set of probe writes of which one node acknowledged its write, and all others rejected theirs. `leader` and `follower` are
/// indexes into those writes, and `error` is the follower's.
struct Split<'a> {
    leader: usize,
    follower: usize,
    error: &'a RequestError,
}

impl<'a> Split<'a> {
    fn of(writes: &'a [Result<(), RequestError>]) -> Option<Self> {
        let leader = writes.iter().position(Result::is_ok)?;
        let follower = writes.iter().position(Result::is_err)?;
        let error = writes[follower].as_ref().err()?;

        let rejections = writes.iter().filter(|write| write.as_ref().is_err_and(is_rejection)).count();
        (rejections + 1 == writes.len()).then_some(Self { leader, follower, error })
    }
}

/// Whether the error could be a follower's rejection of a write: an HTTP 5xx, or an unclassified error that is not retryable.
/// A timeout, throttling, a missing table and a failure of the user's client are not.
pub(crate) fn is_rejection(error: &RequestError) -> bool {
    match ErrorClass::of(&error.name) {
        ErrorClass::ServerError => true,
        ErrorClass::Other => !error.is_retryable,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(name: &str) -> Result<(), RequestError> {
        if name == "ok" {
            return Ok(());
        }
        Err(RequestError::new(name, "not the leader", name.ends_with("Exception")))
    }

    #[test]
    fn a_leader_is_suspected_only_if_all_other_nodes_reject_writes() {
        let cases = [
            ("http-503 ok http-503", Some((1, 0))),
            ("ok NotLeaderException", Some((0, 1))),
            ("ok client:READONLY", Some((0, 1))),
            ("ok", None),
            ("ok ok http-503", None),
            ("http-503 http-503", None),
            ("ok timeout", None),
            ("ok connection-refused", None),
            ("ok ThrottlingException", None),
            ("ok ResourceNotFoundException", None),
        ];

        for (names, expected) in cases {
            let writes: Vec<_> = names.split(' ').map(outcome).collect();
            assert_eq!(Split::of(&writes).map(|split| (split.leader, split.follower)), expected, "{names}");
        }
    }
}
