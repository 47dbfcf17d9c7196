//! Finds a server that was born and reaped before the look that noticed its predecessor's end, as on a busy machine.
//!
//! Its connections cannot be told from its predecessor's. But the kernel adds the page faults of a reaped process to a counter of
//! its parent, and starting a server takes far more of them than ending one.

use std::iter::successors;

use nix::unistd::Pid;

use crate::platform::Stat;

/// A server and its ancestors up to the node's main process, as one look saw them. A parent comes before its child.
#[derive(Debug)]
pub(super) struct Lineage(Vec<Stat>);

impl Lineage {
    pub(super) fn read(server: Pid, main: u32) -> Self {
        let parent = |child: &Stat| {
            (child.pid.as_raw().cast_unsigned() != main).then(|| Stat::read(child.parent)).flatten()
        };
        let mut members: Vec<_> = successors(Stat::read(server), parent).collect();
        members.reverse();
        Self(members)
    }

    /// The page faults of the processes that the members have reaped since, less those that the members themselves had by then.
    pub(super) fn unexplained_faults(&self) -> u64 {
        let (mut reaped, mut explained) = (0, 0);
        for then in &self.0 {
            match Stat::read(then.pid).filter(|now| now.started == then.started) {
                Some(now) => reaped += now.reaped_faults.saturating_sub(then.reaped_faults),
                None => explained += then.own_faults + then.reaped_faults,
            }
        }
        reaped.saturating_sub(explained)
    }
}
