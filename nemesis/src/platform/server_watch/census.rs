//! Finds a server that was born and reaped before the look that noticed its predecessor's end, as on a busy machine.
//!
//! Its connections cannot be told from its predecessor's. But the kernel adds the page faults of a reaped process to a counter of
//! its parent, and a server's start takes far more of them than known processes have between a look and their end.

use std::fs;
use std::iter::successors;
use std::time::Instant;

use nix::unistd::Pid;

use crate::platform::Stat;

/// A server with its ancestors in the node and its descendants, as one look saw them. A parent comes before its children.
#[derive(Debug)]
pub(super) struct Census {
    server: Pid,
    pub(super) members: Vec<Stat>,
    /// When the members were listed. That costs more than reading them again.
    pub(super) listed: Instant,
}

impl Census {
    pub(super) fn take(main: u32, server: Pid) -> Self {
        let is_main = |stat: &Stat| stat.pid.as_raw().cast_unsigned() == main;
        let parent = |child: &Stat| if is_main(child) { None } else { Stat::read(child.parent) };
        let mut members: Vec<_> = successors(Stat::read(server), parent).collect();
        // The ancestors of an orphaned server are outside the node.
        if !members.last().is_some_and(is_main) {
            members.truncate(1);
        }
        members.reverse();

        let mut parents = vec![server];
        while let Some(parent) = parents.pop() {
            for child in children_by_thread(parent).flatten() {
                members.extend(Stat::read(child));
                parents.push(child);
            }
        }
        Self { server, members, listed: Instant::now() }.read_again()
    }

    pub(super) fn read_again(&self) -> Self {
        let again = Self { members: self.members.iter().filter_map(current).collect(), ..*self };
        // A member may have been reaped just after its parent was read.
        if again.members.len() < self.members.len() { again.read_again() } else { again }
    }

    /// The page faults of the processes that the members have reaped since, less those that the members themselves had by then.
    pub(super) fn unexplained_faults(&self) -> u64 {
        let (mut reaped, mut of_lineage, mut of_workers) = (0, 0, 0);
        let mut is_worker = false;
        for then in &self.members {
            match current(then) {
                Some(now) => reaped += now.reaped_faults.saturating_sub(then.reaped_faults),
                None if is_worker => of_workers += then.own_faults + then.reaped_faults,
                None => of_lineage += then.own_faults + then.reaped_faults,
            }
            is_worker |= then.pid == self.server;
        }
        // The counters do not say whom they include. If they are too low for all workers, this guesses that all were orphans.
        let rest = reaped.saturating_sub(of_lineage);
        rest.checked_sub(of_workers).unwrap_or(rest)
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
