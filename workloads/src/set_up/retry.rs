//! Retries for set-up and tear-down.
//!
//! These requests are idempotent and not recorded, so only they may be repeated. An unreachable server is abandoned soon;
//! one that responds but is not ready gets more time.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use growler_checker::dynamodb::error_class::ErrorClass;
use growler_checker::verdict::features::TRIES;
use growler_clock::Moment;
use parking_lot::Mutex;

use crate::dynamodb::request::{CreateTable, Request};
use crate::dynamodb::{Client, Failure, Seen};
use crate::set_up::error::{SetUpError, is_unsupported};

/// How long a responsive server may take. A table that reports being busy gets longer.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long a table that was just made may be unknown to a server.
const SETTLES_WITHIN: Duration = Duration::from_secs(1);

/// How long an address may be unreachable.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(2);

/// How long a system that takes requests may leave them unanswered.
const SILENT_FOR: Duration = Duration::from_secs(10);

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(50);

/// Before a rejected request is repeated.
pub(crate) const PAUSE_AFTER_REJECTION: Duration = Duration::from_millis(250);

/// Sends requests of set-up and tear-down until they are answered.
pub(crate) struct Retrier<'a> {
    client: &'a Client,
    workload: &'static str,
    began: Moment,
    /// Since when obstacles count.
    renewed: Mutex<Moment>,
    /// Since when a lack of responses counts.
    last_response: Mutex<Moment>,
    rejections: RejectionCount,
}

impl<'a> Retrier<'a> {
    pub(crate) fn new(client: &'a Client, workload: &'static str) -> Self {
        let began = Moment::now();
        let (renewed, last_response) = (Mutex::new(began), Mutex::new(began));
        Self { client, workload, began, renewed, last_response, rejections: RejectionCount::default() }
    }

    /// For one request, whose first rejection is final. It is one of so many that pauses would add up.
    pub(crate) fn without_repeating_rejections(self) -> Self {
        Self { rejections: RejectionCount(TRIES.into()), ..self }
    }

    /// As [`RejectionCount::should_repeat`], for a caller that deals with a final rejection itself.
    pub(crate) async fn should_repeat(&self, failure: &Failure) -> bool {
        self.rejections.should_repeat(failure).await
    }

    /// The system has shown that it is at work, so the next obstacle gets its full time and all its tries.
    pub(crate) fn renew(&self) {
        *self.renewed.lock() = Moment::now();
        *self.last_response.lock() = Moment::now();
        self.rejections.restart();
    }

    pub(crate) fn waited(&self) -> Duration {
        self.began.elapsed()
    }

    /// Whether a table that was just made may still be unknown to the server.
    pub(crate) fn is_settling(&self, failure: &Failure) -> bool {
        failure.error == "ResourceNotFoundException" && self.waited() < SETTLES_WITHIN
    }

    /// Sends `request` to one node after the other, until it succeeds, is rejected for good, or the time is up.
    pub(crate) async fn ask<R: Request>(&self, request: &R) -> Result<R::Output, SetUpError> {
        let send = |node| async move { self.client.send(node, request).await.outcome.into_result() };
        self.repeat(R::OPERATION, self.client.home(), send).await
    }

    /// Makes an attempt on one node after the other, starting with `node`, until one succeeds.
    pub(crate) async fn repeat<T, F: Future<Output = Result<T, Failure>>>(
        &self,
        operation: &'static str,
        mut node: usize,
        attempt: impl Fn(usize) -> F,
    ) -> Result<T, SetUpError> {
        loop {
            match attempt(node).await {
                Ok(output) => {
                    self.renew();
                    return Ok(output);
                }
                Err(failure) => self.give_up_or_wait(node, operation, failure).await?,
            }
            node += 1;
        }
    }

    /// Pauses before the next attempt, or returns the error if there is no point in one.
    pub(crate) async fn give_up_or_wait(
        &self,
        node: usize,
        operation: &'static str,
        failure: Failure,
    ) -> Result<(), SetUpError> {
        let endpoint = self.client.endpoint(node).url.clone();
        let mut reason = failure.to_string();
        if failure.is_expired_token() {
            // The next request waits for new credentials.
            let Some(lapse) = self.client.credentials_lapse() else { return Ok(()) };
            reason = format!("{reason}; {lapse}");
        }
        if self.should_repeat(&failure).await {
            return Ok(());
        }
        if self.client.nodes() > 1 && failure.error == "ResourceNotFoundException" {
            reason.push_str("; do all nodes have the same tables?");
        }
        if operation == CreateTable::OPERATION && failure.error == "http-404" {
            reason.push_str("; if this server does not speak DynamoDB's API, test it through a program of yours with --client");
        }
        if is_unsupported(&failure) {
            let reason = format!("it does not support {operation} as requested: {reason}");
            return Err(SetUpError::unsupported(self.client, self.workload, reason));
        }
        let obstacle = kind_of(&failure);
        let patience = match obstacle {
            Obstacle::Untrusted => Duration::ZERO,
            Obstacle::Unreachable | Obstacle::Malformed => UNREACHABLE_AFTER,
            Obstacle::Timeout => SILENT_FOR,
            Obstacle::NotYet => PATIENCE,
            Obstacle::Refusal => return Err(SetUpError::Refused { endpoint, operation, reason }),
        };
        let since = if matches!(obstacle, Obstacle::NotYet) {
            *self.last_response.lock() = Moment::now();
            *self.renewed.lock()
        } else {
            *self.last_response.lock()
        };
        if since.elapsed() >= patience {
            return Err(match obstacle {
                Obstacle::NotYet => SetUpError::NotReady { endpoint, operation, patience, reason },
                Obstacle::Malformed => SetUpError::NotUnderstood { endpoint, reason },
                _ => SetUpError::Unreachable { endpoint, reason },
            });
        }
        // A system that keeps failing is not flooded.
        let pause = (self.renewed.lock().elapsed() / 10).clamp(PAUSE, Duration::from_secs(1));
        tokio::time::sleep(pause).await;
        Ok(())
    }
}

