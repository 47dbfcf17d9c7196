//! Tracks a *pending start*: a heal's `start` command, until the node is verified to run. The command is never killed,
//! and is not repeated while one of its processes lives.
//!
//! Its processes are recognized by a *mark*, a variable in their environment. The mark is stored beside the journal, so
//! that `clean` and the next run respect it too.
//!
//! Processes behind `sudo`, `env -i` or a new process title lose the mark, and are missed. A node that stays down while
//! a marked process lives gives `environment`, which names the process.
//!
//! The *journal* is the file that lists unhealed faults, each as an *entry* with the command that heals it. A *rollback* undoes a
//! node's upgrade. `deadline` is the cluster file's timeout for commands.

use std::fs::{self, File};
use std::path::PathBuf;

use growler_nemesis::cluster::ProcessState;
use growler_nemesis::platform::mark::Mark;

use crate::target::cluster::command_runner::{CommandRunner, InFlight, render};
use crate::target::cluster::transport::FailureKind;

impl CommandRunner {
    /// The path of the file beside the journal that stores a pending start's mark. `entry` is the node's name for a restart, and
    /// the journal entry for a rollback. `None` if the journal has no file.
    fn mark_path(&self, entry: &str) -> Option<PathBuf> {
        let journal = &self.journal.path;
        journal
            .file_name()
            .map(|_| journal.with_extension(format!("{}.start", entry.replace([' ', '/'], "-"))))
    }

    fn read_mark(&self, entry: &str) -> Option<Mark> {
        serde_json::from_slice(&fs::read(self.mark_path(entry)?).ok()?).ok()
    }

    pub(super) fn forget_pending_start(&self, entry: &str) {
        if let Some(path) = self.mark_path(entry) {
            let _ = fs::remove_file(path);
        }
    }

    pub(super) async fn send_start(
        &self,
        entry: &str,
        command: &str,
        in_flight: &mut InFlight,
    ) -> Result<(), String> {
        let mark = Mark::unique();
        self.forget_pending_start(entry);
        if let Some(path) = self.mark_path(entry)
            && let Err(e) = File::create_new(&path).and_then(|file| Ok(serde_json::to_writer(file, &mark)?))
        {
            tracing::warn!("cannot write {}: {e}", path.display());
        }

        let sent = self.track("start", self.transport.restart(command, mark), &mut in_flight.start).await;
        if sent.is_err() && self.transport.survivor(mark).is_none() {
            self.forget_pending_start(entry);
        }
        sent
    }

    /// The command that the journal stores for rolling back the node's upgrade: its `kill` followed by its `start`.
    pub(super) fn rollback_command(&self, node: &str) -> Result<String, String> {
        let commands = self.commands(node)?;
        render("upgrade", &self.node_variables[node], &format!("({}); {}", commands.kill, commands.start))
    }

    /// Runs `command`, the rollback of `node` in the journal's `entry`. It begins with a kill, which must not hit a node that an
    /// earlier attempt is bringing back. So if there is a pending start, it waits for that first, and runs nothing if the node
    /// comes up.
    pub(super) async fn send_rollback(
        &self,
        entry: &str,
        node: &str,
        command: &str,
        in_flight: &mut InFlight,
    ) -> Result<(), String> {
        if self.read_mark(entry).is_some() && self.await_pending_start(entry, node, command).await? {
            return Ok(());
        }

        // If the file still has these commands, run them separately, so that a pending start implies a finished kill.
        if self.rollback_command(node).is_ok_and(|current| current == command) {
            let commands = self.commands(node)?;
            let kill = render("kill", &self.node_variables[node], &commands.kill)?;
            let start = render("start", &self.node_variables[node], &commands.start)?;

            return match self.execute("kill", &kill).await {
                Err(failure) if failure.kind != FailureKind::Negative => Err(failure.reason),
                _ => self.send_start(entry, &start, in_flight).await,
            };
        }

        let sent = self.send_start(entry, command, in_flight).await;
        // Unless it is dead, the node may still run the upgraded version, so the next attempt must repeat the whole rollback.
        if sent.is_err() && !self.observe(node).await.shows(ProcessState::Dead) {
            self.forget_pending_start(entry);
        }
        sent
    }

    /// Fails while a process of the pending start lives.
    pub(super) fn check_not_starting(&self, entry: &str) -> Result<(), String> {
        match self.read_mark(entry).and_then(|mark| self.transport.survivor(mark)) {
            Some(pid) => Err(format!(
                "it may still be starting, since process {pid} of its `start` runs; raise `deadline`, or end that process"
            )),
            None => Ok(()),
        }
    }

    /// Waits another `deadline` for the pending start. Returns true if the node runs, and false if it may be started again. Fails
    /// while a process of that start lives. `command` is only for messages.
    pub(super) async fn await_pending_start(
        &self,
        entry: &str,
        node: &str,
        command: &str,
    ) -> Result<bool, String> {
        if self.verify(node, command, ProcessState::Running).await.is_ok() {
            return Ok(true);
        }
        self.check_not_starting(entry).map(|()| false)
    }
}
