//! Orders the events of a history whose lines and times disagree.
//!
//! The format requires lines in time order. A file merged from the logs of several threads may not be, and checking it line
//! by line would give an arbitrary verdict. So if times go back by more than [`SLACK`], the user must choose an [`Order`].
//! Recorders that read the clock before they take the lock stay within the slack.

use std::collections::BTreeMap;

use growler_checker::history::{CONDITION_FAILED, Event, EventType, Process};

use super::ReadHistory;

/// How far an event's time may precede that of an earlier line, ns. Jepsen's own histories are off by up to 2 ms, or 100 ms
/// on slow machines.
const SLACK: u64 = 200_000_000;

/// What determines the order of events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The order of the lines, regardless of the times.
    Lines,
    /// The times. The order of the lines breaks ties.
    Time,
}

/// The error for a client event whose time precedes that of an earlier line by more than the slack.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "event {index} has a time {:.3} s earlier than a preceding event, and the verdict depends on the \
     order. If the file was merged from several logs, sort it with --order time. To ignore the times, use \
     --order lines",
    *.back_ns as f64 / 1e9
)]
pub struct Contradiction {
    /// The first event that contradicts an earlier one.
    pub index: u64,
    /// How far its time precedes the latest time before it, ns.
    pub back_ns: u64,
}

impl ReadHistory {
    /// Trims a partly read file to a true prefix of its history. `skipped_ns` is the earliest time in the unread part, so events
    /// after that time would follow a gap. With `Order::Time` they are dropped. Without an order, the history is cut at that time
    /// only if an event is later by more than the slack. `Order::Lines` keeps everything. Adds a warning if events are dropped.
    pub(crate) fn end_before(&mut self, skipped_ns: u64, by: Option<Order>) {
        let before = self.events.len();
        match by {
            Some(Order::Time) => self.events.retain(|event| event.time <= skipped_ns),
            None if self.events.iter().any(|event| event.time.saturating_sub(SLACK) > skipped_ns) => {
                self.events.truncate(self.events.iter().take_while(|event| event.time < skipped_ns).count());
            }
            Some(Order::Lines) | None => {}
        }
        if self.events.len() < before {
            self.warnings.push(
                "the file is too long for memory, and its lines are not in time order: sort it to check more"
                    .to_owned(),
            );
        }
    }

    /// Puts the history in this order. `Order::Time` sorts the events and renumbers them from 0. Without an order, it keeps that
    /// of the lines if the times agree with it.
    ///
    /// # Errors
    /// [`Contradiction`] when no order is given and the times disagree.
    pub fn ordered(mut self, by: Option<Order>) -> Result<Self, Contradiction> {
        match by {
            Some(Order::Lines) => {}
            Some(Order::Time) => {
                self.events.sort_by_key(|event| event.time);
                (0..).zip(&mut self.events).for_each(|(index, event)| event.index = index);
            }
            None => contradiction(&self.events).map_or(Ok(()), Err)?,
        }
        Ok(self)
    }
}

fn contradiction(events: &[Event]) -> Option<Contradiction> {
    let mut times = Times::default();
    times.add(events).and_then(|()| times.finish()).err()
}

/// Checks that the times of client events agree with the order in which the events are added.
#[derive(Default)]
pub(crate) struct Times {
    latest: u64,
    /// The open invocations whose times are too early. One is tolerated if it fails without observing anything, because Jepsen
    /// writes such a pair after a failed reconnect.
    early: BTreeMap<Process, Contradiction>,
}

impl Times {
    pub(crate) fn add(&mut self, events: &[Event]) -> Result<(), Contradiction> {
        for event in events.iter().filter(|event| matches!(event.process, Process::Client(_))) {
            if let Some(invocation) = self.early.remove(&event.process)
                && (event.kind != EventType::Fail
                    || event.observed.is_some()
                    || event.error_name() == Some(CONDITION_FAILED))
            {
                return Err(invocation);
            }
            let back_ns = self.latest.saturating_sub(event.time);
            if back_ns > SLACK {
                self.early.insert(event.process, Contradiction { index: event.index, back_ns });
                if event.kind != EventType::Invoke {
                    return self.finish();
                }
            }
            self.latest = self.latest.max(event.time);
        }
        Ok(())
    }

    pub(crate) fn finish(&self) -> Result<(), Contradiction> {
        self.early.values().min_by_key(|contradiction| contradiction.index).cloned().map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::HistoryBuilder;

    use super::*;

    /// A write and a read `apart` ns later, with their lines swapped.
    fn joined(apart: u64) -> ReadHistory {
        let mut events = HistoryBuilder::new().write(0, 1).read(1, 1).events();
        events.rotate_left(2);
        for (event, time) in events.iter_mut().zip([apart + 3, apart + 4, 1, 2]) {
            event.time = time;
        }
        (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
        ReadHistory { events, warnings: Vec::new() }
    }

    #[test]
    fn lines_that_contradict_the_times_are_refused_until_somebody_says_what_counts() {
        let error = joined(SLACK).ordered(None).unwrap_err();
        assert_eq!(error.index, 2);
        assert!(error.to_string().contains("--order time"), "{error}");
        let functions =
            |history: ReadHistory| history.events.iter().map(|e| e.f.to_string()).collect::<Vec<_>>();
        let by = |order| functions(joined(SLACK).ordered(Some(order)).unwrap());
        assert_eq!(by(Order::Lines), ["read", "read", "write", "write"]);
        assert_eq!(by(Order::Time), ["write", "write", "read", "read"]);
    }

    #[test]
    fn a_recorder_may_take_the_time_before_it_takes_the_lock() {
        assert!(joined(SLACK - 10).ordered(None).is_ok());
    }
}
