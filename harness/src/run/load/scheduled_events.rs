//! Invocations of what the service does by itself, such as an expiry. Each is recorded when it may first happen, so that a
//! check can see if it happened too early.
//!
//! Every client event is recorded after all that are due, under the same lock.

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::history::Event;

/// Invocations that are not due yet, by the real time at which they are: the service goes on while growler is stopped.
#[derive(Debug, Default)]
pub(crate) struct ScheduledEvents {
    waiting: BTreeMap<(Duration, u64), Event>,
    count: u64,
}

impl ScheduledEvents {
    pub(crate) fn keep(&mut self, due: Duration, event: Event) {
        self.count += 1;
        self.waiting.insert((due, self.count), event);
    }

    /// Removes and returns the earliest invocation, if it is due by `now`. `now` is called only if one is waiting.
    pub(crate) fn take(&mut self, now: impl FnOnce() -> Duration) -> Option<Event> {
        let first = self.waiting.first_entry()?;
        let first = Some(first).filter(|first| first.key().0 <= now())?;
        Some(first.remove())
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{EventType, Process};

    use super::*;

    #[test]
    fn what_is_due_comes_in_its_order_and_nothing_before() {
        let mut scheduled = ScheduledEvents::default();
        for (due, value) in [(5, 1), (3, 2), (5, 3)] {
            let event = Event::new(Process::Client(1), EventType::Invoke, "cas", value.into());
            scheduled.keep(Duration::from_secs(due), event);
        }
        let mut due =
            |now| scheduled.take(|| Duration::from_secs(now)).and_then(|event: Event| event.value.as_i64());
        assert_eq!([due(2), due(3), due(3)], [None, Some(2), None]);
        assert_eq!([due(9), due(9), due(9)], [Some(1), Some(3), None]);
    }
}
