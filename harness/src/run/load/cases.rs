//! What a generator says about its progress. A load of cases may end before its time, or go on after it.

use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use tokio::time::{Instant, sleep};

use super::Load;

const LOOK_EVERY: Duration = Duration::from_millis(100);

impl Load {
    /// Whether the workload has nothing more to send before its final phase.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.source.lock().generator.is_exhausted()
    }

    pub(crate) fn owed_cases(&self) -> usize {
        self.source.lock().generator.owed_cases()
    }

    /// The cases that it no longer owed once the load had ended.
    pub(crate) fn dropped_cases(&self) -> usize {
        self.source.lock().dropped_cases
    }

    /// What the workload has stopped testing.
    pub(crate) fn blind_spots(&self) -> Vec<Note> {
        let spots = self.source.lock().generator.blind_spots();
        spots.into_iter().map(|spot| Note::new(NoteKind::BlindSpot, spot)).collect()
    }

    /// Waits until the final phase has gone on for `limit` without finishing a case that it owes.
    pub(crate) async fn stalls_for(&self, limit: Duration) {
        let mut owed = self.owed_cases();
        let mut since = Instant::now();

        while since.elapsed() < limit {
            sleep(LOOK_EVERY.min(limit)).await;
            let still_owed = self.owed_cases();
            if still_owed != owed {
                owed = still_owed;
                since = Instant::now();
            }
        }
    }
}
