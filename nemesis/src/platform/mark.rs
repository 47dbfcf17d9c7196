//! Finds what a command has started, even after it has detached itself, by a variable in its environment.

use std::process::Command;

use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use super::system::{all_processes, environment};

/// Marks the processes of one run of a command. One that clears or overwrites its environment loses the mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark(u64);

impl Mark {
    /// A mark that no process has yet.
    #[must_use]
    pub fn unique() -> Self {
        Self(rand::random())
    }

    /// Marks a command that is about to be spawned.
    pub fn apply_to(self, command: &mut Command) {
        command.env(self.variable(), "1");
    }

    /// The id of the oldest live process with this mark.
    #[must_use]
    pub fn oldest_process(self) -> Option<u32> {
        self.processes().first().copied()
    }

    /// The oldest first.
    pub(crate) fn processes(self) -> Vec<u32> {
        let mut marked = all_processes();
        marked.retain(|process| self.is_on(process.pid));
        marked.sort_by_key(|process| process.started);
        marked.iter().map(|process| process.pid.as_raw().cast_unsigned()).collect()
    }

    fn is_on(self, pid: Pid) -> bool {
        String::from_utf8_lossy(&environment(pid)).contains(&self.variable())
    }

    fn variable(self) -> String {
        format!("GROWLER_START_{:016X}", self.0)
    }
}
