//! How long steps wait, given `failover` and the failovers so far.
//!
//! If `failover` is unset and growler runs the nodes, it waits up to a minute for the first failover, or 60 % of `--time`,
//! and takes the bound from that. If none comes, the scenarios that need one are skipped. On externally managed nodes, no
//! whole fault lasts longer than 1.5 times `failover`, or 1.5 s if that is more.
//!
//! A step waits at most 1.5 times the cluster file's `failover`. At that deadline growler heals all faults and continues,
//! which is no finding.

use std::time::Duration;

use super::settings::ScenarioSettings;

/// The wait for the first failover, if nobody has said how long one takes.
const FIRST_WAIT: Duration = Duration::from_secs(60);

/// The most of the main phase that it takes.
const FIRST_WAIT_SHARE: f64 = 0.6;

/// A long hold is never shortened below this: leases and timeouts may be longer than an election.
const LONG_HOLD_MIN: Duration = Duration::from_millis(1_500);

#[derive(Debug)]
pub(super) struct FailoverTime {
    bound: Duration,
    /// The length of a fault in a random plan.
    pub(super) window: Duration,
    learns: bool,
    first_wait: Duration,
    slowest: Option<Duration>,
    has_waited_in_vain: bool,
}

impl FailoverTime {
    pub(super) fn new(settings: &ScenarioSettings) -> Self {
        let share = settings.limit().mul_f64(FIRST_WAIT_SHARE);
        Self {
            first_wait: FIRST_WAIT.min(share).max(settings.fault_window()),
            bound: settings.failover,
            window: settings.fault_window(),
            learns: settings.learns_failover,
            slowest: None,
            has_waited_in_vain: false,
        }
    }

    pub(super) fn note_failover(&mut self, took: Duration) {
        self.slowest = self.slowest.max(Some(took));
        if self.learns {
            self.bound = self.bound.max(took);
            self.window = self.window.max(self.deadline());
        }
    }

    pub(super) fn note_deadline(&mut self, waited: Duration) {
        self.has_waited_in_vain |= self.learns && waited >= self.first_wait;
    }

    pub(super) fn has_seen_one(&self) -> bool {
        self.slowest.is_some()
    }

    /// Whether the scenarios that need a failover are worth running.
    pub(super) fn is_expected(&self) -> bool {
        self.has_seen_one() || !self.has_waited_in_vain
    }

    /// The longest time that a failover takes, as far as is known.
    pub(super) fn bound(&self) -> Duration {
        self.bound
    }

    /// The deadline of a step.
    pub(super) fn deadline(&self) -> Duration {
        self.bound.saturating_mul(3) / 2
    }

    /// The deadline of a step that waits for a failover.
    pub(super) fn failover_deadline(&self) -> Duration {
        let is_first = self.learns && !self.has_seen_one() && !self.has_waited_in_vain;
        if is_first { self.first_wait } else { self.deadline() }
    }

    /// A time in which the system would notice a fault.
    pub(super) fn long_hold(&self) -> Duration {
        self.slowest.map_or(self.window, |slowest| (slowest * 3 / 2).max(LONG_HOLD_MIN).min(self.window))
    }
}
