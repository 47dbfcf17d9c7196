//! The time of an exit that [`LocalProcesses::unexpected_exits`] leaves out, because it came during a start.

use std::time::Instant;

use super::LocalProcesses;

/// When the node's latest process exited, even before it listened. None if it runs, or if growler ended it.
#[must_use]
pub fn own_exit_time(processes: &LocalProcesses, node: &str) -> Option<Instant> {
    processes.slots.get(node)?.own_exit()
}
