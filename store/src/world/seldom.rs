//! A rate limit for log messages. It uses the host's time, since nothing is decided by it.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Allows a log message once a second, however often clients trigger it.
#[derive(Debug, Default)]
pub(crate) struct Seldom(Mutex<Option<Instant>>);

impl Seldom {
    /// Whether a message is due. If so, it counts as logged.
    pub(crate) fn is_due(&self) -> bool {
        let mut last = self.0.lock();
        let is_due = last.is_none_or(|last| last.elapsed() >= Duration::from_secs(1));
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_happens_often_is_said_once() {
        let seldom = Seldom::default();
        assert_eq!([seldom.is_due(), seldom.is_due(), seldom.is_due()], [true, false, false]);
        *seldom.0.lock() = Instant::now().checked_sub(Duration::from_secs(1));
        assert!(seldom.is_due());
    }
}
