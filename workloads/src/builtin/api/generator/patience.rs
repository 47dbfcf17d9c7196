//! How long a case waits for a global index or a stream.
//!
//! Deadlines count from the end of the load, when all faults are healed. Until then, a few cases that lag are parked with
//! their tables, and the others run again at the end. Once one has missed the full deadline, the rest wait only briefly.

use std::time::Duration;

use growler_checker::api;
use growler_checker::api::{Attempt, Call, Purpose, Request};

use crate::workload::Deadline;

/// The brief wait on a server that has never lagged.
const WITHOUT_LAG: Duration = Duration::from_millis(300);
/// On others it is a few times the longest lag so far, within these bounds, but at least twice that lag.
const WITH_LAG: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(5)];
/// The brief wait before any stream has caught up. Alternator delays its records by ten seconds.
const FIRST_RECORDS: Duration = Duration::from_secs(15);
/// Cases share a stream that lags this much.
const SHARED_LAG: Duration = Duration::from_secs(1);
/// Parking costs a new table.
const PARK_AFTER: Duration = Duration::from_secs(3);
const PARKED_MAX: usize = 4;
/// The pause between two reads is the time waited so far, within these bounds.
const PAUSE: [Duration; 2] = [Duration::from_millis(4), Duration::from_secs(1)];

pub(super) enum Decision {
    Wait,
    Park,
    /// Read once more, and let the check decide.
    Expire(api::Deadline),
    GiveUp,
}

/// A read whose index or stream has not caught up.
pub(super) struct Wait<'a> {
    pub(super) read: &'a Request,
    pub(super) attempt: &'a Attempt,
    pub(super) since: Duration,
    pub(super) is_parked: bool,
    /// It confirms a failure that showed only at the deadline.
    pub(super) needs_deadline: bool,
}

/// What the run has seen of global indexes, or of streams.
#[derive(Default, Clone, Copy)]
struct Follower {
    /// None before one has caught up.
    longest_lag: Option<Duration>,
    is_lossy: bool,
}

pub(super) struct Patience {
    deadline: Deadline,
    followers: [Follower; 2],
    pub(super) load_end: Option<Duration>,
    pub(super) parked: usize,
}

/// The position of their follower.
const STREAMS: usize = 1;

fn follower_of(read: &Request) -> usize {
    if matches!(read.call, Call::Poll(_)) { STREAMS } else { 0 }
}

pub(super) fn pause(waited: Duration) -> Duration {
    waited.clamp(PAUSE[0], PAUSE[1])
}

impl Patience {
    pub(super) fn new(deadline: Deadline) -> Self {
        Self { deadline, followers: Default::default(), load_end: None, parked: 0 }
    }

    pub(super) fn brief(&self, read: &Request) -> Duration {
        match self.followers[follower_of(read)].longest_lag {
            None if follower_of(read) == STREAMS => FIRST_RECORDS,
            None => WITH_LAG[1],
            Some(Duration::ZERO) => WITHOUT_LAG,
            Some(lag) => (lag * 4).clamp(WITH_LAG[0], WITH_LAG[1]).max(lag * 2),
        }
    }

    /// The lag of streams, if it is so long that cases should not hold their tables meanwhile.
    pub(super) fn shared_stream_lag(&self) -> Option<Duration> {
        self.followers[STREAMS].longest_lag.filter(|lag| *lag >= SHARED_LAG)
    }

    pub(super) fn note_lag(&mut self, read: &Request, lag: Duration) {
        let longest = &mut self.followers[follower_of(read)].longest_lag;
        *longest = (*longest).max(Some(lag));
    }

    pub(super) fn note_loss(&mut self, wait: &Wait<'_>) {
        self.followers[follower_of(wait.read)].is_lossy |= !wait.attempt.expects_loss;
    }

    pub(super) fn decide(&mut self, wait: &Wait<'_>, now: Duration) -> Decision {
        let waited = now.saturating_sub(wait.since.max(self.load_end.unwrap_or_default()));
        let is_final = self.load_end.is_some();
        let is_test = wait.attempt.purpose == Purpose::Test;

        if is_final && waited >= self.deadline.wait && (is_test || wait.needs_deadline) {
            return Decision::Expire(if self.deadline.is_bound {
                api::Deadline::MaxLag
            } else {
                api::Deadline::CatchUp
            });
        }
        if waited < self.brief(wait.read) || wait.needs_deadline {
            return Decision::Wait;
        }

        // One that never catches up must not cost the longest wait each time.
        self.note_lag(wait.read, Duration::ZERO);
        let is_lossy = wait.attempt.expects_loss || self.followers[follower_of(wait.read)].is_lossy;
        let can_park = !wait.is_parked && self.parked < PARKED_MAX;

        if !is_test || (is_lossy && !is_final) {
            Decision::GiveUp
        } else if is_lossy {
            Decision::Expire(api::Deadline::CatchUp)
        } else if can_park && waited >= PARK_AFTER {
            Decision::Park
        } else if can_park || wait.is_parked || is_final {
            Decision::Wait
        } else {
            Decision::GiveUp
        }
    }
}
