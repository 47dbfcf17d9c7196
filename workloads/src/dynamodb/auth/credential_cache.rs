//! The credentials that all clients share, refreshed before they expire and after a server rejects them as expired.
//!
//! Requests drive the refresh, and one runs at a time. Requests wait for it only while there are no valid credentials.
//! A rejected request is never sent again.
//!
//! Credentials from the CLI are refreshed five minutes before they expire. After an `ExpiredTokenException`, growler
//! calls the CLI or reads the profile again; the rejected operation is recorded as `fail` and is not retried. If three
//! refreshes do not help, the run ends as `environment` (4).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use growler_checker::dynamodb::redaction::redact;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::aws_cli::AwsCli;
use super::credentials::{Credentials, Identity, profile_keys, read_profile};
use super::profile::ProfileFiles;
use super::signer::{Signer, secrets};

/// Credentials are refreshed this long before they expire, or after half of their remaining time if that is later.
const MARGIN: Duration = Duration::from_secs(300);

/// The minimum time between two refreshes.
const PAUSE: Duration = Duration::from_secs(1);

/// Rejected credentials have lapsed once this many refreshes in a row did not help.
const ATTEMPTS: u32 = 3;

/// Where new credentials come from.
#[derive(Debug, Clone)]
pub(crate) enum Source {
    Cli(AwsCli),
    /// Static keys, which another program may have replaced.
    Profile(ProfileFiles),
}

impl Source {
    async fn fetch(&self) -> Result<Credentials, String> {
        match self {
            Self::Cli(cli) => cli.export().await,
            Self::Profile(files) => {
                let keys = read_profile(files).and_then(|profile| profile_keys(&profile));
                keys.map_err(|e| e.to_string())?.ok_or_else(|| "the profile has no keys any more".to_owned())
            }
        }
    }
}

/// The current credentials of a set of clients.
pub struct CredentialCache {
    /// The first credentials.
    identity: Identity,
    /// None if they cannot be refreshed.
    source: Option<Source>,
    state: Mutex<State>,
    /// Signals the end of a refresh, while `state` is locked.
    refreshed: watch::Sender<()>,
}

struct State {
    signer: Arc<Signer>,
    refresh_at: Option<SystemTime>,
    last_refresh: Option<Instant>,
    is_refreshing: bool,
    /// Whether the latest response to these credentials said that they have expired.
    is_rejected: bool,
    /// Refreshes that followed a rejection, since a server last accepted a request.
    attempts: u32,
    /// Why the last refresh failed.
    error: Option<String>,
    longest_wait: Duration,
    /// Those of all credentials so far.
    secrets: BTreeSet<String>,
}

impl std::fmt::Debug for CredentialCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CredentialCache").field("source", &self.source).finish_non_exhaustive()
    }
}

impl CredentialCache {
    pub(crate) fn new(identity: Identity, source: Option<Source>) -> Arc<Self> {
        let state = State {
            signer: Arc::new(Signer::new(&identity)),
            refresh_at: refresh_time(identity.credentials.expiry(), SystemTime::now()),
            last_refresh: None,
            is_refreshing: false,
            is_rejected: false,
            attempts: 0,
            error: None,
            longest_wait: Duration::ZERO,
            secrets: secrets(&identity.credentials).map(str::to_owned).collect(),
        };
        Arc::new(Self { identity, source, state: Mutex::new(state), refreshed: watch::Sender::new(()) })
    }

    /// The first credentials, with their region and source.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Every key and token so far, for redaction.
    #[must_use]
    pub fn secrets(&self) -> Vec<String> {
        self.state.lock().secrets.iter().cloned().collect()
    }

    /// The longest time that a request has waited for a refresh.
    #[must_use]
    pub fn longest_wait(&self) -> Duration {
        self.state.lock().longest_wait
    }