/// Counts the rejections of one request, so that a passing one neither ends a run nor leaves out a feature. A probe that
/// starts over after a failure counts as one request.
#[derive(Debug, Default)]
pub(crate) struct RejectionCount(AtomicUsize);

impl RejectionCount {
    fn restart(&self) {
        self.0.store(0, Ordering::Relaxed);
    }

    /// Whether this is a rejection that is not yet final. If so it pauses, and the caller must repeat the request.
    pub(crate) async fn should_repeat(&self, failure: &Failure) -> bool {
        if !is_unsupported(failure) && !matches!(kind_of(failure), Obstacle::Refusal) {
            return false;
        }
        let rejections = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        let is_final = rejections >= TRIES;
        if !is_final {
            tokio::time::sleep(PAUSE_AFTER_REJECTION).await;
        }
        !is_final
    }
}

/// Why a request failed.
enum Obstacle {
    /// The certificate is not trusted.
    Untrusted,
    /// No connection, or a lost one.
    Unreachable,
    /// The response is not DynamoDB's.
    Malformed,
    Timeout,
    /// The system is there and not ready.
    NotYet,
    /// A retry cannot help.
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
        Seen::Service("TransactionConflictException"),
        Seen::Service("ReplicatedWriteConflictException"),
        Seen::Service("TableInUseException"),
        Seen::Service("BackupInUseException"),
        Seen::Service("ContinuousBackupsUnavailableException"),
    ];
    let is = |seen: &Seen| seen.row().error == failure.error;
    let is_overloaded =
        matches!(ErrorClass::of(&failure.error), ErrorClass::Throttled | ErrorClass::ServerError);

    if is(&Seen::Untrusted) {
        Obstacle::Untrusted
    } else if is(&Seen::Timeout) {
        Obstacle::Timeout
    } else if unreachable.iter().any(is) {
        Obstacle::Unreachable
    } else if malformed.iter().any(is) {
        Obstacle::Malformed
    } else if later.iter().any(is) || is_overloaded || is_cancelled_for_now(failure) {
        Obstacle::NotYet
    } else {
        Obstacle::Refusal
    }
}

/// DynamoDB reports throttling and conflicts of a transaction as cancellation reasons.
fn is_cancelled_for_now(failure: &Failure) -> bool {
    if failure.error != "TransactionCanceledException" || failure.is_refusal() {
        return false;
    }

    // Some servers list the reasons only in the message.
    let text = failure.to_string();
    let mut words = text.split(|letter: char| !letter.is_alphanumeric());
    words.any(|word| word.starts_with("TransactionConflict") || ErrorClass::of(word).is_throttling())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dynamodb::{ClientConfig, ClientFactory, Credentials, Endpoint, Identity};

    /// Nothing is sent through it.
    fn client() -> Client {
        let endpoint = Endpoint { name: "n1".into(), url: "http://127.0.0.1:1".into(), connect_to: None };
        let credentials = Credentials::from_keys("AKIDEXAMPLE", "secret", None);
        let identity = Identity { credentials, region: "us-east-1".into(), source: "test".into() };
        let config = ClientConfig {
            endpoints: vec![endpoint],
            identity,
            timeout: PATIENCE,
            cacert: None,
            caps: Default::default(),
        };
        ClientFactory::new(config).unwrap().client(0).unwrap()
    }

    async fn is_served_after(retrier: &Retrier<'_>, rejections: usize) -> bool {
        let sent = &AtomicUsize::new(0);
        let attempt = |_| async move {
            let is_rejected = sent.fetch_add(1, Ordering::Relaxed) < rejections;
            if is_rejected { Err(Failure::new("ValidationException", "")) } else { Ok(()) }
        };
        retrier.repeat("PutItem", 0, attempt).await.is_ok()
    }

    #[tokio::test]
    async fn each_request_of_a_retrier_gets_all_its_tries() {
        let client = client();
        let retrier = Retrier::new(&client, "w");
        assert!(is_served_after(&retrier, TRIES - 1).await);
        assert!(is_served_after(&retrier, TRIES - 1).await);
        assert!(!is_served_after(&retrier, TRIES).await);

        assert!(!is_served_after(&Retrier::new(&client, "w").without_repeating_rejections(), 1).await);
    }

    #[tokio::test]
    async fn silence_counts_from_the_last_response_and_unreadiness_from_the_beginning() {
        const BUSY: &str = "ThrottlingException";
        let client = client();
        // How many seconds have passed, the failures that follow, and whether the last of them is retried.
        let cases = [(15, &["timeout"][..], false), (15, &[BUSY, "timeout"], true), (60, &[BUSY], false)];
        for (seconds, errors, is_retried) in cases {
            let began = Moment::of(std::time::Instant::now() - Duration::from_secs(seconds));
            let (renewed, last_response) = (Mutex::new(began), Mutex::new(began));
            let retrier = Retrier { renewed, last_response, ..Retrier::new(&client, "w") };
            let mut last = Ok(());
            for error in errors {
                last = retrier.give_up_or_wait(0, "PutItem", Failure::new(*error, "")).await;
            }
            assert_eq!(last.is_ok(), is_retried, "{errors:?} after {seconds} s: {last:?}");
        }
    }
}
