//! The agent's lease, on the host's monotonic clock. Once it is over, nothing renews it.
//!
//! The agent sends five heartbeats a second, and the driver echoes them. The lease runs from when the last echoed heartbeat
//! was sent. When it ends, the agent heals everything and exits, so a delayed command cannot bring a fault back. A heal also
//! rolls an upgrade back, and a graceful stop that is under way gets its `shutdown-timeout` before the restart.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

pub(super) struct Lease {
    began: Instant,
    length: Duration,
    expiry: Mutex<Instant>,
    /// Why it ended before its expiry.
    revoked: watch::Sender<Option<String>>,
}

impl Lease {
    pub(super) fn new(length: Duration) -> Self {
        let began = Instant::now();
        Self { began, length, expiry: Mutex::new(began + length), revoked: watch::Sender::new(None) }
    }

    pub(super) fn age(&self) -> Duration {
        self.began.elapsed()
    }

    /// The driver has seen the heartbeat that was sent at this age.
    pub(super) fn renew(&self, sent: Duration) {
        if self.is_valid() && sent <= self.age() {
            let mut expiry = self.expiry.lock();
            *expiry = (*expiry).max(self.began + sent + self.length);
        }
    }

    pub(super) fn revoke(&self, reason: impl Into<String>) {
        if self.is_valid() {
            self.revoked.send_replace(Some(reason.into()));
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        self.revoked.borrow().is_none() && Instant::now() < *self.expiry.lock()
    }

    /// Waits for its end, and returns the reason.
    pub(super) async fn ended(&self) -> String {
        let mut revoked = self.revoked.subscribe();
        while self.is_valid() {
            let expiry = *self.expiry.lock();
            let _ = timeout_at(expiry, revoked.changed()).await;
        }
        self.revoked.borrow().clone().unwrap_or_else(|| "its lease expired".to_owned())
    }

    /// Runs `work` while the lease lasts. None if it was cancelled.
    pub(super) async fn during<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            _ = self.ended() => None,
            // The timer may not have fired yet, as after a suspension.
            done = work => self.is_valid().then_some(done),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewal_counts_from_its_heartbeat() {
        let hour = Duration::from_secs(3600);
        let lease = Lease::new(hour);
        let sent = lease.age();

        for echoed in [sent, Duration::ZERO, hour] {
            lease.renew(echoed);
            assert_eq!(*lease.expiry.lock(), lease.began + sent + hour);
        }
    }

    #[tokio::test]
    async fn an_expired_lease_stays_expired() {
        let lease = Lease::new(Duration::from_millis(20));
        lease.ended().await;

        lease.renew(lease.age());
        assert_eq!(lease.during(async {}).await, None);
    }
}