    /// Why requests cannot go on, if the credentials have expired and refreshing does not help.
    #[must_use]
    pub fn lapse(&self) -> Option<String> {
        let state = self.state.lock();
        if !state.is_rejected || (self.source.is_some() && state.attempts < ATTEMPTS) {
            return None;
        }
        let why = match (&self.source, &state.error) {
            (None, _) => "growler can refresh only credentials that it gets from a profile or the AWS CLI",
            (Some(_), Some(error)) => error,
            (Some(_), None) => "the endpoint rejects refreshed ones too",
        };
        Some(format!("the AWS credentials from {} have expired: {why}", self.identity.source))
    }

    pub(crate) fn signer(&self) -> Arc<Signer> {
        Arc::clone(&self.state.lock().signer)
    }

    /// The signer for the next request. Starts a refresh if one is due, and waits for it if the credentials have expired.
    pub(crate) async fn fresh_signer(self: &Arc<Self>) -> Arc<Signer> {
        let mut refreshed = {
            let mut state = self.state.lock();
            let has_come = |time: Option<SystemTime>| time.is_some_and(|time| time <= SystemTime::now());
            if self.source.is_none() || !(state.is_rejected || has_come(state.refresh_at)) {
                return Arc::clone(&state.signer);
            }
            if !std::mem::replace(&mut state.is_refreshing, true) {
                // In a task of its own, so that cancelling this request does not cancel it.
                tokio::spawn(Arc::clone(self).refresh(state.last_refresh));
            }
            if !state.is_rejected && !has_come(state.signer.credentials().expiry()) {
                return Arc::clone(&state.signer);
            }
            self.refreshed.subscribe()
        };
        let began = Instant::now();
        // It cannot fail: the sender is here.
        let _ = refreshed.changed().await;
        let mut state = self.state.lock();
        state.longest_wait = state.longest_wait.max(began.elapsed());
        Arc::clone(&state.signer)
    }

    /// Notes whether the response to a request by `signer` said that its credentials have expired.
    pub(crate) fn note_response(&self, signer: &Arc<Signer>, is_expired: bool) {
        let mut state = self.state.lock();
        if Arc::ptr_eq(signer, &state.signer) {
            state.is_rejected = is_expired;
            if !is_expired {
                state.attempts = 0;
            }
        }
    }

    async fn refresh(self: Arc<Self>, last: Option<Instant>) {
        let Some(source) = &self.source else { return };
        if let Some(last) = last {
            tokio::time::sleep_until(last + PAUSE).await;
        }
        let fetched = source.fetch().await;
        let mut state = self.state.lock();
        state.attempts += u32::from(state.is_rejected);
        state.error = match fetched {
            Ok(credentials) if credentials == *state.signer.credentials() => {
                Some("a refresh returned the same credentials".to_owned())
            }
            Ok(credentials) => {
                state.secrets.extend(secrets(&credentials).map(str::to_owned));
                state.signer = Arc::new(state.signer.successor(credentials));
                state.is_rejected = false;
                None
            }
            Err(why) => Some(redact(&why, &state.secrets.iter().cloned().collect::<Vec<_>>())),
        };
        state.refresh_at = refresh_time(state.signer.credentials().expiry(), SystemTime::now());
        state.last_refresh = Some(Instant::now());
        state.is_refreshing = false;
        self.refreshed.send_replace(());
    }
}

/// When to refresh credentials that expire at `expiry`. Never, if that is unknown or past: then the server decides,
/// since this machine's clock may be wrong.
fn refresh_time(expiry: Option<SystemTime>, now: SystemTime) -> Option<SystemTime> {
    let remaining = expiry?.duration_since(now).ok()?;
    Some(now + remaining.saturating_sub(MARGIN).max(remaining / 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refresh_is_due_five_minutes_before_expiry_or_at_half_time() {
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        assert_eq!(refresh_time(Some(at(4600)), at(1000)), Some(at(4300)));
        assert_eq!(refresh_time(Some(at(1060)), at(1000)), Some(at(1030)));
        assert_eq!(refresh_time(Some(at(999)), at(1000)), None);
        assert_eq!(refresh_time(None, at(1000)), None);
    }
}
