//! Decides whether the condition of a step holds.

use std::time::Duration;

use growler_plan::NodeName;

use super::messages::Served;
use super::step::Until;
use super::view::View;

const FEW_WRITES: usize = 3;
const MANY_WRITES: usize = 1_000;

/// Common logs keep 5,000 or 10,000 entries for a node that lags, and send a snapshot beyond that.
const LONG_LAG_WRITES: usize = 12_000;

/// `many-writes` settles for what it has after this time, unless the step has a deadline of its own.
pub(super) const MANY_WRITES_TIME: Duration = Duration::from_secs(5);

/// If the first write takes this much longer than it usually might, the fault has interrupted writes.
const INTERRUPTION: Duration = Duration::from_millis(300);

/// A step's wait, and what it has seen.
#[derive(Debug)]
pub(super) struct Wait {
    pub(super) until: Until,
    pub(super) since: Duration,
    pub(super) deadline: Duration,
    /// The nodes that faults have taken out.
    pub(super) out: Vec<NodeName>,
    /// The partition whose writes show a failover, as responses name it.
    pub(super) partition: Option<String>,
    /// The nodes that have yet to serve.
    pub(super) awaited: Vec<NodeName>,
    pub(super) follows_long_lag: bool,
    /// How long a write took to come before the scenario's first fault.
    pub(super) usual: Duration,
    pub(super) writes: usize,
    /// How long the first write of the partition took to come.
    pub(super) first_write: Option<Duration>,
}

/// What the claims say about the nodes that are not out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Successor {
    Claims,
    Missing,
    /// Claims cannot tell. If writes go on for this long, no failover is coming.
    Unknown(Duration),
    /// The cluster has no single leader, so writes may go on. The fault is held for this long all the same, since a part of the
    /// cluster may be failing over.
    Unneeded(Duration),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Pending,
    Met,
    /// A failover was awaited, but writes never stopped.
    Uninterrupted,
    Expired,
}

impl Wait {
    pub(super) fn observe(&mut self, served: &Served, now: Duration) {
        if served.invoked < self.since {
            return;
        }
        match &served.node {
            Some(serving) => self.awaited.retain(|node| node != serving),
            // Behind a shared endpoint, any node may have served. Only the probes can show that a laggard has caught up.
            None if self.follows_long_lag => (),
            None => self.awaited.clear(),
        }

        if served.is_write && served.node.as_ref().is_none_or(|node| !self.out.contains(node)) {
            self.writes += 1;
            if self.partition.is_none() || self.partition == served.partition {
                self.first_write.get_or_insert(now.saturating_sub(self.since));
            }
        }
    }

    pub(super) fn status(&self, now: Duration, successor: Successor, view: &View) -> Status {
        let waited = now.saturating_sub(self.since);
        let extension = if self.until == Until::Serving { view.catch_up_time } else { Duration::ZERO };
        let is_late = waited >= self.deadline + extension;
        let has_written = self.first_write.is_some();
        let has_resumed = self.has_resumed();

        let is_met = match (self.until, successor) {
            (Until::Failover | Until::FirstCommit, Successor::Unknown(hold))
                if has_written && !has_resumed =>
            {
                return if is_late || waited >= hold { Status::Uninterrupted } else { Status::Pending };
            }
            (Until::Failover | Until::FirstCommit, Successor::Claims) => has_written,
            (Until::Failover | Until::FirstCommit, Successor::Unneeded(hold)) => {
                has_written && (is_late || waited >= hold)
            }
            // Clients may still reach the old leader through the other nodes.
            (Until::Failover, Successor::Missing) => false,
            (Until::Failover | Until::FirstCommit, _) => has_resumed,
            (Until::Writes, _) => self.writes >= FEW_WRITES,
            (Until::ManyWrites, _) => self.writes >= if is_late { FEW_WRITES } else { MANY_WRITES },
            (Until::LongLag, _) => self.writes >= if is_late { FEW_WRITES } else { LONG_LAG_WRITES },
            // A follower that serves no client shows itself only to the probes.
            (Until::Serving, _) => self.awaited.is_empty() || self.has_recovered(view),
            (Until::Emptied | Until::Reread, _) => view.load.has_done_mix,
            (Until::Read, _) => !view.load.is_reading_witnesses,
        };

        match (is_met, is_late) {
            (true, _) => Status::Met,
            (false, true) => Status::Expired,
            (false, false) => Status::Pending,
        }
    }

    /// Whether writes were interrupted, and have begun again.
    pub(super) fn has_resumed(&self) -> bool {
        self.first_write.is_some_and(|after| after >= INTERRUPTION + 2 * self.usual)
    }

    /// The probes begin at the heal, a moment before the wait.
    fn has_recovered(&self, view: &View) -> bool {
        view.missed_recoveries == 0 && view.probed.is_some_and(|began| began + INTERRUPTION >= self.since)
    }
}
