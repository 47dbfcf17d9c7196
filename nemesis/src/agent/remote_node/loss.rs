//! Notices a node that went down with its agent, as when its host is rebooted.

use std::time::{Duration, Instant};

use super::{Effect, RemoteNode, SHUTDOWN_GRACE, Sighting, State};

/// How long before its death a node may have been seen for the last time.
const SIGHTING_LAG: Duration = Duration::from_secs(1);

impl RemoteNode {
    /// When the node was last seen running, if it has gone down with its agent since the last call.
    #[must_use]
    pub fn take_loss(&self) -> Option<Instant> {
        let mut state = self.shared.state.lock();
        state.detect_loss();
        state.loss.take()
    }

    /// When the node was last seen running, if it has no agent now.
    #[must_use]
    pub fn unseen_since(&self) -> Option<Instant> {
        let state = self.shared.state.lock();
        state.session.end()?;
        Some(state.last_sighting()?.time)
    }

    /// A fault that ends now explains a loss since it `began`, even one that is noticed later.
    pub fn excuse_loss(&self, began: Instant) {
        let period = began.checked_sub(SIGHTING_LAG).unwrap_or(began)..=Instant::now();
        let mut state = self.shared.state.lock();
        state.loss.take_if(|time| period.contains(time));
        state.unconfirmed.take_if(|sighting| period.contains(&sighting.time));

        // No later sighting can fall into a period that ended well before the agent's last report.
        let deaths = state.session.deaths();
        let oldest = deaths.last_report.and_then(|report| report.checked_sub(SHUTDOWN_GRACE));
        state.excused.retain(|earlier| Some(*earlier.end()) >= oldest);
        state.excused.push(period);
    }
}

impl State {
    /// None if a fault or a crash already explains that the next agent may not find the process.
    pub(super) fn last_sighting(&self) -> Option<Sighting> {
        let is_faulted =
            [Effect::Down, Effect::Upgraded].iter().any(|effect| self.effects.contains_key(effect));
        if is_faulted || self.has_outlived_node() {
            return None;
        }

        let deaths = self.session.deaths();
        let pid = self.session.status().pid;
        let time = if pid.is_some() { deaths.last_report } else { deaths.last }?;
        if self.excused.iter().any(|period| period.contains(&time)) {
            return None;
        }
        Some(Sighting { time, pid })
    }

    /// The node went down with an earlier agent unless this one finds the same process.
    pub(super) fn detect_loss(&mut self) {
        let status = self.session.status();
        let found = self.session.deaths().first_pid.or(status.pid);
        let Some(sighting) = self.unconfirmed.take_if(|_| found.is_some() || status.is_down) else { return };
        if found.is_none() || found != sighting.pid {
            self.loss.get_or_insert(sighting.time);
        }
    }
}
