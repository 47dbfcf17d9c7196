//! The exits of a node that growler did not ask for, also those during a start.

use std::time::Instant;

use super::LocalProcesses;
use super::slot::OwnExit;

impl LocalProcesses {
    /// The exit of the node's latest process. None if it runs, or if growler ended it.
    #[must_use]
    pub fn latest_own_exit(&self, node: &str) -> Option<OwnExit> {
        self.slots.get(node)?.latest_own_exit()
    }

    /// The node's last exit up to this time.
    #[must_use]
    pub fn own_exit_until(&self, node: &str, time: Instant) -> Option<OwnExit> {
        self.slots.get(node)?.own_exits().into_iter().rfind(|exit| exit.time <= time)
    }

    /// The id of the node's process, unless growler is ending it.
    #[must_use]
    pub fn undisturbed_pid(&self, node: &str) -> Option<u32> {
        let slot = self.slots.get(node)?;
        slot.pid().filter(|_| slot.dying().is_none())
    }
}
