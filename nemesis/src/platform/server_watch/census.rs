//! Finds a server that was born and reaped before the look that noticed its predecessor's end, as on a busy machine.
//!
//! Its connections cannot be told from its predecessor's. But the kernel adds the page faults of a reaped process to a counter of
//! its parent, and a server's start takes far more of them than known processes have between a look and their end.

use std::fs;
use std::time::Instant;

use nix::unistd::Pid;

use crate::platform::Stat;

/// A node's processes, as one look saw them. A parent comes before its children.
#[derive(Debug)]
pub(super) struct Census {
    pub(super) members: Vec<Stat>,
    /// When the members were listed. That costs more than reading them again.
    pub(super) listed: Instant,
}

impl Census {
    pub(super) fn take(main: u32, server: Pid) -> Self {
        let mut pids = vec![Pid::from_raw(main.cast_signed())];
        let mut next = 0;
        while let Some(&parent) = pids.get(next) {
            pids.extend(children_by_thread(parent).flatten());
            next += 1;
        }
        if !pids.contains(&server) {
            pids.push(server);
        }
        Self { members: pids.into_iter().filter_map(Stat::read).collect(), listed: Instant::now() }
    }

    pub(super) fn read_again(&self) -> Self {
        Self { members: self.members.iter().filter_map(current).collect(), listed: self.listed }
    }

    /// The page faults of the processes that the members have reaped since, less those that the members themselves had by then.
    pub(super) fn unexplained_faults(&self) -> u64 {
        let (mut reaped, mut explained) = (0, 0);
        for then in &self.members {
            match current(then) {
                Some(now) => reaped += now.reaped_faults.saturating_sub(then.reaped_faults),
                None => explained += then.own_faults + then.reaped_faults,
            }
        }
        reaped.saturating_sub(explained)
    }
}

fn current(then: &Stat) -> Option<Stat> {
    Stat::read(then.pid).filter(|now| now.started == then.started)
}

/// Much cheaper than a list of all processes. The lists are empty if the kernel was built without these files.
pub(super) fn children_by_thread(parent: Pid) -> impl Iterator<Item = Vec<Pid>> {
    fs::read_dir(format!("/proc/{parent}/task")).into_iter().flatten().flatten().map(|thread| {
        let list = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        list.split_whitespace().filter_map(|pid| pid.parse().ok()).map(Pid::from_raw).collect()
    })
}
