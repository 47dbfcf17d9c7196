//! Waits for a lagging view, such as a stream or an index, to catch up after the last write.
//!
//! It is polled until a response is complete, or the convergence deadline has passed. Only the last poll is checked, since
//! nothing is guaranteed before. A view that any replica may serve is not polled again once it was complete: a lagging
//! replica could fail the check.

use std::collections::BTreeSet;
use std::time::Duration;

use growler_checker::history::{Event, Process};

use crate::dynamodb::CAP_REACHED;
use crate::workload::Context;

/// The least time between two polls: five a second, the usual limit for a shard.
pub(crate) const PAUSE: Duration = Duration::from_millis(200);

/// If each poll reads everything again, the pause grows with the wait, up to this.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// What is to be done next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Turn {
    /// A poll is open, or not due yet.
    Wait,
    /// Poll now.
    Ask {
        /// Whether this is the last poll, whose response is checked.
        is_last: bool,
    },
    /// The last poll has completed.
    Done,
}

/// The polls of a lagging view.
#[derive(Debug, Clone)]
pub(crate) struct CatchUp {
    allowed: Duration,
    /// Whether the view stays complete once it is.
    is_steady: bool,
    began: Option<Duration>,
    asked: Duration,
    /// The operations of the open poll.
    open: BTreeSet<Process>,
    has_all: bool,
    was_last: bool,
}

impl CatchUp {
    /// Waits for at most `allowed`. `is_steady`: the view never loses what it has shown, and is always checked.
    #[must_use]
    pub(crate) fn new(allowed: Duration, is_steady: bool) -> Self {
        let (began, asked, open) = (None, Duration::ZERO, BTreeSet::new());
        Self { allowed, is_steady, began, asked, open, has_all: false, was_last: false }
    }

    /// Whether the first poll has begun.
    #[must_use]
    pub(crate) fn has_begun(&self) -> bool {
        self.began.is_some()
    }

    /// What is to be done next.
    pub(crate) fn turn(&mut self, context: &Context) -> Turn {
        let now = context.time;
        if !self.open.is_empty() || (!self.was_last && !self.has_all && self.is_pausing(now)) {
            return Turn::Wait;
        }
        if self.was_last || (self.has_all && !self.is_steady) {
            return Turn::Done;
        }
        let is_late = now.saturating_sub(*self.began.get_or_insert(now)) >= self.allowed;
        self.was_last = is_late || self.has_all;
        (self.asked, self.has_all) = (now, true);
        Turn::Ask { is_last: self.was_last }
    }

    fn is_pausing(&self, now: Duration) -> bool {
        let Some(began) = self.began else { return false };
        let waited = self.asked.saturating_sub(began);
        let grown = if self.is_steady { PAUSE } else { (waited / 10).min(PAUSE_MAX) };
        now < self.asked + grown.min(self.allowed.saturating_sub(waited)).max(PAUSE)
    }

    /// Stops polling if a cap rejected this poll: waiting cannot help.
    pub(crate) fn stop_if_capped(&mut self, completion: &Event) {
        let is_question = self.open.contains(&completion.process);
        self.was_last |= is_question && completion.error_name() == Some(CAP_REACHED);
    }

    /// An operation of a poll begins.
    pub(crate) fn begin(&mut self, process: Process) {
        self.open.insert(process);
    }

    /// It has ended. `has_all`: its response was complete.
    pub(crate) fn end(&mut self, process: Process, has_all: bool) {
        // An operation from before the first poll does not count.
        if self.open.remove(&process) {
            self.has_all &= has_all;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ASKER: Process = Process::Client(3);

    #[test]
    fn an_index_is_read_less_often_the_longer_it_lags() {
        let (mut catch_up, mut reads) = (CatchUp::new(Duration::from_secs(120), false), Vec::new());
        for time in (0..2_000).map(|tick| Duration::from_millis(100 * tick)) {
            if let Turn::Ask { is_last } = catch_up.turn(&Context { time, client: 0, nodes: 1 }) {
                reads.push((time.as_secs(), is_last));
                catch_up.begin(ASKER);
                catch_up.end(ASKER, false);
            }
        }
        assert!((30..70).contains(&reads.len()), "{reads:?}");
        assert_eq!(reads.last(), Some(&(120, true)));
    }

    #[test]
    fn a_cap_ends_the_wait() {
        let at = Context { time: Duration::ZERO, client: 0, nodes: 1 };
        let mut catch_up = CatchUp::new(Duration::from_secs(120), true);
        catch_up.turn(&at);
        catch_up.begin(ASKER);
        let failed = Event::new(ASKER, growler_checker::history::EventType::Fail, "poll", ().into());
        catch_up.stop_if_capped(&Event { error: Some(serde_json::json!(CAP_REACHED).into()), ..failed });
        catch_up.end(ASKER, false);
        assert_eq!(catch_up.turn(&at), Turn::Done);
    }

    #[test]
    fn the_last_question_comes_when_all_is_there_or_the_time_is_over() {
        let at = |seconds| Context { time: Duration::from_secs(seconds), client: 0, nodes: 1 };
        for last in [12, 15] {
            let mut catch_up = CatchUp::new(Duration::from_secs(5), true);
            for second in 10..last {
                assert_eq!(catch_up.turn(&at(second)), Turn::Ask { is_last: false });
                catch_up.begin(ASKER);
                assert_eq!(catch_up.turn(&at(second)), Turn::Wait);
                catch_up.end(ASKER, second == 11 && last == 12);
            }
            assert_eq!(catch_up.turn(&at(last)), Turn::Ask { is_last: true });
            catch_up.begin(ASKER);
            catch_up.end(ASKER, false);
            assert_eq!(catch_up.turn(&at(last + 1)), Turn::Done);
        }
        let mut replicas = CatchUp::new(Duration::from_secs(5), false);
        replicas.turn(&at(1));
        replicas.begin(ASKER);
        replicas.end(ASKER, true);
        assert_eq!(replicas.turn(&at(2)), Turn::Done);
    }
}
