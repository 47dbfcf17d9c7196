//! Periodic checks for workloads without an online monitor. A violation in a history is one in every extension of it, since
//! open operations count as indeterminate.
//!
//! Transactions have a monitor that forgets what can no longer matter. For other workloads events are kept, up to a limit, and fully
//! checked, so each check takes longer. The system under test may share the CPUs, so each check is followed by a pause of
//! three times its duration. If too many events queue up meanwhile, the rest of the run is not monitored.

use std::sync::atomic::Ordering;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use growler_checker::anomaly::{DOUBLE_APPLY, LOST_WRITE, RESURRECTED, admits};
use growler_checker::finding::{Finding, Severity};
use growler_checker::history::{Event, History};
use growler_checker::internal::Report;
use growler_checker::internal::batches::{Divisibility, footprint};
use growler_checker::transactions::online::Monitor;
use growler_checker::verdict::{Budget, Check};
use tokio::sync::watch;

use super::live_keys::LiveKeys;
use super::{Alarm, Shared};

/// The least time between two checks.
const EVERY: Duration = Duration::from_secs(1);
/// A pause as a multiple of the check before it.
const PAUSE: u32 = 3;
/// What is not decided soon is left to the end of the run.
const BUDGET: Budget = Budget { steps: 10_000_000, bytes: 256 << 20 };

/// The footprint of the events that are kept.
const BYTES_MAX: u64 = 128 << 20;

/// Checks, and the events of the keys that they still follow.
pub(crate) struct Recent {
    checks: Vec<Box<dyn Check>>,
    events: Vec<Event>,
    bytes: u64,
    /// None if some check needs all keys.
    keys: Option<LiveKeys>,
}

impl Recent {
    pub(super) fn new(checks: Vec<Box<dyn Check>>, model: &str) -> Self {
        let keys = (Divisibility::of(&checks, model, None) == Divisibility::Full).then(LiveKeys::default);
        Self { checks, events: Vec::new(), bytes: 0, keys }
    }

    fn push(&mut self, event: Event) {
        if self.keys.as_mut().is_none_or(|keys| keys.admit(&event)) {
            self.bytes += footprint(&event);
            self.events.push(event);
        }
        if let Some(keys) = self.keys.as_mut().filter(|_| self.bytes > BYTES_MAX) {
            keys.forget_half();
            self.events.retain(|event| keys.follows(&event.key));
            self.bytes = self.events.iter().map(footprint).sum();
        }
    }
}

/// What checks a run while it is in progress.
pub(crate) enum Judge {
    /// The checks of its promise, and what was recorded so far.
    Whole(Recent),
    /// The monitor of its isolation level.
    Isolation(Monitor),
}

impl Judge {
    /// Takes the next event, and returns the findings that it causes at once.
    fn take(&mut self, event: Event) -> Vec<Finding> {
        match self {
            Self::Whole(recent) => {
                recent.push(event.compacted());
                Vec::new()
            }
            Self::Isolation(monitor) => {
                monitor.observe(event).map_or_else(Vec::new, |result| Report::from(result).findings)
            }
        }
    }

    /// The findings in the events so far.
    fn look(&mut self) -> Vec<Finding> {
        match self {
            Self::Whole(Recent { checks, events, .. }) => match History::new(events) {
                Ok(history) => {
                    checks.iter().flat_map(|check| check.examine(&history, &BUDGET).findings).collect()
                }
                Err(_) => Vec::new(),
            },
            Self::Isolation(monitor) => Report::from(monitor.look()).findings,
        }
    }
}

/// A run that is watched in this way.
pub(crate) struct Again {
    pub(crate) judge: Judge,
    /// Anomalies that are no failure.
    pub(crate) allow: Vec<String>,
}

impl Again {
    /// Checks periodically until there is a violation, or the events end.
    pub(super) fn look(
        mut self,
        events: &Receiver<Event>,
        shared: &Shared,
        raise: &watch::Sender<Option<Alarm>>,
    ) {
        let mut due = Instant::now() + EVERY;
        for event in events {
            if shared.stop.load(Ordering::Relaxed) {
                return;
            }
            let began = Instant::now();
            let alarm = self.see(event, began >= due);
            shared.seen.fetch_add(1, Ordering::Relaxed);
            if alarm.is_some() {
                raise.send_replace(alarm);
                return;
            }
            if let Judge::Whole(Recent { bytes, keys, .. }) = &self.judge {
                let has_missed = keys.as_ref().is_some_and(|keys| keys.has_missed);
                shared.is_full.store(has_missed || *bytes > BYTES_MAX, Ordering::Relaxed);
                if *bytes > BYTES_MAX {
                    return;
                }
            }
            if began >= due {
                due = Instant::now() + EVERY.max(began.elapsed() * PAUSE);
            }
        }
    }

    /// Takes the next event, and returns the first certain violation, if any is found.
    pub(super) fn see(&mut self, event: Event, looks: bool) -> Option<Alarm> {
        let (index, time) = (event.index, event.time);
        let mut found = self.judge.take(event);
        if found.is_empty() && looks {
            found = self.judge.look();
        }
        let found = found.into_iter().find(|finding| !self.may_be_allowed(finding))?.anomaly;
        Some(Alarm { kind: Some(found.kind), key: found.key, index, time })
    }

    /// Whether the finding is allowed, or may be once later operations show whether a missing write is late or lost.
    fn may_be_allowed(&self, finding: &Finding) -> bool {
        let is_open = |name: &str| {
            matches!(Severity::of(name), Severity::Stale | Severity::Lost) || name == RESURRECTED
        };
        let allows = |allowed: &String| {
            finding.names().any(|name| admits(allowed, name)) || (is_open(allowed) && is_open(finding.name()))
        };
        // The monitor of transactions sees a loss or a repeated append only by its consequences.
        let is_unnamed = |allowed: &String| {
            matches!(self.judge, Judge::Isolation(_))
                && [LOST_WRITE, DOUBLE_APPLY].iter().any(|name| admits(allowed, name))
        };
        self.allow.iter().any(|allowed| allows(allowed) || is_unnamed(allowed))
    }
}
