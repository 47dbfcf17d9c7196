//! The recent outcomes of one kind of request at one endpoint.
//!
//! Each failure raises a counter, the *excess*, and each success lowers it. The requests are *troubled* while the excess is above
//! zero, so one success among many failures does not end an outage. They are *silent* while none succeeds.
//!
//! `growler watch` detects outages from these records.

use std::time::Duration;

use super::Scope;
use growler_clock::Moment;

/// It takes this many equal outcomes in a row to count as healthy or silent, however low the rate is.
const STREAK_MIN: u32 = 3;

/// The excess stops at this value, which means that most requests fail. So this many successes in a row end any trouble.
const EXCESS_MAX: u32 = 10;

#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Record {
    /// The time of the last success.
    pub(super) served: Option<Moment>,
    /// When the request that began the trouble was sent.
    pub(super) troubled_since: Option<Moment>,
    /// When the first request that failed since the last success was sent.
    pub(super) silent_since: Option<Moment>,
    /// The first success since the last failure.
    serving_since: Option<Moment>,
    /// The number of consecutive successes or failures, up to the latest outcome.
    streak: u32,
    excess: u32,
    /// Whether the load should avoid this endpoint. Like `outage`, it is cleared when the trouble ends.
    pub(super) is_unfit: bool,
    pub(super) outage: Option<Scope>,
}

impl Record {
    pub(super) fn succeed(&mut self, now: Moment) {
        self.streak = if self.silent_since.take().is_some() { 1 } else { self.streak.saturating_add(1) };
        self.served = Some(now);
        self.serving_since.get_or_insert(now);
        self.excess = self.excess.saturating_sub(1);
        if self.excess == 0 {
            (self.troubled_since, self.is_unfit, self.outage) = (None, false, None);
        }
    }

    pub(super) fn fail(&mut self, sent: Moment) {
        let sent = self.served.map_or(sent, |served| served.max(sent));
        self.streak = if self.serving_since.take().is_some() { 1 } else { self.streak.saturating_add(1) };
        self.silent_since.get_or_insert(sent);
        self.troubled_since.get_or_insert(sent);
        self.excess = (self.excess + 1).min(EXCESS_MAX);
    }

    pub(super) fn is_troubled(&self) -> bool {
        self.excess > 0
    }

    /// Whether the excess is above 1, which is more than a stray failure, and these requests are not yet part of an outage.
    pub(super) fn is_suspect(&self) -> bool {
        self.excess > 1 && self.outage.is_none()
    }

    pub(super) fn is_failing(&self) -> bool {
        self.excess >= STREAK_MIN
    }

    pub(super) fn is_healthy(&self) -> bool {
        !self.is_troubled() && self.streak >= STREAK_MIN
    }

    pub(super) fn is_healthy_for(&self, time: Duration) -> bool {
        self.is_healthy()
            && self.serving_since.zip(self.served).is_some_and(|(from, to)| to.since(from) >= time)
    }

    /// Whether at least `STREAK_MIN` requests in a row have failed, and the first of them was sent at least `time` ago.
    pub(super) fn is_silent_for(&self, now: Moment, time: Duration) -> bool {
        self.streak >= STREAK_MIN && self.silent_since.is_some_and(|since| now.since(since) >= time)
    }

    /// Whether all or most requests have failed for this long.
    pub(super) fn has_failed_for(&self, now: Moment, time: Duration) -> bool {
        // Not during a streak, which may become a total outage: a dying endpoint may serve a request after its first failure.
        let most = self.excess == EXCESS_MAX
            && self.streak < STREAK_MIN
            && self.troubled_since.is_some_and(|since| now.since(since) >= time);
        most || self.is_silent_for(now, time)
    }
}
