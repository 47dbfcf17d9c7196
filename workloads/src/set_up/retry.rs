//! The patience that set-up and tear-down need.
//!
//! Nothing here is recorded, so here, and only here, a request may be repeated: each of these has the same
//! effect twice as once. Requests that find nobody are given up soon; a system that answers, and is not ready
//! yet, is waited for.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::dynamodb::outcome::Seen;
use crate::dynamodb::{Client, Failure, Outcome, Request};
use crate::set_up::error::{PrepareError, SetUpError, is_unsupported};

/// How long a system that answers may take to do what set-up and tear-down ask. A table that says it is busy gets longer.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long a table that was just made may be unknown to a server.
const SETTLES_WITHIN: Duration = Duration::from_secs(1);

/// How long nobody may be found at an address.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(2);

/// How long a system that takes requests may leave them unanswered.
const SILENT_FOR: Duration = Duration::from_secs(10);

/// Between two questions of the same kind.
const PAUSE: Duration = Duration::from_millis(50);

/// Sends requests of set-up and tear-down until they are answered.
pub(crate) struct Retrier<'a> {
    client: &'a Client,
    workload: &'static str,
    began: Instant,
    /// Since when obstacles count.
    renewed: Mutex<Instant>,
}

impl<'a> Retrier<'a> {
    pub(crate) fn new(client: &'a Client, workload: &'static str) -> Self {
        Self { client, workload, began: Instant::now(), renewed: Mutex::new(Instant::now()) }
    }

    /// The system has shown that it is at work, so the next obstacle gets its full time.
    pub(crate) fn renew(&self) {
        *self.renewed.lock() = Instant::now();
    }

    /// How long it has been going on.
    pub(crate) fn waited(&self) -> Duration {
        self.began.elapsed()
    }

    /// Whether a table that was just made may still be unknown to the server.
    pub(crate) fn is_settling(&self, failure: &Failure) -> bool {
        failure.error == "ResourceNotFoundException" && self.waited() < SETTLES_WITHIN
    }

    /// Sends `request`, to one node after the other, until one answers.
    ///
    /// # Errors
    /// When it is refused for good, or nobody answers in time.
    pub(crate) async fn ask<R: Request>(&self, request: &R) -> Result<R::Output, PrepareError> {
        let send = |node| async move { self.client.send(node, request).await.outcome.into_result() };
        self.repeat(R::OPERATION, self.client.home(), send).await
    }

    /// Makes an attempt on one node after the other, starting with `node`, until one succeeds.
    pub(crate) async fn repeat<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        operation: &'static str,
        mut node: usize,
        attempt: impl Fn(usize) -> F,
    ) -> Result<T, PrepareError> {
        loop {
            match attempt(node).await {
                Ok(output) => return Ok(output),
                Err(failure) => self.give_up_or_wait(node, operation, failure).await?,
            }
            node += 1;
        }
    }

    /// Returns when the question may be asked again.
    ///
    /// # Errors
    /// When there is no point in asking again.
    pub(crate) async fn give_up_or_wait(
        &self,
        node: usize,
        operation: &'static str,
        failure: Failure,
    ) -> Result<(), PrepareError> {
        let endpoint = self.client.endpoint(node).url.clone();
        let mut reason = failure.to_string();
        if failure.is_expired_token() {
            // The next request waits for new credentials.
            let Some(lapse) = self.client.credentials_lapse() else { return Ok(()) };
            reason = format!("{reason}; {lapse}");
        }
        if self.client.nodes() > 1 && failure.error == "ResourceNotFoundException" {
            reason.push_str("; do all nodes have the same tables?");
        }
        if is_unsupported(&failure) {
            let reason = format!("it does not support {operation} as requested: {reason}");
            return Err(PrepareError::unsupported(self.client, self.workload, reason));
        }
        let obstacle = kind_of(&failure);
        let patience = match obstacle {
            Obstacle::Untrusted => Duration::ZERO,
            Obstacle::Unreachable | Obstacle::Malformed => UNREACHABLE_AFTER,
            Obstacle::Timeout => SILENT_FOR,
            Obstacle::NotYet => PATIENCE,
            Obstacle::Refusal => return Err(SetUpError::Refused { endpoint, operation, reason }.into()),
        };
        if self.renewed.lock().elapsed() >= patience {
            return Err(PrepareError::Other(match obstacle {
                Obstacle::NotYet => SetUpError::NotReady { endpoint, operation, patience, reason },
                Obstacle::Malformed => SetUpError::NotUnderstood { endpoint, reason },
                _ => SetUpError::Unreachable { endpoint, reason },
            }));
        }
        tokio::time::sleep(PAUSE).await;
        Ok(())
    }
}

/// What is in the way of a request.
enum Obstacle {
    /// Somebody else answers there.
    Untrusted,
    /// Nobody is there, or nobody who speaks HTTP.
    Unreachable,
    /// Somebody answers, and not as DynamoDB does.
    Malformed,
    /// Requests are taken, and not answered.
    Timeout,
    /// The system is there and not ready.
    NotYet,
    /// It will never do this.
    Refusal,
}

fn kind_of(failure: &Failure) -> Obstacle {
    let unreachable =
        [Seen::Refused, Seen::NotConnected, Seen::ConnectTimeout, Seen::ClosedBefore, Seen::ConnectionLost];
    let malformed = [Seen::Garbage, Seen::Oversized, Seen::Truncated, Seen::Checksum];
    let later = [
        Seen::Service("ResourceInUseException"),
        Seen::Service("ResourceNotFoundException"),
        Seen::Service("LimitExceededException"),
        Seen::Service("ProvisionedThroughputExceededException"),
        Seen::Service("ThrottlingException"),
        Seen::Service("RequestLimitExceeded"),
        Seen::Service("TransactionConflictException"),
        Seen::Service("ReplicatedWriteConflictException"),
        Seen::Service("TableInUseException"),
        Seen::Service("BackupInUseException"),
        Seen::Service("ContinuousBackupsUnavailableException"),
    ];
    let is = |seen: &Seen| seen.row().error == failure.error;
    if is(&Seen::Untrusted) {
        Obstacle::Untrusted
    } else if is(&Seen::Timeout) {
        Obstacle::Timeout
    } else if unreachable.iter().any(is) {
        Obstacle::Unreachable
    } else if malformed.iter().any(is) {
        Obstacle::Malformed
    } else if later.iter().any(is) || failure.error.starts_with("http-5") || is_cancelled_for_now(failure) {
        Obstacle::NotYet
    } else {
        Obstacle::Refusal
    }
}

/// DynamoDB reports throttling and conflicts of a transaction as cancellation reasons.
fn is_cancelled_for_now(failure: &Failure) -> bool {
    let reasons = ["ThrottlingError", "ProvisionedThroughputExceeded", "TransactionConflict"];
    failure.error == "TransactionCanceledException"
        && !failure.is_refusal()
        && reasons.iter().any(|reason| failure.to_string().contains(reason))
}
