//! Keeps the workers of a run's further workload from sending, for a while or for good.

use growler_workloads::workload::BACK_OFF;

use super::{Load, NextRequest};

impl Load {
    /// Begins or ends a period in which a scenario needs the system for the first workload, as in a long lag.
    pub(crate) fn suspend(&self, is_suspended: bool) {
        let mut source = self.source.lock();
        let now = self.clock.elapsed();
        if is_suspended {
            source.suspended_at.get_or_insert(now);
        } else if let Some(since) = source.suspended_at.take() {
            source.checkpoints.note_pause([since, now]);
            self.arrivals.iter().for_each(|arrivals| arrivals.lock().resume(now));
        }
    }

    /// Ends the workers without final reads.
    pub(crate) fn dismiss(&self) {
        self.source.lock().is_dismissed = true;
    }

    /// What a worker does instead of sending. One that holds a lock still goes on to release it.
    pub(super) fn abstention(&self, client: u64) -> Option<NextRequest> {
        let source = self.source.lock();
        if source.is_dismissed {
            return Some(NextRequest::Done);
        }
        let must_wait = source.suspended_at.is_some() && !source.generator.holds(client);
        must_wait.then_some(NextRequest::Wait(BACK_OFF))
    }
}
