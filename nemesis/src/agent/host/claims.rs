//! Keeps faults off the processes that `pid` names, but that are clearly not the node.
//!
//! Kills, pauses and skew are refused while one of them ran beside the node at its last stop, belongs to another node, is in
//! another network namespace than the manager, or has a terminal although the manager has none.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};

use super::listing::Listing;
use super::namespace::Namespace;
use super::process::lineage;
use crate::agent::protocol::{ConnectError, Process};
use crate::platform::proc_stat::ProcStat;

#[derive(Default)]
pub(super) struct Claims {
    /// The host's other processes at the latest stop. None of them can be the restarted node.
    pub(super) bystanders: Vec<Process>,
    locks: BTreeMap<u32, Lock>,
}

/// A lock on a process's directory in `/proc`. It excludes other nodes, and a run that describes this one in other words.
struct Lock {
    process: Process,
    _directory: File,
}

impl Claims {
    pub(super) fn claim_main(&mut self, main: Process) -> Result<(), ConnectError> {
        if self.bystanders.contains(&main) {
            return Err(ConnectError::Failed(format!(
                "`pid` now names process {}, which ran beside the node; correct `pid`",
                main.pid
            )));
        }
        self.lock(main)
    }

    /// Removes the strangers beside `main` and their descendants, claims the rest, and describes the first stranger.
    pub(super) fn remove_strangers(
        &mut self,
        listing: &mut Listing,
        main: Option<Process>,
    ) -> Option<String> {
        let mut strangers = Vec::new();
        let mut first = None;
        for named in listing.printed_roots().filter(|named| Some(named.process) != main) {
            if let Err(why) = self.claim_beside(named.process, main) {
                strangers.push(named.process.pid);
                first.get_or_insert_with(|| format!("`pid` also names {named}, which {why}; correct `pid`"));
            }
        }

        if first.is_some() {
            listing.named.retain(|named| !lineage(named.process.pid).any(|pid| strangers.contains(&pid)));
        }
        first
    }

    fn claim_beside(&mut self, process: Process, main: Option<Process>) -> Result<(), &'static str> {
        if self.bystanders.contains(&process) {
            return Err("ran beside the node");
        }
        if let Some((site, main)) = Site::of(process).zip(main.and_then(Site::of)) {
            site.check_beside(main)?;
        }
        self.lock(process).map_err(|_| "belongs to another node")
    }

    fn lock(&mut self, process: Process) -> Result<(), ConnectError> {
        self.locks.retain(|_, lock| lock.process.is_alive());
        if self.locks.contains_key(&process.pid) {
            return Ok(());
        }

        let path = format!("/proc/{}", process.pid);
        let Ok(directory) = File::open(&path) else { return Ok(()) };
        if matches!(directory.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(ConnectError::Locked(path));
        }

        self.locks.insert(process.pid, Lock { process, _directory: directory });
        Ok(())
    }
}

/// Where a process runs.
#[derive(Clone, Copy)]
struct Site {
    /// As [`Namespace::inode`].
    network: Option<u64>,
    has_terminal: bool,
}

impl Site {
    fn of(process: Process) -> Option<Self> {
        let stat = ProcStat::parse(&fs::read(format!("/proc/{}/stat", process.pid)).ok()?)?;
        Some(Self { network: Namespace::of(process.pid).ok()?.inode(), has_terminal: stat.terminal != 0 })
    }

    fn check_beside(self, main: Self) -> Result<(), &'static str> {
        if self.network != main.network {
            return Err("is in another network namespace");
        }
        // Such as an operator's `less my-server.log`.
        if self.has_terminal && !main.has_terminal {
            return Err("runs in a terminal");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_network_or_a_terminal_shows_a_stranger() {
        let daemon = Site { network: None, has_terminal: false };
        let container = Site { network: Some(7), ..daemon };
        let interactive = Site { has_terminal: true, ..daemon };

        let sites = [daemon, container, interactive];
        assert_eq!(sites.map(|site| site.check_beside(daemon).is_ok()), [true, false, false]);
        assert_eq!(sites.map(|site| site.check_beside(interactive).is_ok()), [true, false, true]);
    }
}
